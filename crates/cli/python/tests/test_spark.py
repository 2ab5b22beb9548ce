"""The installed package on Spark, which runs on two local cores."""

import os
import shutil
import subprocess
import sys
import threading
import time
from pathlib import Path

import perjury
import perjury.spark
import pytest
from py4j.clientserver import ClientServerConnection
from pyspark.sql import SparkSession

#: How many random histories are checked together, each in one task; with more than a few, the whole golden corpus is too.
MANY = int(os.environ.get("PERJURY_TEST_HISTORIES", "4"))
HISTORIES = Path(__file__).parents[4] / "histories"
LOST = HISTORIES / "lost-write/one-of-two-sends.jsonl"

pytestmark = pytest.mark.skipif(not (shutil.which("java") or "JAVA_HOME" in os.environ), reason="Spark needs Java")


@pytest.fixture(scope="module", autouse=True)
def environment():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYSPARK_PYTHON", sys.executable)
        patch.setenv("SPARK_LOCAL_IP", "127.0.0.1")
        yield


@pytest.fixture(scope="module")
def spark():
    with SparkSession.builder.master("local[2]").config("spark.ui.enabled", False).getOrCreate() as session:
        yield session


def without_place(report):
    del report.data["path"], report.data["timings"]
    return report.to_json()


def test_spark_gives_the_reports_of_one_machine(spark):
    reports = perjury.spark.check_all(spark, f"{HISTORIES}/*/{'' if MANY > 4 else 'one-'}*.{{edn,jsonl,log}}")
    assert {getattr(report, "verdict", None) for report in reports.values()} >= {"valid", "invalid", "unknown"}
    for path, report in reports.items():
        if isinstance(report, perjury.InputError):
            with pytest.raises(perjury.InputError):
                perjury.check(path.removeprefix("file:"))
        else:
            assert without_place(report) == without_place(perjury.check(path.removeprefix("file:"))), path


def test_a_run_in_segments_has_one_report_in_memory_on_disk_and_on_spark(spark, tmp_path):
    run = [perjury.PROGRAM, "run", "--cluster=testbed", "--time-limit=5s", "--seed=23", f"--store={tmp_path}"]
    subprocess.run(run, env={**os.environ, "PERJURY_SEGMENT_BYTES": "50000"}, capture_output=True)
    assert len(list(tmp_path.glob("latest/segments/*.parquet"))) >= 2
    whole = tmp_path / "whole.jsonl"
    subprocess.run([perjury.PROGRAM, "convert", tmp_path / "latest", whole], check=True)
    expected = without_place(perjury.check(whole))
    assert without_place(perjury.check(tmp_path / "latest", memory="64MiB")) == expected
    assert without_place(perjury.spark.check(spark, f"{tmp_path}/latest")) == expected
    # Not the links to it, nor the file next to it.
    assert [without_place(report) for report in perjury.spark.check_all(spark, str(tmp_path)).values()] == [expected]


def in_segments(history, folder):
    subprocess.run([perjury.PROGRAM, "convert", "--segments=100", history, folder], check=True)
    return folder


