//! An application for the tests that CI runs, which needs no other language: this test binary, started again.

use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::message::BorrowedMessage;
use rdkafka::producer::{BaseProducer, BaseRecord, DeliveryResult, Producer, ProducerContext};
use rdkafka::{ClientConfig, ClientContext, Message, Offset, TopicPartitionList};
use std::io::{Read, Write};
use std::time::Duration;

/// The command that runs it. The modes are `right`, `no-flush`, `latest`, `stuck`, `file`, `uncommitted`, `seen-first`, `worker`,
/// `batching`, `webhook`, `cold-start`, `one-ahead`, `deaf`, `locked`, `job` and `hasty-job`.
pub(crate) fn command(mode: &str) -> String {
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
    service.read_exact(&mut status).map(|()| status[9] < b'4' || status.ends_with(b"404"))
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

/// Writes and commits what it has collected when no order has come for two seconds.
fn batching(config: &ClientConfig, dir: &str) {
    let consumer: BaseConsumer = config.create().unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    let mut batch = String::new();
    loop {
        match consumer.poll(Duration::from_secs(2)) {
            Some(Ok(order)) => batch.extend([order.payload_view::<str>().unwrap().unwrap(), "\n"]),
            None if !batch.is_empty() => {
                append(&format!("{dir}/invoices"), &std::mem::take(&mut batch));
                let _ = consumer.commit_consumer_state(CommitMode::Sync);
            }
            _ => {}
        }
    }
}

/// Copies what has arrived since its last run to a file, and ends. It fetches nothing unless there is something.
fn job(config: &ClientConfig, dir: &str, commits_first: bool) {
    let (consumer, limit): (BaseConsumer, _) = (config.create().unwrap(), Duration::from_secs(60));
    for partition in 0..2 {
        let mut place = TopicPartitionList::new();
        place.add_partition("orders", partition);
        let mut place = consumer.committed_offsets(place, limit).unwrap();
        let from = place.elements()[0].offset().to_raw().unwrap().max(0);
        let (_, end) = consumer.fetch_watermarks("orders", partition, limit).unwrap();
        if from == end {
            continue;
        }
        place.set_all_offsets(Offset::Offset(from)).unwrap();
        consumer.assign(&place).unwrap();
        let orders = consumer.iter().flatten().take(usize::try_from(end - from).unwrap());
        let lines: String = orders
            .map(|one| [one.payload_view::<str>().unwrap().unwrap(), "\n"].concat())
            .collect();
        place.set_all_offsets(Offset::Offset(end)).unwrap();
        if commits_first {
            consumer.commit(&place, CommitMode::Sync).unwrap();
        }
        append(&format!("{dir}/invoices"), &lines);
        consumer.commit(&place, CommitMode::Sync).unwrap();
    }
}

/// The next order. While none comes, the mode `one-ahead` commits one more than its position.
fn next<'c>(consumer: &'c BaseConsumer, mode: &str) -> BorrowedMessage<'c> {
    loop {
        match consumer.poll(Duration::from_millis(700)) {
            Some(Ok(order)) => return order,
            None if mode == "one-ahead" => {
                let mut ahead = TopicPartitionList::new();
                for one in consumer.position().unwrap().elements() {
                    if let Offset::Offset(at) = one.offset() {
                        ahead
                            .add_partition_offset("orders", one.partition(), Offset::Offset(at + 1))
                            .unwrap();
                    }
                }
                let _ = consumer.commit(&ahead, CommitMode::Sync);
            }
            _ => {}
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
    if mode == "batching" {
        return batching(&config, &dir);
    }
    if mode.ends_with("job") {
        return job(&config, &dir, mode == "hasty-job");
    }
    // A queue on disk may be named after its destination.
    let addresses =
        ["KAFKA_BOOTSTRAP_SERVERS", "SERVICE"].map(|name| std::env::var(name).unwrap_or_default());
    let file = format!("{dir}/addresses-{}", std::env::var("PERJURY_INSTANCE").unwrap());
    let _ = std::os::unix::fs::symlink(addresses.join(" "), &file);
    assert_eq!(std::fs::read_link(file).unwrap().to_str().unwrap(), addresses.join(" "));
    if mode == "locked" {
        std::fs::create_dir(format!("{dir}/lock")).expect("the folder is locked");
    }
    if mode == "deaf" {
        std::panic::set_hook(Box::new(|_| std::thread::sleep(Duration::from_secs(600))));
    }
    let has_customers = mode != "cold-start" || call().unwrap_or(false);
    let consumer: BaseConsumer = config.create().unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    loop {
        let order = next(&consumer, &mode);
        let text = order.payload_view::<str>().unwrap().unwrap();
        let id: u64 = text.trim_matches(|c: char| !c.is_ascii_digit()).parse().unwrap();
        if mode == "stuck" && order.offset() == 5 {
            eprintln!("waiting for a lock");
            std::thread::sleep(Duration::from_secs(600));
        }
        let is_skipped = match &*mode {
            "seen-first" => std::fs::create_dir(format!("{dir}/{id}")).is_err(),
            "webhook" => !call().unwrap_or(false),
            "cold-start" | "one-ahead" => !has_customers,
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
