//! The list of runs, and requests on several runs at once.

use crate::AppState;
use crate::error::ApiError;
use crate::routes::params::{InRun, QueryParams, commas, given};
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use chrono::{DateTime, NaiveDate, SecondsFormat, Utc};
use perjury_campaign::policy;
use perjury_checker::Judgement;
use perjury_run::Promise;
use perjury_store::{
    BuildTrend, Group, Interval, Kept, LedgerSum, Retention, Run, RunId, RunLedger, RunPage,
    RunQuery, RunSummary, Trend, VersionTrend,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use utoipa::IntoParams;

const LIMIT_DEFAULT: usize = 100;
const LIMIT_MAX: usize = 1000;
/// The most differing settings that are listed for two plans.
const SETTINGS_MAX: usize = 500;

/// Filters, order and pagination of the list.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListQuery {
    /// Words that must all occur, in any column.
    q: Option<String>,
    /// Verdicts (invalid, unknown, valid, none) or statuses, separated by commas; any of them.
    verdict: Option<String>,
    /// Statuses (complete, running, interrupted, unchecked, unreadable), separated by commas; any of them.
    status: Option<String>,
    /// The run's name.
    name: Option<String>,
    /// The workload's name.
    workload: Option<String>,
    /// A part of the cluster driver and version.
    cluster: Option<String>,
    /// A fault that was asked for.
    nemesis: Option<String>,
    /// An anomaly that was found.
    anomaly: Option<String>,
    /// The signature of a finding, as `/findings` names it.
    finding: Option<String>,
    /// The label of a build.
    build: Option<String>,
    /// A promise that the run tried or broke, such as `durability`.
    promise: Option<String>,
    /// The earliest start: a date, or date and time (RFC 3339).
    since: Option<String>,
    /// The latest start: a date, which includes the whole day, or date and time.
    until: Option<String>,
    /// started, name, verdict, operations, violations, cluster or workload; prefix a minus for descending order.
    sort: Option<String>,
    /// How many runs to skip.
    offset: Option<usize>,
    /// The maximum number of runs, up to 1,000.
    limit: Option<usize>,
    /// `name` to also count the matching runs by name.
    group: Option<String>,
}

/// One page of the list.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "RunList")]
pub(crate) struct ListAnswer {
    #[serde(flatten)]
    page: RunPage,
    offset: usize,
    limit: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    groups: Option<Vec<Group>>,
}

/// Runs that match, newest first unless sorted otherwise.
#[utoipa::path(get, path = "/runs", tag = "runs", params(ListQuery),
    responses((status = 200, description = "one page of the list", body = ListAnswer)))]
pub(crate) async fn list(
    State(state): State<AppState>,
    QueryParams(query): QueryParams<ListQuery>,
) -> Result<Json<ListAnswer>, ApiError> {
    let grouped = match given(query.group.clone()).as_deref() {
        None => false,
        Some("name") => true,
        Some(other) => {
            let message = format!("runs are not grouped by {other:?}");
            return Err(ApiError::bad_request(message, "group is name."));
        }
    };
    let promise = given(query.promise.clone()).map(promise_named).transpose()?;
    let mut wanted = run_query(query)?;
    let index = Arc::clone(&state.index);
    let answer = tokio::task::spawn_blocking(move || -> Result<ListAnswer, ApiError> {
        index.refresh()?;
        if let Some(promise) = promise {
            wanted.ids = Some(perjury_campaign::runs_of_promise(&*index.history()?, promise));
        }
        let groups = if grouped { Some(index.groups(&wanted)?) } else { None };
        let (offset, limit) = (wanted.offset, wanted.limit);
        Ok(ListAnswer { page: index.list(&wanted)?, offset, limit, groups })
    });
    Ok(Json(answer.await??))
}

fn promise_named(name: String) -> Result<Promise, ApiError> {
    serde_json::from_value(Value::String(name)).map_err(|why| {
        ApiError::bad_request(format!("promise: {why}"), "Name a promise as a scorecard does.")
    })
}

