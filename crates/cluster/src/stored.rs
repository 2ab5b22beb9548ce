//! Reads from a node's segment files which producers raised their epoch. Brokers do not log that; only the batch headers show it
//! (Kafka documentation, message format).

use perjury_history::StoredEpoch;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

/// How deep below the data folder those of partitions are looked for.
const DEPTH_MAX: u32 = 1;
/// A longer log is not read: the verdict does not depend on it, and should not wait for it.
const LOG_BYTES_MAX: u64 = 256 << 20;
const HEADER_BYTES: usize = 61;
/// A batch's length does not include the bytes up to the end of the length field.
const UNCOUNTED_BYTES: i64 = 12;
const TRANSACTIONAL: i64 = 0x10;

/// The epochs in the logs of a topic under `data`, for each idempotent producer that has written in a raised epoch.
/// Transactional producers raise theirs routinely and are skipped, as is unreadable data.
#[must_use]
pub fn epochs(data: &Path, topic: &str, partitions: i32) -> Vec<StoredEpoch> {
    let mut all = Vec::new();
    for partition in 0..partitions {
        let mut files = segments(data, &format!("{topic}-{partition}"), DEPTH_MAX);
        files.sort();
        let bytes: u64 = files.iter().filter_map(|file| Some(file.metadata().ok()?.len())).sum();
        let mut found = BTreeMap::new();
        for file in files.iter().filter(|_| bytes <= LOG_BYTES_MAX) {
            if let Err(error) = read(file, (topic, partition), &mut found) {
                tracing::debug!(%error, file = %file.display(), "cannot read a segment");
            }
        }
        all.extend(found.into_values());
    }
    let raised: BTreeSet<i64> = all.iter().filter(|e| e.epoch > 0).map(|e| e.producer_id).collect();
    all.retain(|stored| raised.contains(&stored.producer_id));
    all
}

/// The segment files in the folder of a topic-partition. The embedded cluster adds a dash and the topic's id to its name.
fn segments(dir: &Path, key: &str, depth: u32) -> Vec<PathBuf> {
    let entries = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten().map(|e| e.path());
    let mut found = Vec::new();
    for path in entries(dir) {
        let rest = path.file_name().and_then(|name| name.to_str()?.strip_prefix(key));
        if rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-')) {
            found
                .extend(entries(&path).filter(|file| file.extension().is_some_and(|e| e == "log")));
        } else if depth > 0 {
            found.extend(segments(&path, key, depth - 1));
        }
    }
    found
}

fn read(
    file: &Path,
    (topic, partition): (&str, i32),
    found: &mut BTreeMap<(i64, i16), StoredEpoch>,
) -> io::Result<()> {
    let mut reader = BufReader::new(File::open(file)?);
    let mut header = [0; HEADER_BYTES];
    while reader.read_exact(&mut header).is_ok() {
        let number = |at: usize, bytes: usize| {
            let sign = if header[at] < 0x80 { 0 } else { -1 };
            header[at..at + bytes].iter().fold(sign, |n: i64, byte| n << 8 | i64::from(*byte))
        };
        let (offset, length, magic) = (number(0, 8), number(8, 4), number(16, 1));
        let rest = length + UNCOUNTED_BYTES - HEADER_BYTES as i64;
        if magic != 2 || rest < 0 {
            break;
        }
        let (attributes, last_delta) = (number(21, 2), number(23, 4));
        let (producer_id, sequence) = (number(43, 8), number(53, 4));
        let epoch = i16::from_be_bytes([header[51], header[52]]);
        if producer_id >= 0 && attributes & TRANSACTIONAL == 0 {
            let stored = found.entry((producer_id, epoch)).or_insert_with(|| StoredEpoch {
                topic: topic.to_owned(),
                partition,
                producer_id,
                epoch,
                offsets: (offset, offset),
                sequences: (sequence, sequence),
            });
            stored.offsets.1 = offset.saturating_add(last_delta);
            stored.sequences.1 = sequence + last_delta;
        }
        reader.seek_relative(rest)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A batch of two records.
    fn batch(offset: i64, (producer_id, epoch): (i64, i16), sequence: i32) -> Vec<u8> {
        let mut bytes = vec![0; 70];
        bytes[..8].copy_from_slice(&offset.to_be_bytes());
        (bytes[11], bytes[16], bytes[26]) = (58, 2, 1);
        bytes[43..51].copy_from_slice(&producer_id.to_be_bytes());
        bytes[51..53].copy_from_slice(&epoch.to_be_bytes());
        bytes[53..57].copy_from_slice(&sequence.to_be_bytes());
        bytes
    }

    #[test]
    fn only_producers_with_a_raised_epoch_are_listed_and_a_torn_end_is_passed_over() {
        let data = tempfile::tempdir().unwrap();
        let log = [
            batch(0, (7, 0), 0),
            batch(2, (8, 0), 0),
            batch(4, (7, 0), 2),
            batch(6, (-1, -1), -1),
            batch(8, (7, 1), 0),
            vec![0; 30],
        ];
        for folder in ["t-0", "t-01"] {
            fs::create_dir(data.path().join(folder)).unwrap();
            fs::write(data.path().join(folder).join("00.log"), log.concat()).unwrap();
        }
        let found = epochs(data.path(), "t", 2).into_iter();
        let found: Vec<_> =
            found.map(|e| (e.producer_id, e.epoch, e.offsets, e.sequences)).collect();
        assert_eq!(found, [(7, 0, (0, 5), (0, 3)), (7, 1, (8, 9), (0, 1))]);
    }
}
