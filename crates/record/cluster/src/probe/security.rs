//! What a listener demands before it answers: TLS, and a SASL login.

use super::types::ProbeError;
use super::wire::Connection;
use openssl::ssl::SslConnector;
use openssl::x509::X509VerifyResult;
use parking_lot::Mutex;
use perjury_wire::Stream;
use std::collections::BTreeMap;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};
use tokio_openssl::SslStream;

/// How connections are secured. By default they are not.
#[derive(Debug, Clone, Default)]
pub struct Security {
    /// Encryption, and the certificates of both sides.
    pub tls: Option<Tls>,
    /// The login.
    pub login: Option<Login>,
    /// Where this machine reaches advertised addresses that mean nothing here, such as the names of containers. Clones share them.
    pub routes: Arc<Mutex<BTreeMap<String, String>>>,
}

/// The client's side of TLS.
#[derive(Debug, Clone)]
pub struct Tls {
    /// The trusted authorities, and the client's own certificate.
    pub connector: SslConnector,
    /// Whether a broker's certificate must name its host.
    pub checks_host: bool,
}

/// Returns a token that is valid now, or why there is none. It may block.
pub type TokenSource = Arc<dyn Fn() -> Result<String, String> + Send + Sync>;

/// A SASL login.
#[derive(Clone)]
pub enum Login {
    /// PLAIN.
    Plain(Password),
    /// SCRAM-SHA-256.
    Scram256(Password),
    /// SCRAM-SHA-512.
    Scram512(Password),
    /// OAUTHBEARER.
    Token {
        /// Where tokens come from.
        source: TokenSource,
        /// The names and values of SASL extensions.
        extensions: Vec<(String, String)>,
    },
}

/// A user and their password.
#[derive(Clone)]
pub struct Password {
    /// The name.
    pub user: String,
    /// The secret.
    pub password: String,
}

impl Login {
    /// The mechanism, as `sasl.mechanism` names it.
    #[must_use]
    pub fn mechanism(&self) -> &'static str {
        match self {
            Login::Plain(_) => "PLAIN",
            Login::Scram256(_) => "SCRAM-SHA-256",
            Login::Scram512(_) => "SCRAM-SHA-512",
            Login::Token { .. } => "OAUTHBEARER",
        }
    }

    /// The user's name. Only the broker knows whom a token stands for.
    #[must_use]
    pub fn user(&self) -> Option<&str> {
        match self {
            Login::Plain(by) | Login::Scram256(by) | Login::Scram512(by) => Some(&by.user),
            Login::Token { .. } => None,
        }
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple(self.mechanism()).field(&self.user()).finish()
    }
}

impl Security {
    /// Whether there is neither TLS nor a login.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        self.tls.is_none() && self.login.is_none()
    }

    /// Connects to `address` (`host:port`), asks for the API versions and logs in, until `deadline`.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn connect(
        &self,
        address: &str,
        deadline: Instant,
    ) -> Result<Connection, ProbeError> {
        let route = self.routes.lock().get(address).cloned();
        let stream =
            open_stream(route.as_deref().unwrap_or(address), self.tls.as_ref(), deadline).await?;
        let mut connection = Connection::over(stream, address, deadline).await?;
        if let Some(login) = &self.login {
            connection.log_in(login, deadline).await?;
        }
        Ok(connection)
    }
}

/// Connects to `address` (`host:port`) and shakes hands, until `deadline`.
pub(crate) async fn open_stream(
    address: &str,
    tls: Option<&Tls>,
    deadline: Instant,
) -> Result<Box<dyn Stream>, ProbeError> {
    let tcp = timeout_at(deadline, TcpStream::connect(address))
        .await
        .map_err(|_| ProbeError::timeout(address, "the TCP connection"))?
        .map_err(|source| ProbeError::Connect { address: address.to_owned(), source })?;
    // Small single requests: waiting to fill a segment would only add delay.
    let _ = tcp.set_nodelay(true);
    let Some(tls) = tls else { return Ok(Box::new(tcp)) };
    let shaken = timeout_at(deadline, tls.wrap(address, tcp)).await;
    let shaken = shaken.map_err(|_| ProbeError::timeout(address, "the TLS handshake"))?;
    let address = address.to_owned();
    Ok(Box::new(shaken.map_err(|detail| ProbeError::Tls { address, detail })?))
}

impl Tls {
    async fn wrap(&self, address: &str, tcp: TcpStream) -> Result<SslStream<TcpStream>, String> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = host.trim_matches(['[', ']']);
        let settings = self.connector.configure().map(|all| all.verify_hostname(self.checks_host));
        let made = settings.and_then(|all| SslStream::new(all.into_ssl(host)?, tcp));
        let mut stream = made.map_err(|error| error.to_string())?;
        let Err(error) = Pin::new(&mut stream).connect().await else { return Ok(stream) };
        Err(match stream.ssl().verify_result() {
            X509VerifyResult::OK => reason(&error),
            why => format!("certificate verify failed: {}", why.error_string()),
        })
    }
}

/// OpenSSL's reason for an error, without its codes and source files.
pub(super) fn reason(error: &openssl::ssl::Error) -> String {
    let first = error.ssl_error().and_then(|stack| stack.errors().first()?.reason());
    let io = || error.io_error().map(ToString::to_string);
    first.map(str::to_owned).or_else(io).unwrap_or_else(|| "the connection was closed".to_owned())
}
