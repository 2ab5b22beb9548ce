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

while True:
    orders = [order for order in consumer.consume(20, timeout=0.1) if not order.error()]
    if not orders:
        continue
    if mode == "commit-first":
        consumer.commit(asynchronous=False)
    for order in orders:
        producer.produce("invoices", key=order.key(), value=order.value())
    if mode != "no-flush":
        producer.flush()
    if mode != "commit-first":
        consumer.commit(asynchronous=False)
