//! The same history written in a form and read again.

use perjury_history::formats::read_any;
use perjury_history::{FileFormat, History, Part, Parts, ReadOptions, edn, jsonl};
use perjury_sim::in_parts;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The forms in which histories are written.
pub(crate) const WRITTEN: [FileFormat; 3] =
    [FileFormat::Jsonl, FileFormat::JepsenEdn, FileFormat::Parquet];

/// Its native text.
pub(crate) fn native(history: &History) -> Vec<u8> {
    let mut bytes = Vec::new();
    jsonl::write(history, &mut bytes).unwrap();
    bytes
}

/// Writes a history and reads it; the format of a text is recognised from the content.
pub(crate) fn again(history: &History, format: FileFormat) -> History {
    let mut bytes = Vec::new();
    let written = match format {
        FileFormat::JepsenEdn => edn::write_edn(history, &mut bytes),
        FileFormat::Parquet => perjury_formats::parquet::write(history, &mut bytes),
        _ => jsonl::write(history, &mut bytes),
    };
    written.unwrap();
    let read = match format {
        FileFormat::Parquet => perjury_formats::parquet::read(
            bytes::Bytes::from(bytes),
            "written again",
            &ReadOptions::default(),
        ),
        _ => read_any(bytes.as_slice(), "written again", None),
    };
    read.unwrap_or_else(|e| panic!("{format}: {e}"))
}

/// The parts of a history that was cut at points chosen by the seed, each read alone. The last one is stored as lines, the others as
/// columns.
pub(crate) fn cut(history: &History, seed: u64) -> Vec<History> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed ^ 0x5e9);
    let count = rng.random_range(1..6);
    let mut begins: Vec<usize> = (0..count).map(|_| rng.random_range(0..=history.len())).collect();
    begins.sort_unstable();
    let texts = in_parts(history, &begins).unwrap();
    let read = |text: &Vec<u8>| jsonl::read(text.as_slice(), "part", &ReadOptions::default());
    let mut parts: Vec<History> = texts.iter().map(|text| read(text).unwrap()).collect();
    for part in parts.iter_mut().take(count) {
        let place = part.header.part.unwrap_or_default();
        part.header.part = Some(Part { goes_on: true, ..place });
        *part = again(part, FileFormat::Parquet);
    }
    parts
}

/// The same history, put together from its parts.
pub(crate) fn joined(history: &History, seed: u64) -> History {
    let mut parts = Parts::default();
    for part in cut(history, seed) {
        parts.push(part, "part").unwrap();
    }
    parts.finish()
}
