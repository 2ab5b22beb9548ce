//! What the properties say about TLS and SASL, for librdkafka and for raw requests alike.

use super::stores::{Passwords, Store};
use super::token::Source;
use super::{resolve, unsupported};
use openssl::error::ErrorStack;
use openssl::pkey::{PKey, Private};
use openssl::ssl::{SslConnector, SslMethod, SslVerifyMode};
use openssl::x509::X509;
use openssl::x509::store::{X509Lookup, X509StoreBuilder};
use perjury_cluster::probe::{Login, Password, Security, Tls};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// How the properties begin that are read here and never reach librdkafka.
const OURS: [&str; 7] = [
    "sasl.oauthbearer.",
    "ssl.certificate.location",
    "ssl.certificate.pem",
    "ssl.key.",
    "ssl.keystore.",
    "ssl.truststore.",
    "ssl.ca.pem",
];

/// A client's key, with its certificate and those of the issuers.
type Identity = (PKey<Private>, Vec<X509>);

/// The properties of a plan with their references resolved.
struct Resolved<'a> {
    given: &'a BTreeMap<String, String>,
    values: BTreeMap<String, String>,
}

/// The properties that librdkafka gets: no references, and certificates and keys as PEM text.
///
/// # Errors
/// A sentence that names the property that cannot be used.
pub fn for_librdkafka(
    properties: &BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, String> {
    let resolved = Resolved::of(properties)?;
    let mut all = resolved.values.clone();
    all.retain(|name, _| !OURS.iter().any(|prefix| name.starts_with(prefix)));
    let mut set = |name: &str, pem: Result<Vec<u8>, ErrorStack>| {
        let pem = pem.map_err(|error| unsupported(name, &error.to_string()))?;
        all.insert(name.to_owned(), String::from_utf8_lossy(&pem).into_owned());
        Ok::<_, String>(())
    };
    let joined = |all: &[X509]| {
        Ok(all.iter().map(|one| one.to_pem()).collect::<Result<Vec<_>, _>>()?.concat())
    };
    if resolved.uses("SSL") {
        if let Some(trusted) = resolved.trusted()? {
            set("ssl.ca.pem", joined(&trusted))?;
        }
        if let Some((key, chain)) = resolved.identity()? {
            set("ssl.key.pem", key.private_key_to_pem_pkcs8())?;
            set("ssl.certificate.pem", joined(&chain))?;
        }
        // An OpenSSL that was built elsewhere looks for the certificates of public authorities where it was built.
        if cfg!(feature = "tls-vendored") && !all.contains_key("ssl.ca.pem") {
            all.entry("ssl.ca.location".into()).or_insert_with(|| "probe".into());
        }
    }
    if uses_tokens(properties) {
        let source = serde_json::json!(Source::of(properties)?);
        all.insert("sasl.oauthbearer.config".into(), source.to_string());
    }
    Ok(all)
}

/// Whether clients log in by OAUTHBEARER.
#[must_use]
pub fn uses_tokens(properties: &BTreeMap<String, String>) -> bool {
    let upper = |name: &str| {
        let value = properties.get(name).and_then(|value| resolve(name, value).ok());
        value.unwrap_or_default().to_uppercase()
    };
    upper("security.protocol").starts_with("SASL") && upper("sasl.mechanisms") == "OAUTHBEARER"
}

/// How raw requests are secured. Nothing is contacted.
///
/// # Errors
/// A sentence that names the property that cannot be used.
pub fn security(properties: &BTreeMap<String, String>) -> Result<Security, String> {
    let resolved = Resolved::of(properties)?;
    let tls = resolved.uses("SSL").then(|| resolved.tls()).transpose()?;
    let login = resolved.uses("SASL").then(|| resolved.login()).transpose()?;
    Ok(Security { tls, login, ..Security::default() })
}

/// Finds mistakes in the protocol, the stores and the login, without the time that loading the system's authorities takes.
pub(super) fn check(properties: &BTreeMap<String, String>) -> Result<(), String> {
    let resolved = Resolved::of(properties)?;
    let protocol = resolved.get("security.protocol").unwrap_or("PLAINTEXT").to_uppercase();
    if !["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(&&*protocol) {
        return Err(unsupported(
            "security.protocol",
            "it must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
        ));
    }
    if resolved.uses("SSL") {
        resolved.trusted().and_then(|_| resolved.identity())?;
    }
    resolved.uses("SASL").then(|| resolved.login()).transpose().map(drop)
}

impl<'a> Resolved<'a> {
    fn of(given: &'a BTreeMap<String, String>) -> Result<Self, String> {
        let values = given.iter().map(|(name, value)| Ok((name.clone(), resolve(name, value)?)));
        Ok(Resolved { given, values: values.collect::<Result<_, String>>()? })
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// Whether the protocol has this part.
    fn uses(&self, part: &str) -> bool {
        self.get("security.protocol").is_some_and(|name| name.to_uppercase().contains(part))
    }

    /// The store in the file that a property names.
    fn file(&self, name: &str, passwords: Passwords<'_>) -> Result<Option<Store>, String> {
        let read = |path: &str| {
            Store::read(path, passwords).map_err(|why| unsupported(name, &format!("{path}: {why}")))
        };
        self.get(name).map(read).transpose()
    }

    /// The store in a property's own text.
    fn text(&self, name: &str, key_password: Option<&str>) -> Result<Option<Store>, String> {
        let read =
            |text: &str| Store::pem(text, key_password).map_err(|why| unsupported(name, &why));
        self.get(name).map(read).transpose()
    }

    /// The authorities of a trust store; `None` if there is none.
    fn trusted(&self) -> Result<Option<Vec<X509>>, String> {
        let passwords = Passwords { store: self.get("ssl.truststore.password"), key: None };
        let store =
            self.file("ssl.truststore.location", passwords)?.or(self.text("ssl.ca.pem", None)?);
        Ok(store.map(|store| [store.trusted, store.chain].concat()))
    }

    fn identity(&self) -> Result<Option<Identity>, String> {
        let store = self.get("ssl.keystore.password");
        let passwords =
            Passwords { store, key: self.get("ssl.key.password").or(store).or(Some("")) };
        let sources = [
            self.file("ssl.keystore.location", passwords)?,
            self.text("ssl.certificate.pem", None)?,
            self.file("ssl.certificate.location", Passwords::default())?,
            self.text("ssl.key.pem", passwords.key)?,
            self.file("ssl.key.location", passwords)?,
        ];
        let sources = || sources.iter().flatten();
        let chains =
            sources().map(|one| if one.chain.is_empty() { &one.trusted } else { &one.chain });
        let chain = chains.into_iter().find(|chain| !chain.is_empty());
        match (sources().find_map(|one| one.key.clone()), chain) {
            (Some(key), Some(chain)) => Ok(Some((key, chain.clone()))),
            (Some(_), None) => Err("the client's key has no certificate: give ssl.certificate.location".into()),
            (None, Some(_)) => Err("the client's certificate has no key: give ssl.key.location, or a key store that has one".into()),
            (None, None) => Ok(None),
        }
    }

    fn tls(&self) -> Result<Tls, String> {
        let folder = self.get("ssl.ca.location").filter(|path| Path::new(path).is_dir());
        let trusted = match (self.trusted()?, folder, self.get("ssl.ca.location")) {
            (Some(trusted), ..) => trusted,
            (None, Some(_), _) => Vec::new(),
            (None, None, None | Some("probe")) => {
                let system = rustls_native_certs::load_native_certs().certs;
                system.iter().filter_map(|der| X509::from_der(der).ok()).collect()
            }
            (None, None, Some(_)) => {
                self.file("ssl.ca.location", Passwords::default())?.unwrap_or_default().trusted
            }
        };
        let identity = self.identity()?;
        let verifies = self
            .get("enable.ssl.certificate.verification")
            .is_none_or(|value| !["false", "f", "0"].contains(&&*value.to_lowercase()));
        let connector = || -> Result<SslConnector, ErrorStack> {
            let (mut tls, mut store) =
                (SslConnector::builder(SslMethod::tls_client())?, X509StoreBuilder::new()?);
            trusted.into_iter().try_for_each(|one| store.add_cert(one))?;
            if let Some(folder) = folder {
                store
                    .add_lookup(X509Lookup::hash_dir())?
                    .add_dir(folder, openssl::ssl::SslFiletype::PEM)?;
            }
            tls.set_cert_store(store.build());
            tls.set_verify(if verifies { SslVerifyMode::PEER } else { SslVerifyMode::NONE });
            if let Some((key, chain)) = identity {
                tls.set_certificate(&chain[0])?;
                chain
                    .into_iter()
                    .skip(1)
                    .try_for_each(|issuer| tls.add_extra_chain_cert(issuer))?;
                tls.set_private_key(&key)?;
            }
            Ok(tls.build())
        };
        let connector = connector().map_err(|stack| {
            let why = stack.errors().first().and_then(|first| first.reason());
            format!(
                "the certificates and keys for TLS cannot be used: {}",
                why.unwrap_or("OpenSSL gives no reason")
            )
        })?;
        let check = self.get("ssl.endpoint.identification.algorithm");
        Ok(Tls {
            connector,
            checks_host: check.is_none_or(|name| !name.eq_ignore_ascii_case("none")),
        })
    }

    fn login(&self) -> Result<Login, String> {
        let mechanism = self.get("sasl.mechanisms").unwrap_or("GSSAPI");
        let password = || match (self.get("sasl.username"), self.get("sasl.password")) {
            (Some(user), Some(password)) => {
                Ok(Password { user: user.into(), password: password.into() })
            }
            _ => Err(format!(
                "{mechanism} needs sasl.username and sasl.password, or sasl.jaas.config"
            )),
        };
        let why = match mechanism {
            "PLAIN" => return password().map(Login::Plain),
            "SCRAM-SHA-256" => return password().map(Login::Scram256),
            "SCRAM-SHA-512" => return password().map(Login::Scram512),
            "OAUTHBEARER" => {
                let source = Source::of(self.given)?;
                let (extensions, token) = (source.extensions()?, move || Ok(source.token()?.text));
                return Ok(Login::Token { source: Arc::new(token), extensions });
            }
            "GSSAPI" => {
                "Kerberos (GSSAPI, the default) is not supported; PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER are"
            }
            "AWS_MSK_IAM" => {
                "for MSK IAM give OAUTHBEARER, and a command that prints a signed token as sasl.oauthbearer.token.command"
            }
            _ => "it must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER",
        };
        Err(unsupported("sasl.mechanism", why))
    }
}
