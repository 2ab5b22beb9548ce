//! Crash points: what is done to the application, and at which moment.

use perjury_history::wire::{Api, Moment};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use strum::{IntoEnumIterator, VariantNames};

/// What is done when the request of a moment arrives.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    strum::Display,
    strum::EnumIter,
    strum::VariantNames,
)]
#[strum(serialize_all = "kebab-case")]
pub enum Action {
    /// The process is killed, and the request never arrives.
    KillBefore,
    /// The request arrives, and the process is killed before it has the answer.
    KillAfter,
    /// As `KillBefore`; then its successor is killed after its first such request.
    KillTwice,
    /// Output is held back from here on while commits pass; then the process is killed.
    Hold,
    /// The request is held while the process goes on for a moment; then it is killed.
    Delay,
    /// The process is paused at work until its next commit is due, and killed after that commit.
    Pause,
    /// The process gets SIGTERM.
    Term,
    /// The request gets a retriable error.
    Refuse,
    /// The request arrives, and its connection breaks before the answer.
    Cut,
    /// The process is paused until another instance has taken over. Then it goes on, and the request arrives.
    Zombie,
    /// The request is held until another instance joins the group.
    Rebalance,
    /// For a moment, writes to the topic get an error that is not retried.
    Fail,
    /// Such requests get a retriable error for a long time. The process is killed if it commits meanwhile.
    Outage,
    /// As `Outage`, but the connections to the service break.
    Down,
}

impl Action {
    /// Whether a request fails, and the process is left to deal with that.
    pub fn is_failure(self) -> bool {
        matches!(self, Action::Refuse | Action::Cut | Action::Fail | Action::Outage | Action::Down)
    }

    fn fits(self, api: &Api) -> bool {
        match self {
            Action::KillAfter => true,
            Action::Refuse => matches!(api, Api::Produce(_) | Api::Commit | Api::Call(_)),
            Action::Outage => matches!(api, Api::Produce(_) | Api::Call(_)),
            Action::Fail => matches!(api, Api::Produce(_)),
            Action::Down => matches!(api, Api::Call(_)),
            _ => *api != Api::Write,
        }
    }
}

/// A crash point, written as `kill-after-commit@80` or `random@350`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Point {
    /// At a request.
    At(Action, Moment),
    /// A kill this many milliseconds after the first record was fed.
    Random(u64),
    /// A kill after a commit by the clock, before which input flows for this many milliseconds.
    Flow(u16),
}

impl Point {
    /// Its action, if it is at a request.
    pub fn action(&self) -> Option<Action> {
        match self {
            Point::At(action, _) => Some(*action),
            Point::Random(_) | Point::Flow(_) => None,
        }
    }

    /// The requests among which it is.
    pub fn api(&self) -> Option<&Api> {
        match self {
            Point::At(_, moment) => Some(&moment.api),
            Point::Flow(_) => Some(&Api::Commit),
            Point::Random(_) => None,
        }
    }

    /// What happens to the application there: `it was killed after the commit that passes 80 records`.
    pub fn told(&self) -> String {
        let (action, Moment { api, at }) = match self {
            Point::At(action, moment) => (action, moment),
            Point::Random(ms) => return format!("it was killed {ms} ms after its first input"),
            Point::Flow(_) => {
                return "it was killed after a commit that fell due while input flowed".to_owned();
            }
        };
        let what = match api {
            Api::Produce(topic) => format!("write to {topic}"),
            Api::Commit => "commit".to_owned(),
            Api::EndTxn => "transaction commit".to_owned(),
            Api::Fetch => "fetch".to_owned(),
            Api::Call(service) => format!("call to {service}"),
            Api::Write => "write to its files".to_owned(),
            _ => "request for its assignment".to_owned(),
        };
        let request = match at {
            0 | 1 => format!("its first {what}"),
            _ if matches!(api, Api::Sync | Api::Call(_) | Api::Write) => {
                format!("its {} {what}", ordinal(*at))
            }
            _ => format!("the {what} that includes record {at}"),
        };
        match action {
            Action::KillBefore => format!("it was killed before {request} arrived"),
            Action::KillAfter => format!("it was killed right after {request}"),
            Action::KillTwice => format!("it was killed before {request}, and again in recovery"),
            Action::Hold if *at <= 1 => "it was killed while its output was delayed".to_owned(),
            Action::Hold if matches!(api, Api::Call(_)) => {
                format!("it was killed while {request} was delayed")
            }
            Action::Hold => {
                format!("it was killed while its output was delayed from record {at} on")
            }
            Action::Delay => format!("it was killed while {request} was delayed"),
            Action::Pause => "it was paused at work, and killed after its next commit".to_owned(),
            Action::Term if *api == Api::Fetch => "it got SIGTERM at work".to_owned(),
            Action::Term => format!("it got SIGTERM at {request}"),
            Action::Refuse => format!("{request} got a retriable error"),
            Action::Cut => format!("the answer to {request} was lost"),
            Action::Zombie => format!("it was paused before {request} until it was replaced"),
            Action::Rebalance => format!("another instance joined during {request}"),
            Action::Fail => format!("{request} failed for good"),
            Action::Outage => format!("{request} and the following ones were refused for a while"),
            Action::Down => format!("the service went down at {request}"),
        }
    }
}

fn ordinal(n: u64) -> String {
    let ending = match (n % 100, n % 10) {
        (11..=13, _) | (_, 0 | 4..) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        (_, 3) => "rd",
    };
    format!("{n}{ending}")
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Point::At(action, moment) => write!(f, "{action}-{moment}"),
            Point::Random(ms) => write!(f, "random@{ms}"),
            Point::Flow(ms) => write!(f, "flow@{ms}"),
        }
    }
}

/// A text that is no [`Point`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is no crash point: one is written like kill-after-commit@80, of an action ({all}) and a request (sync, fetch, produce:TOPIC, \
     commit, end-txn, call:NAME, write)", all = Action::VARIANTS.join(", ")
)]
pub struct NoPoint(String);

impl FromStr for Point {
    type Err = NoPoint;

    fn from_str(text: &str) -> Result<Point, NoPoint> {
        let random = text.strip_prefix("random@").and_then(|ms| ms.parse().ok());
        let at = |action: Action| {
            let moment: Moment = text.strip_prefix(&format!("{action}-"))?.parse().ok()?;
            action.fits(&moment.api).then_some(Point::At(action, moment))
        };
        let flow = text.strip_prefix("flow@").and_then(|ms| ms.parse().ok()).map(Point::Flow);
        let point = random.map(Point::Random).or(flow).or_else(|| Action::iter().find_map(at));
        point.ok_or_else(|| NoPoint(text.to_owned()))
    }
}

impl From<Point> for String {
    fn from(point: Point) -> String {
        point.to_string()
    }
}

impl TryFrom<String> for Point {
    type Error = NoPoint;

    fn try_from(text: String) -> Result<Point, NoPoint> {
        text.parse()
    }
}
