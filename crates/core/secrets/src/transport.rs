//! The addresses to which a token or a password may be sent.

use std::fmt;
use std::net::IpAddr;

/// How a request with a secret reaches its address. The client must follow no redirect, which could lead anywhere.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    /// With TLS, so a proxy cannot read it.
    Encrypted,
    /// In clear text to this machine. The client must not use the proxy that the environment names.
    Loopback,
}

/// An address to which no secret may be sent. The message does not repeat it, since it may be a secret itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClearText;

impl ClearText {
    /// What is wrong, and what to do.
    pub const WHY: &str =
        "a secret would be sent in clear text: use https://, or http:// to localhost";
}

impl fmt::Display for ClearText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(ClearText::WHY)
    }
}

impl std::error::Error for ClearText {}

impl Transport {
    /// The transport for a secret to this URL.
    ///
    /// # Errors
    /// [`ClearText`] if the URL has no TLS and is not of this machine.
    pub fn to(url: &str) -> Result<Transport, ClearText> {
        match url.to_ascii_lowercase().split_once("://") {
            Some(("https", _)) => Ok(Transport::Encrypted),
            Some(("http", rest)) if is_loopback(rest) => Ok(Transport::Loopback),
            _ => Err(ClearText),
        }
    }
}

/// Whether a URL without its scheme names this machine.
fn is_loopback(rest: &str) -> bool {
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let server = authority.rsplit('@').next().unwrap_or_default();
    let host = match server.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => server,
    };
    let address = host.strip_prefix('[').and_then(|six| six.strip_suffix(']')).unwrap_or(host);
    // Parsers disagree on whether a backslash ends the host.
    !authority.contains('\\')
        && (host == "localhost" || address.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_travels_encrypted_or_stays_on_this_machine() {
        assert_eq!(Transport::to("HTTPS://a.example/x"), Ok(Transport::Encrypted));
        for here in ["localhost", "LOCALHOST:80/a@b", "127.0.0.2:1?x", "[::1]", "u:p@[::1]:80/"] {
            assert_eq!(Transport::to(&format!("http://{here}")), Ok(Transport::Loopback), "{here}");
        }
        for elsewhere in [
            "a.example",
            "0.0.0.0:8080",
            "127.0.0.1.example",
            "localhost:80@a.example",
            "a.example#@localhost",
            r"a.example\@localhost",
            "[::1].example",
            "",
        ] {
            assert_eq!(
                Transport::to(&format!("http://{elsewhere}")),
                Err(ClearText),
                "{elsewhere}"
            );
        }
        assert_eq!(Transport::to("localhost:80"), Err(ClearText));
    }
}
