//! Hand-written schedules: faults that may overlap, each with its own start, duration, role and strength.
//!
//! A fault is one sentence, `KIND [ROLE] [of PARTITION] [at TIME] [on EVENT] for TIME [with KEY=VALUE,…]`, such as
//! `pause followers at 5s for 2s`, `kill on end-txn for 2s` or `lose-tail all at 10s for 3s with tail-percent=40`.

use crate::action::Action;
use crate::plan::{WorkerPlan, Workload};
use perjury_cluster::{FaultSettings, FaultSpec, FaultType, Target, Trigger};
use perjury_history::Maintenance;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// What a sentence looks like, for error messages.
const FORM: &str = "a scheduled fault must be KIND [ROLE] [of PARTITION] [at TIME] [on EVENT] for TIME [with KEY=VALUE,…], such as \
                    \"pause followers at 5s for 2s\" or \"kill on end-txn for 2s\"";

/// One fault of the schedule. Which node has the role is decided at injection time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedFault {
    /// Its number, from 0.
    pub fault: u32,
    /// When it is injected, or begins to wait for its event: milliseconds since the main phase began.
    pub at_ms: u64,
    /// The event on which it fires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<Trigger>,
    /// How long until it is healed, in milliseconds.
    pub duration_ms: u64,
    /// The kind of fault.
    pub f: Action,
    /// Its target.
    pub target: Target,
    /// The partition that the role refers to.
    #[serde(default)]
    pub partition: i32,
    /// Chooses among several nodes of that role.
    #[serde(default)]
    pub pick: u32,
    /// How strong it is where that differs from the plan's `fault_settings`, by the names of [`FaultSettings`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub with: BTreeMap<String, Value>,
}

impl PlannedFault {
    /// A rolling upgrade. It lasts until the clients end, so that no other fault waits for it.
    #[must_use]
    pub fn upgrade(fault: u32, at_ms: u64, time_limit_ms: u64) -> Self {
        let (f, duration_ms) = (Maintenance::Upgrade.into(), time_limit_ms.saturating_sub(at_ms));
        Self {
            fault,
            at_ms,
            on: None,
            duration_ms,
            f,
            target: Target::All,
            partition: 0,
            pick: 0,
            with: BTreeMap::new(),
        }
    }

    /// A move of all coordinators that begins at once.
    #[must_use]
    pub fn move_of_coordinators(fault: u32) -> Self {
        Self {
            fault,
            at_ms: 0,
            on: None,
            duration_ms: 0,
            f: Maintenance::TransferLeadership.into(),
            target: Target::Coordinator,
            partition: 0,
            pick: 0,
            with: BTreeMap::new(),
        }
    }

    /// Whether it hits only the frames of one API.
    #[must_use]
    pub fn is_of_requests(&self) -> bool {
        self.f.injection().is_some_and(crate::nemesis::is_of_api)
    }

    /// When it is healed at the earliest: milliseconds since the main phase began.
    #[must_use]
    pub fn end_ms(&self) -> u64 {
        self.at_ms.saturating_add(self.duration_ms)
    }

    /// The fault to inject, with the plan's settings wherever the fault has none of its own. `None` for a fault that
    /// does nothing.
    ///
    /// # Errors
    /// A sentence that names a setting that does not exist, or whose value is invalid.
    pub fn spec(&self, plan: &FaultSettings) -> Result<Option<FaultSpec>, String> {
        let Some(kind) = self.f.injection() else { return Ok(None) };
        let settings = override_settings(plan, self.with.clone())?;
        let settings = FaultSettings { pick: u64::from(self.pick), ..settings };
        let spec = FaultSpec { kind, settings };
        if spec.settings.error.is_some() {
            perjury_cluster::faults::check(&spec)?;
        }
        Ok(Some(spec))
    }
}

/// The settings `base`, overridden by those of `with`.
///
/// # Errors
/// A sentence that names a setting that does not exist, or whose value is invalid.
pub fn override_settings(
    base: &FaultSettings,
    with: impl IntoIterator<Item = (String, Value)>,
) -> Result<FaultSettings, String> {
    // A campaign may have a million faults, and few have settings of their own.
    let mut with = with.into_iter().peekable();
    if with.peek().is_none() {
        return Ok(base.clone());
    }
    let mut all = serde_json::to_value(base).map_err(|error| error.to_string())?;
    for (key, value) in with {
        all[key] = value;
    }
    serde_json::from_value(all).map_err(|error| error.to_string())
}

