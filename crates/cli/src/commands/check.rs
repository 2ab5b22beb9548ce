//! `perjury check`: checks a recorded history.
#![expect(
    rustdoc::broken_intra_doc_links,
    reason = "the comments are help texts, which have brackets"
)]

mod keep;

use crate::exit::usage;
use crate::fail_on::FailOn;
use crate::known::KnownArgs;
use crate::memory::{self, MemoryArgs};
use crate::out_file::OutFile;
use crate::output::{self, About, Output};
use crate::reading::{ReadingArgs, SidesArgs};
use crate::summary::Next;
use crate::{progress, spark, stores};
use anyhow::Result;
use chrono::FixedOffset;
use keep::{Kept, keep, not_kept};
use nix::sys::resource::{Resource, setrlimit};
use perjury_checker::{Options, Report, TIME_UNIT_UNKNOWN, damaged_records};
use perjury_history::formats::Reading;
use perjury_history::{Claim, Header, History};
use perjury_privacy::Audience;
use perjury_reader::{LONG_HISTORY_BYTES, keep_first_screen};
use perjury_run::{CHECKS, CheckConfig, Span, with_broker_logs};
use perjury_store::{RunDir, Subject};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

/// Every thread scans every event, so another thread pays off only for this many more events.
const EVENTS_A_THREAD: usize = 4_000_000;
/// The second one has work of its own, and pays off sooner.
const EVENTS_OF_ONE_THREAD: usize = 1_000_000;

/// Arguments of `perjury check`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// The history: a file, a run directory such as store/latest, a Jepsen store directory, an archive of such a directory, the URL
    /// of any of these in a bucket (s3://, gs://, az://), or - for stdin.
    ///
    /// Several files, or a directory of files, are checked together as one run. They may contain the output of Kafka's tools and
    /// of applications, dumps of log segments, and tables.
    #[arg(required_unless_present_any = ["sent", "received"], value_name = "PATH")]
    paths: Vec<PathBuf>,
    #[command(flatten)]
    check_config: CheckConfigArgs,
    /// Time budget that the cluster must not exceed, such as delivery_ms=5000, as for `perjury run`. Repeatable.
    #[arg(long, value_name = "NAME=MS")]
    budget: Vec<String>,
    /// Log file that an Apache Kafka broker wrote during the run. Perjury uses it to prove the causes of anomalies. Repeatable.
    ///
    /// Give server.log and state-change.log of each broker. If a file does not name its broker, put ID= before the path.
    #[arg(long, value_name = "[ID=]FILE", conflicts_with_all = ["save", "spark"])]
    broker_log: Vec<String>,
    /// Time zone of the brokers' logs, such as +02:00.
    #[arg(
        long,
        value_name = "OFFSET",
        default_value = "+00:00",
        allow_hyphen_values = true,
        requires = "broker_log"
    )]
    broker_log_zone: FixedOffset,
    #[command(flatten)]
    known: KnownArgs,
    #[command(flatten)]
    fail_on: FailOn,
    /// Format of the report.
    #[arg(short, long, default_value = "text")]
    output: Output,
    /// Keep your record values, keys, topics, host names and private text in the formats other than text and json.
    #[arg(long)]
    include_private: bool,
    /// Print a detailed report before the summary: what was promised, what happened event by event, and the usual causes.
    #[arg(long, conflicts_with = "output")]
    explain: bool,
    /// Write every lost or duplicated record to this file, as CSV.
    #[arg(long, value_name = "FILE", conflicts_with = "spark")]
    csv: Option<PathBuf>,
    /// Also write the report into the run directory, so that the web pages can show it.
    #[arg(long)]
    save: bool,
    /// Add the history and its report to the store, as a run with this name.
    #[arg(long, value_name = "NAME", conflicts_with = "save")]
    keep: Option<String>,
    /// Directory that holds the runs, for --keep.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    #[command(flatten)]
    memory: MemoryArgs,
    /// Stop without a verdict if the check needs more memory than this.
    /// Files that the check writes are limited to twice this size.
    #[arg(long, value_name = "MIB", hide = true)]
    memory_max: Option<u64>,
    /// Check in one task on Apache Spark, such as spark://HOST:7077 or local[4]. PATH is then a Spark path, such as s3a://bucket/run.
    #[arg(long, value_name = "MASTER", conflicts_with_all = ["save", "keep"])]
    spark: Option<String>,
    /// PATH is on this machine even if it reads as a URL: a Spark task keeps its copy under the name of the original.
    #[arg(long, hide = true, conflicts_with = "keep")]
    local_copy: bool,
    #[command(flatten)]
    reading: ReadingArgs,
    #[command(flatten)]
    sides: SidesArgs,
}

