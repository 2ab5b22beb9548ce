//! `perjury watch` and a topic that an application uses.

use crate::manual::reader::{Brokers, Reader};
use crate::private::exports::{exported, is_stored};
use crate::support::{ended, stderr, stdout, turn};
use perjury_cluster::probe::{KafkaProbe, MetadataProbe, NewTopic};
use rdkafka::ClientConfig;
use rdkafka::producer::{FutureProducer, FutureRecord, Producer};
use serde_json::Value;
use std::process::Output;
use std::time::Duration;
use tokio::runtime::Runtime;

const TOPIC: &str = "orders";
const KEY: &str = "customer-ann";
const VALUE: &str = r#"{"card":"4111-1111"}"#;
/// How `VALUE` begins in hexadecimal, in which a corrupt record is quoted.
const VALUE_IN_HEX: &str = "7b2263617264";
const LIMIT: Duration = Duration::from_secs(60);

/// A running cluster with the topic of an application.
struct Application {
    reader: Reader,
    brokers: Brokers,
    producer: FutureProducer,
    runtime: Runtime,
}

impl Application {
    fn start() -> Application {
        Application::with_partitions(2)
    }

    fn with_partitions(partitions: i32) -> Application {
        let (reader, runtime) = (Reader::new(), Runtime::new().unwrap());
        let brokers = reader.brokers();
        let topic =
            NewTopic { name: TOPIC.into(), partitions, replication_factor: 3, configs: [].into() };
        let (probe, first) = (KafkaProbe::new(LIMIT), brokers.addresses.split(',').next().unwrap());
        let is_created = (0..600).any(|_| {
            std::thread::sleep(Duration::from_millis(100));
            runtime.block_on(probe.create_topic(first, &topic, LIMIT)).is_ok()
        });
        assert!(is_created);
        let producer = ClientConfig::new().set("bootstrap.servers", &brokers.addresses).create();
        Application { reader, brokers, producer: producer.unwrap(), runtime }
    }

    fn send(&self) {
        let record = FutureRecord::to(TOPIC).partition(0).key(KEY).payload(VALUE);
        self.runtime.block_on(self.producer.send(record, LIMIT)).unwrap();
    }

    fn end_offset(&self) -> i64 {
        self.producer.client().fetch_watermarks(TOPIC, 0, LIMIT).unwrap().1
    }

    fn watch(&self, options: &str) -> Output {
        let line = format!(
            "cd {} && perjury watch -b {} --topic {TOPIC} --tolerate no-incident --store store -o json {options}",
            self.brokers.dir.path().display(),
            self.brokers.addresses
        );
        ended(&mut self.reader.shell(&line))
    }
}

#[test]
fn a_topic_with_records_of_others_is_written_to_only_with_consent() {
    let (_turn, application) = (turn(), Application::start());
    application.send();
    let before = application.end_offset();

    let refused = application.watch("-- true");
    let said = stderr(&refused);
    assert_eq!(refused.status.code(), Some(254), "{said}");
    assert!(
        said.contains("--like-topic orders") && said.contains("--allow-foreign-records"),
        "{said}"
    );
    assert_eq!(application.end_offset(), before, "nothing was written");

    let allowed = application.watch("--allow-foreign-records -- true");
    assert_eq!(allowed.status.code(), Some(0), "{}", stderr(&allowed));
    assert!(application.end_offset() > before);
}

#[test]
fn a_foreign_record_that_arrives_during_a_watch_is_no_anomaly_and_is_stored_nowhere() {
    let (_turn, application) = (turn(), Application::start());
    let home = application.brokers.dir.path();
    let output = std::thread::scope(|scope| {
        let command = "-- sh -c 'touch watching; until [ -e sent ]; do sleep 0.1; done'";
        let watch = scope.spawn(|| application.watch(command));
        while !home.join("watching").exists() && !watch.is_finished() {
            std::thread::sleep(Duration::from_millis(50));
        }
        application.send();
        std::fs::write(home.join("sent"), "").unwrap();
        watch.join().unwrap()
    });
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let report: Value = serde_json::from_str(&stdout(&output)).unwrap();
    assert!(report["notes"].to_string().contains("another producer"), "{}", report["notes"]);
    assert!(is_stored(home, &format!(",bytes={}", VALUE.len())));
    let exports = exported(home);
    for private in [KEY, "4111-1111", VALUE_IN_HEX] {
        assert!(!is_stored(home, private) && !exports.contains(private), "{private}");
    }
}

#[test]
fn a_watch_that_cannot_check_committed_offsets_is_no_success_unless_that_is_tolerated() {
    let (_turn, application) = (turn(), Application::with_partitions(1));
    let blind = application.watch("-- true");
    let said = stderr(&blind);
    assert_eq!(blind.status.code(), Some(2), "{said}");
    assert!(said.contains("unknown not watched: committed offsets"), "{said}");
    let tolerated = application.watch("--tolerate unwatched -- true");
    assert_eq!(tolerated.status.code(), Some(0), "{}", stderr(&tolerated));
}

#[test]
fn an_under_replicated_partition_of_another_topic_fails_a_watch_and_is_not_named() {
    let (_turn, application) = (turn(), Application::start());
    let (home, addresses) = (application.brokers.dir.path(), &application.brokers.addresses);
    let line = format!(
        "cd {} && perjury watch -b {addresses} --store store -o json --recovery-time-limit 5s -- docker kill kafka-3",
        home.display()
    );
    let output = ended(application.reader.shell(&line).env("BROKERS", home));
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    assert!(is_stored(home, "other-topic-1-0") && is_stored(home, "other-topic-1-1"));
    assert!(!is_stored(home, &format!("{TOPIC}-0")));
}
