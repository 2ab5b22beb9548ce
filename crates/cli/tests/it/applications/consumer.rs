//! An application for the tests that CI runs, which needs no other language: this test binary, started again.

use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{ClientConfig, Message};
use std::io::Write;
use std::time::Duration;

/// The command that runs it. The modes are `right`, `no-flush`, `latest`, `stuck` and `file`.
pub(super) fn command(mode: &str) -> String {
    let this = std::env::current_exe().unwrap();
    let name = "applications::consumer::main";
    format!("MODE={mode} '{}' --exact {name} --ignored --nocapture --skip {{dir}}", this.display())
}

/// Filters every third order, and writes two invoices for each of the others.
#[test]
#[ignore = "not a test: the application that other tests start"]
fn main() {
    let Ok(mode) = std::env::var("MODE") else { return };
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", std::env::var("KAFKA_BOOTSTRAP_SERVERS").unwrap());
    let producer: BaseProducer = config.clone().set("enable.idempotence", "true").create().unwrap();
    config.set("group.id", "billing").set("enable.auto.commit", "false");
    config.set("auto.offset.reset", if mode == "latest" { "latest" } else { "earliest" });
    let consumer: BaseConsumer = config.create().unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    for order in consumer.iter().flatten() {
        let text = order.payload_view::<str>().unwrap().unwrap();
        let id: u64 = text.trim_matches(|c: char| !c.is_ascii_digit()).parse().unwrap();
        if mode == "stuck" && order.offset() == 5 {
            eprintln!("waiting for a lock");
            std::thread::sleep(Duration::from_secs(600));
        }
        for part in ["net", "tax"].into_iter().filter(|_| !id.is_multiple_of(3)) {
            let invoice = format!("{part} of {id}\n");
            if mode == "file" {
                let mut file =
                    std::fs::File::options().append(true).create(true).open("invoices").unwrap();
                file.write_all(invoice.as_bytes()).unwrap();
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
