//! Tokens for OAUTHBEARER: from a token endpoint for client credentials (RFC 6749, section 4.4), from a file or from a command.

use super::resolve;
use openssl::base64::{decode_block, encode_block};
use parking_lot::Mutex;
use perjury_secrets::{Private, Transport};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Stdio;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use ureq::tls::{Certificate, TlsConfig};

const COMMAND: &str = "sasl.oauthbearer.token.command";
const ENDPOINT: &str = "sasl.oauthbearer.token.endpoint.url";
pub(super) const EXTENSIONS: &str = "sasl.oauthbearer.extensions";
const ID: &str = "sasl.oauthbearer.client.id";
const SECRET: &str = "sasl.oauthbearer.client.secret";
const ENCODES: &str = "sasl.oauthbearer.header.urlencode";
const SCOPE: &str = "sasl.oauthbearer.scope";

/// How long an endpoint or a command may take.
const LIMIT: Duration = Duration::from_secs(10);
/// How long a token is taken to last that does not say.
const USUAL_LIFE: Duration = Duration::from_secs(300);

/// The newest token of each source. Clients come and go with every fault, and issuers limit their rate.
static TOKENS: Mutex<BTreeMap<Source, Token>> = Mutex::new(BTreeMap::new());

/// The properties that say where tokens come from. Secrets are references.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Source(BTreeMap<String, String>);

/// A token, with times since 1970.
#[derive(Clone)]
pub(crate) struct Token {
    pub(crate) text: String,
    renewed_at: Duration,
    pub(crate) expires_at: Duration,
}

impl Source {
    /// The source that these properties name.
    pub(super) fn of(properties: &BTreeMap<String, String>) -> Result<Source, String> {
        let has = |name: &str| properties.contains_key(name);
        if !has(COMMAND)
            && !names_a_file(properties)
            && ![ENDPOINT, ID, SECRET].into_iter().all(has)
        {
            return Err(format!(
                "OAUTHBEARER needs {ENDPOINT} with {ID} and {SECRET}, or {COMMAND}"
            ));
        }
        // Said before any client starts. An address that is only referred to is checked when it is used.
        if let Some(url) = properties
            .get(ENDPOINT)
            .filter(|url| !has(COMMAND) && !perjury_secrets::is_reference(url))
        {
            transport_to(url)?;
        }
        let own = properties.iter().filter(|(name, _)| name.starts_with("sasl.oauthbearer."));
        Ok(Source(own.map(|(name, value)| (name.clone(), value.clone())).collect()))
    }

    /// A token with at least half of its life left. Blocks.
    pub(crate) fn token(&self) -> Result<Token, String> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let mut known = TOKENS.lock();
        if let Some(token) = known.get(self).filter(|token| now < token.renewed_at) {
            return Ok(token.clone());
        }
        let (text, life) = match self.get(COMMAND)? {
            Some(command) => {
                (printed_by(&command.into()).map_err(|why| format!("{COMMAND} {why}"))?, None)
            }
            None if names_a_file(&self.0) => (self.get(ENDPOINT)?.unwrap_or_default(), None),
            None => self.request()?,
        };
        let life = life.or_else(|| expiry(&text)?.checked_sub(now)).unwrap_or(USUAL_LIFE);
        let life = life.min(Duration::from_secs(86_400));
        let token = Token { text, renewed_at: now + life / 2, expires_at: now + life };
        known.insert(self.clone(), token.clone());
        Ok(token)
    }

    /// The SASL extensions that go with each token (RFC 7628, section 3.1).
    pub(crate) fn extensions(&self) -> Result<Vec<(String, String)>, String> {
        let one = |pair: &str| {
            let (name, value) = pair.trim().split_once('=')?;
            let is_name =
                !["", "auth"].contains(&name) && name.chars().all(|c| c.is_ascii_alphabetic());
            let is_value = !value.is_empty() && value.chars().all(|c| (' '..='~').contains(&c));
            (is_name && is_value).then(|| (name.to_owned(), value.to_owned()))
        };
        let all = self.get(EXTENSIONS)?.unwrap_or_default();
        let pairs = all.split(',').filter(|pair| !pair.trim().is_empty());
        pairs.map(one).collect::<Option<_>>().ok_or_else(|| {
            format!("{EXTENSIONS} must be NAME=VALUE,…, with names of letters and values in ASCII")
        })
    }

    fn get(&self, name: &str) -> Result<Option<String>, String> {
        self.0.get(name).map(|value| resolve(name, value)).transpose()
    }

    /// Asks the endpoint for a token, and how long it lasts.
    fn request(&self) -> Result<(String, Option<Duration>), String> {
        let [url, id, secret] =
            [ENDPOINT, ID, SECRET].map(|name| self.get(name).map(Option::unwrap_or_default));
        let mut login = [id?, secret?];
        if self.get(ENCODES)?.is_some_and(|value| value.eq_ignore_ascii_case("true")) {
            login =
                login.map(|text| url::form_urlencoded::byte_serialize(text.as_bytes()).collect());
        }
        let (url, login) = (url?, encode_block(login.join(":").as_bytes()));
        let failed =
            |why: &dyn std::fmt::Display| format!("the token endpoint gives no token: {why}");
        let roots = rustls_native_certs::load_native_certs().certs;
        let roots = roots.iter().map(|root| Certificate::from_der(root).to_owned());
        #[expect(
            deprecated,
            reason = "the other provider, aws-lc, is a large C library to compile"
        )]
        let provider = rustls::crypto::ring::default_provider().into();
        let tls = TlsConfig::builder()
            .unversioned_rustls_crypto_provider(provider)
            .root_certs(roots.into());
        let agent = ureq::Agent::config_builder()
            .tls_config(tls.build())
            .timeout_global(Some(LIMIT))
            .http_status_as_error(false)
            .max_redirects(0);
        let agent = match transport_to(&url)? {
            Transport::Encrypted => agent,
            Transport::Loopback => agent.proxy(None),
        };
        let mut form = vec![("grant_type", "client_credentials".to_owned())];
        form.extend(self.get(SCOPE)?.map(|scope| ("scope", scope)));
        let request =
            agent.build().new_agent().post(&url).header("Authorization", format!("Basic {login}"));
        let mut response = request.send_form(form).map_err(|error| failed(&error))?;
        let body = response.body_mut().read_to_string().map_err(|error| failed(&error))?;
        let answer: Value = serde_json::from_str(&body).unwrap_or_default();
        let Some(token) = answer["access_token"].as_str() else {
            let error = answer["error"].as_str().unwrap_or("no access_token");
            return Err(failed(&format!("{}, {error}", response.status())));
        };
        Ok((token.to_owned(), answer["expires_in"].as_u64().map(Duration::from_secs)))
    }
}

