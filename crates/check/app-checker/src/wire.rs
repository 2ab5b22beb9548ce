//! What the requests of a trial show about the application. None of it convicts.

use crate::entry::{Application, Part, Promise, Source};
use crate::expected::Expected;
use crate::trial::{Exchange, Trial};
use perjury_history::wire::{Offsets, Request, topic_of};
use std::collections::BTreeMap;

/// A Produce with records for a topic of the effects.
pub(crate) struct Write<'t> {
    pub(crate) exchange: &'t Exchange,
    pub(crate) topic: &'t str,
    pub(crate) records: u64,
    pub(crate) acks: i16,
    pub(crate) idempotent: bool,
    pub(crate) transactional: bool,
}

/// The requests of a trial, read with the knowledge of what is input and what is output.
#[derive(Clone, Copy)]
pub(crate) struct Wire<'t> {
    pub(crate) app: &'t Application,
    pub(crate) trial: &'t Trial,
}

impl<'t> Wire<'t> {
    fn write(self, exchange: &'t Exchange) -> Option<Write<'t>> {
        let Request::Produce { ref records, acks, idempotent, transactional } = exchange.request
        else {
            return None;
        };
        let topic = self.app.outputs().find(|topic| records.contains_key(*topic))?;
        let records = self.app.outputs().filter_map(|topic| records.get(topic));
        let records = records.fold(0, |all: u64, n| all.saturating_add(*n));
        Some(Write { exchange, topic, records, acks, idempotent, transactional })
    }

    pub(crate) fn writes(self) -> impl Iterator<Item = Write<'t>> {
        self.trial.exchanges.iter().filter_map(move |exchange| self.write(exchange))
    }

    /// The commits of offsets of the input.
    pub(crate) fn commits(self) -> impl Iterator<Item = &'t Exchange> {
        let is_input = move |key: &String| self.app.inputs.iter().any(|one| one == topic_of(key));
        let all = self.trial.exchanges.iter();
        all.filter(move |one| one.commits().is_some_and(|offsets| offsets.keys().any(is_input)))
    }

    /// Whether the application writes to topics that are not among its effects, such as those of a repartition.
    pub(crate) fn has_inner_topics(self) -> bool {
        self.trial.requests().any(|request| match request {
            Request::Produce { records, .. } => {
                records.keys().any(|topic| self.app.outputs().all(|own| own != topic))
            }
            _ => false,
        })
    }

    fn has_transactions(self) -> bool {
        self.trial.transactional_ids(None).next().is_some()
    }

    /// The topic that an application with transactions writes outside them.
    pub(crate) fn output_outside(self) -> Option<&'t str> {
        let outside = self.writes().find(|write| !write.transactional)?;
        self.has_transactions().then_some(outside.topic)
    }

    /// Whether output is in transactions, and offsets are not.
    pub(crate) fn has_offsets_outside(self) -> bool {
        self.writes().any(|write| write.transactional) && self.commits().any(is_plain)
    }

    /// Whether the last commit of each partition is the offset of its last record, and not that of the next.
    pub(crate) fn commits_last_offset(self) -> bool {
        let last: Offsets =
            self.trial.inputs.iter().map(|i| (i.partition.clone(), i.offset)).collect();
        self.trial.ended().is_some_and(|end| end.committed == last)
    }

    /// For each partition of the input, how many records in output topics the records up to each of its offsets have.
    fn due(self, expected: &Expected) -> BTreeMap<&'t str, Vec<(i64, u64)>> {
        let sources = self.app.effects.iter().enumerate();
        let topics = sources.filter(|(_, source)| matches!(source, Source::Topic(_)));
        let mut due: BTreeMap<&str, Vec<(i64, u64)>> = BTreeMap::new();
        for input in &self.trial.inputs {
            let own: u64 = topics.clone().map(|(at, _)| expected.counts.count(input.id, at)).sum();
            let sums = due.entry(&input.partition).or_default();
            sums.push((input.offset, sums.last().map_or(0, |(_, sum)| *sum) + own));
        }
        due
    }

    /// Each commit outside a transaction, with how many records of output the commits up to it vouch for.
    pub(crate) fn vouching(self, expected: &Expected) -> Vec<(&'t Exchange, u64)> {
        let due = self.due(expected);
        let mut vouched: BTreeMap<&str, u64> = BTreeMap::new();
        let one = |commit: &'t Exchange| {
            for (key, offset) in commit.commits().into_iter().flatten() {
                let sums = due.get(key.as_str()).map_or(&[][..], Vec::as_slice);
                let below = sums.partition_point(|(own, _)| own < offset);
                vouched.insert(key, sums[..below].last().map_or(0, |(_, sum)| *sum));
            }
            (commit, vouched.values().sum())
        };
        self.commits().filter(|commit| is_plain(commit)).map(one).collect()
    }

    /// The commits that vouch for more output than was acknowledged when they were sent, with both numbers. Where records pass through
    /// other topics on their way, or wait in a join, their count proves nothing.
    fn commits_ahead(self, expected: &Expected) -> Vec<(&'t Exchange, u64, u64)> {
        if self.has_inner_topics() || self.trial.others.iter().any(|one| one.part == Part::Waiting)
        {
            return Vec::new();
        }
        let accepted = self.writes().filter(|write| write.exchange.is_ok());
        let answers = accepted.filter_map(|w| Some((w.exchange.answer?.0, w.records)));
        let mut answers = BTreeMap::from_iter(answers).into_iter().peekable();
        let mut acknowledged: u64 = 0;
        let ahead = self.vouching(expected).into_iter().filter_map(|(commit, vouched)| {
            while let Some((_, records)) = answers.next_if(|(at, _)| *at < commit.at) {
                acknowledged = acknowledged.saturating_add(records);
            }
            (vouched > acknowledged).then_some((commit, vouched, acknowledged))
        });
        ahead.collect()
    }

    /// The numbers of the first such commit.
    pub(crate) fn commit_ahead(self, expected: &Expected) -> Option<(u64, u64)> {
        self.commits_ahead(expected)
            .first()
            .map(|(_, vouched, acknowledged)| (*vouched, *acknowledged))
    }
}

