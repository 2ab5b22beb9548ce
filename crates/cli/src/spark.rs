//! The program's side of a check on Apache Spark; the other is `perjury/spark.py` of the Python package.
//!
//! Tasks split the files of a history with `perjury shard`. Spark collects the files of each shard, and `perjury check --exchange`
//! checks them there, communicating with the other shards through its task.

use crate::commands::check;
use crate::commands::convert::Form;
use crate::exit::usage;
use anyhow::Result;
use perjury_checker::{Exchange, ExchangeError};
use perjury_history::Format;
use std::io::{self, BufRead, Write};
use std::num::NonZeroU32;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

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
    let (history, _) = check::read_local(std::slice::from_ref(&args.file), args.format)?;
    for (number, shard) in history.shards(args.of).iter().enumerate() {
        Form::Parquet.save(shard, &args.into.join(number.to_string()))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// A line goes out on stdout, and those of all shards come in on stdin. An empty line ends them, and the last exchange.
pub(crate) struct Pipes;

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

/// This process becomes the driver of the same check on Spark. It returns only what went wrong.
pub(crate) fn submit(paths: &[PathBuf]) -> anyhow::Error {
    let [path] = paths else { return usage("--spark takes one path: a file or a run directory") };
    let python = std::env::var_os("PYSPARK_DRIVER_PYTHON").unwrap_or_else(|| "python3".into());
    // Python's own exit code for a module that it lacks would say that the history is invalid.
    let tried = Command::new(&python).args(["-c", "import perjury.spark"]).output();
    if !tried.is_ok_and(|tried| tried.status.success()) {
        return usage(format!(
            "--spark: {} lacks the package perjury or PySpark; pip install \"perjury-….whl[spark]\", which `cargo xtask wheel` makes",
            python.display()
        ));
    }
    let options = std::env::args_os().skip_while(|word| word != "check").skip(1);
    let options = options.filter(|word| word != path.as_os_str() && word != "--");
    Command::new(python).args(["-m", "perjury.spark"]).arg(path).args(options).exec().into()
}
