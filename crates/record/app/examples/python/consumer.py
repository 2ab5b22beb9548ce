"""Reads orders and writes invoices, at least once. Only the mode `flush` keeps that promise."""

import os
import sys

from confluent_kafka import Consumer, Producer

mode: str = sys.argv[1]  # flush, no-flush or commit-first
servers: str = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True})
consumer = Consumer(
    {"bootstrap.servers": servers, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
)
consumer.subscribe(["orders"])
results: list[object] = []

while True:
    orders = [order for order in consumer.consume(20, timeout=0.1) if not order.error()]
    if not orders:
        continue
    if mode == "commit-first":
        consumer.commit(asynchronous=False)
    for order in orders:
        producer.produce("invoices", key=order.key(), value=order.value(), on_delivery=lambda error, _: results.append(error))
    if mode != "no-flush":
        producer.flush()
        # A flush also returns when sends have failed. The successor resumes at the last commit.
        if any(results):
            sys.exit("a send failed")
        results.clear()
    if mode != "commit-first":
        consumer.commit(asynchronous=False)
