//! What to tell somebody whose cluster cannot be reached: the step that failed, and what to check.

use super::security::{Login, Security};
use super::types::ProbeError;
use std::io::ErrorKind::{ConnectionRefused, InvalidInput};

const CLIENT_CERTIFICATE: &str = "it may require a client certificate: ssl.keystore.location, or ssl.certificate.location and ssl.key.location";

/// The error with advice.
pub(crate) fn explain(error: &ProbeError, security: &Security) -> String {
    let hint = match error {
        ProbeError::Connect { source, .. } if source.kind() == ConnectionRefused => {
            "nothing listens there: start the broker, or give -b the address and port of its listener"
        }
        ProbeError::Connect { source, .. } if source.kind() == InvalidInput => {
            "give -b host:port, such as 127.0.0.1:9092"
        }
        ProbeError::Connect { .. } => {
            "check that the host and port in -b are right and reachable from here"
        }
        ProbeError::Tls { detail, .. } => of_tls(detail),
        ProbeError::Authentication { .. }
            if matches!(security.login, Some(Login::Token { .. })) =>
        {
            "check sasl.mechanism and where the token comes from"
        }
        ProbeError::Authentication { .. } => {
            "check sasl.username, sasl.password, sasl.mechanism and security.protocol"
        }
        ProbeError::Closed { .. } if security.tls.is_some() && security.login.is_none() => {
            "it may require a login (security.protocol=SASL_SSL), or a client certificate (ssl.keystore.location)"
        }
        ProbeError::Timeout { .. } if security.is_plain() => {
            "is it a Kafka listener? if it requires TLS or SASL, set -X security.protocol=…; if it is busy, try again"
        }
        ProbeError::Closed { .. } | ProbeError::Malformed { .. } if security.is_plain() => {
            "if it requires TLS or SASL, set -X security.protocol=…; otherwise check that it is a Kafka listener"
        }
        ProbeError::Timeout { .. } | ProbeError::Closed { .. } | ProbeError::Malformed { .. } => {
            "does security.protocol match this listener?"
        }
        _ => return error.to_string(),
    };
    format!("{error} ({hint})")
}

fn of_tls(detail: &str) -> &'static str {
    match detail.strip_prefix("certificate verify failed") {
        Some(why) if why.contains("mismatch") => {
            "use a name that the certificate has, or set ssl.endpoint.identification.algorithm to nothing"
        }
        Some(_) => {
            "does ssl.truststore.location or ssl.ca.location contain the authority that signed it?"
        }
        None if detail.contains("certificate") => CLIENT_CERTIFICATE,
        None => "does security.protocol match this listener?",
    }
}
