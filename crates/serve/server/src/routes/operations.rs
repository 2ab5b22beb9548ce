//! The operations of a run: by index, by search, and by offset in a log.

use crate::error::{ApiError, PreparingAnswer};
use crate::histories::Windows;
use crate::routes::params::{InSharedRun, QueryParams, commas, filtered, given};
use axum::response::Response;
use perjury_history::{Kind, Process};
use perjury_render::view::WINDOW_BYTES_MAX;
use perjury_render::view::filter::{Ended, Filter, Found, ProcessFilter, search};
use perjury_render::view::log::{LogView, log as build_log};
use perjury_render::view::operation::{Op, OperationView};
use perjury_store::RunDir;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

const LIMIT_DEFAULT: usize = 50;
const LIMIT_MAX: usize = 1000;
const INDICES_MAX: usize = 1000;
/// How many polled records of one operation are sent with a search, and with a request by index.
const RECORDS_IN_SEARCH: usize = 100;
const RECORDS_BY_INDEX: usize = 5000;
/// How many offsets of a log are sent at once.
const LOG_ROWS_MAX: i64 = 2000;

/// A filter for operations.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct OperationsQuery {
    /// Indices of events, separated by commas. If it is given, all other parameters are ignored.
    index: Option<String>,
    /// A client's number, `nemesis`, `cluster`, or `all`; clients if absent.
    process: Option<String>,
    f: Option<String>,
    /// `ok`, `fail`, `info`, or `open` for operations that never completed.
    #[serde(rename = "type")]
    kind: Option<String>,
    key: Option<String>,
    offset: Option<i64>,
    value: Option<String>,
    error: Option<String>,
    /// Only operations that began within this window, in ns since the start of the run.
    since: Option<i64>,
    until: Option<i64>,
    /// The index at which the page begins.
    from: Option<usize>,
    limit: Option<usize>,
}

/// Operations, in the order of their invocations.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "OperationPage")]
pub(crate) struct OperationsAnswer {
    #[schemars(with = "Vec<OperationView>")]
    operations: Vec<Shown>,
    /// The total number of matches.
    total: usize,
    /// How many of them come before the first one here.
    before: usize,
    /// `from` of the next page, if there is one.
    next: Option<usize>,
}

/// An operation from the first screen, or from the history.
#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Shown {
    Kept(Value),
    Read(Box<OperationView>),
}

/// Operations by index or by search. A page of very large ones ends early.
#[utoipa::path(get, path = "/runs/{name}/{time}/operations", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time"), OperationsQuery),
    responses((status = 200, description = "one page of operations", body = OperationsAnswer),
        (status = 202, description = "the index of a long history is being built; try again", body = PreparingAnswer)))]
pub(crate) async fn operations(
    InSharedRun { run, state, filter, .. }: InSharedRun,
    QueryParams(query): QueryParams<OperationsQuery>,
) -> Result<Response, ApiError> {
    if let Some(indices) = given(query.index.clone()) {
        let (dir, wanted) = (run.clone(), indices);
        let kept = tokio::task::spawn_blocking(move || kept(&dir, &wanted)).await??;
        if let Some(answer) = kept {
            return Ok(filtered(&filter, answer));
        }
    }
    let windows = state.histories.windows(&run).await?;
    let answer = tokio::task::spawn_blocking(move || match given(query.index.clone()) {
        Some(indices) => by_index(&windows, &indices),
        None => by_search(&windows, query),
    });
    Ok(filtered(&filter, answer.await??))
}

/// The operations of these indices, if all of them were kept for the first screen of a long history.
fn kept(run: &RunDir, indices: &str) -> Result<Option<OperationsAnswer>, ApiError> {
    let Some(mut kept) = run.first_screen()? else { return Ok(None) };
    let Value::Array(all) = kept["operations"].take() else { return Ok(None) };
    let at = |op: &Value, row: &str| op[row]["index"].as_u64();
    let mut found: BTreeMap<usize, Value> = BTreeMap::new();
    for text in commas(Some(indices)).take(INDICES_MAX) {
        let Ok(index) = text.parse::<u64>() else { return Ok(None) };
        let place = all
            .iter()
            .position(|op| at(op, "invoke") == Some(index) || at(op, "complete") == Some(index));
        let Some(place) = place else { return Ok(None) };
        found.insert(place, all[place].clone());
    }
    let operations: Vec<Shown> = found.into_values().map(Shown::Kept).collect();
    Ok(Some(OperationsAnswer { total: operations.len(), operations, before: 0, next: None }))
}

impl Windows {
    /// The operation of a row; `None` beyond the last one.
    fn op(&self, row: usize) -> Result<Option<Op>, ApiError> {
        Ok(match self {
            Windows::Whole(history) => (row < history.len()).then(|| Op::of(history, row)),
            Windows::Paged(paged) => paged.op(row)?,
        })
    }

    /// As many of these as fit into one answer, at least one, and the index of the first that is left out.
    fn views(
        &self,
        ops: impl IntoIterator<Item = Op>,
        records_max: usize,
    ) -> Result<(Vec<Shown>, Option<usize>), ApiError> {
        let (mut views, mut bytes) = (Vec::new(), 0);
        for op in ops {
            let view = match self {
                Windows::Whole(history) => OperationView::of(history, op, records_max),
                Windows::Paged(paged) => paged.view(op, records_max)?,
            };
            bytes += view.weight();
            if bytes > WINDOW_BYTES_MAX && !views.is_empty() {
                return Ok((views, Some(op.first())));
            }
            views.push(Shown::Read(Box::new(view)));
        }
        Ok((views, None))
    }

