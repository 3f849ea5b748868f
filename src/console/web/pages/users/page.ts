// Users, permissions and "May this user…?". Only a super user gets the first two.

import { verbatim } from "../../components/excerpt";
import { card, pageHeader, stack } from "../../components/layout";
import { notice } from "../../components/notice";
import { table } from "../../components/table";
import { tabs } from "../../components/tabs";
import { badge } from "../../components/values";
import { type Child, replace } from "../../lib/dom";
import { ownEntries } from "../../lib/rights";
import type { Page } from "../../lib/router";
import { session } from "../../lib/session";
import { accountsTab } from "./accounts";
import { checkTab } from "./check";
import { permissionsTab } from "./permissions";
import { t } from "./texts";

/** Each broker reports the entries, so equal ones are shown once. */
function ownRights(): Child {
  if (!ownEntries?.length) return null;
  const distinct = new Map(
    ownEntries.map((one) => [[one.resource, one.actions, one.decision].join(), one]),
  );
  const decision = (allows: boolean) => (allows ? badge(t.Allow, "ok") : badge(t.Deny, "error"));
  return card(
    { title: t.permissions },
    table({
      label: t.permissions,
      rows: [...distinct.values()],
      columns: [
        { label: t.resource, cell: ({ resource }) => verbatim(resource, "code") },
        { label: t.actions, cell: ({ actions }) => actions?.replaceAll(",", ", ") },
        { label: t.decision, cell: (entry) => decision(entry.decision === "Allow") },
      ],
    }),
  );
}

export function usersPage(page: Page): void {
  if (session.userType === "Normal") {
    const content = stack(
      notice("info", t.onlySuper, t.onlySuperHint),
      ownRights(),
      checkTab(page),
    );
    replace(page.root, pageHeader(page, { title: t.ownRights }), content);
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
