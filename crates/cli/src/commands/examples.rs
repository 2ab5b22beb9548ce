//! `perjury examples`: the files that the manual's guides use, for those who have no checkout.

use crate::exit::usage;
use crate::out_file::OutFile;
use crate::output;
use anyhow::Result;
use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

macro_rules! files {
    ($folder:literal: $($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!(env!("CARGO_MANIFEST_DIR"), $folder, $name)))),*]
    };
}

const HISTORIES: &[(&str, &str)] = files!("/../../":
    "histories/G2-item/write-skew.jsonl",
    "histories/diverged-replicas/follower-did-not-truncate.log",
    "histories/lost-element/queue-drained-without-it.edn",
    "histories/lost-write/group-was-never-given-it.log",
    "histories/lost-write/leader-killed-before-replication.jsonl",
    "histories/redelivery-after-acknowledgement/accepted-and-delivered-again.log",
    "histories/unknown/aborted-record-in-a-dump-was-read.log",
    "histories/unknown/gap-in-the-log-of-an-application.log",
    "histories/unknown/last-records-given-to-nobody.log",
);

const PROGRAMS: &[(&str, &str)] = files!("/../record/app/":
    "examples/python/consumer.py",
    "examples/python/database.py",
    "examples/python/order.avsc",
    "examples/python/postgres.py",
    "examples/python/transactions.py",
);

/// Arguments of `perjury examples`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Directory in which the folders histories and examples are created. Existing files are not overwritten.
    #[arg(default_value = ".")]
    directory: PathBuf,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode> {
    for (name, text) in HISTORIES.iter().chain(PROGRAMS) {
        let path = args.directory.join(name);
        if !path.exists() {
            let made = path.parent().map_or(Ok(()), fs::create_dir_all);
            made.map_err(|error| usage(format!("cannot write {}: {error}", path.display())))?;
            OutFile::new(&path, &[])?.write(text.as_bytes())?;
        }
        output::write(&path.display().to_string())?;
    }
    Ok(ExitCode::SUCCESS)
}
