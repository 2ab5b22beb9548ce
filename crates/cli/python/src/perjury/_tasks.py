"""The code of Spark's tasks. The whole module is sent to them, so executors do not need this package."""

from __future__ import annotations

import ctypes
import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pyarrow
from pyspark import SparkFiles

Batches = Iterator[pyarrow.RecordBatch]

#: The row of `judge`: the program's exit code and output.
SAID = "code long, stdout string, stderr string"


def judge(history: str, arguments: list[str], files: Batches) -> Batches:
    """Checks the history in these files."""
    # Spark keeps large files there, and removes them if the task is killed.
    with tempfile.TemporaryDirectory(dir=os.environ["SPARK_LOCAL_DIRS"].split(",")[0]) as place:
        _copy(files, place)
        done = subprocess.run(
            [SparkFiles.get("perjury"), "--quiet", "check", "--local-copy", *arguments, "--", history],
            cwd=place,
            env={**os.environ, "TMPDIR": place},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            check=False,
            encoding="utf-8",
            # The program ends with its task.
            preexec_fn=lambda: ctypes.CDLL(None).prctl(1, signal.SIGKILL),
        )
    yield pyarrow.RecordBatch.from_pylist([{"code": done.returncode, "stdout": done.stdout, "stderr": done.stderr}])


def _copy(files: Batches, place: str) -> None:
    """Copies files into this directory, where the URI of each is its relative path, so that reports and errors name the original."""
    for batch in files:
        for at in range(len(batch)):
            [file] = batch.slice(at, 1).to_pylist()
            copy = Path(place, file["path"])
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(file["content"])
