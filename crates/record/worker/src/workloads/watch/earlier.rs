//! The last records and commits of one run, with which the next one's history begins. A loss between two runs would otherwise be in
//! neither.

use crate::recorder::{Draft, RecorderError};
use crate::session::Session;
use perjury_history::{F, History, Kind, Mop, MopRef, Operation, Payload, Process, Record, Scalar};
use rdkafka::util::current_time_millis;
use serde_json::Value;
use std::collections::BTreeMap;

/// Whoever reads a history takes this field for the timestamp of a send's records, and so knows when retention may delete them.
const TIMESTAMP: &str = "record_ts";
/// By how much that is put back, since the present is judged by the newest record that was read.
const MARGIN_MS: i64 = 2_000;
/// The offsets of an older run are left out, since they may have expired. No release of Kafka keeps them for less than a day by default.
const OFFSETS_KEPT_MS: i64 = 12 * 3_600_000;

#[derive(Debug, Clone, Copy)]
struct Sent {
    value: i64,
    /// Absent if its outcome is unknown.
    offset: Option<i64>,
    /// A time before it was sent, in milliseconds since the Unix epoch.
    since_ms: i64,
}

/// What a run takes over.
#[derive(Debug, Clone, Default)]
pub struct Earlier {
    /// By topic-partition, and by whether they were in transactions: each of these is in the order of its offsets.
    sends: BTreeMap<(String, bool), Vec<Sent>>,
    /// The values that consumers received from the first of them on, by topic-partition and offset.
    received: BTreeMap<String, BTreeMap<i64, i64>>,
    /// For each group its last commit that a coordinator has to remember, and those that followed.
    commits: BTreeMap<String, Vec<(Kind, Value)>>,
}

impl Earlier {
    /// The last `most` acknowledged records of each partition and all that may have followed, of a run that began at this Unix time.
    #[must_use]
    pub fn of(history: &History, began_ms: i64, most: usize) -> Earlier {
        let (mut all, now_ms) = (Earlier::default(), current_time_millis());
        for invoked in (0..history.len()).filter(|row| history.kind(*row) == Kind::Invoke) {
            let row = history.pair(invoked).unwrap_or(invoked);
            let field = |name| history.extra(invoked).and_then(|extra| extra.ext.get(name));
            let since_ms = (field(TIMESTAMP).and_then(Value::as_i64))
                .unwrap_or(began_ms + history.time(invoked).unwrap_or(0) / 1_000_000 - MARGIN_MS);
            if history.f(row).as_str().parse() == Ok(Operation::AlterConsumerGroupOffsets)
                && now_ms - since_ms < OFFSETS_KEPT_MS
            {
                let group = field("group").and_then(Value::as_str).unwrap_or_default();
                all.committed(
                    group,
                    history.kind(row),
                    history.json(invoked).cloned().unwrap_or_default(),
                );
            }
            let is_apart = *history.f(row) == F::Txn || field("of_transactions").is_some();
            for mop in history.mops(row).filter(|_| history.kind(row) != Kind::Fail) {
                if let MopRef::Send { key, value, offset, .. } = mop
                    && let Some(value) = history.value(value).as_int()
                {
                    let offset = offset.filter(|_| history.kind(row) == Kind::Ok);
                    let sends =
                        all.sends.entry((history.key(key).to_string(), is_apart)).or_default();
                    sends.push(Sent { value, offset, since_ms });
                }
            }
        }
        all.keep_last(most);
        all.note_received(history);
        all
    }

    /// Each commit of partition 0 alone is followed by one of the others, whose loss is the one that would show.
    fn committed(&mut self, group: &str, kind: Kind, offsets: Value) {
        let has_others =
            offsets.as_object().is_some_and(|all| all.keys().any(|key| !key.ends_with("-0")));
        if kind == Kind::Ok && has_others {
            self.commits.insert(group.to_owned(), vec![(kind, offsets)]);
        } else if let Some(commits) = self.commits.get_mut(group) {
            // Those of unknown outcome could pile up in a long outage, but they repeat themselves.
            let commit = (if kind == Kind::Ok { kind } else { Kind::Info }, offsets);
            commits.extend((commits.last() != Some(&commit)).then_some(commit));
        }
    }

    /// The records of transactions are kept from the first of the others on.
    fn keep_last(&mut self, most: usize) {
        let mut starts = BTreeMap::new();
        self.sends.retain(|(key, is_apart), sends| {
            let start = starts.get(key).copied().filter(|_| *is_apart).unwrap_or(0);
            let acknowledged = (0..sends.len()).rev().filter(|at| sends[*at].offset >= Some(start));
            let mut first = acknowledged.take(most).last().unwrap_or(sends.len());
            // A transaction of unknown outcome may have committed among the kept records, where the next run will read it.
            if *is_apart && starts.contains_key(key) {
                first -= sends[..first].iter().rev().take_while(|one| one.offset.is_none()).count();
            }
            sends.drain(..first);
            let Some(oldest) = sends.first() else { return false };
            starts.extend(oldest.offset.map(|offset| (key.clone(), offset)));
            true
        });
    }

