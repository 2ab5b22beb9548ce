//! Copies the segments of a replica, and reads the batches of a case from the copy: the broker may go on to compact its own.

use super::{Wanted, record};
use crate::foreign::has_foreign_bytes;
use crate::witness::value_of;
use perjury_cluster::stored;
use perjury_history::stored::StoredBatch;
use perjury_history::trace::{Batch, Marker};
use perjury_wire::records::{Batches, Header};
use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

/// A replica with more bytes or segments than this is left out.
const BYTES_MAX: u64 = 32 << 20;
const SEGMENTS_MAX: usize = 200;
/// The log cleaner may replace a segment while they are copied.
const ATTEMPTS: usize = 5;

/// Copies the segments of a topic-partition under `data`, with their indexes of aborted transactions, to a folder of its name in `to`.
/// Says whether it did. Segments with bytes that Perjury did not generate are not copied.
///
/// # Errors
/// When the copy cannot be written.
pub fn copy_segments(data: &Path, key: &str, to: &Path) -> io::Result<bool> {
    for _ in 0..ATTEMPTS {
        let files = stored::segments(data, key);
        let bytes: u64 = files.iter().filter_map(|file| Some(file.metadata().ok()?.len())).sum();
        if files.is_empty() || files.len() > SEGMENTS_MAX || bytes > BYTES_MAX {
            break;
        }
        let indexes =
            files.iter().map(|file| file.with_extension("txnindex")).filter(|file| file.exists());
        let read = files
            .iter()
            .cloned()
            .chain(indexes)
            .map(|file| Some((fs::read(&file).ok()?, file.file_name()?.to_owned())));
        if let Some(all) =
            read.collect::<Option<Vec<_>>>().filter(|_| stored::segments(data, key) == files)
        {
            if all.iter().take(files.len()).any(|(segment, _)| has_foreign_records(segment, key)) {
                break;
            }
            fs::create_dir_all(to.join(key))?;
            all.into_iter()
                .try_for_each(|(content, name)| fs::write(to.join(key).join(name), content))?;
            return Ok(true);
        }
    }
    Ok(false)
}

/// Each batch is read by itself, so that a damaged one hides no other.
fn has_foreign_records(mut segment: &[u8], key: &str) -> bool {
    while let Some((batch, rest)) =
        Header::read(segment).and_then(|header| segment.split_at_checked(header.size))
    {
        let records = Batches::read(batch.to_vec().into()).unwrap_or_default().records;
        if records.iter().any(|record| has_foreign_bytes(record, key)) {
            return true;
        }
        segment = rest;
    }
    false
}

/// The batches under `data` that span these `offsets`, and the markers that end their transactions if those are wanted. The history began
/// `started_ms` after 1970.
///
/// # Errors
/// When a segment cannot be read, or a batch that matters is damaged.
pub fn stored_batches(
    data: &Path,
    wanted: &Wanted,
    offsets: &BTreeSet<i64>,
    started_ms: i64,
) -> io::Result<Vec<Batch>> {
    let (mut found, mut open) = (Vec::new(), BTreeSet::new());
    for file in stored::segments(data, &wanted.key) {
        let content = fs::read(&file)?;
        let mut rest = &content[..];
        while let Some((header, (bytes, more))) = Header::read(rest)
            .and_then(|header| Some((header, rest.split_at_checked(header.size)?)))
        {
            rest = more;
            let ends_one = header.is_control && open.remove(&header.producer_id);
            if !ends_one
                && offsets
                    .range(header.base_offset..)
                    .next()
                    .is_none_or(|offset| *offset > header.last_offset)
            {
                continue;
            }
            open.extend(
                (wanted.is_of_transactions && header.is_transactional && !header.is_control)
                    .then_some(header.producer_id),
            );
            found.push(batch(header, &decode(&file, header, bytes)?, wanted, started_ms));
        }
    }
    Ok(found)
}

/// All batches of a topic-partition under `data`; none if the log is too large to copy.
///
/// # Errors
/// When a segment cannot be read, or a batch is damaged.
pub fn stored_log(data: &Path, key: &str, started_ms: i64) -> io::Result<Vec<StoredBatch>> {
    let files = stored::segments(data, key);
    let size: u64 = files.iter().filter_map(|file| Some(file.metadata().ok()?.len())).sum();
    let mut all = Vec::new();
    for file in files.iter().filter(|_| size <= BYTES_MAX) {
        let content = fs::read(file)?;
        let mut rest = &content[..];
        while let Some((header, (bytes, more))) = Header::read(rest)
            .and_then(|header| Some((header, rest.split_at_checked(header.size)?)))
        {
            rest = more;
            let Batches { records, .. } = decode(file, header, bytes)?;
            all.push(stored_batch(header, &records, key, started_ms));
        }
    }
    Ok(all)
}

pub(super) fn stored_batch(
    header: Header,
    records: &[perjury_wire::records::Record],
    key: &str,
    started_ms: i64,
) -> StoredBatch {
    let data = records.iter().filter(|one| !one.control);
    StoredBatch {
        offset: header.base_offset,
        producer: header.producer_id,
        epoch: header.producer_epoch,
        sequence: header.base_sequence,
        records: data.filter_map(|one| Some([one.offset, value_of(one, key)?])).collect(),
        marker: marker(header, records, started_ms),
    }
}

fn decode(file: &Path, header: Header, bytes: &[u8]) -> io::Result<Batches> {
    Batches::read(bytes.to_vec().into()).ok_or_else(|| {
        let (offset, file) = (header.base_offset, file.display());
        io::Error::other(format!("the batch at offset {offset} of {file} is damaged"))
    })
}

fn marker(
    header: Header,
    records: &[perjury_wire::records::Record],
    started_ms: i64,
) -> Option<Marker> {
    // The key of a control record is a version and a type, of which 1 means commit.
    records.first().filter(|one| one.control).map(|one| Marker {
        is_commit: one.key.as_ref().and_then(|key| key.get(3)) == Some(&1),
        time: header
            .max_timestamp
            .saturating_sub(started_ms)
            .saturating_mul(1_000_000)
            .saturating_add(999_999),
    })
}

fn batch(
    header: Header,
    Batches { records, .. }: &Batches,
    wanted: &Wanted,
    started_ms: i64,
) -> Batch {
    let Header {
        base_offset,
        last_offset,
        count,
        base_sequence,
        producer_id,
        producer_epoch,
        partition_leader_epoch,
        is_transactional,
        ..
    } = header;
    let marker = marker(header, records, started_ms);
    let own = records.iter().filter(|one| !one.control && wanted.offsets.contains(&one.offset));
    let records = own.map(|one| record(one, &wanted.key)).collect();
    Batch {
        base_offset,
        last_offset,
        count,
        base_sequence,
        producer_id,
        producer_epoch,
        partition_leader_epoch,
        is_transactional,
        marker,
        records,
    }
}
