//! A source prepared for sharing: without secrets, filtered, checked, and reduced to what an anomaly needs.
//! Everything in a bundle comes from here, so no original data can leak.

use crate::CheckArguments;
use crate::error::EvidenceError;
use crate::hash::sha256;
use crate::originals::{Originals, without_traces};
use crate::public::{NAMELESS, public_id, same_as};
use crate::shrunk::{Shrunk, shrunk};
use crate::source::{Source, native};
use chrono::{DateTime, TimeDelta, Utc};
use perjury_checker::Report;
use perjury_checker::finding::Finding;
use perjury_checker::report::Anomaly;
use perjury_history::{History, jsonl};
use perjury_privacy::{Audience, Filter, Redaction};
use perjury_render::inert;
use perjury_report::harm;
use perjury_secrets::Secrets;
use perjury_store::{LogLine, LogQuery, RunDir, RunFinding, read_logs};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::borrow::Cow;
use std::path::Path;

/// How much of the nodes' logs is taken before and after each event of an anomaly, in nanoseconds.
const AROUND_NS: i64 = 2_000_000_000;
/// How many lines of logs a bundle holds at most.
const LINES_MAX: usize = 20_000;
/// How many windows of logs are cut out.
const WINDOWS_MAX: usize = 64;
/// A larger file of a node is no configuration.
const CONFIG_BYTES_MAX: u64 = 256 << 10;
/// How many files of nodes a bundle holds at most.
const CONFIGS_MAX: usize = 100;

/// What a bundle shows, and how.
#[derive(Debug, Clone, Default)]
pub struct EvidenceOptions {
    /// The finding or the anomaly to show, by name; `lost-write:2` is its second case. The worst one when absent.
    pub anomaly: Option<String>,
    /// What gets pseudonyms even if Perjury generated it, or the audience may see it.
    pub redaction: Redaction,
    /// Who reads it. [`Source::private`] shows what only a trusted reader gets.
    pub audience: Audience,
}

/// The anomaly that a bundle is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Focus {
    pub(crate) anomaly: String,
    /// Which of the listed cases, from 0.
    pub(crate) example: usize,
}

/// A line that a node printed, with its time on the history's axis.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Line {
    #[serde(flatten)]
    pub(crate) line: LogLine,
    /// Nanoseconds since the start of the run.
    pub(crate) t: Option<i64>,
}

/// What goes into a bundle.
#[derive(Debug)]
pub(crate) struct Prepared {
    pub(crate) id: String,
    pub(crate) text: Vec<u8>,
    pub(crate) history: History,
    pub(crate) report: Report,
    pub(crate) judged: CheckArguments,
    pub(crate) summary: Value,
    pub(crate) plan: Value,
    pub(crate) header: Value,
    pub(crate) nodes: Vec<String>,
    /// Of which kinds it has pseudonyms.
    pub(crate) redaction: Redaction,
    /// Whether its tickets could be passed on by a reader who takes them for filtered.
    pub(crate) withholds_tickets: bool,
    /// The signature by which the store knows the finding that its ticket tells.
    pub(crate) signature: Option<String>,
    /// What is left out as private.
    pub(crate) filter: Filter,
    pub(crate) focus: Option<Focus>,
    pub(crate) shrunk: Option<Shrunk>,
    pub(crate) lines: Vec<Line>,
    /// Configurations of nodes: path and content.
    pub(crate) configs: Vec<(String, Vec<u8>)>,
    /// The segments and the capture of its finding.
    pub(crate) originals: Originals,
}

