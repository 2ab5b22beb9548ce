//! Coverage: did the run test anything? Missing coverage makes the verdict unknown, never valid.
//!
//! # Which histories must prove coverage
//! Runs: the header requests faults or names Perjury's recorder. An imported history does not record faults or final reads, so
//! it needs only successful sends and reads. Under the Jepsen contract it does not even need those, so that verdicts are comparable.
//!
//! # What is required
//! - at least one witnessed fault of every requested kind, and at least one in any case; a watch needs none. A fault before the first
//!   operation or after the last does not count, nor does a harmless one;
//! - [`TESTED_MIN`] acknowledged writes during witnessed faults or in the two seconds before them;
//! - at least one ok send, and one ok poll that returned a record;
//! - a final read that the history shows to have completed;
//! - what the plan's `coverage_min` asks for: `{"ok txn": 10}` is ten operations with the function `txn` that ended in ok;
//! - times on every row;
//! - unique values: each is sent by only one operation;
//! - a well-formed history, not torn, not interrupted, without an error of the recorder.
//!
//! Well-formedness: overlapping invocations, completions without invocation, mismatched functions, a retired process that continues, and
//! time that goes back by more than clock noise make any history unknown, from any recorder and under either contract. If time goes back at
//! all, time measurements are omitted. An imported history may lack processes, times or invocations, as in Jepsen's unit tests. A definite
//! violation still beats unknown, because analyses use the order of rows.

use crate::figures::counts::OkOps;
use crate::figures::survey::Survey;
use crate::options::{Contract, Options};
use crate::report::{Coverage, ReasonDetail};
use crate::words;
use perjury_history::{KeyId, Kind, Problem, ProblemKind};
use perjury_model::cold::Order;
use perjury_model::excuses::excuse::Need;
use perjury_model::executions::search::Opinion;
use perjury_model::fates::losses;
use perjury_model::par::attempt;
use perjury_model::records::Slot;
use perjury_model::rows::{FaultTimeline, Op, Recording, is_used};
use perjury_rules::context::Context;
use perjury_rules::names;
use std::collections::{BTreeMap, BTreeSet};

/// How many writes must be acknowledged during witnessed faults or shortly before.
pub(crate) const TESTED_MIN: u64 = 5;

/// Coverage, what is missing, and what is noted.
#[derive(Debug, Default)]
pub(crate) struct CoverageCheck {
    /// The report's section.
    pub(crate) coverage: Coverage,
    /// What is missing.
    pub(crate) reasons: Vec<ReasonDetail>,
    /// What a reader should know.
    pub(crate) notes: Vec<String>,
    /// Whether time goes back somewhere, so that nothing can be measured in it.
    pub(crate) time_reversed: bool,
    /// What the history does not say, and the verdict waits for.
    pub(crate) needs: BTreeSet<Need>,
    /// The anomalies that may have happened although none is proved, each with a sentence that says why that is open.
    pub(crate) undecided: BTreeMap<&'static str, String>,
}

impl CoverageCheck {
    /// The result of an [`attempt`]. A panic becomes the reason `checker-panic`.
    pub(crate) fn noted<T>(&mut self, what: &str, done: Result<T, String>) -> Option<T> {
        let message =
            |text| format!("The analysis {what} panicked, so its result is unknown: {text}.");
        done.map_err(|text| self.reason("checker-panic", message(text))).ok()
    }

    /// Runs `work` as an [`attempt`] whose result is [noted](Self::noted).
    pub(crate) fn guarded<T>(&mut self, what: &str, work: impl FnOnce() -> T) -> Option<T> {
        self.noted(what, attempt(work))
    }

    /// Notes that an anomaly could not be decided, so that its promise was not tested.
    pub(crate) fn undecided(&mut self, anomaly: &'static str, why: impl Into<String>) {
        self.undecided.entry(anomaly).or_insert_with(|| why.into());
    }

    /// Adds a reason, once for each code.
    pub(crate) fn reason(&mut self, code: &str, message: impl Into<String>) {
        if !self.reasons.iter().any(|r| r.code == code) {
            self.reasons.push(ReasonDetail { code: code.into(), message: message.into() });
        }
    }
}