fn run_query(query: ListQuery) -> Result<RunQuery, ApiError> {
    let list = |text: Option<&str>| commas(text).map(str::to_owned).collect::<Vec<_>>();
    let words = query.q.unwrap_or_default();
    let sort = match given(query.sort) {
        None => perjury_store::Sort::default(),
        Some(text) => text
            .parse()
            .map_err(|e: String| ApiError::bad_request(e, "Omit sort to list the newest first."))?,
    };
    Ok(RunQuery {
        q: words.split_whitespace().map(str::to_owned).take(32).collect(),
        verdict: list(query.verdict.as_deref()),
        status: list(query.status.as_deref()),
        name: given(query.name),
        workload: given(query.workload),
        cluster: given(query.cluster),
        nemesis: given(query.nemesis),
        anomaly: given(query.anomaly),
        finding: given(query.finding),
        build: given(query.build),
        ids: None,
        since_ms: moment(given(query.since), "since", false)?,
        until_ms: moment(given(query.until), "until", true)?,
        sort,
        offset: query.offset.unwrap_or(0),
        limit: query.limit.unwrap_or(LIMIT_DEFAULT).min(LIMIT_MAX),
    })
}

/// Milliseconds since 1970 of a date or of a date and time; of the date's last one when `last`.
fn moment(text: Option<String>, name: &str, last: bool) -> Result<Option<i64>, ApiError> {
    let Some(text) = text else { return Ok(None) };
    if let Ok(at) = DateTime::parse_from_rfc3339(&text) {
        return Ok(Some(at.timestamp_millis()));
    }
    let day = text.parse::<NaiveDate>().ok().and_then(|d| d.and_hms_opt(0, 0, 0));
    let Some(day) = day else {
        return Err(ApiError::bad_request(
            format!("{name}={text:?} is neither a date nor a date and time"),
            "Give 2026-11-23 or 2026-11-23T12:00:00Z.",
        ));
    };
    let ms = day.and_utc().timestamp_millis();
    Ok(Some(if last { ms + 86_400_000 - 1 } else { ms }))
}

/// Selects the runs of a trend.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct TrendQuery {
    /// The runs' name.
    name: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "TrendPoint")]
struct Point {
    id: String,
    started: Option<String>,
    verdict: Option<String>,
    /// The verdict for a reader, such as `valid, with loss`.
    #[serde(skip_serializing_if = "Option::is_none")]
    verdict_in_words: Option<String>,
    /// Whether the run was deleted; a record of it still counts.
    gone: bool,
    /// Its acknowledged records by their fate.
    ledger: Option<RunLedger>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "VersionTrend")]
struct Version {
    version: String,
    violations: u64,
    judged: u64,
    interval: Interval,
    ledger: LedgerSum,
}

/// How often the runs of one name had a violation, and what they lost.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "Trend")]
pub(crate) struct TrendAnswer {
    name: String,
    points: Vec<Point>,
    violations: u64,
    judged: u64,
    interval: Interval,
    flakes: u64,
    ledger: LedgerSum,
    by_version: Vec<Version>,
    /// In the order of their first runs.
    by_build: Vec<BuildTrend>,
}

impl From<Trend> for TrendAnswer {
    fn from(trend: Trend) -> TrendAnswer {
        let started = |ms: i64| {
            let at = DateTime::<Utc>::from_timestamp_millis(ms).filter(|_| ms > 0)?;
            Some(at.to_rfc3339_opts(SecondsFormat::Millis, true))
        };
        let points = trend.points.into_iter().map(|p| Point {
            id: p.id,
            started: started(p.started_ms),
            verdict_in_words: (p.verdict != "none")
                .then(|| perjury_store::verdict_in_words(&p.verdict, p.ledger)),
            verdict: Some(p.verdict).filter(|v| v != "none"),
            gone: p.is_gone,
            ledger: p.ledger,
        });
        let version = |v: VersionTrend| Version {
            version: v.version.unwrap_or_else(|| "not stated".into()),
            violations: v.judged.violations,
            judged: v.judged.judged,
            interval: v.judged.interval,
            ledger: v.ledger,
        };
        TrendAnswer {
            points: points.collect(),
            violations: trend.judged.violations,
            judged: trend.judged.judged,
            interval: trend.judged.interval,
            flakes: trend.flakes,
            ledger: trend.ledger,
            by_version: trend.by_version.into_iter().map(version).collect(),
            by_build: trend.by_build,
            name: trend.name,
        }
    }
}

/// The runs of one name over time: the probability of a violation with its 95 % interval (Wilson), and flakes separately.
/// Deleted runs still count if a campaign or retention left a record of them.
#[utoipa::path(get, path = "/trends", tag = "runs", params(TrendQuery),
    responses((status = 200, description = "the trend", body = TrendAnswer)))]
