//! The known bugs of Apache Kafka that the workload `protocol` shows, by what their shrunk sequences have in common.

use super::causes::MISPLACED_TIMESTAMP;
use super::published::{Published, Scope, System, UNFIXED};
use std::collections::BTreeSet;

const LARGEST: &str = "largest-timestamp-comes-with-wrong-offset";
const DELETION: &str = "deleterecords";

const UNFIXED_IN_BROKERS: Published = Published {
    cause: "",
    owner: "Apache Kafka's brokers",
    link: "the page \"Other findings\" of Perjury's manual",
    affected: None,
    client: None,
    is_fixed: false,
    scope: Scope::Brokers(UNFIXED),
    remedy: "",
};

struct SequenceBug {
    bug: Published,
    /// The codes of what may be wrong with the last answer.
    problems: &'static [&'static str],
    /// The sequence has one of each list: the code of a feature, or the name of a setting.
    needs: &'static [&'static [&'static str]],
}

const MARKER_REFUSED: Published = Published {
    cause: "marker-refused",
    remedy: "Give topics that transactions write to no tiny max.message.bytes, and no tight limit for timestamps.",
    ..UNFIXED_IN_BROKERS
};
/// The settings by which a topic can refuse a transaction marker.
const REFUSING: &[&str] = &[
    "max.message.bytes",
    "message.timestamp.before.max.ms",
    "message.timestamp.difference.max.ms",
];

const SETTINGS_RETURN: Published = Published {
    cause: "deleted-settings-return",
    link: "https://github.com/AutoMQ/automq/issues/3556",
    remedy: "When you use the name of a deleted topic again, give the new topic a value for each setting that the old one had.",
    ..UNFIXED_IN_BROKERS
};

const ALL: [SequenceBug; 8] = [
    SequenceBug {
        bug: Published {
            cause: "largest-timestamp-deleted",
            link: "https://github.com/twmb/franz-go/pull/1433",
            remedy: "As a workaround, ignore any offset below the log start offset.",
            ..UNFIXED_IN_BROKERS
        },
        problems: &[LARGEST],
        needs: &[&[DELETION]],
    },
    SequenceBug {
        bug: Published {
            cause: "lookup-ends-with-segment",
            link: "https://github.com/twmb/franz-go/pull/1432",
            remedy: "It passes when the segment with the deleted records is removed.",
            ..UNFIXED_IN_BROKERS
        },
        problems: &["lookup-by-time-returns-wrong-offset"],
        needs: &[&[DELETION]],
    },
    SequenceBug {
        bug: MISPLACED_TIMESTAMP,
        problems: &[LARGEST],
        needs: &[&["gzip", "snappy", "lz4", "zstd", "compression.type", "restart"]],
    },
    SequenceBug {
        bug: MARKER_REFUSED,
        problems: &[
            "transactional-id-cannot-be-taken-over",
            "transaction-cannot-be-ended",
            "last-stable-offset-is-wrong",
        ],
        needs: &[REFUSING, &["transaction"]],
    },
    SequenceBug {
        bug: MARKER_REFUSED,
        problems: &["acknowledged-record-is-missing"],
        needs: &[REFUSING, &["transaction"], &["read-committed"]],
    },
    SequenceBug {
        bug: SETTINGS_RETURN,
        problems: &["topic-has-setting-that-it-should-not-have"],
        needs: &[&["deletetopics"]],
    },
    SequenceBug {
        bug: SETTINGS_RETURN,
        problems: &["timestamp-of-record-has-changed"],
        needs: &[&["deletetopics"], &["restart"], &["message.timestamp.type"]],
    },
    SequenceBug {
        bug: Published {
            cause: "fenced-write-blocks-successor",
            is_fixed: true,
            scope: Scope::Brokers([4, 4, 0]),
            remedy: "Kafka 4.4.0 does not have it.",
            ..UNFIXED_IN_BROKERS
        },
        problems: &["correct-producer-is-refused"],
        needs: &[&["fenced-producer"], &["transaction"]],
    },
];

impl Published {
    /// The bug of this system that a shrunk sequence with these features shows, if its last answer has this problem.
    #[must_use]
    pub fn of_sequence(
        problem: &str,
        features: &BTreeSet<String>,
        system: System<'_>,
    ) -> Option<Published> {
        let has_any = |all: &&[&str]| all.iter().any(|one| features.contains(*one));
        let fits =
            |one: &SequenceBug| one.problems.contains(&problem) && one.needs.iter().all(has_any);
        ALL.into_iter().find(|one| fits(one) && one.bug.affects(system)).map(|one| one.bug)
    }

    /// The bug of sequences that has this name.
    pub(crate) fn named(name: &str) -> Option<Published> {
        ALL.into_iter().map(|one| one.bug).find(|bug| bug.cause == name)
    }
}
