// The brokers with their rates and disks, above all members and the replicas.

import { pageHeader } from "../../components/layout";
import { isInUse } from "../../components/load";
import { pagedTable } from "../../components/paged-table";
import { badge, duration, percent, rate, text } from "../../components/values";
import type { Answer, Result, RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { h } from "../../lib/dom";
import type { Page } from "../../lib/router";
import { replacementsView } from "./machines";
import { membersCard } from "./members";
import { brokerLink, replicasView } from "./replicas";
import { resourcesView } from "./resources";
import { t } from "./texts";

const REFRESH_MS = 5000;
const HOUR_MS = 3_600_000;

/**
 * `brokerId` is 0 for a master or leader. A follower of a failover group reports no figures.
 * `hours` is the age of the oldest message; 0 if the broker does not say.
 */
type Broker = RowOf<"cluster status", "brokers">;

export function brokersPage(page: Page): void {
  const disk = (row: Broker) => percent(parseFloat(row.commitLogDiskRatio ?? ""));
  const oldest = ({ hours }: Broker) => duration(hours ? hours * HOUR_MS : null);
  const name = ({ brokerName, brokerId }: Broker) =>
    h("div", { class: "row" }, text(brokerName), Boolean(brokerId) && badge(t.replica));
  const figure = { numeric: true, optional: true };
  const members = h("div", null);
  function showMembers(_: Broker[], answer: Answer & Pick<Result<"cluster status">, "members">) {
    if (!isInUse(members)) members.replaceChildren(membersCard(answer.members ?? []));
  }
  const list = pagedTable<Broker>(page, {
    label: t.title,
    path: "/brokers",
    field: "brokers",
    everyMs: REFRESH_MS,
    onAnswer: showMembers,
    columns: [
      { label: t.address, key: "brokerAddr", cell: (row) => brokerLink(row.brokerAddr) },
      { label: common.broker, key: "brokerName", cell: name },
      { label: t.cluster, key: "clusterName", optional: true },
      { label: t.version, key: "version", optional: true },
      { label: t.inRate, key: "inTPS", ...figure, cell: (row) => rate(row.inTPS) },
      { label: t.outRate, key: "outTPS", ...figure, cell: (row) => rate(row.outTPS) },
      { label: t.oldest, key: "hours", ...figure, cell: oldest },
      { label: t.disk, key: "commitLogDiskRatio", numeric: true, cell: disk },
    ],
    empty: { icon: "broker", title: t.empty, hint: t.emptyHint },
  });
  const header = pageHeader(page, { title: t.title, description: t.description });
  page.root.append(
    header,
    replacementsView(page),
    list.element,
    members,
    replicasView(page, list.refresh),
    resourcesView(page),
  );
}