impl Prepared {
    pub(crate) fn new(source: Source, wanted: &EvidenceOptions) -> Result<Prepared, EvidenceError> {
        let Source { id, mut text, mut history, mut summary, mut plan, judged, dir } = source;
        let mut report = judged.check(&history);
        let (header, redaction) = (json!(history.header), possible(wanted, &report)?);
        let filter = Filter::new(&header, &plan, wanted.audience, redaction);
        let filter = filter.with_rows(&history, &report.model);
        let public = Filter::of(&header, &plan);
        let withholds_tickets =
            wanted.audience == Audience::Team && (public.needs_rows() || public.replaced().hosts);
        // Before their values are left out of the plan, since logs may repeat them.
        let mut secrets = Secrets::new();
        secrets.learn(&json!([header, plan]));
        let focus = focus(&id, &report, wanted.anomaly.as_deref())?;
        let finding = focus.as_ref().and_then(|one| one.finding(&report));
        let signature = crate::ticket::told(&report, finding.map(|one| one.signature.as_str()));
        let originals = Originals::of(dir.as_ref(), finding, redaction, &filter)?;
        let is_traceless =
            originals.files.is_empty() && (finding.is_some_and(is_cited) || !redaction.is_none());
        let plain = is_traceless.then(|| without_traces(&history)).flatten();
        let filtered = filter.history(plain.as_ref().unwrap_or(&history));
        if let Some(filtered) = filtered.or(plain) {
            (text, history) = native(filtered, Path::new(&id))?;
            report = same_as(&report, judged.check(&history), "the private data")?;
        }
        let focus = focus.filter(|one| report.anomalies.contains_key(&one.anomaly));
        let id = shown_id(&filter, id, dir.as_ref(), &text);
        filter.plan(&mut plan);
        filter_summary(&filter, &mut summary, &id);
        let dir = dir.filter(|_| !filter.withholds_logs());
        let mut lines = logged(dir.as_ref(), &history, &report, focus.as_ref())?;
        let configs = dir.as_ref().map(|dir| configs(dir, &filter)).unwrap_or_default();
        clean_lines(&mut lines, &filter, &mut secrets, &configs);
        if let Some(clean) = secretless(&secrets, &text) {
            let options = jsonl::ReadOptions::default();
            history = jsonl::read(clean.as_slice(), "the cleaned history", &options)?;
            (text, report) = (clean, same_as(&report, judged.check(&history), "the secrets")?);
        }
        let mut header = json!(history.header);
        [&mut plan, &mut header, &mut summary].into_iter().for_each(|one| secrets.json(one));
        Ok(Prepared {
            configs: configs.into_iter().map(|(p, c)| (p, clean_config(&secrets, &c))).collect(),
            nodes: dir.map(|dir| dir.nodes()).unwrap_or_default(),
            redaction: filter.replaced(),
            summary: judge_summary(&summary, &report),
            shrunk: focus.as_ref().and_then(|f| shrunk(&history, &report, f, &judged.options())),
            withholds_tickets,
            signature,
            lines,
            filter,
            originals,
            id,
            text,
            history,
            report,
            judged,
            plan,
            header,
            focus,
        })
    }
}

/// What can be redacted of that which is asked for.
fn possible(wanted: &EvidenceOptions, report: &Report) -> Result<Redaction, EvidenceError> {
    let asked = wanted.redaction;
    if report.is_of_application() && wanted.audience != Audience::Public && asked.keys {
        return Err(EvidenceError::NotRedactable);
    }
    // These records are Perjury's own, and the check depends on their numbers and sizes.
    let are_generated = report.is_of_application() || report.is_of_sequences();
    Ok(Redaction { values: asked.values && !are_generated, ..asked })
}

/// Whether the ticket would cite segments or requests. A copy of a run has those rows without the files.
fn is_cited(finding: &Finding) -> bool {
    finding.captured || !finding.segments.is_empty()
}

/// How the evidence calls its run or its file. `text` is the filtered history.
fn shown_id(filter: &Filter, id: String, dir: Option<&RunDir>, text: &[u8]) -> String {
    match dir {
        Some(dir) => public_id(filter, dir.id().name(), dir.id().time()),
        None if filter.shows_name(&id, true) => id,
        None => format!("{NAMELESS}-{}", &sha256(&[text])[..8]),
    }
}

fn filter_summary(filter: &Filter, summary: &mut Value, id: &str) {
    filter.json(summary);
    let (name, time) = id.split_once('/').unwrap_or((id, ""));
    for (field, shown) in [("id", id), ("name", name), ("time", time)] {
        summary[field] = shown.into();
    }
}

/// Logs may repeat the secrets of the nodes' configurations.
fn clean_lines(
    lines: &mut [Line],
    filter: &Filter,
    secrets: &mut Secrets,
    configs: &[(String, Vec<u8>)],
) {
    let parsed = configs.iter().filter_map(|(_, c)| serde_json::from_slice::<Value>(c).ok());
    parsed.for_each(|settings| secrets.learn(&settings));
    for Line { line, .. } in lines {
        line.text = filter.log_line(&secrets.text(&line.text)).into();
    }
}

/// The anomaly that evidence is about unless another one is asked for.
pub(crate) fn worst(report: &Report) -> Option<&str> {
    let all = report.worst().into_iter().chain(report.by_severity());
    all.filter(|(_, anomaly)| !is_harmless(anomaly)).map(|(name, _)| name).next()
}

impl Focus {
    /// The finding of its case.
    pub(crate) fn finding<'r>(&self, report: &'r Report) -> Option<&'r Finding> {
        let example = report.anomalies.get(&self.anomaly)?.examples.get(self.example);
        report.findings.iter().find(|one| {
            one.is_about(&self.anomaly) && example.is_none_or(|example| harm::belongs(example, one))
        })
    }
}

