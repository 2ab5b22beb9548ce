//! `perjury reindex` and `perjury prune`: the upkeep of a store.

use crate::output;
use crate::stores;
use anyhow::Result;
use chrono::Utc;
use perjury_campaign::{CampaignStore, expired, policy};
use perjury_store::{Index, Policy, Retention};
use std::collections::BTreeMap;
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
    #[arg(long, required_unless_present = "keep_newest")]
    keep_days: Option<u32>,
    /// Keep this many runs of each name, the newest ones.
    #[arg(long)]
    keep_newest: Option<usize>,
    /// List the runs that would be deleted, and delete nothing.
    #[arg(long)]
    dry_run: bool,
}

fn open(store: &Path) -> Result<Index> {
    Ok(Index::open(Arc::new(stores::there(store)?))?)
}

/// Rebuilds the index from the run directories.
pub(crate) fn reindex(args: &Reindex) -> Result<ExitCode> {
    let read = open(&args.store)?.reindex()?;
    output::write(&format!("{} runs", read.read))?;
    Ok(ExitCode::SUCCESS)
}

/// Deletes runs that no rule keeps. Runs with a violation stay, and so do runs that nobody judged, that are pinned,
/// or that belong to a campaign that is not over.
pub(crate) fn prune(args: &Prune) -> Result<ExitCode> {
    let index = open(&args.store)?;
    let campaigns = CampaignStore::open(Arc::clone(index.store()))?;
    let asked = Retention { days: args.keep_days, newest: args.keep_newest };
    // A manual prune applies to all names; the rules in plans are for the service.
    let policy = Policy { of_names: BTreeMap::new(), ..policy(&campaigns, asked) };
    let (runs, what) = if args.dry_run {
        (expired(&index, &policy, Utc::now())?, "would go")
    } else {
        (perjury_campaign::prune(&index, &campaigns, &policy, Utc::now())?, "is gone")
    };
    for id in runs {
        output::write(&format!("{id} {what}"))?;
    }
    Ok(ExitCode::SUCCESS)
}
