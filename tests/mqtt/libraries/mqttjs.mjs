// Runs MQTT.js clients for mqttjs.py: one JSON request per input line, one reply per output line.
// The argument is the directory in which the package is installed.
import { on } from "node:events";
import { createRequire } from "node:module";
import path from "node:path";
import readline from "node:readline";

const mqtt = createRequire(path.join(process.argv[2], "package.json"))("mqtt");
const clients = new Map();
const inboxes = new Map();

const calls = {
  connect(clientId, url, options) {
    const client = mqtt.connect(url, { ...options, clientId, reconnectPeriod: 0 });
    clients.set(clientId, client);
    inboxes.set(clientId, on(client, "message"));
    return new Promise((resolve, reject) => {
      client.once("connect", (connack) => resolve(connack.sessionPresent));
      client.on("error", reject);
    });
  },
  async subscribe(id, filter, qos) {
    const [granted] = await clients.get(id).subscribeAsync(filter, { qos });
    return granted.qos;
  },
  async publish(id, topic, payload, qos, retain, responseTopic, correlation) {
    const properties = {};
    if (responseTopic) properties.responseTopic = responseTopic;
    if (correlation) properties.correlationData = Buffer.from(correlation);
    await clients.get(id).publishAsync(topic, payload, { qos, retain, properties });
  },
  async message(id) {
    const [topic, payload, packet] = (await inboxes.get(id).next()).value;
    const { responseTopic, correlationData } = packet.properties ?? {};
    const correlation = correlationData?.toString();
    return [topic, payload.toString(), packet.qos, packet.retain, responseTopic, correlation];
  },
  async disconnect(id) {
    await clients.get(id).endAsync();
  },
  async abort(id) {
    await clients.get(id).endAsync(true);
  },
};

for await (const line of readline.createInterface({ input: process.stdin })) {
  const [name, ...values] = JSON.parse(line);
  try {
    console.log(JSON.stringify({ result: await calls[name](...values) }));
  } catch (error) {
    console.log(JSON.stringify({ error: String(error) }));
  }
}
process.exit();
