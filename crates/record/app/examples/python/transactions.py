"""Reads orders and writes invoices, exactly once. That holds if the offsets are `inside` the transaction, and not `outside`."""

import os
import sys

from confluent_kafka import Consumer, Producer, TopicPartition

mode: str = sys.argv[1]  # inside or outside
servers: str = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
name: str = f"billing-{os.environ['PERJURY_INSTANCE']}"
# With the default strategy, a transaction of librdkafka 2.16 hangs once the connection to its only broker was lost.
producer = Producer({"bootstrap.servers": servers, "transactional.id": name, "metadata.recovery.strategy": "none"})
producer.init_transactions()
consumer = Consumer(
    {"bootstrap.servers": servers, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
)
consumer.subscribe(["orders"])

# Any error ends the program. Its successor aborts the transaction, and resumes at the committed offsets.
while True:
    order = consumer.poll(0.1)
    if order is None or order.error():
        continue
    member = consumer.consumer_group_metadata()
    done = [TopicPartition("orders", order.partition() or 0, (order.offset() or 0) + 1)]
    producer.begin_transaction()
    producer.produce("invoices", key=order.key(), value=order.value())
    if mode == "inside":
        producer.send_offsets_to_transaction(done, member)
    producer.commit_transaction()
    if mode == "outside":
        consumer.commit(offsets=done, asynchronous=False)
