//! Finds a node's segment files, and reads from them which producers raised their epoch. Brokers do not log that; only the batch headers show it
//! (Kafka documentation, message format).

use perjury_history::StoredEpoch;
use perjury_wire::records::Header;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

/// How deep below the data folder those of partitions are looked for.
const DEPTH_MAX: u32 = 1;
/// A longer log is not read: the verdict does not depend on it, and should not wait for it.
const LOG_BYTES_MAX: u64 = 256 << 20;

/// The epochs in the logs of a topic under `data`, for each idempotent producer that has written in a raised epoch.
/// Transactional producers raise theirs routinely and are skipped, as is unreadable data.
#[must_use]
pub fn epochs(data: &Path, topic: &str, partitions: i32) -> Vec<StoredEpoch> {
    let mut all = Vec::new();
    for partition in 0..partitions {
        let files = segments(data, &format!("{topic}-{partition}"));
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

/// The segment files of a topic-partition under `data`, in the order of their offsets.
#[must_use]
pub fn segments(data: &Path, key: &str) -> Vec<PathBuf> {
    let mut files = below(data, key, DEPTH_MAX);
    files.sort();
    files
}

/// The embedded cluster adds a dash and the topic's id to the name of a partition's folder.
fn below(dir: &Path, key: &str, depth: u32) -> Vec<PathBuf> {
    let entries = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten().map(|e| e.path());
    let mut found = Vec::new();
    for path in entries(dir) {
        let rest = path.file_name().and_then(|name| name.to_str()?.strip_prefix(key));
        if rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-')) {
            found
                .extend(entries(&path).filter(|file| file.extension().is_some_and(|e| e == "log")));
        } else if depth > 0 {
            found.extend(below(&path, key, depth - 1));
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
    let mut bytes = [0; Header::BYTES];
    while let Some(header) = reader.read_exact(&mut bytes).ok().and_then(|()| Header::read(&bytes))
    {
        let Header { base_offset: offset, last_offset, producer_id, producer_epoch: epoch, .. } =
            header;
        let sequence = i64::from(header.base_sequence);
        if producer_id >= 0 && !header.is_transactional {
            let stored = found.entry((producer_id, epoch)).or_insert_with(|| StoredEpoch {
                topic: topic.to_owned(),
                partition,
                producer_id,
                epoch,
                offsets: (offset, offset),
                sequences: (sequence, sequence),
            });
            stored.offsets.1 = last_offset;
            stored.sequences.1 = sequence + (last_offset - offset);
        }
        reader.seek_relative((header.size - Header::BYTES) as i64)?;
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
