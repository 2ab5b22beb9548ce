//! What counts as the user's in a run.

use super::vocabulary;
use crate::Redaction;
use perjury_report::recorded_driver::{RecordedDriver, Title};
use serde_json::Value;

/// Who made up what is in a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Author {
    /// Perjury, on a cluster that it chose and started.
    Perjury,
    /// Perjury, but brokers or programs of the user's have answered.
    PerjuryOnUsersCluster,
    /// Perjury made up the records, and the user's application the rest.
    Application,
    /// Somebody else: nothing in it is known to be generated.
    User,
}

impl Author {
    /// The author of a run with this header and this `plan.json`. Either may be null.
    pub(crate) fn of(header: &Value, plan: &Value) -> Author {
        let plans = [&header["plan"], plan];
        let has = |pointer: &str| crate::is_set(plans, pointer);
        let driver = plans.iter().find_map(|plan| plan["cluster"]["driver"].as_str());
        let Some(driver) = driver else { return Author::User };
        let is_chosen = matches!(RecordedDriver::named(driver).title, Title::Product(_));
        if !header[crate::APPLICATION].is_null() || has("/application") {
            Author::Application
        } else if is_chosen && !has("/cluster/binary") {
            Author::Perjury
        } else {
            Author::PerjuryOnUsersCluster
        }
    }
}

/// What gets a pseudonym.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Scope {
    pub(crate) author: Author,
    /// Whether all that is the user's does.
    pub(crate) hides_users: bool,
    /// What does, whoever made it up.
    pub(crate) asked: Redaction,
}

impl Scope {
    pub(crate) fn is_empty(self) -> bool {
        !self.hides_users && self.asked.is_none()
    }

    /// Whether even numbers and ordinary words may be the user's data.
    pub(crate) fn hides_all(self) -> bool {
        self.hides_users && self.author == Author::User
    }

    /// Whether a token stays only if it is known to be public.
    pub(super) fn hides_tokens(self) -> bool {
        self.hides_users && self.author != Author::Perjury
    }

    pub(super) fn hides_paths(self) -> bool {
        self.hides_users || self.asked.hosts
    }

    pub(super) fn hides_host(self, host: &str) -> bool {
        self.asked.hosts || self.hides_tokens() && !vocabulary::is_loopback(host)
    }

    /// For the name of a topic, a group or a producer, and for the key of a record.
    pub(super) fn hides_name(self, name: &str) -> bool {
        let is_users = self.hides_all() || self.hides_users && !vocabulary::is_generated(name);
        (self.asked.keys || is_users) && !vocabulary::INTERNAL.contains(&name)
    }

    /// Perjury sends numbers, and of a record that it cannot read it keeps only the offset and the size.
    pub(super) fn hides_value(self, text: Option<&str>) -> bool {
        let is_foreign = text.is_some_and(|text| !text.starts_with("foreign:offset="));
        self.asked.values || self.hides_all() || self.hides_tokens() && is_foreign
    }
}
