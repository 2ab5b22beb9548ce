//! What `kafka-dump-log` prints, collected into one listing for each replica.

use super::client::after;
use super::line::{NO_PARTITION, UNNAMED, key};
use super::seen::{Fidelity, NULL, Printer, SOME_KEY, Seen};
use crate::event::Scalar;
use crate::printed::Batch;
use rustc_hash::FxHashSet;
use std::collections::BTreeMap;

/// The prefixes of the lines of a log dump.
pub(super) const LISTED: [&str; 6] = [
    "Dumping ",
    "Log starting offset: ",
    "Starting offset: ",
    "baseOffset: ",
    "| offset: ",
    "offset: ",
];

/// A line of a dump.
#[derive(Debug, PartialEq)]
pub(super) enum Line {
    /// Another segment starts here.
    Segment {
        folder: String,
        name: String,
    },
    /// The segment's base offset, which its name has too.
    Start,
    Batch(Listed),
    /// A record or a marker, as a batch of its own. Before Kafka 2.2 its line had the fields of its batch.
    Record(Listed),
}

/// A batch with its records.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Listed {
    pub(super) batch: Batch,
    pub(super) records: Vec<Seen>,
    /// Whether its marker is COMMIT, if the dump shows the marker.
    pub(super) commits: Option<bool>,
    pub(super) is_corrupt: bool,
    /// Whether its line ends before it says what kind of batch it is.
    pub(super) is_cut: bool,
    /// Whether it is a record whose batch has no line.
    is_bare: bool,
    pub(super) begins_segment: bool,
    /// Whether its position shows that the lines before it were filtered out.
    pub(super) follows_cut: bool,
    pub(super) crc: Option<i64>,
    /// Its first byte in the segment, and its length.
    bytes: Option<(i64, i64)>,
}

/// The batches of one replica, in the order of its log.
#[derive(Debug)]
pub(super) struct Listing {
    pub(super) source: usize,
    pub(super) folder: String,
    pub(super) key: Scalar,
    pub(super) batches: Vec<Listed>,
    /// The name of the segment that is being listed.
    segment: Option<String>,
    begins_segment: bool,
    /// The first offset and the checksum of each batch.
    known: FxHashSet<(i64, Option<i64>)>,
}

pub(super) fn parse(line: &str) -> Option<Line> {
    let line = line.trim_end_matches('\r');
    if let Some(path) = line.trim_end().strip_prefix("Dumping ") {
        let path = path.strip_suffix(".log")?;
        let (folder, name) = path.rsplit_once(['/', '\\']).unwrap_or(("", path));
        return Some(Line::Segment { folder: folder.into(), name: name.into() });
    }
    if let Some(rest) = LISTED[1..3].iter().find_map(|words| line.strip_prefix(words)) {
        return rest.trim().parse::<i64>().is_ok().then_some(Line::Start);
    }
    if line.starts_with("baseOffset: ") {
        let (first, last) = (after(line, "baseOffset: ")?, after(line, " lastOffset: ")?);
        // The last field of a line that was wrapped or cut may have lost its end.
        let is_whole = line.contains(" isvalid: ");
        let about = line.rsplit_once(' ').filter(|_| !is_whole).map_or(line, |(about, _)| about);
        let is_cut = !is_whole && !about.contains(" isControl: ");
        return (0..=last)
            .contains(&first)
            .then(|| Line::Batch(Listed { is_cut, ..batch(about, first, last) }));
    }
    record(line.trim_start_matches("| ")).map(Line::Record)
}

fn batch(about: &str, first: i64, last: i64) -> Listed {
    // A field that has no value says -1.
    let number = |name: &str| after(about, name).filter(|number| *number >= 0);
    let offsets = (last - first).saturating_add(1);
    let batch = Batch {
        first,
        last,
        count: number(" count: ").unwrap_or(offsets),
        leader_epoch: number(" partitionLeaderEpoch: "),
        producer: number(" producerId: ").zip(number(" producerEpoch: ")),
        sequence: number(" baseSequence: ").or_else(|| number(" sequence: ")),
        timestamp: number(" CreateTime: ").or_else(|| number(" LogAppendTime: ")),
        transactional: about.contains(" isTransactional: true"),
        control: about.contains(" isControl: true"),
        ..Batch::default()
    };
    let is_rewritten = batch.count != offsets || about.contains(" deleteHorizonMs: OptionalLong[");
    Listed {
        crc: number(" crc: ").filter(|_| !is_rewritten),
        is_corrupt: about.contains(" isvalid: false"),
        bytes: number(" position: ").zip(number(" size: ")),
        batch,
        ..Listed::default()
    }
}