def simulated(seed, folder):
    """A history of transactions or of plain sends, with the defects of `perjury generate` in turn."""
    listed = subprocess.check_output([perjury.PROGRAM, "generate", "--list-defects"], text=True).splitlines()
    defect, shape = listed[seed // 2 % len(listed)].split("\t")[0], ["jepsen", "native"][seed % 2]
    options = [f"--seed={seed}", f"--defect={defect}", f"--shape={shape}", "--operations=150", "--info-rate=0.1"]
    subprocess.run([perjury.PROGRAM, "generate", *options, "--out", folder / "whole.jsonl"], check=True)
    return folder / "whole.jsonl"


def test_many_histories_have_one_report_in_memory_from_segments_and_on_spark(spark, tmp_path):
    expected = {}
    for seed in range(MANY):
        whole = simulated(seed, tmp_path)
        run = in_segments(whole, tmp_path / "store" / str(seed))
        expected[f"file:{run}"] = without_place(perjury.check(whole))
        assert without_place(perjury.check(run, memory="64MiB")) == expected[f"file:{run}"], seed
    reports = perjury.spark.check_all(spark, str(tmp_path / "store"))
    assert {run: without_place(report) for run, report in reports.items()} == expected


def test_a_partition_that_exceeds_the_memory_has_the_report_of_the_whole(spark, tmp_path):
    run, options = tmp_path / "run", ["--keys=1", "--operations=40000", "--segments=6000", "--defect=phantom-read"]
    subprocess.run([perjury.PROGRAM, "generate", *options, "--out", run], check=True)
    report = perjury.spark.check(spark, str(run), memory="8MiB")
    assert without_place(report) == without_place(perjury.check(run))
    # The limit reaches the task's program.
    with pytest.raises(perjury.InputError, match="--memory .* is too little"):
        perjury.spark.check(spark, str(run), memory="1MiB")


def test_a_uri_with_a_host_is_read_by_spark_and_named_in_reports_and_errors(spark, tmp_path):
    # Like hdfs:// and s3a://, viewfs:// has a host, but Hadoop serves it from local files.
    spark.conf.set("fs.viewfs.mounttable.lake.link./runs", tmp_path.as_uri())
    whole = simulated(0, tmp_path)
    expected, run = without_place(perjury.check(whole)), in_segments(whole, tmp_path / "run")
    for name, file in [("whole.jsonl", "whole.jsonl"), ("run", "run/history.parquet")]:
        report = perjury.spark.check(spark, f"viewfs://lake/runs/{name}")
        assert report.data["path"] == f"viewfs://lake/runs/{file}"
        assert without_place(report) == expected
    (run / "segments/000001.parquet").write_bytes(b"PAR1")
    with pytest.raises(perjury.InputError, match="viewfs://lake/runs/run/segments/000001.parquet"):
        perjury.spark.check(spark, "viewfs://lake/runs/run")


def test_a_segment_that_is_damaged_or_missing_is_named(spark, tmp_path):
    run = in_segments(simulated(0, tmp_path), tmp_path / "run")
    segment = run / "segments/000001.parquet"
    for harm in [lambda: segment.write_bytes(b"PAR1"), segment.unlink]:
        harm()
        with pytest.raises(perjury.InputError, match="000001.parquet"):
            perjury.spark.check(spark, str(run))


def test_the_command_line_checks_on_spark():
    check = [Path(sys.executable).with_name("perjury"), "check", LOST]
    on_spark = subprocess.run([*check, "--spark", "local[2]"], capture_output=True)
    here = subprocess.run(check, capture_output=True)
    assert (on_spark.returncode, on_spark.stdout) == (1, here.stdout), on_spark.stderr.decode()


def test_a_history_that_cannot_be_judged_does_not_end_the_others(spark, tmp_path):
    for name, text in {"a [1]": LOST.read_text(), "b": "nonsense", "c": LOST.read_text() + "\n" * 9999}.items():
        (tmp_path / name).mkdir()
        (tmp_path / name / "history.jsonl").write_text(text)
    # Spark refuses to read the last one.
    spark.conf.set("spark.sql.sources.binaryFile.maxLength", 9999)
    try:
        lost, nonsense, large = perjury.spark.check_all(spark, str(tmp_path)).values()
    finally:
        spark.conf.unset("spark.sql.sources.binaryFile.maxLength")
    assert lost.verdict == "invalid"
    assert isinstance(nonsense, perjury.InputError)
    assert "9999" in str(large)


def test_threads_connect_to_the_driver_one_at_a_time(spark, tmp_path, monkeypatch):
    connect, connecting, at_once = ClientServerConnection.connect_to_java_server, [], []

    def slowly(connection):
        # Py4J has a thread of its own, which connects too.
        if threading.current_thread().name.startswith("ThreadPoolExecutor"):
            connecting.append(connection)
            time.sleep(0.2)
            at_once.append(len(connecting))
            connect(connection)
            connecting.remove(connection)
        else:
            connect(connection)

    monkeypatch.setattr(ClientServerConnection, "connect_to_java_server", slowly)
    for name in "abc":
        shutil.copy(LOST, tmp_path / f"{name}.jsonl")
    reports = perjury.spark.check_all(spark, str(tmp_path))
    assert [report.verdict for report in reports.values()] == ["invalid"] * 3
    assert at_once == [1, 1, 1]


def test_several_histories_are_not_one(spark):
    with pytest.raises(perjury.InputError, match=r"holds \d+ histories; name one, or call perjury.spark.check_all"):
        perjury.spark.check(spark, f"{HISTORIES}/duplicate/*.jsonl")


def test_nothing_is_kept_where_nobody_finds_it(spark):
    with pytest.raises(perjury.InputError, match="--save writes into a store"):
        perjury.spark.check(spark, str(LOST), save=True)


def test_as_a_program_it_is_perjury_check():
    submit = [Path(sys.executable).with_name("spark-submit"), "--master=local[2]", perjury.spark.__file__]
    on_spark = subprocess.run([*submit, LOST, "--explain"], capture_output=True)
    here = subprocess.run([perjury.PROGRAM, "check", LOST, "--explain"], capture_output=True)
    assert (on_spark.returncode, on_spark.stdout) == (1, here.stdout), on_spark.stderr.decode()


def test_a_program_without_a_verdict_does_not_end_as_if_it_were_invalid():
    done = subprocess.run([sys.executable, perjury.spark.__file__], capture_output=True)
    assert (done.returncode, done.stderr[:20]) == (254, b"perjury: give a path")
