"""Spark with executors in processes of their own, which read from an S3 server on loopback. `cargo xtask spark` runs this."""

import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import perjury
import perjury.spark
import pytest
from pyspark.sql import SparkSession

#: The folder with Hadoop's connector for S3.
JARS = os.environ.get("PERJURY_TEST_S3_JARS")

pytestmark = pytest.mark.skipif(not JARS, reason="part of `cargo xtask spark`")


@pytest.fixture
def endpoint():
    from moto.server import ThreadedMotoServer

    server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    server.start()
    yield f"http://127.0.0.1:{server.get_host_and_port()[1]}"
    server.stop()


@pytest.fixture
def spark(endpoint, monkeypatch):
    monkeypatch.setenv("PYSPARK_PYTHON", sys.executable)
    monkeypatch.setenv("SPARK_LOCAL_IP", "127.0.0.1")
    s3 = {
        "endpoint": endpoint,
        "endpoint.region": "us-east-1",
        "path.style.access": "true",
        "access.key": "test",
        "secret.key": "test",
        "aws.credentials.provider": "org.apache.hadoop.fs.s3a.SimpleAWSCredentialsProvider",
        "input.stream.type": "classic",
    }
    settings = {f"spark.hadoop.fs.s3a.{name}": value for name, value in s3.items()}
    settings |= {f"spark.{side}.extraClassPath": f"{JARS}/*" for side in ["driver", "executor"]}
    settings |= {"spark.ui.enabled": "false", "spark.dynamicAllocation.enabled": "true", "spark.dynamicAllocation.minExecutors": "2"}
    with SparkSession.builder.master("local-cluster[2,1,1024]").config(map=settings).getOrCreate() as session:
        yield session


def upload(run, endpoint):
    import boto3

    s3 = boto3.client("s3", "us-east-1", endpoint_url=endpoint, aws_access_key_id="test", aws_secret_access_key="test")
    s3.create_bucket(Bucket="runs")
    for file in run.rglob("*.parquet"):
        s3.put_object(Bucket="runs", Key=f"run/{file.relative_to(run)}", Body=file.read_bytes())


def busy_executor():
    """An executor of this test that is checking a history, if there is one."""
    import psutil

    for process in psutil.Process().children(recursive=True):
        # A process that has ended must not hide the others: Spark may leave a zombie for as long as it runs.
        with suppress(psutil.Error, StopIteration):
            if "--local-copy" in process.cmdline():
                return next(one.pid for one in process.parents() if "CoarseGrainedExecutorBackend" in " ".join(one.cmdline()))
    return None


def test_an_executor_that_is_killed_changes_nothing(spark, endpoint, tmp_path):
    options = ["--shape=sized", "--operations=100000", "--defect=lose-acked", "--segments=40000"]
    subprocess.run([perjury.PROGRAM, "generate", *options, "--out", tmp_path / "run"], check=True)
    upload(tmp_path / "run", endpoint)
    expected, killed = perjury.check(tmp_path / "run"), None
    with ThreadPoolExecutor() as pool:
        checking = pool.submit(perjury.spark.check, spark, "s3a://runs/run")
        while not (killed or checking.done()):
            if killed := busy_executor():
                os.kill(killed, signal.SIGKILL)
            time.sleep(0.02)
        report = checking.result()
    assert killed
    assert not Path(f"/proc/{killed}").exists()
    assert (report.verdict, report.data["path"]) == ("invalid", "s3a://runs/run/history.parquet")
    for one in [report, expected]:
        del one.data["path"], one.data["timings"]
    assert report.to_json() == expected.to_json()
