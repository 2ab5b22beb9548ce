//! The last sends of one run, with which the next one's history begins. A loss between two runs would otherwise be in neither.

use crate::recorder::{Draft, RecorderError};
use crate::session::Session;
use perjury_history::{F, History, Kind, MopRef, Payload, Process};
use std::collections::BTreeMap;

/// Whoever reads a history takes this field for the timestamp of a send's records, and so knows when retention may delete them.
const TIMESTAMP: &str = "record_ts";
/// By how much that is put back, since the present is judged by the newest record that was read.
const MARGIN_MS: i64 = 2_000;

#[derive(Debug, Clone, Copy)]
struct Sent {
    value: i64,
    /// Absent if its outcome is unknown.
    offset: Option<i64>,
    /// A time before it was sent, in milliseconds since the Unix epoch.
    since_ms: i64,
}

/// Sends by their topic-partition.
#[derive(Debug, Clone, Default)]
pub struct Earlier(BTreeMap<String, Vec<Sent>>);

impl Earlier {
    /// The last `most` acknowledged records of each partition and all that may have followed, of a run that began at this Unix time.
    #[must_use]
    pub fn of(history: &History, began_ms: i64, most: usize) -> Earlier {
        let mut all: BTreeMap<String, Vec<Sent>> = BTreeMap::new();
        for invoked in (0..history.len())
            .filter(|row| *history.f(*row) == F::Send && history.kind(*row) == Kind::Invoke)
        {
            let row = history.pair(invoked).unwrap_or(invoked);
            let stated =
                history.extra(invoked).and_then(|extra| extra.ext.get(TIMESTAMP)?.as_i64());
            let since_ms = stated
                .unwrap_or(began_ms + history.time(invoked).unwrap_or(0) / 1_000_000 - MARGIN_MS);
            for mop in history.mops(row).filter(|_| history.kind(row) != Kind::Fail) {
                if let MopRef::Send { key, value, offset, .. } = mop
                    && let Some(value) = history.value(value).as_int()
                {
                    all.entry(history.key(key).to_string()).or_default().push(Sent {
                        value,
                        offset,
                        since_ms,
                    });
                }
            }
        }
        all.retain(|_, sends| {
            let first =
                (0..sends.len()).rev().filter(|at| sends[*at].offset.is_some()).take(most).last();
            first.map(|first| drop(sends.drain(..first))).is_some()
        });
        Earlier(all)
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Records them as one send for each partition.
    pub(super) async fn record(&self, session: &mut Session) -> Result<(), RecorderError> {
        let shared = session.shared.clone();
        for partition in 0..shared.plan.topic.partitions {
            let Some((key, sends)) = self.0.get_key_value(&shared.plan.topic.key(partition)) else {
                continue;
            };
            let asked = Draft::new(
                Process::Client(session.next_process()),
                Kind::Invoke,
                F::Send,
                Payload::None,
            );
            let asked = asked.with(TIMESTAMP, sends[0].since_ms).with("of_earlier_run", true);
            let done = asked
                .ended(Kind::Ok)
                .encode_sends(key, sends.iter().map(|one| (one.value, one.offset.map(Some))))?;
            shared
                .recorder
                .append(asked.encode_sends(key, sends.iter().map(|one| (one.value, None)))?)
                .await?;
            shared.recorder.append(done).await?;
            shared
                .progress
                .acknowledged(partition, sends.iter().filter_map(|one| one.offset.map(Some)));
        }
        Ok(())
    }
}
