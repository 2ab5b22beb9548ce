"""Checks histories on Apache Spark, which reads them through its own connectors.

The files of a long history are split by topic-partition and shuffled, and one task checks each shard. A further task joins
what they found. No task waits for another, so Spark may run them in any order, and again after a failure.

As a program, `spark-submit …/perjury/spark.py PATH --explain` is `perjury check PATH --explain` on the cluster.
"""

from __future__ import annotations

import argparse
import functools
import os
import re
import sys
import tempfile
import threading
import warnings
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from pyspark import StorageLevel, cloudpickle, inheritable_thread_target
from pyspark.sql import DataFrame, SparkSession, functions

from perjury import PROGRAM, InputError, Report, _arguments, _report, _tasks

__all__ = ["check", "check_all"]

#: The names of the history files in a run directory.
_OF_RUN = r"/(history\.(jsonl|parquet|edn|txt)|segments/[0-9]+\.(jsonl|parquet))$"
#: The maximum number of histories that Spark is asked to check at a time.
_JOBS = 256
#: Shards pay off from this many bytes of files on.
_SHARD_BYTES = 64 << 20
_SENDING = threading.Lock()
_CONNECTING = threading.Lock()

cloudpickle.register_pickle_by_value(_tasks)

#: Exit code, output and messages of the program.
_Said = tuple[int, str, str]


def check(spark: SparkSession, path: str, **options: Any) -> Report:
    """Checks the history at ``path``, a file or a run directory, on the cluster.

    ``shards`` says how many tasks share its topic-partitions at most. By default a history of more than 64 MiB gets as many
    as it takes for each to fit into ``memory``.

    Options and errors are those of `perjury.check`, but ``memory`` defaults to 1 GiB. If Spark itself fails,
    for example to read the files, it raises its own exception.
    """
    return _report(*_check(spark, path, ["--output=json", *_arguments(options)]))


def check_all(spark: SparkSession, path: str, **options: Any) -> dict[str, Report | Exception]:
    """Checks many histories at once, each in one task, and returns their reports by path.

    The histories are all run directories below ``path``, or all files if there are none. For a history without a verdict,
    the result is the exception that `check` would raise.
    """
    histories = _histories(spark, path)
    arguments = ["--output=json", *_arguments({"shards": 1, **options})]

    @inheritable_thread_target(spark)
    def outcome(history: str) -> Report | Exception:
        try:
            return _report(*_judge(spark, history, histories[history], arguments))
        except Exception as error:
            return error

    with ThreadPoolExecutor(_JOBS, initializer=_connect, initargs=(spark,)) as jobs:
        return dict(zip(histories, jobs.map(outcome, histories)))


def _connect(spark: SparkSession) -> None:
    """Opens this thread's connection to Spark's driver.

    Threads take turns, because only 50 connections can wait for the driver, and on a busy machine further ones are reset.
    """
    with _CONNECTING:
        spark.getTags()


def _check(spark: SparkSession, path: str, arguments: list[str]) -> _Said:
    histories = _histories(spark, path)
    if len(histories) != 1:
        raise InputError(f"{path} holds {len(histories)} histories; name one, or call perjury.spark.check_all")
    return _judge(spark, *histories.popitem(), arguments)


def _histories(spark: SparkSession, path: str) -> dict[str, dict[str, int]]:
    """The histories below this path, each with its files and their sizes."""
    below = spark.read.format("binaryFile").option("recursiveFileLookup", True).load(path)
    files = dict(sorted(below.select("path", "length").collect()))
    histories = defaultdict(dict)
    # If the path names one part of a run, only that part is checked.
    if not re.search(_OF_RUN, path):
        for file in files:
            if name := re.search(_OF_RUN, file):
                histories[file[: name.start()]][file] = files[file]
    # `latest` is a link to a run, which is usually listed too.
    runs = {run: parts for run, parts in histories.items() if not run.endswith("/latest")}
    return runs or histories or {file: {file: size} for file, size in files.items()}


@functools.cache
def _send_program(spark: SparkSession) -> None:
    spark.addArtifacts(str(PROGRAM), file=True)