/// Reads `key=value` of a fault's strength. Numbers are numbers; everything else is text.
///
/// # Errors
/// When there is no `=`.
pub fn parse_setting(text: &str) -> Result<(String, Value), String> {
    let (key, value) = text.split_once('=').ok_or_else(|| format!("{text:?} is not key=value"))?;
    let value = value.parse::<i64>().map_or_else(|_| value.into(), Value::from);
    Ok((key.to_owned(), value))
}

/// The sentence that parses as this fault, except for its number.
impl fmt::Display for PlannedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, target) = (self.f.as_str(), self.target);
        let on = self.on.map(|event| format!(" on {event}")).unwrap_or_default();
        let (partition, at, duration) = (self.partition, self.at_ms, self.duration_ms);
        write!(f, "{kind} {target} of {partition} at {at}ms{on} for {duration}ms")?;
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let with = self.with.iter().map(|(key, value)| format!("{key}={}", text(value)));
        let pick = (self.pick > 0).then(|| format!("pick={}", self.pick));
        let with = with.chain(pick).collect::<Vec<_>>().join(",");
        if with.is_empty() { Ok(()) } else { write!(f, " with {with}") }
    }
}

impl FromStr for PlannedFault {
    type Err = String;

    /// Reads a sentence. The fault has the number 0.
    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = |what: &str| format!("{text:?}: {what}; {FORM}");
        let mut words = text.split_whitespace().peekable();
        let f: Action = words
            .next()
            .ok_or_else(|| wrong("it is empty"))?
            .parse()
            .map_err(|why: String| wrong(&why))?;
        let role = words.next_if(|word| !["of", "at", "on"].contains(word));
        let role = role.map(str::parse::<Target>).transpose().map_err(|why| wrong(&why))?;
        let mut partition = 0;
        if words.next_if_eq(&"of").is_some() {
            let number = words.next().unwrap_or_default();
            partition = number
                .parse()
                .map_err(|_| wrong(&format!("{number:?} is not a partition number")))?;
        }
        let mut after =
            |word: &str| words.next_if_eq(&word).map(|_| words.next().unwrap_or_default());
        let time = |word: &str, text: Option<&str>| {
            let text = text.ok_or_else(|| wrong(&format!("{word:?} TIME is missing")))?;
            let time = duration(text).map_err(|why| wrong(&why))?;
            Ok::<_, String>(u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
        };
        let (at, on) = (after("at"), after("on"));
        let on = on.map(str::parse::<Trigger>).transpose().map_err(|why| wrong(&why))?;
        let (at_ms, duration_ms) =
            (time("at", at.or(on.map(|_| "0")))?, time("for", after("for"))?);
        let mut with = BTreeMap::new();
        if words.next_if_eq(&"with").is_some() {
            let pairs = words.next().unwrap_or_default();
            with = pairs
                .split(',')
                .map(parse_setting)
                .collect::<Result<_, _>>()
                .map_err(|w| wrong(&w))?;
        }
        if let Some(more) = words.next() {
            return Err(wrong(&format!("{more:?} is not understood")));
        }
        let target = f.aimed_at(role.unwrap_or(on.map_or(Target::Leader, |_| Target::Involved)));
        let pick = with.get("pick").and_then(|pick| u32::deserialize(pick).ok());
        with.retain(|key, _| key != "pick" || pick.is_none());
        let fault = Self {
            fault: 0,
            at_ms,
            on,
            duration_ms,
            f,
            target,
            partition,
            pick: pick.unwrap_or(0),
            with,
        };
        fault.spec(&FaultSettings::default()).map_err(|why| wrong(&why))?;
        Ok(fault)
    }
}

/// Reads a length of time: a bare number is seconds, as in Jepsen; `500ms`, `90s`, `5m` and `7d` work too.
///
/// # Errors
/// A sentence that says what a duration looks like.
pub fn duration(text: &str) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds)
            .map_err(|_| format!("{text} is not a duration: give seconds, such as 30")),
        Err(_) => humantime::parse_duration(text).map_err(|error| {
            format!("{text:?} is not a duration ({error}): give 30, 30s, 500ms, 5m or 7d")
        }),
    }
}

