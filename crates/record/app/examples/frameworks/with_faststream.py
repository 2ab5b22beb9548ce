"""Copies orders to invoices with FastStream. The argument is its policy: ACK_FIRST (its default) or NACK_ON_ERROR."""
# mypy: allow-untyped-decorators

import asyncio
import os
import sys

from faststream import AckPolicy, FastStream
from faststream.kafka import KafkaBroker

broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"], logger=None)


@broker.subscriber("orders", group_id="billing", auto_offset_reset="earliest", ack_policy=AckPolicy[sys.argv[1]])
@broker.publisher("invoices")
async def bill(order: int) -> int:
    return order


asyncio.run(FastStream(broker).run())
