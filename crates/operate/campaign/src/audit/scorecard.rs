//! The result of an audit: one row for each promise.

use super::Audit;
use super::breach::{Breach, Repetition};
use super::outcome::{Outcome, faults_of};
use super::progress::Progress;
use super::settings::{VARIABLES, Variable};
use super::strike::Strike;
use super::threats::Threat;
use crate::campaign::Campaign;
use perjury_checker::Verdict;
use perjury_checker::ledger::Tone;
use perjury_privacy::{Audience, Filter};
use perjury_report::recorded_driver::{RecordedDriver, Title};
use perjury_report::words::{capital, counted, list, list_some};
use perjury_run::promises::Promise;
use perjury_worker::plan::Inherited;
use perjury_worker::plan::Workload;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The name and version of a scorecard's schema.
pub const SCORECARD_SCHEMA: &str = "perjury.scorecard/1";

/// What an audit has shown so far.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Scorecard {
    /// Always `perjury.scorecard/1`.
    pub schema: String,
    /// The audit's campaign.
    pub id: String,
    /// The cluster, its version and its size.
    pub cluster: String,
    /// The client library and its version, if the audit is of one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// The settings that promises depend on.
    pub settings: String,
    /// The seed of its first run.
    pub seed: u64,
    /// Invalid if a promise was broken, else unknown if one was not tested or none was kept.
    pub verdict: Verdict,
    /// The same if violations that match published bugs are accepted.
    pub verdict_without_published: Verdict,
    /// How worried the reader should be.
    pub tone: Tone,
    /// Whether the cluster can be trusted, and with what, in one or two sentences.
    pub answer: String,
    /// How long its finished runs took, in milliseconds.
    pub spent_ms: u64,
    /// How long it was to take.
    pub time_limit_ms: u64,
    /// All runs together that were conclusive or found a violation.
    pub effort: Effort,
    /// The witnessed faults of those runs by kind.
    pub faults: BTreeMap<String, u64>,
    /// How many different combinations of state, event and fault those were.
    pub combinations: u64,
    /// One for each promise.
    pub rows: Vec<Row>,
    /// The first violation of each kind, in the order in which they were found. Several may break one promise.
    pub findings: Vec<Breach>,
    /// Why nothing could be tested, if the cluster never answered.
    pub problem: Option<String>,
    /// How far its search has got.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub search: Option<Progress>,
    /// A plan of its runs, which says what is private.
    #[serde(skip)]
    plan: Value,
}

/// What became of a promise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// It held in conclusive runs, under each kind of fault that could break it.
    Kept,
    /// A run violated it.
    Broken,
    /// This configuration does not make it.
    NotPromised,
    /// The cluster lacks the APIs for it.
    NotSupported,
    /// A fault that could break it was not witnessed in any conclusive run.
    NotTested,
}

impl Standing {
    /// In words.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Standing::Kept => "kept",
            Standing::Broken => "broken",
            Standing::NotPromised => "not promised",
            Standing::NotSupported => "not supported",
            Standing::NotTested => "not tested",
        }
    }
}

/// One promise on a scorecard.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ScorecardRow")]
pub struct Row {
    /// Which promise.
    pub promise: Promise,
    /// Its name in sentences.
    pub name: String,
    /// What it means.
    pub meaning: String,
    /// What became of it.
    pub standing: Standing,
    /// The conclusive runs that tried it.
    pub effort: Effort,
    /// Why it stands so; absent if the effort says it all.
    pub remark: Option<String>,
    /// Its first violation.
    pub breach: Option<Breach>,
}

/// How hard something was tried.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Effort {
    /// Runs.
    pub runs: u64,
    /// Witnessed faults.
    pub faults: u64,
    /// Those of them that fired on an event or hit a request.
    pub aimed: u64,
    /// Acknowledged records.
    pub records: u64,
}