/// Judges whether the history shows enough. `kafka` is false for general histories, of which sends, polls and final reads
/// are not demanded.
pub(crate) fn gate(
    history: &Recording<'_>,
    survey: &Survey,
    around: &FaultTimeline,
    options: &Options,
    kafka: bool,
) -> CoverageCheck {
    let native = history.is_run();
    let ok = survey.ok;
    let witnessed = around.cluster.faults.timeline().iter().filter(|f| f.witnessed);
    let tests = around.cluster.faults.tests(survey.period());
    let mut gate = CoverageCheck {
        coverage: Coverage {
            faults_asked: history.asked_faults(),
            faults_injected: around.cluster.faults.timeline().len() as u64,
            faults_witnessed: witnessed.count() as u64,
            leader_kills: tests.filter(|f| f.killed_leader()).count() as u64,
            ok_sends_during_faults: ok.sends_during,
            ok_polls_during_faults: ok.polls_during,
            final_read: match &around.final_read {
                None => names::READ_ABSENT,
                Some(read) if read.completed => names::READ_COMPLETED,
                Some(_) => "incomplete",
            }
            .into(),
        },
        ..CoverageCheck::default()
    };
    whole(history, around, &mut gate);
    gate.notes.extend(calm_errors(survey));
    gate.notes.extend(super::traffic::notes(&around.witnessed));
    names(history, &mut gate);
    gate.notes.extend(
        around
            .cluster
            .faults
            .first_opaque()
            .filter(|_| kafka)
            .map(|row| super::open::opaque_note(history, row)),
    );
    shape(history, native, &mut gate);
    if history.operations() == 0 {
        gate.reason("empty-history", "The history holds no client operations.");
        return gate;
    }
    if kafka && (native || options.contract == Contract::Kafka) {
        work(ok, &mut gate);
    }
    if native {
        // A watch reads back again and again, and only its last read is final.
        if kafka && (around.is_done || !around.is_watch) {
            final_read(around, &mut gate);
        }
        match (around.is_watch, around.is_done) {
            (false, _) => faults_took_effect(history, around, survey, &mut gate),
            (true, false) => gate.reason("interrupted", "The history ends before the watch does."),
            (true, true) => {}
        }
        least(history, survey, &mut gate);
    }
    gate
}

/// The errors that no fault explains, the most frequent first.
fn calm_errors(survey: &Survey) -> Option<String> {
    let mut all = Vec::from_iter(&survey.calm_errors);
    all.order_by_key(|(_, count)| std::cmp::Reverse(**count));
    let total = words::counted(survey.calm_errors.values().sum(), "operation", "operations");
    let codes = Vec::from_iter(
        all.into_iter().map(|(code, count)| format!("{} with {code}", words::count(*count))),
    );
    (!codes.is_empty()).then(|| {
        format!(
            "While no fault was active, {total} ended in an error: {}.",
            words::list_some(&codes, 5)
        )
    })
}

/// Did clients do what the workload is about?
fn least(history: &Recording<'_>, survey: &Survey, gate: &mut CoverageCheck) {
    let missing = history
        .demands()
        .into_iter()
        .zip(&survey.demanded)
        .filter(|(one, done)| **done < one.least);
    let missing: Vec<String> = missing
        .map(|(one, done)| {
            let (function, ended) = (one.function(), one.ending());
            format!("only {done} of the required {} {function} operations {ended}", one.least)
        })
        .collect();
    if !missing.is_empty() {
        gate.reason(
            "workload-not-exercised",
            format!("The clients did too little for a verdict: {}.", missing.join("; ")),
        );
    }
}

