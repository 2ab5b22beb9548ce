//! `perjury reindex` and `perjury prune`: the upkeep of a store.

use crate::exit::usage;
use crate::output;
use crate::stores;
use anyhow::{Result, anyhow};
use bytesize::ByteSize;
use chrono::Utc;
use perjury_campaign::{CampaignStore, Pruned, policy};
use perjury_store::{Expired, Index, Policy, Retention};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

/// Arguments of `perjury reindex`.
#[derive(clap::Args)]
pub(crate) struct Reindex {
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
}

/// Arguments of `perjury prune`.
#[derive(clap::Args)]
pub(crate) struct Prune {
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    /// Keep runs that started within this many days.
    #[arg(long, required_unless_present_any = ["keep_newest", "max_size"])]
    keep_days: Option<u32>,
    /// Keep this many of the newest runs of each name.
    #[arg(long)]
    keep_newest: Option<usize>,
    /// Delete the oldest runs until the store fits into this size, such as 20GiB. The best examples of each finding are kept.
    #[arg(long, value_name = "SIZE", value_parser = size)]
    max_size: Option<ByteSize>,
    /// List the runs that would be deleted, and delete nothing.
    #[arg(long)]
    dry_run: bool,
}

/// Parses the size limit of a store. A bare number would be bytes, which nobody means.
pub(super) fn size(text: &str) -> Result<ByteSize, String> {
    let size = text.parse::<ByteSize>().ok().filter(|size| *size >= ByteSize::mb(1));
    size.ok_or_else(|| "give a size of at least 1MB with its unit, such as 20GiB".to_owned())
}

fn open(store: &Path) -> Result<Index> {
    Ok(Index::open(Arc::new(stores::there(store)?))?)
}

/// Migrates what was copied in from an earlier release, and rebuilds the index from the run directories.
pub(crate) fn reindex(args: &Reindex) -> Result<ExitCode> {
    let index = open(&args.store)?;
    perjury_campaign::migrate_again(index.store()).map_err(|e| usage(e.to_string()))?;
    let read = index.reindex()?;
    output::write(&format!("{} runs", read.read))?;
    Ok(ExitCode::SUCCESS)
}

/// Deletes runs that no rule keeps. Only a size limit deletes runs with a violation.
pub(crate) fn prune(args: &Prune) -> Result<ExitCode> {
    let index = open(&args.store)?;
    let campaigns = CampaignStore::open(Arc::clone(index.store()))?;
    let asked = Retention { days: args.keep_days, newest: args.keep_newest };
    let max_bytes = args.max_size.map(|size| size.as_u64());
    let mut policy = Policy { max_bytes, ..policy(&campaigns, asked) };
    // Here the rules of a plan only keep runs: the user has not asked for what they would delete.
    policy.of_names.values_mut().for_each(|own| *own = own.and(asked));
    let (pruned, what) = if args.dry_run {
        let Expired { runs, excess } = index.expired(&policy, Utc::now())?;
        (Pruned { gone: runs, failures: Vec::new(), excess }, "would go")
    } else {
        (perjury_campaign::prune(&index, &campaigns, &policy, Utc::now())?, "is gone")
    };
    for id in &pruned.gone {
        output::write(&format!("{id} {what}"))?;
    }
    match pruned.problem() {
        Some(problem) if pruned.failures.is_empty() => Err(usage(problem)),
        Some(problem) => Err(anyhow!(problem)),
        None if args.dry_run || index.store().room().is_ok() => Ok(ExitCode::SUCCESS),
        None => Err(usage(format!(
            "the disk is still full, and the store takes {} of it: give stricter rules or a smaller --max-size, or delete other files",
            ByteSize::b(perjury_store::disk_usage(index.store().root()))
        ))),
    }
}