impl Effort {
    fn of<'a>(outcomes: impl Iterator<Item = &'a Outcome> + Clone) -> Effort {
        let faults = faults_of(outcomes.clone()).len() as u64;
        outcomes.fold(Effort::default(), |all, one| Effort {
            runs: all.runs + 1,
            faults,
            aimed: all.aimed + one.aimed,
            records: all.records + one.acknowledged,
        })
    }
}

impl std::fmt::Display for Effort {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let aimed = if self.aimed > 0 { format!(" ({} aimed)", self.aimed) } else { String::new() };
        let (runs, faults) =
            (counted(self.runs, "run", "runs"), counted(self.faults, "fault", "faults"));
        if self.runs > 0 && self.faults + self.records == 0 {
            return f.write_str(&runs);
        }
        write!(f, "{runs}, {faults}{aimed}, {}", counted(self.records, "record", "records"))
    }
}

/// What an audit sets out to try. Its scorecard says how much of that it has.
pub(super) struct Aims {
    /// Each promise, with the faults under which it has to hold.
    pub(super) promises: Vec<(Promise, Vec<Threat>)>,
    pub(super) variables: Vec<&'static Variable>,
}

impl Aims {
    pub(super) fn of(audit: &Audit) -> Aims {
        let promises = audit.promises().map(|one| (one, Threat::to(one, audit))).collect();
        Aims { promises, variables: VARIABLES.iter().collect() }
    }
}

impl Scorecard {
    /// The scorecard of a campaign, if that is an audit. One that has ended shows the scorecard that it stored, whatever later releases
    /// ask of an audit.
    #[must_use]
    pub fn of(campaign: &Campaign) -> Option<Scorecard> {
        let audit = campaign.search.audit.as_deref()?;
        let stored: Option<Scorecard> = campaign.stored_result();
        let card = stored.unwrap_or_else(|| Scorecard::new(campaign, audit, &Aims::of(audit)));
        Some(Scorecard { plan: json!(audit.bases.first()), ..card })
    }

    pub(super) fn new(campaign: &Campaign, audit: &Audit, aims: &Aims) -> Scorecard {
        let (is_over, missing) = (campaign.state.is_over(), campaign.missing_shards());
        let rows = Vec::from_iter(
            aims.promises.iter().map(|(one, threats)| row(audit, *one, threats, is_over)),
        );
        let has = |standing| rows.iter().any(|row| row.standing == standing);
        let is_harmed = audit.outcomes().any(|(_, one)| one.lost + one.duplicated > 0);
        let unless_harmed = |tone| if is_harmed { Tone::Warning } else { tone };
        let (verdict, tone) = if has(Standing::Broken) {
            (Verdict::Invalid, Tone::Bad)
        } else if has(Standing::Kept) && !has(Standing::NotTested) && missing.is_none() {
            (Verdict::Valid, unless_harmed(Tone::Good))
        } else {
            (Verdict::Unknown, unless_harmed(Tone::Unknown))
        };
        let counted = || {
            audit
                .outcomes()
                .map(|(_, one)| one)
                .filter(|one| one.inconclusive.is_none() || !one.broken.is_empty())
        };
        let mut faults = BTreeMap::new();
        for kind in faults_of(counted()) {
            *faults.entry(kind.clone()).or_default() += 1;
        }
        let (cluster, settings) = subject(audit);
        Scorecard {
            schema: SCORECARD_SCHEMA.to_owned(),
            id: campaign.id.clone(),
            cluster,
            client: audit.library(),
            settings,
            seed: audit.seed,
            verdict,
            verdict_without_published: without_published(audit, &rows, verdict)
                .and(missing.as_ref().map_or(Verdict::Valid, |_| Verdict::Unknown)),
            tone,
            answer: problem(audit).map_or_else(
                || Vec::from_iter(missing.into_iter().chain([answer(&rows, is_over)])).join(" "),
                |why| format!("The cluster could not be tested. {}", capital(why)),
            ),
            problem: problem(audit).cloned(),
            findings: audit
                .findings()
                .into_iter()
                .map(|one| Breach { repetition: Repetition::of(audit, one), ..one.clone() })
                .collect(),
            search: Progress::of(audit, &aims.variables),
            spent_ms: audit.spent_ms(),
            time_limit_ms: audit.time_limit_ms,
            effort: Effort::of(counted()),
            faults,
            combinations: combinations(counted()),
            rows,
            plan: Value::Null,
        }
    }

