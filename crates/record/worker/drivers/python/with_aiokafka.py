"""Perjury's driver for aiokafka."""

from __future__ import annotations

import asyncio
import inspect
import json
import os
import sys
from collections.abc import Coroutine, Iterable
from types import FrameType
from typing import Any

import aiokafka
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from driver_protocol import (
    Line,
    RebalancedError,
    Rebalances,
    answer_ping,
    arguments,
    failure,
    outgoing,
    say,
    summary,
)

# Its calls have no time limits, so the driver gives up on them so many seconds after Perjury's.
GRACE = 6
tasks: set[asyncio.Task[Any]] = set()


def spawn(work: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
    tasks.add(task := asyncio.create_task(work))
    task.add_done_callback(tasks.discard)
    return task


def frames_of_task(task: asyncio.Task[Any]) -> list[FrameType]:
    """The coroutines that a task waits in, the innermost first."""
    frames: list[FrameType] = []
    waiting: Any = task.get_coro()
    while frame := getattr(waiting, "cr_frame", None):
        frames.insert(0, frame)
        waiting = waiting.cr_await
    return frames


class Client(Rebalances, aiokafka.ConsumerRebalanceListener):  # type: ignore[misc]
    kafka: Any = None
    is_started = False

    def on_partitions_assigned(self, partitions: Iterable[Any]) -> None:
        # No public call gives these.
        self.identity = {"member": self.kafka._coordinator.member_id, "generation": self.kafka._coordinator.generation}
        self.note("assigned", partitions)

    def failure(self, error: BaseException) -> Line:
        manager = getattr(self.kafka, "_txn_manager", None)
        return failure(error, not self.is_started or bool(manager and manager.is_fatal_error()))

    async def serve(self, requests: asyncio.Queue[Line]) -> None:
        op = None
        while op != "close":
            request = await requests.get()
            op, task = request["op"], spawn(self.handle(request))
            # A poll waits for the end of a rebalance, however long that takes.
            may_be_empty = op == "poll" and self.is_started
            await asyncio.wait([task], timeout=request["timeout_ms"] / 1000 + (0.5 if may_be_empty else GRACE))
            if not task.done():
                if op != "close":
                    task.cancel()
                say(id=request["id"], **(self.polled({}) if may_be_empty else {"error": failure(TimeoutError(), True)}))
            elif error := asyncio.CancelledError() if task.cancelled() else task.exception():
                say(id=request["id"], error=self.failure(error))
            elif op != "send":
                say(id=request["id"], **task.result())

    async def handle(self, request: Line) -> Line:
        if request["op"] == "open":
            kind = AIOKafkaProducer if request["kind"] == "producer" else AIOKafkaConsumer
            taken, ignored = arguments(request["properties"], inspect.signature(kind).parameters)
            if "max_poll_interval_ms" in taken:
                # The timeout of requests also bounds a JoinGroup.
                taken["request_timeout_ms"] += taken["max_poll_interval_ms"]
            self.kafka = kind(**taken)
            return {"ignored": ignored}
        if request["op"] == "subscribe":
            self.kafka.subscribe([request["topic"]], listener=self)
        elif request["op"] == "close":
            await self.kafka.stop()
        else:
            if not self.is_started:
                await self.kafka.start()
                self.is_started = True
            return await self.call(request, request["op"], self.kafka)
        return {}

    async def call(self, request: Line, op: str, kafka: Any) -> Line:
        topic = request.get("topic")
        one = TopicPartition(topic, request.get("partition"))
        several = [TopicPartition(topic, number) for number in request.get("partitions", [])]
        offsets = {TopicPartition(topic, int(number)): at for number, at in request.get("offsets", {}).items()}
        if op in ("commit", "seek") and self.events:
            raise RebalancedError
        if op == "poll":
            return self.polled(await kafka.getmany(timeout_ms=request["timeout_ms"]))
        if op == "committed":
            return {"offsets": {own.partition: await kafka.committed(own) for own in several}}
        if op == "watermarks":
            return {"watermarks": [(await kafka.beginning_offsets([one]))[one], (await kafka.end_offsets([one]))[one]]}
        if op == "offset-for-time":
            found = (await kafka.offsets_for_times({one: request["timestamp"]}))[one]
            return {"offsets": {one.partition: found and found.offset}}
        if op == "send":
            spawn(self.answer(request["id"], [await kafka.send(**outgoing(request, record)) for record in request["records"]]))
        elif op in ("assign", "seek"):
            if op == "assign":
                kafka.assign(list(offsets))
            for own, at in offsets.items():
                if at is not None:
                    kafka.seek(own, at)
            if first := [own for own, at in offsets.items() if at is None]:
                await kafka.seek_to_beginning(*first)
        elif op in ("pause", "resume"):
            getattr(kafka, op)(*several)
        elif op == "commit":
            await kafka.commit(offsets)
        elif op == "send-offsets":
            await kafka.send_offsets_to_transaction(offsets, request["group"])
        elif op != "init-transactions":
            await getattr(kafka, op.replace("-", "_"))()
        return {}

    async def answer(self, number: int, sends: list[asyncio.Future[Any]]) -> None:
        ended = await asyncio.gather(*sends, return_exceptions=True)
        say(id=number, results=[self.failure(one) if isinstance(one, BaseException) else getattr(one, "offset", -1) for one in ended])


async def main() -> None:
    say(protocol=1, name="aiokafka", version=aiokafka.__version__, supports=["groups", "transactions", "pause", "seek", "stack"])
    lines = asyncio.StreamReader(limit=1 << 29)
    queues: dict[int, asyncio.Queue[Line]] = {}
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async for line in lines:
        request = json.loads(line)
        if request["op"] == "ping":
            answer_ping(request["id"])
            continue
        if request["op"] == "stack":
            say(id=request["id"], stack=summary(map(frames_of_task, asyncio.all_tasks())))
            continue
        if request["op"] == "open":
            spawn(Client().serve(queues.setdefault(request["client"], asyncio.Queue())))
        queues[request["client"]].put_nowait(request)
    os._exit(0)


asyncio.run(main())
