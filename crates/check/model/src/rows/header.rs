//! What the header of a history says besides its configuration and its claims.

use super::foreign::own_effect;
use super::recorder::Recorder;
use super::recording::Recording;
use crate::brokers::faults::Effect;
use crate::options::Budgets;
use perjury_history::{
    Claim, Configuration, Header, PROCESSES, Part, SHRUNK_FROM, Scalar, VARIED_PAST_MS, formats,
};
use perjury_report::catalogue::published::{JAVA, LIBRDKAFKA, System};
use perjury_report::recorded_driver::RecordedDriver;
use serde_json::Value;

/// Operations that a plan demands.
#[derive(Debug)]
pub struct Demand<'h> {
    /// Their outcome and function: `ok txn`.
    pub what: &'h str,
    /// How many it demands.
    pub least: u64,
}

impl Demand<'_> {
    /// The function of the operations: `txn`.
    pub fn function(&self) -> &str {
        self.what.split_once(' ').map_or(self.what, |(_, function)| function)
    }

    /// How the operations have to end, as the predicate of a sentence.
    pub fn ending(&self) -> &'static str {
        match self.what.split_once(' ') {
            Some(("fail", _)) => "failed or were aborted",
            Some(("info", _)) => "ended with an unknown outcome",
            _ => "succeeded",
        }
    }
}

