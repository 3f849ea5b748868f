// Takes a member out of its group, and lets it back.

import { button } from "../../components/button";
import { printable } from "../../components/excerpt";
import { checkField } from "../../components/fields";
import { confirmDialog, formDialog } from "../../components/form";
import { toast } from "../../components/toast";
import { api } from "../../lib/api";
import { type Child, h } from "../../lib/dom";
import { ifAllowed } from "../../lib/rights";
import { path } from "../../lib/url";
import type { Member } from "./group";
import { t } from "./texts";

function openExclude(group: string, clientId: string, onChanged: () => void): void {
  confirmDialog({
    title: t.excludeOf(printable(clientId)),
    message: t.excludeWarning,
    fields: checkField({ name: "force", label: t.excludeLast }),
    confirmLabel: t.exclude,
    async action(values) {
      const body = { clientId, force: values.checked("force") };
      toast(t.excludedDone, await api.post(path`/groups/${group}/exclusions`, { body }));
      onChanged();
    },
  });
}

function openInclude(group: string, clientId: string, onChanged: () => void): void {
  formDialog({
    title: t.includeOf(printable(clientId)),
    fields: h("p", null, t.includeHint),
    submitLabel: t.include,
    async submit() {
      const query = { clientId };
      toast(t.includedDone, await api.delete(path`/groups/${group}/exclusions`, { query }));
      onChanged();
    },
  });
}

/** A member has no state on a broker that cannot exclude it. */
export function exclusionButton(group: string, member: Member, onChanged: () => void): Child {
  const { clientId, state } = member;
  if (!state) return null;
  const [label, nameOf, open] =
    state === "excluded"
      ? [t.include, t.includeOf, openInclude]
      : [t.exclude, t.excludeOf, openExclude];
  const look = { small: true, name: nameOf(printable(clientId)) };
  return ifAllowed(
    ["Update", "Group", group],
    button(label, () => open(group, clientId, onChanged), look),
  );
}
