//! The examples in `crates/record/app/examples`: each wrong one is caught with its cause, and each right one is valid.
//!
//! `PERJURY_SWEEPS` repeats the wrong ones, and `PERJURY_TRIALS` repeats each right one until it has had so many trials.

use crate::support::{alone, binary, ended_within, left_out, stderr, stdout};
use axum::http::Uri;
use serde_json::Value;
use std::fs::File;
use std::io::Write;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(1800);
const AT_LEAST_ONCE: &[&str] = &["--effects", "topic:invoices", "--promise", "at-least-once,order"];
const EXACTLY_ONCE: &[&str] = &["--effects", "topic:invoices", "--promise", "exactly-once"];

fn examples(language: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../record/app/examples").join(language)
}

fn built(name: &str) -> String {
    format!("{}/examples-{name}", env!("CARGO_TARGET_TMPDIR"))
}

fn prepare(language: &str, script: &str) {
    let output = ended_within(
        Command::new("sh").args(["-ec", script]).current_dir(examples(language)),
        LIMIT,
    );
    assert!(output.status.success(), "{script}: {}{}", stdout(&output), stderr(&output));
}

fn wanted(variable: &str) -> u64 {
    std::env::var(variable).map_or(1, |text| text.parse().unwrap())
}

fn sweep(language: &str, run: &str, options: &[&str]) -> Value {
    let (_turn, store) = (alone(), tempfile::tempdir().unwrap());
    let mut command = binary();
    command
        .args(["--quiet", "app", "--no-confirm", "-o", "json", "--run", run])
        .args(["--input", "orders"].iter().filter(|_| !options.contains(&"--feed")))
        .args(options);
    let output = ended_within(
        command.arg("--store").arg(store.path()).current_dir(examples(language)),
        LIMIT,
    );
    let report: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", stderr(&output)));
    eprintln!("{run}: {} in {} ms", report["headline"], report["timings"]["recorded_ms"]);
    report
}

fn is_right(language: &str, run: &str, options: &[&str]) {
    let mut trials = 0;
    while trials < wanted("PERJURY_TRIALS") {
        let report = sweep(language, run, options);
        assert_eq!(
            report["verdict"], "valid",
            "{run}: {:#} {:#}",
            report["reason_details"], report["findings"]
        );
        trials += report["coverage"]["faults_witnessed"].as_u64().unwrap();
    }
}

fn is_wrong(language: &str, run: &str, options: &[&str], cause: &str) {
    for _ in 0..wanted("PERJURY_SWEEPS") {
        let report = sweep(language, run, &[options, &["--fail-fast"]].concat());
        assert_eq!(
            report["findings"][0]["cause"], cause,
            "{run}: {:#} {:#}",
            report["reason_details"], report["findings"]
        );
    }
}

#[test]
#[ignore = "installs confluent-kafka: cargo xtask applications"]
fn python() {
    let venv = built("python");
    prepare(
        "python",
        &format!("python3 -m venv '{venv}'; '{venv}/bin/pip' install --quiet confluent-kafka"),
    );
    let run = |words: &str| format!("'{venv}/bin/python' {words}");
    is_wrong("python", &run("consumer.py no-flush"), AT_LEAST_ONCE, "commit-before-flush");
    is_wrong("python", &run("consumer.py commit-first"), AT_LEAST_ONCE, "commit-before-work");
    is_right("python", &run("consumer.py flush"), AT_LEAST_ONCE);
    let few = [EXACTLY_ONCE, &["--records", "40"]].concat();
    is_wrong("python", &run("transactions.py outside"), &few, "offsets-outside-transaction");
    is_right("python", &run("transactions.py inside"), &few);
    let rows = [
        "--effects",
        "command:sqlite3 -readonly {dir}/db 'SELECT id FROM invoices'",
        "--promise",
        "exactly-once",
    ];
    is_wrong("python", &run("database.py insert {dir}/db"), &rows, "effect-not-idempotent");
    is_right("python", &run("database.py idempotent {dir}/db"), &rows);
}

/// Runs the guide's own command, on a server that Debian's `pg_virtualenv` starts and removes.
#[test]
#[ignore = "needs PostgreSQL: cargo xtask applications"]
fn avro_into_postgresql() {
    let script =
        crate::manual::commands_for_postgresql().replace("perjury app", "\"$0\" app --no-confirm");
    let (_turn, home) = (alone(), tempfile::tempdir().unwrap());
    for (mode, code, words) in [
        (" two ", 1, "Store the position in the same transaction"),
        (" one ", 0, "kept exactly-once"),
    ] {
        let script =
            format!("\"$0\" examples; python3 -m venv venv; {}", script.replace(" two ", mode));
        let mut command = Command::new("pg_virtualenv");
        command
            .args(["-t", "sh", "-ec", &script])
            .arg(binary().get_program())
            .current_dir(home.path());
        let output = ended_within(&mut command, LIMIT);
        assert!(
            output.status.code() == Some(code) && stdout(&output).contains(words),
            "{}{}",
            stdout(&output),
            stderr(&output)
        );
    }
}

#[test]
#[ignore = "needs Go: cargo xtask applications"]
fn go() {
    let program = built("go");
    prepare("go", &format!("go build -o '{program}' ."));
    is_wrong("go", &format!("'{program}' no-flush"), AT_LEAST_ONCE, "commit-before-flush");
    is_right("go", &format!("'{program}' flush"), &[AT_LEAST_ONCE, &["--instances", "2"]].concat());
}