pub(crate) async fn trend(
    State(state): State<AppState>,
    QueryParams(query): QueryParams<TrendQuery>,
) -> Result<Json<TrendAnswer>, ApiError> {
    let trend = tokio::task::spawn_blocking(move || {
        state.index.refresh()?;
        perjury_campaign::trend(&state.index, state.queue.campaigns(), &query.name)
    });
    Ok(Json(trend.await??.into()))
}

/// The two runs to compare.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct CompareQuery {
    /// `<name>/<time>`.
    a: String,
    /// `<name>/<time>`.
    b: String,
}

#[derive(Debug, Serialize, JsonSchema)]
struct Setting {
    path: String,
    a: Value,
    b: Value,
}

#[derive(Debug, Serialize, JsonSchema)]
struct Figure {
    name: String,
    unit: Option<&'static str>,
    a: Option<f64>,
    b: Option<f64>,
}

#[derive(Debug, Serialize, JsonSchema)]
struct AnomalyPair {
    name: String,
    a: u64,
    b: u64,
    judgement: Judgement,
    /// Whether it is only a harmless observation.
    harmless: bool,
}

/// Two runs side by side.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Comparison {
    a: RunSummary,
    b: RunSummary,
    settings: Vec<Setting>,
    figures: Vec<Figure>,
    anomalies: Vec<AnomalyPair>,
}

/// Two runs side by side: the settings that differ, the figures, the anomalies.
#[utoipa::path(get, path = "/compare", tag = "runs", params(CompareQuery),
    responses((status = 200, description = "the comparison", body = Comparison)))]
pub(crate) async fn compare(
    State(state): State<AppState>,
    QueryParams(query): QueryParams<CompareQuery>,
) -> Result<Json<Comparison>, ApiError> {
    let ids = (query.a.parse::<RunId>()?, query.b.parse::<RunId>()?);
    let store = Arc::clone(&state.store);
    let both = tokio::task::spawn_blocking(move || {
        Ok::<_, perjury_store::StoreError>((store.load(&ids.0)?, store.load(&ids.1)?))
    });
    let (mut a, mut b) = both.await??;
    [&mut a, &mut b].into_iter().for_each(crate::private_text::filter_for_team);
    Ok(Json(side_by_side(a, b)))
}

fn side_by_side(a: Run, b: Run) -> Comparison {
    let leaves = |parts: &[(&str, Option<&Value>)]| {
        let mut found = BTreeMap::new();
        for (prefix, value) in parts {
            flatten(prefix, value.unwrap_or(&Value::Null), &mut found);
        }
        // The first follows from the seed, and the second is shown above.
        found.remove("plan.schedule");
        found.remove("plan.name");
        found
    };
    let settings = |run: &Run| {
        let header = run.header.as_ref();
        leaves(&[
            ("plan", run.plan.as_ref()),
            ("config", header.and_then(|h| h.get("config"))),
            ("versions", header.and_then(|h| h.get("versions"))),
        ])
    };
    let figures = |run: &Run| {
        let of = |name: &'static str| (name, run.report.as_ref().and_then(|r| r.get(name)));
        leaves(&["ledger", "operations", "counts", "availability", "coverage", "timings"].map(of))
    };
    let (mut settings_a, mut settings_b) = (settings(&a), settings(&b));
    let paths: BTreeSet<String> = settings_a.keys().chain(settings_b.keys()).cloned().collect();
    let settings = paths.into_iter().filter_map(|path| {
        let (x, y) = (settings_a.remove(&path), settings_b.remove(&path));
        let pair = (x.unwrap_or(Value::Null), y.unwrap_or(Value::Null));
        (pair.0 != pair.1).then_some(Setting { path, a: pair.0, b: pair.1 })
    });
    let settings = settings.take(SETTINGS_MAX).collect();
    let (figures_a, figures_b) = (figures(&a), figures(&b));
    let names: BTreeSet<&String> = figures_a.keys().chain(figures_b.keys()).collect();
    let number =
        |map: &BTreeMap<String, Value>, name: &String| map.get(name).and_then(Value::as_f64);
    let figures = names.into_iter().filter_map(|name| {
        let (x, y) = (number(&figures_a, name), number(&figures_b, name));
        (x.is_some() || y.is_some()).then(|| Figure {
            unit: unit(name),
            name: name.clone(),
            a: x,
            b: y,
        })
    });
    let figures = figures.take(SETTINGS_MAX).collect();
    let anomalies = anomalies(&a, &b);
    Comparison { a: a.summary, b: b.summary, settings, figures, anomalies }
}

