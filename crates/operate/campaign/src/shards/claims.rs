//! Compares what an uploaded run says about itself with its campaign. A run that counts twice, or for another build, could verify a fix.

use super::{Place, RunEntry};
use crate::campaign::Campaign;
use crate::matrix::Seeds;
use perjury_store::{Provenance, RunDir, StoreError};
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::fs::File;
use std::io::{BufRead, BufReader};

/// The keys of a plan file that decide the seed of each run. The others may have been left out.
#[derive(Deserialize)]
pub(super) struct Seeding {
    #[serde(default)]
    seeds: Seeds,
    repeats: Option<usize>,
}

impl Seeding {
    /// The seed of each run of a plan that has so many, in the order of [`crate::CampaignPlan::expand`]. `None` if it cannot have that many.
    pub(super) fn of(toml: &str, runs: usize) -> Option<Vec<u64>> {
        let Seeding { seeds, repeats } = toml::from_str(toml).ok()?;
        let seeds = seeds.all();
        let per_cell = seeds.len().checked_mul(repeats.unwrap_or(1))?;
        let cells = runs.checked_div(per_cell).filter(|cells| cells * per_cell == runs)?;
        Some((0..runs).map(|run| seeds[run / cells % seeds.len()]).collect())
    }
}

/// What an uploaded run says about itself.
pub(super) struct Claims {
    pub(super) entry: RunEntry,
    pub(super) provenance: Provenance,
    /// The seeds in its plan and in its history.
    seeds: Vec<Option<u64>>,
    /// The hash of its events, if it has any.
    pub(super) hash: Option<String>,
}

impl Claims {
    pub(super) fn of(entry: RunEntry, dir: &RunDir) -> Result<Claims, StoreError> {
        let files = dir.plan::<Value>()?.into_iter().chain(dir.header()?);
        Ok(Claims {
            entry,
            provenance: dir.provenance()?.unwrap_or_default(),
            seeds: files.map(|file| file["seed"].as_u64()).collect(),
            hash: hash_of_events(dir)?,
        })
    }

    /// Why the run does not belong at this place of the campaign with this plan file.
    pub(super) fn mismatch(&self, campaign: &Campaign, toml: &str, place: Place) -> Option<String> {
        let Provenance { build, identity, .. } = &self.provenance;
        // Without a label, each run is named after what it tested.
        if build.as_ref() != campaign.provenance.build.as_ref().or(identity.as_ref()) {
            return Some("the run tested another build than its campaign".to_owned());
        }
        if !self.entry.name.starts_with(&campaign.name) {
            return Some("the run is named after another campaign".to_owned());
        }
        // An audit chooses its seeds as it goes.
        let shards = campaign.shards.as_ref()?;
        let index = place.position * shards.count as usize + place.shard as usize - 1;
        let planned =
            shards.total_runs.and_then(|runs| Seeding::of(toml, runs)?.get(index).copied());
        let seed = planned.unwrap_or(self.entry.seed);
        (self.entry.seed != seed || self.seeds.iter().any(|own| *own != Some(seed)))
            .then(|| format!("the run does not have the seed of its position, which is {seed}"))
    }
}

/// Events have times in nanoseconds, so no two runs have the same. The header is left out: it has the seed and the name.
fn hash_of_events(dir: &RunDir) -> Result<Option<String>, StoreError> {
    let (mut hash, mut is_empty) = (Sha256::new(), true);
    for name in dir.files().into_iter().map(|file| file.path) {
        let is_jsonl = name == "history.jsonl";
        if !is_jsonl && !name.starts_with("segments/") {
            continue;
        }
        let path = dir.path().join(name);
        let mut read = || {
            let mut file = BufReader::new(File::open(&path)?);
            if is_jsonl {
                file.skip_until(b'\n')?;
            }
            while let bytes @ [_, ..] = file.fill_buf()? {
                let length = bytes.len();
                hash.update(bytes);
                is_empty = false;
                file.consume(length);
            }
            Ok::<(), std::io::Error>(())
        };
        read().map_err(StoreError::io("read", &path))?;
    }
    Ok((!is_empty).then(|| hex::encode(&hash.finalize()[..16])))
}
