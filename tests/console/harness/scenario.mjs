// Fills a cluster through the official clients. Tests only look at these topics and groups; a test
// that changes something creates its own.
//
//   topic          messages                           groups
//   Orders         120 JSON orders in 4 queues        billing: gRPC, connected, 100 behind
//                                                     big-orders: gRPC, SQL92 "amount > 100"
//   Shipments      6, FIFO                            tracking: gRPC, FIFO, no lag
//   Reminders      1 delivered, 3 delayed for hours
//   Payments       committed, rolled back, open
//   Emails         5, of which 3 fail                 mailer: remoting, 3 members for 2 queues,
//                                                     1 retry, 3 dead letters
//   Events         6 with three tags                  analytics: remoting, two classes that differ
//   Uploads        4 MiB of JSON, binary, markup      archive: never connected
import { waitFor, waitForEqual } from "./wait.mjs";

/**
 * Markup, shell syntax and a spreadsheet formula, without spaces or "|", so that it is also a valid
 * key and tag. A page that parses it gets an element with data-injected; a shell that evaluates it
 * creates a file named "injected".
 */
export const HOSTILE = `=1'"><img/data-injected/src=x/onerror=alert(1)>$(>injected)\`>injected\`;&amp;`;

export const READER = { name: "reader", password: "reader-secret" };
export const BINARY_BODY = Buffer.from(Array.from({ length: 1024 }, (_, i) => (i * 7) % 256));
export const LARGE_BODY = `[${'{"sku":"A-100"},'.repeat(262143)}"end of body!"]`;

const HOSTILE_FIELDS = { tag: HOSTILE, keys: [HOSTILE], properties: { [HOSTILE]: HOSTILE } };
const HOUR_MS = 3600_000;

export const range = (count) => Array.from({ length: count }, (_, i) => i);

/** Adds up a column of `rows`. */
export const sum = (rows, column) => rows.reduce((total, row) => total + row[column], 0);

/** Makes a new group start at the first message of a topic, whatever its clients prefer. */
export async function createGroupAtStart(cluster, group, topic, ...options) {
  await cluster.admin("group", "create", group, ...options);
  await cluster.admin("group", "reset-offset", group, topic, "--to", "beginning", "--yes");
}

function sendOrder(cluster, number) {
  const amount = number % 10 === 9 ? 250 : 20 + (number % 10);
  const region = ["eu", "us", "apac"][number % 3];
  const order = { orderId: 1000 + number, amount, region, items: [{ sku: "A-100", count: 2 }] };
  return cluster.grpc.send("Orders", JSON.stringify(order), {
    tag: number % 2 ? "paid" : "created",
    keys: [`order-${order.orderId}`],
    properties: { amount: String(amount), region },
  });
}

async function orders(cluster) {
  await cluster.createTopic("Orders", 4, "--type", "NORMAL");
  await createGroupAtStart(cluster, "billing", "Orders");
  await createGroupAtStart(cluster, "big-orders", "Orders");
  const ids = await Promise.all(range(120).map((number) => sendOrder(cluster, number)));
  await Promise.all([
    cluster.grpc.receive("billing", "Orders", 20),
    cluster.grpc.receive("big-orders", "Orders", 12, "amount > 100"),
  ]);
  return { orders: ids, filtered: ids[0], order: ids[9] };
}

async function shipments(cluster) {
  await cluster.createTopic("Shipments", 2, "--type", "FIFO");
  await createGroupAtStart(cluster, "tracking", "Shipments", "--consumeMessageOrderly", "true");
  let fifo;
  for (const step of ["packed", "shipped", "delivered"]) {
    for (const messageGroup of ["parcel-1", "parcel-2"]) {
      fifo = await cluster.grpc.send("Shipments", step, { messageGroup, tag: step });
    }
  }
  await cluster.grpc.receive("tracking", "Shipments", 6);
  return { fifo };
}

async function reminders(cluster) {
  await cluster.createTopic("Reminders", 2, "--type", "DELAY");
  const send = (body, options) => cluster.grpc.send("Reminders", body, options);
  const due = await send("Your order has shipped", { delayMs: 1000 });
  const delayed = await send("Your cart is waiting", { delayMs: HOUR_MS, keys: ["cart-7"] });
  await send("Please rate your order", { delayMs: 20 * HOUR_MS, tag: "survey" });
  await send(HOSTILE, { delayMs: 2 * HOUR_MS, ...HOSTILE_FIELDS });
  const stored = async () => (await cluster.admin("topic", "describe", "Reminders")).queues;
  await waitForEqual(async () => sum(await stored(), "maxOffset"), 1);
  return { due, delayed };
}

async function payments(cluster) {
  await cluster.createTopic("Payments", 2, "--type", "TRANSACTION");
  const send = (transaction) =>
    cluster.grpc.send("Payments", '{"amount":250,"currency":"EUR"}', { transaction });
  return {
    committed: await send("commit"),
    rolledBack: await send("rollback"),
    half: await send("open"),
  };
}

