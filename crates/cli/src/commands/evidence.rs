//! `perjury evidence`: one file that anyone can open, trust and check again.

use crate::audits::StoredAudit;
use crate::exit::{self, usage};
use crate::out_file::OutFile;
use crate::output;
use crate::stores;
use anyhow::{Context, Result};
use perjury_evidence::ticket::{Ticket, Tracker};
use perjury_evidence::{
    Audience, Bundle, EvidenceError, EvidenceOptions, MASKED_VALUE, Redaction, SecretKey, Source,
    bundle, records_csv, report_page,
};
use perjury_store::{RunDir, RunId, Store};
use serde_json::json;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Arguments of `perjury evidence`.
#[derive(clap::Args)]
#[command(mut_arg("run", |run| run.required(false).default_value("latest")))]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) what: EvidenceArgs,
    /// File to write [default: RUN-ANOMALY.zip]. If the name ends in .html, only the one-file report is written. If it ends in
    /// .csv, only the lost and duplicated records are written.
    #[arg(short = 'o', long = "out")]
    out: Option<PathBuf>,
    /// Write nothing, and print the ticket for this kind of tracker as JSON, for the server's preview.
    #[arg(long, hide = true, conflicts_with = "out")]
    ticket_for: Option<Tracker>,
}

/// The source of the evidence and its options.
#[derive(clap::Args)]
pub(crate) struct EvidenceArgs {
    /// The run: latest, a name, NAME/TIME, a directory or a history file. If you name an audit, its worst finding is used.
    run: String,
    /// Directory that holds the runs, for a run given by name.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    /// Finding or anomaly to show, such as lost-write, or lost-write:2 for its second case [default: the worst one].
    #[arg(long)]
    anomaly: Option<String>,
    /// Also replace these with pseudonyms if Perjury generated them or you include them, comma-separated: values, hosts, keys.
    #[arg(long, default_value = "")]
    redact: Redaction,
    /// Include your record values, keys, topics and host names, which otherwise become pseudonyms. Also include your command lines, your
    /// programs' output and all properties, which may contain secrets: Perjury shows those and asks first.
    #[arg(long)]
    include_private: bool,
    /// Include the private data of --include-private without showing it or asking.
    #[arg(short, long, requires = "include_private")]
    yes: bool,
    /// Sign the evidence with the key in this file. `perjury keygen` creates a key.
    #[arg(long, value_name = "KEYFILE")]
    sign: Option<PathBuf>,
}

impl EvidenceArgs {
    /// What is to be proved, and how.
    pub(super) fn read(&self) -> Result<(Source, EvidenceOptions, Option<SecretKey>)> {
        let source = match self.stored()? {
            Some((root, id)) => Source::run(&stores::of_runs(&root)?, &id),
            None => Source::history(Path::new(&self.run)),
        };
        let source = source.map_err(mended)?;
        if self.include_private && !self.yes {
            crate::consent::to_include(&source.private().map_err(mended)?)?;
        }
        if !self.include_private && source.has_private_logs() {
            output::to_stderr(
                "note    the logs come from a program that you named, and are left out; --include-private shows and includes them",
            );
        }
        let wanted = EvidenceOptions {
            anomaly: self.anomaly.clone(),
            redaction: self.redact,
            audience: if self.include_private { Audience::Trusted } else { Audience::Public },
        };
        let key = self.sign.as_deref().map(key).transpose()?;
        Ok((source, wanted, key))
    }

    /// The store that holds the run; for a history file the one of `--store`, if it exists.
    pub(super) fn store(&self) -> Result<Option<Store>> {
        let root = self.stored()?.map_or_else(|| self.store.clone(), |(root, _)| root);
        root.is_dir().then(|| stores::there(&root)).transpose()
    }

    /// The file at this path, unless the evidence is made from it.
    pub(super) fn out_file(&self, path: &Path) -> Result<OutFile> {
        // The files of a stored run are safe anyway.
        let history = Some(PathBuf::from(&self.run)).filter(|run| run.is_file());
        OutFile::new(path, &Vec::from_iter(history.into_iter().chain(self.sign.clone())))
    }

    /// The directory of the run, also if its history was named.
    pub(super) fn run_dir(&self) -> Result<Option<RunDir>> {
        Ok(match self.stored()? {
            Some((root, id)) => Some(stores::of_runs(&root)?.run_dir(&id)?),
            None => stores::run_with(Path::new(&self.run)),
        })
    }

    /// The store and the run that the argument means; `None` for a history file.
    fn stored(&self) -> Result<Option<(PathBuf, RunId)>> {
        if let Some(wanted) = self.anomaly.as_deref()
            && let Some(audit) = StoredAudit::named(Path::new(&self.run), &self.store)
        {
            let name = wanted.rsplit_once(':').map_or(wanted, |(name, _case)| name);
            let run = audit.worst_run(Some(name)).ok_or_else(|| {
                usage(format!(
                    "no run of the audit {} shows {name}; `perjury findings` lists what was found",
                    audit.campaign.id
                ))
            })?;
            return Ok(Some((self.store.clone(), run.id().clone())));
        }
        (!Path::new(&self.run).is_file()).then(|| find(&self.run, &self.store)).transpose()
    }
}

