// Shows bugs of KafkaJS without Perjury or its driver: `node bugs.mjs HOST:PORT`. It leaves topics named `bugs-*`.

import { setTimeout as sleep } from "node:timers/promises";
import kafkajs from "kafkajs";

const kafka = new kafkajs.Kafka({ brokers: [process.argv[2]], logLevel: kafkajs.logLevel.NOTHING });
const admin = kafka.admin();
await admin.connect();

/** @param {string} name */
async function create(name) {
  await admin.createTopics({ topics: [{ topic: `bugs-${name}`, numPartitions: 1, replicationFactor: 1 }], waitForLeaders: false });
  await sleep(2000);
  return `bugs-${name}`;
}

/** @param {import("kafkajs").ProducerConfig} config */
async function producerWith(config) {
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1, retry: { retries: 8 }, ...config });
  await producer.connect();
  return producer;
}

/**
 * The values that a read_committed consumer gets.
 * @param {string} topic
 */
async function read(topic) {
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100, retry: { retries: 10 } });
  const values = [];
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) });
  await sleep(4000);
  await consumer.disconnect();
  return values;
}

/** Two transactions are aborted in another order than they began. */
async function aborted() {
  const topic = await create("aborted");
  const open = [];
  for (const value of ["first", "second"]) {
    open.unshift(await (await producerWith({ transactionalId: `${topic}-${value}` })).transaction());
    await open[0].send({ topic, messages: [{ value }] });
  }
  for (const transaction of open) await transaction.abort();
  console.log("aborted records that were read:", await read(topic));
}

async function concurrent() {
  const [topic, producer] = [await create("concurrent"), await producerWith({})];
  const sends = await Promise.allSettled([..."abcde"].map((value) => producer.send({ topic, messages: [{ value }] })));
  console.log("concurrent sends:", sends.map((one) => one.status).join(), "read:", await read(topic));
}

async function added() {
  const [topic, producer] = [await create("added"), await producerWith({})];
  await producer.send({ topic, messages: [{ value: "old" }] });
  await admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] });
  await sleep(2000);
  await producer.send({ topic, messages: [{ partition: 1, value: "new" }] });
  console.log("sent to an old and a new partition without an error, read:", await read(topic));
}

const shown = await Promise.allSettled([aborted(), concurrent(), added()]);
for (const { reason } of shown) if (reason) console.error(reason.message);
process.exit();
