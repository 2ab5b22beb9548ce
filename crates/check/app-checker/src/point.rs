//! Crash points: a condition, a moment, and what is done to the application then.

use perjury_history::wire::{Api, Moment};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use strum::{IntoEnumIterator, VariantNames};

/// What is done to a process.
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
    strum::EnumMessage,
    strum::VariantNames,
)]
#[strum(serialize_all = "kebab-case")]
pub enum Action {
    /// SIGKILL, at no particular request.
    Kill,
    /// The process is killed, and the request never arrives.
    KillBefore,
    /// The request arrives, and the process is killed before it has the answer.
    KillAfter,
    /// As `kill-before`; then its successor is killed after its first such request.
    KillTwice,
    /// Output is held back until a commit has overtaken it or is overdue; then the process is killed. A call that its client gives up
    /// meanwhile has failed.
    Hold,
    /// A commit is held for 0.6 s while the process goes on; then it is killed.
    Delay,
    /// For effects outside Kafka: the process is paused within a large batch until its next commit is due, and killed after that commit. If
    /// the whole batch is committed already, it is killed without resuming.
    Pause,
    /// The process gets SIGTERM, and is killed if it has not ended after 10 s. At a `fetch`, that waits for the first effect of a large batch.
    Term,
    /// With two instances or more: the process is paused until another instance has taken over. Then it goes on, and the request arrives.
    Zombie,
    /// With two instances or more: the request is held until another instance joins the group.
    Rebalance,
}

impl Action {
    /// The name of each, and what it does.
    pub fn described() -> impl Iterator<Item = (String, &'static str)> {
        use strum::{EnumMessage, IntoEnumIterator};
        Action::iter().map(|one| (one.to_string(), one.get_documentation().unwrap_or_default()))
    }

    /// Whether it takes a second instance.
    pub fn needs_two(self) -> bool {
        matches!(self, Action::Zombie | Action::Rebalance)
    }
}

/// How Kafka or a service fails. One that lasts is the same for every process of its trial.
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
    strum::EnumMessage,
)]
#[strum(serialize_all = "kebab-case")]
pub enum Failure {
    /// One request gets NOT_ENOUGH_REPLICAS, COORDINATOR_LOAD_IN_PROGRESS or HTTP's status 503.
    Refuse,
    /// One request arrives, and its connection breaks before the answer.
    Cut,
    /// For 1.5 s, writes to the topic get POLICY_VIOLATION, which no client retries.
    Fail,
    /// As `refuse`, for 15 s or until a commit is overdue or the process ends. A process that commits meanwhile is killed, and its successor
    /// is served.
    Outage,
    /// As `outage`, but connections are closed: for a call those to the service, and otherwise those to Kafka.
    Down,
    /// Calls are answered with this status: as long as an `outage` for 429, and otherwise for 1.5 s. A sweep tries 401, 408, 429, 500, 502
    /// and 504.
    #[strum(to_string = "http-{0}")]
    Status(u16),
}

impl Failure {
    /// The name of each, and what it does.
    pub fn described() -> impl Iterator<Item = (String, &'static str)> {
        use strum::{EnumMessage, IntoEnumIterator};
        let name = |one: Failure| match one {
            Failure::Status(_) => "http-STATUS".to_owned(),
            _ => one.to_string(),
        };
        Failure::iter().map(move |one| (name(one), one.get_documentation().unwrap_or_default()))
    }

    /// Whether it goes on after its first request.
    pub fn lasts(self) -> bool {
        !matches!(self, Failure::Refuse | Failure::Cut)
    }

    /// The status with which it answers a call of HTTP.
    pub fn status(self) -> Option<u16> {
        match self {
            Failure::Refuse | Failure::Outage => Some(503),
            Failure::Status(status) => Some(status),
            Failure::Cut | Failure::Fail | Failure::Down => None,
        }
    }

    fn fits(self, api: &Api) -> bool {
        match self {
            Failure::Refuse => matches!(api, Api::Produce(_) | Api::Commit | Api::Call(_)),
            Failure::Outage => matches!(api, Api::Produce(_) | Api::Call(_)),
            Failure::Fail => matches!(api, Api::Produce(_)),
            Failure::Status(status) => matches!(api, Api::Call(_)) && (400..600).contains(&status),
            Failure::Cut | Failure::Down => *api != Api::Write,
        }
    }

    /// The failure that a text begins with, and the rest.
    fn split(text: &str) -> Option<(Failure, &str)> {
        let status = text.strip_prefix("http-").and_then(|rest| rest.get(..3)?.parse().ok());
        let all = [Failure::Refuse, Failure::Cut, Failure::Fail, Failure::Outage, Failure::Down];
        let mut all = all.into_iter().chain(status.map(Failure::Status));
        all.find_map(|one| Some((one, text.strip_prefix(&format!("{one}-"))?)))
    }

