//! Which settings topics had, and when.
//!
//! A cluster reports its settings periodically, and they may change at any moment in between. So each reported value may have
//! been in force from the previous report until the next one.

use super::risks::Rows;
use crate::options::Options;
use crate::retention::Retention;
use crate::rows::{Described, configuration, topic};
use perjury_history::Configuration;
use std::collections::{BTreeMap, BTreeSet};

/// Settings that one topic had for some time.
#[derive(Debug, Clone)]
struct Period {
    /// The rows of the descriptions before and after.
    rows: (usize, usize),
    config: Configuration,
    retention: Retention,
}

impl Period {
    /// Whether these settings may have been in force at some time from one row to another.
    fn overlaps(&self, (first, last): (usize, usize)) -> bool {
        self.rows.0 <= last && first <= self.rows.1
    }
}

/// The weakest settings of durability that a topic had for some time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Durability {
    unclean: Option<bool>,
    min_in_sync: Option<u32>,
    fsync: Option<bool>,
}

impl Durability {
    pub(crate) fn apply(self, config: &mut Configuration) {
        config.unclean_leader_election = self.unclean;
        config.min_insync_replicas = self.min_in_sync;
        config.fsync_before_ack = self.fsync;
    }
}

/// The settings of all topics.
#[derive(Debug)]
pub struct InForce {
    topics: BTreeMap<String, Vec<Period>>,
    /// Those of topics that the cluster never described.
    others: Vec<Period>,
}

impl InForce {
    /// Builds the settings from the header, the cluster's descriptions of topics in use, and the options. `has_others` says
    /// whether there are topics in use that it did not describe.
    pub fn new(
        stated: &Configuration,
        described: &[&Described],
        has_others: bool,
        options: &Options,
    ) -> Self {
        let topics: BTreeSet<&String> = described.iter().filter_map(|d| d.topic.as_ref()).collect();
        let of = |topic| periods(stated, described, topic, options);
        let others = if has_others || topics.is_empty() { of(None) } else { Vec::new() };
        let topics = topics.into_iter().map(|topic| (topic.clone(), of(Some(topic)))).collect();
        InForce { topics, others }
    }

    fn all(&self) -> impl Iterator<Item = &Period> {
        self.topics.values().flatten().chain(&self.others)
    }

    /// The periods of the topic to which this key belongs. A key that names none may be of any.
    fn of(&self, key: &str) -> Vec<&Period> {
        match self.topics.get(topic(key)) {
            Some(periods) => periods.iter().collect(),
            None if self.others.is_empty() => self.all().collect(),
            None => self.others.iter().collect(),
        }
    }

    /// The weakest promises that were made anywhere at any time.
    pub(crate) fn weakest(&self) -> Configuration {
        together(self.all())
    }

    /// What the topic of this key promised from one row to another.
    pub fn during(&self, key: &str, rows: Rows) -> Durability {
        let mut periods = self.of(key);
        periods.retain(|period| period.overlaps((rows.first, rows.last)));
        let all = || periods.iter().map(|period| &period.config);
        Durability {
            unclean: all().filter_map(|one| one.unclean_leader_election).max(),
            min_in_sync: all().filter_map(|one| one.min_insync_replicas).min(),
            fsync: all().filter_map(|one| one.fsync_before_ack).min(),
        }
    }

    /// What retention may have deleted of the topic of this key from one row to another.
    pub fn retention(&self, key: &str, rows: (usize, usize)) -> Retention {
        let periods = self.of(key).into_iter().filter(|period| period.overlaps(rows));
        let all = periods.map(|period| period.retention);
        all.reduce(Retention::or).unwrap_or_else(|| Retention::of(&Configuration::default()))
    }

    /// What retention might delete of the topic of this key when it was first described.
    pub(crate) fn first_retention(&self, key: &str) -> Option<Retention> {
        self.of(key).first().map(|period| period.retention)
    }

    /// Whether all topics had the same retention all the time.
    pub(crate) fn retains_alike(&self) -> bool {
        let mut all = self.all().map(|period| period.retention);
        all.next().is_none_or(|first| all.all(|other| other == first))
    }

    /// Whether the topic of this key was ever compacted.
    pub fn is_compacted(&self, key: &str) -> bool {
        self.of(key).iter().any(|period| period.config.compacted == Some(true))
    }

    /// Whether the topic of this key had `message.timestamp.type=LogAppendTime`; nothing if that is not said, or changed.
    pub fn log_append_time(&self, key: &str) -> Option<bool> {
        let all = self.of(key).into_iter().map(|period| period.config.log_append_time);
        all.reduce(|one, other| one.filter(|_| one == other))?
    }

    /// Whether the settings that determine durability differed between topics, or changed.
    pub(crate) fn differs(&self) -> bool {
        let mut all = self.all().map(|period| durable_settings(&period.config));
        all.next().is_some_and(|first| all.any(|other| other != first))
    }

    /// Adopts the most durable settings of all topics.
    pub(crate) fn strengthen(&self, config: &mut Configuration) {
        let all = || self.all().map(|period| &period.config);
        let clean = all().find(|one| one.unclean_leader_election != Some(true));
        config.unclean_leader_election =
            clean.map_or(config.unclean_leader_election, |one| one.unclean_leader_election);
        config.min_insync_replicas = all().filter_map(|one| one.min_insync_replicas).max();
        if all().any(|one| one.fsync_before_ack == Some(true)) {
            config.fsync_before_ack = Some(true);
        }
    }
}

/// The settings that determine whether acknowledgements are durable.
fn durable_settings(config: &Configuration) -> (bool, Option<u32>, bool) {
    let is_unclean = config.unclean_leader_election == Some(true);
    (is_unclean, config.min_insync_replicas, config.fsync_before_ack == Some(true))
}

/// The weakest promises of some periods.
fn together<'a>(periods: impl Iterator<Item = &'a Period>) -> Configuration {
    let all = periods.map(|period| period.config.clone());
    let weakest = all.reduce(|mut weakest, other| {
        weakest.change(&other);
        weakest
    });
    weakest.unwrap_or_default()
}

/// The settings of one topic, description by description.
fn periods(
    stated: &Configuration,
    described: &[&Described],
    topic: Option<&String>,
    options: &Options,
) -> Vec<Period> {
    let (mut brokers, mut own) = (None, None);
    let mut all: Vec<(usize, Configuration)> = Vec::new();
    let its = described.iter().filter(|d| d.topic.is_none() || d.topic.as_ref() == topic);
    for one in its {
        *(if one.topic.is_none() { &mut brokers } else { &mut own }) = Some(*one);
        // What brokers say for topics that have no setting of their own is among the settings of each topic.
        if own.is_some() || topic.is_none() {
            all.push((one.row, configuration(stated, [brokers, own], options)));
        }
    }
    if all.is_empty() {
        all.push((0, configuration(stated, [None, None], options)));
    }
    let rows: Vec<usize> = all.iter().map(|(row, _)| *row).collect();
    let around = |at: usize| {
        let before = at.checked_sub(1).map_or(0, |before| rows[before]);
        (before, rows.get(at + 1).copied().unwrap_or(usize::MAX))
    };
    let period = |(at, (_, config)): (usize, (usize, Configuration))| {
        let retention = Retention::of(&config);
        Period { rows: around(at), config, retention }
    };
    all.into_iter().enumerate().map(period).collect()
}
