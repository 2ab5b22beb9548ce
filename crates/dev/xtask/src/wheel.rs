//! `cargo xtask wheel`: the program and its Python package in one file for pip. The tests pack the program as it is already built,
//! which hatchling allows; maturin would compile it again, with different features.

use crate::process::{BRIEF_JVM, command, root, run as step, target};
use crate::python::{PACKAGE, environment};
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Builds the wheel that people install.
pub(crate) fn build() -> Result<()> {
    let wheel = pack(None, None, &target("wheel"))?;
    println!("to install it: pip install {}", wheel.display());
    Ok(())
}

/// Installs this program as users do, with what its tests need, and returns the folder of the environment's programs.
pub(crate) fn install(program: &Path) -> Result<PathBuf> {
    let place = tempfile::tempdir()?;
    let with_spark = format!("{}[spark]", for_this_machine(Some(program), place.path())?.display());
    // The environment is kept, and pip would leave an earlier build of this version in it.
    step(Command::new(target("python").join("bin/pip")).args([
        "uninstall",
        "-qq",
        "--yes",
        "perjury",
    ]))?;
    environment(&target("python"), &[&with_spark, "pytest", "confluent-kafka"])
}

/// Tests the Python package that [`install`] has installed. Of its tests on Spark, two run here.
pub(crate) fn test(bin: &Path) -> Result<()> {
    let mut tests = Command::new(bin.join("pytest"));
    // Also lists the skipped tests, with reasons.
    tests
        .args(["-rs", "--durations=5", "-p", "no:cacheprovider", "--doctest-glob=*.md"])
        .args(["-k", "not test_spark.py or many_histories_have_one_report or nothing_is_kept"])
        .current_dir(root().join(PACKAGE));
    tests.env("SPARK_SUBMIT_OPTS", BRIEF_JVM).env("SPARK_LAUNCHER_OPTS", BRIEF_JVM);
    // Otherwise each of Spark's processes would compile pandas and the standard library anew.
    tests.env_remove("PYTHONDONTWRITEBYTECODE");
    step(tests.env("PYTHONPYCACHEPREFIX", target("python").join("cache")))
}

/// Spark, and the connector for S3 that fits its Hadoop, with the libraries that this names.
const SPARK: &str = "pyspark[sql]==4.3.0";
const S3_JARS: [&str; 3] = [
    "org.apache.hadoop:hadoop-aws:3.5.0",
    "software.amazon.awssdk:bundle:2.35.4",
    "software.amazon.s3.analyticsaccelerator:analyticsaccelerator-s3:1.3.1",
];

/// Tests the package on Spark: with separate executors and an S3 server, and on the corpus and a thousand random histories.
pub(crate) fn test_on_cluster(program: &Path) -> Result<()> {
    let (place, jars) = (tempfile::tempdir()?, target("s3-jars"));
    for jar in S3_JARS {
        let (jar, into) =
            (format!("-Dartifact={jar}"), format!("-DoutputDirectory={}", jars.display()));
        step(&mut command("mvn", &["--quiet", "--batch-mode", "dependency:copy", &jar, &into]))?;
    }
    let wheel = pack(Some(program), None, &place.path().join("wheel"))?;
    let packages =
        [&wheel.to_string_lossy(), SPARK, "pytest", "psutil", "moto[s3]", "flask", "flask-cors"];
    let pytest = environment(&place.path().join("python"), &packages)?.join("pytest");
    crate::dist::demo(&pytest.with_file_name("perjury"))?;
    // A process can have only one kind of Spark.
    for file in ["tests/test_spark_cluster.py", "tests/test_spark.py"] {
        let mut tests = Command::new(&pytest);
        tests.args(["-p", "no:cacheprovider", file]).current_dir(root().join(PACKAGE));
        tests.env("PERJURY_TEST_S3_JARS", &jars).env("PERJURY_TEST_HISTORIES", "1000");
        step(tests.env("PYTHONDONTWRITEBYTECODE", "1"))?;
    }
    Ok(())
}

/// Packs a program, or the one that the package compiles for itself, into a wheel: the only file in the folder `out`. The wheel's name
/// says which Linux systems it runs on. If a version of `glibc` is given, a program that needs a newer one is refused.
pub(crate) fn pack(program: Option<&Path>, glibc: Option<&str>, out: &Path) -> Result<PathBuf> {
    let place = tempfile::tempdir()?;
    let any = for_this_machine(program, place.path())?;
    let bin = environment(&target("python"), &["auditwheel"])?;
    if out.exists() {
        std::fs::remove_dir_all(out)?;
    }
    let mut name = Command::new(bin.join("auditwheel"));
    name.args(["repair", "--patcher", "none", "--wheel-dir"]).args([out, &any]);
    if let Some(version) = glibc {
        let platform =
            format!("manylinux_{}_{}", version.replace('.', "_"), std::env::consts::ARCH);
        name.args(["--plat", &platform, "--only-plat"]);
    }
    // A program that is compiled already may use the system's OpenSSL.
    if program.is_some() {
        name.args(["--exclude", "libssl.so.*", "--exclude", "libcrypto.so.*"]);
    }
    step(&mut name)?;
    only_file(out)
}

/// The same into an empty folder, with a name that fits only this machine.
fn for_this_machine(program: Option<&Path>, out: &Path) -> Result<PathBuf> {
    let bin = environment(&target("python"), &["hatchling"])?;
    let mut build = command(&bin.join("hatchling").to_string_lossy(), &[]);
    build.args(["build", "--target", "wheel", "--directory"]).arg(out);
    build.envs(program.map(|program| ("PERJURY_PROGRAM", program)));
    step(build.current_dir(root().join(PACKAGE)))?;
    only_file(out)
}

fn only_file(folder: &Path) -> Result<PathBuf> {
    let first = std::fs::read_dir(folder)?.next();
    Ok(first.with_context(|| format!("{} is empty", folder.display()))??.path())
}
