//! Access control.
//!
//! There are three roles, each including the one before: *read* views runs, *run* starts and controls them, *admin* deletes
//! them. A client is identified by a token in `Authorization`, or by a session cookie obtained with a token or a share
//! link. Only with `--no-token` does the server treat every user of this machine as an admin.
//!
//! One function derives the required role from a request's method and path ([`need`]). Anything that it does not list needs
//! *admin*, so a forgotten route is closed.

pub(crate) mod rate;
mod session;
mod tokens;

pub(crate) use session::Sessions;
pub use tokens::{NewToken, TokenError, TokenInfo, Tokens};

use crate::AppState;
use crate::error::ApiError;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderMap, HeaderName, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use rate::ClientKey;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Carries the token against forged requests.
pub(crate) const CSRF_HEADER: HeaderName = HeaderName::from_static("x-csrf-token");

/// Headers that proxies add to a forwarded request: its client is not on this machine.
const FORWARDED: [&str; 4] = ["forwarded", "x-forwarded-for", "x-real-ip", "via"];

/// The permissions of a token.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// See runs and reports.
    Read,
    /// Start and control runs and campaigns, upload histories, share runs.
    Run,
    /// Delete runs.
    Admin,
}

impl Role {
    /// Its name.
    pub fn as_str(self) -> &'static str {
        match self {
            Role::Read => "read",
            Role::Run => "run",
            Role::Admin => "admin",
        }
    }
}

impl std::str::FromStr for Role {
    type Err = String;

    fn from_str(text: &str) -> Result<Role, String> {
        match text {
            "read" => Ok(Role::Read),
            "run" => Ok(Role::Run),
            "admin" => Ok(Role::Admin),
            other => Err(format!("there is no role {other:?}; the roles are admin, run and read")),
        }
    }
}

/// What a request needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Requirement {
    /// Nothing.
    Nothing,
    /// A role.
    Role(Role),
}

/// The client of a request, as handlers see it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Caller {
    /// Its role; `None` if it is not authenticated.
    pub(crate) role: Option<Role>,
    /// The one run that a share link shows, `<name>/<time>`.
    pub(crate) only: Option<String>,
    /// Whether private text is kept from it.
    pub(crate) is_restricted: bool,
    /// The id of the token that grants this; `None` if no token is required.
    pub(crate) token: Option<String>,
    /// Its address.
    pub(crate) address: IpAddr,
    /// Whether it authenticated with a token in `Authorization`, which no browser adds by itself.
    by_header: bool,
    /// The source of the CSRF token: the session, or nothing while everything is open.
    pub(crate) session: String,
}

impl Caller {
    /// Whether it has sent a token that this server does not know.
    fn has_wrong_token(&self) -> bool {
        self.by_header && self.role.is_none()
    }

    /// The key under which its requests are counted.
    pub(crate) fn client_key(&self) -> ClientKey {
        self.token.clone().map_or(ClientKey::Address(self.address), ClientKey::Token)
    }
}

/// What a request of this method and path needs.
pub(crate) fn need(method: &Method, path: &str) -> Requirement {
    let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
    let reads = method == Method::GET || method == Method::HEAD;
    match parts.as_slice() {
        ["api", "v1", "session" | "openapi.json"] => Requirement::Nothing,
        ["metrics"] => Requirement::Role(Role::Read),
        ["api", "v1", "runs", _, _, "share", ..] => Requirement::Role(Role::Run),
        // Names files of this machine, for those who write plans.
        ["api", "v1", "plans", "choices"] => Requirement::Role(Role::Run),
        ["api", ..] if reads => Requirement::Role(Role::Read),
        ["api", "v1", "campaigns" | "plans" | "histories", ..] if method == Method::POST => {
            Requirement::Role(Role::Run)
        }
        ["api", "v1", "runs", _, _, "replay" | "report" | "shrink" | "stop" | "ticket"]
            if method == Method::POST =>
        {
            Requirement::Role(Role::Run)
        }
        ["api", "v1", "runs", _, _, "pin"]
        | ["api", "v1", "findings"]
        | ["api", "v1", "shards" | "timetables", ..] => Requirement::Role(Role::Run),
        ["api", ..] => Requirement::Role(Role::Admin),
        // Pages, health, documentation and share links hold nothing of any run.
        _ => Requirement::Nothing,
    }
}

/// Whether a session of a share link may see this path: its run, and what explains it.
fn is_shared(path: &str, only: &str) -> bool {
    let Some(rest) = path.strip_prefix("/api/v1/") else { return false };
    if rest == "glossary" {
        return true;
    }
    let Some(run) = rest.strip_prefix("runs/").and_then(|r| r.strip_prefix(only)) else {
        return false;
    };
    run.is_empty() || run.starts_with('/')
}

