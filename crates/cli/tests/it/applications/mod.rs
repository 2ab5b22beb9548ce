//! People's own applications: on the embedded cluster by itself, and under `perjury app`. `cargo xtask applications` also runs the ignored
//! tests.

pub(crate) mod consumer;
mod examples;
mod private;
mod restarts;
mod services;
mod sweeps;

use crate::support::{alone, binary, ended, ended_within, stderr, stdout, turn};
use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

#[test]
fn the_embedded_cluster_starts_alone_and_ends_with_a_signal_or_a_command() {
    let _turn = turn();
    let mut start = binary()
        .args(["testbed", "start", "--nodes", "1", "--port", "0"])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let address = BufReader::new(start.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let port = address.rsplit(':').next().unwrap();
    let second = ended(binary().args(["testbed", "start", "--nodes", "1", "--port", port]));
    let was_there = TcpStream::connect(&address).is_ok();
    nix::sys::signal::kill(
        nix::unistd::Pid::from_raw(start.id().cast_signed()),
        nix::sys::signal::SIGTERM,
    )
    .unwrap();
    assert!(start.wait().unwrap().success() && was_there);
    assert!(
        second.status.code() == Some(254) && stderr(&second).contains(port),
        "{}",
        stderr(&second)
    );

    let script = r#"test "$0" = "$KAFKA_BOOTSTRAP_SERVERS" && echo "$0" && exit 7"#;
    let ran = ended(binary().args([
        "testbed",
        "start",
        "--bug",
        "commit-lost",
        "--",
        "sh",
        "-c",
        script,
        "{bootstrap}",
    ]));
    assert_eq!(
        (ran.status.code(), stdout(&ran).matches("127.0.0.1:").count()),
        (Some(7), 3),
        "{}",
        stderr(&ran)
    );
}

#[test]
#[ignore = "needs a JDK and Maven: cargo xtask applications"]
fn javas_clients_and_kafka_streams_see_what_they_see_on_apache_kafka() {
    let _turn = alone();
    let here = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/applications");
    let libs = Path::new(env!("CARGO_TARGET_TMPDIR")).join("streams");
    let done = |command: &mut Command| {
        let output = ended_within(command, Duration::from_secs(600));
        assert!(output.status.success(), "{command:?}: {}{}", stdout(&output), stderr(&output));
        stdout(&output)
    };
    let into = format!("-DoutputDirectory={}", libs.display());
    done(
        Command::new("mvn")
            .args(["--quiet", "--batch-mode", "dependency:copy-dependencies", &into, "-f"])
            .arg(here.join("pom.xml")),
    );
    let java = [
        "-XX:TieredStopAtLevel=1".into(),
        "-cp".into(),
        libs.join("*"),
        here.join("Checklist.java"),
    ];
    let embedded =
        done(binary().args(["testbed", "start", "--", "java"]).args(&java).arg("{bootstrap}"));
    eprintln!("{embedded}");
    assert!(embedded.contains("counts: {fizz=300, other=600}"));
    let kafka = crate::secured::broker::Broker::with("auto.create.topics.enable=true\n");
    assert_eq!(embedded, done(Command::new("java").args(&java).arg(kafka.address("INNER"))));
}
