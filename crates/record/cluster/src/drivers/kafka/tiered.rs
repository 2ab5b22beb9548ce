//! Tiered storage (KIP-405) with Kafka's own `LocalTieredStorage`, which keeps remote segments in a folder. It is part of Kafka's tests, so
//! it comes in a jar of its own.

use super::jars::{libs_dir, maven, unwritable};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// The setting of brokers that switches tiered storage on.
pub const REMOTE_STORAGE: &str = "remote.log.storage.system.enable";
const CLASS: &str = "remote.log.storage.manager.class.name";
/// Those of the jar `kafka-storage` that have the class: the first from Kafka 4.4 on.
const CLASSIFIERS: [&str; 2] = ["test-fixtures", "test"];

/// Whether brokers with these settings have tiered storage, and no plugin of the user's for it.
#[must_use]
pub fn is_tiered(settings: &BTreeMap<String, String>) -> bool {
    settings.get(REMOTE_STORAGE).is_some_and(|value| value.eq_ignore_ascii_case("true"))
        && !settings.contains_key(CLASS)
}

fn plugin_dir(libs: &Path) -> PathBuf {
    libs.join("tiered")
}

/// What such a node has, unless the user sets it. Segments are copied and deleted within a second.
pub(super) fn presets(libs: &Path, node_dir: &Path, brokers: usize) -> BTreeMap<String, String> {
    let all = [
        (CLASS, "org.apache.kafka.server.log.remote.storage.LocalTieredStorage".to_owned()),
        ("remote.log.storage.manager.class.path", format!("{}/*", plugin_dir(libs).display())),
        ("rsm.config.dir", node_dir.display().to_string()),
        ("remote.log.metadata.manager.listener.name", "PLAINTEXT".to_owned()),
        ("rlmm.config.remote.log.metadata.topic.num.partitions", "1".to_owned()),
        ("rlmm.config.remote.log.metadata.topic.replication.factor", brokers.min(3).to_string()),
        ("rlmm.config.remote.log.metadata.topic.min.isr", brokers.min(2).to_string()),
        ("remote.log.manager.task.interval.ms", "500".to_owned()),
        ("log.retention.check.interval.ms", "500".to_owned()),
        ("log.initial.task.delay.ms", "100".to_owned()),
    ];
    all.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Fetches the plugin for an installed version if it is missing, and reports progress to `say`.
///
/// # Errors
/// When Maven is not installed or does not find it, or the cache cannot be written.
pub async fn install_tiered_storage(
    version: &str,
    cache: &Path,
    say: &(dyn Fn(&str) + Sync),
) -> io::Result<()> {
    let dir = plugin_dir(&libs_dir(cache, version));
    if dir.is_dir() {
        return Ok(());
    }
    say(&format!(
        "fetching Apache Kafka's LocalTieredStorage with Maven into {}, once",
        dir.display()
    ));
    let draft = dir.with_extension(std::process::id().to_string());
    std::fs::create_dir_all(&draft).map_err(unwritable(&draft))?;
    let mut fetched = Ok(());
    for classifier in CLASSIFIERS {
        let artifact =
            format!("-Dartifact=org.apache.kafka:kafka-storage:{version}:jar:{classifier}");
        fetched = maven(version, &draft, &["dependency:copy", &artifact]).await;
        if fetched.is_ok() {
            break;
        }
    }
    fetched
        .and_then(|()| std::fs::rename(draft.join("libs"), &dir).map_err(unwritable(&dir)))
        // Another run may have been faster.
        .or_else(|error| if dir.is_dir() { Ok(()) } else { Err(error) })
        .and(std::fs::remove_dir_all(&draft))
}
