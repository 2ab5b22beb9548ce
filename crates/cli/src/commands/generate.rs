//! `perjury generate`: simulated histories with known ground truth.

use crate::commands::check;
use crate::commands::convert::{Destination, Form};
use crate::exit::usage;
use crate::memory::MemoryArgs;
use crate::out_file::OutFile;
use crate::output;
use crate::progress;
use anyhow::Result;
use perjury_history::jsonl::{self, ReadOptions};
use perjury_history::{Header, SubVia};
use perjury_spec::load::{self, Defect, Mix, Options, Truth};
use std::fs::File;
use std::io::BufReader;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// An operation has two events, and histories number theirs with 32 bits.
const OPERATIONS_MAX: u64 = 2_000_000_000;
/// Marks the header of a history in Jepsen's shape, which does not name its recorder.
const GENERATED: &str = "generated";

/// Arguments of `perjury generate`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Number of operations, approximately.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=OPERATIONS_MAX))]
    operations: u64,
    /// Seed of every random choice.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Defect to inject. Repeatable; --list-defects lists them.
    #[arg(long)]
    defect: Vec<String>,
    /// Kind of history: native (a run of Perjury), jepsen (transactions, integer keys), sized (long final
    /// reads).
    #[arg(long, default_value = "native")]
    shape: Shape,
    #[command(flatten)]
    load: Load,
    /// Format of the history.
    #[arg(long, default_value = "jsonl")]
    format: Form,
    /// File to write, or - for stdout. An existing file is replaced only if it is a generated history.
    #[arg(long, default_value = "-")]
    out: PathBuf,
    /// Write --out as a directory of Parquet segments with this many events each, as long runs do.
    #[arg(long, value_name = "EVENTS", conflicts_with = "format", requires = "out")]
    segments: Option<NonZeroUsize>,
    /// Write to this JSON file which defects were injected, and which anomalies a check must find and may find.
    #[arg(long)]
    truth: Option<PathBuf>,
    #[command(flatten)]
    memory: MemoryArgs,
    /// List the defects with the anomalies that each causes.
    #[arg(long)]
    list_defects: bool,
}

/// Overrides of the shape's defaults. Rates are probabilities per operation.
#[derive(clap::Args)]
struct Load {
    /// Number of concurrent clients.
    #[arg(long)]
    concurrency: Option<u32>,
    /// Number of topic-partitions in use at a time.
    #[arg(long)]
    keys: Option<u32>,
    /// Number of writes after which a topic-partition is replaced by a new one, or 0 to never replace it.
    #[arg(long)]
    writes_per_key: Option<u64>,
    /// Share of operations with an unknown outcome, from 0 to 1.
    #[arg(long, value_parser = rate)]
    info_rate: Option<f64>,
    /// Share of operations that fail, from 0 to 1.
    #[arg(long, value_parser = rate)]
    fail_rate: Option<f64>,
    /// Share of operations whose client crashes before they complete, from 0 to 1.
    #[arg(long, value_parser = rate)]
    crash_rate: Option<f64>,
    /// Make every operation a transaction that mixes sends and polls.
    #[arg(long)]
    transactions: Option<bool>,
    /// How consumers get their partitions: assign, or subscribe in a group.
    #[arg(long)]
    sub_via: Option<SubVia>,
    /// Number of leader kills.
    #[arg(long)]
    faults: Option<u32>,
}

fn rate(text: &str) -> Result<f64, String> {
    let rate: f64 = text.parse().map_err(|_| format!("{text:?} is not a number"))?;
    if (0.0..=1.0).contains(&rate) {
        Ok(rate)
    } else {
        Err("a rate must be between 0 and 1".into())
    }
}

impl Load {
    fn apply(&self, base: Options) -> Options {
        let transactional = self.transactions.unwrap_or(base.transactional);
        let (mix, mops_max) = match (transactional, base.transactional) {
            (true, false) => (Mix { txn: 1.0, ..base.mix }, base.mops_max.max(4)),
            (false, true) => (Mix { txn: 0.0, ..base.mix }, 1),
            _ => (base.mix, base.mops_max),
        };
        Options {
            processes: self.concurrency.unwrap_or(base.processes),
            keys: self.keys.unwrap_or(base.keys),
            writes_per_key: self.writes_per_key.unwrap_or(base.writes_per_key),
            info_rate: self.info_rate.unwrap_or(base.info_rate),
            fail_rate: self.fail_rate.unwrap_or(base.fail_rate),
            lost_rate: self.crash_rate.unwrap_or(base.lost_rate),
            sub_via: self.sub_via.unwrap_or(base.sub_via),
            faults: self.faults.unwrap_or(base.faults),
            transactional,
            mix,
            mops_max,
            ..base
        }
    }
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Shape {
    Native,
    Jepsen,
    Sized,
}

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    if args.list_defects {
        for defect in Defect::ALL {
            let names: Vec<&str> = defect.must().iter().chain(defect.ours()).copied().collect();
            output::write(&format!("{defect}\t{}", names.join(", ")))?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    let (out, truth_file) = outputs(args)?;
    args.memory.apply()?;
    let base = match args.shape {
        Shape::Native => Options { operations: args.operations, ..Options::seeded(args.seed) },
        Shape::Jepsen => Options { operations: args.operations, ..Options::jepsen(args.seed) },
        Shape::Sized => Options::sized(args.operations, args.seed),
    };
    let base = args.load.apply(base);
    let defects = args.defect.iter().map(|name| name.parse::<Defect>()).collect::<Result<_, _>>();
    let defects =
        defects.map_err(|e| usage(format!("--defect: {e}; --list-defects lists the defects")))?;
    let options = Options { defects, ..base };
    let (mut history, truth) = progress::during("simulating", quiet, || load::generate(&options));
    if !is_simulated(&history.header) {
        history.header.other.insert(GENERATED.into(), true.into());
    }
    progress::during("writing", quiet, || out.save(&history, args.format))?;
    if let Some(file) = truth_file {
        file.write(&serde_json::to_vec_pretty(&described(&truth))?)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Where the history and the truth go. What was generated can be generated again, but a recording cannot.
fn outputs(args: &Args) -> Result<(Destination<'_>, Option<OutFile>)> {
    let truth = args.truth.as_deref().map(|path| OutFile::new(path, &[])?.only_over(is_truth));
    let truth = truth.transpose()?;
    Ok(match Destination::new(&args.out, args.segments, &[])? {
        Destination::File(file) => {
            let truth = truth.map(|truth| truth.apart_from(&file)).transpose()?;
            (Destination::File(file.only_over(is_generated)?), truth)
        }
        segments => (segments, truth),
    })
}

fn is_generated(path: &Path) -> bool {
    let first_line = File::open(path).ok().and_then(|file| {
        jsonl::read_header(BufReader::new(file), "the output", &ReadOptions::default()).ok()
    });
    let whole = || Some(check::read_local(&[path.to_owned()], None).ok()?.0.header);
    first_line.or_else(whole).is_some_and(|header| is_simulated(&header))
}

fn is_simulated(header: &Header) -> bool {
    header.versions.get("perjury").is_some_and(|it| it == "sim")
        || header.other.contains_key(GENERATED)
}

fn is_truth(path: &Path) -> bool {
    let read = |file| serde_json::from_reader::<_, serde_json::Value>(BufReader::new(file)).ok();
    let truth = File::open(path).ok().and_then(read);
    truth.is_some_and(|truth| truth["must"].is_object() && truth["may"].is_array())
}

fn described(truth: &Truth) -> serde_json::Value {
    serde_json::json!({ "must": truth.must, "may": truth.may })
}
