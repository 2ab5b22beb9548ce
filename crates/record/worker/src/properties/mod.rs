//! Translates client properties from librdkafka's or Java's names to librdkafka's.
//!
//! A secret is never kept in a plan: its value there is a reference, which is resolved when a client is created:
//! `env:NAME` (an environment variable), `file:PATH` (a file's content), `config:PATH` (that property of a properties
//! file), or `jaas:` and one of these (the secret of the login found there, in the format of Java's
//! `sasl.jaas.config`).

mod jaas;
mod java;
mod names;
mod security;
mod stores;
pub(crate) mod token;

pub(crate) use java::{for_java, kept_apart};
pub use security::{for_librdkafka, security, uses_tokens};

use jaas::JAAS;
use java_properties::{LineContent, PropertiesIter};
use perjury_secrets::{is_reference, is_secret_name};
use std::collections::BTreeMap;
use std::path::Path;

/// What an application's file says about who it is. A run that took these over would disturb that application.
const IDENTITIES: [&str; 3] = ["group.id", "group.instance.id", "transactional.id"];

/// Says why a property of the Java client has no counterpart here, and what to do instead.
fn unsupported(name: &str, why: &str) -> String {
    format!("the property {name} cannot be used: {why}")
}

/// Client properties, sorted by what becomes of them.
#[derive(Debug, Default)]
pub struct Gathered {
    /// Those for the clients.
    pub properties: BTreeMap<String, String>,
    /// The value of `bootstrap.servers`.
    pub bootstrap: Option<String>,
    /// The names of those that have no effect.
    pub skipped: Vec<String>,
}

/// Merges individual properties with those of a properties file, under librdkafka's names. Individual properties win.
///
/// # Errors
/// A sentence that names the property and what to do.
pub fn gather(given: &[(String, String)], file: Option<&Path>) -> Result<Gathered, String> {
    let mut all = file.map(of_file).transpose()?.unwrap_or_default();
    let more = of_options(given)?;
    all.properties.extend(more.properties);
    all.bootstrap = more.bootstrap.or(all.bootstrap);
    all.skipped.extend(more.skipped);
    security::check(&all.properties)?;
    Ok(all)
}

/// The properties of a file alone.
///
/// # Errors
/// As [`gather`].
pub fn of_file(path: &Path) -> Result<Gathered, String> {
    let mut all = translate(&read_file(path)?)?;
    // A command may have a secret among its arguments.
    let is_command = |name: &str| name.ends_with(".command") || name.ends_with(".cmd");
    let secrets = all
        .properties
        .iter_mut()
        .filter(|(name, value)| is_secret_name(name) || (is_command(name) && !is_reference(value)));
    secrets.for_each(|(_, value)| *value = format!("config:{}", path.display()));
    let identities = IDENTITIES.into_iter().filter(|name| all.properties.remove(*name).is_some());
    all.skipped.extend(identities.map(str::to_owned));
    all.skipped.sort();
    Ok(all)
}

/// Individual properties alone.
///
/// # Errors
/// As [`gather`].
pub fn of_options(given: &[(String, String)]) -> Result<Gathered, String> {
    for (name, value) in given {
        if is_secret_name(name) && !is_reference(value) {
            return Err(format!(
                "the property {name} is a secret: give it as {name}=env:NAME or {name}=file:PATH, or in a --command-config file"
            ));
        }
    }
    translate(&given.iter().cloned().collect())
}

/// Resolves a property's value if it is a reference.
///
/// # Errors
/// When it refers to something that cannot be read.
pub fn resolve(name: &str, value: &str) -> Result<String, String> {
    let failed =
        |why: String| format!("the property {name} refers to {value}, which cannot be read: {why}");
    if let Some(variable) = value.strip_prefix("env:") {
        return std::env::var(variable).map_err(|error| failed(error.to_string()));
    }
    if let Some(path) = value.strip_prefix("file:") {
        let text = perjury_platform::text::read(Path::new(path))
            .map_err(|error| failed(error.to_string()))?;
        return Ok(text.trim_end_matches(['\r', '\n']).to_owned());
    }
    if let Some(path) = value.strip_prefix("config:") {
        let all = translate(&read_file(Path::new(path))?)?.properties;
        return all.get(name).cloned().ok_or_else(|| failed("it has no such property".to_owned()));
    }
    if let Some(reference) = value.strip_prefix("jaas:") {
        let mut all = jaas::properties(&resolve(JAAS, reference)?)?;
        return all.remove(name).ok_or_else(|| failed("it has no such option".to_owned()));
    }
    Ok(value.to_owned())
}

/// The environment variables that hold the secrets among these properties.
pub fn secret_variables<'a>(
    properties: impl IntoIterator<Item = (&'a String, &'a String)>,
) -> impl Iterator<Item = String> {
    let secrets = properties.into_iter().filter(|(name, _)| is_secret_name(name));
    secrets.filter_map(|(_, value)| {
        let reference = value.strip_prefix("jaas:").unwrap_or(value);
        reference.strip_prefix("env:").map(str::to_owned)
    })
}