fn record(line: &str) -> Option<Listed> {
    /// The text before a label, and what follows it.
    fn split<'a>(text: &'a str, label: &str) -> (&'a str, Option<&'a str>) {
        text.split_once(label).map_or((text, None), |(before, rest)| (before, Some(rest)))
    }
    let offset = after(line, "offset: ").filter(|offset| *offset >= 0)?;
    let key_size = [" keySize: ", " keysize: "].iter().find_map(|name| after(line, name));
    let (about, mut payload) = split(line, " payload: ");
    let (about, mut record_key) = split(about, " key: ");
    // A key may hold the next label, so its size decides where it ends.
    if let Some(rest) = line[about.len()..].strip_prefix(" key: ")
        && let Some((key, rest)) =
            key_size.and_then(|size| rest.split_at_checked(size.try_into().ok()?))
        && (rest.is_empty() || rest.starts_with(" payload: "))
    {
        (record_key, payload) = (Some(key), rest.strip_prefix(" payload: "));
    }
    let number = |names: &[&str]| names.iter().find_map(|name| after(about, name));
    let size = number(&[" valueSize: ", " valuesize: ", " payloadsize: "]);
    // Index dumps and client messages have offsets too.
    key_size.or(size)?;
    let mut listed =
        Listed { is_bare: !about.contains(" isvalid: "), ..batch(about, offset, offset) };
    if let (_, Some(marker)) = split(about, " endTxnMarker: ") {
        let commits = marker.starts_with("COMMIT");
        (listed.batch.control, listed.commits) =
            (true, (commits || marker.starts_with("ABORT")).then_some(commits));
        return Some(listed);
    }
    let mut seen = Seen::at(0.into(), offset, Printer::Dump);
    seen.size = size.and_then(|size| usize::try_from(size).ok());
    seen.record_key = record_key.or((key_size >= Some(0)).then_some(SOME_KEY)).map(Into::into);
    listed.records.push(match payload {
        None if size == Some(-1) => seen.showing(NULL, Fidelity::Bytes),
        None => seen,
        // Java prints a question mark for each character that its locale lacks.
        Some(text) if text.contains('?') && seen.size != Some(text.len()) => {
            seen.showing(text, Fidelity::Rendered).undelimited()
        }
        Some(text) if seen.size == Some(text.len()) => seen.showing(text, Fidelity::Bytes),
        Some(text) => seen.showing(text, Fidelity::Unsure).undelimited(),
    });
    Some(listed)
}

impl Listed {
    /// How many offsets may hold a record that the dump does not list.
    pub(super) fn unlisted(&self) -> u64 {
        let (Batch { first, last, count, control, .. }, listed) =
            (&self.batch, self.records.len() as u64);
        if *control || listed >= count.unsigned_abs() {
            0
        } else {
            last.abs_diff(*first) + 1 - listed
        }
    }
}

impl Listing {
    fn new(source: usize, folder: String, segment: Option<String>) -> Listing {
        let name = folder.rsplit(['/', '\\']).next().and_then(|name| name.rsplit_once('-'));
        let named = name.and_then(|(topic, partition)| Some(key(topic, partition.parse().ok()?)));
        let key = named.unwrap_or_else(|| key(UNNAMED, NO_PARTITION));
        let (batches, known) = (Vec::new(), FxHashSet::default());
        Listing { source, folder, key, batches, segment, begins_segment: true, known }
    }

