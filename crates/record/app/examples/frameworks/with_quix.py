"""Copies orders to invoices with Quix Streams. The argument is at-least-once (its default) or exactly-once."""

import os
import sys

from quixstreams import Application

app = Application(
    broker_address=os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    consumer_group="billing",
    auto_offset_reset="earliest",
    processing_guarantee="exactly-once" if sys.argv[1] == "exactly-once" else "at-least-once",
    state_dir=os.environ["PERJURY_DIR"],
)
app.dataframe(app.topic("orders")).to_topic(app.topic("invoices"))
app.run()
