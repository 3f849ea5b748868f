// Every page and its URL.

import type { Route } from "./lib/router";
import { auditPage } from "./pages/audit";
import { mirrorPage, mirrorsPage } from "./pages/bridges/mirrors";
import { rulePage, rulesPage } from "./pages/bridges/rules";
import { webhookPage, webhooksPage } from "./pages/bridges/webhooks";
import { brokerPage } from "./pages/brokers/configuration";
import { drainPage } from "./pages/brokers/drain";
import { brokersPage } from "./pages/brokers/list";
import { clientsPage, connectionsPage } from "./pages/connections";
import { groupDeadLettersPage } from "./pages/dead-letters/group";
import { deadLettersPage } from "./pages/dead-letters/list";
import { definitionsPage } from "./pages/definitions";
import { delayedPage } from "./pages/delayed";
import { groupsPage } from "./pages/groups/list";
import { groupPage } from "./pages/groups/page";
import { messagePage } from "./pages/message/page";
import { messagesPage } from "./pages/messages/page";
import { mqttPage } from "./pages/mqtt/page";
import { mqttSessionPage } from "./pages/mqtt/session";
import { overviewPage } from "./pages/overview/page";
import { quotasPage } from "./pages/quotas/page";
import { topicsPage } from "./pages/topics/list";
import { topicPage } from "./pages/topics/page";
import { transactionsPage } from "./pages/transactions";
import { usersPage } from "./pages/users/page";

export const routes: readonly Route[] = [
  { path: "/", render: overviewPage },
  { path: "/topics", render: topicsPage },
  { path: "/topics/:topic", render: topicPage },
  { path: "/groups", render: groupsPage },
  { path: "/groups/:group", render: groupPage },
  { path: "/messages", render: messagesPage },
  { path: "/messages/:topic/:id", render: messagePage },
  { path: "/dead-letters", render: deadLettersPage },
  { path: "/dead-letters/:group", render: groupDeadLettersPage },
  { path: "/delayed", render: delayedPage },
  { path: "/transactions", render: transactionsPage },
  { path: "/mqtt", render: mqttPage },
  { path: "/mqtt/session", render: mqttSessionPage },
  { path: "/mirrors", render: mirrorsPage },
  { path: "/mirrors/:name", render: mirrorPage },
  { path: "/rules", render: rulesPage },
  { path: "/rules/:name", render: rulePage },
  { path: "/webhooks", render: webhooksPage },
  { path: "/webhooks/:name", render: webhookPage },
  { path: "/clients", render: clientsPage },
  { path: "/connections", render: connectionsPage },
  { path: "/quotas", render: quotasPage },
  { path: "/definitions", render: definitionsPage },
  { path: "/brokers", render: brokersPage },
  { path: "/brokers/:address", render: brokerPage },
  { path: "/brokers/:name/drain", render: drainPage },
  { path: "/users", render: usersPage },
  { path: "/audit", render: auditPage },
];
