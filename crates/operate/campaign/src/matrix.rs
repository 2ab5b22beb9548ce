//! A campaign's plan file: TOML that specifies the runs, and its expansion into resolved plans.
//!
//! The runs are cluster × version × workload × faults × client settings × seeds × repeats. Repeats are outermost, then
//! seeds, so that a campaign that is cancelled half-way has tried every cell.

use crate::audit::AuditPlan;
use crate::nearest;
use crate::search::Searches;
use crate::shrink::ShrinkPlan;
use perjury_run::{Author, ResolveContext, RunPlan, Settings};
use perjury_store::{BadId, FormatVersion, Provenance, Retention, RunId, Store};
use perjury_worker::plan::Workload;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;

/// The most runs that a campaign may have.
pub const RUNS_MAX: usize = 10_000;
/// The most faults in all runs of a campaign together: all plans are held in memory.
const FAULTS_MAX: usize = 1_000_000;
/// The most settings in all runs together, in bytes of JSON: each run has its own copy.
const SETTINGS_BYTES_MAX: usize = 32 << 20;
/// The largest plan file, in bytes.
pub const PLAN_BYTES_MAX: usize = 256 * 1024;

fn too_many_faults() -> PlanError {
    let message = format!("its runs have more than {FAULTS_MAX} faults together");
    PlanError::new("run", message, "give a shorter time_limit, or split the campaign")
}

fn json_bytes(value: &impl Serialize) -> usize {
    serde_json::to_vec(value).map_or(0, |json| json.len())
}

/// Refuses this many runs with settings of this size each, if their total is too large.
fn settings_fit(bytes: usize, runs: usize) -> Result<(), PlanError> {
    if bytes.saturating_mul(runs) <= SETTINGS_BYTES_MAX {
        return Ok(());
    }
    let mib = SETTINGS_BYTES_MAX >> 20;
    let message = format!("its runs have more than {mib} MiB of settings together");
    Err(PlanError::new("run", message, "give fewer settings, or split the campaign"))
}

/// The seeds: a list, or a count and a first value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Seeds {
    /// A list of seeds.
    List(Vec<u64>),
    /// `count` consecutive seeds, starting at `from`.
    Range {
        /// The first seed.
        from: u64,
        /// The number of seeds.
        count: u64,
    },
}

impl Default for Seeds {
    fn default() -> Seeds {
        Seeds::List(vec![1])
    }
}

impl Seeds {
    /// As many consecutive seeds, from a random one on.
    #[must_use]
    pub fn renewed(&self) -> Seeds {
        Seeds::Range { from: rand::random::<u32>().into(), count: self.all().len() as u64 }
    }

    pub(crate) fn all(&self) -> Vec<u64> {
        match self {
            Seeds::List(list) => list.clone(),
            // Bounded before anything is made of it: a range can name more numbers than fit into memory.
            Seeds::Range { from, count } => {
                let count = (*count).min(RUNS_MAX as u64 + 1);
                (0..count).map(|n| from.wrapping_add(n)).collect()
            }
        }
    }
}

/// The settings that vary between runs. An omitted axis does not vary.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Matrix {
    /// Clusters, each as settings.
    pub cluster: Vec<Settings>,
    /// Versions of the cluster.
    pub version: Vec<String>,
    /// Workloads.
    #[schemars(with = "Vec<String>")]
    pub workload: Vec<Workload>,
    /// Sets of faults, each as settings.
    pub faults: Vec<Settings>,
    /// Sets of client settings.
    pub client: Vec<Settings>,
}

