//! Seeded laws over all real recordings. `PERJURY_SEED` chooses other places, and `PERJURY_DAMAGE_ROUNDS` tries each kind that often.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]

#[expect(dead_code, reason = "only the tests of the command line plant a lost end")]
mod damage;
mod irrelevant;
mod plants;
mod recording;
mod share;
mod unrelated;
mod violations;

use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use recording::{Recording, files, items, name_of, recordings, setting};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

/// The folder of all crates.
const CRATES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const SECOND: i64 = 1_000_000_000;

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

fn time(row: &Value) -> i64 {
    row["time"].as_i64().unwrap_or(0)
}

impl Recording {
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