/// The finding or the anomaly that is asked for, or the worst one that is there.
fn focus(id: &str, report: &Report, wanted: Option<&str>) -> Result<Option<Focus>, EvidenceError> {
    let Some(wanted) = wanted else {
        return Ok(worst(report).map(|name| Focus { anomaly: name.to_owned(), example: 0 }));
    };
    if let Some(finding) = report.findings.iter().find(|one| one.signature == wanted) {
        let mut examples =
            report.anomalies.get(&finding.anomaly).into_iter().flat_map(|one| &one.examples);
        let example = examples.position(|one| harm::belongs(one, finding)).unwrap_or(0);
        return Ok(Some(Focus { anomaly: finding.anomaly.clone(), example }));
    }
    let (name, example) = match wanted.rsplit_once(':') {
        Some((name, n)) => (name, n.parse::<usize>().ok().and_then(|n| n.checked_sub(1))),
        None => (wanted, Some(0)),
    };
    let known = report
        .anomalies
        .get(name)
        .filter(|a| example.is_some_and(|example| example == 0 || example < a.examples.len()));
    match (known, example) {
        (Some(_), Some(example)) => Ok(Some(Focus { anomaly: name.to_owned(), example })),
        _ => Err(EvidenceError::NoSuchAnomaly {
            run: id.to_owned(),
            anomaly: wanted.to_owned(),
            found: report.anomalies.keys().cloned().collect(),
        }),
    }
}

/// The time from the fault to the last event of the cause of this anomaly, and a little more.
fn span_of_cause(report: &Report, focus: Option<&Focus>) -> Option<(i64, i64)> {
    let chain = &focus?.finding(report)?.chain;
    // What a client read much later is no part of the cause.
    let times = || chain.iter().filter(|link| link.process.is_none()).filter_map(|link| link.time);
    Some((times().min()?.saturating_sub(AROUND_NS), times().max()?.saturating_add(AROUND_NS)))
}

/// The span of the cause. Without one, windows around the events of the anomaly or else around the faults; merged and in order.
pub(crate) fn windows(
    history: &History,
    report: &Report,
    focus: Option<&Focus>,
) -> Vec<(i64, i64)> {
    if let Some(span) = span_of_cause(report, focus) {
        return vec![span];
    }
    let examples = focus.and_then(|f| report.anomalies.get(&f.anomaly)).map(|a| &a.examples);
    let mut times: Vec<i64> = match (examples, focus) {
        (Some(examples), Some(focus)) => {
            let first = examples.get(focus.example).into_iter();
            let events = first.chain(examples).flat_map(|e| e.ops.iter());
            let rows = events.filter_map(|i| usize::try_from(*i).ok());
            rows.filter(|i| *i < history.len()).filter_map(|i| history.time(i)).collect()
        }
        _ => report.availability.faults.iter().filter_map(|f| f.start).collect(),
    };
    times.truncate(WINDOWS_MAX);
    times.sort_unstable();
    let mut windows: Vec<(i64, i64)> = Vec::new();
    for t in times {
        let (from, to) = (t.saturating_sub(AROUND_NS), t.saturating_add(AROUND_NS));
        match windows.last_mut() {
            Some(last) if from <= last.1 => last.1 = to,
            _ => windows.push((from, to)),
        }
    }
    windows
}

/// All lines of the nodes, or those around the anomaly if they are too many.
fn logged(
    dir: Option<&RunDir>,
    history: &History,
    report: &Report,
    focus: Option<&Focus>,
) -> Result<Vec<Line>, EvidenceError> {
    let Some(dir) = dir else { return Ok(Vec::new()) };
    match whole_output(dir, history)? {
        all if all.len() < LINES_MAX || report.is_of_application() => Ok(all),
        _ => lines(dir, history, &windows(history, report, focus)),
    }
}

/// All that was printed. An application's trials overlap, so no window of time belongs to one of them.
pub(crate) fn whole_output(dir: &RunDir, history: &History) -> Result<Vec<Line>, EvidenceError> {
    let last = (0..history.len()).rev().find_map(|row| history.time(row)).unwrap_or_default();
    lines(dir, history, &[(0, last.saturating_add(AROUND_NS))])
}

/// The nodes' lines within the windows.
fn lines(
    dir: &RunDir,
    history: &History,
    windows: &[(i64, i64)],
) -> Result<Vec<Line>, EvidenceError> {
    let started = history.header.started.as_deref();
    let Some(started) = started.and_then(|s| DateTime::parse_from_rfc3339(s).ok()) else {
        return Ok(Vec::new());
    };
    let started = started.with_timezone(&Utc);
    let mut lines = Vec::new();
    for (from, to) in windows {
        let at = |ns: i64| Some(started + TimeDelta::nanoseconds(ns));
        let limit = LINES_MAX - lines.len();
        let query = LogQuery { node: None, from: at(*from), to: at(*to), limit };
        let found = read_logs(dir, &query)?.into_iter();
        let t = |line: &LogLine| (line.at? - started).num_nanoseconds();
        lines.extend(found.map(|line| Line { t: t(&line), line }));
    }
    Ok(lines)
}