async function emails(cluster) {
  const { remoting } = cluster;
  await cluster.createTopic("Emails", 2);
  await cluster.admin("group", "create", "mailer");
  // The client would find a retry topic that its own heartbeat creates only after 30 s.
  await cluster.createTopic("%RETRY%mailer");
  for (const instance of ["mailer-1", `mailer-2${HOSTILE}`, "mailer-3"]) {
    await remoting.join("mailer", "Emails", instance, { retries: 1 });
  }
  await remoting.send("Emails", "Welcome, Ann", { tag: "welcome" });
  await remoting.send("Emails", "Welcome, Bo", { tag: "welcome" });
  const deadLetter = await remoting.send("Emails", "poison: no address", { keys: ["user-17"] });
  await remoting.send("Emails", "poison: mailbox full", { tag: "invoice", keys: ["user-23"] });
  await remoting.send("Emails", `poison ${HOSTILE}`, HOSTILE_FIELDS);
  await waitFor("three dead letters", async () => {
    const { deadLetters } = await cluster.admin("dlq", "list");
    return deadLetters.some(({ group, letters }) => group === "mailer" && letters >= 3);
  });
  return { deadLetter };
}

async function events(cluster) {
  const { remoting } = cluster;
  await cluster.createTopic("Events", 2);
  await cluster.admin("group", "create", "analytics", "--consistency", "isolate");
  await remoting.join("analytics", "Events", "analytics-1", { tags: "click || view" });
  // The Go client does not escape a double quote in the tags of its heartbeat.
  const tags = `click || ${HOSTILE.replace('"', "")}`;
  await remoting.join("analytics", "Events", "analytics-2", { tags });
  const classes = async () => (await cluster.admin("group", "classes", "analytics")).classes;
  await waitForEqual(async () => (await classes()).length, 2);
  for (const tag of ["click", "view", "scroll", "click", "view", "scroll"]) {
    await remoting.send("Events", JSON.stringify({ event: tag }), { tag });
  }
  return {};
}

async function uploads(cluster) {
  await cluster.createTopic("Uploads", 1, "--type", "NORMAL");
  await cluster.admin("group", "create", "archive");
  const script = `<script data-injected>alert(1)</script>\n${HOSTILE}`;
  return {
    large: await cluster.grpc.send("Uploads", LARGE_BODY, { keys: ["large"] }),
    binary: await cluster.grpc.send("Uploads", BINARY_BODY, { keys: ["binary"] }),
    hostile: await cluster.grpc.send("Uploads", script, HOSTILE_FIELDS),
  };
}

/** Creates READER, who has only Get and List, and a user with rights on one topic and group. */
export async function addUsers(cluster) {
  const add = async ({ name, password }, resources, actions) => {
    await cluster.admin("user", "create", name, "--password", password);
    const entry = ["--resources", resources, "--actions", actions, "--decision", "Allow"];
    await cluster.admin("acl", "create", name, ...entry);
  };
  await add(READER, "Topic:*,Group:*,Cluster:*", "Get,List");
  await add({ name: "shop", password: "shop-secret" }, "Topic:Orders,Group:billing", "Pub,Sub");
}

/** Sets `cluster.ids`: message ids by the names that the functions above return. */
export async function populate(cluster) {
  const parts = [orders, shipments, reminders, payments, emails, events, uploads];
  cluster.ids = Object.assign({}, ...(await Promise.all(parts.map((part) => part(cluster)))));
  if (cluster.superUser) await addUsers(cluster);
}

/** Returns the URL of every kind of page in a populated cluster, by a name that suits a file. */
export function pagesOf({ ids, broker, morePages }) {
  return {
    overview: "/",
    topics: "/topics",
    topic: "/topics/Orders",
    groups: "/groups",
    "group-lagging": "/groups/billing",
    "group-idle-member": "/groups/mailer",
    "group-classes": "/groups/analytics",
    "group-unused": "/groups/archive",
    "messages-start": "/messages",
    messages: "/messages?topic=Orders",
    "messages-hostile": "/messages?topic=Uploads",
    "message-filtered": `/messages/Orders/${ids.filtered}`,
    "message-retried": `/messages/Emails/${ids.deadLetter}`,
    "message-committed": `/messages/Payments/${ids.committed}`,
    "message-large": `/messages/Uploads/${ids.large}`,
    "message-binary": `/messages/Uploads/${ids.binary}`,
    "message-hostile": `/messages/Uploads/${ids.hostile}`,
    "dead-letters": "/dead-letters",
    "dead-letters-of-group": "/dead-letters/mailer",
    delayed: "/delayed",
    transactions: "/transactions",
    mqtt: "/mqtt",
    mirrors: "/mirrors",
    rules: "/rules",
    webhooks: "/webhooks",
    clients: "/connections?tab=clients",
    connections: "/connections",
    quotas: "/quotas",
    definitions: "/definitions",
    brokers: "/brokers",
    drain: "/brokers/broker-a/drain",
    broker: `/brokers/${encodeURIComponent(broker)}`,
    users: "/users",
    audit: "/audit",
    ...morePages,
  };
}
