// The login page. It stands outside the shell and the router.

import { InputError } from "../components/error";
import { textField } from "../components/fields";
import { form, type Values } from "../components/form";
import { card } from "../components/layout";
import { api, ApiError } from "../lib/api";
import { h } from "../lib/dom";
import { currentPath, withPrefix } from "../lib/prefix";
import { withQuery } from "../lib/url";
import { brand, preferenceFields } from "../shell";
import { t } from "./login.texts";

/** The login page's URL, which leads back to the current page. */
export function loginUrl(): string {
  const here = currentPath() + location.search;
  return withQuery(withPrefix("/login"), { next: here === "/" ? null : here });
}

/** Only a page of this console is accepted, so that a link cannot lead the user elsewhere. */
export function urlAfterLogin(): string {
  const next = new URLSearchParams(location.search).get("next") ?? "";
  const isPage = /^\/(?!login|api\/|assets\/)[a-z]/.test(next);
  return location.origin + withPrefix(isPage ? next : "/");
}

async function logIn(values: Values): Promise<void> {
  const body = { username: values.text("username"), password: values.text("password") };
  try {
    await api.post("/session", { body });
  } catch (error) {
    throw error instanceof ApiError && error.status === 401 ? new InputError(t.refused) : error;
  }
  // The console then starts at /login with a session, and goes on to the wanted page.
  location.reload();
}

export function loginPage(): void {
  const fields = [
    textField({
      name: "username",
      label: t.username,
      required: true,
      attributes: { autocomplete: "username" },
    }),
    textField({
      name: "password",
      label: t.password,
      required: true,
      attributes: { type: "password", autocomplete: "current-password" },
    }),
  ];
  const box = card(
    {},
    h("div", null, h("h1", null, t.title), h("p", { class: "muted" }, t.description)),
    form({ fields, submitLabel: t.title, submit: logIn }),
  );
  document.title = `${t.title} · Skylark`;
  document.body.prepend(h("main", { class: "login" }, brand(), box, preferenceFields()));
  box.querySelector("input")?.focus();
}