fn transport_to(endpoint: &str) -> Result<Transport, String> {
    Transport::to(endpoint).map_err(|why| format!("{ENDPOINT}: {why}"))
}

/// Whether the endpoint is a `file:` URL, which holds the token. With a client id, it is a reference to the endpoint's address.
fn names_a_file(properties: &BTreeMap<String, String>) -> bool {
    properties.get(ENDPOINT).is_some_and(|url| url.starts_with("file:"))
        && !properties.contains_key(ID)
}

/// When a JSON Web Token expires.
fn expiry(token: &str) -> Option<Duration> {
    let claims = token.split('.').nth(1)?.replace('-', "+").replace('_', "/");
    let padded = format!("{claims:=<0$}", claims.len().next_multiple_of(4));
    let claims: Value = serde_json::from_slice(&decode_block(&padded).ok()?).ok()?;
    Duration::try_from_secs_f64(claims["exp"].as_f64()?).ok()
}

/// The one word that a command prints. Its own errors go to stderr.
fn printed_by(command: &Private) -> Result<String, String> {
    let run = async {
        let mut shell = tokio::process::Command::new("sh");
        shell
            .args(["-c", command.expose()])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .kill_on_drop(true);
        let child = shell.spawn().map_err(|error| format!("cannot start: {error}"))?;
        let ended = tokio::time::timeout(LIMIT, child.wait_with_output()).await;
        ended
            .map_err(|_| format!("took more than {LIMIT:?}"))?
            .map_err(|error| format!("failed: {error}"))
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let output = runtime.map_err(|error| format!("cannot start: {error}"))?.block_on(run)?;
    let text = String::from_utf8_lossy(&output.stdout);
    match text.split_whitespace().collect::<Vec<_>>()[..] {
        _ if !output.status.success() => Err(format!("failed with {}", output.status)),
        [token] => Ok(token.to_owned()),
        _ => Err("must print the token and nothing else".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_command(command: &str) -> Result<Token, String> {
        Source::of(&BTreeMap::from([(COMMAND.into(), command.into())]))?.token()
    }

    #[test]
    fn a_command_runs_once_for_as_long_as_its_token_lasts() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let command = format!("echo ran >> {}; echo abc", file.path().display());
        assert_eq!(
            [of_command(&command).unwrap().text, of_command(&command).unwrap().text],
            ["abc", "abc"]
        );
        assert_eq!(std::fs::read_to_string(file.path()).unwrap(), "ran\n");
    }

    #[test]
    fn a_command_that_prints_no_token_is_an_error_without_its_output() {
        assert!(of_command("exit 3").err().unwrap().contains("exit status: 3"));
        let error = of_command("echo your token: hunter2").err().unwrap();
        assert!(error.contains("nothing else") && !error.contains("hunter2"), "{error}");
    }

    #[test]
    fn strimzis_options_lead_to_a_token_in_a_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "abc\n").unwrap();
        let jaas = format!(
            "OAuthBearerLoginModule required oauth.access.token.location={:?};",
            file.path()
        );
        let source = Source::of(&super::super::jaas::properties(&jaas).unwrap()).unwrap();
        assert_eq!(source.token().unwrap().text, "abc");
    }

    #[test]
    fn the_clients_secret_goes_to_no_other_machine_in_clear_text() {
        let of = |url: &str| {
            let given = [(ENDPOINT, url), (ID, "a"), (SECRET, "env:B")];
            Source::of(&given.map(|(name, value)| (name.to_owned(), value.to_owned())).into())
        };
        assert!(of("http://login.invalid/token").unwrap_err().contains("clear text"));
        assert!(of("https://login.invalid/token").is_ok() && of("http://localhost:1/").is_ok());
    }

    #[test]
    fn a_web_token_says_when_it_expires() {
        let claims = encode_block(br#"{"exp":1700,"a":"?>"}"#).replace('=', "").replace('/', "_");
        assert_eq!(expiry(&format!("e30.{claims}.")), Some(Duration::from_secs(1700)));
        assert_eq!(expiry("opaque"), None);
    }
}
