"""The code of Spark's tasks. The whole module is sent to them, so executors do not need this package."""

from __future__ import annotations

import ctypes
import json
import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pyarrow
from pyspark import SparkFiles

Batches = Iterator[pyarrow.RecordBatch]

#: The rows of `outline` and `examine`: what each is of, and lines of JSON.
LINES = "path string, lines binary"
#: The rows of `project`.
SLICES = "shard long, path string, content binary"
#: The row of `judge` and `join`: the program's exit code and output, and the tasks of a further round.
SAID = "code long, stdout string, stderr string, tasks binary"
#: The exit code for wrong input.
REFUSED = 254


def judge(history: str, arguments: list[str], files: Batches) -> Batches:
    """Checks the whole history in these files."""
    with _scratch() as place:
        for file in _rows(files):
            _keep(place, file)
        yield _said(place, run(_program(), place, arguments, history))


def outline(arguments: list[str], files: Batches) -> Batches:
    """Looks at each file. One that cannot be read in pieces has no row."""
    for file in _rows(files):
        with _scratch() as place:
            _keep(place, file)
            done = run(_program(), place, ["--stage=outline", *arguments], file["path"])
            if done.returncode != REFUSED:
                _succeeded(done)
                yield _row(path=file["path"], lines=Path(place, "outlines").read_bytes())


def project(plan: bytes, arguments: list[str], files: Batches) -> Batches:
    """Splits each file into slices for the shards and the join."""
    for file in _rows(files):
        with _scratch() as place:
            _keep(place, file)
            _succeeded(run(_program(), place, ["--stage=project", *arguments], file["path"], plan=plan))
            for one in sorted(Path(place).glob("slices/*/*")):
                yield _row(shard=int(one.parent.name), path=str(one.relative_to(place)), content=one.read_bytes())


def examine(plan: bytes, tasks: dict[int, bytes], arguments: list[str], slices: Batches) -> Batches:
    """Does the tasks of the shards that these slices belong to."""
    with _scratch() as place:
        if shards := {_keep(place, one)["shard"] for one in _rows(slices)}:
            own = b"".join(tasks[shard] for shard in shards)
            _succeeded(run(_program(), place, ["--stage=examine", *arguments], "tasks", plan=plan, tasks=own))
            yield _row(path="summaries", lines=Path(place, "summaries").read_bytes())


def join(history: str, plan: bytes, summaries: bytes, arguments: list[str], slices: Batches) -> Batches:
    """Judges what the shards have found so far, if these are the slices of the join."""
    with _scratch() as place:
        if {_keep(place, one)["shard"] for one in _rows(slices)}:
            yield _said(place, run(_program(), place, ["--stage=join", *arguments], history, plan=plan, summaries=summaries))


def by_shard(tasks: bytes) -> dict[int, bytes]:
    """The lines of these tasks by their shards."""
    return {json.loads(line)["shard"]: line for line in tasks.splitlines(keepends=True)}


def _said(place: str, done: subprocess.CompletedProcess[str]) -> pyarrow.RecordBatch:
    tasks = Path(place, "tasks")
    further = tasks.read_bytes() if done.returncode == 0 and tasks.is_file() else b""
    return _row(code=done.returncode, stdout=done.stdout, stderr=done.stderr, tasks=further)


def _succeeded(done: subprocess.CompletedProcess[str]) -> None:
    """Fails the task if its program did, so that Spark tries it again."""
    if done.returncode:
        raise RuntimeError(f"perjury ended with exit code {done.returncode}: {done.stderr}")


def _program() -> str:
    return SparkFiles.get("perjury")


def _rows(batches: Batches) -> Iterator[dict[str, Any]]:
    return (batch.slice(at, 1).to_pylist()[0] for batch in batches for at in range(len(batch)))


def _row(**fields: Any) -> pyarrow.RecordBatch:
    return pyarrow.RecordBatch.from_pylist([fields])


def _scratch() -> tempfile.TemporaryDirectory[str]:
    """A directory where Spark keeps large files, and removes them if the task is killed."""
    return tempfile.TemporaryDirectory(dir=os.environ["SPARK_LOCAL_DIRS"].split(",")[0])


def _keep(place: str, file: dict[str, Any]) -> dict[str, Any]:
    """Copies a file into this directory, where its URI is its relative path, so that reports and errors name the original."""
    copy = Path(place, file["path"])
    copy.parent.mkdir(parents=True, exist_ok=True)
    copy.write_bytes(file["content"])
    return file


def run(program: str, place: str, arguments: list[str], path: str, **inputs: bytes) -> subprocess.CompletedProcess[str]:
    """Runs `perjury check` in a directory that has these further files."""
    for name, content in inputs.items():
        Path(place, name).write_bytes(content)
    return subprocess.run(
        [program, "--quiet", "check", "--local-copy", *arguments, "--", path],
        cwd=place,
        env={**os.environ, "TMPDIR": place},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        check=False,
        encoding="utf-8",
        # The program ends with its task.
        preexec_fn=lambda: ctypes.CDLL(None).prctl(1, signal.SIGKILL),
    )
