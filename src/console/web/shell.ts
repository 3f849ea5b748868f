// The frame around every page: navigation, the user, the theme and the language.

import { button, linkButton } from "./components/button";
import { selectField } from "./components/fields";
import { icon, type IconName } from "./components/icon";
import { card, pageHeader } from "./components/layout";
import { emptyState } from "./components/notice";
import { toastError } from "./components/toast";
import { badge } from "./components/values";
import { api } from "./lib/api";
import { h } from "./lib/dom";
import { chooseLanguage, language } from "./lib/i18n";
import { currentPath, withPrefix } from "./lib/prefix";
import { isSuper, mayOpen } from "./lib/rights";
import type { Page } from "./lib/router";
import { session } from "./lib/session";
import { chooseTheme, chosenTheme } from "./lib/theme";
import { t } from "./shell.texts";

function navigationLink(href: string, label: string, symbol: IconName): HTMLElement | null {
  if (!mayOpen(href)) return null;
  const link = h("a", { href }, icon(symbol), label);
  addEventListener("pagechange", () => {
    if (href === `/${currentPath().split("/")[1] ?? ""}`) {
      link.setAttribute("aria-current", "page");
    } else {
      link.removeAttribute("aria-current");
    }
  });
  return link;
}

function navigation(): HTMLElement {
  return h(
    "nav",
    { "aria-label": t.navigation },
    navigationLink("/", t.overview, "overview"),
    h("p", null, t.messaging),
    navigationLink("/topics", t.topics, "topics"),
    navigationLink("/groups", t.groups, "groups"),
    navigationLink("/messages", t.messages, "message"),
    navigationLink("/dead-letters", t.deadLetters, "inbox"),
    navigationLink("/delayed", t.delayed, "clock"),
    navigationLink("/transactions", t.transactions, "transaction"),
    navigationLink("/mqtt", "MQTT", "signal"),
    h("p", null, t.bridges),
    navigationLink("/mirrors", t.mirrors, "copy"),
    navigationLink("/rules", t.rules, "rule"),
    navigationLink("/webhooks", t.webhooks, "link"),
    h("p", null, t.cluster),
    navigationLink("/connections", t.connections, "plug"),
    navigationLink("/brokers", t.brokers, "broker"),
    navigationLink("/users", isSuper() ? t.users : t.ownRights, "user"),
    navigationLink("/quotas", t.quotas, "gauge"),
    navigationLink("/definitions", t.definitions, "download"),
    navigationLink("/audit", t.audit, "audit"),
  );
}

export function brand(): HTMLElement {
  const logo = h("img", { src: "/assets/icon.svg", alt: "", width: 28, height: 28 });
  return h("a", { class: "brand", href: "/" }, logo, "Skylark");
}

export function preferenceFields(): HTMLElement {
  const onChoice = (choose: (value: string) => void) => ({
    onchange: (event: Event) => choose((event.target as HTMLSelectElement).value),
  });
  return h(
    "div",
    { class: "preferences" },
    selectField({
      name: "theme",
      label: t.theme,
      value: chosenTheme(),
      choices: (["system", "light", "dark"] as const).map((theme) => [theme, t[theme]]),
      attributes: onChoice(chooseTheme),
    }),
    selectField({
      name: "language",
      label: t.language,
      value: language,
      choices: [
        ["en", "English"],
        ["zh-CN", "中文"],
      ],
      attributes: onChoice(chooseLanguage),
    }),
  );
}

function logOut(): void {
  api.delete("/session").then(() => location.assign(withPrefix("/login")), toastError);
}

function account(): HTMLElement {
  if (session.username === null) return h("p", { class: "hint" }, t.noAuthentication);
  return h(
    "div",
    { class: "account" },
    icon("user"),
    h("span", { class: "account-name", title: session.username }, session.username),
    session.readOnly && badge(t.readOnly),
    button(t.logOut, logOut, { kind: "quiet", icon: "logout", iconOnly: true, small: true }),
  );
}

function sidebar(): HTMLElement {
  const setOpen = (open: boolean) => {
    element.classList.toggle("open", open);
    menu.setAttribute("aria-expanded", String(open));
  };
  const toggle = () => setOpen(!element.classList.contains("open"));
  const menu = button(t.menu, toggle, { kind: "quiet", icon: "menu", iconOnly: true });
  const about = h(
    "p",
    { class: "hint about", title: `${t.nameServers}: ${session.namesrv}` },
    `${session.version} · ${session.namesrv}`,
  );
  const element = h(
    "header",
    { class: "sidebar" },
    h("div", { class: "sidebar-top" }, brand(), menu),
    navigation(),
    h("div", { class: "sidebar-bottom" }, preferenceFields(), account(), about),
  );
  addEventListener("pagechange", () => setOpen(false));
  return element;
}

/** "/" moves the focus to the page's search box. */
function focusSearch(event: KeyboardEvent): void {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.altKey) return;
  if ((event.target as Element).closest("input, textarea, select, dialog")) return;
  const search = document.querySelector<HTMLInputElement>("main input[type=search]");
  if (!search) return;
  event.preventDefault();
  search.focus();
  search.select();
}

/** Adds the frame to the document, and returns the element that holds the pages. */
export function mountShell(): HTMLElement {
  const main = h("main", { id: "content", tabindex: -1 });
  const onclick = (event: Event) => {
    event.preventDefault();
    main.focus();
  };
  const skipLink = h("a", { class: "skip-link", href: "#content", onclick }, t.skip);
  document.body.prepend(h("div", { class: "shell" }, skipLink, sidebar(), main));
  document.addEventListener("keydown", focusSearch);
  return main;
}

export function notFoundPage(page: Page): void {
  const action = linkButton(t.overview, "/");
  page.root.append(
    pageHeader(page, { title: t.notFound }),
    card({}, emptyState({ icon: "search", title: t.notFoundTitle, hint: t.notFoundHint, action })),
  );
}