/// Is the history whole?
fn whole(history: &Recording<'_>, around: &FaultTimeline, gate: &mut CoverageCheck) {
    history.open_questions().for_each(|(code, message)| gate.reason(code, message));
    if let Some(row) = history.printed.unreadable {
        let message = format!(
            "Event {row} is no `{}` as Perjury makes them of printed files.",
            history.spelling(row)
        );
        gate.reason("unknown-function", message);
    }
    // Only the log of a producer has the times of sends.
    let mut sends = history.rows_of_ops(Op::writes);
    if !history.printed.dumps.is_empty() && sends.any(|row| history.time(row).is_none()) {
        let note = "The committed records of a dump count as acknowledged. Only a producer's log shows what was lost before the dump.";
        gate.notes.push(note.into());
    }
    if let Some(part) = history.part() {
        let (first, last) = (part.first, part.first + (history.len() as u64).saturating_sub(1));
        let message = format!(
            "This is only part of a history, from event {first} to {last}, and may depend on the other parts. Check the run directory to \
             get a verdict on the whole."
        );
        gate.reason("part-of-a-history", message);
    }
    if history.is_shrunk() {
        let message =
            "This history was shrunk to show one anomaly: it says nothing about any other.";
        gate.reason("part-of-a-history", message);
    }
    if history.is_torn() {
        gate.reason(
            "torn-history",
            "The last line is torn, as after a crash of the recorder: operations may be missing.",
        );
        gate.notes.push("The last line was torn, and was ignored.".into());
    }
    if let Some(why) = &around.interrupted {
        gate.reason("interrupted", format!("The run was cut short: {why}."));
    }
    let with_id = |topic: &String| match around.new_ids.get(topic) {
        Some(id) => format!("{topic} (new topic id {id})"),
        None => topic.clone(),
    };
    let topics: Vec<String> =
        around.recreated.iter().filter(|topic| is_used(history, topic)).map(with_id).collect();
    if !topics.is_empty() {
        let (named, one) = (words::list_some(&topics, 8), topics.len() == 1);
        let message = format!(
            "{named} {} deleted and recreated during the run: offsets restarted, so the writes and reads there prove nothing.",
            if one { "was" } else { "were" }
        );
        gate.reason("topic-recreated", message);
    }
    if let Some((row, message)) = around.recorder_errors.first() {
        let n = around.recorder_errors.len() as u64;
        let times = words::counted(n, "error", "errors");
        gate.reason(
            "recorder-error",
            format!(
                "The recorder reported {times}, the first at event {}: {message}.",
                history.index(*row)
            ),
        );
    }
}

/// Clients that have names are numbered in reports.
fn names(history: &Recording<'_>, gate: &mut CoverageCheck) {
    let named =
        history.process_names().map(|(process, name)| format!("process {process} is {name}"));
    let named: Vec<String> = named.collect();
    if !named.is_empty() {
        gate.notes.push(format!("{}.", words::capital(&words::list_some(&named, 16))));
    }
}

/// Is the history well-formed?
fn shape(history: &Recording<'_>, native: bool, gate: &mut CoverageCheck) {
    let mut problems = history.problems();
    let reversed =
        |p: &Problem| matches!(p.kind, ProblemKind::ReversedTime | ProblemKind::ClockNoise);
    gate.time_reversed = problems.iter().any(reversed);
    // Every judgement uses the order of rows, which small clock differences do not affect. Recorders of other objects reuse a process whose
    // operation ended in info; that operation has no end either way. But what a consumer reads next depends on it.
    let harmless = |kind: ProblemKind| match kind {
        ProblemKind::ClockNoise => true,
        ProblemKind::RetiredProcess => history.mops_len() == 0,
        _ => false,
    };
    problems.retain(|p| native || !harmless(p.kind));
    let mut firsts: Vec<&Problem> = Vec::new();
    for problem in &problems {
        if firsts.iter().all(|first| first.kind != problem.kind) {
            firsts.push(problem);
        }
    }
    if !firsts.is_empty() {
        let said =
            firsts.iter().map(|p| format!("event {}: {}", history.first() + p.index, p.message));
        let said = said.collect::<Vec<_>>().join("; ");
        let advice = match firsts.iter().any(|p| p.kind == ProblemKind::OverlappingInvoke) {
            true => {
                " An operation without a response must end in info; a client with several concurrent operations must be recorded as \
                 several processes."
            }
            false => "",
        };
        let message = format!("The history is not well-formed: {said}.{advice}");
        gate.reason("malformed-history", message);
    }
    if native && !history.is_timed() && (0..history.len()).any(|i| history.time(i).is_none()) {
        gate.reason(
            "missing-times",
            "Some events have no timestamp, so nothing can be related to faults.",
        );
    }
}

/// Did anything succeed?
fn work(ok: OkOps, gate: &mut CoverageCheck) {
    if ok.sends == 0 {
        gate.reason("no-successful-send", "No send succeeded, so the cluster promised nothing.");
    }
    if ok.reads == 0 {
        gate.reason(
            "no-successful-read",
            "No poll returned a record, so nothing shows that records can be read.",
        );
    }
}

