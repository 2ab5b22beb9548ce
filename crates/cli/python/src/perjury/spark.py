"""Checks histories on Apache Spark, which reads them through its own connectors.

The files of a long history are split by topic-partition and shuffled, and one task checks each shard. These tasks run at
the same time, in a barrier stage, and exchange the facts that span topic-partitions.

As a program, `spark-submit …/perjury/spark.py PATH --explain` is `perjury check PATH --explain` on the cluster.
"""

from __future__ import annotations

import argparse
import functools
import os
import re
import sys
import threading
import warnings
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from pyspark import cloudpickle, inheritable_thread_target
from pyspark.sql import SparkSession, functions

from perjury import PROGRAM, InputError, Report, _arguments, _report, _tasks

__all__ = ["check", "check_all"]

#: The names of the history files in a run directory.
_OF_RUN = r"/(history\.(jsonl|parquet|edn|txt)|segments/[0-9]+\.(jsonl|parquet))$"
#: The maximum number of histories that Spark is asked to check at a time.
_JOBS = 256
#: A shard pays off for this many bytes of files.
_SHARD_BYTES = 64 << 20
_SENDING = threading.Lock()

cloudpickle.register_pickle_by_value(_tasks)

#: Exit code, output and messages of the program.
_Said = tuple[int, str, str]


def check(spark: SparkSession, path: str, **options: Any) -> Report:
    """Checks the history at ``path``, a file or a run directory, on the cluster.

    ``shards`` says how many tasks share its topic-partitions. Spark must be able to run them at the same time. By default
    there is one per 64 MiB of files, and at most one per core.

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

    with ThreadPoolExecutor(_JOBS) as jobs:
        return dict(zip(histories, jobs.map(outcome, histories)))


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


def _shards(spark: SparkSession, asked: str | None, size: int, explains: bool) -> int:
    """How many tasks check a history of this size in bytes."""
    # Barrier stages need a fixed set of executors. Spark Connect does not report how many cores there are.
    is_fixed = spark.conf.get("spark.dynamicAllocation.enabled", "false").lower() != "true"
    context = getattr(spark, "_sc", None) if is_fixed else None
    if asked is None:
        cores = context.defaultParallelism // int(spark.conf.get("spark.task.cpus", "1")) if context else 1
        return 1 if explains else max(1, min(cores, size // _SHARD_BYTES))
    if not asked.isdigit() or int(asked) < 1:
        raise InputError(f"shards is a number of tasks, 1 or more, not {asked}")
    # Spark would wait for ten minutes.
    if context and context.master.startswith("local[") and int(asked) > context.defaultParallelism:
        raise InputError(f"{asked} shards must run at the same time, and {context.master} has fewer cores")
    return int(asked)


def _judge(spark: SparkSession, history: str, files: dict[str, int], arguments: list[str]) -> _Said:
    """Runs the program on the history in these files."""
    if kept := {"--save", "--keep"}.intersection(argument.partition("=")[0] for argument in arguments):
        raise InputError(f"{kept.pop()} writes into a store, and there is none on a cluster; keep what is returned")
    own, arguments = _take(arguments, "shards", "format", "memory", "threads")
    arguments += [f"--memory={own.memory or '1GiB'}", f"--threads={own.threads or spark.conf.get('spark.task.cpus', '1')}"]
    reading = [f"--format={own.format}"] if own.format else []
    shards = _shards(spark, own.shards, sum(files.values()), "--explain" in arguments)
    with _SENDING:
        _send_program(spark)
    # Spark treats names as glob patterns.
    names = [re.sub(r"([\\*?\[\]{}])", r"\\\1", file) for file in files]
    rows = spark.read.format("binaryFile").load(names).select("path", "content")
    if shards > 1:
        rows = rows.mapInArrow(functools.partial(_tasks.deal, shards, reading), _tasks.DEALT)
        rows = rows.repartitionById(shards, functions.col("shard").cast("int"))
    else:
        rows, arguments = rows.coalesce(1), arguments + reading
    judge = functools.partial(_tasks.judge, history, shards, arguments)
    said = sorted(rows.mapInArrow(judge, _tasks.SAID, barrier=shards > 1).collect())
    # A shard that fails ends the others, whose errors report only that.
    failed = [one for one in said if one.code not in (0, 1, 2)]
    return tuple(min(failed, key=lambda one: "another one has ended" in one.stderr, default=said[0])[1:])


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