/// The unit that a name ends in.
fn unit(name: &str) -> Option<&'static str> {
    [("_ms", "ms"), ("_ns", "ns"), ("_s", "s"), ("_bytes", "bytes")]
        .into_iter()
        .find(|(ending, _)| name.ends_with(ending))
        .map(|(_, unit)| unit)
}

fn anomalies(a: &Run, b: &Run) -> Vec<AnomalyPair> {
    let judgement = |run: &Run, name: &str| {
        Judgement::deserialize(&run.report.as_ref()?["anomalies"][name]["judgement"]).ok()
    };
    let worst_first = [Judgement::Violation, Judgement::Unspecified, Judgement::Allowed];
    let all = |run: &Run| -> BTreeMap<String, u64> {
        run.summary.anomalies.clone().into_iter().chain(run.summary.observations.clone()).collect()
    };
    let (of_a, of_b) = (all(a), all(b));
    let is_harmless = |name: &String| {
        let runs = [a, b];
        runs.iter().any(|run| run.summary.observations.contains_key(name))
            && runs.iter().all(|run| judgement(run, name) != Some(Judgement::Violation))
    };
    let names: BTreeSet<&String> = of_a.keys().chain(of_b.keys()).collect();
    let pair = |name: &String| AnomalyPair {
        a: of_a.get(name).copied().unwrap_or(0),
        b: of_b.get(name).copied().unwrap_or(0),
        judgement: [judgement(a, name), judgement(b, name)]
            .into_iter()
            .flatten()
            .min_by_key(|j| worst_first.iter().position(|k| k == j))
            .unwrap_or(Judgement::Unspecified),
        harmless: is_harmless(name),
        name: name.clone(),
    };
    names.into_iter().map(pair).collect()
}

/// Every leaf of a value by its path. Lists are leaves.
fn flatten(path: &str, value: &Value, into: &mut BTreeMap<String, Value>) {
    match value {
        Value::Object(map) => {
            for (key, value) in map {
                flatten(&format!("{path}.{key}"), value, into);
            }
        }
        Value::Null => {}
        leaf => {
            into.insert(path.to_owned(), leaf.clone());
        }
    }
}

/// Whether to delete the run even if it has a violation, or retention keeps it.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct RemoveQuery {
    /// `yes` to delete a run that has a violation, or that retention keeps, such as one with a pin, a ticket or a share link.
    violation: Option<String>,
}

/// Deletes a run. Trends, findings and its campaign still count it.
#[utoipa::path(delete, path = "/runs/{name}/{time}", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time"), RemoveQuery),
    responses((status = 204, description = "it is deleted"), (status = 409, description = "it is in progress, or it has a violation or is kept, and violation=yes is missing")))]
pub(crate) async fn remove(
    State(state): State<AppState>,
    InRun(run): InRun,
    QueryParams(query): QueryParams<RemoveQuery>,
) -> Result<StatusCode, ApiError> {
    let sure = query.violation.as_deref() == Some("yes");
    let removed = tokio::task::spawn_blocking(move || -> Result<(), ApiError> {
        let (id, held) = (run.id(), policy(state.queue.campaigns(), Retention::default()).held);
        let refusal = match state.index.kept(&held, Utc::now())?.get(&id.to_string()) {
            Some(Kept::NoRun) => {
                let hint = "Perjury deletes no directory that it does not know.";
                return Err(ApiError::conflict(format!("{id} holds no run"), hint));
            }
            Some(why) => Some(format!("{id} is one of the {}, which are kept", why.runs())),
            None if state.store.load(id)?.summary.is_without_violation() => None,
            None => Some(format!("{id} has a violation, or has not been checked")),
        };
        if let Some(why) = refusal.filter(|_| !sure) {
            let hint = "Repeat the request with violation=yes to delete it anyway.";
            return Err(ApiError::conflict(why, hint));
        }
        let failure = state.index.delete(std::slice::from_ref(id))?.failures.pop();
        failure.map_or(Ok(()), |error| Err(error.into()))
    });
    removed.await??;
    Ok(StatusCode::NO_CONTENT)
}
