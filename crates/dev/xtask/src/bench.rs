//! `cargo xtask bench`: throughput and peak memory of reading and checking, by size and form of the history; how long
//! the list of runs takes; what recording costs; whether memory grows; whether time grows linearly.

use crate::process::{cargo, command, run as step, target};
use crate::{growth, sides, soak};
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};

/// What to measure.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Sizes in operations; 10 thousand to 10 million by default. The largest writes about 6 GiB to the temporary directory, and
    /// removes the files afterwards.
    sizes: Vec<u64>,
    /// Up to 100 thousand operations only.
    #[arg(long, conflicts_with = "sizes")]
    quick: bool,
    /// Instead, measure how long it takes to list a store of this many runs.
    #[arg(long, value_name = "RUNS", num_args = 0..=1, default_missing_value = "10000", conflicts_with_all = ["sizes", "quick"])]
    index: Option<u64>,
    /// Instead, measure the cost of recording on this cluster: sends per second, compared with librdkafka alone.
    #[arg(long, value_name = "CLUSTER", num_args = 0..=1, default_missing_value = "testbed", conflicts_with_all = ["sizes", "quick", "index"])]
    recorder: Option<String>,
    /// Instead, measure the steps per second of the workload `protocol` on this cluster, compared with a loop that replays them.
    #[arg(long, value_name = "CLUSTER", num_args = 0..=1, default_missing_value = "testbed", exclusive = true)]
    sequences: Option<String>,
    /// Instead, generate a year of nightly campaigns under a size limit, and compare its first page with that of one month.
    #[arg(long, exclusive = true)]
    year: bool,
    /// Instead, measure whether the memory of a run grows over this many minutes.
    #[arg(long, value_name = "MINUTES", num_args = 0..=1, default_missing_value = "10", value_parser = clap::value_parser!(u32).range(2..), conflicts_with_all = ["sizes", "quick", "index", "recorder"])]
    soak: Option<u32>,
    /// Instead, measure what ten times the input costs, for these shapes of history or for all. It fails above 15 times the CPU time.
    #[arg(long, value_name = "SHAPE", group = "of_program", num_args = 0.., conflicts_with_all = ["sizes", "quick", "index", "recorder", "soak"])]
    growth: Option<Vec<String>>,
    /// Instead, compare two plain lists of this many ids, and the same with sort and comm.
    #[arg(long, value_name = "IDS", group = "of_program", num_args = 0..=1, default_missing_value = "1000000", conflicts_with_all = ["sizes", "quick", "index", "recorder", "soak"])]
    sides: Option<u64>,
    /// With --growth or --sides: measure this program instead of a new release build.
    #[arg(long, requires = "of_program")]
    program: Option<PathBuf>,
}

/// Builds the benchmark with optimisations and prints its table.
pub(crate) fn run(args: &Args) -> Result<()> {
    if let Some(runs) = args.index {
        return measure("perjury-server", "list", &[runs.to_string()]);
    }
    if let Some(cluster) = &args.recorder {
        return measure("perjury", "recorder", std::slice::from_ref(cluster));
    }
    if let Some(cluster) = &args.sequences {
        return measure("perjury", "sequences", std::slice::from_ref(cluster));
    }
    if args.year {
        return measure("perjury", "year", &[]);
    }
    if let Some(shapes) = &args.growth {
        return growth::run(shapes, args.program.as_deref());
    }
    if let Some(ids) = args.sides {
        return sides::run(ids, &program(args.program.as_deref())?);
    }
    if let Some(minutes) = args.soak {
        return soak::run(minutes);
    }
    let sizes = match (args.quick, args.sizes.as_slice()) {
        (true, _) => vec![10_000, 100_000],
        (false, []) => vec![10_000, 100_000, 1_000_000, 10_000_000],
        (false, sizes) => sizes.to_vec(),
    };
    let sizes: Vec<String> = sizes.iter().map(u64::to_string).collect();
    measure("perjury-checker", "scale", &sizes)
}

/// The program that was given, or a new release build.
pub(crate) fn program(program: Option<&Path>) -> Result<PathBuf> {
    Ok(match program {
        Some(path) => {
            path.canonicalize().with_context(|| format!("cannot find {}", path.display()))?
        }
        None => {
            step(&mut command(
                &cargo(),
                &["build", "--release", "--quiet", "--package", "perjury"],
            ))?;
            target("release").join("perjury")
        }
    })
}

fn measure(package: &str, name: &str, args: &[String]) -> Result<()> {
    let mut bench =
        command(&cargo(), &["bench", "--quiet", "--package", package, "--bench", name, "--"]);
    step(bench.args(args))
}