/// A plan file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CampaignPlan {
    /// The version of this file's format [default: 1]. A release refuses a version that it does not know.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Option<u32>")]
    pub format: FormatVersion<1>,
    /// The campaign's name: letters, digits, dots, underscores and dashes. Runs are named after it.
    pub name: String,
    /// A description of its purpose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The label of the build that is tested [default: its version, the digest of its image or the hash of its program].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build: Option<String>,
    /// Whether to begin by replaying a stored example of each earlier finding, to see which are fixed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub verify_fixes: bool,
    /// The seeds; every cell of the matrix is run with each.
    #[serde(default)]
    pub seeds: Seeds,
    /// How often each cell is run with each seed. Repeats differ only by chance.
    #[serde(default = "one")]
    pub repeats: u32,
    /// Whether to repeat a run that was interrupted by a crash or a restart of the server.
    #[serde(default)]
    pub rerun_interrupted: bool,
    /// Which of its runs the server keeps. Overrides the server's own retention rules. A run is deleted only if no rule keeps it.
    /// These rules delete no run with a violation, and none that Perjury always keeps. An empty table keeps all runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep: Option<Retention>,
    /// The settings of every run.
    #[serde(default)]
    pub run: Settings,
    /// The settings that vary between runs.
    #[serde(default)]
    pub matrix: Matrix,
    /// Makes the campaign an audit: it chooses workloads and faults for the cluster of `[run]` itself, beginning with the first seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit: Option<AuditPlan>,
    /// A run, `<name>/<time>`, whose plan is repeated exactly. If it is set, only `name`, `repeats` and `[shrink]` apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<String>,
    /// Repeats the run of `replay` with less and less, as `perjury shrink --rerun` does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shrink: Option<ShrinkPlan>,
}

fn one() -> u32 {
    1
}

/// An error in a plan file, with its location.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "PlanProblem")]
pub struct PlanError {
    /// The field, such as `matrix.client[1]`; empty for the whole file.
    pub path: String,
    /// The line, from 1, where it is known.
    pub line: Option<usize>,
    /// What is wrong.
    pub message: String,
    /// What to do.
    pub hint: String,
}

impl std::fmt::Display for PlanError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if let Some(line) = self.line {
            write!(f, "line {line}: ")?;
        }
        if !self.path.is_empty() {
            write!(f, "{}: ", self.path)?;
        }
        f.write_str(self.message.trim_end())?;
        if self.hint.is_empty() { Ok(()) } else { write!(f, " ({})", self.hint) }
    }
}

impl std::error::Error for PlanError {}

impl PlanError {
    fn new(path: &str, message: impl Into<String>, hint: &str) -> PlanError {
        let message = nearest::shortened(message.into());
        PlanError { path: path.into(), line: None, message, hint: hint.into() }
    }
}

/// One run of a campaign, ready to be started.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Resolved {
    /// The run's name.
    pub name: String,
    /// The cell of the matrix, the seed and the repeat, for display.
    pub summary: String,
    /// Its seed.
    pub seed: u64,
    /// Its plan.
    pub plan: RunPlan,
    /// The search that begins with it, and chooses the runs after it.
    #[serde(skip)]
    pub search: Searches,
}

impl Resolved {
    pub(crate) fn new(summary: String, plan: RunPlan) -> Resolved {
        let (name, seed) = (plan.name.clone(), plan.worker.seed);
        Resolved { name, summary, seed, plan, search: Searches::default() }
    }
}

/// Returns the plan of an earlier run for [`CampaignPlan::replay`], or an error message if there is none.
pub type PlanLookup<'a> = &'a dyn Fn(&str) -> Result<Value, String>;

/// The JSON Schema of a plan file.
pub fn plan_schema() -> Value {
    schemars::schema_for!(CampaignPlan).to_value()
}

/// Reads a plan file.
///
/// # Errors
/// What is wrong, with its line.
pub fn parse(text: &str) -> Result<CampaignPlan, PlanError> {
    if text.len() > PLAN_BYTES_MAX {
        let message = format!("the plan has {} bytes; the limit is {PLAN_BYTES_MAX}", text.len());
        return Err(PlanError::new("", message, "split the campaign"));
    }
    if let Some(at) = text.lines().position(|line| line.contains(perjury_privacy::LEFT_OUT)) {
        let message = "a private value was left out of this copy of the plan";
        return Err(PlanError {
            line: Some(at + 1),
            ..PlanError::new("", message, "write it again")
        });
    }
    toml::from_str(text).map_err(|e| {
        let line = e.span().map(|span| {
            let before = text.get(..span.start).unwrap_or(text);
            before.bytes().filter(|b| *b == b'\n').count() + 1
        });
        let hint = "perjury campaign schema prints the fields of a plan";
        PlanError { line, ..PlanError::new("", e.message(), hint) }
    })
}