    fn note_received(&mut self, history: &History) {
        for row in (0..history.len()).filter(|row| history.kind(*row) == Kind::Ok) {
            for group in history.polled(row) {
                let key = history.key(group.key).to_string();
                let Some(start) =
                    self.sends.get(&(key.clone(), false)).and_then(|sends| sends[0].offset)
                else {
                    continue;
                };
                let records = group
                    .iter()
                    .filter_map(|(offset, value)| offset.zip(history.value(value).as_int()));
                self.received
                    .entry(key)
                    .or_default()
                    .extend(records.filter(|(offset, _)| *offset >= start));
            }
        }
    }

    /// Whether there are no records.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.sends.is_empty()
    }

    /// The groups whose offsets it has.
    pub fn groups(&self) -> impl Iterator<Item = String> {
        self.commits.keys().cloned()
    }

    /// Records all of it, each operation by a process of its own.
    pub(super) async fn record(&self, session: &mut Session) -> Result<(), RecorderError> {
        let shared = session.shared.clone();
        let mut invocation = |f, value| {
            Draft::new(Process::Client(session.next_process()), Kind::Invoke, f, value)
                .with("of_earlier_run", true)
        };
        // The sends overlap, since the records of transactions lie between the others.
        let mut completions = Vec::new();
        // The last acknowledged offset of a partition has to be that of its plain sends.
        for ((key, is_apart), sends) in self.sends.iter().rev() {
            let asked = invocation(F::Send, Payload::None).with(TIMESTAMP, sends[0].since_ms);
            let asked = if *is_apart { asked.with("of_transactions", true) } else { asked };
            // An operation that is ok without any offset would count as acknowledged as a whole.
            let is_acknowledged = sends.iter().any(|one| one.offset.is_some());
            let done = asked
                .ended(if is_acknowledged { Kind::Ok } else { Kind::Info })
                .encode_sends(key, sends.iter().map(|one| (one.value, one.offset.map(Some))))?;
            shared
                .recorder
                .append(asked.encode_sends(key, sends.iter().map(|one| (one.value, None)))?)
                .await?;
            completions.push(done);
            if let Some(partition) = key.rsplit('-').next().and_then(|number| number.parse().ok()) {
                shared
                    .progress
                    .acknowledged(partition, sends.iter().filter_map(|one| one.offset.map(Some)));
            }
        }
        for done in completions {
            shared.recorder.append(done).await?;
        }
        let operation = |asked: Draft, done: Draft| {
            shared.recorder.record(asked).and_then(|_| shared.recorder.record(done))
        };
        for (key, records) in &self.received {
            // A poll with a gap would seem to have skipped a record.
            for adjacent in Vec::from_iter(records).chunk_by(|one, next| one.0 + 1 == *next.0) {
                let records = adjacent.iter().map(|(offset, value)| Record {
                    offset: Some(**offset),
                    value: (**value).into(),
                    meta: None,
                });
                let polled = Payload::Mops(vec![Mop::Poll(Some(vec![(
                    Scalar::from(key.clone()),
                    records.collect(),
                )]))]);
                let asked = invocation(F::Poll, Payload::Mops(vec![Mop::Poll(None)]));
                operation(asked.clone(), asked.ended(Kind::Ok).with_value(polled))?;
            }
        }
        for (group, commits) in &self.commits {
            for (kind, offsets) in commits {
                let asked = invocation(
                    Operation::AlterConsumerGroupOffsets.function(),
                    Payload::Json(offsets.clone()),
                )
                .with("group", group.as_str());
                operation(asked.clone(), asked.ended(*kind))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{Earlier, Sent};

    /// The offsets of the records of transactions that are kept beside plain records at the offsets 10 and 11.
    fn kept(of_transactions: &[Option<i64>]) -> Option<Vec<Option<i64>>> {
        let sends = |offsets: &[Option<i64>]| {
            Vec::from_iter(offsets.iter().map(|&offset| Sent { value: 0, offset, since_ms: 0 }))
        };
        let key = |is_apart| ("t-0".to_owned(), is_apart);
        let mut earlier = Earlier::default();
        earlier.sends.insert(key(false), sends(&[Some(2), Some(10), Some(11)]));
        earlier.sends.insert(key(true), sends(of_transactions));
        earlier.keep_last(2);
        earlier.sends.get(&key(true)).map(|all| all.iter().map(|one| one.offset).collect())
    }

    #[test]
    fn a_transaction_of_unknown_outcome_is_kept_while_it_may_lie_among_the_kept_records() {
        assert_eq!(kept(&[None]), Some(vec![None]));
        assert_eq!(kept(&[None, Some(3), None]), Some(vec![None]));
        assert_eq!(kept(&[Some(3), None, Some(12)]), Some(vec![None, Some(12)]));
        assert_eq!(kept(&[None, Some(3)]), None);
    }
}