    /// Whether a batch that goes back belongs to another listing: brokers use the same paths, and excerpts name no segments.
    fn ends_before(&self, next: &Listed) -> bool {
        let Some(last) = self.batches.last().filter(|last| next.batch.first <= last.batch.last)
        else {
            return false;
        };
        let is_further = last.bytes.zip(next.bytes).map(|(last, next)| last.0 < next.0);
        match &self.segment {
            Some(_) if self.begins_segment => {
                self.folder.is_empty() || self.known.contains(&(next.batch.first, next.crc))
            }
            Some(_) => is_further == Some(false),
            None => is_further != Some(true),
        }
    }

    fn push(&mut self, mut next: Listed) {
        next.begins_segment = std::mem::take(&mut self.begins_segment);
        let before = self.batches.last().filter(|last| last.batch.last < next.batch.first - 1);
        next.follows_cut = next.is_bare && before.is_some() && !next.begins_segment;
        // Only producers with sequence numbers have transactions.
        next.records
            .iter_mut()
            .for_each(|seen| seen.may_be_aborted = next.is_bare && next.batch.sequence.is_some());
        if let Some(last) = before.filter(|_| !next.begins_segment)
            && let Some(((at, size), (own, _))) = last.bytes.zip(next.bytes)
        {
            next.follows_cut = own - at > size;
            next.batch.after = (!next.follows_cut).then_some(last.batch.last);
        }
        self.known.insert((next.batch.first, next.crc));
        self.batches.push(next);
    }

    /// The batch that is being listed, if this offset can be its next record.
    fn holder(&mut self, offset: i64) -> Option<&mut Listed> {
        self.batches.last_mut().filter(|last| {
            !self.begins_segment
                && (last.batch.first..=last.batch.last).contains(&offset)
                && last.records.last().is_none_or(|record| record.offset < offset)
        })
    }

    /// Its first and its last offset.
    pub(super) fn range(&self) -> Option<(i64, i64)> {
        Some((self.batches.first()?.batch.first, self.batches.last()?.batch.last))
    }
}

/// Adds a line to the listing that its stream is printing, or begins another one.
pub(super) fn add(all: &mut Vec<Listing>, own: &mut Option<usize>, source: usize, line: Line) {
    let mut listing = own.map(|at| &mut all[at]);
    let next = match line {
        Line::Start => return,
        Line::Segment { folder, name } => {
            let name = Some(name);
            match listing.filter(|one| one.folder == folder && one.segment < name) {
                Some(listing) => (listing.segment, listing.begins_segment) = (name, true),
                None => {
                    *own = Some(all.len());
                    all.push(Listing::new(source, folder, name));
                }
            }
            return;
        }
        Line::Batch(next) => next,
        Line::Record(next) => match listing.as_mut().and_then(|one| one.holder(next.batch.first)) {
            Some(holder) => {
                holder.batch.control |= next.batch.control;
                holder.commits = next.commits;
                holder.records.extend(next.records);
                return;
            }
            None => next,
        },
    };
    let (folder, segment) = match listing {
        Some(listing) if !listing.ends_before(&next) => return listing.push(next),
        Some(listing) => (listing.folder.clone(), listing.segment.clone()),
        None => (String::new(), None),
    };
    let mut listing = Listing::new(source, folder, segment);
    listing.push(next);
    *own = Some(all.len());
    all.push(listing);
}

/// Joins the listings of a folder whose segments were dumped one by one. If any of them overlap, they are of several brokers.
pub(super) fn joined(listings: Vec<Listing>) -> Vec<Listing> {
    let mut folders: BTreeMap<String, Vec<Listing>> = BTreeMap::new();
    for listing in listings.into_iter().filter(|listing| !listing.batches.is_empty()) {
        folders.entry(listing.folder.clone()).or_default().push(listing);
    }
    let mut all = Vec::new();
    for (folder, mut listings) in folders {
        listings.sort_by_key(|listing| listing.range().map(|(first, _)| first));
        let ranges: Vec<(i64, i64)> = listings.iter().filter_map(Listing::range).collect();
        if !folder.is_empty() && ranges.windows(2).all(|pair| pair[0].1 < pair[1].0) {
            let rest = listings.split_off(1);
            listings[0].batches.extend(rest.into_iter().flat_map(|listing| listing.batches));
        }
        all.extend(listings);
    }
    all
}