/// The faults of these sentences, numbered from 0.
///
/// # Errors
/// A sentence that names what is wrong and what a fault looks like.
pub fn parse<S: AsRef<str>>(sentences: &[S]) -> Result<Vec<PlannedFault>, String> {
    let numbered = (0..).zip(sentences);
    numbered.map(|(fault, text)| Ok(PlannedFault { fault, ..text.as_ref().parse()? })).collect()
}

/// Reads a schedule of which each fault is a sentence or has its fields.
pub(crate) fn read_schedule<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<PlannedFault>, D::Error> {
    let entries = Vec::<Value>::deserialize(deserializer)?;
    let read = |(fault, entry): (u32, Value)| match entry {
        Value::String(text) => {
            text.parse().map(|read| PlannedFault { fault, ..read }).map_err(D::Error::custom)
        }
        fields => serde_json::from_value(fields).map_err(D::Error::custom),
    };
    (0..).zip(entries).map(read).collect()
}

/// How many faults a run has at most: more than a week of them.
pub(crate) const FAULTS_MAX: u32 = 100_000;

/// Names what is wrong with a plan's schedule, if anything is.
pub(crate) fn validate(plan: &WorkerPlan) -> Result<(), String> {
    const FLIPS_MAX: u32 = 10_000;
    if plan.schedule.len() > FAULTS_MAX as usize {
        return Err(format!(
            "the schedule has more than {FAULTS_MAX} faults: give a shorter --time-limit or a longer --nemesis-interval"
        ));
    }
    let mut numbers = BTreeSet::new();
    for fault in &plan.schedule {
        let named = format!("fault {} of the schedule ({})", fault.fault, fault.f.as_str());
        if !numbers.insert(fault.fault) {
            return Err(format!("{named}: another fault has the same number"));
        }
        if fault.end_ms() > plan.time_limit_ms {
            return Err(format!(
                "{named} is healed after {} ms, but clients work for only {} ms: give a longer --time-limit",
                fault.end_ms(),
                plan.time_limit_ms
            ));
        }
        if fault.target == Target::Involved && fault.on.is_none() {
            return Err(format!(
                "{named}: the role involved needs an event, as in --schedule \"kill on ack for 2s\""
            ));
        }
        if let Some(event) = fault.on.filter(|event| !plan.workload.has(*event)) {
            let fit = Workload::ALL.into_iter().filter(|workload| workload.has(event));
            let fit: Vec<&str> = fit.map(Workload::as_str).collect();
            return Err(format!(
                "{named}: the workload {} has no {event}: give --workload {}",
                plan.workload.as_str(),
                fit.join(" or ")
            ));
        }
        if !(0..plan.topic.partitions).contains(&fault.partition) {
            return Err(format!("{named}: the topic has no partition {}", fault.partition));
        }
        let spec = fault.spec(&plan.fault_settings).map_err(|why| format!("{named}: {why}"))?;
        if spec.is_some_and(|spec| spec.settings.flips > FLIPS_MAX) {
            return Err(format!("{named}: flips must be at most {FLIPS_MAX}"));
        }
    }
    Ok(())
}

impl WorkerPlan {
    /// Uses a hand-written schedule instead of the one derived from the seed.
    pub fn follow(&mut self, schedule: Vec<PlannedFault>) {
        self.nemesis.clear();
        self.targets.clear();
        for fault in &schedule {
            if !self.nemesis.contains(&fault.f) {
                self.nemesis.push(fault.f);
            }
            if !self.targets.contains(&fault.target) {
                self.targets.push(fault.target);
            }
        }
        self.schedule = schedule;
    }

    /// Computes the schedule from the seed, with a rolling upgrade that begins before the first fault.
    pub fn schedule_around_upgrade(&mut self) {
        let f = Action::Maintenance(Maintenance::Upgrade);
        self.nemesis.retain(|other| *other != f);
        self.schedule_faults();
        self.nemesis.push(f);
        let number = self.schedule.last().map_or(0, |last| last.fault + 1);
        let at_ms = self.nemesis_interval_ms.min(self.time_limit_ms / 4) / 2;
        self.schedule.push(PlannedFault::upgrade(number, at_ms, self.time_limit_ms));
    }

    /// Whether its faults, apart from an upgrade, are those that follow from the seed.
    pub(crate) fn is_drawn(&self) -> bool {
        let (mut drawn, upgrade) = (self.clone(), Action::Maintenance(Maintenance::Upgrade));
        drawn.nemesis.retain(|other| *other != upgrade);
        drawn.schedule_faults();
        drawn.schedule.iter().eq(self.schedule.iter().filter(|fault| fault.f != upgrade))
    }

