"""Stores Avro orders in PostgreSQL, and its offsets too. That is exactly-once in `one` transaction, and not in `two`."""

import os
import sys
from typing import Any

import psycopg
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import SerializationContext

mode: str = sys.argv[1]  # one or two
decode: Any = AvroDeserializer(SchemaRegistryClient({"url": sys.argv[2]}))
database = psycopg.connect()  # by PGHOST, PGPORT and the like
database.execute("CREATE TABLE IF NOT EXISTS example_invoices (id bigint, amount int)")
database.execute("CREATE TABLE IF NOT EXISTS example_offsets (part int PRIMARY KEY, next bigint)")
# The last transaction of a predecessor may still be committing.
database.execute("LOCK example_offsets")
stored: dict[int, int] = dict(database.execute("SELECT part, next FROM example_offsets").fetchall())
database.commit()

servers: str = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({"bootstrap.servers": servers, "group.id": "ledger", "enable.auto.commit": False})
partitions = consumer.list_topics("orders").topics["orders"].partitions
consumer.assign([TopicPartition("orders", partition, stored.get(partition, 0)) for partition in partitions])

# Any error ends the program, and its successor resumes at the stored offsets.
while True:
    orders = [order for order in consumer.consume(20, timeout=0.1) if not order.error()]
    for order in orders:
        fields = decode(order.value(), SerializationContext("orders", "value"))
        database.execute("INSERT INTO example_invoices VALUES (%(id)s, %(amount)s)", fields)
    if mode == "two":
        database.commit()
    for position in {order.partition(): (order.offset() or 0) + 1 for order in orders}.items():
        database.execute("INSERT INTO example_offsets VALUES (%s, %s) ON CONFLICT (part) DO UPDATE SET next = excluded.next", position)
    database.commit()
