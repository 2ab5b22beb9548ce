// Perjury's driver for KafkaJS. The library reads only in groups, so each `assign` starts a group of one, which seeks.

import { randomUUID } from "node:crypto";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { startWatchdog } from "./watchdog.mjs";

const require = createRequire(import.meta.url);
const { Kafka, CompressionTypes, logLevel } = require("kafkajs");

/** @typedef {Record<string, any>} Line */

/** @param {Line} line */
const say = (line) => process.stdout.write(`${JSON.stringify(line)}\n`);
/** @type {(error: any) => string | undefined} */
const codeOf = (error) => error && (error.type ?? codeOf(error.cause ?? error.originalError));
/** @param {any} error */
const failure = (error) => ({ code: codeOf(error) ?? error.name, message: String(error.message), unsent: error.unsent });
/** @param {Record<string, number>} offsets */
const listed = (offsets) => Object.entries(offsets).map(([number, at]) => ({ partition: Number(number), offset: String(at) }));

/**
 * Starts a consumer, whose records wait in the client's inbox for the next poll.
 * @param {Line} client
 * @param {{topic: string, groupId: string, onJoin: (inbox: Line, event: Line) => void, wants: (partition: number) => boolean}} options
 */
async function consume(client, { topic, groupId, onJoin, wants }) {
  const { properties, number } = client;
  client.consumer?.disconnect().catch(() => {});
  const consumer = client.kafka.consumer({
    groupId,
    allowAutoTopicCreation: false,
    metadataMaxAge: number("metadata.max.age.ms", 5000),
    sessionTimeout: number("session.timeout.ms", 6000),
    rebalanceTimeout: number("max.poll.interval.ms", 6000),
    heartbeatInterval: number("heartbeat.interval.ms", 1000),
    maxWaitTimeInMs: number("fetch.max.wait.ms", 100),
    minBytes: number("fetch.min.bytes", 1),
    maxBytesPerPartition: number("max.partition.fetch.bytes", 1 << 20),
    readUncommitted: properties["isolation.level"] !== "read_committed",
    retry: { restartOnFailure: async () => false },
  });
  const inbox = { consumer, records: [], events: [], member: "" };
  Object.assign(client, { consumer, inbox });
  consumer.on(consumer.events.CRASH, ({ payload }) => (inbox.error = payload.error));
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => onJoin(inbox, payload));
  const eachBatch = async ({ batch: { partition, messages } }) => {
    for (const { offset, timestamp, key, value, headers } of wants(partition) && !inbox.error ? messages : []) {
      const texts = { key: key?.toString() ?? null, value: value?.toString() ?? null, header: headers?.perjury?.toString() };
      inbox.records.push({ partition, offset: Number(offset), timestamp: Number(timestamp), ...texts });
    }
    inbox.wake?.();
  };
  const start = async () => {
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    if (client.consumer === consumer) await consumer.run({ autoCommit: false, eachBatch });
    if (client.consumer !== consumer) await consumer.disconnect();
  };
  await Promise.race([start().catch((error) => (inbox.error = error)), sleep(2000)]);
}

/** @param {Line} client */
async function producerOf(client) {
  if (!client.isConnected) await client.producer.connect();
  client.isConnected = true;
  return client.producer;
}

