//! The program's side of a check on Apache Spark; the other is `perjury/spark.py` of the Python package.
//!
//! A task is `perjury check --stage NAME` with the options of the whole check. It finds its inputs in its working directory, and leaves its
//! results there. Files hold JSON, one value to a line, except those in `slices`.

use crate::disk::Means;
use crate::exit::usage;
use anyhow::{Context, Result};
use perjury_checker::Report;
use perjury_checker::stages::{Joined, Outline, Plan, Planner, Shards, Task};
use perjury_formats::{IntakeError, Pieces};
use perjury_history::{Header, History};
use perjury_run::CheckConfig;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

/// What a task does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Stage {
    /// From PATH to `outlines`.
    Outline,
    /// From all `outlines` to `plan` and the first `tasks`.
    Plan,
    /// From `plan` and PATH to `slices/SHARD/FIRST-EVENT`.
    Project,
    /// From `plan`, `tasks` and their slices to `summaries`.
    Examine,
    /// From `plan`, all `summaries` and the join's slices to the report, or to further `tasks`.
    Join,
}

fn read<T: DeserializeOwned>(name: &str) -> Result<impl Iterator<Item = Result<T>>> {
    let file = File::open(name).with_context(|| format!("cannot read the task's {name}"))?;
    Ok(BufReader::new(file).lines().map(|line| Ok(serde_json::from_str(&line?)?)))
}

fn append(name: &str, value: &impl Serialize) -> Result<()> {
    let mut file = File::options().create(true).append(true).open(name)?;
    writeln!(file, "{}", serde_json::to_string(value)?)
        .with_context(|| format!("cannot write the task's {name}"))
}

fn slices(shard: u32) -> io::Result<impl Iterator<Item = io::Result<Vec<u8>>>> {
    let files = fs::read_dir(format!("slices/{shard}"))?.map(|file| Ok(file?.path()));
    let mut files: Vec<PathBuf> = files.collect::<io::Result<_>>()?;
    files.sort_unstable();
    Ok(files.into_iter().map(fs::read))
}

impl Stage {
    /// Does the task. Returns the report and the header of the history, if this was the last one.
    pub(crate) fn run(
        self,
        pieces: Option<Pieces>,
        config: &CheckConfig,
        means: Means,
    ) -> Result<Option<(Report, Header)>> {
        let pieces = pieces.ok_or_else(|| {
            usage("only Perjury's own JSONL and Parquet can be divided into shards")
        });
        let plan = || read::<Plan>("plan")?.next().context("the task has no plan")?;
        match self {
            Stage::Outline => {
                // The task may have begun again.
                File::create("outlines")?;
                let read = pieces?
                    .each(means.threads, Outline::of, |outline| append("outlines", &outline));
                read.map_err(
                    |why| if why.is::<IntakeError>() { usage(why.to_string()) } else { why },
                )?;
            }
            Stage::Plan => {
                let (mut planner, undivided) = (Planner::default(), |why| usage(format!("{why}")));
                read("outlines")?
                    .try_for_each(|outline| planner.add(outline?).map_err(undivided))?;
                let options = config.options_for(planner.header().unwrap_or(&Header::default()));
                // Each task has a limit of its own, so only those that exceed it page.
                let shards = means.shards_for(1, Shards::WithinOrAlone);
                let plan = planner.plan(&options, shards).map_err(undivided)?;
                append("plan", &plan)?;
                (0..plan.shards()).try_for_each(|shard| append("tasks", &Task::first(shard)))?;
            }
            Stage::Project => {
                let plan = plan()?;
                let store = |piece: &History| {
                    let write = |shard: u32, slice: Vec<u8>| {
                        fs::create_dir_all(format!("slices/{shard}"))?;
                        fs::write(format!("slices/{shard}/{:010}", piece.first()), slice)
                    };
                    let written =
                        if piece.is_empty() { Vec::new() } else { plan.project(piece, write)? };
                    written
                        .into_iter()
                        .collect::<io::Result<()>>()
                        .context("cannot write the task's slices")
                };
                pieces?.each(means.threads, store, |stored| stored)?;
            }
            Stage::Examine => {
                let plan = plan()?;
                for task in read::<Task>("tasks")? {
                    let (task, options) = (task?, config.options_for(plan.header()));
                    append("summaries", &plan.examine(&task, &mut slices(task.shard)?, &options)?)?;
                }
            }
            Stage::Join => {
                let (plan, summaries) = (plan()?, read("summaries")?.collect::<Result<Vec<_>>>()?);
                let options = config.options_for(plan.header());
                let (own, budget) = (&mut slices(plan.shards())?, &mut config.budget());
                match plan.join(&summaries, own, &options, budget)? {
                    Joined::Report(report) => return Ok(Some((*report, plan.header().clone()))),
                    Joined::Tasks(tasks) => {
                        tasks.iter().try_for_each(|task| append("tasks", task))?
                    }
                }
            }
        }
        Ok(None)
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
