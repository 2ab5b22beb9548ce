"""Copies orders to invoices with faust-streaming. GUARANTEE is at_least_once (its default) or exactly_once."""
# mypy: allow-untyped-decorators

import os

import faust

app = faust.App(
    "billing",
    broker=f"kafka://{os.environ['KAFKA_BOOTSTRAP_SERVERS']}",
    processing_guarantee=os.environ.get("GUARANTEE", "at_least_once"),
    value_serializer="raw",
    datadir=os.environ["PERJURY_DIR"],
    topic_disable_leader=True,
)
orders = app.topic("orders")
invoices = app.topic("invoices")


@app.agent(orders)
async def bill(stream: faust.StreamT[bytes]) -> None:
    async for key, order in stream.items():
        await invoices.send(key=key, value=order)


if __name__ == "__main__":
    app.main()
