//! The properties of a plan by Java's names, for the driver of another client library.

use super::jaas::JAAS;
use super::{IDENTITIES, for_librdkafka, names, of_file, read_file, resolve};
use crate::plan::ClientSettings;
use perjury_secrets::{Secrets, is_harmless, is_reference};
use std::collections::BTreeMap;

type Properties = BTreeMap<String, String>;

/// About how many bytes a batch has before its records, and a record without padding.
const BATCH_BYTES: (u64, u64) = (61, 75);

/// The user's file is taken as it is written, but for what the plan has decided otherwise.
pub(crate) fn for_java(settings: &ClientSettings) -> Result<Properties, String> {
    let mut all = translated(for_librdkafka(settings.properties.expose())?);
    let Some(library) = &settings.library else { return Ok(all) };
    if let Some(path) = &library.file {
        let (mut written, taken) = (read_file(path)?, of_file(path)?.properties);
        let is_kept = |name: &str| {
            !IDENTITIES.contains(&name) && taken.get(name) == settings.properties.expose().get(name)
        };
        written.retain(|name, _| is_kept(names::ours(name)));
        for store in ["ssl.truststore.", "ssl.keystore."]
            .into_iter()
            .filter(|store| written.keys().any(|name| name.starts_with(store)))
        {
            all.retain(|name, _| !name.starts_with(store));
        }
        all.extend(written);
    }
    for (name, value) in library.properties.expose() {
        all.insert(name.clone(), resolve(name, value)?);
    }
    Ok(all)
}

/// The values that a plan only refers to. They must not be stored when a driver repeats them.
pub(crate) fn kept_apart(settings: &ClientSettings) -> Secrets {
    let library = settings.library.as_ref();
    let planned = settings
        .properties
        .expose()
        .iter()
        .chain(library.into_iter().flat_map(|one| one.properties.expose()));
    let referred = planned
        .filter(|(_, value)| is_reference(value))
        .filter_map(|(name, value)| Some((name.clone(), resolve(name, value).ok()?)));
    let written = library.and_then(|one| read_file(one.file.as_ref()?).ok()).unwrap_or_default();
    let only_for_java = written.into_iter().filter(|(name, _)| names::is_java_only(name));
    let mut secrets = Secrets::new();
    referred
        .chain(only_for_java)
        .filter(|(name, value)| !is_harmless(name, value))
        .for_each(|(_, value)| secrets.remember(&value));
    secrets
}

/// Java ignores the names that it does not know.
fn translated(mut ours: Properties) -> Properties {
    let mut all = Properties::new();
    if let Some((user, password)) = ours.remove("sasl.username").zip(ours.remove("sasl.password")) {
        let is_plain = ours.get("sasl.mechanisms").is_some_and(|name| name == "PLAIN");
        let module = if is_plain { "plain.PlainLoginModule" } else { "scram.ScramLoginModule" };
        all.insert(JAAS.into(), format!("org.apache.kafka.common.security.{module} required username={user:?} password={password:?};"));
    }
    for (name, value) in &ours {
        let number = value.parse::<u64>().unwrap_or(0);
        let (java, value) = match (name.as_str(), value.as_str()) {
            // A `batch.size` comes later in the alphabet, and wins.
            ("batch.num.messages", _) => {
                ("batch.size", (BATCH_BYTES.0 + number.min(10_000) * BATCH_BYTES.1).to_string())
            }
            ("queue.buffering.max.kbytes", _) => {
                ("buffer.memory", number.saturating_mul(1024).to_string())
            }
            ("auto.offset.reset", "error") => (name.as_str(), "none".into()),
            ("ssl.endpoint.identification.algorithm", "none") => (name.as_str(), String::new()),
            ("socket.send.buffer.bytes" | "socket.receive.buffer.bytes", "0") => {
                (names::javas(name), "-1".into())
            }
            // librdkafka's word for the system's authorities, which Java trusts by default.
            ("ssl.ca.location", "probe") => continue,
            ("ssl.ca.location", _) => ("ssl.truststore.location", value.clone()),
            ("partition.assignment.strategy", _) => {
                (name.as_str(), Vec::from_iter(value.split(',').map(assignor)).join(","))
            }
            _ => (names::javas(name), value.clone()),
        };
        let store =
            ["ssl.truststore.", "ssl.keystore."].into_iter().find(|store| java.starts_with(store));
        all.extend(store.map(|store| (format!("{store}type"), "PEM".into())));
        all.insert(java.into(), value);
    }
    all
}

fn assignor(name: &str) -> String {
    let class = match name.trim() {
        "range" => "RangeAssignor",
        "roundrobin" => "RoundRobinAssignor",
        "cooperative-sticky" => "CooperativeStickyAssignor",
        other => other,
    };
    format!("org.apache.kafka.clients.consumer.{class}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::{Library, Start};

    #[test]
    fn the_systems_authorities_need_no_trust_store() {
        let given =
            |location: &str| translated([("ssl.ca.location".into(), location.into())].into());
        assert_eq!(given("probe"), Properties::new());
        assert_eq!(given("ca.pem")["ssl.truststore.location"], "ca.pem");
    }

    #[test]
    fn a_file_arrives_as_written_but_for_its_identity_and_what_options_override() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(
            &file,
            "max.poll.records=7\nbuffer.memory=1000001\nlinger.ms=9\ngroup.id=billing\n",
        )
        .unwrap();
        let given = [("linger.ms", "2"), ("compression.codec", "lz4"), ("fetch.wait.max.ms", "8")]
            .map(|(name, value)| (name.into(), value.into()));
        let settings = ClientSettings {
            properties: super::super::gather(&given, Some(file.path())).unwrap().properties.into(),
            library: Some(Library {
                start: Start::Java("4.4.0".into()),
                file: Some(file.path().into()),
                properties: Properties::new().into(),
            }),
            ..ClientSettings::default()
        };
        let all = Vec::from_iter(
            for_java(&settings).unwrap().iter().map(|(name, value)| format!("{name}={value}")),
        );
        assert_eq!(
            all,
            [
                "buffer.memory=1000001",
                "compression.type=lz4",
                "fetch.max.wait.ms=8",
                "linger.ms=2",
                "max.poll.records=7"
            ]
        );
    }
}