    /// The same without private text, which the reason why a run was inconclusive may quote.
    #[must_use]
    pub fn exported(&self, audience: Audience) -> Scorecard {
        let filter = Filter::of(&Value::Null, &self.plan).for_audience(audience);
        let mut card = self.clone();
        let (remarks, breaches): (Vec<_>, Vec<_>) =
            card.rows.iter_mut().map(|row| (&mut row.remark, &mut row.breach)).unzip();
        let breaches = breaches.into_iter().flatten().chain(&mut card.findings);
        let texts = breaches
            .flat_map(|one| [&mut one.example, &mut one.cause])
            .chain(remarks)
            .chain([&mut card.problem]);
        for text in texts.flatten().chain([&mut card.answer, &mut card.settings]) {
            *text = filter.text(text).into();
        }
        card
    }

    /// The data of the one-file page that shows these side by side.
    #[must_use]
    pub fn page_data(cards: &[Scorecard]) -> Value {
        json!({"schema": SCORECARD_SCHEMA, "scorecards": Vec::from_iter(cards.iter().map(|card| card.exported(Audience::Public)))})
    }

    /// The name of each finding that any of these has, with its first breach in each.
    #[must_use]
    pub fn findings_side_by_side(cards: &[Scorecard]) -> Vec<(String, Vec<Option<&Breach>>)> {
        let all =
            BTreeSet::from_iter(cards.iter().flat_map(|card| &card.findings).map(Breach::name));
        let in_each = |name: String| {
            let found =
                cards.iter().map(|card| card.findings.iter().find(|one| one.name() == name));
            let found = found.collect();
            (name, found)
        };
        all.into_iter().map(in_each).collect()
    }

    /// The name of each promise that any of these has, with its row in each. Audits of other releases or clients have other promises.
    #[must_use]
    pub fn side_by_side(cards: &[Scorecard]) -> Vec<(&'static str, Vec<Option<&Row>>)> {
        let rows = |promise| {
            Vec::from_iter(
                cards.iter().map(|card| card.rows.iter().find(|row| row.promise == promise)),
            )
        };
        let all = Promise::ALL.into_iter().map(|promise| (promise.name(), rows(promise)));
        all.filter(|(_, rows)| rows.iter().any(Option::is_some)).collect()
    }
}

fn problem(audit: &Audit) -> Option<&String> {
    let (_, first) = audit.outcomes().next().filter(|_| audit.survey.is_none())?;
    first.inconclusive.as_ref().filter(|_| first.operations == 0)
}

fn answer(rows: &[Row], is_over: bool) -> String {
    let leads = [
        ("Broken", Standing::Broken),
        ("Kept", Standing::Kept),
        ("Not promised by these settings", Standing::NotPromised),
        ("Not supported", Standing::NotSupported),
        (if is_over { "Not tested" } else { "Not tested yet" }, Standing::NotTested),
    ];
    let sentence = |(lead, standing): (&str, Standing)| {
        let names = Vec::from_iter(
            rows.iter().filter(|row| row.standing == standing).map(|row| row.name.as_str()),
        );
        match names.len() {
            0 => None,
            1..=4 => Some(format!("{lead}: {}.", list(&names))),
            n => Some(format!("{lead}: {n} of {} promises.", rows.len())),
        }
    };
    Vec::from_iter(leads.into_iter().filter_map(sentence)).join(" ")
}

fn combinations<'a>(outcomes: impl Iterator<Item = &'a Outcome>) -> u64 {
    let mut different: Vec<Strike> = Vec::new();
    for strike in outcomes.flat_map(|one| &one.struck) {
        if !different.iter().any(|other| other.is_like(*strike)) {
            different.push(*strike);
        }
    }
    different.len() as u64
}