fn final_read(around: &FaultTimeline, gate: &mut CoverageCheck) {
    match &around.final_read {
        None => gate.reason(
            "no-final-read",
            "The history has no final read: what was acknowledged last may never have been read.",
        ),
        Some(read) if !read.completed => {
            let why = read.reason.as_deref().unwrap_or("it did not end");
            let behind: Vec<String> = read
                .targets
                .iter()
                .filter(|(key, target)| read.reached.get(*key).is_none_or(|r| r < *target))
                .map(|(key, _)| key.clone())
                .collect();
            let keys = match behind.len() {
                0 => String::new(),
                _ => format!(" Not read to the end: {}.", words::list_some(&behind, 8)),
            };
            gate.reason(
                perjury_rules::names::FINAL_READ_INCOMPLETE,
                format!("The final read did not complete. The reason: {why}.{keys}"),
            );
        }
        Some(_) => {}
    }
}

/// Were the final reads as complete as they say? Every topic-partition that was written to must have been read up to the last record that
/// anybody ever saw below its target. Returns a sentence if that is not so.
pub(crate) fn whole_reads(ctx: &Context<'_>) -> Option<String> {
    let behind = Vec::from_iter(BTreeMap::from_iter(unread(ctx)).into_values());
    let said = words::list_some(&behind, 8);
    let message = format!("The final reads claim to be complete, but are not: {said}.");
    (!behind.is_empty()).then_some(message)
}

/// The topic-partitions that the final reads did not read in full, each with a phrase.
fn unread(ctx: &Context<'_>) -> Vec<(KeyId, String)> {
    let is_same_topic = ctx.around.watched.lost_topic.is_none();
    let Some(read) = ctx.around.final_read.as_ref().filter(|read| read.completed && is_same_topic)
    else {
        return Vec::new();
    };
    // A reader that sought may have left a gap, and so may a watch, whose read continues an earlier one.
    let is_piecemeal = |id| ctx.around.is_watch || ctx.sightings(id).has_sought;
    let open =
        ctx.fates().iter().filter(|one| is_piecemeal(one.id) && one.ledger.fates.undetermined > 0);
    let mut behind = Vec::from_iter(
        open.map(|one| (one.id, format!("they may have left out records of {}", one.ledger.key))),
    );
    if !ctx.history.is_run() {
        return behind;
    }
    let mut highest = vec![i64::MIN; ctx.index.keys_len()];
    let is_read =
        |row: &usize| ctx.is_ok(*row) && ctx.index.is_data(*row) && ctx.history.op(*row).reads();
    let reads = (read.begin + 1..ctx.history.len()).filter(is_read);
    for group in reads.flat_map(|row| ctx.history.polled(row)) {
        let highest = &mut highest[group.key.index()];
        *highest = group.highest().unwrap_or(i64::MIN).max(*highest);
    }
    for (id, key) in ctx.index.keys() {
        let name = ctx.key(id);
        let Some(target) = read.targets.get(&name) else {
            // Topics that are created and deleted in mid-run need no final read.
            let is_meant =
                read.targets.is_empty() || read.targets.keys().any(|k| topic(k) == topic(&name));
            if is_meant && key.slots().any(|slot| key.was_sent(slot, Kind::Ok)) {
                behind.push((id, format!("{name} was not read")));
            }
            continue;
        };
        let mut below = (0..key.index_from(*target)).rev().map(|at| (at, key.picked_at(at)));
        let last = below.find(|(_, slot)| {
            key.first_read(*slot).is_some()
                && ctx.was_committed(key, *slot)
                && !ctx.may_be_gone(id, *slot, Some(read.end))
        });
        let last = last.map(|(at, _)| key.offset_at(at));
        if let Some(last) = last.filter(|last| highest[id.index()] < *last) {
            behind.push((
                id,
                format!("{name} has a record at offset {last} that they did not reach"),
            ));
        } else if let Some(reached) = read.reached.get(&name).filter(|reached| *reached < target) {
            behind.push((id, format!("{name} was read to offset {reached} of {target}")));
        }
    }
    behind
}

/// How many acknowledged records were skipped that compaction may have removed, if nobody says whether their topics are compacted, as a
/// sentence.
pub(crate) fn superseded(ctx: &Context<'_>) -> Option<String> {
    let count = count_superseded(ctx);
    let message = format!(
        "{} read by nobody, and later records have the same keys: compaction removed them, or they are lost. Say which applies: --config \
         cleanup.policy=compact, or delete.",
        words::counted(count, "acknowledged record was", "acknowledged records were")
    );
    (count > 0).then_some(message)
}