/// Lets an authorised request through, with its [`Caller`] among its extensions.
pub(crate) async fn gate(
    State(state): State<AppState>,
    mut request: Request,
    next: Next,
) -> Response {
    let client = request
        .extensions()
        .get::<ConnectInfo<SocketAddr>>()
        .map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |c| c.0.ip());
    let (method, path) = (request.method().clone(), request.uri().path().to_owned());
    let caller = state.identify(request.headers(), client);
    // Signing in counts wrong tokens by itself.
    let is_login = method == Method::POST && path == "/api/v1/session";
    if (path.starts_with("/api/") || path == "/metrics") && !is_login {
        let key = if caller.has_wrong_token() {
            ClientKey::WrongToken(client)
        } else {
            caller.client_key()
        };
        if let Err(error) = state.rates.admit(key) {
            return error.into_response();
        }
    }
    if let Err(error) = check(&state, &caller, &method, &path, request.headers()) {
        return error.into_response();
    }
    request.extensions_mut().insert(caller);
    next.run(request).await
}

fn check(
    state: &AppState,
    caller: &Caller,
    method: &Method,
    path: &str,
    headers: &HeaderMap,
) -> Result<(), ApiError> {
    let writes = !matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS);
    let Requirement::Role(needed) = need(method, path) else { return Ok(()) };
    let Some(role) = caller.role else {
        return Err(if caller.has_wrong_token() {
            ApiError::wrong_token()
        } else {
            ApiError::unauthorized()
        });
    };
    if role < needed {
        return Err(ApiError::forbidden(role.as_str(), needed.as_str()));
    }
    if caller.only.as_deref().is_some_and(|only| !is_shared(path, only)) {
        return Err(ApiError::only_shared());
    }
    // A browser adds cookies to requests that a page elsewhere makes, and reaches loopback for it, too.
    if writes && !caller.by_header && is_browser(headers) {
        let given = headers.get(CSRF_HEADER).and_then(|v| v.to_str().ok()).unwrap_or_default();
        if !state.sessions.is_csrf(&caller.session, given) {
            return Err(ApiError::forged());
        }
    }
    Ok(())
}

fn is_browser(headers: &HeaderMap) -> bool {
    [header::ORIGIN, header::COOKIE, header::REFERER, HeaderName::from_static("sec-fetch-site")]
        .iter()
        .any(|name| headers.contains_key(name))
}

impl AppState {
    /// Whether the caller's token and session are still valid.
    pub(crate) fn still_admits(&self, caller: &Caller) -> bool {
        let has_token = caller.token.as_deref().is_none_or(|id| self.tokens.with_id(id).is_some());
        has_token
            && (caller.session.is_empty() || self.sessions.token_of(&caller.session).is_some())
    }

    /// Identifies the client from the headers of its request.
    fn identify(&self, headers: &HeaderMap, address: IpAddr) -> Caller {
        let nobody = Caller {
            role: None,
            only: None,
            is_restricted: false,
            token: None,
            address,
            by_header: false,
            session: String::new(),
        };
        let bearer = |token: TokenInfo| Caller {
            role: Some(token.role),
            token: Some(token.id().to_owned()),
            is_restricted: token.run.is_some() && !token.include_private,
            only: token.run,
            ..nobody.clone()
        };
        if let Some(given) = headers.get(header::AUTHORIZATION) {
            let token = given.to_str().ok().and_then(|v| v.strip_prefix("Bearer "));
            // Another scheme, such as a proxy's own login, is no guess at a token.
            let by_header = token.is_some();
            let token = token.and_then(|t| self.tokens.find(t.trim()));
            return Caller { by_header, ..token.map_or(nobody.clone(), bearer) };
        }
        if let Some(session) = self.sessions.of(headers)
            && let Some(token) = self.sessions.token_of(&session)
            && let Some(token) = self.tokens.with_id(token)
        {
            return Caller { session, ..bearer(token) };
        }
        let is_here = !FORWARDED.iter().any(|name| headers.contains_key(*name));
        let role = (self.is_open && is_here).then_some(Role::Admin);
        Caller { role, ..nobody }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_link_shows_one_run_and_nothing_beside_it() {
        let only = "a/20261123T120431.207Z";
        for seen in ["", "/timeline", "/files/nodes/1/stdout.log"] {
            assert!(is_shared(&format!("/api/v1/runs/{only}{seen}"), only), "{seen}");
        }
        for hidden in [
            "/api/v1/runs",
            "/api/v1/runs/a/20261123T120431.207Zx",
            "/api/v1/campaigns",
            "/metrics",
        ] {
            assert!(!is_shared(hidden, only), "{hidden}");
        }
    }

    #[test]
    fn what_is_not_named_needs_the_highest_role() {
        let admin = Requirement::Role(Role::Admin);
        assert_eq!(need(&Method::PUT, "/api/v1/anything"), admin);
        assert_eq!(need(&Method::DELETE, "/api/v1/runs/a/b"), admin);
        assert_eq!(need(&Method::POST, "/api/v1/runs/a/b/timeline"), admin);
        assert_eq!(need(&Method::GET, "/api/v1/runs"), Requirement::Role(Role::Read));
        assert_eq!(need(&Method::GET, "/healthz"), Requirement::Nothing);
    }
}
