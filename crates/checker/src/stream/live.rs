//! A live check with bounded state.

use super::clients::{Client, Open, Stand};
use super::keys::Keys;
use super::rules::{Rules, is_tombstone, rebalanced};
use crate::facts::clients::LEVELS;
use crate::facts::expiry::{is_anywhere_in, topic_of};
use crate::facts::faults::{Described, FaultTimeline};
use crate::facts::observed::{SEEKS, is_known, is_seek, unsettles};
use crate::facts::positions;
use crate::facts::promises::{IDS, is_of_share_group};
use crate::options::Options;
use perjury_history::note::Observation;
use perjury_history::{
    Event, F, Header, Kind, Mop, Note, OpError, Payload, PolledKey, Process, Scalar, may_take_data,
};
use rustc_hash::{FxHashMap, FxHashSet};
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// Bounds of a [`Live`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LiveOptions {
    /// How many values to remember across all topic-partitions, at about 200 bytes each. Older values are no longer checked:
    /// violations may then be missed, but none is invented.
    pub window: usize,
    /// How many violations are listed; all are counted.
    pub listed_max: usize,
}

impl Default for LiveOptions {
    fn default() -> Self {
        LiveOptions { window: 262_144, listed_max: 256 }
    }
}

/// A violation that no later event can undo.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LiveViolation {
    /// The anomaly's name.
    pub anomaly: &'static str,
    /// The index of the event with which it became definite.
    pub event: u64,
    /// The events that prove it, ascending.
    pub ops: Vec<u64>,
    /// The topic-partition.
    pub key: String,
    /// The offset, where there is one.
    pub offset: Option<i64>,
    /// The value.
    pub value: Option<Scalar>,
    /// The proof in a sentence.
    pub sentence: String,
}

/// The current state of the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
pub struct Status {
    /// Events processed.
    pub events: u64,
    /// Topic-partitions seen.
    pub keys: usize,
    /// Acknowledged sends.
    pub acknowledged: u64,
    /// Acknowledged values that no ok operation has read yet.
    pub unread: u64,
    /// Unread values that ok reads of their topic-partition went past. Any that remain at the end are lost.
    pub passed_over: u64,
    /// Violations so far.
    pub violations: u64,
    /// Values remembered.
    pub remembered: usize,
}

/// A live check in bounded memory. The module's documentation lists what it can detect.
#[derive(Debug)]
pub struct Live {
    rules: Rules,
    /// The inputs of the rules, with the settings that the cluster has described so far.
    given: (Header, Options, FaultTimeline),
    options: LiveOptions,
    pub(super) keys: Keys,
    clients: FxHashMap<u32, Client>,
    /// The arguments of open operations, such as the names of topics, which their completions need not repeat.
    asked: FxHashMap<Option<u32>, Value>,
    /// Whether sends are known before their records can be read.
    pub(super) has_invocations: bool,
    /// Whether records were removed from the beginning of a log.
    is_cut: bool,
    /// Whether a consumer named its own `isolation.level`.
    has_own_levels: bool,
    /// Whether everything is left to the final check: a consumer belongs to a share group, or values are written in two forms.
    pub(super) is_deferred: bool,
    at: u64,
    status: Status,
    counts: BTreeMap<&'static str, u64>,
    listed: Vec<LiveViolation>,
}

/// The first and the last offset that one operation handled of a topic-partition; nothing for one that is not known, or
/// lies where things were forgotten.
#[derive(Debug, Clone, Copy)]
struct Run {
    first: Option<i64>,
    last: Option<i64>,
}

/// Records the next offset, and returns the previous one.
fn go_on(runs: &mut BTreeMap<usize, Run>, n: usize, offset: Option<i64>) -> Option<i64> {
    match runs.get_mut(&n) {
        Some(run) => std::mem::replace(&mut run.last, offset),
        None => {
            runs.insert(n, Run { first: offset, last: offset });
            None
        }
    }
}

impl Live {
    /// Starts a live check. The header's configuration and the options determine what counts as a violation.
    pub fn new(header: &Header, options: &Options, bounds: LiveOptions) -> Self {
        Live {
            rules: Rules::new(header, &FaultTimeline::default(), options),
            given: (header.clone(), options.clone(), FaultTimeline::default()),
            options: bounds,
            keys: Keys::new(bounds.window),
            clients: FxHashMap::default(),
            asked: FxHashMap::default(),
            has_invocations: false,
            is_cut: false,
            has_own_levels: false,
            is_deferred: false,
            at: 0,
            status: Status::default(),
            counts: BTreeMap::new(),
            listed: Vec::new(),
        }
    }

