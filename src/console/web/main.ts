// Starts the console: the login page, or the shell with the page that the URL names.

import { errorNotice } from "./components/error";
import { toastRegion } from "./components/toast";
import { h } from "./lib/dom";
import { language } from "./lib/i18n";
import { currentPath } from "./lib/prefix";
import { loadRights } from "./lib/rights";
import { startRouter } from "./lib/router";
import { loadSession, needsLogin } from "./lib/session";
import { startTheme } from "./lib/theme";
import { loginPage, loginUrl, urlAfterLogin } from "./pages/login";
import { routes } from "./routes";
import { mountShell, notFoundPage } from "./shell";

async function start(): Promise<void> {
  await loadSession();
  const atLogin = currentPath() === "/login";
  if (needsLogin()) {
    if (!atLogin) history.replaceState(null, "", loginUrl());
    loginPage();
    return;
  }
  if (atLogin) history.replaceState(null, "", urlAfterLogin());
  addEventListener("unauthorized", () => void leaveIfLoggedOut());
  await loadRights();
  startRouter({ outlet: mountShell(), routes, notFound: notFoundPage });
}

/** A 401 with a live session, as from one broker of several, must not reload the page forever. */
async function leaveIfLoggedOut(): Promise<void> {
  await loadSession().catch(console.warn);
  if (needsLogin()) location.assign(loginUrl());
}

document.documentElement.lang = language;
startTheme();
document.body.append(toastRegion);
start().catch((error: unknown) => {
  const problem = errorNotice(error, { retry: () => location.reload() });
  document.body.prepend(h("main", { class: "login" }, h("h1", null, "Skylark"), problem));
});
