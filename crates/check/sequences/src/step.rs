//! One step of a sequence, and the laws that hold for all operations.

use crate::answer::{Answer, Failure};
use crate::departure::{Departure, Expected, Judged, Mismatch, Rule};
use crate::generator::Draw;
use crate::model::Model;
use crate::operations::*;
use perjury_report::catalogue::sequences::INTERNAL_ERROR;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A broker answers so while a topic, a leader or a coordinator is not ready yet. The request has had no effect.
const NOT_READY: [&str; 9] = [
    "UNKNOWN_TOPIC_OR_PARTITION",
    "UNKNOWN_TOPIC_ID",
    "LEADER_NOT_AVAILABLE",
    "NOT_LEADER_OR_FOLLOWER",
    "NOT_CONTROLLER",
    "NOT_COORDINATOR",
    "COORDINATOR_NOT_AVAILABLE",
    "COORDINATOR_LOAD_IN_PROGRESS",
    "CONCURRENT_TRANSACTIONS",
];
/// After these errors a request may have taken effect or not.
const INDEFINITE: [&str; 3] =
    ["REQUEST_TIMED_OUT", "NOT_ENOUGH_REPLICAS_AFTER_APPEND", "KAFKA_STORAGE_ERROR"];

/// How to draw one kind of operation.
pub(crate) struct Kind {
    pub(crate) weight: u32,
    pub(crate) is_essential: bool,
    pub(crate) generate: fn(&Model<'_>, &mut Draw) -> Option<Op>,
}

/// Defines [`Op`] with one variant for each operation, and passes the methods of [`Operation`] on to it.
macro_rules! operations {
    ($($name:ident,)*) => {
        /// Any operation.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(tag = "op", rename_all = "snake_case")]
        pub enum Op {
            $(#[doc = concat!("See [`", stringify!($name), "`].")] $name($name),)*
        }

        pub(crate) const KINDS: &[Kind] = &[$(Kind {
            weight: $name::WEIGHT,
            is_essential: $name::IS_ESSENTIAL,
            generate: |model, draw| $name::generate(model, draw).map(Op::$name),
        },)*];

        impl Op {
            fn operation(&self) -> &dyn Effect {
                match self { $(Op::$name(one) => one,)* }
            }

            fn operation_mut(&mut self) -> &mut dyn Effect {
                match self { $(Op::$name(one) => one,)* }
            }

            pub(crate) fn simpler(&self) -> Vec<Op> {
                match self { $(Op::$name(one) => one.simpler().into_iter().map(Op::$name).collect(),)* }
            }
        }
    };
}

operations! {
    CreateTopic,
    DescribeTopic,
    AddPartitions,
    DeleteTopic,
    AlterSetting,
    DescribeSetting,
    Produce,
    Fetch,
    ListOffsets,
    DeleteRecords,
    InitProducer,
    EndTransaction,
    CommitOffset,
    FetchOffset,
    DeleteOffsets,
    JoinGroup,
    LeaveGroup,
    ShareFetch,
    Wait,
    Restart,
}

/// An operation in one version of its request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// The operation.
    #[serde(flatten)]
    pub op: Op,
    /// The version of its request. A step that is no request has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<i16>,
}

impl Step {
    /// The name of its request.
    #[must_use]
    pub fn api(&self) -> Option<&'static str> {
        self.op.operation().api()
    }

    /// Whether it changes nothing, so that it may be repeated until the broker has caught up.
    #[must_use]
    pub fn is_read(&self) -> bool {
        self.op.operation().is_read()
    }

    /// What sets it apart from creating a topic, writing plain records and reading them.
    #[must_use]
    pub fn features(&self) -> Vec<String> {
        self.op.operation().features()
    }

    /// The versions of its request that can express it, and that the broker serves.
    #[must_use]
    pub fn versions(&self, model: &Model<'_>) -> Vec<i16> {
        let served = self.api().and_then(|api| model.space.versions.get(api));
        let able = self.op.operation().versions(model);
        served
            .into_iter()
            .flat_map(|all| all.oldest..=all.newest)
            .filter(|one| able.contains(one))
            .collect()
    }

    /// The same step with the offsets and sequence numbers of this state, unless it makes no sense there.
    #[must_use]
    pub fn fitted(&self, model: &Model<'_>) -> Option<Step> {
        let mut step = self.clone();
        step.op.operation_mut().fit(model)?;
        if step.api().is_some() {
            let versions = step.versions(model);
            step.version =
                step.version.filter(|own| versions.contains(own)).or(versions.last().copied());
            step.version?;
        }
        Some(step)
    }

    /// Whether the request came too early, and is to be sent again.
    #[must_use]
    pub fn came_too_early(&self, model: &Model<'_>, answer: &Answer) -> bool {
        !self.op.operation().is_about_missing_topic(model)
            && answer.records.is_empty()
            && answer.parts().iter().all(|part| part.has_error(&NOT_READY))
    }

    /// Changes the model as this answer says.
    ///
    /// # Errors
    /// How the answer departs from the model.
    pub fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let mut judged = self.judge(model, answer);
        if let Err(Departure::Violation(mismatch)) = &mut judged {
            mismatch.model_holds |= self.is_read();
        }
        judged
    }

    fn judge(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let has_error = |names: &[&str]| answer.parts().iter().any(|part| part.has_error(names));
        let problem = match &answer.failure {
            Some(Failure::NotSent(why)) => return Err(Departure::Unknown(why.clone())),
            Some(Failure::Lagging) => {
                return Err(Departure::Unknown(
                    "the brokers took too long to learn of a new topic".into(),
                ));
            }
            Some(Failure::Closed) => "the broker closes the connection",
            Some(Failure::TimedOut) => "the broker does not answer",
            Some(Failure::Invalid(_)) => "the response breaks the protocol",
            None if has_error(&["UNKNOWN_SERVER_ERROR"]) => "the broker has an internal error",
            None if has_error(&INDEFINITE) && !self.is_read() => {
                return Err(Departure::Unknown(format!("a request ended with {answer}")));
            }
            None => return self.op.operation().apply(model, answer),
        };
        Err(Expected::Response.violated(&INTERNAL_ERROR, problem))
    }

    /// The rule that this step breaks by this mismatch.
    #[must_use]
    pub fn rule(&self, mismatch: &Mismatch) -> Rule {
        Rule {
            api: self.api().unwrap_or_default().to_owned(),
            problem: mismatch.problem.to_owned(),
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((api, version)) = self.api().zip(self.version) {
            write!(f, "{api} v{version}: ")?;
        }
        self.op.operation().fmt(f)
    }
}
