// A secure cluster of two teams. Each has a user, a topic and a group, with dead letters, a delayed
// message, an open transaction, and clients that sign as that user.
import { RemotingClient } from "./clients.mjs";
import { BINARY_BODY, range } from "./scenario.mjs";
import { waitForEqual } from "./wait.mjs";

export const ALPHA = { name: "alpha", password: "alpha-secret" };
export const RIGHTS = "Pub,Sub,Get,List,Update";
const BETA = { name: "beta", password: "beta-secret" };
export const BINARY_LETTER = Buffer.concat([Buffer.from("poison"), BINARY_BODY.subarray(0, 90)]);

export function grant(cluster, { name }, actions, resources = `Topic:${name},Group:${name}-g`) {
  const entry = ["--resources", resources, "--actions", actions, "--decision", "Allow"];
  return cluster.admin("acl", "create", name, ...entry);
}

async function addTeam(cluster, user) {
  const { name, password } = user;
  const group = `${name}-g`;
  await cluster.createTopic(name, 2);
  await cluster.admin("group", "create", group);
  // The client would find a retry topic that its own heartbeat creates only after 30 s.
  await cluster.createTopic(`%RETRY%${group}`);
  await cluster.admin("user", "create", name, "--password", password);
  await grant(cluster, user, RIGHTS);
  const env = { ...cluster.env, SKYLARK_ACCESS_KEY: name, SKYLARK_SECRET_KEY: password };
  const client = new RemotingClient(cluster.namesrv, cluster.directory, env);
  cluster.clients.push(client);
  await client.join(group, name, `${name}-worker`);
  const send = (body, options) => client.send(name, body, options);
  const labels = { tag: "paid", keys: ["order-1"], properties: { region: "eu", note: "rush" } };
  const ids = {
    order: await send('{\r\n  "orderId": 1,\r\n  "amount": 25\r\n}', labels),
    binaryLetter: await send(BINARY_LETTER),
    letters: await Promise.all(range(3).map((n) => send(`poison: order ${n} has no address`))),
  };
  await cluster.admin("message", "send", name, "Your cart is waiting", "--delay-ms", 3600_000);
  const half = ["--property", "TRAN_MSG=true", "--property", `PGROUP=${name}`];
  await cluster.admin("message", "send", name, "payment", ...half);
  await waitForEqual(async () => (await cluster.admin("dlq", "show", group)).deadLetters.length, 4);
  return { client, ids };
}

/** Sets `cluster.alpha` to that team's `client` and message `ids`. */
export async function addTeams(cluster) {
  [cluster.alpha] = await Promise.all([ALPHA, BETA].map((user) => addTeam(cluster, user)));
  cluster.ids = {};
}