/// The commits of a rehearsal that were ahead of their output.
pub fn commits_ahead<'t>(
    app: &'t Application,
    rehearsal: &'t Trial,
    expected: &Expected,
) -> Vec<&'t Exchange> {
    Wire { app, trial: rehearsal }
        .commits_ahead(expected)
        .into_iter()
        .map(|(commit, ..)| commit)
        .collect()
}

pub(crate) fn is_plain(commit: &Exchange) -> bool {
    matches!(commit.request, Request::Commit { transactional: false, .. })
}

/// What a rehearsal shows that is likely to break a promise once the application crashes, in sentences.
pub fn suspicions(app: &Application, rehearsal: &Trial, expected: &Expected) -> Vec<String> {
    let wire = Wire { app, trial: rehearsal };
    let mut all = Vec::new();
    if let Some(topic) = wire.output_outside() {
        all.push(format!("the application uses transactions, but writes to {topic} outside them"));
    } else if wire.has_offsets_outside() {
        all.push(
            "the application writes in transactions, but commits its offsets outside them".into(),
        );
    } else if app.promises(Promise::ExactlyOnce)
        && let Some(write) = wire.writes().find(|write| !write.transactional)
    {
        all.push(format!("the application writes to {} without transactions", write.topic));
    }
    if let Some((vouched, acknowledged)) = wire.commit_ahead(expected)
        && app.promises(Promise::AtLeastOnce)
    {
        all.push(format!(
            "the application committed offsets too early. One commit covered {vouched} output records, but {acknowledged} of them had been acknowledged"
        ));
    }
    if wire.commits().next().is_none() && !app.inputs.is_empty() {
        all.push("the application committed no offset to Kafka".into());
    }
    all.into_iter().map(|what| format!("Even without a fault, {what}.")).collect()
}
