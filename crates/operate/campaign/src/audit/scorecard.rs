//! The result of an audit: one row for each promise.

use super::Audit;
use super::breach::{Breach, Repetition};
use super::outcome::{Outcome, faults_of};
use super::progress::Progress;
use super::row::{Effort, Row, Standing, undermined_by};
use super::settings::{VARIABLES, Variable};
use super::strike::Strike;
use super::threats::Threat;
use crate::campaign::Campaign;
use perjury_checker::Verdict;
use perjury_checker::ledger::{Fates, Tone};
use perjury_privacy::{Audience, Filter};
use perjury_report::recorded_driver::{RecordedDriver, Title};
use perjury_report::words::{capital, counted, list};
use perjury_run::Promise;
use perjury_worker::plan::Inherited;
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
    /// The verdict for a reader, such as `valid, with loss`.
    pub verdict_in_words: String,
    /// The verdict if violations that match published bugs are accepted.
    pub verdict_without_published: Verdict,
    /// How worried the reader should be.
    pub tone: Tone,
    /// Whether the cluster can be trusted, and with what, in one or two sentences.
    pub answer: String,
    /// How long its finished runs took, in milliseconds.
    pub spent_ms: u64,
    /// How long it was to take.
    pub time_limit_ms: u64,
    /// All runs together that were conclusive, kept a promise or found a violation.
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
        let card = stored.unwrap_or_else(|| {
            let aims = Aims::of(audit);
            let released = super::migrate::as_released(campaign, audit, &aims);
            released.unwrap_or_else(|| Scorecard::new(campaign, audit, &aims))
        });
        Some(Scorecard { plan: json!(audit.bases.first()), ..card })
    }

    pub(super) fn new(campaign: &Campaign, audit: &Audit, aims: &Aims) -> Scorecard {
        let (is_over, missing) = (campaign.state.is_over(), campaign.missing_shards());
        let rows = Vec::from_iter(
            aims.promises.iter().map(|(one, threats)| Row::of(audit, *one, threats, is_over)),
        );
        let has = |standing| rows.iter().any(|row| row.standing == standing);
        let fates = damage(audit);
        let unless_harmed = |tone| if fates == Fates::default() { tone } else { Tone::Warning };
        let (verdict, tone) = if has(Standing::Broken) {
            (Verdict::Invalid, Tone::Bad)
        } else if has(Standing::Kept) && !has(Standing::NotTested) && missing.is_none() {
            (Verdict::Valid, unless_harmed(Tone::Good))
        } else {
            (Verdict::Unknown, unless_harmed(Tone::Unknown))
        };
        let counted = || audit.outcomes().map(|(_, one)| one).filter(|one| one.counts());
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
            verdict_in_words: verdict.in_words(&fates).to_owned(),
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

/// The records that its runs lost and duplicated.
fn damage(audit: &Audit) -> Fates {
    let sum = |of: fn(&Outcome) -> u64| audit.outcomes().map(|(_, one)| of(one)).sum();
    Fates { lost: sum(|one| one.lost), duplicated: sum(|one| one.duplicated), ..Fates::default() }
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

/// The verdict if published bugs, and what they undermine, are accepted.
fn without_published(audit: &Audit, rows: &[Row], verdict: Verdict) -> Verdict {
    let mut all =
        audit.outcomes().flat_map(|(_, one)| one.findings.iter().chain(one.broken.values()));
    let is_open = |row: &Row| {
        row.standing == Standing::NotTested && undermined_by(audit, row.promise).is_none()
    };
    match verdict {
        Verdict::Invalid if all.any(|one| one.published.is_none() && !one.is_of_stand_in) => {
            verdict
        }
        Verdict::Invalid if rows.iter().any(is_open) => Verdict::Unknown,
        Verdict::Invalid => Verdict::Valid,
        _ => verdict,
    }
}
