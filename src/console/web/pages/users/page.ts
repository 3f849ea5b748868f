// Users, permissions and "May this user…?". Only a super user gets the first two.

import { pageHeader, stack } from "../../components/layout";
import { notice } from "../../components/notice";
import { tabs } from "../../components/tabs";
import { replace } from "../../lib/dom";
import type { Page } from "../../lib/router";
import { session } from "../../lib/session";
import { accountsTab } from "./accounts";
import { checkTab } from "./check";
import { permissionsTab } from "./permissions";
import { t } from "./texts";

export function usersPage(page: Page): void {
  if (session.userType === "Normal") {
    const content = stack(notice("info", t.onlySuper, t.onlySuperHint), checkTab(page));
    replace(page.root, pageHeader(page, { title: t.title }), content);
    return;
  }
  replace(
    page.root,
    pageHeader(page, { title: t.title, description: t.description }),
    session.authentication === false && notice("info", t.notEnforced, t.notEnforcedHint),
    tabs(page, t.title, [
      { id: "users", label: t.users, render: accountsTab },
      { id: "permissions", label: t.permissions, render: permissionsTab },
      { id: "check", label: t.check, render: checkTab },
    ]),
  );
}
