//! Exports a run: the bundle, the one-file report, text for a tracker.

use crate::AppState;
use crate::access::Caller;
use crate::error::ApiError;
use crate::judge::{Scratch, Task};
use crate::private_text::is_included;
use crate::routes::params::{InRun, InSharedRun, QueryParams, filter_of, given};
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use perjury_checker::Report;
use perjury_evidence::ticket::Tracker;
use perjury_evidence::{OpenedBundle, Redaction, bundle_name, public_id};
use perjury_history::{Header, jsonl};
use perjury_privacy::{Audience, Filter};
use perjury_render::Export;
use perjury_store::RunDir;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::ffi::OsStr;
use std::sync::Arc;
use utoipa::IntoParams;

/// What the evidence shows and hides.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct EvidenceQuery {
    /// The anomaly to show, by name; `lost-write:2` is its second case. The worst one when absent.
    anomaly: Option<String>,
    /// What gets pseudonyms even if Perjury generated it or it is included, separated by commas: values, hosts, keys.
    redact: Option<String>,
    /// Whether to include the user's records and names, command lines, programs' output and all properties, which may hold secrets.
    include_private: Option<bool>,
}

/// Creates one file of evidence, and returns its name and its bytes.
pub(crate) async fn made(
    state: &AppState,
    caller: &Caller,
    run: &RunDir,
    query: EvidenceQuery,
    out: Option<&str>,
) -> Result<(String, Vec<u8>), ApiError> {
    let command =
        ["evidence".to_owned()].into_iter().chain(out.map(|name| format!("--out={name}")));
    let (name, scratch) = exported(state, caller, run, query, command.collect()).await?;
    let bytes = tokio::fs::read(scratch.path.join(&name)).await.map_err(broken)?;
    Ok((name, bytes))
}

/// Runs a command that exports a run. Returns what it printed, and the folder in which it worked.
async fn exported(
    state: &AppState,
    caller: &Caller,
    run: &RunDir,
    query: EvidenceQuery,
    command: Vec<String>,
) -> Result<(String, Scratch), ApiError> {
    let redact = given(query.redact).unwrap_or_default();
    redact.parse::<Redaction>().map_err(|e| {
        ApiError::bad_request(e.to_string(), "Omit redact to hide only what is the user's.")
    })?;
    let (id, anomaly) = (run.id().to_string(), given(query.anomaly));
    let anomaly = anomaly.map(|name| format!("--anomaly={name}"));
    let redact = format!("--redact={redact}");
    let scratch = Scratch::new(state.store.root())?;
    let root = state.store.root().canonicalize().map_err(broken)?;
    let mut args = Vec::from_iter(command.iter().chain([&redact]).chain(&anomaly).map(OsStr::new));
    args.extend([OsStr::new("--store"), root.as_os_str()]);
    if is_included(caller, query.include_private)? {
        args.extend(["--include-private", "--yes"].map(OsStr::new));
    }
    // The name of a run may begin as an option does.
    args.extend(["--", &id].map(OsStr::new));
    let hint = "The run's page lists its anomalies.";
    let task =
        Task { caller, name: &id, scratch: &scratch.path, args: &args, memory_mib: None, hint };
    let said = state.judge.perform(task).await?.stdout;
    Ok((String::from_utf8_lossy(&said).trim().to_owned(), scratch))
}

fn broken(error: std::io::Error) -> ApiError {
    ApiError::internal(format!("the evidence is not there: {error}"))
}

/// The evidence bundle: report, history, plan, logs and a manifest of hashes in one zip.
#[utoipa::path(get, path = "/runs/{name}/{time}/evidence", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time"), EvidenceQuery),
    responses((status = 200, description = "a zip file", content_type = "application/zip"), (status = 422, description = "the run shows no such anomaly, or holds nothing to prove")))]
pub(crate) async fn evidence(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    InSharedRun { run, .. }: InSharedRun,
    QueryParams(query): QueryParams<EvidenceQuery>,
) -> Result<Response, ApiError> {
    let (name, bytes) = made(&state, &caller, &run, query, None).await?;
    Ok(saved(bytes, "application/zip", &name))
}

/// The report as one HTML file that needs no server.
#[utoipa::path(get, path = "/runs/{name}/{time}/report.html", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time"), EvidenceQuery),
    responses((status = 200, description = "an HTML file to be saved", content_type = "text/html"), (status = 422, description = "the run shows no such anomaly, or holds nothing to prove")))]
pub(crate) async fn report(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    InSharedRun { run, .. }: InSharedRun,
    QueryParams(query): QueryParams<EvidenceQuery>,
) -> Result<Response, ApiError> {
    let (_, bytes) = made(&state, &caller, &run, query, Some("report.html")).await?;
    Ok(saved(bytes, "text/html; charset=utf-8", &format!("{}.html", shown_id(&state, &run)?)))
}