impl Recording<'_> {
    /// The configuration as the header states it.
    pub(crate) fn stated_config(&self) -> &Configuration {
        &self.header.config
    }

    /// Which part of a longer history this is.
    pub fn part(&self) -> Option<Part> {
        self.header.part
    }

    /// The faults that were requested.
    pub fn asked_faults(&self) -> Vec<String> {
        self.header.nemesis.iter().filter(|f| *f != "none").cloned().collect()
    }

    /// Whether a fault that destroys data was requested.
    pub(crate) fn asks_to_take_data(&self) -> bool {
        self.header.nemesis.iter().any(|name| own_effect(name) == Effect::TakesData)
    }

    /// Whether a fault was requested that destroys synced data too.
    pub(crate) fn asks_to_take_synced_data(&self) -> bool {
        let mut takes_data =
            self.header.nemesis.iter().filter(|name| own_effect(name) == Effect::TakesData);
        takes_data.any(|name| !self.spares_synced_data(name))
    }

    /// Whether it is a run that must prove its coverage: it requests faults, or Perjury recorded it.
    pub fn is_run(&self) -> bool {
        self.recorder == Recorder::Perjury || !self.asked_faults().is_empty()
    }

    /// Whether its faults were only observed, and none was asked for.
    pub fn is_watch(&self) -> bool {
        self.recorder == Recorder::Perjury && self.header.plan["watch"].is_object()
    }

    /// Whether a watch has recorded this value in place of a record of another producer, with which it shares its topic.
    pub fn is_foreign_record(&self, value: &Scalar) -> bool {
        matches!(value, Scalar::Str(text) if text.starts_with("foreign:"))
            && self.is_watch()
            && self.lacks(Claim::AllProducers)
    }

    /// Whether a watch has found its topic gone.
    pub fn has_lost_topic(&self) -> bool {
        self.history.has(|f| f.as_str() == perjury_history::watch::TOPIC_LOST)
    }

    /// How many processes of brokers its recorder started. It saw how each of them ended.
    pub fn broker_processes(&self) -> usize {
        self.history.rows_of(|f| !self.is_watch() && f.as_str() == "node-started").count()
    }

    /// The name and the version of the library that Perjury tested through a driver.
    pub fn driven_library(&self) -> Option<&str> {
        self.header.plan["client_library"].as_str()
    }

    /// The brokers and the client that were tested, as far as the header names them.
    pub fn system(&self) -> System<'_> {
        let version = |name: &str| self.header.versions.get(name).and_then(Value::as_str);
        let named = self.driven_library().and_then(|both| both.rsplit_once(' '));
        // Perjury itself links librdkafka, whichever client it tests.
        let listed =
            || [JAVA, LIBRDKAFKA].into_iter().find_map(|name| Some((name, version(name)?)));
        System {
            kafka: kafka_version(self.header),
            client: named.or_else(listed),
            ..System::default()
        }
    }

    /// Whether the plan has an option that no other client library supports.
    pub fn needs_librdkafka(&self) -> bool {
        let is_given = |name: &&str| !self.header.plan["client"][*name].is_null();
        ["member_size", "mixed_protocols", "varied_records"].iter().any(is_given)
    }

    /// Whether the plan lets the members of a group use both the classic protocol and that of KIP-848.
    pub(crate) fn mixes_protocols(&self) -> bool {
        self.header.plan["client"]["mixed_protocols"] == true
    }

    /// By up to how many milliseconds the plan puts the timestamps of records into the past.
    pub(crate) fn backdated_ms(&self) -> u64 {
        if self.header.plan["client"]["varied_records"] == true { VARIED_PAST_MS.into() } else { 0 }
    }

    /// What the plan demands as `coverage_min`.
    pub fn demands(&self) -> Vec<Demand<'_>> {
        let asked = self.header.plan.get("coverage_min").and_then(Value::as_object);
        let all = asked.into_iter().flatten();
        all.filter_map(|(what, least)| Some(Demand { what, least: least.as_u64()? })).collect()
    }

    /// How many such operations there are.
    pub fn done(&self, demand: &Demand<'_>) -> u64 {
        let (kind, f) = demand.what.split_once(' ').unwrap_or_default();
        self.history.client_rows(|one| one.as_str() == f, |one| one.as_str() == kind).count() as u64
    }

    /// The node that is only a controller, if there is one. It follows the brokers.
    pub fn separate_controller(&self) -> Option<i64> {
        let cluster = &self.header.plan["cluster"];
        cluster["nodes"].as_i64().filter(|_| cluster["separate_controller"] == true)?.checked_add(1)
    }

    /// The budgets that the plan declares as `budgets.{gap,election,recovery,stuck,delivery}_ms` and `transaction_timeout_ms`.
    pub fn budgets(&self) -> Budgets {
        let plan = &self.header.plan;
        let declared = |name: &str| plan["budgets"][name].as_u64();
        Budgets {
            gap_ms: declared("gap_ms"),
            election_ms: declared("election_ms"),
            recovery_ms: declared("recovery_ms"),
            stuck_ms: declared("stuck_ms"),
            delivery_ms: declared("delivery_ms"),
            transaction_ms: plan["transaction_timeout_ms"].as_u64(),
        }
    }

    /// What the reader of the history's format left undecided: a code and a message each.
    pub fn open_questions(&self) -> impl Iterator<Item = (&str, &str)> {
        let open = self.header.other.get(formats::OPEN).and_then(Value::as_array);
        open.into_iter().flatten().map(|reason| {
            let said = |name: &str| reason[name].as_str().unwrap_or_default();
            (said("code"), said("message"))
        })
    }

    /// The numbers of the clients that had names, with these names.
    pub fn process_names(&self) -> impl Iterator<Item = (&str, &str)> {
        let names = self.header.other.get(PROCESSES).and_then(Value::as_object);
        names.into_iter().flatten().filter_map(|(number, name)| Some((&**number, name.as_str()?)))
    }

    /// Whether it was shrunk from another history.
    pub fn is_shrunk(&self) -> bool {
        self.header.other.contains_key(SHRUNK_FROM)
    }

    /// Whether this anomaly may be real. Removing operations creates anomalies, so a shrunk history shows only those of the whole.
    pub fn may_show(&self, anomaly: &str) -> bool {
        let of_whole = self.header.other.get(SHRUNK_FROM).and_then(|of| of["anomalies"].as_array());
        of_whole.is_none_or(|all| all.iter().any(|one| one == anomaly))
    }

    /// The cause of this anomaly, as the history from which this one was shrunk proves it.
    pub fn cause_in_whole(&self, anomaly: &str) -> Option<&str> {
        self.header.other.get(SHRUNK_FROM).filter(|of| of["anomaly"] == anomaly)?["cause"].as_str()
    }
}

/// The version of the brokers, if they are Apache Kafka's.
pub fn kafka_version(header: &Header) -> Option<&str> {
    let driver = header.cluster["driver"].as_str().map(RecordedDriver::named);
    let is_kafka = driver.is_some_and(|driver| driver.is_apache_kafka);
    let listed = header.versions.get("kafka").and_then(Value::as_str);
    listed.or(header.cluster["version"].as_str().filter(|_| is_kafka))
}
