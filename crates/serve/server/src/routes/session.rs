//! Signing in from a browser, and links that show one run.

use crate::AppState;
use crate::access::rate::ClientKey;
use crate::access::{Caller, Role, TokenError, TokenInfo};
use crate::assets;
use crate::error::ApiError;
use crate::routes::params::{At, Body, InRun, QueryParams};
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// How long a browser stays signed in, in seconds.
const SESSION_SECONDS: i64 = 12 * 3600;
/// No link lasts longer, in hours.
const SHARE_HOURS_MAX: u32 = 24 * 90;

/// The caller's identity and permissions.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Session {
    /// Whether a session identifies the caller.
    authenticated: bool,
    role: Option<Role>,
    /// The server was started with `--no-token`: every user of its machine may do everything.
    open: bool,
    /// The value that state-changing requests must send as `X-CSRF-Token`.
    csrf: Option<String>,
    /// The only run that a share link gives access to.
    only: Option<String>,
    /// The project in which the caller can file tickets, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    tracker: Option<TrackerProject>,
}

/// Where the server files tickets.
#[derive(Debug, Serialize, JsonSchema)]
struct TrackerProject {
    project: String,
    /// Whether the evidence can be attached.
    takes_files: bool,
}

fn tracker(state: &AppState, role: Option<Role>) -> Option<TrackerProject> {
    let target = state.tracker.as_ref().filter(|_| role >= Some(Role::Run))?;
    Some(TrackerProject {
        project: target.project().to_owned(),
        takes_files: target.tracker().takes_files(),
    })
}

/// The current session.
#[utoipa::path(get, path = "/session", tag = "access",
    responses((status = 200, description = "the session", body = Session)))]
pub(crate) async fn session(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
) -> Json<Session> {
    Json(Session {
        authenticated: !caller.session.is_empty(),
        role: caller.role,
        open: caller.role.is_some() && caller.token.is_none(),
        csrf: caller.role.map(|_| state.sessions.csrf(&caller.session)),
        tracker: tracker(&state, caller.role),
        only: caller.only,
    })
}

/// A token to sign in with.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Login {
    /// The token.
    token: String,
}

/// Exchanges a token for a session cookie.
#[utoipa::path(post, path = "/session", tag = "access", request_body = Login,
    responses((status = 200, description = "as GET; sets the cookie", body = Session), (status = 401, description = "no such token")))]
pub(crate) async fn login(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    Body(login): Body<Login>,
) -> Result<Response, ApiError> {
    let token = known(&state, &caller, &login.token)?.ok_or_else(ApiError::wrong_token)?;
    let session = begin(&state, &token);
    let answer = Session {
        authenticated: true,
        role: Some(token.role),
        open: false,
        csrf: Some(state.sessions.csrf(&session)),
        only: token.run.clone(),
        tracker: tracker(&state, Some(token.role)),
    };
    Ok(with_cookie(&state, Json(answer).into_response(), &session, seconds(&token)))
}

/// The token that this is. Wrong ones are counted.
fn known(state: &AppState, caller: &Caller, secret: &str) -> Result<Option<TokenInfo>, ApiError> {
    let token = state.tokens.find(secret.trim());
    if token.is_none() {
        state.rates.admit(ClientKey::WrongToken(caller.address))?;
    }
    Ok(token)
}

/// How long a browser that showed this token stays signed in, in seconds.
fn seconds(token: &TokenInfo) -> i64 {
    token.expires.map_or(SESSION_SECONDS, |at| (at - Utc::now()).num_seconds().min(SESSION_SECONDS))
}

fn begin(state: &AppState, token: &TokenInfo) -> String {
    state.sessions.begin(token.id(), Utc::now().timestamp() + seconds(token))
}

/// A token in the URL.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct LoginQuery {
    /// The token that `perjury serve` printed.
    token: Option<String>,
}

/// The sign-in page. With a token in the URL, as `perjury serve` prints it, it signs in at once.
#[utoipa::path(get, path = "/login", tag = "access", params(LoginQuery),
    responses((status = 200, description = "the page"), (status = 303, description = "to the list of runs; sets the cookie"), (status = 403, description = "the token is not valid; the page says so")))]
pub(crate) async fn enter(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
    QueryParams(query): QueryParams<LoginQuery>,
) -> Result<Response, ApiError> {
    let Some(secret) = query.token else { return Ok(assets::drawn(StatusCode::OK, &headers)) };
    Ok(match known(&state, &caller, &secret)? {
        Some(token) => entered(&state, &token),
        None => assets::drawn(StatusCode::FORBIDDEN, &headers),
    })
}

/// Signs in, and leads to what the token shows: an address without it.
fn entered(state: &AppState, token: &TokenInfo) -> Response {
    let response = (StatusCode::SEE_OTHER, [(header::LOCATION, page_of(token))]).into_response();
    with_cookie(state, response, &begin(state, token), seconds(token))
}

fn page_of(token: &TokenInfo) -> String {
    token.run.as_ref().map_or("/".into(), |run| format!("/runs/{run}"))
}

/// Signs out and invalidates the session.
#[utoipa::path(delete, path = "/session", tag = "access",
    responses((status = 204, description = "the session has ended, and the cookie is gone")))]
pub(crate) async fn logout(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
) -> Result<Response, ApiError> {
    state.sessions.end(&caller.session)?;
    Ok(with_cookie(&state, StatusCode::NO_CONTENT.into_response(), "", 0))
}

