// A group's subscriptions, members and queues.

import { excerpt } from "../../components/excerpt";
import { type Lag, lagColumns, totalLag } from "../../components/lag";
import { card } from "../../components/layout";
import { runningInfoButton } from "../../components/running-info";
import { table, type TableState } from "../../components/table";
import { badge, muted, text, topicLink, unknown } from "../../components/values";
import { common } from "../../lib/common.texts";
import { type Child, h } from "../../lib/dom";
import { exclusionButton } from "./exclusion";
import { filterOf } from "./filter";
import { type Group, type GroupQueue, isRetryTopic, type Member, topicsOf } from "./group";
import { t } from "./texts";

const PROTOCOLS = { grpc: "gRPC", remoting: "Remoting" };

export function subscriptionsCard(group: Group, state: TableState): Child {
  const { groupName, queues = [], subscriptions = [] } = group;
  const rows = topicsOf(group).map((topic) => ({
    topic,
    ...totalLag(queues.filter((queue) => queue.topic === topic)),
  }));
  function filter({ topic }: { topic: string }): Child {
    const subscription = subscriptions.find((one) => one.topic === topic);
    return subscription ? h("div", { class: "filter" }, filterOf(subscription)) : unknown();
  }
  if (rows.length === 0) return null;
  return card(
    { title: t.subscriptions },
    table({
      label: t.subscriptions,
      rows,
      state,
      columns: [
        { label: common.topic, key: "topic", cell: (row) => topicLink(row.topic) },
        { label: t.filter, cell: filter },
        ...lagColumns<Lag & { topic: string }>(() => ({ about: "group", group: groupName })),
      ],
    }),
  );
}

function activityOf({ idle, state }: Member): Child {
  if (state === "silent" || state === "excluded") return badge(t[state], "warning");
  if (idle === null) return unknown();
  return idle ? badge(t.idle, "warning") : badge(t.active, "ok");
}

export function membersCard(group: Group, state: TableState, refresh: () => void): HTMLElement {
  const { groupName, members = [] } = group;
  const library = ({ language, version }: Member) => excerpt([language, version].join(" ").trim());
  const protocol = ({ kind }: Member) => text(kind && PROTOCOLS[kind]);
  return card(
    { title: t.members, description: members.some((member) => member.idle) && t.idleHint },
    table({
      label: t.members,
      rows: members,
      state,
      columns: [
        {
          label: t.client,
          key: "clientId",
          cell: (row) => h("div", { class: "fill" }, excerpt(row.clientId, "code")),
        },
        {
          label: t.address,
          key: "clientAddr",
          optional: true,
          cell: (row) => excerpt(row.clientAddr, "code"),
        },
        { label: t.protocol, key: "kind", optional: true, cell: protocol },
        { label: t.library, key: "language", optional: true, cell: library },
        { label: t.queues, key: "queues", numeric: true },
        { label: t.state, key: "idle", cell: activityOf },
        {
          label: common.actions,
          actions: true,
          cell: (row) =>
            row.clientId && [
              runningInfoButton(groupName, row.clientId),
              exclusionButton(groupName, row, refresh),
            ],
        },
      ],
      empty: { icon: "client", title: t.noMembers, hint: t.noMembersHint },
    }),
  );
}

export function queuesCard(group: Group, classCount: number, state: TableState): HTMLElement {
  const { groupName, members = [], queues = [] } = group;
  function holder({ holder, mode }: GroupQueue): Child {
    if (holder) return excerpt(holder, "code");
    if (members.length === 0) return muted(t.nobody);
    if (mode === "pop") return muted(t.shared);
    return members.every((member) => member.queues !== null) ? muted(t.nobody) : unknown();
  }
  const optional = { numeric: true, optional: true };
  return card(
    { title: t.queues, description: classCount > 1 && t.classQueues },
    table({
      label: t.queues,
      rows: queues.toSorted(
        (a, b) => Number(isRetryTopic(a.topic)) - Number(isRetryTopic(b.topic)),
      ),
      state,
      columns: [
        { label: common.topic, key: "topic", cell: (row) => topicLink(row.topic) },
        { label: common.broker, key: "brokerName", optional: true },
        { label: common.queue, key: "queueId", numeric: true },
        { label: t.holder, key: "holder", cell: holder },
        { label: t.consumerOffset, key: "consumerOffset", ...optional },
        { label: t.brokerOffset, key: "brokerOffset", ...optional },
        ...lagColumns<GroupQueue>(({ topic, queueId: queue, brokerName }) => ({
          about: "queue",
          group: groupName,
          topic,
          queue,
          brokerName,
        })),
      ],
      empty: { title: t.noQueues, hint: t.noQueuesHint },
    }),
  );
}