    /// What goes on while it lasts: `its writes to invoices were refused`.
    fn told(self, api: &Api) -> String {
        match (self, api) {
            (Failure::Down, Api::Call(service)) => format!("{service} was down"),
            (Failure::Down, _) => "Kafka was down".to_owned(),
            (Failure::Status(status), Api::Call(service)) => {
                format!("{service} answered with status {status}")
            }
            (_, Api::Call(service)) => format!("its calls to {service} were refused"),
            (Failure::Fail, Api::Produce(topic)) => format!("its writes to {topic} failed"),
            (_, Api::Produce(topic)) => format!("its writes to {topic} were refused"),
            _ => "its requests failed".to_owned(),
        }
    }
}

/// The moment of a crash point.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum When {
    /// At a request.
    Request(Moment),
    /// At the first such request of all, before there is input.
    Start(Api),
    /// At the first such request of a process that has started with a backlog.
    Backlog(Api),
    /// The application has finished its first records and idles. The others arrive before it is started again.
    Rest,
    /// This many milliseconds after the first record was fed.
    Random(u64),
    /// At a commit by the clock, before which input flows for this many milliseconds.
    Flow(u16),
}

/// A crash point, written as `kill-after-commit@80`, `term-during-outage-produce:invoices@1` or `kill@rest`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Point {
    /// What begins to fail at the moment; absent if Kafka and the services stay healthy.
    pub failure: Option<Failure>,
    /// The moment.
    pub when: When,
    /// What is done to the process; absent if it is left to deal with the failure.
    pub action: Option<Action>,
}

impl Point {
    /// A kill this many milliseconds after the first record was fed.
    pub fn random(ms: u64) -> Point {
        Point { failure: None, when: When::Random(ms), action: Some(Action::Kill) }
    }

    /// The requests among which it is.
    pub fn api(&self) -> Option<&Api> {
        match &self.when {
            When::Request(Moment { api, .. }) | When::Start(api) | When::Backlog(api) => Some(api),
            When::Flow(_) => Some(&Api::Commit),
            When::Rest | When::Random(_) => None,
        }
    }

    /// Whether its parts can be combined.
    pub fn is_meaningful(&self) -> bool {
        let is_stop = matches!(self.action, Some(Action::Kill | Action::Term));
        match (self.failure, &self.when, self.action) {
            (Some(failure), When::Request(moment), action) => {
                failure.fits(&moment.api) && (action.is_none() || failure.lasts() && is_stop)
            }
            (Some(failure), When::Start(api), None) => {
                let is_early = failure == Failure::Down || matches!(api, Api::Call(_));
                failure.lasts() && failure.fits(api) && is_early
            }
            (None, When::Request(moment), Some(action)) => {
                action == Action::KillAfter || action != Action::Kill && moment.api != Api::Write
            }
            (None, When::Backlog(api), Some(action)) => {
                action != Action::Kill && !action.needs_two() && *api != Api::Write
            }
            (None, When::Rest, _) => is_stop,
            (None, When::Random(_), action) => action == Some(Action::Kill),
            (None, When::Flow(_), action) => action == Some(Action::KillAfter),
            _ => false,
        }
    }

    /// What happens to the application there: `it was killed after the commit that passes 80 records`.
    pub fn told(&self) -> String {
        let stopped = if self.action == Some(Action::Term) { "got SIGTERM" } else { "was killed" };
        let (api, at) = match &self.when {
            When::Request(Moment { api, at }) => (api, *at),
            When::Start(api) | When::Backlog(api) => (api, 1),
            When::Rest => {
                return format!("it {stopped} while idle, and records arrived before its restart");
            }
            When::Random(ms) => return format!("it was killed {ms} ms after its first input"),
            When::Flow(_) => {
                return "it was killed after a commit that fell due while input flowed".to_owned();
            }
        };
        let request = request(api, at);
        match (self.failure, &self.when, self.action) {
            (Some(failure), When::Start(_), _) => {
                format!("it was started while {}", failure.told(api))
            }
            (Some(failure), _, Some(_)) => {
                format!("it {stopped} and was started again while {}", failure.told(api))
            }
            (Some(Failure::Refuse), ..) => format!("{request} got a retriable error"),
            (Some(Failure::Cut), ..) => format!("the answer to {request} was lost"),
            (Some(Failure::Fail), ..) => format!("{request} failed for good"),
            (Some(Failure::Outage), ..) => {
                format!("{request} and the following ones were refused for a while")
            }
            (Some(Failure::Status(status)), ..) => {
                format!("{request} and the following ones got status {status} for a while")
            }
            (Some(Failure::Down), ..) if matches!(api, Api::Call(_)) => {
                format!("the service went down at {request}")
            }
            (Some(Failure::Down), ..) => format!("Kafka went down at {request}"),
            (None, When::Backlog(_), action) => {
                format!("{}, after a start with a backlog", acted(action, api, at))
            }
            (None, _, action) => acted(action, api, at),
        }
    }

