"""What Perjury's drivers for Python libraries share."""

from __future__ import annotations

import faulthandler
import json
import logging
import threading
import traceback
from collections import Counter
from collections.abc import Collection, Iterable
from types import FrameType
from typing import Any

Line = dict[str, Any]

faulthandler.enable()
logging.basicConfig(level="WARNING")
_output = threading.Lock()


class RebalancedError(Exception):
    """The offsets of a request are those of an earlier assignment."""


def say(**line: Any) -> None:
    with _output:
        print(json.dumps(line), flush=True)


def answer_ping(number: int) -> None:
    """Pings come every second. If one is not answered, the process prints its stack before Perjury kills it."""
    faulthandler.dump_traceback_later(6)
    say(id=number)


def summary(stacks: Iterable[Iterable[FrameType]]) -> list[str]:
    """One line for each different stack: the innermost frames of the library, which each stack lists first."""

    def line(frames: Iterable[FrameType]) -> str:
        own = [frame for frame in frames if "-packages/" in frame.f_code.co_filename]
        return " < ".join(f"{one.f_code.co_name} ({one.f_code.co_filename.split('-packages/')[-1]}:{one.f_lineno})" for one in own[:3])

    return [f"{count} x {text}" for text, count in Counter(filter(None, map(line, stacks))).most_common()]


def frames_of_thread(innermost: FrameType) -> list[FrameType]:
    return [frame for frame, _ in traceback.walk_stack(innermost)]


def failure(error: BaseException, fatal: bool) -> Line:
    code = getattr(error, "message", None) or type(error).__name__
    return {"code": code, "message": repr(error), "fatal": fatal, "unsent": isinstance(error, RebalancedError)}


def arguments(properties: dict[str, str], known: Collection[str]) -> tuple[Line, list[str]]:
    """The properties as keyword arguments, and the names of those that the library does not have."""
    if properties.get("security.protocol", "PLAINTEXT").upper() != "PLAINTEXT" or properties.get("enable.auto.commit") == "true":
        raise ValueError("this driver has no TLS, SASL or automatic commits")
    taken: Line = {}
    ignored = []
    for name, value in properties.items():
        own = name.replace(".", "_")
        # These two take classes.
        if own not in known or own in ("partition_assignment_strategy", "metric_reporters"):
            ignored.append(name)
        elif (own, value) != ("compression_type", "none"):
            taken[own] = int(value) if value.lstrip("-").isdigit() else {"true": True, "false": False}.get(value, value)
    return taken, ignored


def outgoing(request: Line, record: Line) -> Line:
    """The arguments of `send`, which both libraries name alike."""
    return {
        "topic": request["topic"],
        "partition": request["partition"],
        "key": record["key"].encode(),
        "value": record["value"] and record["value"].encode(),
        "headers": [("perjury", record["header"].encode())] if "header" in record else [],
        "timestamp_ms": record.get("timestamp"),
    }


def incoming(batches: Iterable[Iterable[Any]]) -> list[Line]:
    def text(data: bytes | None) -> str | None:
        return None if data is None else data.decode(errors="replace")

    return [
        {
            "partition": one.partition,
            "offset": one.offset,
            "timestamp": one.timestamp,
            "key": text(one.key),
            "value": text(one.value),
            "header": text(one.headers[0][1]) if one.headers else None,
        }
        for batch in batches
        for one in batch
    ]


class Rebalances:
    """A rebalance listener that keeps its events until the next poll."""

    def __init__(self) -> None:
        self.events: list[Line] = []
        self.identity: Line = {"member": "", "generation": None}

    def note(self, kind: str, partitions: Iterable[Any]) -> None:
        numbers = [one.partition for one in partitions]
        self.events.append({"type": kind, "partitions": numbers, "generation": self.identity["generation"]})

    def on_partitions_revoked(self, partitions: Iterable[Any]) -> None:
        self.note("revoked", partitions)

    def on_partitions_lost(self, partitions: Iterable[Any]) -> None:
        self.note("lost", partitions)

    def polled(self, batches: dict[Any, Iterable[Any]]) -> Line:
        events, self.events = self.events, []
        return {"records": incoming(batches.values()), "events": events, **self.identity}