/// How a history is checked.
#[derive(clap::Args)]
#[command(next_help_heading = CHECKS)]
pub(crate) struct CheckConfigArgs {
    /// Model to check against, such as kafka, register, cas-register or kv [default: recognised from the history].
    #[arg(long)]
    model: Option<String>,
    /// Consistency models for transactions, named as in Elle, comma-separated [default: strict-serializable].
    ///
    /// Examples are read-committed, snapshot-isolation and serializable.
    #[arg(long, value_delimiter = ',', value_name = "MODEL")]
    consistency_model: Vec<String>,
    /// Which anomalies are violations: `kafka` derives them from the configuration, `jepsen` uses Jepsen's fixed set
    /// [default: kafka].
    #[arg(long)]
    contract: Option<String>,
    /// How consumers were given their partitions, if the history does not record it: assign, subscribe.
    ///
    /// When you check the output of tools or applications, assign declares that each consumer read alone and logged every record.
    #[arg(long, value_delimiter = ',')]
    sub_via: Vec<String>,
    /// Setting of the cluster or clients, if the history does not record it: acks=1, retention.ms=4000, …. Repeatable.
    #[arg(long, value_name = "NAME=VALUE")]
    config: Vec<String>,
    /// Claims to assume about how the history was recorded, comma-separated. They override the history's own claims; no-CLAIM withdraws a claim.
    #[arg(long, value_delimiter = ',', value_name = "CLAIM", long_help = claims_help())]
    assume: Vec<String>,
    /// Infer write-write dependencies between operations. With --contract jepsen this allows G1c.
    #[arg(long)]
    ww_deps: bool,
    /// Anomalies to ignore, comma-separated. The report lists them.
    #[arg(long, value_delimiter = ',', conflicts_with = "only")]
    ignore: Vec<String>,
    /// Look only for these anomalies, comma-separated. The report lists them.
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Time limit for each search for a linearization or a smaller history.
    ///
    /// When the limit is exceeded, the result is unknown, or the smallest history found so far.
    #[arg(long, value_name = "DURATION", default_value = "60s")]
    pub(crate) search_time: Span,
    /// Memory limit for each search, in MiB. When the limit is exceeded, the result is unknown.
    #[arg(long, default_value_t = 2048)]
    search_memory: u64,
    /// Number of threads. It does not change the report [default: all cores for a long history].
    #[arg(long)]
    threads: Option<usize>,
}

fn claims_help() -> String {
    let names: Vec<&str> = Claim::ALL.iter().map(|claim| claim.as_str()).collect();
    format!(
        "Claims to assume about how the history was recorded, comma-separated. They override the history's own claims; no-CLAIM withdraws a claim.\n\nThe claims are: {}.",
        names.join(", ")
    )
}

