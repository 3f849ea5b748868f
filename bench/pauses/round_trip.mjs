// A client of bench/recovery; clients.py describes its output: round_trip.mjs ENDPOINT TOPIC.
import { createRequire } from "node:module";
import { setTimeout } from "node:timers/promises";

const mq = createRequire(import.meta.url)("rocketmq-client-nodejs");
const [endpoints, topic] = process.argv.slice(2);
const options = {
  endpoints,
  namespace: "",
  sslEnabled: true,
  sessionCredentials: { accessKey: process.env.ACCESS_KEY, accessSecret: process.env.SECRET_KEY },
};

async function consume(message) {
  console.log(`got ${message.body}`);
  return mq.ConsumeResult.SUCCESS;
}

// The SDK gives a push consumer's receive its own connection, which it gives up only after 23 s.
async function receiveForever(consumer) {
  for (;;) {
    try {
      for (const message of await consumer.receive(32, 30000)) {
        await consume(message);
        await consumer.ack(message);
      }
    } catch (error) {
      console.log(`receive failed: ${error}`);
      await setTimeout(100);
    }
  }
}

const group = {
  ...options,
  consumerGroup: topic,
  subscriptions: new Map([[topic, mq.FilterExpression.SUB_ALL]]),
};
if (process.env.TUNED) {
  const consumer = new mq.SimpleConsumer({ ...group, awaitDuration: 3000 });
  await consumer.startup();
  receiveForever(consumer);
} else {
  await new mq.PushConsumer({ ...group, messageListener: { consume } }).startup();
}
const producer = new mq.Producer({ ...options, topic });
await producer.startup();
for (let number = 0; ; await setTimeout(100)) {
  console.log(`try ${number}`);
  try {
    await producer.send({ topic, body: Buffer.from(String(number)) });
    console.log(`sent ${number++}`);
  } catch (error) {
    console.log(`failed ${number}: ${error}`);
  }
}