/// Reads a file in Java's syntax. Like Kafka, it ignores the spaces around a value.
fn read_file(path: &Path) -> Result<BTreeMap<String, String>, String> {
    let failed =
        |why: String| format!("cannot read the client properties {}: {why}", path.display());
    let text = perjury_platform::text::read(path).map_err(|error| failed(error.to_string()))?;
    let mut properties = BTreeMap::new();
    for line in PropertiesIter::new_with_encoding(text.as_bytes(), encoding_rs::UTF_8) {
        // A line may hold a secret, so no error quotes it.
        let malformed = |number: usize| failed(format!("line {number} is not key=value"));
        let line = line.map_err(|error| malformed(error.line_number().unwrap_or_default()))?;
        if let LineContent::KVPair(name, value) = line.content() {
            if value.is_empty() && !name.contains('.') {
                return Err(malformed(line.line_number()));
            }
            properties.insert(name.clone(), value.trim().to_owned());
        }
    }
    Ok(properties)
}

/// The same in librdkafka's names.
fn translate(given: &BTreeMap<String, String>) -> Result<Gathered, String> {
    let mut all = Gathered::default();
    for (java, value) in given {
        let name = names::ours(java);
        let value = match name {
            _ if given.contains_key("config.providers") && value.contains("${") => {
                return Err(unsupported(
                    name,
                    "configuration providers are not supported; give it with -X as env:NAME or file:PATH",
                ));
            }
            // Java names cipher suites as IANA does, and librdkafka as OpenSSL does.
            _ if names::is_java_only(name)
                || (name == "ssl.cipher.suites" && value.contains("TLS_")) =>
            {
                all.skipped.push(java.clone());
                continue;
            }
            "bootstrap.servers" => {
                all.bootstrap = Some(resolve(name, value)?);
                continue;
            }
            JAAS => {
                for (name, option) in jaas::properties(&resolve(name, value)?)? {
                    let is_kept_apart = is_reference(value) && is_secret_name(&name);
                    all.properties
                        .insert(name, if is_kept_apart { format!("jaas:{value}") } else { option });
                }
                continue;
            }
            "ssl.truststore.type" | "ssl.keystore.type" => continue,
            _ if value.is_empty() && name.starts_with("ssl.") && name.ends_with(".location") => {
                continue;
            }
            _ if java == "buffer.memory" => {
                let bytes = value
                    .parse::<u64>()
                    .map_err(|_| unsupported(java, "it must be a number of bytes"))?;
                bytes.div_ceil(1024).to_string()
            }
            _ => names::spelled(name, value),
        };
        names::known(name)?;
        all.properties.insert(name.to_owned(), value);
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(a, b)| ((*a).to_owned(), (*b).to_owned())).collect()
    }

    #[test]
    fn a_java_clients_file_becomes_librdkafkas_properties() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("client.properties");
        let text = "# a comment\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n\
                    sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\n  \
                    username=\"alice\" password=\"pass = word\";\nkey.serializer=x.y.Z\n\
                    ssl.endpoint.identification.algorithm=\nfetch.max.wait.ms=7\n";
        std::fs::write(&file, text).unwrap();
        let all = gather(&[], Some(&file)).unwrap().properties;
        let reference = format!("config:{}", file.display());
        let expected = map(&[
            ("fetch.wait.max.ms", "7"),
            ("sasl.mechanisms", "PLAIN"),
            ("sasl.password", &reference),
            ("sasl.username", "alice"),
            ("security.protocol", "SASL_PLAINTEXT"),
            ("ssl.endpoint.identification.algorithm", "none"),
        ]);
        assert_eq!(all, expected, "the password stays in its file");
        assert_eq!(resolve("sasl.password", &reference).unwrap(), "pass = word");
    }

    #[test]
    fn what_the_contract_depends_on_has_one_name_and_one_spelling() {
        let java = "org.apache.kafka.clients.consumer.CooperativeStickyAssignor";
        let given = map(&[
            ("topic.request.required.acks", "1"),
            ("enable.auto.commit", "1"),
            ("enable.idempotence", "False"),
            ("isolation.level", "READ_COMMITTED"),
            ("partition.assignment.strategy", java),
        ]);
        let expected = map(&[
            ("acks", "1"),
            ("enable.auto.commit", "true"),
            ("enable.idempotence", "false"),
            ("isolation.level", "read_committed"),
            ("partition.assignment.strategy", "cooperative-sticky"),
        ]);
        assert_eq!(translate(&given).unwrap().properties, expected);
    }

    #[test]
    fn an_unknown_name_comes_with_the_nearest_one() {
        let given = [("securty.protocol".to_owned(), "PLAINTEXT".to_owned())];
        let error = gather(&given, None).unwrap_err();
        assert!(error.contains("did you mean security.protocol"), "{error}");
        let given = [("completely.other".to_owned(), "1".to_owned())];
        let error = gather(&given, None).unwrap_err();
        assert!(error.contains("completely.other") && !error.contains("did you mean"), "{error}");
        assert!(gather(&[("linger.ms".to_owned(), "5".to_owned())], None).is_ok());
    }

    #[test]
    fn secrets_are_given_by_reference_alone() {
        let given = |value: &str| vec![("sasl.password".to_owned(), value.to_owned())];
        let error = gather(&given("hunter2"), None).unwrap_err();
        assert!(error.contains("env:NAME") && !error.contains("hunter2"), "{error}");
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("secret");
        std::fs::write(&file, "hunter2\n").unwrap();
        let reference = format!("file:{}", file.display());
        let all = gather(&given(&reference), None).unwrap().properties;
        assert_eq!(all["sasl.password"], reference);
        assert_eq!(resolve("sasl.password", &reference).unwrap(), "hunter2");
        assert!(gather(&given("file:/nowhere/at/all"), None).is_err());
        let login = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password=\"hunter3\";";
        std::fs::write(&file, login).unwrap();
        let all =
            gather(&[("sasl.jaas.config".to_owned(), reference.clone())], None).unwrap().properties;
        assert_eq!(all["sasl.password"], format!("jaas:{reference}"));
        assert_eq!(resolve("sasl.password", &all["sasl.password"]).unwrap(), "hunter3");
    }

    #[test]
    fn variables_are_secret_where_their_property_is() {
        let all = map(&[
            ("client.id", "env:HOME"),
            ("sasl.password", "jaas:env:LOGIN"),
            ("ssl.key.password", "env:KEY"),
            ("ssl.keystore.password", "file:/a"),
        ]);
        assert_eq!(secret_variables(&all).collect::<Vec<_>>(), ["LOGIN", "KEY"]);
    }

    #[test]
    fn what_cannot_be_used_is_refused_with_what_to_do() {
        let sasl = "security.protocol=SASL_PLAINTEXT";
        let cases = [
            ("security.protocol=SSL ssl.truststore.location=/nowhere.jks", "/nowhere.jks"),
            ("security.protocol=TLS", "SASL_SSL"),
            ("sasl.jaas.config=file:/nowhere", "cannot be read"),
            (sasl, "Kerberos"),
            (&format!("{sasl} sasl.mechanism=AWS_MSK_IAM"), "token.command"),
            (&format!("{sasl} sasl.mechanism=OAUTHBEARER"), "token.endpoint.url"),
            (&format!("{sasl} sasl.mechanism=PLAIN"), "sasl.username"),
            ("config.providers=env client.id=${env:A}", "env:NAME"),
            ("ssl.truststore.locaton=a", "did you mean ssl.truststore.location"),
            ("ssl.enabled.protocol=TLSv1.3", "did you mean ssl.enabled.protocols"),
        ];
        for (given, hint) in cases {
            let pairs = given.split(' ').filter_map(|pair| pair.split_once('='));
            let error = gather(&Vec::from_iter(pairs.map(|(a, b)| (a.into(), b.into()))), None)
                .unwrap_err();
            assert!(error.contains(hint), "{error}");
        }
    }

    fn of_file(bytes: &[u8]) -> Result<Gathered, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), bytes).unwrap();
        gather(&[], Some(file.path()))
    }

    #[test]
    fn an_applications_file_gives_its_addresses_but_not_its_identity() {
        let text = "bootstrap.servers=a\\:1\ngroup.id=billing\ntransactional.id=billing-1\nbuffer.memory=2048\nmax.request.size 4096\n\
                    ssl.protocol=TLSv1.3\nschema.registry.url=x\nssl.cipher.suites=TLS_AES_128_GCM_SHA256\nssl.keystore.location=\n";
        let all = of_file(text.as_bytes()).unwrap();
        assert_eq!(all.bootstrap.as_deref(), Some("a:1"));
        assert_eq!(
            all.properties,
            map(&[("message.max.bytes", "4096"), ("queue.buffering.max.kbytes", "2")])
        );
        assert_eq!(
            all.skipped,
            [
                "group.id",
                "schema.registry.url",
                "ssl.cipher.suites",
                "ssl.protocol",
                "transactional.id"
            ]
        );
    }

    #[test]
    fn a_file_reads_the_same_however_it_was_saved() {
        let text = "\u{feff}client.id = caf\u{e9} \r\n";
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in
            [text.as_bytes(), &utf16, "client.id:caf\u{e9}".as_bytes(), b"client.id=caf\\u00e9\r"]
        {
            assert_eq!(of_file(bytes).unwrap().properties, map(&[("client.id", "caf\u{e9}")]));
        }
        assert!(of_file(b"client.id:caf\xe9").unwrap_err().contains("save it as UTF-8"));
        let error = of_file(b"acks=1\nhunter2\n").unwrap_err();
        assert!(error.contains("line 2") && !error.contains("hunter2"), "{error}");
    }
}