/// Reads a plan file and expands it, if the author in `asked` may request its runs. A `name` that is not blank replaces the
/// plan's own; a run that is replayed is looked up in the store.
///
/// # Errors
/// Everything that is invalid or not allowed, at most 20 errors.
pub fn resolve(
    text: &str,
    name: Option<&str>,
    asked: ResolveContext<'_>,
    store: &Store,
) -> Result<(CampaignPlan, Vec<Resolved>), Vec<PlanError>> {
    let mut plan = parse(text).map_err(|e| vec![e])?;
    if let Some(name) = name.filter(|name| !name.trim().is_empty()) {
        name.clone_into(&mut plan.name);
    }
    let runs = runs_of(&plan, asked, store)?;
    Ok((plan, runs))
}

/// As [`resolve`], for a plan that has been read.
///
/// # Errors
/// Everything that is invalid or not allowed, at most 20 errors.
pub fn runs_of(
    plan: &CampaignPlan,
    asked: ResolveContext<'_>,
    store: &Store,
) -> Result<Vec<Resolved>, Vec<PlanError>> {
    let dir = |id: &str| {
        let id: RunId = id.parse().map_err(|e: BadId| e.to_string())?;
        store.run_dir(&id).map_err(|e| e.to_string())
    };
    let mut runs = plan.expand(asked, &|id| {
        let found = dir(id)?.plan().map_err(|e| e.to_string())?;
        found.ok_or_else(|| format!("the run {id} has no plan.json"))
    })?;
    if let Some(shrink) = &plan.shrink {
        let first = match (&plan.replay, &runs[..]) {
            (Some(id), [whole]) => dir(id).and_then(|dir| shrink.begin(&dir, &whole.plan)),
            _ => Err("it needs a run in replay, and takes no repeats".to_owned()),
        };
        runs = vec![first.map_err(|why| vec![PlanError::new("shrink", why, "")])?];
    }
    Ok(runs)
}

impl CampaignPlan {
    /// All runs, in execution order, if the author in `asked` may request them.
    ///
    /// # Errors
    /// Everything that is invalid or not allowed, at most 20 errors.
    pub fn expand(
        &self,
        asked: ResolveContext<'_>,
        earlier: PlanLookup<'_>,
    ) -> Result<Vec<Resolved>, Vec<PlanError>> {
        let mut errors = self.basics();
        if !errors.is_empty() {
            return Err(errors);
        }
        if let Some(id) = &self.replay {
            return self.replayed(id, asked, earlier).map_err(|e| vec![e]);
        }
        let (axes, seeds) = (self.axes(), self.seeds.all());
        if let Some(audit) = &self.audit {
            let first = match seeds[..] {
                [seed] if self.repeats == 1 && axes.iter().all(Vec::is_empty) => {
                    audit.begin(&self.name, &self.run, seed, asked)
                }
                _ => Err("an audit has one seed, and neither a matrix nor repeats".to_owned()),
            };
            return first.map_err(|why| vec![PlanError::new("audit", why, "")]);
        }
        self.fits(&axes, seeds.len()).map_err(|e| vec![e])?;
        let cells = self.cells(&axes);
        let total = [cells.len(), seeds.len(), self.repeats as usize]
            .into_iter()
            .try_fold(1usize, usize::checked_mul)
            .filter(|n| *n <= RUNS_MAX);
        if total.is_none() {
            let message = format!(
                "{} cells × {} seeds × {} repeats are more than {RUNS_MAX} runs",
                cells.len(),
                seeds.len(),
                self.repeats
            );
            return Err(vec![PlanError::new(
                "matrix",
                message,
                "vary less, or split the campaign",
            )]);
        }
        let (mut runs, mut faults) = (Vec::new(), 0);
        for repeat in 1..=self.repeats {
            for &seed in &seeds {
                for cell in &cells {
                    match self.resolved(cell, (seed, repeat), asked) {
                        Ok(run) => {
                            faults += run.plan.worker.schedule.len();
                            if faults > FAULTS_MAX {
                                return Err(vec![too_many_faults()]);
                            }
                            runs.push(run);
                        }
                        Err(error) if errors.len() < 20 && !errors.contains(&error) => {
                            errors.push(error)
                        }
                        Err(_) => {}
                    }
                }
                if !errors.is_empty() {
                    return Err(errors);
                }
            }
        }
        Ok(runs)
    }