/// Every lost or duplicated record, as a table that is safe to open in a spreadsheet.
#[utoipa::path(get, path = "/runs/{name}/{time}/records.csv", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time"), EvidenceQuery),
    responses((status = 200, description = "a CSV file to be saved", content_type = "text/csv"), (status = 422, description = "the run holds nothing to prove")))]
pub(crate) async fn records(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    InSharedRun { run, .. }: InSharedRun,
    QueryParams(query): QueryParams<EvidenceQuery>,
) -> Result<Response, ApiError> {
    let (_, bytes) = made(&state, &caller, &run, query, Some("records.csv")).await?;
    Ok(saved(bytes, "text/csv; charset=utf-8", &format!("{}.csv", shown_id(&state, &run)?)))
}

/// The run as the name of a file that is passed on.
fn shown_id(state: &AppState, run: &RunDir) -> Result<String, ApiError> {
    let id = run.id();
    Ok(public_id(&filter_of(&state.store.run_dir(id)?)?, id.name(), id.time()))
}

/// Everything is saved and not opened: nothing that a broker wrote becomes a page of this server.
pub(super) fn saved(bytes: Vec<u8>, mime: &'static str, name: &str) -> Response {
    let mut response = ([(header::CONTENT_TYPE, mime)], bytes).into_response();
    let plain: String = name
        .chars()
        .map(|c| if c.is_ascii_alphanumeric() || "._-".contains(c) { c } else { '-' })
        .collect();
    if let Ok(value) = HeaderValue::from_str(&format!("attachment; filename=\"{plain}\"")) {
        response.headers_mut().insert(header::CONTENT_DISPOSITION, value);
    }
    response
}

/// The tracker that the ticket is for, and what the ticket hides.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct TicketQuery {
    /// `github` (the default, also for GitLab and Gitea) or `jira`.
    flavor: Option<String>,
    /// A finding's signature or an anomaly. The ticket is then the one that a POST would file, without its link to this server, and
    /// the default flavor is that of the server's tracker.
    anomaly: Option<String>,
    /// What gets pseudonyms even if Perjury generated it or it is included, separated by commas: values, hosts, keys.
    redact: Option<String>,
    /// Whether to include the user's records and names, command lines, programs' output and all properties, which may hold secrets.
    include_private: Option<bool>,
}

/// The report as a ticket.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Ticket {
    /// One line of at most 80 characters.
    title: String,
    /// At most 60 lines and a diagram in the tracker's markup, with the title as their heading.
    text: String,
    /// The file name of the downloaded evidence, which the text mentions as an attachment.
    attachment: String,
}

/// The report as a ticket that can be sent unchanged.
#[utoipa::path(get, path = "/runs/{name}/{time}/ticket", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time"), TicketQuery),
    responses((status = 200, description = "title and text", body = Ticket), (status = 422, description = "the run shows no such anomaly")))]
pub(crate) async fn ticket(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    InSharedRun { run, .. }: InSharedRun,
    QueryParams(query): QueryParams<TicketQuery>,
) -> Result<Json<Ticket>, ApiError> {
    drawn(&state, &caller, &run, query).await.map(Json)
}

/// A ticket in the server's tracker.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct FiledTicket {
    /// Its address.
    url: String,
}

/// Files the run in the server's tracker with its evidence, and marks its finding as reported. A finding that has a ticket gets no second.
#[utoipa::path(post, path = "/runs/{name}/{time}/ticket", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time"), EvidenceQuery),
    responses((status = 200, description = "the new ticket, or the earlier one", body = FiledTicket), (status = 409, description = "the server has no tracker"), (status = 422, description = "the evidence cannot be made, or the tracker did not take it")))]
pub(crate) async fn file_ticket(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    InRun(run): InRun,
    headers: HeaderMap,
    QueryParams(query): QueryParams<EvidenceQuery>,
) -> Result<Json<FiledTicket>, ApiError> {
    let hint = "The server takes its tracker from --tracker, --tracker-url and --tracker-project.";
    let target = state
        .tracker
        .as_ref()
        .ok_or_else(|| ApiError::conflict("this server has no tracker", hint))?;
    let mut command = vec![
        "ticket".to_owned(),
        format!("--tracker={}", target.tracker()),
        format!("--url={}", target.url()),
        format!("--project={}", target.project()),
    ];
    command.extend(target.issue_type().map(|name| format!("--issue-type={name}")));
    command.extend(target.fields().iter().map(|field| format!("--field={field}")));
    // Only the browser knows under which address this server is reached.
    let origin = headers.get(header::ORIGIN).and_then(|origin| origin.to_str().ok());
    let origin = origin.filter(|origin| origin.starts_with("http") && !origin.contains('['));
    let audience = match query.include_private {
        Some(true) => Audience::Trusted,
        _ => Audience::Public,
    };
    let asked = query.redact.as_deref().and_then(|all| all.parse().ok()).unwrap_or_default();
    let filter = Filter::new(&Value::Null, &Value::Null, audience, asked);
    let hides_hosts = origin.is_some_and(|origin| filter.text(origin) != origin);
    command.extend(
        origin.filter(|_| !hides_hosts).map(|origin| format!("--link={origin}/runs/{}", run.id())),
    );
    // A browser that leaves must not stop it between the ticket and its attachment.
    let filing = tokio::spawn(async move { exported(&state, &caller, &run, query, command).await });
    let (url, _) = filing.await?.map_err(|error| error.advising(hint))?;
    Ok(Json(FiledTicket { url }))
}

