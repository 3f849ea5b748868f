// The overview's lists: the busiest topics, the groups with the most lag, and the brokers.

import { lagColumns } from "../../components/lag";
import { card, columns, share } from "../../components/layout";
import { table, tableState } from "../../components/table";
import { duration, groupLink, link, percent, rate, topicLink } from "../../components/values";
import { common } from "../../lib/common.texts";
import type { Child } from "../../lib/dom";
import { may } from "../../lib/rights";
import { path } from "../../lib/url";
import type { BrokerRow, GroupRow, Overview, TopicRow } from "./samples";
import { t } from "./texts";

/** Returns a function that builds the lists, and keeps the user's sort orders between its calls. */
export function overviewTables(): (answer: Overview) => Child {
  const states = { topics: tableState(), groups: tableState(), brokers: tableState() };

  function topicsCard(rows: readonly TopicRow[]): HTMLElement {
    const busiest = Math.max(0, ...rows.map((row) => row.inTps ?? 0));
    const inRate = ({ inTps }: TopicRow) => share(rate(inTps), inTps, busiest);
    return card(
      { title: t.busiest, actions: link("/topics?sort=-inTps", t.allTopics) },
      table({
        label: t.busiest,
        rows,
        state: states.topics,
        columns: [
          { label: common.topic, key: "topic", cell: (row) => topicLink(row.topic) },
          { label: t.in, key: "inTps", numeric: true, cell: inRate },
          { label: t.out, key: "outTps", numeric: true, cell: (row) => rate(row.outTps) },
        ],
        empty: { icon: "topics", title: t.noTraffic, hint: t.noTrafficHint },
      }),
    );
  }

  function groupsCard(rows: readonly GroupRow[]): HTMLElement {
    return card(
      { title: t.mostLag, actions: link("/groups?sort=-lag", t.allGroups) },
      table({
        label: t.mostLag,
        rows,
        state: states.groups,
        columns: [
          { label: common.group, key: "group", cell: (row) => groupLink(row.group) },
          { label: t.members, key: "consumers", numeric: true, optional: true },
          ...lagColumns<GroupRow>(({ group }) => ({ about: "group", group })),
        ],
        empty: { icon: "groups", title: t.noGroups, hint: t.noGroupsHint },
      }),
    );
  }

  function brokersCard(rows: readonly BrokerRow[]): HTMLElement {
    const open = (row: BrokerRow) =>
      link(path`/brokers/${row.brokerAddr}`, row.brokerName ?? row.brokerAddr);
    const latency = (row: BrokerRow) => duration(row.sendLatencyP99Ms);
    const disk = ({ diskRatio }: BrokerRow) => share(percent(diskRatio), diskRatio, 1);
    const optional = { numeric: true, optional: true };
    return card(
      { title: t.brokers },
      table({
        label: t.brokers,
        rows,
        state: states.brokers,
        columns: [
          { label: common.broker, key: "brokerName", cell: open },
          { label: t.in, key: "inTps", numeric: true, cell: (row) => rate(row.inTps) },
          { label: t.out, key: "outTps", ...optional, cell: (row) => rate(row.outTps) },
          { label: common.lag, key: "lag", ...optional },
          { label: t.latency, key: "sendLatencyP99Ms", ...optional, cell: latency },
          { label: t.disk, key: "diskRatio", numeric: true, cell: disk },
        ],
      }),
    );
  }

  return ({ topics, groups, brokers }) => [
    columns(topicsCard(topics), groupsCard(groups)),
    brokers.length > 1 && may("Get", "Cluster") && brokersCard(brokers),
  ];
}