    fn basics(&self) -> Vec<PlanError> {
        let mut errors = Vec::new();
        if let Err(e) = perjury_store::RunId::new(&self.name, "t") {
            errors.push(PlanError::new("name", e.to_string(), "choose another name"));
        } else if self.name.len() > 80 {
            errors.push(PlanError::new(
                "name",
                "the name is longer than 80 characters",
                "shorten it",
            ));
        }
        if let Some(Err(why)) = self.build.as_deref().map(Provenance::label) {
            errors.push(PlanError::new("build", why.to_string(), ""));
        }
        if self.repeats == 0 {
            errors.push(PlanError::new("repeats", "repeats must be at least 1", "give 1 or more"));
        }
        if self.replay.is_none() && self.seeds.all().is_empty() {
            errors.push(PlanError::new("seeds", "the plan has no seeds", "give one or more"));
        }
        errors
    }

    fn replayed(
        &self,
        id: &str,
        asked: ResolveContext<'_>,
        earlier: PlanLookup<'_>,
    ) -> Result<Vec<Resolved>, PlanError> {
        let wrong = |message: String| {
            PlanError::new("replay", message, "name a run of the store that has a plan.json")
        };
        let plan = earlier(id).map_err(wrong)?;
        let mut plan: RunPlan = serde_json::from_value(plan)
            .map_err(|e| wrong(format!("the plan.json of {id} is not readable: {e}")))?;
        plan.name.clone_from(&self.name);
        plan.provenance.replay_of = Some(id.to_owned());
        plan.validate().map_err(wrong)?;
        if asked.author == Author::Network {
            asked.clusters.admit(&plan, &BTreeSet::new()).map_err(wrong)?;
        }
        let again = |n: u32| {
            Resolved::new(format!("replay of {id} ({n} of {})", self.repeats), plan.clone())
        };
        if self.repeats as usize > RUNS_MAX {
            return Err(wrong(format!("{} repeats are more than {RUNS_MAX} runs", self.repeats)));
        }
        if plan.worker.schedule.len().saturating_mul(self.repeats as usize) > FAULTS_MAX {
            return Err(too_many_faults());
        }
        let mut settings = plan.clone();
        settings.worker.schedule.clear();
        settings_fit(json_bytes(&settings), self.repeats as usize)?;
        Ok((1..=self.repeats).map(again).collect())
    }

    /// What the matrix varies.
    fn axes(&self) -> [Vec<Settings>; 5] {
        let m = &self.matrix;
        let of_version =
            |v: &String| Settings { cluster_version: Some(v.clone()), ..Settings::default() };
        let of_workload = |w: &Workload| Settings { workload: Some(*w), ..Settings::default() };
        [
            m.cluster.clone(),
            m.version.iter().map(of_version).collect(),
            m.workload.iter().map(of_workload).collect(),
            m.faults.clone(),
            m.client.clone(),
        ]
    }