impl CheckConfigArgs {
    /// How to check, with these further options on which the verdict depends.
    pub(crate) fn check_config(
        &self,
        more: impl IntoIterator<Item = String>,
    ) -> Result<CheckConfig> {
        let list = |values: &[String]| (!values.is_empty()).then(|| values.join(","));
        let given = [
            ("--contract", self.contract.clone()),
            ("--model", self.model.clone()),
            ("--consistency-model", list(&self.consistency_model)),
            ("--sub-via", list(&self.sub_via)),
            ("--assume", list(&self.assume)),
            ("--only", list(&self.only)),
            ("--ignore", list(&self.ignore)),
        ];
        let given =
            given.into_iter().filter_map(|(option, value)| Some(format!("{option}={}", value?)));
        let arguments: Vec<String> = given
            .chain(self.config.iter().map(|pair| format!("--config={pair}")))
            .chain(self.ww_deps.then(|| "--ww-deps".to_owned()))
            .chain(more)
            .collect();
        for word in &arguments {
            let option = word.split('=').next().unwrap_or_default();
            Options::default()
                .with_argument(word)
                .map_err(|why| usage(format!("{option}: {why}")))?;
        }
        let (search_bytes, threads) = (self.search_memory << 20, self.threads.unwrap_or(1).max(1));
        let options = Options { search_bytes, threads, ..Options::default() };
        Ok(CheckConfig { options, arguments, search_time: self.search_time.0, calibration: None })
    }
}

/// Names the options in the header of a history, and those of them that this version does not understand.
pub(crate) fn note_options(header: &Header) {
    let note = |text: String| output::to_stderr(&text.replace(char::is_control, ""));
    if !header.check_options.is_empty() {
        note(format!(
            "note    the history has options of its own: {}",
            header.check_options.join(" ")
        ));
    }
    for word in &header.check_options {
        if let Err(why) = Options::default().with_argument(word) {
            note(format!("note    {word} is left out: {why}"));
        }
    }
}

impl Args {
    /// With the directory of a run in place of its name.
    pub(crate) fn located(mut self) -> Args {
        if let [path] = &mut self.paths[..] {
            *path = stores::located(path, &self.store);
        }
        self
    }

    /// Every file and folder that the check reads.
    fn inputs(&self) -> Vec<PathBuf> {
        let logs = self
            .broker_log
            .iter()
            .flat_map(|log| [log.as_str(), log.split_once('=').map_or("", |it| it.1)]);
        let given = [&self.paths[..], &self.sides.sent, &self.sides.received].concat();
        given.into_iter().chain(logs.map(PathBuf::from)).chain(self.known.file.clone()).collect()
    }
}

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    let began = Instant::now();
    let budgets = args.budget.iter().map(|pair| format!("--budget={pair}"));
    let mut check_config = args.check_config.check_config(budgets)?;
    let known = args.known.read()?;
    if args.spark.is_some() {
        return Err(spark::submit(&args.paths));
    }
    if let Some(mib) = args.memory_max {
        let bytes = mib.saturating_mul(1 << 20);
        // A small file in columns may stand for terabytes of lines.
        let on_disk = bytes.saturating_mul(2);
        perjury_platform::memory::limit(bytes)
            .and_then(|()| Ok(setrlimit(Resource::RLIMIT_FSIZE, on_disk, on_disk)?))
            .map_err(|e| usage(format!("--memory-max {mib}: cannot set the limit: {e}")))?;
    } else if !args.memory.is_given() {
        memory::advise_when_short();
    }
    let mut reading = args.reading.reading(&check_config.options_for(&Header::default()));
    reading.threads = args.check_config.threads.unwrap_or(reading.threads);
    let given = [&args.paths[..], &args.sides.sent, &args.sides.received].concat();
    reading.named = given.iter().map(|path| path.display().to_string()).collect();
    let Checked { report, history, given, path, read, checked, unkept } =
        read_and_check(args, (&given, &reading), &mut check_config, quiet)?;
    let timings = serde_json::json!({"read_ms": (read - began).as_millis(), "check_ms": (checked - read).as_millis()});
    let check: &dyn Fn(&History) -> Report = &|history| check_config.check(history);
    let audience = if args.include_private { Audience::Trusted } else { Audience::Public };
    let about = About {
        path: &path,
        header: Some(&history.header),
        rows: Some((history, check)),
        audience,
    };
    output::print(args.output, &report, about, &next(args, &given, &check_config), timings)?;
    unkept.map_or(Ok(()), Err)?;
    Ok(args.fail_on.code(&report, &known, &subject(&history.header, &given)))
}

