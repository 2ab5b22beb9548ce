// Appends orders to a file, and leaves its batch on SIGTERM. KafkaJS then commits the whole batch, unless the argument is `each`.

import { appendFile } from "node:fs/promises";
import { setTimeout } from "node:timers/promises";
import kafkajs from "kafkajs";

const consumer = new kafkajs.Kafka({ brokers: [process.env.KAFKA_BOOTSTRAP_SERVERS] }).consumer({ groupId: "billing" });
process.once("SIGTERM", () => consumer.disconnect());
await consumer.connect();
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  eachBatchAutoResolve: process.argv[2] !== "each",
  async eachBatch({ batch, resolveOffset, isRunning }) {
    for (const { value, offset } of batch.messages) {
      if (!isRunning()) break;
      await setTimeout(5);
      await appendFile(`${process.env.PERJURY_DIR}/invoices`, `${value}\n`);
      resolveOffset(offset);
    }
  },
});