    fn search(&self, filter: &Filter, from: usize, limit: usize) -> Result<Found, ApiError> {
        Ok(match self {
            Windows::Whole(history) => {
                let Ok(found) = search(&**history, filter, from, limit);
                found
            }
            Windows::Paged(paged) => search(&**paged, filter, from, limit)?,
        })
    }

    fn log(&self, key: &str, from: i64, to: i64) -> Result<Option<LogView>, ApiError> {
        Ok(match self {
            Windows::Whole(history) => build_log(history, key, from, to),
            Windows::Paged(paged) => paged.log(key, from, to)?,
        })
    }
}

fn by_index(windows: &Windows, indices: &str) -> Result<OperationsAnswer, ApiError> {
    let mut ops: BTreeMap<usize, Op> = BTreeMap::new();
    for text in commas(Some(indices)).take(INDICES_MAX) {
        let index = text.parse::<usize>().map_err(|_| {
            ApiError::bad_request(
                format!("{text:?} is not the index of an event"),
                "Give non-negative integers, separated by commas: index=4071,5120.",
            )
        })?;
        // An index beyond the end is left out: reports outlive torn histories.
        ops.extend(windows.op(index)?.map(|op| (op.first(), op)));
    }
    let total = ops.len();
    let (operations, next) = windows.views(ops.into_values(), RECORDS_BY_INDEX)?;
    Ok(OperationsAnswer { operations, total, before: 0, next })
}

fn by_search(windows: &Windows, query: OperationsQuery) -> Result<OperationsAnswer, ApiError> {
    let filter = Filter {
        who: who(query.process.as_deref())?,
        f: given(query.f),
        ended: ended(query.kind.as_deref())?,
        key: given(query.key),
        offset: query.offset,
        value: given(query.value),
        error: given(query.error),
        since: query.since,
        until: query.until,
    };
    let limit = query.limit.unwrap_or(LIMIT_DEFAULT).clamp(1, LIMIT_MAX);
    let found = windows.search(&filter, query.from.unwrap_or(0), limit)?;
    let (operations, cut) = windows.views(found.operations, RECORDS_IN_SEARCH)?;
    Ok(OperationsAnswer {
        operations,
        total: found.total,
        before: found.before,
        next: cut.or(found.next),
    })
}

fn who(process: Option<&str>) -> Result<ProcessFilter, ApiError> {
    Ok(match process.map(str::trim) {
        None | Some("") => ProcessFilter::Clients,
        Some("all") => ProcessFilter::All,
        Some("nemesis") => ProcessFilter::One(Process::Nemesis),
        Some("cluster") => ProcessFilter::One(Process::Cluster),
        Some(number) => ProcessFilter::One(Process::Client(number.parse().map_err(|_| {
            ApiError::bad_request(
                format!("{number:?} is not a process"),
                "A process is a client's number, nemesis, cluster, or all.",
            )
        })?)),
    })
}

fn ended(kind: Option<&str>) -> Result<Option<Ended>, ApiError> {
    Ok(Some(match kind.map(str::trim) {
        None | Some("") => return Ok(None),
        Some("ok") => Ended::As(Kind::Ok),
        Some("fail") => Ended::As(Kind::Fail),
        Some("info") => Ended::As(Kind::Info),
        Some("open" | "invoke") => Ended::Open,
        Some(other) => {
            return Err(ApiError::bad_request(
                format!("{other:?} is not an outcome"),
                "type is ok, fail, info, or open.",
            ));
        }
    }))
}

/// A window of a key's log.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct LogQuery {
    key: String,
    from: Option<i64>,
    to: Option<i64>,
}

/// A window of the log of one key.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct LogAnswer(LogView);

/// Who wrote and who read each offset of a key.
#[utoipa::path(get, path = "/runs/{name}/{time}/log", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time"), LogQuery),
    responses((status = 200, description = "who wrote and who read each offset of a key", body = LogAnswer),
        (status = 422, description = "the values at these offsets are too large for one answer"),
        (status = 202, description = "the index of a long history is being built; try again", body = PreparingAnswer)))]
pub(crate) async fn log(
    InSharedRun { run, state, filter, .. }: InSharedRun,
    QueryParams(query): QueryParams<LogQuery>,
) -> Result<Response, ApiError> {
    let windows = state.histories.windows(&run).await?;
    let from = query.from.unwrap_or(0);
    let most = from.saturating_add(LOG_ROWS_MAX - 1);
    let to = query.to.unwrap_or(most).min(most);
    let key = query.key.clone();
    let view = tokio::task::spawn_blocking(move || windows.log(&key, from, to)).await??;
    if view.as_ref().is_some_and(|view| view.is_too_large) {
        let message = format!("the values from offset {from} to {to} are too large for one answer");
        return Err(ApiError::unprocessable(message, "Ask for fewer offsets: from=0&to=9."));
    }
    view.map(|view| filtered(&filter, LogAnswer(view))).ok_or_else(|| {
        ApiError::not_found(
            format!("no send or poll of the history uses the key {:?}", query.key),
            "Keys are topic-partitions such as orders-2; the report lists them.",
        )
    })
}