fn subject(header: &Header, path: &Path) -> Subject {
    let run = stores::run_at(path);
    Subject::of(&serde_json::json!(header), run.as_ref().map(|(_, run)| run.id().name()))
}

/// A history that has been checked.
struct Checked {
    report: Report,
    history: &'static History,
    /// The path that was given or made for it, and the file that holds it.
    given: PathBuf,
    path: PathBuf,
    /// When it had been read, and checked.
    read: Instant,
    checked: Instant,
    /// Why `--keep` failed.
    unkept: Option<anyhow::Error>,
}

/// Reads the history, checks it, and does what else needs its events.
fn read_and_check(
    args: &Args,
    (given, reading): (&[PathBuf], &Reading),
    check_config: &mut CheckConfig,
    quiet: bool,
) -> Result<Checked> {
    let csv = args.csv.as_deref().map(|path| OutFile::new(path, &args.inputs())).transpose()?;
    args.memory.apply()?;
    let kept = args.keep.as_ref().map(|name| keep(args, name, reading, &check_config.arguments));
    let (kept, in_memory, mut unkept) = match kept.transpose()? {
        None => (None, None, None),
        Some(Kept::In(run)) => (Some(run), None, None),
        Some(Kept::Not(history, why)) => (None, Some(*history), Some(why)),
    };
    let paths = kept.as_ref().map_or(given, std::slice::from_ref);
    let (history, path) = progress::during("reading", quiet, || {
        if kept.is_some() {
            return read(paths, None);
        } else if let Some(history) = in_memory {
            return Ok((history, paths[0].clone()));
        }
        let (history, path) = match args.sides.read(&args.paths, reading)? {
            Some(history) => (history, paths[0].clone()),
            None if args.local_copy => read_local(paths, reading)?,
            None => read(paths, reading)?,
        };
        Ok((completed(history, args, reading)?, path))
    })?;

    note_options(&history.header);
    if args.check_config.threads.is_none() {
        let more = history.len().max(history.mops_len()).saturating_sub(EVENTS_OF_ONE_THREAD);
        check_config.options.threads = reading.threads.min(1 + more.div_ceil(EVENTS_A_THREAD));
    }
    let read = Instant::now();
    let mut report = progress::during(&format!("checking {} events", history.len()), quiet, || {
        check_config.check(&history)
    });
    let checked = Instant::now();
    if let Some(open) = report.reason_details.iter().find(|one| one.code == TIME_UNIT_UNKNOWN) {
        if kept.is_some() {
            stores::there(&args.store)?.abandon(&to_save(&paths[0])?);
        }
        return Err(usage(format!("{}: {}", given[0].display(), open.message)));
    }
    if args.save || kept.is_some() {
        let run = to_save(&paths[0])?;
        match save(&run, history.extras_weight(), &report) {
            Err(why) if kept.is_some() => {
                stores::there(&args.store)?.abandon(&run);
                unkept = Some(not_kept(&why));
            }
            saved => saved?,
        }
    }
    if let Some(csv) = csv {
        let damaged =
            damaged_records(&history, &check_config.options_for(&history.header), &report);
        csv.write_with(|to| perjury_evidence::write_csv(&damaged, to))?;
    }
    if args.explain {
        output::explain(&report, &history)?;
    }
    report.number_from(history.first());
    // The process exits soon, which is quicker than freeing every record, especially on disk.
    let history = &*Box::leak(Box::new(history));
    Ok(Checked { report, history, given: paths[0].clone(), path, read, checked, unkept })
}

/// Refuses a history that contradicts the options.
fn admit(header: &Header, reading: &Reading) -> Result<()> {
    let (stated, given) = (&header.config.sub_via, &reading.sub_via);
    if !given.is_empty() && stated.iter().any(|way| !given.contains(way)) {
        return Err(usage(
            "--sub-via: the history's header says otherwise. Leave the option out, or use it when checking the original files from which the history was converted",
        ));
    }
    Ok(())
}

