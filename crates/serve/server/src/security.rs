//! The security headers of every response, and which requests are served at all.

use crate::AppState;
use crate::error::ApiError;
use crate::requests::ADDRESS_BYTES_MAX;
use axum::extract::{Request, State};
use axum::http::{HeaderName, HeaderValue, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

/// Scripts and styles come from this server alone, nothing is framed, nothing is sent elsewhere.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; font-src 'self'; \
connect-src 'self'; manifest-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

const HEADERS: [(HeaderName, &str); 6] = [
    (header::CONTENT_SECURITY_POLICY, POLICY),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::X_FRAME_OPTIONS, "DENY"),
    (header::REFERRER_POLICY, "no-referrer"),
    (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
];

/// Refuses requests for other hosts and puts the security headers on every answer, errors included.
pub(crate) async fn guard(State(state): State<AppState>, request: Request, next: Next) -> Response {
    let (method, is_over_tls) = (request.method().clone(), is_over_tls(&request));
    let mut response = if let Some(host) = refused_host(&state, &request) {
        ApiError::wrong_host(&host).into_response()
    } else if request.uri().path_and_query().is_some_and(|a| a.as_str().len() > ADDRESS_BYTES_MAX) {
        let message = format!("the address has more than {ADDRESS_BYTES_MAX} bytes");
        ApiError::bad_request(message, "Ask for less at a time.").into_response()
    } else {
        next.run(request).await
    };
    state.metrics.answered(&method, response.status().as_u16());
    for (name, value) in HEADERS {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    // Otherwise the browser would send its session with any http:// link to this host.
    if let Some(cookie) = response.headers_mut().get_mut(header::SET_COOKIE).filter(|_| is_over_tls)
        && let Ok(secure) = HeaderValue::from_bytes(&[cookie.as_bytes(), b"; Secure"].concat())
    {
        *cookie = secure;
    }
    response
}

/// Whether a reverse proxy says that its client uses TLS.
fn is_over_tls(request: &Request) -> bool {
    let said = |name: &str| request.headers().get(name).and_then(|value| value.to_str().ok());
    said("x-forwarded-proto").is_some_and(|schemes| schemes.starts_with("https"))
        || said("forwarded").is_some_and(|hops| hops.contains("proto=https"))
}

/// The host that the request names, if this server does not answer for it. Browsers always name one; what names none is
/// no browser.
fn refused_host(state: &AppState, request: &Request) -> Option<String> {
    let allowed = state.allowed_hosts.as_deref()?;
    let named = request.headers().get(header::HOST).map(|h| h.to_str().unwrap_or("?").to_owned());
    let named = named.or_else(|| request.uri().authority().map(ToString::to_string))?;
    // The port is left out; an IPv6 address is in brackets and has colons of its own.
    let host = match named.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|b| b.is_ascii_digit()) => host,
        _ => named.as_str(),
    };
    (!allowed.iter().any(|a| a.eq_ignore_ascii_case(host))).then(|| host.to_owned())
}