/// The standing of a promise that held in these runs, by the faults that they witnessed.
fn earned(
    threats: &[Threat],
    runs: &[&Outcome],
    gap: Option<String>,
) -> (Standing, Option<String>) {
    let named = |came: bool| {
        let meant = threats.iter().filter(|one| runs.iter().any(|run| one.came_in(run)) == came);
        let names = Vec::from_iter(meant.map(Threat::to_string));
        (!names.is_empty()).then(|| list(&names))
    };
    let held = named(true).map(|faults| format!("It held under {faults}."));
    let missing = named(false).map(|faults| format!("Not tried: {faults}."));
    let standing = if missing.is_none() { Standing::Kept } else { Standing::NotTested };
    (standing, [held, missing, gap].into_iter().flatten().reduce(|all, one| format!("{all} {one}")))
}

/// The cluster, and the settings that the user chose.
fn subject(audit: &Audit) -> (String, String) {
    let Some(base) = audit.bases.first() else { return Default::default() };
    let (cluster, client) = (&base.cluster, &base.worker.client);
    let name =
        cluster.described_as.as_ref().or(cluster.bootstrap.as_ref()).unwrap_or(&cluster.driver);
    let surveyed = audit
        .survey
        .as_ref()
        .map(|survey| &survey.version)
        .filter(|version| !cluster.is_found() && *version != "unknown");
    // A layout's name stands where others have their version.
    let is_layout = RecordedDriver::named(name).title == Title::Layout;
    let mut words = Vec::from_iter((!is_layout || surveyed.is_none()).then(|| name.clone()));
    words.extend(cluster.version.as_ref().or(surveyed).cloned());
    words.extend(cluster.upgrade_to.iter().map(|version| format!("to {version}")));
    let nodes = audit
        .survey
        .as_ref()
        .map(|survey| survey.nodes as u64)
        .or((!cluster.is_found()).then_some(cluster.nodes.into()));
    let nodes =
        nodes.map(|nodes| format!(", {}", counted(nodes, "node", "nodes"))).unwrap_or_default();
    let mut settings = vec![
        format!("acks={}", client.acks),
        format!(
            "enable.idempotence={}",
            client.idempotence && audit.lack_for(Promise::NoDuplicates).is_none()
        ),
    ];
    let topic = &base.worker.topic;
    if topic.inherited.iter().all(|setting| *setting == Inherited::Partitions) {
        settings.extend([
            format!("RF {}", topic.replication_factor),
            format!("min.ISR {}", topic.min_insync_replicas),
        ]);
        settings.extend(topic.unclean_leader_election.then(|| "unclean elections".to_owned()));
    }
    settings.extend(
        client
            .properties
            .expose()
            .get("group.protocol")
            .map(|protocol| format!("group.protocol={protocol}")),
    );
    settings.extend(
        super::timers::are_short(cluster.settings.expose()).then(|| "shortened timers".to_owned()),
    );
    settings.splice(..0, audit.library());
    settings.extend(cluster.bugs.iter().map(|bug| format!("bug {bug}")));
    (words.join(" ") + &nodes, settings.join(", "))
}

/// The first violation of a promise. A new one comes before those of published bugs.
fn breach(audit: &Audit, promise: Promise) -> Option<&Breach> {
    audit
        .outcomes()
        .filter_map(|(_, one)| one.broken.get(&promise))
        .min_by_key(|one| one.published.is_some())
}

/// The broken promise without which this one cannot be kept.
pub(super) fn undermined_by(audit: &Audit, promise: Promise) -> Option<Promise> {
    let foundations: &[_] = match promise {
        Promise::AtomicTransactions => &[Promise::Isolation],
        Promise::ExactlyOnce => &[Promise::Isolation, Promise::AtomicTransactions],
        _ => &[],
    };
    foundations.iter().copied().find(|other| breach(audit, *other).is_some())
}

