"""The code of Spark's tasks. The whole module is sent to them, so executors do not need this package."""

from __future__ import annotations

import ctypes
import os
import re
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pyarrow
from pyspark import BarrierTaskContext, SparkFiles

Batches = Iterator[pyarrow.RecordBatch]

#: The rows of `deal`: a file of a shard, or a non-zero exit code and the error message.
DEALT = "shard long, path string, content binary, code long"
#: The row of `judge`: the program's exit code and output.
SAID = "shard long, code long, stdout string, stderr string"
#: How many characters go through the driver at a time, from all tasks together; it refuses messages of 128 MiB.
_GATHERED = 16 << 20


def deal(shards: int, arguments: list[str], files: Batches) -> Batches:
    """Splits each file into one file per shard."""
    for file in _rows(files):
        with _scratch() as place:
            _keep(place, file)
            program = _start(place, ["shard", f"--of={shards}", *arguments, "--", file["path"], "."], subprocess.PIPE)
            _, why = program.communicate()
            path, code = re.sub(r"(/segments/[0-9]+)\.jsonl$", r"\1.parquet", file["path"]), program.returncode
            for shard in range(shards):
                content = why.encode() if code else Path(place, str(shard)).read_bytes()
                yield _row(shard=shard, path=path, content=content, code=code)


def judge(history: str, shards: int, arguments: list[str], files: Batches) -> Batches:
    """Checks the history in these files, or its shard together with the other tasks of this stage."""
    shard = BarrierTaskContext.get().partitionId() if shards > 1 else 0
    with _scratch() as place, tempfile.TemporaryFile("w+", encoding="utf-8", dir=place) as stderr:
        flaw = None
        for file in _rows(files):
            _keep(place, file)
            flaw = file if file.get("code") else flaw
        # Every shard received this error.
        if flaw:
            yield _row(shard=shard, code=flaw["code"], stdout="", stderr=flaw["content"].decode())
            return
        together = ["--exchange"] if shards > 1 else []
        with _start(place, ["check", "--local-copy", *together, *arguments, "--", history], stderr) as program:
            # A program that has ended, or has its report, yields an empty line.
            while together and all(lines := _all_gather(program.stdout.readline().removesuffix("\n"), shards)):
                print(*lines, "", sep="\n", file=program.stdin, flush=True)
            program.stdin.close()
            stdout = program.stdout.read()
        stderr.seek(0)
        yield _row(shard=shard, code=program.returncode, stdout=stdout, stderr=stderr.read())


def _all_gather(line: str, shards: int) -> list[str]:
    """The lines of all tasks, in their order, however long they are."""
    size, rounds = _GATHERED // shards, []
    while not rounds or any(len(piece) == size for piece in rounds[-1]):
        rounds.append(BarrierTaskContext.get().allGather(line[len(rounds) * size :][:size]))
    return ["".join(pieces) for pieces in zip(*rounds)]


def _rows(batches: Batches) -> Iterator[dict[str, Any]]:
    return (batch.slice(at, 1).to_pylist()[0] for batch in batches for at in range(len(batch)))


def _row(**fields: Any) -> pyarrow.RecordBatch:
    return pyarrow.RecordBatch.from_pylist([fields])


def _scratch() -> tempfile.TemporaryDirectory[str]:
    """A directory where Spark keeps large files, and removes them if the task is killed."""
    return tempfile.TemporaryDirectory(dir=os.environ["SPARK_LOCAL_DIRS"].split(",")[0])


def _keep(place: str, file: dict[str, Any]) -> None:
    """Copies a file into this directory, where its URI is its relative path, so that reports and errors name the original."""
    copy = Path(place, file["path"])
    copy.parent.mkdir(parents=True, exist_ok=True)
    copy.write_bytes(file["content"])


def _start(place: str, arguments: list[str], stderr: Any) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [SparkFiles.get("perjury"), "--quiet", *arguments],
        cwd=place,
        env={**os.environ, "TMPDIR": place},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=stderr,
        encoding="utf-8",
        # The program ends with its task.
        preexec_fn=lambda: ctypes.CDLL(None).prctl(1, signal.SIGKILL),
    )
