//! `perjury shard` and `perjury check --exchange`, with which earlier releases of the Python package check on Spark.
#![expect(deprecated, reason = "the commands of earlier releases")]

use crate::commands::check;
use crate::commands::convert::Form;
use crate::out_file::OutFile;
use anyhow::Result;
use perjury_checker::{Exchange, ExchangeError, Report, check_shard};
use perjury_history::{Format, History};
use perjury_run::CheckConfig;
use std::io::{self, BufRead, Write};
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::process::ExitCode;

/// Arguments of `perjury shard`.
#[derive(clap::Args)]
pub(crate) struct ShardArgs {
    /// A history, or a segment of one: the task's own copy, even if its name reads as a URL.
    file: PathBuf,
    /// Directory for the shards, each a file that is named by its number.
    into: PathBuf,
    /// Number of shards.
    #[arg(long)]
    of: NonZeroU32,
    /// Format of the input [default: recognised by its content].
    #[arg(long)]
    format: Option<Format>,
}

pub(crate) fn shard(args: &ShardArgs) -> Result<ExitCode> {
    let inputs = std::slice::from_ref(&args.file);
    let (history, _) = check::read_local(inputs, args.format)?;
    for (number, shard) in history.shards(args.of).iter().enumerate() {
        Form::Parquet.save(shard, &OutFile::new(&args.into.join(number.to_string()), inputs)?)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// A line goes out on stdout, and those of all shards come in on stdin. An empty line ends them, and the last exchange.
struct Pipes;

impl Exchange for Pipes {
    fn all_gather(&self, line: String) -> Result<Vec<String>, ExchangeError> {
        let broken = |error: io::Error| ExchangeError(error.to_string());
        writeln!(io::stdout(), "{line}").map_err(broken)?;
        let mut all = Vec::new();
        for line in io::stdin().lock().lines() {
            match line.map_err(broken)? {
                end if end.is_empty() => return Ok(all),
                line => all.push(line),
            }
        }
        Err(ExchangeError("another one has ended".into()))
    }
}

/// Checks a shard together with the others.
pub(crate) fn exchange(shard: &History, config: &CheckConfig) -> Result<Report> {
    let report =
        check_shard(shard, &config.options_for(&shard.header), &mut config.budget(), &Pipes)?;
    crate::output::write("")?;
    Ok(report)
}
