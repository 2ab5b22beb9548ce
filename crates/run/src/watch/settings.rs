//! Tells when a setting was changed so that it removes more records or promises less.

use super::incidents::Log;
use perjury_history::note::{FaultNote, Setting};
use perjury_report::watched::SETTING;
use perjury_worker::recorder::RecorderError;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

/// Those in which a lower number is weaker. A negative one means that there is no limit.
const LOWER_IS_WEAKER: [&str; 6] = [
    "min.insync.replicas",
    "offsets.retention.minutes",
    "producer.id.expiration.ms",
    "retention.bytes",
    "retention.ms",
    "transactional.id.expiration.ms",
];

fn is_weaker(name: &str, before: &str, now: &str) -> bool {
    let number =
        |text: &str| text.parse::<i64>().ok().map(|n| u64::try_from(n).unwrap_or(u64::MAX));
    let numbers = number(before).zip(number(now));
    match name {
        "unclean.leader.election.enable" => (before, now) == ("false", "true"),
        "cleanup.policy" => now.split(',').map(str::trim).any(|policy| !before.contains(policy)),
        "flush.messages" => numbers.is_some_and(|(before, now)| now > before),
        _ => LOWER_IS_WEAKER.contains(&name) && numbers.is_some_and(|(before, now)| now < before),
    }
}

/// Follows the settings of the topic and of the brokers.
pub(crate) struct Changes<'a> {
    log: Log<'a>,
    /// Set when the first one is weakened.
    has_weakened: &'a AtomicBool,
    /// The values that were seen first.
    first: BTreeMap<String, String>,
    /// Those that are weaker now, each with its incident.
    weakened: BTreeMap<String, (String, FaultNote)>,
}

impl<'a> Changes<'a> {
    pub(super) fn new(log: Log<'a>, has_weakened: &'a AtomicBool) -> Self {
        Changes { log, has_weakened, first: BTreeMap::new(), weakened: BTreeMap::new() }
    }

    /// The cluster has described these.
    pub(crate) fn see(&mut self, values: &BTreeMap<String, Setting>) -> Result<(), RecorderError> {
        for (name, Setting { value, .. }) in values {
            let first = self.first.entry(name.clone()).or_insert_with(|| value.clone());
            if !is_weaker(name, first, value) {
                self.weakened.remove(name).iter().try_for_each(|(_, fault)| self.log.end(fault))?;
            } else if self.weakened.get(name).is_none_or(|(said, _)| is_weaker(name, said, value)) {
                self.has_weakened.store(true, Ordering::Relaxed);
                let why = format!("{name} was changed from {first} to {value}");
                let fault = self.log.begin(SETTING, None, why, None)?;
                let before = self.weakened.insert(name.clone(), (value.clone(), fault));
                before.iter().try_for_each(|(_, fault)| self.log.end(fault))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_in_one_direction_weakens() {
        for (name, strong, weak) in [
            ("retention.ms", "604800000", "168"),
            ("retention.bytes", "-1", "1000000000000"),
            ("min.insync.replicas", "2", "1"),
            ("unclean.leader.election.enable", "false", "true"),
            ("cleanup.policy", "delete", "compact,delete"),
            ("flush.messages", "1", "9223372036854775807"),
        ] {
            assert!(is_weaker(name, strong, weak), "{name}");
            assert!(!is_weaker(name, weak, strong) && !is_weaker(name, weak, weak), "{name}");
        }
        assert!(!is_weaker("segment.ms", "1000", "1"));
    }
}
