"""Perjury's driver for kafka-python. Releases before 2.2 have neither idempotence nor transactions."""

from __future__ import annotations

import json
import os
import queue
import sys
import threading
from collections.abc import Iterable
from typing import Any

import kafka
from driver_protocol import (
    Line,
    RebalancedError,
    Rebalances,
    answer_ping,
    arguments,
    failure,
    frames_of_thread,
    outgoing,
    say,
    summary,
)
from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition


class Client(Rebalances, kafka.ConsumerRebalanceListener):  # type: ignore[misc]
    own: Any = None
    topic = None

    def on_partitions_assigned(self, partitions: Iterable[Any]) -> None:
        # No public call gives these in every release.
        generation = self.own._coordinator._generation
        self.identity = {"member": generation.member_id, "generation": generation.generation_id}
        self.note("assigned", partitions)

    def failure(self, error: BaseException) -> Line:
        manager = getattr(self.own, "_transaction_manager", None)
        return failure(error, bool(manager and manager.has_fatal_error()))

    def serve(self, requests: queue.Queue[Line]) -> None:
        op = None
        while op != "close":
            request = requests.get()
            op = request["op"]
            try:
                answer = self.handle(request, op)
                if op != "send":
                    say(id=request["id"], **answer)
            except Exception as error:  # noqa: BLE001 - any error is the request's answer
                say(id=request["id"], error=self.failure(error))

    def handle(self, request: Line, op: str) -> Line:
        if op == "open":
            self.kind = KafkaProducer if request["kind"] == "producer" else KafkaConsumer
            self.settings, ignored = arguments(request["properties"], self.kind.DEFAULT_CONFIG)
            if self.kind is KafkaConsumer:
                # The library demands more than the session's timeout.
                self.settings["request_timeout_ms"] += self.settings.setdefault("session_timeout_ms", 6000)
            return {"ignored": ignored}
        if op == "subscribe":
            self.topic = request["topic"]
        elif op != "close":
            # It connects when it is made, which fails while the brokers are down.
            if self.own is None:
                self.own = self.kind(**self.settings)
                if self.topic:
                    self.own.subscribe([self.topic], listener=self)
            return self.call(request, op, self.own)
        elif self.own is not None:
            self.own.close(**{"timeout": 0} if self.kind is KafkaProducer else {"autocommit": False})
        return {}

    def call(self, request: Line, op: str, own: Any) -> Line:
        topic = request.get("topic")
        one = TopicPartition(topic, request.get("partition"))
        several = [TopicPartition(topic, number) for number in request.get("partitions", [])]
        offsets = {TopicPartition(topic, int(number)): at for number, at in request.get("offsets", {}).items()}
        commits = {key: OffsetAndMetadata(*(at, "", -1)[: len(OffsetAndMetadata._fields)]) for key, at in offsets.items()}
        if op in ("commit", "seek") and self.events:
            raise RebalancedError
        if op == "poll":
            return self.polled(own.poll(request["timeout_ms"]))
        if op == "committed":
            return {"offsets": {key.partition: own.committed(key) for key in several}}
        if op == "watermarks":
            return {"watermarks": [own.beginning_offsets([one])[one], own.end_offsets([one])[one]]}
        if op == "offset-for-time":
            found = own.offsets_for_times({one: request["timestamp"]})[one]
            return {"offsets": {one.partition: found and found.offset}}
        if op == "send":
            self.answer(request["id"], [own.send(**outgoing(request, record)) for record in request["records"]])
        elif op in ("assign", "seek"):
            if op == "assign":
                own.assign(list(offsets))
            for key, at in offsets.items():
                own.seek_to_beginning(key) if at is None else own.seek(key, at)
        elif op == "commit":
            own.commit(commits)
        elif op == "send-offsets":
            own.send_offsets_to_transaction(commits, request["group"])
        else:
            getattr(own, op.replace("-", "_"))(*several)
        return {}

    def answer(self, number: int, sends: list[Any]) -> None:
        results: dict[int, Any] = {}
        lock = threading.Lock()

        def ended(at: int, result: Any) -> None:
            with lock:
                if at not in results:
                    results[at] = self.failure(result) if isinstance(result, Exception) else result.offset
                    if len(results) == len(sends):
                        say(id=number, results=[results[at] for at in sorted(results)])

        for at, send in enumerate(sends):
            send.add_both(ended, at)


def main() -> None:
    is_new = hasattr(KafkaProducer, "init_transactions")
    supports = ["groups", "pause", "seek", "stack"] + (["transactions"] if is_new else [])
    lacks = [] if is_new else ["idempotence", "read-committed"]
    say(protocol=1, name="kafka-python", version=kafka.__version__, supports=supports, lacks=lacks)
    queues: dict[int, queue.Queue[Line]] = {}
    for request in map(json.loads, sys.stdin):
        if request["op"] == "ping":
            answer_ping(request["id"])
            continue
        if request["op"] == "stack":
            say(id=request["id"], stack=summary(map(frames_of_thread, sys._current_frames().values())))
            continue
        if request["op"] == "open":
            own = queues.setdefault(request["client"], queue.Queue())
            threading.Thread(target=Client().serve, args=[own], daemon=True).start()
        queues[request["client"]].put(request)
    os._exit(0)


main()