/// The secret key in a file.
fn key(path: &Path) -> Result<SecretKey> {
    let text = perjury_platform::text::read(path)
        .map_err(|e| usage(format!("cannot read the key {}: {e}", path.display())))?;
    SecretKey::read(&text, &path.display().to_string()).map_err(mended)
}

/// The store and the run that a directory or a name means.
fn find(run: &str, store: &Path) -> Result<(PathBuf, RunId)> {
    let path = stores::located(Path::new(run), store);
    if !path.is_dir() {
        return Err(usage(format!(
            "there is no {run}: give a run directory, NAME/TIME of a run in {}, or a history file; `perjury run` makes a run",
            store.display()
        )));
    }
    if let Some(id) =
        run.parse::<RunId>().ok().filter(|id| path == store.join(run) && id.time() != "latest")
    {
        return Ok((store.to_owned(), id));
    }
    let real = fs::canonicalize(path).with_context(|| format!("cannot resolve {run}"))?;
    let part = |p: Option<&Path>| p?.file_name()?.to_str().map(str::to_owned);
    let (time, name) = (part(Some(&real)), part(real.parent()));
    let not_a_run = || usage(format!("{run} is not a run directory: give store/<name>/<time>"));
    let (name, time) = name.zip(time).ok_or_else(not_a_run)?;
    let root = real.parent().and_then(Path::parent).ok_or_else(not_a_run)?.to_owned();
    Ok((root, RunId::new(&name, &time).map_err(|e| usage(e.to_string()))?))
}

/// Errors that the user can fix exit with 254, internal ones with 255.
pub(super) fn mended(error: EvidenceError) -> anyhow::Error {
    match error {
        EvidenceError::Pack { .. } | EvidenceError::PageBroken => error.into(),
        other => usage(other.to_string()),
    }
}

/// Says what the recipient will miss, unless the user asked for that.
pub(super) fn note_pseudonyms(made: &Bundle, wanted: &EvidenceOptions, quiet: bool) {
    if !quiet && wanted.redaction.is_none() && !made.manifest.redacted.is_empty() {
        output::to_stderr(&format!(
            "note    your data has pseudonyms ({}); --include-private includes the originals",
            made.manifest.redacted.join(", ")
        ));
    }
}

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    let out = args.out.as_deref().map(|path| args.what.out_file(path)).transpose()?;
    let (source, wanted, key) = args.what.read()?;
    if let Some(tracker) = args.ticket_for {
        let made = bundle(source, &wanted, key.as_ref()).map_err(mended)?;
        let Ticket { title, heading, body } = Ticket::new(tracker, &made);
        let text = format!("{heading}\n\n{body}");
        let ticket = json!({"title": title, "text": text, "attachment": made.file_name});
        return output::write(&ticket.to_string()).map(|()| ExitCode::SUCCESS);
    }
    let ending = args.out.as_ref().and_then(|out| Some(out.extension()?.to_str()?.to_lowercase()));
    if let (Some(out), Some("csv")) = (&out, ending.as_deref()) {
        if key.is_some() {
            return Err(usage("--sign: a CSV file cannot hold a signature"));
        }
        let table = records_csv(source, &wanted).map_err(mended)?;
        out.write(&table)?;
        if let rows @ 1.. = String::from_utf8_lossy(&table).matches(MASKED_VALUE).count() {
            output::to_stderr(&format!("note    in {rows} of the rows, {MASKED_VALUE}"));
        }
        return out.announce().map(|()| ExitCode::SUCCESS);
    }
    let (bytes, name) = if matches!(ending.as_deref(), Some("html" | "htm")) {
        let (html, name) = report_page(source, &wanted, key.as_ref()).map_err(mended)?;
        (html.into_bytes(), name)
    } else {
        let made = bundle(source, &wanted, key.as_ref()).map_err(mended)?;
        if let faults @ 4.. = made.report.coverage.faults_injected
            && made.finding.is_some()
            && made.header.plan["schedule"].is_array()
            && !quiet
        {
            output::to_stderr(&format!(
                "note    this run has {faults} faults; `perjury shrink --rerun` looks for a run with fewer faults"
            ));
        }
        note_pseudonyms(&made, &wanted, quiet);
        (made.bytes, made.file_name)
    };
    let out = out.map_or_else(|| args.what.out_file(Path::new(&name)), Ok)?;
    out.write(&bytes)?;
    out.announce()?;
    if !quiet {
        eprintln!("{} bytes; perjury verify {} checks it", bytes.len(), out.path().display());
    }
    Ok(ExitCode::from(exit::VALID))
}
