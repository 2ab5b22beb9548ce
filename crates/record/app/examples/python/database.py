"""Stores orders in SQLite. A plain `insert` repeats rows after a crash; an `idempotent` one is exactly-once."""

import os
import sqlite3
import sys

from confluent_kafka import Consumer

mode: str = sys.argv[1]  # insert or idempotent
database = sqlite3.connect(sys.argv[2])
unique: str = "UNIQUE ON CONFLICT IGNORE" if mode == "idempotent" else ""
database.execute(f"CREATE TABLE IF NOT EXISTS invoices (id INTEGER {unique})")
servers: str = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer(
    {"bootstrap.servers": servers, "group.id": "ledger", "auto.offset.reset": "earliest", "enable.auto.commit": False}
)
consumer.subscribe(["orders"])

while True:
    rows = [(int(order.value() or 0),) for order in consumer.consume(20, timeout=0.1) if not order.error()]
    if rows:
        with database:
            database.executemany("INSERT INTO invoices VALUES (?)", rows)
        consumer.commit(asynchronous=False)
