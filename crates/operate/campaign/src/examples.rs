//! The bundled example plans.

use schemars::JsonSchema;
use serde::Serialize;

/// A built-in example plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ExamplePlan {
    /// Its name, which is also the campaign's.
    pub name: &'static str,
    /// What it is for.
    pub summary: &'static str,
    /// The content of the plan file.
    pub toml: &'static str,
}

/// All of them, the shortest first.
pub const EXAMPLE_PLANS: [ExamplePlan; 6] = [
    ExamplePlan {
        name: "first-look",
        summary: "One short run on the embedded cluster: leaders are killed while clients write and read.",
        toml: include_str!("../plans/first-look.toml"),
    },
    ExamplePlan {
        name: "bug-hunt",
        summary: "The correct embedded cluster and one that acknowledges before it replicates, three seeds each.",
        toml: include_str!("../plans/bug-hunt.toml"),
    },
    ExamplePlan {
        name: "acks",
        summary: "Each acks setting under leader kills: how many records acks=1 loses.",
        toml: include_str!("../plans/acks.toml"),
    },
    ExamplePlan {
        name: "audit",
        summary: "Every promise for five minutes, with faults that are aimed at events. The result is a scorecard.",
        toml: include_str!("../plans/audit.toml"),
    },
    ExamplePlan {
        name: "faults",
        summary: "Kills and pauses of every role, separately and together, five seeds, twice each: flaky results show as differences.",
        toml: include_str!("../plans/faults.toml"),
    },
    ExamplePlan {
        name: "kafka-settings",
        summary: "Apache Kafka with settings that allow losses, repeats and reordering: a correct cluster gets no violation.",
        toml: include_str!("../plans/kafka-settings.toml"),
    },
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matrix::parse;
    use perjury_run::{Author, Clusters};

    #[test]
    fn every_example_plan_expands_under_its_name() {
        for named in EXAMPLE_PLANS {
            let plan = parse(named.toml).unwrap();
            assert_eq!(plan.name, named.name);
            let runs = plan
                .expand(Clusters::default().for_author(Author::User), &|id| Err(id.to_owned()))
                .unwrap();
            assert!(!runs.is_empty(), "{}", named.name);
        }
    }
}
