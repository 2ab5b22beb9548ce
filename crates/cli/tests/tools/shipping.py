"""Logs each order that it reads, and seeks back once, until record.sh says that the writers are done."""

import logging
import sys
from pathlib import Path

from kafka import KafkaConsumer, TopicPartition

log = logging.getLogger("shipping")


def caught_up(consumer: KafkaConsumer) -> bool:
    held = list(consumer.assignment())
    return bool(held) and all(consumer.position(part) == end for part, end in consumer.end_offsets(held).items())


def main(servers: str) -> None:
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(name)s %(message)s")
    consumer = KafkaConsumer("orders", bootstrap_servers=servers.split(","), group_id="shipping", auto_offset_reset="earliest")
    sought = False
    while not (Path("stop-reading").exists() and caught_up(consumer)):
        for records in consumer.poll(timeout_ms=200, max_records=1).values():
            for record in records:
                log.info("got %s", record)
                if not sought and (record.partition, record.offset) == (0, 10):
                    # The client logs a seek only at DEBUG, so the log shows a step back without a reason.
                    consumer.seek(TopicPartition("orders", 0), 5)
                    sought = True
    consumer.close()


if __name__ == "__main__":
    main(sys.argv[1])
