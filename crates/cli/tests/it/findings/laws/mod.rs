//! Seeded laws over all real recordings. `PERJURY_SEED` chooses other places, and `PERJURY_DAMAGE_ROUNDS` tries each kind that often.

mod bugs;
mod irrelevant;
mod plants;
mod share;
mod unrelated;
mod violations;

use super::{RECORDINGS, Recording};
use perjury_checker::{Options, Report, check};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use serde_json::Value;
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

const SECOND: i64 = 1_000_000_000;
const OF_EMBEDDED_CLUSTER: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../operate/campaign/tests/recorded");

fn setting(name: &str) -> u64 {
    std::env::var(name).map_or(1, |number| number.parse().unwrap())
}

/// The random choices for one history, which do not depend on which other histories there are.
fn rng_for(name: &str) -> StdRng {
    let seed = name.bytes().fold(setting("PERJURY_SEED"), |seed, byte| {
        seed.wrapping_mul(31).wrapping_add(byte.into())
    });
    StdRng::seed_from_u64(seed)
}

/// Judging a place may take a pass over all rows. So the first that fits is taken from a random order, instead of judging all.
fn shuffled<T>(mut places: Vec<T>, rng: &mut StdRng) -> Vec<T> {
    places.shuffle(rng);
    places
}

/// The files with this ending in a folder and below it.
fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let mut all = Vec::new();
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            all.extend(files(&path, ending));
        } else if path.to_str().unwrap().ends_with(ending) {
            all.push(path);
        }
    }
    all.sort();
    all
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap().to_str().unwrap().split('.').next().unwrap().to_owned()
}

/// The recordings of Apache Kafka and of the embedded cluster, with their names.
fn recordings() -> impl Iterator<Item = (String, Recording)> {
    let of_kafka = files(Path::new(RECORDINGS), ".jsonl.gz").into_iter().map(|path| {
        let text =
            std::io::read_to_string(flate2::read::GzDecoder::new(fs::File::open(&path).unwrap()));
        (name_of(&path), Recording::of(&text.unwrap()))
    });
    let of_embedded = files(Path::new(OF_EMBEDDED_CLUSTER), ".jsonl.zst").into_iter().map(|path| {
        let file = ruzstd::decoding::StreamingDecoder::new(fs::File::open(&path).unwrap()).unwrap();
        (name_of(&path), Recording::of(&std::io::read_to_string(file).unwrap()))
    });
    of_kafka.chain(of_embedded)
}

fn time(row: &Value) -> i64 {
    row["time"].as_i64().unwrap_or(0)
}

impl Recording {
    /// Its JSONL, with the rows numbered anew.
    fn text(&self) -> String {
        let mut text = format!("{}\n", self.0[0]);
        for (index, row) in self.0[1..].iter().enumerate() {
            write!(text, "{{\"index\":{index}").unwrap();
            for (name, value) in
                row.as_object().unwrap().iter().filter(|(name, _)| *name != "index")
            {
                write!(text, ",\"{name}\":{value}").unwrap();
            }
            text.push_str("}\n");
        }
        text
    }

    /// The report, checked in this process.
    fn checked(&self) -> Report {
        self.checked_with(&Options { threads: 1, ..Options::default() })
    }

    fn checked_with(&self, options: &Options) -> Report {
        let history =
            perjury_history::formats::read_any(self.text().as_bytes(), "h.jsonl", None).unwrap();
        check(&history, options)
    }

    /// Keeps it for whoever looks into a failure.
    fn save(&self, name: &str) -> PathBuf {
        let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}.jsonl"));
        fs::write(&path, self.text()).unwrap();
        path
    }

    /// Adds rows, each at the place of its time.
    fn insert(&mut self, rows: impl IntoIterator<Item = Value>) {
        for row in rows {
            let at = self.0.iter().rposition(|other| time(other) <= time(&row)).unwrap_or(0);
            self.0.insert(at + 1, row);
        }
    }
}