    /// Whether the settings of all runs fit into memory, before any is copied.
    fn fits(&self, axes: &[Vec<Settings>], seeds: usize) -> Result<(), PlanError> {
        let none = json_bytes(&Settings::default());
        let said = |settings: &Settings| json_bytes(settings).saturating_sub(none);
        let varied: usize = axes.iter().filter_map(|axis| axis.iter().map(said).max()).sum();
        let factors =
            axes.iter().map(|axis| axis.len().max(1)).chain([seeds, self.repeats as usize]);
        let runs = factors.fold(1, usize::saturating_mul);
        settings_fit(said(&self.run) + varied, runs.min(RUNS_MAX))
    }

    /// The product of all axes. A label is what distinguishes the cell.
    fn cells(&self, axes: &[Vec<Settings>]) -> Vec<(String, Settings)> {
        let mut cells = vec![(String::new(), self.run.clone())];
        for axis in axes.iter().filter(|a| !a.is_empty()) {
            let mut next = Vec::new();
            let labels = labels(axis);
            for (label, settings) in &cells {
                for (entry, part) in axis.iter().zip(&labels) {
                    // Stops one beyond the bound, which `expand` then names.
                    if next.len() > RUNS_MAX {
                        break;
                    }
                    let parts = [label.as_str(), part].into_iter().filter(|p| !p.is_empty());
                    next.push((parts.collect::<Vec<_>>().join("-"), settings.with(entry)));
                }
            }
            cells = next;
        }
        cells
    }

    fn resolved(
        &self,
        (label, settings): &(String, Settings),
        (seed, repeat): (u64, u32),
        asked: ResolveContext<'_>,
    ) -> Result<Resolved, PlanError> {
        let mut name = self.name.clone();
        if !label.is_empty() {
            name = format!("{name}-{label}");
        }
        name.truncate(150);
        let plan = settings.resolve(Some(&name), seed, asked).map_err(|message| {
            let cell =
                if label.is_empty() { "run".to_owned() } else { format!("matrix ({label})") };
            PlanError::new(&cell, message, "")
        })?;
        let mut summary = format!("{} {}", plan.cluster.driver, plan.worker.workload.as_str());
        if !label.is_empty() {
            summary = format!("{summary} · {label}");
        }
        summary = format!("{summary} · seed {seed}");
        if self.repeats > 1 {
            summary = format!("{summary} · repeat {repeat}");
        }
        Ok(Resolved { name, summary, seed, plan, search: Searches::default() })
    }
}

/// The part of a run's summary that says neither seed nor repeat.
pub(crate) fn setting_of(summary: &str) -> &str {
    let ends = [" · seed ", " ("].into_iter().filter_map(|end| summary.find(end));
    ends.min().map_or(summary, |at| &summary[..at])
}

/// What the entries of an axis are called: each by itself, and by its place too where another is called the same.
fn labels(axis: &[Settings]) -> Vec<String> {
    if axis.len() < 2 {
        return vec![String::new(); axis.len()];
    }
    let labels: Vec<String> = axis.iter().enumerate().map(|(at, s)| describe(s, at)).collect();
    let is_unique = |label: &String| labels.iter().filter(|l| *l == label).count() == 1;
    let listed = labels.iter().enumerate();
    listed.map(|(at, l)| if is_unique(l) { l.clone() } else { format!("{l}-{}", at + 1) }).collect()
}

/// What an entry is called in names: its label, else its content, else its place.
fn describe(entry: &Settings, at: usize) -> String {
    let lists = [&entry.bugs, &entry.nemesis].into_iter().flatten().map(|list| list.join("+"));
    let acks = entry.acks.map(|a| format!("acks-{a}"));
    let workload = entry.workload.map(|w| w.as_str().to_owned());
    let singles = [&entry.cluster, &entry.cluster_version, &workload, &acks].into_iter().flatten();
    let content: Vec<String> = singles.cloned().chain(lists).filter(|p| !p.is_empty()).collect();
    let text = match &entry.label {
        Some(label) => label.clone(),
        None if content.is_empty() => format!("{}", at + 1),
        None => content.join("-"),
    };
    let plain = |c: char| if c.is_ascii_alphanumeric() || "._".contains(c) { c } else { '-' };
    text.chars().take(60).map(plain).collect()
}
