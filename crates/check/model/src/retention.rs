//! What the settings of a topic let retention delete.

use crate::rows::Recording;
use perjury_history::Configuration;

pub(crate) const NS_PER_MS: i64 = 1_000_000;

/// `log.retention.hours` is 168 by default.
const DEFAULT_MS: i64 = 7 * 24 * 3_600_000;

/// No record is larger, nor a batch of them (`max.message.bytes` by default, and some more).
const RECORD_BYTES_MAX: i64 = 2 << 20;

/// How far the clocks of producers and brokers may be apart, in nanoseconds.
pub(crate) const CLOCKS_NS: i64 = 1_000_000_000;

/// What the settings of the topics allow to delete.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Retention {
    /// After how many nanoseconds a record may be deleted; never if absent.
    pub(crate) age: Option<i64>,
    /// Beyond how many bytes of a log old records may be deleted at any time; never if absent.
    pub size: Option<i64>,
    /// Whether the history says so.
    pub(crate) is_known: bool,
}

impl Retention {
    /// What this configuration allows.
    pub(crate) fn of(config: &Configuration) -> Self {
        let keeps = config.expires == Some(false)
            || (config.compacted == Some(true) && config.expires.is_none());
        if keeps {
            return Retention { age: None, size: None, is_known: true };
        }
        let ms = config.retention_ms.unwrap_or(DEFAULT_MS);
        Retention {
            age: (ms >= 0).then(|| ms.saturating_mul(NS_PER_MS)),
            size: config.retention_bytes.filter(|bytes| *bytes >= 0),
            is_known: config.retention_ms.or(config.retention_bytes).is_some(),
        }
    }

    /// What may be deleted if either of two was in force.
    pub(crate) fn or(self, other: Retention) -> Retention {
        let least = |one: Option<i64>, other: Option<i64>| one.into_iter().chain(other).min();
        Retention {
            age: least(self.age, other.age),
            size: least(self.size, other.size),
            is_known: self.is_known || other.is_known,
        }
    }

    /// Whether something that was written at `sent` may have been deleted by `now`, with clocks that are `apart` from each other.
    pub(crate) fn may_delete(self, sent: Option<i64>, now: Option<i64>, apart: i64) -> bool {
        let old = |age: i64| match (sent, now) {
            (Some(sent), Some(now)) => now.saturating_sub(sent).saturating_add(apart) >= age,
            // Without times nobody knows how old it was, and a week is longer than most histories.
            _ => self.is_known,
        };
        self.age.is_some_and(old)
    }

    /// Whether the history says that records expire.
    pub(crate) fn has_age_limit(self) -> bool {
        self.is_known && self.age.is_some()
    }

    /// Whether a log may be cut so that this many records remain. A segment is deleted only if the rest of the log still has
    /// `retention.bytes` (Kafka, `UnifiedLog.deleteRetentionSizeBreachedSegments`).
    pub(crate) fn may_shorten(self, records: i64) -> bool {
        self.size.is_some_and(|size| size <= records.saturating_mul(RECORD_BYTES_MAX))
    }

    /// After how many nanoseconds a record may be deleted.
    pub(crate) fn age(self) -> Option<i64> {
        self.age
    }

    /// How many records retention by size leaves at least.
    pub(crate) fn records_kept(self) -> Option<i64> {
        self.size.map(|size| size / RECORD_BYTES_MAX)
    }

    /// The first row by which a record that was sent in this one may be deleted for its age.
    pub(crate) fn first_row_without(self, history: &Recording<'_>, sent: usize) -> Option<usize> {
        let is_due = |row| self.may_delete(history.time(sent), history.time(row), CLOCKS_NS);
        let (mut low, mut high) =
            (sent, history.len().checked_sub(1).filter(|last| is_due(*last))?);
        while low < high {
            let middle = low.midpoint(high);
            (low, high) = if is_due(middle) { (low, middle) } else { (middle + 1, high) };
        }
        Some(low)
    }

    /// The settings, as a sentence.
    pub fn settings(self) -> String {
        if !self.is_known {
            return "The log starts at a later offset, and the history does not say what retention its topics have.".into();
        }
        format!("The topic has {}.", self.limits().join(" and "))
    }

    /// Such as `retention.ms=168`.
    pub fn limits(self) -> Vec<String> {
        let age = self.age.map(|ns| format!("retention.ms={}", ns / NS_PER_MS));
        age.into_iter().chain(self.size.map(|size| format!("retention.bytes={size}"))).collect()
    }

    /// Whether anything may have been deleted within a history of this length, in nanoseconds. One that does not say its
    /// length, or has only begun, counts as an hour.
    pub(crate) fn is_at_work(self, length: Option<i64>) -> bool {
        const HOUR_MS: i64 = 3_600_000;
        self.is_known
            && (self.size.is_some()
                || self.may_delete(Some(0), Some(length.unwrap_or(HOUR_MS * NS_PER_MS)), CLOCKS_NS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn age_size_and_policy_decide_what_may_go() {
        const HOUR: i64 = 3_600_000 * NS_PER_MS;
        let of = |settings: &[(&str, &str)]| {
            let mut config = Configuration::default();
            settings.iter().for_each(|(name, value)| config.set(name, value, "test").unwrap());
            Retention::of(&config)
        };
        let gone = |retention: Retention| {
            retention.may_delete(Some(0), Some(HOUR), 0) || retention.may_shorten(1)
        };
        assert!(!gone(of(&[])) && !of(&[]).is_at_work(Some(200 * HOUR)), "seven days, assumed");
        assert!(gone(of(&[("retention.ms", "4000")])));
        assert!(!gone(of(&[("retention.ms", "-1")])));
        assert!(gone(of(&[("retention.ms", "-1"), ("retention.bytes", "1000")])));
        assert!(!gone(of(&[("retention.ms", "-1"), ("retention.bytes", "1000000000")])));
        assert!(!gone(of(&[("retention.ms", "4000"), ("cleanup.policy", "compact")])));
        assert!(gone(of(&[("cleanup.policy", "compact,delete"), ("retention.ms", "4000")])));
    }
}