    /// The distinct faults that the cluster must support for the requested and scheduled faults.
    #[must_use]
    pub fn fault_kinds(&self) -> Vec<FaultType> {
        let scheduled = self.schedule.iter().map(|fault| fault.f);
        let all = self.nemesis.iter().copied().chain(scheduled);
        let kinds: BTreeSet<_> = all.filter_map(Action::injection).collect();
        kinds.into_iter().collect()
    }

    /// The events on which its faults fire.
    pub fn triggers(&self) -> impl Iterator<Item = Trigger> {
        self.schedule.iter().filter_map(|fault| fault.on)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use perjury_cluster::NodeId;
    use serde_json::json;

    #[test]
    fn sentences_are_read_with_all_their_parts() {
        let read = |text: &str| text.parse::<PlannedFault>().unwrap();
        let pause = read("pause followers at 5s for 1500ms");
        assert_eq!((pause.at_ms, pause.end_ms()), (5_000, 6_500));
        assert_eq!((pause.f, pause.target), (FaultType::Pause.into(), Target::Followers));
        let kill = read("kill at 7 for 2m");
        assert_eq!((kill.target, kill.partition, kill.duration_ms), (Target::Leader, 0, 120_000));
        let tail = read("power-loss node:2 of 3 at 1s for 1s with tail-percent=70,log-suffix=.wal");
        assert_eq!((tail.target, tail.partition), (Target::Node(NodeId(2)), 3));
        let spec = tail.spec(&FaultSettings { flips: 9, ..FaultSettings::default() });
        let spec = spec.unwrap().unwrap();
        assert_eq!((spec.kind, spec.settings.tail_percent), (FaultType::LoseTail, 70));
        assert_eq!((spec.settings.flips, spec.settings.log_suffix.as_str()), (9, ".wal"));
        let aimed = read("kill on end-txn for 2s");
        assert_eq!(
            (aimed.on, aimed.at_ms, aimed.target),
            (Some(Trigger::EndTxn), 0, Target::Involved)
        );
        let late = read("reassign follower of 1 at 3s on election for 2s");
        assert_eq!((late.at_ms, late.target), (3_000, Target::Follower));
        assert_eq!(read(&late.to_string()), late);
        assert_eq!(read("kill-all follower at 1s for 1s").target, Target::All);
        assert_eq!(read("noop at 1s for 1s").spec(&FaultSettings::default()), Ok(None));
    }

    #[test]
    fn what_is_wrong_with_a_sentence_is_named_with_what_it_should_be() {
        for (text, named) in [
            ("", "empty"),
            ("flood at 1s for 1s", "flood"),
            ("kill", "\"at\" TIME"),
            ("kill leader at 5s", "\"for\" TIME"),
            ("kill leader at soon for 5s", "soon"),
            ("kill on sunday for 5s", "isr-shrink"),
            ("kill on ack", "\"for\" TIME"),
            ("kill king at 1s for 5s", "king"),
            ("kill leader of x at 1s for 5s", "partition"),
            ("kill leader at 1s for 5s with speed=3", "speed"),
            ("kill leader at 1s for 5s with speed", "key=value"),
            ("kill leader at 1s for 5s again", "again"),
        ] {
            let complaint = text.parse::<PlannedFault>().unwrap_err();
            assert!(complaint.contains(named), "{text:?}: {complaint}");
            assert!(complaint.contains("pause followers at 5s for 2s"), "{complaint}");
        }
    }

    #[test]
    fn a_schedule_mixes_sentences_and_fields_and_is_kept_as_fields() {
        #[derive(Deserialize)]
        struct File {
            #[serde(deserialize_with = "read_schedule")]
            schedule: Vec<PlannedFault>,
        }
        let fields =
            json!({"fault": 7, "at_ms": 1, "duration_ms": 2, "f": "pause", "target": "all"});
        let file = json!({"schedule": ["kill at 1s for 1s", fields, "pause all at 1s for 2s"]});
        let file: File = serde_json::from_value(file).unwrap();
        let numbers: Vec<u32> = file.schedule.iter().map(|fault| fault.fault).collect();
        assert_eq!(numbers, [0, 7, 2]);
        let kept = serde_json::to_value(&file.schedule).unwrap();
        assert!(kept[0].is_object(), "{kept}");
        assert_eq!(kept[0].get("with"), None);
    }
}