/** @type {Record<string, (client: Line, request: Line) => Promise<Line | void> | Line | void>} */
const OPS = {
  open(client, { kind, properties }) {
    if ((properties["security.protocol"] ?? "PLAINTEXT").toUpperCase() !== "PLAINTEXT" || properties["enable.auto.commit"] === "true") {
      throw new Error("this driver has no TLS, SASL or automatic commits");
    }
    const number = (name, otherwise) => Number(properties[name] ?? otherwise);
    const kafka = new Kafka({
      brokers: properties["bootstrap.servers"].split(","),
      clientId: properties["client.id"],
      requestTimeout: number("request.timeout.ms", 30000),
      enforceRequestTimeout: true,
      retry: { initialRetryTime: 100, maxRetryTime: 1000 },
      logLevel: logLevel.WARN,
      logCreator: () => (entry) => console.error(entry.log.message, entry.log.error ?? ""),
    });
    Object.assign(client, { kafka, properties, number, inbox: { records: [], events: [] } });
    if (kind !== "producer") return {};
    const idempotent = properties["enable.idempotence"] === "true";
    client.producer = kafka.producer({
      idempotent,
      // Its guide says that an idempotent producer retries without a limit, and that a limit may void its guarantees.
      ...(idempotent && { retry: { retries: Number.MAX_SAFE_INTEGER } }),
      // Its guide demands one request at a time for exactly-once.
      maxInFlightRequests: idempotent ? 1 : number("max.in.flight.requests.per.connection", 5),
      transactionalId: properties["transactional.id"],
      transactionTimeout: number("transaction.timeout.ms", 60000),
      allowAutoTopicCreation: false,
      metadataMaxAge: number("metadata.max.age.ms", 5000),
      createPartitioner: () => (send) => send.message.partition,
    });
    return { ignored: ["linger.ms"] };
  },
  async close(client) {
    const all = [client.producer, client.consumer, client.admin];
    client.consumer = undefined;
    await Promise.race([Promise.allSettled(all.map((one) => one?.disconnect())), sleep(3000)]);
  },
  async send(client, { id, topic, partition, records }) {
    const messages = records.map(({ header, ...record }) => ({ partition, ...record, headers: header ? { perjury: header } : {} }));
    const { acks, "compression.type": codec } = client.properties;
    const options = { compression: codec === "gzip" ? CompressionTypes.GZIP : CompressionTypes.None, acks: acks === "all" ? -1 : Number(acks) };
    (client.transaction ?? (await producerOf(client))).send({ topic, messages, ...options }).then(
      ([done]) => say({ id, results: records.map((_, at) => (done ? Number(done.baseOffset) + at : -1)) }),
      (error) => say({ id, error: failure(error) }),
    );
  },
  assign(client, { topic, offsets }) {
    const onJoin = (inbox, { memberId }) => {
      // It would go back to the start of the log.
      if (inbox.member) inbox.error = new Error("its group of one has rebalanced");
      inbox.member = memberId;
      for (const start of listed(offsets)) if (start.offset !== "null") inbox.consumer.seek({ topic, ...start });
    };
    return consume(client, { topic, groupId: `${topic}-${randomUUID()}`, onJoin, wants: (partition) => partition in offsets });
  },
  subscribe(client, { topic }) {
    const onJoin = (inbox, { memberId, memberAssignment }) => {
      if (inbox.owned) inbox.events.push({ type: "revoked", partitions: inbox.owned });
      Object.assign(inbox, { member: memberId, owned: memberAssignment[topic] ?? [], records: [] });
      inbox.events.push({ type: "assigned", partitions: inbox.owned });
    };
    return consume(client, { topic, groupId: client.properties["group.id"], onJoin, wants: () => true });
  },
  async poll({ inbox }, request) {
    if (inbox.records.length === 0) await new Promise((resolve) => setTimeout((inbox.wake = resolve), request.timeout_ms));
    if (inbox.records.length === 0 && inbox.error) throw inbox.error;
    return { records: inbox.records.splice(0), events: inbox.events.splice(0), member: inbox.member };
  },
  pause: ({ consumer }, { topic, partitions }) => void consumer.pause([{ topic, partitions }]),
  resume: ({ consumer }, { topic, partitions }) => void consumer.resume([{ topic, partitions }]),
  async commit({ consumer, inbox }, { topic, offsets }) {
    if (inbox.events.length > 0 || inbox.error) throw Object.assign(new Error("its assignment has ended"), { unsent: true });
    await consumer.commitOffsets(listed(offsets).map((one) => ({ topic, ...one })));
  },
  async committed(client, { topic }) {
    await (client.admin ??= client.kafka.admin()).connect();
    // Release 2 changed the argument and the result.
    const all = await client.admin.fetchOffsets({ groupId: client.properties["group.id"], ...(version < "2" ? { topic } : { topics: [topic] }) });
    return { offsets: Object.fromEntries((all[0].partitions ?? all).map((one) => [one.partition, one.offset < 0 ? null : Number(one.offset)])) };
  },
  // The first transaction takes the id over, and no other call does.
  async "init-transactions"(client) {
    client.first = await (await producerOf(client)).transaction();
  },
  async "begin-transaction"(client) {
    client.transaction = client.first ?? (await client.producer.transaction());
    client.first = undefined;
  },
  "commit-transaction": async ({ transaction }) => void (await transaction.commit()),
  "abort-transaction": async ({ transaction }) => void (await transaction.abort()),
  async "send-offsets"({ transaction }, { group, topic, offsets }) {
    await transaction.sendOffsets({ consumerGroupId: group, topics: [{ topic, partitions: listed(offsets) }] });
  },
  ping() {},
};

const { version } = require("kafkajs/package.json");
const lacks = ["offset-queries", "generations", "snappy", "lz4", "zstd"];
say({ protocol: 1, name: "KafkaJS", version, supports: ["transactions", "groups", "pause"], lacks });
startWatchdog();
/** @type {Record<number, Line>} */
const clients = {};
for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  const { id, op } = request;
  const client = (clients[request.client] ??= { turn: Promise.resolve() });
  client.turn = client.turn.then(() => OPS[op](client, request)).then(
    (answer) => op === "send" || say({ id, ...answer }),
    (error) => say({ id, error: failure(error) }),
  );
  if (op === "close") delete clients[request.client];
}
process.exit();