/// The files in the nodes' directories other than their logs: their configurations.
fn configs(dir: &RunDir, filter: &Filter) -> Vec<(String, Vec<u8>)> {
    let files = dir.files().into_iter().filter(|f| {
        let log = f.path.ends_with(".log");
        f.path.starts_with("nodes/") && !log && f.bytes <= CONFIG_BYTES_MAX
    });
    let read = files.filter_map(|f| {
        let path = dir.file(&f.path).ok().flatten()?;
        let content = std::fs::read(path).ok()?;
        Some((f.path, filter.configuration(&String::from_utf8_lossy(&content)).into_bytes()))
    });
    read.take(CONFIGS_MAX).collect()
}

/// The history's text without secrets; `None` when it holds none.
fn secretless(secrets: &Secrets, text: &[u8]) -> Option<Vec<u8>> {
    let whole = String::from_utf8_lossy(text);
    let first = whole.lines().next().unwrap_or_default();
    // Most histories hold none, which shows soonest in one piece.
    if header_line(secrets, first).is_none() && matches!(secrets.text(&whole), Cow::Borrowed(_)) {
        return None;
    }
    let mut out: Vec<u8> = Vec::new();
    let mut changed = false;
    for (n, line) in whole.split_inclusive('\n').enumerate() {
        let clean = if n == 0 { header_line(secrets, line) } else { None };
        let clean = clean.map_or_else(|| secrets.text(line), Cow::Owned);
        changed |= *clean != *line;
        out.extend_from_slice(clean.as_bytes());
    }
    changed.then_some(out)
}

/// The header without secrets; `None` when it is not JSON or holds none.
fn header_line(secrets: &Secrets, line: &str) -> Option<String> {
    let before: Value = serde_json::from_str(line).ok()?;
    let mut after = before.clone();
    secrets.json(&mut after);
    (after != before).then(|| format!("{after}\n"))
}

/// The line of the list of runs. Only what describes the run itself is taken from the stored one: the rest quotes the stored
/// report, which is not redacted.
pub(crate) fn judge_summary(stored: &Value, report: &Report) -> Value {
    const OF_THE_RUN: [&str; 14] = [
        "id",
        "name",
        "time",
        "status",
        "workload",
        "nemesis",
        "seed",
        "cluster",
        "cluster_name",
        "cluster_address",
        "bugs",
        "started",
        "finished",
        "problem",
    ];
    let own = OF_THE_RUN.into_iter().map(|name| (name.to_owned(), stored[name].clone()));
    let mut summary = Value::Object(own.collect());
    let counts = |harmless: bool| {
        let all = report.anomalies.iter().filter(|(_, a)| is_harmless(a) == harmless);
        Value::Object(all.map(|(name, a)| (name.clone(), a.count.into())).collect())
    };
    let findings = Vec::<RunFinding>::deserialize(json!(report.findings)).unwrap_or_default();
    summary["verdict"] = report.verdict.as_str().into();
    summary["verdict_in_words"] = report.verdict_in_words().into();
    summary["reasons"] = report.reasons.clone().into();
    summary["operations"] = report.operations.into();
    summary["anomalies"] = counts(false);
    summary["observations"] = counts(true);
    summary["violations"] = report.anomalies.values().map(|a| a.violations).sum::<u64>().into();
    summary["findings"] = json!(findings);
    summary["headline"] = report.headline.clone().into();
    summary["answer"] = json!(report.answer);
    summary["ledger"] = json!(report.ledger.as_ref().map(|ledger| ledger.fates));
    summary
}

fn is_harmless(anomaly: &Anomaly) -> bool {
    anomaly.harmless && anomaly.violations == 0
}

fn clean_config(secrets: &Secrets, content: &[u8]) -> Vec<u8> {
    if let Ok(mut value) = serde_json::from_slice::<Value>(content) {
        secrets.json(&mut value);
        return inert(&format!("{value:#}\n")).into_bytes();
    }
    let text = String::from_utf8_lossy(content);
    let lines: Vec<String> = text.lines().map(|line| property(secrets, line)).collect();
    inert(&lines.join("\n")).into_bytes()
}

/// A line of a properties file, whose value is removed when its name is a secret's.
fn property(secrets: &Secrets, line: &str) -> String {
    match line.split_once('=') {
        Some((name, value))
            if perjury_secrets::is_secret_name(name.trim()) && !value.is_empty() =>
        {
            format!("{name}={}", perjury_secrets::REMOVED)
        }
        _ => secrets.text(line).into(),
    }
}
