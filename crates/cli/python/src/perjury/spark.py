"""Checks histories on Apache Spark, which reads them through its own connectors.

One task checks each history. It copies the files to its local disk, where it also keeps what exceeds its memory.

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
from pyspark.sql import SparkSession

from perjury import PROGRAM, InputError, Report, _arguments, _report, _tasks

__all__ = ["check", "check_all"]

#: The names of the history files in a run directory.
_OF_RUN = r"/(history\.(jsonl|parquet|edn|txt)|segments/[0-9]+\.(jsonl|parquet))$"
#: The maximum number of histories that Spark is asked to check at a time.
_JOBS = 256
_SENDING = threading.Lock()
_CONNECTING = threading.Lock()

cloudpickle.register_pickle_by_value(_tasks)

#: Exit code, output and messages of the program.
_Said = tuple[int, str, str]


def check(spark: SparkSession, path: str, **options: Any) -> Report:
    """Checks the history at ``path``, a file or a run directory, in one task on the cluster.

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
    arguments = ["--output=json", *_arguments(options)]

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


def _histories(spark: SparkSession, path: str) -> dict[str, list[str]]:
    """The histories below this path, each with its files."""
    below = spark.read.format("binaryFile").option("recursiveFileLookup", True).load(path)
    files = sorted(row.path for row in below.select("path").collect())
    histories = defaultdict(list)
    # If the path names one part of a run, only that part is checked.
    if not re.search(_OF_RUN, path):
        for file in files:
            if name := re.search(_OF_RUN, file):
                histories[file[: name.start()]].append(file)
    # `latest` is a link to a run, which is usually listed too.
    runs = {run: parts for run, parts in histories.items() if not run.endswith("/latest")}
    return runs or histories or {file: [file] for file in files}


@functools.cache
def _send_program(spark: SparkSession) -> None:
    spark.addArtifacts(str(PROGRAM), file=True)


def _take(arguments: list[str], *names: str) -> tuple[argparse.Namespace, list[str]]:
    """The values of these options, and the other arguments."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False, exit_on_error=False)
    for name in names:
        parser.add_argument(f"--{name}")
    return parser.parse_known_args(arguments)


def _judge(spark: SparkSession, history: str, files: list[str], arguments: list[str]) -> _Said:
    """Runs the program on the history in these files."""
    if kept := {"--save", "--keep"}.intersection(argument.partition("=")[0] for argument in arguments):
        raise InputError(f"{kept.pop()} writes into a store, and there is none on a cluster; keep what is returned")
    own, arguments = _take(arguments, "memory", "threads")
    arguments += [f"--memory={own.memory or '1GiB'}", f"--threads={own.threads or spark.conf.get('spark.task.cpus', '1')}"]
    with _SENDING:
        _send_program(spark)
    # Spark treats names as glob patterns.
    names = [re.sub(r"([\\*?\[\]{}])", r"\\\1", file) for file in files]
    contents = spark.read.format("binaryFile").load(names).select("path", "content")
    judge = functools.partial(_tasks.judge, history, arguments)
    [said] = contents.coalesce(1).mapInArrow(judge, _tasks.SAID).collect()
    return said.code, said.stdout, said.stderr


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
