//! The second witness of a run: holds what each client was asked and what it returned against what passed the proxy.
//!
//! A result agrees if any of that client's responses bears it out, since the proxy cannot know which of them the client still waited
//! for. Only mismatches go into the history. The frames themselves go into `wire.pcapng` beside it.

mod clients;
mod fetched;
mod late_ends;
mod reading;
mod recent;
mod responses;
#[cfg(test)]
mod tests;
mod writing;

pub(crate) use clients::{Owner, member, pair};
pub use responses::LastResponse;

use self::late_ends::LateEnds;
use self::recent::RequestLogs;
use self::responses::Responses;
use crate::recorder::{Draft, Recorder, RecorderError};
use crate::varied::Whole;
use parking_lot::Mutex;
use perjury_cluster::proxy::ClientId;
use perjury_cluster::proxy::capture::{Capture, Packet};
use perjury_cluster::proxy::wire::Wire;
use perjury_history::recovery::{Requests, Stall};
use perjury_history::responses::Unserved;
use perjury_history::witness::{Difference, FUNCTION, Mismatch, Testimony};
use perjury_history::{F, Kind, Payload, Process};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufWriter;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::SystemTime;

/// The name of the capture in the directory of a run.
pub const CAPTURE: &str = "wire.pcapng";
const CAPTURE_BYTES_MAX: usize = 64 << 20;
/// How many mismatches of one kind keep the text of their frames. The rest are merged by topic-partition.
const DETAILED_MAX: usize = 200;
/// How many offsets, values and times those of one kind may have together.
const ITEMS_MAX: usize = 200_000;

/// The mismatches of one kind.
#[derive(Debug, Default)]
struct Found {
    /// By library, topic-partition and frames.
    all: BTreeMap<[String; 3], Mismatch>,
    items: usize,
}

/// What the clients of one run share.
#[derive(Debug)]
pub struct Witness {
    wire: Arc<Wire>,
    recorder: Arc<Recorder>,
    capture: Arc<Mutex<Option<Capture<BufWriter<File>>>>>,
    late_ends: Arc<Mutex<LateEnds>>,
    responses: Arc<Responses>,
    /// The [`LastResponse`] to any client in a driver.
    last_response: AtomicU64,
    request_logs: RequestLogs,
    compares: bool,
    found: Mutex<BTreeMap<Difference, Found>>,
    compared: AtomicU64,
    missed: AtomicU64,
}

impl Witness {
    /// One for the clients behind this proxy. It checks the responses to those with this id, or to all. The history began at `started`.
    #[must_use]
    pub fn new(
        wire: Arc<Wire>,
        client: Option<ClientId>,
        recorder: Arc<Recorder>,
        started: SystemTime,
    ) -> Self {
        let responses = Arc::new(Responses::new(recorder.clone()));
        wire.inspect(client, Arc::<Responses>::downgrade(&responses));
        let origin = started.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let file = File::create(recorder.path().with_file_name(CAPTURE))
            .and_then(|file| Capture::new(BufWriter::new(file), origin));
        let file = file.inspect_err(|error| tracing::warn!(%error, "the run will lack {CAPTURE}"));
        let (found, compared, missed, last_response) = Default::default();
        Witness {
            wire,
            recorder,
            capture: Arc::new(Mutex::new(file.ok())),
            late_ends: Arc::default(),
            responses,
            last_response,
            request_logs: RequestLogs::default(),
            compares: true,
            found,
            compared,
            missed,
        }
    }

    /// One for Perjury's own clients, whose traffic is only captured.
    pub(crate) fn only_capturing(&self) -> Self {
        let (found, compared, missed, last_response) = Default::default();
        Witness {
            wire: self.wire.clone(),
            recorder: self.recorder.clone(),
            capture: self.capture.clone(),
            late_ends: self.late_ends.clone(),
            responses: self.responses.clone(),
            last_response,
            request_logs: RequestLogs::default(),
            compares: false,
            found,
            compared,
            missed,
        }
    }

    fn write(&self, packet: Packet) {
        self.late_ends.lock().see(&packet, self.recorder.now());
        // No verdict depends on it, and the history reports a full disk.
        self.capture.lock().take_if(|file| {
            file.bytes() + packet.frame.len() > CAPTURE_BYTES_MAX
                || file.add(&Packet { time: self.recorder.origin().elapsed(), ..packet }).is_err()
        });
    }

