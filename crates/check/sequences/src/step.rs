//! One step of a sequence, and the laws that hold for all operations.

use crate::answer::{Answer, Failure};
use crate::departure::{Departure, Expected, Judged, Mismatch, Rule};
use crate::errors::{INDEFINITE, MOVED, NOT_READY};
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::Model;
use crate::operations::*;
use crate::problem::{CLOSED, CRASH, INVALID_RESPONSE, SERVER_ERROR, SILENT};
use serde::{Deserialize, Serialize};
use std::fmt;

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
    LongPoll,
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
    pub fn features(&self) -> Vec<Feature> {
        self.op.operation().features()
    }

    /// The settings that it gives a topic, or removes from it.
    pub(crate) fn settings(&self) -> Vec<&str> {
        match &self.op {
            Op::CreateTopic(op) => op.settings.keys().map(String::as_str).collect(),
            Op::AlterSetting(op) => vec![&op.name],
            _ => Vec::new(),
        }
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
            && answer
                .parts()
                .iter()
                .all(|part| part.has_error(&NOT_READY) && part.all_records().next().is_none())
    }

    /// Changes the model as this answer says.
    ///
    /// # Errors
    /// How the answer departs from the model.
    pub fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let has_error = |names: &[&str]| answer.parts().iter().any(|part| part.has_error(names));
        let is_write = matches!(self.op, Op::Produce(_) | Op::LongPoll(_));
        let may_have_moved = !self.is_read() && has_error(&MOVED);
        // Any other request can be repeated without harm, unless its repetition is refused.
        model.is_doubtful |= may_have_moved && is_write && model.is_replicated();
        if answer.is_asked_again && self.came_too_early(model, answer) {
            model.is_attempt_doubtful |= may_have_moved;
            return Ok(());
        }
        let was_attempted = std::mem::take(&mut model.is_attempt_doubtful);
        model.is_doubtful |=
            (may_have_moved && !is_write) || (was_attempted && !answer.is_served());
        // Another replica may take over, and lack what was written without acks=all.
        let is_doubtful = model.is_doubtful || (model.has_volatile_state && model.is_replicated());
        let Some(failure) = &answer.failure else {
            return self.judge(model, answer).map_err(|departure| {
                let part = if let Departure::Violation(one) = &departure { one.part } else { None };
                let own = part.and_then(|at| answer.batches.get(at)).unwrap_or(answer);
                departure
                    .unless(is_doubtful || own.has_error(&NOT_READY) || own.has_error(&INDEFINITE))
            });
        };
        Err(match failure {
            Failure::NotSent(why) => Departure::Unknown(why.clone()),
            Failure::Lagging => {
                Departure::Unknown("the brokers took too long to learn of a new topic".into())
            }
            Failure::Throttled => Departure::Unknown("a quota kept them waiting".into()),
            Failure::Closed if self.op.operation().is_malformed() => return Ok(()),
            Failure::Closed => Expected::Response.violated(&CLOSED).unless(true),
            Failure::TimedOut => Expected::Response.violated(&SILENT).unless(true),
            Failure::Invalid(_) => Expected::Response.violated(&INVALID_RESPONSE),
            Failure::Crashed => Expected::Survival.violated(&CRASH),
        })
    }

    fn judge(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let has_error = |names: &[&str]| answer.parts().iter().any(|part| part.has_error(names));
        if has_error(&["UNKNOWN_SERVER_ERROR"]) && !self.op.operation().is_malformed() {
            Err(Expected::Response.violated(&SERVER_ERROR))
        } else if has_error(&INDEFINITE) && !self.is_read() {
            Err(Departure::Unknown(format!("a request ended with {answer}")))
        } else {
            self.op.operation().apply(model, answer, self.version.unwrap_or(0))
        }
    }

    /// The rule that this step breaks by this mismatch.
    #[must_use]
    pub fn rule(&self, mismatch: &Mismatch) -> Rule {
        // A broker may end some time after the request that it cannot handle.
        let api = mismatch.api.or(self.api()).filter(|_| mismatch.expected != Expected::Survival);
        Rule { api: api.unwrap_or_default().to_owned(), problem: mismatch.problem.code.to_owned() }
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