    fn parse(text: &str) -> Option<Point> {
        let (rest, at) = text.rsplit_once('@')?;
        let healthy = |when, action| Some(Point { failure: None, when, action: Some(action) });
        match (rest, at) {
            ("random", ms) => return ms.parse().ok().map(Point::random),
            ("flow", ms) => return healthy(When::Flow(ms.parse().ok()?), Action::KillAfter),
            (_, "rest") => {
                return healthy(When::Rest, Action::iter().find(|one| one.to_string() == rest)?);
            }
            _ => {}
        }
        let when = |request: &str| {
            let api = || Some(format!("{request}@0").parse::<Moment>().ok()?.api);
            match at {
                "start" => api().map(When::Start),
                "backlog" => api().map(When::Backlog),
                _ => format!("{request}@{at}").parse().ok().map(When::Request),
            }
        };
        let failing = |text: &str, action| {
            let (failure, request) = Failure::split(text)?;
            Some(Point { failure: Some(failure), when: when(request)?, action })
        };
        let acting = |action: Action| {
            let rest = rest.strip_prefix(&format!("{action}-"))?;
            match rest.strip_prefix("during-") {
                Some(rest) => failing(rest, Some(action)),
                None => healthy(when(rest)?, action),
            }
        };
        failing(rest, None).or_else(|| Action::iter().find_map(acting))
    }
}

/// `its first commit`.
fn request(api: &Api, at: u64) -> String {
    let what = match api {
        Api::Produce(topic) => format!("write to {topic}"),
        Api::Commit => "commit".to_owned(),
        Api::EndTxn => "transaction commit".to_owned(),
        Api::Fetch => "fetch".to_owned(),
        Api::Call(service) => format!("call to {service}"),
        Api::Write => "write to its files".to_owned(),
        _ => "request for its assignment".to_owned(),
    };
    match at {
        0 | 1 => format!("its first {what}"),
        _ if matches!(api, Api::Sync | Api::Call(_) | Api::Write) => {
            format!("its {} {what}", ordinal(at))
        }
        _ => format!("the {what} that includes record {at}"),
    }
}

fn acted(action: Option<Action>, api: &Api, at: u64) -> String {
    let request = request(api, at);
    match action.unwrap_or(Action::Kill) {
        Action::Kill | Action::KillBefore => format!("it was killed before {request} arrived"),
        Action::KillAfter => format!("it was killed right after {request}"),
        Action::KillTwice => format!("it was killed before {request}, and again in recovery"),
        Action::Hold if at <= 1 => "it was killed while its output was delayed".to_owned(),
        Action::Hold if !matches!(api, Api::Call(_)) => {
            format!("it was killed while its output was delayed from record {at} on")
        }
        Action::Hold | Action::Delay => format!("it was killed while {request} was delayed"),
        Action::Pause => {
            "it was paused while it processed records, and killed after its next commit".to_owned()
        }
        Action::Term if *api == Api::Fetch => {
            "it got SIGTERM while it processed records".to_owned()
        }
        Action::Term => format!("it got SIGTERM at {request}"),
        Action::Zombie => format!("it was paused before {request} until it was replaced"),
        Action::Rebalance => format!("another instance joined during {request}"),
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
        let parts =
            [self.action.map(|one| one.to_string()), self.failure.map(|one| one.to_string())];
        let what = Vec::from_iter(parts.into_iter().flatten()).join("-during-");
        match &self.when {
            When::Request(moment) => write!(f, "{what}-{moment}"),
            When::Start(api) => write!(f, "{what}-{api}@start"),
            When::Backlog(api) => write!(f, "{what}-{api}@backlog"),
            When::Rest => write!(f, "{what}@rest"),
            When::Random(ms) => write!(f, "random@{ms}"),
            When::Flow(ms) => write!(f, "flow@{ms}"),
        }
    }
}

/// A text that is no [`Point`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is no crash point: one is written like kill-after-commit@80, term-during-down-call:db@1 or kill@rest, of an action ({all}), a \
     failure (refuse, cut, fail, outage, down, http-STATUS), a request (sync, fetch, produce:TOPIC, commit, end-txn, call:NAME, write) \
     and a moment (a number, start, backlog, rest)", all = Action::VARIANTS.join(", ")
)]
pub struct NoPoint(String);

impl FromStr for Point {
    type Err = NoPoint;

    fn from_str(text: &str) -> Result<Point, NoPoint> {
        Point::parse(text).filter(Point::is_meaningful).ok_or_else(|| NoPoint(text.to_owned()))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_point_is_read_as_it_is_written_unless_its_parts_do_not_combine() {
        let right = "kill-after-commit@80 refuse-call:a-b@9 http-429-call:shop@1 term-during-http-502-call:shop@1 random@3 flow@60 \
                     kill-during-down-produce:kill-x@1 down-fetch@start hold-produce:t@backlog term@rest";
        for text in right.split_whitespace() {
            assert_eq!(text.parse::<Point>().unwrap().to_string(), text);
        }
        let wrong = "kill-commit@1 hold@rest term-during-cut-commit@1 http-200-call:shop@1 http-429-commit@1 term-commit@start \
                     fail-produce:t@backlog hold-during-down-commit@1 http-é-call:a@1 kill-after-commit";
        for text in wrong.split_whitespace() {
            assert!(text.parse::<Point>().is_err(), "{text}");
        }
    }
}
