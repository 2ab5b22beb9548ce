//! The words for each kind of damage.

use crate::outcome::Harm;
use perjury_report::catalogue::{Entry, applications};

pub(super) struct Words {
    pub(super) entry: &'static Entry,
    /// "your application *lost* 3 of 200 records".
    pub(super) verb: &'static str,
    /// "3 *lost*".
    pub(super) label: &'static str,
    /// "12 crash points *lose* *records*".
    pub(super) present: (&'static str, &'static str),
    pub(super) rule: &'static str,
}

impl Harm {
    pub(super) fn words(self) -> Words {
        match self {
            Harm::Lost => Words {
                entry: &applications::LOST_EFFECT,
                verb: "lost",
                label: "lost",
                present: ("lose", "records"),
                rule: "every record has the effects that it has without faults",
            },
            Harm::Aborted => Words {
                entry: &applications::ABORTED_EFFECT,
                verb: "processed",
                label: "processed although aborted",
                present: ("use", "aborted records"),
                rule: "a record of an aborted transaction has no effect",
            },
            Harm::Repeated => Words {
                entry: &applications::REPEATED_EFFECT,
                verb: "repeated",
                label: "repeated",
                present: ("repeat", "records"),
                rule: "no record has more effects than it has without faults",
            },
            Harm::State => Words {
                entry: &applications::WRONG_STATE,
                verb: "had wrong values in",
                label: "wrong in the state",
                present: ("leave", "a wrong state"),
                rule: "its state ends as it does without faults",
            },
            Harm::Altered => Words {
                entry: &applications::ALTERED_EFFECT,
                verb: "gave wrong results for",
                label: "with a wrong result",
                present: ("alter", "results"),
                rule: "effects have the contents that they have without faults",
            },
            Harm::Stalled => Words {
                entry: &applications::NO_RECOVERY,
                verb: "did not recover",
                label: "did not recover",
                present: ("stop", "the application"),
                rule: "it goes back to work by itself after a fault",
            },
            Harm::Reordered => Words {
                entry: &applications::REORDERED_EFFECT,
                verb: "reordered",
                label: "reordered",
                present: ("reorder", "records"),
                rule: "the records of a key have their first effects in order",
            },
        }
    }
}