def _take(arguments: list[str], *names: str) -> tuple[argparse.Namespace, list[str]]:
    """The values of these options, and the other arguments."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False, exit_on_error=False)
    for name in names:
        parser.add_argument(f"--{name}")
    return parser.parse_known_args(arguments)


def _judge(spark: SparkSession, history: str, files: dict[str, int], arguments: list[str]) -> _Said:
    """Runs the program on the history in these files."""
    if kept := {"--save", "--keep"}.intersection(argument.partition("=")[0] for argument in arguments):
        raise InputError(f"{kept.pop()} writes into a store, and there is none on a cluster; keep what is returned")
    own, arguments = _take(arguments, "shards", "memory", "threads")
    arguments += [f"--memory={own.memory or '1GiB'}", f"--threads={own.threads or spark.conf.get('spark.task.cpus', '1')}"]
    if own.shards is not None and not (own.shards.isdigit() and int(own.shards) > 0):
        raise InputError(f"shards is a number of tasks, 1 or more, not {own.shards}")
    with _SENDING:
        _send_program(spark)
    note = ""
    if own.shards:
        is_divided = int(own.shards) > 1
    else:
        is_divided = sum(files.values()) > _SHARD_BYTES and "--explain" not in arguments
    if is_divided:
        try:
            return _in_stages(spark, _in_order(files), arguments + [f"--shards={own.shards}"] * bool(own.shards))
        except _UndividedError as why:
            note = str(why).replace("perjury: ", "note    ", 1)
    judge = functools.partial(_tasks.judge, history, arguments)
    [said] = _contents(spark, list(files)).coalesce(1).mapInArrow(judge, _tasks.SAID).collect()
    return said.code, said.stdout, (note if said.code in (0, 1, 2) else "") + said.stderr


class _UndividedError(Exception):
    """One task has to check the whole history. That also reports what is wrong with its files."""


def _contents(spark: SparkSession, files: list[str]) -> DataFrame:
    # Spark treats names as glob patterns.
    names = [re.sub(r"([\\*?\[\]{}])", r"\\\1", file) for file in files]
    return spark.read.format("binaryFile").load(names).select("path", "content")


def _in_order(files: dict[str, int]) -> list[str]:
    """The segments by their numbers, each once and in columns if it has both forms, and then the last part."""
    numbers = {file: re.search(r"/segments/([0-9]+)\.[a-z]+$", file) for file in sorted(files)}
    segments = {int(number[1]): file for file, number in numbers.items() if number}
    return [segments[number] for number in sorted(segments)] + [file for file in numbers if not numbers[file]]


def _plan(contents: DataFrame, files: list[str], arguments: list[str]) -> tuple[bytes, bytes]:
    """The plan of the check, and the tasks of its first round."""
    looked = contents.mapInArrow(functools.partial(_tasks.outline, arguments), _tasks.LINES)
    outlines = {row.path: row.lines for row in looked.collect()}
    if len(outlines) < len(files):
        raise _UndividedError
    with tempfile.TemporaryDirectory() as place:
        lines = b"".join(outlines.pop(file) for file in files)
        done = _tasks.run(str(PROGRAM), place, ["--stage=plan", *arguments], "outlines", outlines=lines)
        if done.returncode:
            raise _UndividedError(done.stderr)
        return Path(place, "plan").read_bytes(), Path(place, "tasks").read_bytes()


def _in_stages(spark: SparkSession, files: list[str], arguments: list[str]) -> _Said:
    """Projects the files to shards, and checks and joins these round after round."""
    contents, shard = _contents(spark, files), functions.col("shard")
    plan, first = _plan(contents, files, arguments)
    tasks, summaries = _tasks.by_shard(first), b""
    shards = len(tasks)
    slices = contents.mapInArrow(functools.partial(_tasks.project, plan, arguments), _tasks.SLICES)
    slices = slices.repartitionById(shards + 1, shard.cast("int")).persist(StorageLevel.DISK_ONLY)
    try:
        while tasks:
            examine = functools.partial(_tasks.examine, plan, tasks, arguments)
            found = slices.where(shard.isin(list(tasks))).mapInArrow(examine, _tasks.LINES).collect()
            summaries += b"".join(row.lines for row in found)
            join = functools.partial(_tasks.join, files[-1], plan, summaries, arguments)
            [said] = slices.where(shard == shards).mapInArrow(join, _tasks.SAID).collect()
            if said.code == _tasks.REFUSED:
                raise _UndividedError(said.stderr)
            tasks = _tasks.by_shard(bytes(said.tasks))
        return said.code, said.stdout, said.stderr
    finally:
        slices.unpersist()


def main() -> None:
    """Prints the report on a history, and exits with the exit code of `perjury check`."""
    # spark-submit redirects this process's stderr to stdout, which must hold only the report.
    warnings.simplefilter("ignore")
    try:
        if len(sys.argv) < 2:
            raise InputError("give a path: spark-submit spark.py PATH [options of perjury check]")
        own, arguments = _take(sys.argv[2:], "spark")
        builder = SparkSession.builder.appName("perjury")
        if own.spark:
            builder = builder.master(own.spark)
            if own.spark.startswith("local"):
                os.environ.setdefault("PYSPARK_PYTHON", sys.executable)
        with builder.getOrCreate() as spark:
            code, stdout, stderr = _check(spark, sys.argv[1], arguments)
    except Exception as error:
        # Python's own exit code would say that the history is invalid.
        code, stdout, stderr = 254 if isinstance(error, InputError) else 255, "", f"perjury: {error}\n"
    sys.stdout.write(stdout)
    sys.stderr.write(stderr)
    sys.exit(code)


if __name__ == "__main__":
    main()