    fn note(&self, library: &str, mut new: Mismatch) {
        let mut found = self.found.lock();
        let Found { all, items } = found.entry(new.difference).or_default();
        *items += new.offsets.len() + new.values.len() + new.times.len();
        if *items > ITEMS_MAX {
            return;
        }
        if all.len() >= DETAILED_MAX {
            new.frames.clear();
        }
        let kept = all.entry([library.to_owned(), new.key.clone(), new.frames.clone()]);
        let kept = kept.or_insert_with(|| Mismatch::new(new.difference, &new.key, new.frames));
        library.clone_into(&mut kept.library);
        kept.offsets.extend(new.offsets);
        kept.values.extend(new.values);
        kept.times.extend(new.times);
    }

    /// The last response to any client in a driver.
    #[must_use]
    pub fn last_response(&self) -> LastResponse {
        LastResponse(self.last_response.load(Relaxed))
    }

    /// How the brokers have answered the requests of a task that is stuck.
    pub(crate) fn unserved(&self, stall: &Stall) -> Option<Unserved> {
        self.responses.unserved(stall)
    }

    /// The requests that these processes sent during a stall.
    pub(crate) fn requests(
        &self,
        stall: &Stall,
        is_stuck: impl Fn(u32) -> bool,
    ) -> Option<Vec<Requests>> {
        self.request_logs.during(stall, is_stuck)
    }

    /// Records what it has seen. Call it when the tested clients have ended.
    ///
    /// # Errors
    /// When an event cannot be recorded.
    pub fn testify(&self) -> Result<(), RecorderError> {
        drop(self.capture.lock().take());
        self.responses.testify()?;
        let late_ends = std::mem::take(&mut *self.late_ends.lock()).testimony();
        late_ends.iter().try_for_each(|testimony| record(&self.recorder, testimony))?;
        let found = std::mem::take(&mut *self.found.lock());
        for mut one in found.into_values().flat_map(|kind| kind.all.into_values()) {
            merge_ranges(&mut one.offsets);
            for list in [&mut one.values, &mut one.times] {
                list.sort_unstable();
                list.dedup();
            }
            record(&self.recorder, &Testimony::Mismatch(one))?;
        }
        record(
            &self.recorder,
            &Testimony::Compared {
                results: self.compared.load(Relaxed),
                missed: self.missed.load(Relaxed),
            },
        )
    }
}

/// Sorts ranges of offsets, and joins those that touch.
fn merge_ranges(ranges: &mut Vec<[i64; 2]>) {
    ranges.sort_unstable();
    ranges.dedup_by(|next, kept| {
        let touches = next[0] <= kept[1].saturating_add(1);
        kept[1] = if touches { kept[1].max(next[1]) } else { kept[1] };
        touches
    });
}

/// Records a testimony.
///
/// # Errors
/// When it cannot be recorded.
pub fn record(recorder: &Recorder, testimony: &Testimony) -> Result<(), RecorderError> {
    let value = Payload::Json(serde_json::to_value(testimony)?);
    recorder.record(Draft::new(Process::Cluster, Kind::Info, F::parse(FUNCTION), value)).map(drop)
}

/// A record on the wire, for a comparison with a varied one.
pub(crate) fn whole(
    record: &perjury_wire::records::Record,
) -> Whole<'_, impl Iterator<Item = (&str, Option<&[u8]>)>> {
    Whole {
        key: record.key.as_deref(),
        value: record.value.as_deref(),
        headers: record.headers.iter().map(|(name, bytes)| (name.as_str(), bytes.as_deref())),
        create_time: (record.timestamp_type == perjury_wire::records::TimestampType::Creation)
            .then_some(record.timestamp),
    }
}

/// The value of a record on the wire, if it is one of this topic-partition's and intact.
pub(crate) fn value_of(record: &perjury_wire::records::Record, key: &str) -> Option<i64> {
    if let Some((value, flaw)) = whole(record).read(key) {
        return flaw.is_none().then_some(value);
    }
    let payload = record.value.as_ref().or_else(|| record.headers.values().next()?.as_ref())?;
    crate::payload::intact(payload, record.key.as_deref()?, key)
}
