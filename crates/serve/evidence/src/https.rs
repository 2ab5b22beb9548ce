//! The client that sends tokens to trackers, webhooks and Perjury servers, and the certificates that it trusts.

use perjury_secrets::{ClearText, Transport};
use rustls::CertificateError;
use ureq::Agent;
use ureq::config::ConfigBuilder;
use ureq::tls::{Certificate, TlsConfig};
use ureq::typestate::AgentScope;

/// A client for requests with a secret to this server. It follows no redirect, and returns every status as a response.
///
/// # Errors
/// [`ClearText`] if others could read the requests.
pub fn client(url: &str) -> Result<ConfigBuilder<AgentScope>, ClearText> {
    let config = match Transport::to(url)? {
        Transport::Encrypted => Agent::config_builder().https_only(true),
        Transport::Loopback => Agent::config_builder().proxy(None),
    };
    Ok(config
        .tls_config(trust())
        .max_redirects(0)
        .http_status_as_error(false)
        .user_agent(concat!("perjury/", env!("CARGO_PKG_VERSION"))))
}

/// Trusts Mozilla's roots, which are built in, and the system's. As with OpenSSL, `SSL_CERT_FILE` and `SSL_CERT_DIR` say where the
/// system's are.
fn trust() -> TlsConfig {
    let system = rustls_native_certs::load_native_certs();
    for error in &system.errors {
        tracing::warn!(%error, "some trusted certificates cannot be read");
    }
    let roots = webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter().chain(&system.certs);
    let roots = roots.map(|root| Certificate::from_der(root).to_owned());
    #[expect(deprecated, reason = "the other provider, aws-lc, is a large C library to compile")]
    let provider = rustls::crypto::ring::default_provider().into();
    TlsConfig::builder()
        .unversioned_rustls_crypto_provider(provider)
        .root_certs(roots.into())
        .build()
}

/// What is wrong and what to do, if this error means that the server's certificate was not accepted.
pub fn untrusted(error: &ureq::Error) -> Option<String> {
    let refused = match error {
        ureq::Error::Rustls(error) => error,
        ureq::Error::Io(error) => error.get_ref()?.downcast_ref()?,
        _ => return None,
    };
    let rustls::Error::InvalidCertificate(why) = refused else { return None };
    Some(match why {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "its certificate is not from a trusted authority; add that authority's certificate to the system's, or name its PEM \
             file in SSL_CERT_FILE or its directory in SSL_CERT_DIR"
                .into()
        }
        _ => format!(
            "its certificate is not accepted: {why}; it must be current and issued for this host by an authority that the system or \
             SSL_CERT_FILE names, and must not be that authority's own"
        ),
    })
}