/// The verdict if published bugs, and what they undermine, are accepted.
fn without_published(audit: &Audit, rows: &[Row], verdict: Verdict) -> Verdict {
    let mut all =
        audit.outcomes().flat_map(|(_, one)| one.findings.iter().chain(one.broken.values()));
    let is_open = |row: &Row| {
        row.standing == Standing::NotTested && undermined_by(audit, row.promise).is_none()
    };
    match verdict {
        Verdict::Invalid if all.any(|one| one.published.is_none()) => verdict,
        Verdict::Invalid if rows.iter().any(is_open) => Verdict::Unknown,
        Verdict::Invalid => Verdict::Valid,
        _ => verdict,
    }
}

/// What a promise that held does not tell: which replicas were read, and for how long writes stopped in the worst run.
fn qualification(audit: &Audit, promise: Promise) -> Option<String> {
    if promise == Promise::StableBrokers {
        let logged = BTreeSet::from_iter(
            audit.outcomes().flat_map(|(_, one)| one.exceptions.iter().flatten()),
        );
        return (!logged.is_empty()).then(|| {
            format!("Warning: brokers logged {}.", list_some(&Vec::from_iter(logged), 4))
        });
    }
    if promise != Promise::RecoveryTime {
        let is_partial = promise == Promise::Compaction
            && !audit.bases.iter().all(|base| base.cluster.may_move_leaders());
        return is_partial.then(|| "Only replicas that became leaders were read.".into());
    }
    let ms = audit.outcomes().filter_map(|(_, one)| one.longest_gap_ms).max()?;
    Some(format!("Writes stopped for up to {}.{} s.", ms / 1000, ms % 1000 / 100))
}

/// The reason that the first of its workloads has, if all of them have one.
fn excluded(promise: Promise, reasons: &BTreeMap<String, String>) -> Option<String> {
    let workloads = Workload::ALL.into_iter().filter(|one| one.tries(promise));
    let all: Option<Vec<_>> = workloads.map(|one| reasons.get(one.as_str())).collect();
    all?.into_iter().next().cloned()
}

/// The findings that broke a promise, with the harm of the first.
fn broken_by(audit: &Audit, promise: Promise, first: &Breach) -> String {
    if promise == Promise::CorrectAnswers {
        let of_sequences = audit.outcomes().filter(|(turn, _)| turn.tries(promise));
        let defects = of_sequences.map(|(_, one)| one.findings.len() as u64).sum();
        return format!(
            "Random sequences of requests revealed {} in the brokers' responses.",
            counted(defects, "defect", "defects")
        );
    }
    let Some(harm) = &first.harm else {
        return format!("{} ({}).", capital(&first.title), counted(first.cases, "case", "cases"));
    };
    let all = Vec::from_iter(
        audit.outcomes().filter_map(|(_, one)| one.broken.get(&promise)?.signature.as_ref()),
    );
    let names = Vec::from_iter(BTreeSet::from_iter(&all));
    let findings = if names.len() == 1 { "Finding" } else { "Findings" };
    let runs = counted(all.len() as u64, "run", "runs");
    let example = if all.len() > 1 { "Example" } else { "Damage" };
    format!("{findings}: {}, in {runs}. {example}: {harm}.", list(&names))
}

/// Why a cluster cannot keep this promise if its producers get no ids, and what that has cost.
fn without_idempotence(audit: &Audit, promise: Promise, duplicated: u64) -> Option<String> {
    (promise == Promise::NoDuplicates && audit.survey.as_ref()?.lacks_idempotence).then(|| {
        let copies = counted(duplicated, "record was", "records were");
        format!("The cluster does not serve InitProducerId. {copies} duplicated.")
    })
}

