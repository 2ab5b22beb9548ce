"""Shows bugs of aiokafka without Perjury or its driver: `python bugs.py HOST:PORT`, with at least two brokers."""

import asyncio
import logging
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition

SERVERS = sys.argv[1]
TOPIC = "bugs-aiokafka"


async def commit_after_a_failed_send() -> None:
    async with AIOKafkaProducer(bootstrap_servers=SERVERS, transactional_id=TOPIC, max_request_size=4 << 20) as producer:
        async with producer.transaction():
            await producer.send_and_wait(TOPIC, b"small")
            large = await producer.send(TOPIC, bytes(2 << 20))
        print("the commit succeeded; its second send ended with", repr(large.exception()))
    async with AIOKafkaConsumer(TOPIC, bootstrap_servers=SERVERS, auto_offset_reset="earliest", isolation_level="read_committed") as consumer:
        print("read:", (await consumer.getone()).value)


async def offset_after_a_move() -> None:
    partition = TopicPartition(TOPIC, 0)
    async with AIOKafkaConsumer(bootstrap_servers=SERVERS, group_id=TOPIC, enable_auto_commit=False) as consumer:
        consumer.assign([partition])
        await consumer.commit({partition: 1})
        print("committed 1; now reassign __consumer_offsets to another broker", flush=True)
        while await consumer.committed(partition) is not None:
            await asyncio.sleep(0.5)
    async with AIOKafkaConsumer(bootstrap_servers=SERVERS, group_id=TOPIC, enable_auto_commit=False) as fresh:
        await asyncio.sleep(3)
        print("the committed offset was None; a new consumer gets", await fresh.committed(partition))


logging.disable()
asyncio.run(asyncio.wait_for(commit_after_a_failed_send(), 120))
asyncio.run(asyncio.wait_for(offset_after_a_move(), 120))