/// The history with its brokers' logs, unless it contradicts the options.
fn completed(history: History, args: &Args, reading: &Reading) -> Result<History> {
    admit(&history.header, reading)?;
    if args.broker_log.is_empty() {
        return Ok(history);
    }
    with_broker_logs(&history, &args.broker_log, args.broker_log_zone)
        .map_err(|error| usage(error.to_string()))
}

/// Where to read more about the history at this path.
fn next(args: &Args, path: &Path, check_config: &CheckConfig) -> Vec<Next> {
    // With other options, the report that a run has is not this one.
    let is_same = args.save
        || args.keep.is_some()
        || (check_config.arguments.is_empty() && args.broker_log.is_empty());
    let run = stores::run_at(path).filter(|(_, run)| is_same && run.report_path().is_file());
    match run {
        Some((_, run)) => Next::of_run(run.path(), args.explain),
        None if args.explain => Vec::new(),
        None => {
            vec![Next(
                "Details",
                "Run again with --explain, or with --keep NAME for a web report.".into(),
            )]
        }
    }
}

/// The run at this path, if it may get a new report.
fn to_save(path: &Path) -> Result<RunDir> {
    let (store, run) = stores::run_at(path).ok_or_else(|| {
        usage(format!(
            "--save: {} is not a run directory; give STORE/NAME/TIME with a history.jsonl inside",
            path.display()
        ))
    })?;
    let id = run.id();
    if run.status()?.is_some_and(|s| s.is_running()) {
        return Err(usage(format!("--save: {id} is in progress and writes its own report")));
    }
    store.make_private();
    Ok(run)
}

/// Writes the report, and what the pages keep of a long history, into the run directory.
fn save(run: &RunDir, extras: usize, report: &Report) -> Result<()> {
    keep_first_screen(run, extras, report, LONG_HISTORY_BYTES);
    run.write_report(report)?;
    Ok(())
}

/// Reads the history from object storage, if that is where it is.
#[cfg(feature = "buckets")]
fn from_bucket(paths: &[PathBuf], reading: &Reading) -> Result<Option<History>> {
    let Some(url) = paths.iter().find_map(|path| crate::bucket::as_url(path)) else {
        return Ok(None);
    };
    if paths.len() > 1 {
        return Err(usage("give only one URL: the URL of the directory that holds all the files"));
    }
    let history = crate::bucket::read(url, reading, &std::env::temp_dir());
    history.map(Some).map_err(|error| usage(error.to_string()))
}

#[cfg(not(feature = "buckets"))]
fn from_bucket(paths: &[PathBuf], _: &Reading) -> Result<Option<History>> {
    if paths.iter().any(|path| path.to_string_lossy().contains("://")) {
        return Err(usage(
            "this build cannot read URLs: install Perjury with its default features",
        ));
    }
    Ok(None)
}

/// Reads the history that these paths refer to, and returns the file that holds it.
pub(crate) fn read(paths: &[PathBuf], reading: impl Into<Reading>) -> Result<(History, PathBuf)> {
    let reading = &reading.into();
    match from_bucket(paths, reading)? {
        Some(history) => Ok((history, paths[0].clone())),
        None => read_local(paths, reading),
    }
}

/// The same for paths on this machine, whatever they look like.
pub(crate) fn read_local(
    paths: &[PathBuf],
    reading: impl Into<Reading>,
) -> Result<(History, PathBuf)> {
    let scratch = std::env::temp_dir();
    if let [path] = paths
        && path == Path::new("-")
    {
        let stdin = std::io::stdin().lock();
        let history = perjury_formats::read_stream(stdin, "standard input", reading, &scratch);
        return Ok((history.map_err(|e| usage(e.to_string()))?, path.clone()));
    }
    for path in paths {
        std::fs::metadata(path).map_err(|e| {
            // The link to the newest run is what the manual names first.
            let newest = path.file_name().is_some_and(|name| name == "latest");
            let hint = if newest { "; `perjury run` makes a run" } else { "" };
            let shown = path.display();
            usage(format!("cannot read {shown}: {e}; give a history file or a run directory{hint}"))
        })?;
    }
    perjury_formats::read(paths, reading, &scratch).map_err(|e| usage(e.to_string()))
}
