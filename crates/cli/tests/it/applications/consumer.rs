//! An application for the tests that CI runs, which needs no other language: this test binary, started again.

use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, DeliveryResult, Producer, ProducerContext};
use rdkafka::{ClientConfig, ClientContext, Message};
use std::io::{Read, Write};
use std::time::Duration;

/// The command that runs it. The modes are `right`, `no-flush`, `latest`, `stuck`, `file`, `uncommitted`, `seen-first`, `worker` and `webhook`.
pub(super) fn command(mode: &str) -> String {
    let this = std::env::current_exe().unwrap();
    let name = "applications::consumer::main";
    format!("MODE={mode} '{}' --exact {name} --ignored --nocapture --skip {{dir}}", this.display())
}

struct Checked;

impl ClientContext for Checked {}

impl ProducerContext for Checked {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        assert!(result.is_ok(), "a send failed");
    }
}

fn append(path: &str, line: &str) {
    let mut file = std::fs::File::options().append(true).create(true).open(path).unwrap();
    file.write_all(line.as_bytes()).unwrap();
}

/// Whether the service is available.
fn call() -> std::io::Result<bool> {
    let mut service = std::net::TcpStream::connect(std::env::var("SERVICE").unwrap())?;
    service.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut status = [0; 12];
    service.read_exact(&mut status).map(|()| !status.ends_with(b"503"))
}

/// Commits by the clock what it has only handed to another thread.
fn worker(mut config: ClientConfig, dir: &str) {
    config.set("enable.auto.commit", "true").set("auto.commit.interval.ms", "1000");
    let consumer: BaseConsumer = config.create().unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    let ((queue, queued), path) = (std::sync::mpsc::channel(), format!("{dir}/invoices"));
    std::thread::spawn(move || {
        for order in queued {
            std::thread::sleep(Duration::from_millis(50));
            append(&path, &format!("{order}\n"));
        }
    });
    for order in consumer.iter().flatten() {
        queue.send(order.payload_view::<str>().unwrap().unwrap().to_owned()).unwrap();
        // As if the interval had ended just now.
        if std::env::var("COMMIT_AT") == Ok(order.offset().to_string()) {
            let _ = consumer.commit_consumer_state(CommitMode::Async);
        }
    }
}

/// Filters every third order, and writes two invoices for each of the others.
#[test]
#[ignore = "not a test: the application that other tests start"]
fn main() {
    let Ok(mode) = std::env::var("MODE") else { return };
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", std::env::var("KAFKA_BOOTSTRAP_SERVERS").unwrap());
    let producer: BaseProducer<_> =
        config.clone().set("enable.idempotence", "true").create_with_context(Checked).unwrap();
    config.set("group.id", "billing").set("enable.auto.commit", "false");
    config.set("auto.offset.reset", if mode == "latest" { "latest" } else { "earliest" });
    config.set(
        "isolation.level",
        if mode == "uncommitted" { "read_uncommitted" } else { "read_committed" },
    );
    let dir = std::env::var("PERJURY_DIR").unwrap();
    if mode == "worker" {
        return worker(config, &dir);
    }
    let consumer: BaseConsumer = config.create().unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    for order in consumer.iter().flatten() {
        let text = order.payload_view::<str>().unwrap().unwrap();
        let id: u64 = text.trim_matches(|c: char| !c.is_ascii_digit()).parse().unwrap();
        if mode == "stuck" && order.offset() == 5 {
            eprintln!("waiting for a lock");
            std::thread::sleep(Duration::from_secs(600));
        }
        let is_skipped = match &*mode {
            "seen-first" => std::fs::create_dir(format!("{dir}/{id}")).is_err(),
            "webhook" => !call().unwrap_or(false),
            _ => id.is_multiple_of(3),
        };
        if mode == "seen-first" && id == 7_310_001 {
            // A signal stops the main thread first, and a test does not run on that.
            std::thread::sleep(Duration::from_millis(500));
        }
        for part in ["net", "tax"].into_iter().filter(|_| !is_skipped) {
            let invoice = format!("{part} of {id}\n");
            if mode == "file" {
                append("invoices", &invoice);
            } else if mode == "seen-first" {
                append(&format!("{dir}/invoices"), &invoice);
            } else {
                producer
                    .send(BaseRecord::to("invoices").key(order.key().unwrap()).payload(&invoice))
                    .unwrap();
            }
        }
        while mode != "no-flush" && producer.in_flight_count() > 0 {
            producer.poll(Duration::from_millis(1));
        }
        // A commit that fails is covered by the next.
        let _ = consumer.commit_message(&order, CommitMode::Sync);
    }
}