fn count_superseded(ctx: &Context<'_>) -> u64 {
    if !ctx.may_be_compacted {
        return 0;
    }
    let mut count = 0u64;
    for (id, key) in ctx.index.keys() {
        let place = |slot: Slot| key.first_and_last(slot).map(|(first, _)| first);
        let read = key.slots().filter(|slot| key.first_read(*slot).is_some()).filter_map(place);
        let Some(last) = read.max() else { continue };
        let unread = key.slots().filter(|slot| key.first_read(*slot).is_none());
        let is_open = |slot: &Slot| {
            place(*slot).is_some_and(|place| place < last)
                && key.was_sent(*slot, Kind::Ok)
                && ctx.removals().is_superseded(id, *slot)
        };
        count += unread.filter(is_open).count() as u64;
    }
    count
}

fn count_before_starts(ctx: &Context<'_>) -> u64 {
    let is_asked =
        ctx.options.contract == Contract::Kafka && ctx.options.rules.looks_for(names::LOST_WRITE);
    if !is_asked || ctx.history.is_run() {
        return 0;
    }
    let doubtful = losses::before_starts(ctx, ctx.lost());
    let opinions = ctx.opinions(doubtful.iter().map(|(id, _)| *id).collect());
    let is_legal = |id| matches!(opinions.get(id), Some(Opinion::Explained { ruling, .. }) if ruling.need.is_none());
    doubtful.iter().filter(|(id, _)| !is_legal(id)).map(|(_, count)| count).sum()
}

/// Why it is open whether records before a consumer's first one are lost. A run of Perjury has a final read, which settles that.
pub(crate) fn unstated_start(ctx: &Context<'_>) -> Option<String> {
    let count = count_before_starts(ctx);
    let remedy = match ctx.promises.config.from_beginning {
        None => "Say where consumers start: --config auto.offset.reset=earliest, or latest",
        Some(_) => "Record where it started: give its assign seek_to_beginning, or an offset",
    };
    let message = format!(
        "{} read by nobody, and a consumer's first record has a higher offset: either it started there, or data is lost. {remedy}.",
        words::counted(count, "written record was", "written records were")
    );
    (count > 0).then_some(message)
}

/// The topic of `topic-partition`; nothing for keys that are numbers.
fn topic(key: &str) -> &str {
    key.rsplit_once('-').map_or("", |(topic, _)| topic)
}

/// Did the faults take effect, and did clients work meanwhile?
fn faults_took_effect(
    history: &Recording<'_>,
    around: &FaultTimeline,
    survey: &Survey,
    gate: &mut CoverageCheck,
) {
    let (asked, ok) = (history.asked_faults(), survey.ok);
    let tested = BTreeSet::from_iter(around.cluster.faults.tests(survey.period()).map(|f| &f.f));
    if tested.is_empty() && gate.coverage.faults_witnessed > 0 {
        gate.reason(
            "no-fault-witnessed",
            "No fault hit a replica or a request that records depend on while clients were active, so the run does not show that the \
             cluster survives one.",
        );
        return;
    }
    if asked.is_empty() {
        if tested.is_empty() {
            gate.reason(
                "no-fault-witnessed",
                "No fault was injected, so the run does not show that the cluster survives one.",
            );
        }
        return;
    }
    if gate.coverage.faults_witnessed == 0 {
        let tried = words::counted_or_none(
            around.cluster.faults.timeline().len() as u64,
            "was tried",
            "were tried",
        );
        let why = around.cluster.faults.timeline().iter().find_map(|f| f.why.as_deref());
        let why = why.map_or_else(String::new, |w| format!(" The first witness reported: {w}."));
        gate.reason(
            "no-fault-witnessed",
            format!(
                "Perjury saw none of the requested faults take effect. So the cluster was not tested under them ({}; {tried}).{why}",
                words::list(&asked)
            ),
        );
        return;
    }
    let missing = asked.iter().filter(|kind| !tested.contains(kind)).map(String::as_str);
    let missing = Vec::from_iter(BTreeSet::from_iter(missing));
    if !missing.is_empty() {
        gate.reason(
            "faults-not-witnessed",
            format!(
                "Perjury did not see every kind of fault take effect. Not seen: {}.",
                words::list(&missing)
            ),
        );
    }
    if ok.tested < TESTED_MIN {
        gate.reason(
            "too-few-ok-during-faults",
            format!(
                "Too few writes were exposed to a fault: {} acknowledged during a fault or in the two seconds before one, and at least \
                 {TESTED_MIN} are needed.",
                match ok.tested {
                    0 => "no write was".to_owned(),
                    n => words::counted(n, "write was", "writes were"),
                }
            ),
        );
    }
}