    /// The violations so far, in the order in which they became definite, as many as the bounds allow.
    pub fn violations(&self) -> &[LiveViolation] {
        &self.listed
    }

    /// How many violations of each name there are so far.
    pub fn counts(&self) -> &BTreeMap<&'static str, u64> {
        &self.counts
    }

    /// The current state of the run.
    pub fn status(&self) -> Status {
        Status {
            events: self.at,
            keys: self.keys.len(),
            remembered: self.keys.remembered(),
            ..self.status
        }
    }

    /// Processes the next event. Its position is its index.
    pub fn push(&mut self, event: &Event) {
        let process = match event.process {
            Some(Process::Client(process)) => Some(process),
            None => None,
            Some(_) => {
                self.described(event);
                return self.at += 1;
            }
        };
        self.is_cut |= self.leaves_open(event);
        self.is_deferred |= is_of_share_group(&event.f, Some(&event.ext));
        if self.given.0.workload.is_none() {
            self.doubt(process, event);
        }
        if self.given.0.config.transactional.is_none() && event.ext.contains_key("transactional_id")
        {
            self.given.0.config.transactional = Some(true);
            self.given.0.config.sources.insert("transactional".into(), IDS.into());
            self.rules = Rules::new(&self.given.0, &self.given.2, &self.given.1);
        }
        match (event.kind, &event.f) {
            (Kind::Invoke, f) => self.invoked(process, f, event),
            (_, F::Send | F::Poll | F::Txn) => self.completed(process, event),
            (_, F::Assign | F::Subscribe) => self.assigned(process, event),
            _ => self.administered(process, event),
        }
        if let Some(process) = process.filter(|_| event.kind != Kind::Invoke) {
            if event.kind == Kind::Info {
                self.clients.remove(&process);
            } else if let Some(client) = self.clients.get_mut(&process) {
                client.open = None;
                if is_seek(&event.f) || unsettles(&event.f, event.error.as_ref()) {
                    client.polls.clear();
                }
            }
        }
        self.keys.forget();
        self.at += 1;
    }

    /// Defers to the final check what the applications of other recorders may have caused (see `facts::positions`).
    fn doubt(&mut self, process: Option<u32>, event: &Event) {
        self.has_own_levels |= LEVELS.iter().any(|name| event.ext.contains_key(*name));
        let may_move = (event.kind == Kind::Fail && event.f != F::Send)
            || event.f == F::Assign
            || !is_known(&event.f)
            || positions::fields().any(|name| event.ext.contains_key(name));
        if let Some(client) = process.filter(|_| may_move).and_then(|p| self.clients.get_mut(&p)) {
            client.polls.clear();
        }
    }

    /// Whether a skipped record may be gone for a reason that only the end shows: its topic may be compacted, or its transaction be
    /// aborted by an operation of its own.
    fn leaves_open(&self, event: &Event) -> bool {
        let f = event.f.as_str();
        let is_keyed = |mop: &Mop| match mop {
            Mop::Poll(Some(polled)) => {
                let mut metas =
                    polled.iter().flat_map(|(_, all)| all).filter_map(|r| r.meta.as_ref());
                metas.any(|meta| meta.key.is_some())
            }
            _ => false,
        };
        let names_keys = || {
            let is_polled = matches!(&event.value, Payload::Mops(all) if all.iter().any(is_keyed));
            is_polled || event.ext.contains_key("record_key")
        };
        (f.ends_with("transaction") && event.kind != Kind::Fail)
            || (self.rules.says_nothing_of_topics() && names_keys())
    }

    /// A client changed or observed whole topics or logs.
    fn administered(&mut self, process: Option<u32>, event: &Event) {
        let asked = self.asked.remove(&process);
        let value =
            if let Payload::Json(value) = &event.value { Some(value) } else { asked.as_ref() };
        let row = usize::try_from(self.at).unwrap_or(usize::MAX);
        let outcome = (event.kind, event.error.as_ref());
        self.given.2.administered(row, &event.f, outcome, value);
        self.given.2.altered(row, &event.f, outcome, value);
        let begins_later = |log: &Value| log["beginning"].as_i64() > Some(0);
        match event.f.as_str().trim_start_matches(':') {
            "delete-records" => self.is_cut = true,
            "list-offsets" => {
                let logs = value.and_then(Value::as_object);
                self.is_cut |= logs.is_some_and(|logs| logs.values().any(begins_later));
            }
            _ => {}
        }
    }

    /// Updates what counts as a violation when the cluster describes settings, a topic is recreated, or a fault destroys data.
    fn described(&mut self, event: &Event) {
        // Other notes are frequent, and parsing them is expensive.
        let f = event.f.as_str();
        let is_fault = event.process == Some(Process::Nemesis);
        let takes_data = is_fault && may_take_data(f);
        if !(is_fault || matches!(f, "settings" | "topic-recreated")) {
            return;
        }
        let (header, options, around) = &mut self.given;
        let note = match event.note() {
            Some(Note::Fault(note)) => {
                let row = usize::try_from(self.at).unwrap_or(usize::MAX);
                around.fault(row, event.time, note, &BTreeMap::new());
                if takes_data {
                    self.rules = Rules::new(header, around, options);
                }
                return;
            }
            Some(Note::Cluster(note)) => note,
            None if takes_data => {
                let row = usize::try_from(self.at).unwrap_or(usize::MAX);
                let value = if let Payload::Json(v) = &event.value { Some(v) } else { None };
                around.other_fault(row, f, event.time, value);
                around.administered(row, &event.f, (event.kind, None), value);
                self.rules = Rules::new(header, around, options);
                return;
            }
            _ => return,
        };
        match note.seen {
            Observation::Settings { topic, values } => {
                let row = usize::try_from(self.at).unwrap_or(usize::MAX);
                around.described.push(Described { row, topic, values });
                self.rules = Rules::new(header, around, options);
            }
            Observation::TopicRecreated { topic, .. } => drop(around.recreated.insert(topic)),
            _ => {}
        }
    }

    /// Whether a record at this offset may be older than the history, which only the end shows.
    pub(super) fn may_be_older(&self, n: usize, offset: i64) -> bool {
        self.given.0.workload.is_none() && Some(offset) < self.keys.get(n).lowest
    }

    pub(super) fn violate(
        &mut self,
        anomaly: &'static str,
        mut ops: Vec<u64>,
        (key, offset, value): (usize, Option<i64>, Option<&Scalar>),
        sentence: String,
    ) {
        let (header, _, around) = &self.given;
        // Whether a skipped record may be gone is known only at the end.
        let is_skip = matches!(anomaly, "poll-skip" | "int-poll-skip");
        let is_of_values = matches!(anomaly, "duplicate" | "G1a" | "realtime-order");
        if (self.is_cut && is_skip)
            || (self.has_own_levels && (is_skip || anomaly == "precommitted-read"))
            || self.is_deferred
            || (is_of_values && value.is_some_and(is_tombstone))
            || around.elects_unclean
            || (header.workload.is_none() && around.unfollowed.is_some())
            || (is_of_values && !self.is_placed(key))
            || !self.rules.is_violation(anomaly)
            || around.is_recreated(&self.keys.name(key).to_string())
        {
            return;
        }
        *self.counts.entry(anomaly).or_default() += 1;
        self.status.violations += 1;
        if self.listed.len() >= self.options.listed_max {
            return;
        }
        ops.sort_unstable();
        ops.dedup();
        self.listed.push(LiveViolation {
            anomaly,
            event: self.at,
            ops,
            key: self.keys.name(key).to_string(),
            offset,
            value: value.cloned(),
            sentence,
        });
    }

    fn invoked(&mut self, process: Option<u32>, f: &F, event: &Event) {
        self.has_invocations = true;
        if let (F::Other(_), Payload::Json(value)) = (f, &event.value) {
            self.asked.insert(process, value.clone());
        }
        let mut above = Vec::new();
        if let (F::Send | F::Txn, Payload::Mops(mops)) = (f, &event.value) {
            for mop in mops {
                let Mop::Send { key, value, .. } = mop else { continue };
                let n = self.keys.number(key);
                let at = self.at;
                let known = self.keys.value(n, value);
                // What was read before is a record of somebody else.
                known.again |= known.sent.is_some() || known.read.is_some();
                known.sent.get_or_insert(at);
                if let Some((offset, event)) = self.keys.get(n).highest {
                    above.push((n, offset, event));
                }
            }
        }
        if let Some(process) = process {
            let client = self.clients.entry(process).or_default();
            client.open = Some(Open { event: self.at, f: f.clone(), above });
        }
    }

    fn completed(&mut self, process: Option<u32>, event: &Event) {
        let Payload::Mops(mops) = &event.value else { return };
        let open = process.and_then(|p| self.clients.get_mut(&p)?.open.take());
        let open = open.filter(|open| open.f == event.f);
        let writes = matches!(event.f, F::Send | F::Txn);
        let reads = matches!(event.f, F::Poll | F::Txn);
        let moved = rebalanced(event);
        let answered = |mop: &Mop| matches!(mop, Mop::Send { offset: Some(_), .. });
        // Of records that were sent together, those without an acknowledgement stay open.
        let partly = event.f == F::Send && event.kind == Kind::Ok && mops.iter().any(answered);
        let mut sent: BTreeMap<usize, Run> = BTreeMap::new();
        let mut polled: BTreeMap<usize, Run> = BTreeMap::new();
        let mut own: FxHashMap<(usize, &Scalar), Option<i64>> = FxHashMap::default();
        let is_open = |mop: &Mop| matches!(mop, Mop::Send { offset: None, .. });
        let is_divided = mops.iter().any(answered) && mops.iter().any(is_open);
        for mop in mops {
            match mop {
                // Without a transaction each record is independent.
                Mop::Send { offset: Some(_), .. }
                    if is_divided && event.kind == Kind::Fail && !self.rules.atomic(&event.f) => {}
                Mop::Send { offset: None, .. } if partly => {}
                Mop::Send { key, value, offset } if writes => {
                    let n = self.keys.number(key);
                    own.insert((n, value), offset.flatten());
                    self.sent(event, open.as_ref(), n, value, offset.flatten(), &mut sent);
                }
                Mop::Poll(Some(groups)) if reads => {
                    for group in groups {
                        self.polled(event, group, &moved, &mut polled);
                    }
                }
                _ => {}
            }
        }
        if event.f == F::Txn && !own.is_empty() {
            self.own_reads(mops, &own);
        }
        if let Some(process) = process {
            self.follow(process, event, &moved, &sent, &polled);
        }
    }

    fn sent(
        &mut self,
        event: &Event,
        open: Option<&Open>,
        n: usize,
        value: &Scalar,
        offset: Option<i64>,
        runs: &mut BTreeMap<usize, Run>,
    ) {
        let at = self.at;
        let known = self.keys.value(n, value);
        // The same operation's invocation is not a second send.
        known.again |= open.is_none() && known.sent.is_some();
        known.sent.get_or_insert(open.map_or(at, |open| open.event));
        let (read, again) = (known.read, known.again);
        if let Some(open) = open.filter(|_| event.kind == Kind::Ok) {
            let invoked = usize::try_from(open.event).unwrap_or(usize::MAX);
            self.given.2.written(self.keys.name(n), invoked);
        }
        // Records of a producer that is not idempotent may be duplicated and reordered.
        let is_plain = !self.rules.is_durable(event)
            || event.ext.get("idempotence").is_some_and(|on| on == false || on == "false");
        let known = self.keys.value(n, value);
        known.twice |= is_plain;
        match event.kind {
            Kind::Ok => {
                known.acknowledged = Some(at);
                self.status.acknowledged += 1;
                self.status.unread += u64::from(read.is_none());
            }
            Kind::Fail if event.error.as_ref().is_some_and(|e| self.rules.leaves_open(e)) => {}
            Kind::Fail
                if self.rules.atomic(&event.f)
                    && (self.rules.shows_aborted
                        || event.error.as_ref().is_some_and(OpError::leaves_commit_open)) => {}
            Kind::Fail => {
                known.failed = Some(at);
                if let Some(read) = read.filter(|_| !again) {
                    self.aborted(n, value, read, at);
                }
            }
            Kind::Info | Kind::Invoke => {}
        }
        let before = match event.kind {
            Kind::Fail => None,
            _ => go_on(runs, n, offset),
        };
        let Some(offset) = offset else { return };
        if event.kind == Kind::Ok {
            let lasts = self.rules.is_durable(event);
            self.place(n, offset, value, (false, lasts));
            if let Some(above) = open.and_then(|o| o.above.iter().find(|(key, ..)| *key == n)) {
                self.real_time(n, value, offset, (above.1, above.2), again);
            }
            let durable = self.rules.is_durable(event);
            let key = self.keys.get_mut(n);
            key.lowest = Some(key.lowest.map_or(offset, |lowest| lowest.min(offset)));
            if durable && key.highest.is_none_or(|(highest, _)| highest < offset) {
                key.highest = Some((offset, at));
            }
        }
        if let Some(before) = before.filter(|before| offset <= *before && !is_plain) {
            self.sends_back("int-nonmonotonic-send", n, (at, before), (value, offset));
        }
    }

    fn polled(
        &mut self,
        event: &Event,
        (key, records): &PolledKey,
        moved: &FxHashSet<String>,
        runs: &mut BTreeMap<usize, Run>,
    ) {
        let n = self.keys.number(key);
        let is_moved = !moved.is_empty() && moved.contains(&key.to_string());
        for record in records {
            let offset = record.offset.filter(|offset| !self.keys.get(n).is_forgotten(*offset));
            let before = go_on(runs, n, offset);
            let Some(offset) = offset else { continue };
            self.record(n, event.kind == Kind::Ok, record);
            if let Some(before) = before.filter(|_| !is_moved) {
                let names = ["int-poll-skip", "int-nonmonotonic-poll"];
                self.step(names, n, (self.at, before), (&record.value, offset));
            }
        }
    }

    /// Compares the operation with the process's last ones, and moves the process on.
    fn follow(
        &mut self,
        process: u32,
        event: &Event,
        moved: &FxHashSet<String>,
        sent: &BTreeMap<usize, Run>,
        polled: &BTreeMap<usize, Run>,
    ) {
        let mut client = self.clients.remove(&process).unwrap_or_default();
        let is_ok = event.kind == Kind::Ok;
        let lasts = is_ok && self.rules.is_durable(event);
        let stand = |at: u64, run: &Run| run.last.map(|offset| Stand { event: at, offset, lasts });
        for (n, run) in polled {
            let still = moved.is_empty() || !moved.contains(&self.keys.name(*n).to_string());
            let before = client.polls.get(n).copied().filter(|_| still && self.rules.assigned);
            if let (Some(before), Some((value, offset))) = (before, self.first(*n, run)) {
                let names = ["poll-skip", "nonmonotonic-poll"];
                self.step(names, *n, (before.event, before.offset), (&value, offset));
            }
            match stand(self.at, run).filter(|_| is_ok) {
                Some(stand) => drop(client.polls.insert(*n, stand)),
                None if is_ok => drop(client.polls.remove(n)),
                None => {}
            }
        }
        for (n, run) in sent {
            let before = client.sends.remove(n).filter(|before| before.lasts);
            client.sends.extend(stand(self.at, run).map(|stand| (*n, stand)));
            if let (Some(before), Some((value, offset))) = (before, self.first(*n, run))
                && offset <= before.offset
            {
                let from = (before.event, before.offset);
                self.sends_back("nonmonotonic-send", *n, from, (&value, offset));
            }
        }
        self.clients.insert(process, client);
    }

    /// The first value that an operation handled, with its offset.
    fn first(&self, n: usize, run: &Run) -> Option<(Scalar, i64)> {
        let offset = run.first?;
        Some((self.keys.get(n).places.get(offset)?.value.clone(), offset))
    }

    /// A completed assign or subscribe: the process keeps its position only in the topic-partitions that it lists, and only if it
    /// was not moved elsewhere.
    fn assigned(&mut self, process: Option<u32>, event: &Event) {
        let (Some(process), false) = (process, event.kind == Kind::Fail) else { return };
        let keys = match &event.value {
            Payload::Keys(keys) => keys.as_slice(),
            _ => &[],
        };
        let named: FxHashSet<usize> = keys.iter().map(|key| self.keys.number(key)).collect();
        let sought = SEEKS.iter().any(|n| event.ext.contains_key(*n));
        let Some(client) = self.clients.get_mut(&process) else { return };
        client.polls.retain(|n, _| named.contains(n) && !sought);
        client.sends.retain(|n, _| named.contains(n));
    }

    /// Whether every send to the topic of this key named its partition.
    fn is_placed(&self, n: usize) -> bool {
        let topic = topic_of(self.keys.name(n));
        let mut others = (0..self.keys.len()).filter(|other| *other != n);
        !others.any(|other| is_anywhere_in(self.keys.name(other), topic))
    }

    pub(super) fn at(&self) -> u64 {
        self.at
    }

    pub(super) fn status_mut(&mut self) -> &mut Status {
        &mut self.status
    }
}
