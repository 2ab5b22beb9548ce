"""Tests Kafka applications, and checks recorded histories of Kafka-compatible clusters and of other concurrent systems."""

from __future__ import annotations

import json
import os
import shlex
import subprocess
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from html import escape
from pathlib import Path
from typing import Any, Literal, TextIO

__all__ = ["PROGRAM", "CheckError", "InputError", "Report", "app", "check"]

#: The program that is bundled with this package.
PROGRAM = Path(__file__).parent / "bin" / "perjury"


class CheckError(Exception):
    """The check ended without a report; the message is the program's own."""


class InputError(CheckError, ValueError):
    """The history or an option is wrong; the message says where, and what to do."""


@dataclass(frozen=True, repr=False)
class Report:
    """The result of a check. It is true, as in ``assert report``, only if the history is valid; *unknown* is false.

    It is also false after damage that the option ``fail_on`` names.
    """

    #: The whole report, as ``perjury check --output json`` prints it.
    data: dict[str, Any]
    #: The damage that ``fail_on`` does not tolerate, in words; ``None`` if there is none.
    failure: str | None = None

    @property
    def verdict(self) -> Literal["valid", "invalid", "unknown"]:
        """*valid*: every promise was kept; *invalid*: one was broken; *unknown*: too little was observed to decide."""
        return self.data["verdict"]

    @property
    def valid(self) -> bool:
        """Whether every promise was kept, and enough was observed to say so."""
        return self.verdict == "valid"

    @property
    def headline(self) -> str:
        """The verdict in one line."""
        return self.data["headline"]

    @property
    def ledger(self) -> dict[str, Any] | None:
        """How many acknowledged records are present, lost, removed, undetermined and duplicated; only for histories of Kafka."""
        return self.data.get("ledger")

    @property
    def anomalies(self) -> dict[str, dict[str, Any]]:
        """The anomalies by name, each with its count, examples, and whether the configuration allows it."""
        return self.data["anomalies"]

    @property
    def findings(self) -> list[dict[str, Any]]:
        """The violations grouped by cause, worst first."""
        return self.data.get("findings", [])

    def to_json(self) -> str:
        """The whole report as JSON."""
        return json.dumps(self.data, ensure_ascii=False, indent=2)

    def __bool__(self) -> bool:
        return self.valid and self.failure is None

    def __repr__(self) -> str:
        return f"<{self.failure}: {self.headline}>" if self.failure else f"<{self.headline}>"

    def __str__(self) -> str:
        told = [sentence["text"] for sentence in self.data["story"]]
        if self.data.get("model") == "application":
            remedy = self.data.get("answer", {}).get("remedy")
            doubts = [reason["message"] for reason in self.data["reason_details"]]
            told = [*(finding["why"] for finding in self.findings), *filter(None, [remedy]), *told, *doubts]
        return "\n- ".join([self.headline, *told])

    def _repr_html_(self) -> str:
        story = _items(self.data["story"])
        findings = (
            f"<details><summary>{escape(finding['signature'])}: {escape(finding['why'])}</summary>"
            f"{_items(finding['chain'])}</details>"
            for finding in self.findings
        )
        return f"<p><strong>{escape(self.headline)}</strong></p>{story}{''.join(findings)}"


def check(
    history: str | os.PathLike[str] | Iterable[str | os.PathLike[str]] | Iterable[Mapping[str, Any]],
    **options: Any,
) -> Report:
    """Checks a history in a separate process.

    ``history`` is a path, several paths that belong together (the logs of Kafka's clients in one run), or the events
    themselves, each a dict with ``process``, ``type``, ``f`` and ``value``.

    ``options`` are those of ``perjury check``, with underscores: ``only=["lost-write"]``, ``config={"acks": 1}``,
    ``consistency_model="snapshot-isolation"``, ``memory="2GiB"``, ``fail_on=["loss", "duplicates"]``,
    ``assume=["all-producers", "no-one-clock"]``.

    Raises `InputError` if the history cannot be read or an option is wrong, and `CheckError` if there is no verdict for
    another reason, such as too little memory.
    """
    with tempfile.TemporaryFile("w+", encoding="utf-8") as events:
        paths = _paths(history, events)
        events.seek(0)
        command = [str(PROGRAM), "--quiet", "check", "--output=json", *_arguments(options), "--", *paths]
        done = subprocess.run(command, stdin=events, capture_output=True, encoding="utf-8")
    return _report(done.returncode, done.stdout, done.stderr)


def app(
    run: str | Iterable[str | os.PathLike[str]],
    *,
    input: str | Iterable[str],
    effects: str | Iterable[str],
    promise: str | Iterable[str] = "at-least-once",
    **options: Any,
) -> Report:
    """Crashes an application at every point that matters, and checks what it made of its input.

    ``run`` is a shell command, or the words of one. ``input`` names the topics that it reads, and ``effects`` where its
    effects are: ``"topic:NAME"``, ``"file:PATH"`` or ``"command:CMD"``. ``options`` are the other options of ``perjury app``,
    with underscores: ``value='{"id":{id}}'``, ``reset="rm -f orders.db"``, ``instances=2``, ``fail_fast=True``, ``store=tmp_path``.

    The report is true only if the promise was kept at every crash point, so a test can end in ``assert report, str(report)``.
    Raises `InputError` if an option is wrong.
    """
    line = run if isinstance(run, str) else shlex.join(map(os.fspath, run))
    named = {"run": line, "input": input, "effects": effects, "promise": promise, **options}
    command = [str(PROGRAM), "--quiet", "app", "--output=json", *_arguments(named)]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8")
    return _report(done.returncode, done.stdout, done.stderr)


def _report(code: int, stdout: str, stderr: str) -> Report:
    """Turns the program's exit code and output into a report, or raises an error."""
    if code in (0, 1, 2):
        failures = (line.removeprefix("failed").strip() for line in stderr.splitlines() if line.startswith("failed  "))
        return Report(json.loads(stdout), next(failures, None))
    message = stderr.strip().removeprefix("perjury: ") or f"the program ended with {code}"
    raise (InputError if code == 254 else CheckError)(message)


def _items(sentences: list[dict[str, Any]]) -> str:
    return "<ol>" + "".join(f"<li>{escape(sentence['text'])}</li>" for sentence in sentences) + "</ol>"


def _paths(history: Any, events: TextIO) -> list[str]:
    """The program's inputs: paths are passed unchanged, and events through its standard input."""
    paths = []
    for item in [history] if isinstance(history, str | os.PathLike) else history:
        if isinstance(item, str | os.PathLike):
            paths.append(os.fspath(item))
        else:
            # A pandas row has NaN where an event lacks a field.
            event = {name: value for name, value in item.items() if value == value}
            events.write(json.dumps(event) + "\n")
    return paths if paths and not events.tell() else [*paths, "-"]


def _arguments(options: Mapping[str, Any]) -> Iterator[str]:
    """Converts options to command-line arguments. An iterable repeats the option for each of its items."""
    for name, value in options.items():
        flag = "--" + name.replace("_", "-")
        if isinstance(value, Mapping):
            # Kafka writes its booleans in lower case.
            value = [f"{key}={str(v).lower() if isinstance(v, bool) else v}" for key, v in value.items()]
        if value is True:
            yield flag
        elif isinstance(value, Iterable) and not isinstance(value, str):
            yield from (f"{flag}={item}" for item in value)
        elif value is not None and value is not False:
            yield f"{flag}={value}"
