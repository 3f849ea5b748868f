// What the user's ACL allows. The brokers decide; pages only leave out what would be refused.

import { api, ApiError, type Result, type RowOf } from "./api";
import type { Child } from "./dom";
import { session } from "./session";

type Action = "Pub" | "Sub" | "Create" | "Update" | "Delete" | "Get";
type Kind = "Topic" | "Group" | "Cluster";
type Entry = RowOf<"acl show", "permissions">;

/** Null if no ACL restricts the user, or if it is not known. */
export let ownEntries: Entry[] | null = null;

export async function loadRights(): Promise<void> {
  if (!session.restricted) return;
  const query = { subject: `User:${session.username ?? ""}` };
  ownEntries = await api.get<Result<"acl show">>("/permissions/of-user", { query }).then(
    ({ permissions }) => permissions,
    (error: unknown) => (error instanceof ApiError && error.status === 404 ? [] : null),
  );
}

function covers({ actions, resource }: Entry, action: Action, kind: Kind, name?: string): boolean {
  if (!actions?.split(",").some((one) => [action, "All", "Any"].includes(one))) return false;
  if (!resource?.startsWith(`${kind}:`)) return resource === "*";
  const pattern = resource.slice(kind.length + 1);
  if (name === undefined) return true;
  return pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}

/** Custom policies come first, then exact names, then longer prefixes, then Deny. */
function byPrecedence(a: Entry, b: Entry): number {
  const order = (weigh: (entry: Entry) => unknown) => Number(weigh(b)) - Number(weigh(a));
  return (
    order(({ policyType }) => policyType !== "Default") ||
    order(({ resource }) => !resource?.endsWith("*")) ||
    order(({ resource }) => resource?.length) ||
    order(({ decision }) => decision !== "Allow")
  );
}

/** Without a name: whether the action is allowed on any resource of that kind. */
export function may(action: Action, kind: Kind, name?: string): boolean {
  if (session.readOnly && action !== "Get") return false;
  if (ownEntries === null) return true;
  const entries = ownEntries.filter((entry) => covers(entry, action, kind, name));
  if (name === undefined) return entries.some(({ decision }) => decision === "Allow");
  const [, special, group] = (kind === "Topic" ? /^%(RETRY|DLQ)%([^+]+)/.exec(name) : null) ?? [];
  if (special === "RETRY" || (special && entries.length === 0)) {
    return may(action === "Pub" ? "Sub" : action, "Group", group);
  }
  return entries.sort(byPrecedence)[0]?.decision === "Allow";
}

export function ifAllowed(need: Parameters<typeof may>, ...controls: Child[]): Child {
  return may(...need) ? controls : null;
}

export function isSuper(): boolean {
  return session.userType !== "Normal";
}

/** Whether the page at this URL has anything to show to the user. */
export function mayOpen(url: string): boolean {
  const [pathname = "", query] = url.split("?");
  const [, section, name] = pathname.split("/").map(decodeURIComponent);
  switch (section) {
    case "topics":
    case "groups":
      return name === undefined || may("Get", section === "topics" ? "Topic" : "Group", name);
    case "messages":
    case "delayed":
    case "transactions":
      return may("Get", "Topic", name ?? new URLSearchParams(query).get("topic") ?? undefined);
    case "dead-letters":
      return name === undefined || may("Get", "Topic", `%DLQ%${name}`) || may("Sub", "Group", name);
    case "mirrors":
    case "brokers":
      return may("Get", "Cluster");
    case "definitions":
    case "audit":
      return isSuper();
    default:
      return true;
  }
}