/// Sets the cookie. Scripts cannot read it, and no page elsewhere has it sent along with what it posts.
fn with_cookie(state: &AppState, mut response: Response, session: &str, seconds: i64) -> Response {
    let name = state.sessions.cookie();
    let cookie = format!("{name}={session}; Path=/; HttpOnly; SameSite=Lax; Max-Age={seconds}");
    if let Ok(value) = HeaderValue::from_str(&cookie) {
        response.headers_mut().insert(header::SET_COOKIE, value);
    }
    response
}

/// How long a link is valid, and what it shows.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Share {
    /// Hours, 1 to 2,160.
    hours: u32,
    /// Whether it also shows the user's command lines, their programs' output and all properties, which may hold secrets.
    #[serde(default)]
    include_private: bool,
}

/// A link that shows one run.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct SharedLink {
    /// Its path on this server. It is returned only once.
    url: String,
    /// When it expires, RFC 3339.
    expires: String,
}

/// An existing link, without its secret.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct KnownLink {
    name: String,
    /// When it was made, RFC 3339.
    created: String,
    /// When it expires, RFC 3339.
    expires: Option<String>,
}

/// The links that show one run.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct KnownLinks {
    links: Vec<KnownLink>,
}

fn format_time(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::Secs, true)
}

impl From<TokenError> for ApiError {
    fn from(error: TokenError) -> ApiError {
        match error {
            TokenError::Store(e) => e.into(),
            TokenError::Json { .. } => ApiError::internal(error.to_string()),
            TokenError::NoSuchToken(name) => ApiError::not_found(
                format!("there is no link {name}"),
                "GET .../share names those that work.",
            ),
            TokenError::BadName(why) => ApiError::conflict(why, "Revoke links that nobody needs."),
        }
    }
}

/// The share links of this run that are still valid.
#[utoipa::path(get, path = "/runs/{name}/{time}/share", tag = "access", params(("name", description = "the run's name"), ("time", description = "the run's time")),
    responses((status = 200, description = "the full list", body = KnownLinks)))]
pub(crate) async fn links(
    State(state): State<AppState>,
    InRun(run): InRun,
) -> Result<Json<KnownLinks>, ApiError> {
    let id = run.id().to_string();
    let shows = |token: &TokenInfo| token.run.as_ref() == Some(&id);
    let links = state.tokens.list()?.into_iter().filter(shows).map(|token| KnownLink {
        name: token.name,
        created: format_time(token.created),
        expires: token.expires.map(format_time),
    });
    Ok(Json(KnownLinks { links: links.collect() }))
}

/// Creates a link that shows this run to anybody who has it. It works until it expires or is revoked, and only while the token
/// that created it is valid.
#[utoipa::path(post, path = "/runs/{name}/{time}/share", tag = "access", request_body = Share, params(("name", description = "the run's name"), ("time", description = "the run's time")),
    responses((status = 200, description = "the link", body = SharedLink)))]
pub(crate) async fn share(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    InRun(run): InRun,
    Body(share): Body<Share>,
) -> Result<Json<SharedLink>, ApiError> {
    if share.hours == 0 || share.hours > SHARE_HOURS_MAX {
        return Err(ApiError::bad_request(
            format!("a link cannot last {} hours", share.hours),
            "Give 1 to 2160 hours.",
        ));
    }
    let expires = Utc::now() + TimeDelta::hours(i64::from(share.hours));
    let link = state.tokens.share(
        &run.id().to_string(),
        caller.token.as_deref(),
        expires,
        share.include_private,
    )?;
    Ok(Json(SharedLink { url: format!("/share/{}", link.secret), expires: format_time(expires) }))
}

/// Revokes a share link of this run. Anybody who opened it loses access.
#[utoipa::path(delete, path = "/runs/{name}/{time}/share/{link}", tag = "access", params(("name", description = "the run's name"), ("time", description = "the run's time"), ("link", description = "the link's name")),
    responses((status = 204, description = "it is revoked"), (status = 404, description = "not found")))]
pub(crate) async fn unshare(
    State(state): State<AppState>,
    InRun(run): InRun,
    At(named): At<(String, String, String)>,
) -> Result<StatusCode, ApiError> {
    let link = named.2;
    let id = run.id().to_string();
    if !state.tokens.list()?.iter().any(|t| t.name == link && t.run.as_ref() == Some(&id)) {
        return Err(TokenError::NoSuchToken(link).into());
    }
    state.tokens.revoke(&link)?;
    Ok(StatusCode::NO_CONTENT)
}

/// Opens a share link: starts a session that can see only its run.
#[utoipa::path(get, path = "/share/{link}", tag = "access", params(("link", description = "the link's text")),
    responses((status = 303, description = "to the run's page; sets the cookie"), (status = 403, description = "the link has expired or is not valid")))]
pub(crate) async fn open_share(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
    At(link): At<String>,
) -> Result<Response, ApiError> {
    let Some(token) = known(&state, &caller, &link)?.filter(|token| token.run.is_some()) else {
        // The page says the same, and what to do.
        if assets::wants_page(&headers) {
            return Ok(assets::drawn(StatusCode::FORBIDDEN, &headers));
        }
        return Err(ApiError::bad_share());
    };
    // A client that may see every run keeps its own session.
    if caller.role.is_some() && caller.only.is_none() {
        return Ok((StatusCode::SEE_OTHER, [(header::LOCATION, page_of(&token))]).into_response());
    }
    Ok(entered(&state, &token))
}