fn row(audit: &Audit, promise: Promise, threats: &[Threat], is_over: bool) -> Row {
    let tried = || audit.outcomes().filter(|(turn, _)| turn.tries(promise)).map(|(_, one)| one);
    let conclusive = || tried().filter(|one| one.inconclusive.is_none());
    let breach = breach(audit, promise).cloned();
    let rule = tried().find_map(|one| one.unpromised.get(&promise));
    let promised = Vec::from_iter(conclusive().filter(|one| {
        !one.unpromised.contains_key(&promise) && !one.unexercised.contains(&promise)
    }));
    // Where the promise is made, damage is a violation of it or of another one, as a lost tombstone is of compaction.
    let legal =
        || tried().filter(|one| one.broken.is_empty() || one.unpromised.contains_key(&promise));
    let harm = match promise {
        Promise::Durability => (legal().map(|one| one.lost).sum(), "lost"),
        Promise::NoDuplicates => (legal().map(|one| one.duplicated).sum(), "duplicated"),
        _ => (0, ""),
    };
    let gap = qualification(audit, promise);
    let (standing, remark) = if let Some(breach) = &breach {
        (Standing::Broken, Some(broken_by(audit, promise, breach)))
    } else if let Some(why) = audit.lack_for(promise) {
        (Standing::NotSupported, Some(why))
    } else if let Some(other) = undermined_by(audit, promise) {
        (Standing::NotTested, Some(format!("It depends on {}, which was broken.", other.name())))
    } else if let Some(why) = without_idempotence(audit, promise, harm.0) {
        (Standing::NotSupported, Some(why))
    } else if harm.0 > 0 {
        let rule =
            rule.map_or("No rule of this configuration forbids these cases.", String::as_str);
        (
            Standing::NotPromised,
            Some(format!("{} {}. {rule}", counted(harm.0, "record was", "records were"), harm.1)),
        )
    } else if let Some(run) = promised.first().filter(|_| promise == Promise::CorrectAnswers) {
        let steps = counted(run.operations, "step", "steps");
        (Standing::Kept, Some(format!("It held in {steps} of random sequences of raw requests.")))
    } else if promised.iter().any(|one| !one.faults.is_empty()) {
        earned(threats, &promised, gap)
    } else if let Some(rule) = rule.filter(|_| promised.is_empty()) {
        let measured = gap
            .filter(|_| promise == Promise::RecoveryTime)
            .map(|gap| format!("{gap} Set a limit with --budget gap_ms=MS."));
        (Standing::NotPromised, measured.or(Some(rule.clone())))
    } else if let Some(why) =
        audit.survey.as_ref().and_then(|survey| excluded(promise, &survey.unsupported))
    {
        (Standing::NotSupported, Some(why))
    } else if let Some(why) = excluded(promise, &audit.ruled_out) {
        (Standing::NotPromised, Some(format!("The settings rule it out: {why}.")))
    } else if promise == Promise::ShareDelivery
        && audit.bases.iter().all(|base| base.worker.workload != Workload::Share)
    {
        let why = "This audit left out share groups. To test them, add --workload share.";
        (Standing::NotSupported, Some(why.into()))
    } else {
        (Standing::NotTested, untested(audit, promise, is_over))
    };
    let effort = Effort::of(
        tried().filter(|one| one.inconclusive.is_none() || one.broken.contains_key(&promise)),
    );
    let (name, meaning) = (promise.name().to_owned(), promise.meaning().to_owned());
    Row { promise, name, meaning, standing, effort, remark, breach }
}

/// Why a promise was not tested.
fn untested(audit: &Audit, promise: Promise, is_over: bool) -> Option<String> {
    let last = |all: bool| audit.outcomes().filter(|(turn, _)| all || turn.tries(promise)).last();
    let why = match last(audit.survey.is_none()) {
        Some((_, Outcome { inconclusive: Some(why), .. })) => why,
        Some((_, one)) if one.unexercised.contains(&promise) => {
            "No operation succeeded that could have broken it."
        }
        Some(_) => "It held, but no fault was witnessed.",
        None if promise != Promise::TieredStorage
            && !audit.bases.iter().any(|base| base.worker.workload.tries(promise)) =>
        {
            "The chosen workload does not try it."
        }
        None if !is_over => return None,
        None if audit.fail_fast && audit.outcomes().any(|(_, one)| !one.broken.is_empty()) => {
            "The audit stopped at the first violation."
        }
        None => "The audit ended before its turn; give it more time.",
    };
    Some(why.to_owned())
}