async fn drawn(
    state: &AppState,
    caller: &Caller,
    run: &RunDir,
    query: TicketQuery,
) -> Result<Ticket, ApiError> {
    let TicketQuery { flavor, anomaly, redact, include_private } = query;
    let (flavor, anomaly) = (given(flavor), given(anomaly));
    let draw: fn(&Export<'_>) -> String = match flavor.as_deref() {
        None | Some("github") => |export| export.markdown(),
        Some("jira") => |export| export.jira(),
        Some(other) => {
            let message = format!("there is no ticket format {other:?}");
            return Err(ApiError::bad_request(message, "flavor is github or jira."));
        }
    };
    if anomaly.is_some() {
        let query = EvidenceQuery { anomaly, redact, include_private };
        return preview(state, caller, run, query, flavor.as_deref()).await;
    }
    let (redact, id) = (given(redact), run.id());
    let filter = match is_included(caller, include_private)? {
        true => Filter::including_private(),
        false => filter_of(&state.store.run_dir(id)?)?,
    };
    let (mut export, shown, attachment) = if redact.is_some() || filter.needs_rows() {
        let query = EvidenceQuery { anomaly: None, redact, include_private };
        of_bundle(state, caller, run, query).await?
    } else {
        let (checked, header) = stored(state, caller, run).await?;
        (filter.export(&checked, &header), id.to_string(), bundle_name(&id.to_string(), &checked))
    };
    (export.origin.run, export.origin.bundle) = (Some(shown), Some(attachment.clone()));
    Ok(Ticket { title: export.title(), text: draw(&export), attachment })
}

/// The ticket as it would be filed. It quotes the hash of its bundle, so that is made too.
async fn preview(
    state: &AppState,
    caller: &Caller,
    run: &RunDir,
    query: EvidenceQuery,
    flavor: Option<&str>,
) -> Result<Ticket, ApiError> {
    let tracker = match (flavor, state.tracker.as_ref().map(|target| target.tracker())) {
        (Some("jira"), _) | (None, Some(Tracker::Jira)) => Tracker::Jira,
        (_, Some(Tracker::Github)) => Tracker::Github,
        // Its tickets are plain Markdown.
        _ => Tracker::Gitea,
    };
    let command = vec!["evidence".to_owned(), format!("--ticket-for={tracker}")];
    let (said, _) = exported(state, caller, run, query, command).await?;
    serde_json::from_str(&said).map_err(|e| ApiError::internal(format!("no ticket: {e}")))
}

async fn stored(
    state: &AppState,
    caller: &Caller,
    run: &RunDir,
) -> Result<(Report, Header), ApiError> {
    let (store, id) = (Arc::clone(&state.store), run.id().clone());
    let loaded = tokio::task::spawn_blocking(move || store.load(&id)).await??;
    let report = loaded.report.and_then(|report| serde_json::from_value::<Report>(report).ok());
    let report = match report {
        Some(report) => report,
        // No report was saved for it.
        None => state.judge.report(caller, &state.store, run).await?,
    };
    let header = loaded.header.and_then(|header| serde_json::from_value(header).ok());
    Ok((report, header.unwrap_or_default()))
}

/// The report in the run's bundle, so that a ticket has the pseudonyms of its attachment; what that calls the run; and its name.
async fn of_bundle(
    state: &AppState,
    caller: &Caller,
    run: &RunDir,
    query: EvidenceQuery,
) -> Result<(Export<'static>, String, String), ApiError> {
    let (name, bytes) = made(state, caller, run, query, None).await?;
    let read = move || -> Result<_, Box<dyn std::error::Error + Send + Sync>> {
        let bundle = OpenedBundle::open(bytes, &name)?;
        let options = jsonl::ReadOptions::default();
        let header = jsonl::read_header(bundle.history()?.as_slice(), &name, &options)?;
        let report: Report = serde_json::from_slice(&bundle.content("report.json")?)?;
        Ok((Export::unfiltered(&report, &header).into_owned(), bundle.manifest()?.run, name))
    };
    tokio::task::spawn_blocking(read).await?.map_err(|error| ApiError::internal(error.to_string()))
}
