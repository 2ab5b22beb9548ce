//! How a broker has answered each version of each API in the workload `protocol`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The versions of one API that a broker lists, by what became of their requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ApiConformance {
    /// Its name, such as `Fetch`.
    pub api: String,
    /// Some answers in these versions were right, and none was wrong.
    pub right: Vec<i16>,
    /// An answer in these versions belongs to a finding.
    pub wrong: Vec<i16>,
    /// The broker refused every request in these versions, which Apache Kafka would have served.
    pub refused: Vec<i16>,
    /// No request was judged in these versions.
    pub never_tried: Vec<i16>,
}

/// The headings of the table.
pub const COLUMNS: [&str; 5] = ["API", "right", "wrong", "refused", "never tried"];

impl ApiConformance {
    /// Its row of the table, with versions such as `0-3, 5`.
    #[must_use]
    pub fn cells(&self) -> [String; 5] {
        let ranges = |versions: &[i16]| {
            let runs =
                versions.chunk_by(|a, b| a.checked_add(1) == Some(*b)).map(|run| match run {
                    [first, .., last] => format!("{first}-{last}"),
                    _ => String::from_iter(run.iter().map(ToString::to_string)),
                });
            Vec::from_iter(runs).join(", ")
        };
        let ApiConformance { api, right, wrong, refused, never_tried } = self;
        [api.clone(), ranges(right), ranges(wrong), ranges(refused), ranges(never_tried)]
    }

    /// Whether a request was judged in any version.
    #[must_use]
    pub fn is_tried(&self) -> bool {
        !(self.right.is_empty() && self.wrong.is_empty() && self.refused.is_empty())
    }
}

/// The table in one sentence.
#[must_use]
pub fn in_brief(all: &[ApiConformance]) -> String {
    let names = |is_it: fn(&ApiConformance) -> bool| {
        Vec::from_iter(all.iter().filter(|one| is_it(one)).map(|one| &one.api))
    };
    let listed = |what: &str, apis: Vec<&String>| {
        (!apis.is_empty()).then(|| format!(" {what}: {}.", crate::words::list_some(&apis, 4)))
    };
    let right = names(|one| !one.right.is_empty() && one.wrong.is_empty()).len();
    let rest = [
        listed("Wrong", names(|one| !one.wrong.is_empty())),
        listed(
            "Refused",
            names(|one| one.is_tried() && one.right.is_empty() && one.wrong.is_empty()),
        ),
    ];
    let untried = names(|one| !one.is_tried()).len();
    format!(
        "{right} of {} right, {untried} never tried.{}",
        all.len(),
        String::from_iter(rest.into_iter().flatten())
    )
}