#[test]
#[ignore = "installs KafkaJS: cargo xtask applications"]
fn kafkajs() {
    let into = built("kafkajs");
    prepare(
        "frameworks",
        &format!("npm install --prefix '{into}' kafkajs@2.2.4; cp with_kafkajs.mjs '{into}'"),
    );
    let (run, file) =
        (format!("node '{into}/with_kafkajs.mjs'"), ["--effects", "file:{dir}/invoices"]);
    is_wrong("frameworks", &run, &file, "commit-on-shutdown");
    is_right("frameworks", &format!("{run} each"), &file);
}

#[test]
#[ignore = "needs Debian's rsyslog-kafka and clickhouse-server: cargo xtask applications"]
fn rsyslog_and_clickhouse() {
    // Debian's packages would also start services, so no check installs them.
    if ["rsyslogd", "clickhouse-server"]
        .iter()
        .any(|name| Command::new(name).arg("--help").output().is_err())
    {
        return left_out("rsyslogd or clickhouse-server is not installed");
    }
    let fed = [
        "--feed",
        "echo {id} >> {dir}/orders",
        "--effects",
        "topic:invoices",
        "--at",
        "term-during-outage-produce:invoices@1",
    ];
    is_wrong(
        "frameworks",
        "rsyslogd -n -i NONE -f rsyslog.conf",
        &fed,
        "forgotten-before-acknowledged",
    );
    let table = [
        "--value",
        r#"{"id":{id}}"#,
        "--effects",
        "file:{dir}/data/default/invoices/data.TabSeparated",
    ];
    // ClickHouse 18.16 begins an asynchronous commit just before it writes. Only on a busy machine does a kill fall between the two.
    let report = sweep("frameworks", "sh clickhouse.sh", &table);
    assert_ne!(report["verdict"], "unknown", "{:#}", report["reason_details"]);
    for finding in report["findings"].as_array().into_iter().flatten() {
        assert_eq!(finding["cause"], "commit-before-work", "{finding:#}");
    }
    let points = report["availability"]["faults"].to_string();
    assert!(points.contains("kill-after-write@1"), "{points}");
}

/// Compiles the examples, and returns the command that runs one.
fn compiled(name: &str) -> impl Fn(&str) -> String {
    let into = built(name);
    let fetch = format!(
        "mvn --quiet --batch-mode -Pconnect dependency:copy-dependencies '-DoutputDirectory={into}'"
    );
    prepare("java", &format!("{fetch}; javac -cp '{into}/*' -d '{into}' *.java connect/*.java"));
    move |words| {
        format!(
            "java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djava.io.tmpdir={{dir}} -cp '.:{into}:{into}/*' {words}"
        )
    }
}

#[test]
#[ignore = "needs a JDK and Maven: cargo xtask applications"]
fn java() {
    let run = compiled("java");
    for class in ["Plain", "Spring"] {
        is_wrong("java", &run(&format!("{class} no-wait")), AT_LEAST_ONCE, "commit-before-flush");
        is_right("java", &run(&format!("{class} wait")), AT_LEAST_ONCE);
    }
    is_wrong("java", &run("Streams at_least_once"), EXACTLY_ONCE, "no-transaction");
    is_right("java", &run("Streams exactly_once_v2"), EXACTLY_ONCE);
}

/// A service that appends each body to the file which the request's path names. Returns its address.
fn shop() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let append = |path: Uri, body: String| async move {
        let mut file = File::options().append(true).create(true).open(path.path()).unwrap();
        file.write_all(format!("{body}\n").as_bytes()).unwrap();
    };
    listener.set_nonblocking(true).unwrap();
    let serve = async move {
        let listener = tokio::net::TcpListener::from_std(listener).unwrap();
        axum::serve(listener, axum::Router::new().fallback(append)).await
    };
    std::thread::spawn(|| tokio::runtime::Runtime::new().unwrap().block_on(serve));
    address
}

#[test]
#[ignore = "needs a JDK and Maven: cargo xtask applications"]
fn kafka_connect() {
    let connect = compiled("connect")(
        "org.apache.kafka.connect.cli.ConnectStandalone worker.properties sink.properties",
    );
    let run = |policy| format!("ON_ERROR={policy} URL=http://{{shop}}{{dir}}/invoices {connect}");
    let shop = format!("shop={}", shop());
    // Connect commits once a minute, so a whole sweep takes a quarter of an hour.
    let at = |point| ["--effects", "file:{dir}/invoices", "--downstream", &shop, "--at", point];
    is_wrong("java/connect", &run("log"), &at("hold-call:shop@1"), "failed-call-ignored");
    is_right("java/connect", &run("retry"), &at("down-call:shop@1"));
}

#[test]
#[ignore = "needs a JDK and Maven: cargo xtask applications"]
fn streams_on_apache_kafka() {
    let options = [EXACTLY_ONCE, &["--cluster", "kafka"]].concat();
    let report = sweep("java", &compiled("kafka")("Streams exactly_once_v2"), &options);
    assert_eq!(
        report["verdict"], "valid",
        "{:#} {:#}",
        report["reason_details"], report["findings"]
    );
}

#[test]
#[ignore = "installs confluent-kafka: cargo xtask applications"]
fn the_guide() {
    crate::manual::follow(crate::manual::APPLICATIONS);
}
