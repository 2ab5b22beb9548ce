//! Compares two sides by id: what was sent, and what a mirror, a migration or a sink made of it.

mod matching;

use matching::{Fate, Item, Matching, Records};
use perjury_history::formats::OPEN;
use perjury_history::printed::{SIDES, Sides};
use perjury_history::{Claim, Claims, History, Kind};
use perjury_report::catalogue::files::{
    ABORTED_RECORD, MISSING_RECORD, REORDERED_RECORD, REPEATED_RECORD, SIDES_MODEL,
};
use perjury_report::catalogue::{Entry, Rules};
use perjury_report::ledger::{
    Answer, DamagedRecord, FateOffsets, Fates, Ledger, PartitionLedger, Place, Spans,
};
use perjury_report::report::{
    Anomaly, Case, Cases, Judgement, ReasonDetail, Report, Sentence, Verdict,
};
use perjury_report::{phrases, words};
use serde::Deserialize;
use std::collections::BTreeMap;

/// How many ids of each side the report shows.
const SHOWN: usize = 3;

/// What the report is made from.
struct Comparison<'h> {
    history: &'h History,
    received: &'h [Item],
    matching: Matching<'h>,
    /// Whether the receiving side had caught up.
    has_ended: bool,
    /// Whether the user said that others write to the receiving side too.
    has_other_writers: bool,
    /// Whether the two sides have an id in common, or nothing at all was received.
    is_comparable: bool,
    /// Whether the arrival of an id shows that of its record.
    are_ids_sound: bool,
}

/// Checks the history of two sides; `None` for any other history. The report has no findings yet, and comes with the cases
/// that it lists.
pub fn check_sides(
    history: &History,
    claims: &Claims,
    rules: &Rules,
    examples_max: usize,
) -> Option<(Report, Cases)> {
    let (promised, records) = (Sides::of(&history.header)?, Records::of(history));
    let sides = Comparison::of(history, &records, claims);
    let mut report = Report::blank(SIDES_MODEL, history.operations(), history.len() as u64);
    report.contract.name = name(promised);
    report.reason_details = questions(history);
    let warnings = Vec::<String>::deserialize(&history.header.other[SIDES]["warnings"]);
    report.notes.extend(warnings.into_iter().flatten().map(|text| format!("Warning: {text}")));
    report.notes.extend(rules.note());
    let mut listed = Cases::new();
    let kinds: [(&Entry, bool, Harm); 4] = [
        (&MISSING_RECORD, promised.at_least_once, Harm::Missing),
        (&REPEATED_RECORD, promised.at_most_once, Harm::Repeated),
        (&ABORTED_RECORD, promised.at_least_once && promised.at_most_once, Harm::Aborted),
        (&REORDERED_RECORD, promised.order, Harm::Reordered),
    ];
    for (entry, is_promised, harm) in
        kinds.into_iter().filter(|(entry, ..)| rules.looks_for(entry.name))
    {
        let (cases, anomaly) =
            sides.anomaly((entry, harm), (is_promised, &report.contract.name), examples_max);
        let verdict = if anomaly.violations > 0 { Verdict::Invalid } else { Verdict::Valid };
        report.analyses.insert(entry.name.into(), verdict);
        listed.insert(entry.name.into(), cases);
        report.anomalies.extend((anomaly.count > 0).then(|| (entry.name.into(), anomaly)));
    }
    let ledger = sides.ledger();
    sides.doubt(&ledger.fates, &mut report);
    sides.conclude(ledger, rules, &mut report);
    Some((report, listed))
}

/// The records of two sides that are missing or repeated; `None` for any other history.
pub fn damage_of_sides(history: &History, claims: &Claims) -> Option<Vec<DamagedRecord>> {
    Sides::of(&history.header)?;
    let records = Records::of(history);
    let sides = Comparison::of(history, &records, claims);
    let is_damaged = |fate: &&Fate| sides.is_lost(fate) || sides.has(fate, Harm::Repeated);
    let record = |fate: &Fate| {
        let Item { key, offset, id, .. } = *fate.sent;
        DamagedRecord::new(
            sides.is_lost(fate),
            history.key(key).to_string(),
            offset,
            history.value(id).to_string(),
        )
    };
    Some(sides.matching.fates.iter().filter(is_damaged).map(record).collect())
}

/// What the files leave undecided.
fn questions(history: &History) -> Vec<ReasonDetail> {
    history.header.other.get(OPEN).and_then(|all| Vec::deserialize(all).ok()).unwrap_or_default()
}

fn name(promised: Sides) -> String {
    let delivery = match (promised.at_least_once, promised.at_most_once) {
        (true, true) => Some("exactly-once"),
        (true, false) => Some("at-least-once"),
        (false, at_most_once) => at_most_once.then_some("at-most-once"),
    };
    words::list(&Vec::from_iter(delivery.into_iter().chain(promised.order.then_some("order"))))
}

/// What can happen to a record.
#[derive(Debug, Clone, Copy)]
enum Harm {
    Missing,
    Repeated,
    Aborted,
    Reordered,
}

impl<'h> Comparison<'h> {
    fn of(history: &'h History, records: &'h Records, claims: &Claims) -> Self {
        let (matching, received) = (Matching::of(history, records), &records.received);
        let has_match =
            received.is_empty() || matching.fates.iter().any(|one| one.arrival.is_some());
        let has_ended = claims.has(Claim::Ended) && !history.torn;
        Comparison {
            history,
            received,
            matching,
            has_ended,
            has_other_writers: !claims.has(Claim::AllProducers),
            are_ids_sound: questions(history).iter().all(|one| one.code != "id-not-confirmed"),
            is_comparable: has_match && questions(history).is_empty(),
        }
    }

    fn is_lost(&self, fate: &Fate) -> bool {
        self.is_comparable && fate.arrival.is_none() && (self.has_ended || !fate.is_last)
    }

    fn has(&self, fate: &Fate, harm: Harm) -> bool {
        match harm {
            Harm::Missing => self.is_lost(fate),
            Harm::Repeated => self.is_comparable && fate.repetition.is_some(),
            Harm::Aborted => self.is_comparable && self.history.kind(fate.sent.row) == Kind::Fail,
            Harm::Reordered => fate.swapped_with.is_some(),
        }
    }

    /// A harm that a record has, as the end of a sentence, with the other arrival that proves it.
    fn tell(&self, fate: &Fate<'h>, harm: Harm) -> (String, Option<&'h Item>) {
        let Some(own) = fate.arrival else { return ("did not arrive".into(), None) };
        match (harm, fate.repetition, fate.swapped_with) {
            (Harm::Repeated, Some((surplus, sent, received)), _) => {
                let sent = if sent == 1 { "once".into() } else { format!("{sent} times") };
                let again = self.place(surplus);
                (
                    format!("was sent {sent} and arrived {received} times, again {again}"),
                    Some(surplus),
                )
            }
            (Harm::Reordered, _, Some(other)) => {
                let (arrived, sent) =
                    if own.row > other.row { ("after", "later") } else { ("before", "earlier") };
                let (place, id) = (self.place(own), self.id(other));
                (format!("arrived {place}, {arrived} id {id}, which was sent {sent}"), Some(other))
            }
            _ => (format!("was aborted, and arrived {}", self.place(own)), None),
        }
    }

    fn id(&self, item: &Item) -> String {
        words::value(&self.history.value(item.id))
    }

    fn place(&self, item: &Item) -> String {
        let key = self.history.key(item.key);
        item.offset
            .map_or_else(|| format!("in {key}"), |offset| format!("at offset {offset} of {key}"))
    }

    fn anomaly(
        &self,
        (entry, harm): (&Entry, Harm),
        (is_promised, promise): (bool, &str),
        max: usize,
    ) -> (Vec<Case>, Anomaly) {
        let (mut listed, mut places) = (Vec::new(), BTreeMap::<_, (u64, Spans)>::new());
        for fate @ Fate { sent, .. } in self.matching.fates.iter().chain(&self.matching.aborted) {
            if !self.has(fate, harm) {
                continue;
            }
            let (count, offsets) = places.entry(sent.key).or_default();
            *count += 1;
            sent.offset.into_iter().for_each(|offset| offsets.add(offset));
            listed.extend((listed.len() < max.max(1)).then(|| {
                let (what, other) = self.tell(fate, harm);
                let items = [Some(*sent), fate.arrival, other];
                let case = Case {
                    key: Some(self.history.key(sent.key).to_string()),
                    offset: sent.offset,
                    value: Some(self.history.value(sent.id)),
                    ops: items.iter().flatten().map(|one| one.row as u64).collect(),
                    observed: Vec::new(),
                };
                let sentence = format!("Id {} {} {what}.", self.id(sent), self.place(sent));
                let example = case.example(sentence, serde_json::Map::new());
                (case, example)
            }));
        }
        let (cases, examples) = listed.into_iter().unzip();
        let count = places.values().map(|(count, _)| count).sum();
        let places = places.into_iter().map(|(key, (count, offsets))| Place {
            key: self.history.key(key).to_string(),
            count,
            offsets: offsets.into(),
        });
        let (judgement, verb) = if is_promised {
            (Judgement::Violation, "forbids")
        } else {
            (Judgement::Allowed, "allows")
        };
        let anomaly = Anomaly {
            count,
            violations: if is_promised { count } else { 0 },
            judgement,
            rule: format!(
                "Delivery is held to {promise}, which {verb} this; --promise states something else."
            ),
            title: entry.title.into(),
            analysis: entry.name.into(),
            examples,
            places: phrases::ranked(places.collect(), count),
            harmless: false,
        };
        (cases, anomaly)
    }

    /// The fate of each record, by where it was sent.
    fn ledger(&self) -> Ledger {
        let mut pages: BTreeMap<_, (Fates, [Spans; 4])> = BTreeMap::new();
        for fate in &self.matching.fates {
            let (fates, spans) = pages.entry(fate.sent.key).or_default();
            let (is_present, is_lost) =
                (self.are_ids_sound && fate.arrival.is_some(), self.is_lost(fate));
            fates.acknowledged += 1;
            fates.reordered += u64::from(fate.swapped_with.is_some());
            let all = [
                (is_present, &mut fates.present),
                (is_lost, &mut fates.lost),
                (!is_present && !is_lost, &mut fates.undetermined),
                (fate.repetition.is_some() && self.is_comparable, &mut fates.duplicated),
            ];
            for ((_, count), spans) in
                all.into_iter().zip(spans).filter(|((applies, _), _)| *applies)
            {
                *count += 1;
                fate.sent.offset.into_iter().for_each(|offset| spans.add(offset));
            }
        }
        let mut ledger = Ledger::default();
        for (key, (fates, spans)) in pages {
            let [present, lost, undetermined, duplicated] = spans.map(Into::into);
            let offsets =
                FateOffsets { present, lost, undetermined, duplicated, ..FateOffsets::default() };
            ledger.fates += fates;
            ledger.partitions.push(PartitionLedger {
                key: self.history.key(key).to_string(),
                fates,
                offsets,
            });
        }
        ledger.partitions.sort_by_cached_key(|page| words::natural(&page.key));
        ledger
    }

    /// Adds what is undecided, and what a reader should know.
    fn doubt(&self, fates: &Fates, report: &mut Report) {
        let Matching { fates: all, strangers, .. } = &self.matching;
        let reason = match (all.first(), strangers.first()) {
            (None, _) => Some(("no-successful-send", "The sending side has no records.".into())),
            (Some(first), Some(stranger)) if fates.present == 0 && self.are_ids_sound => Some((
                "no-id-in-common",
                format!(
                    "The two sides have no id in common: one begins with {}, the other with {}. Say where the ids are with --id, or with --sent-id \
                 and --received-id.",
                    self.id(first.sent),
                    self.id(stranger)
                ),
            )),
            _ if self.history.torn => Some((
                "torn-history",
                "The last line of a file is torn: records may be missing from it.".into(),
            )),
            _ if fates.undetermined > 0 && self.is_comparable => Some((
                "not-read-to-the-end",
                format!(
                    "The last {} may still arrive. Export the receiving side again when it has caught up.",
                    words::counted(fates.undetermined, "record", "records")
                ),
            )),
            _ => None,
        };
        report
            .reason_details
            .extend(reason.map(|(code, message)| ReasonDetail { code: code.into(), message }));
        if let Some(first) = strangers.first().filter(|_| self.is_comparable) {
            let count = words::counted(
                strangers.len() as u64,
                "record that was received is",
                "records that were received are",
            );
            let what = format!(
                "{count} not on the sending side, such as id {} {}.",
                self.id(first),
                self.place(first)
            );
            // They may be invented, or damaged copies of what was sent.
            if self.has_other_writers || report.violations().next().is_some() {
                report.notes.push(what);
            } else {
                let message = format!(
                    "{what} Give everything that was sent, or say with --assume no-all-producers that others write to the receiving side too."
                );
                report
                    .reason_details
                    .push(ReasonDetail { code: "received-but-not-sent".into(), message });
            }
        }
        if fates.lost > 0 && all.iter().all(|fate| fate.arrival.is_some() || fate.is_last) {
            let note = "Only the last records are missing. If the receiving side had not caught up, say so with --assume no-ended.";
            report.notes.push(note.into());
        }
        let sent = Vec::from_iter(all.iter().take(SHOWN).map(|fate| self.id(fate.sent)));
        let received = Vec::from_iter(self.received.iter().take(SHOWN).map(|item| self.id(item)));
        if !sent.is_empty() && !received.is_empty() {
            report.notes.push(format!(
                "The first ids sent: {}. The first received: {}.",
                sent.join(", "),
                received.join(", ")
            ));
        }
    }

    fn conclude(&self, ledger: Ledger, rules: &Rules, report: &mut Report) {
        let fates = ledger.fates;
        report.reasons = report.reason_details.iter().map(|reason| reason.code.clone()).collect();
        report.worst_first =
            report.by_severity().into_iter().map(|(name, _)| name.into()).collect();
        let doubt = if report.reasons.is_empty() { Verdict::Valid } else { Verdict::Unknown };
        report.verdict = report.analyses.values().copied().fold(doubt, Verdict::and);
        let sent = words::counted(fates.acknowledged, "record", "records");
        let damage = [
            (fates.lost, "missing"),
            (fates.duplicated, "repeated"),
            (
                report.anomalies.get(ABORTED_RECORD.name).map_or(0, |all| all.count),
                "received from aborted transactions",
            ),
            (fates.reordered, "reordered"),
            (fates.undetermined, "undetermined"),
        ];
        let damage = damage
            .iter()
            .filter(|(n, _)| *n > 0)
            .map(|(n, how)| format!("{} {how}", words::count(*n)));
        let records = match damage.collect::<Vec<_>>() {
            none if none.is_empty() && !report.reasons.is_empty() => format!("{sent} sent"),
            none if none.is_empty() => format!("{sent} sent, and each received once"),
            damage => format!("{sent} sent: {}", damage.join(", ")),
        };
        let promise = &report.contract.name;
        report.headline = match (report.verdict, report.reason_details.first(), rules.note()) {
            (Verdict::Invalid, ..) => {
                format!("INVALID · {records} · violates {promise}")
            }
            (_, Some(reason), _) => format!("UNKNOWN · {}", reason.message.trim_end_matches('.')),
            (.., Some(unchecked)) => {
                format!("VALID · {} · {records}", unchecked.trim_end_matches('.'))
            }
            _ => format!("VALID · {records} · keeps {promise}"),
        };
        let received = words::count(self.received.len() as u64);
        let told = [
            format!("What was promised: {promise}."),
            format!("What was compared: the ids of {sent} sent and {received} received."),
        ];
        let plain = |text: String| Sentence { text, ops: Vec::new() };
        let cases =
            report.by_severity().into_iter().filter_map(|(_, anomaly)| anomaly.examples.first());
        let cases =
            cases.map(|case| Sentence { text: case.sentence.clone(), ops: case.ops.clone() });
        report.story = told
            .into_iter()
            .map(plain)
            .chain(cases)
            .chain([plain(format!("In all, {records}."))])
            .collect();
        let arrived = words::count(fates.present);
        let records = match self.are_ids_sound {
            true => format!("{arrived} of {sent} arrived."),
            false => format!("The ids do not show which of {sent} arrived."),
        };
        report.answer = Some(Answer {
            tone: phrases::tone(report.verdict, &fates),
            records,
            availability: None,
            remedy: None,
        });
        (report.counts.acknowledged, report.counts.acknowledged_read) =
            (fates.acknowledged, fates.present);
        report.counts.polled_records = self.received.len() as u64;
        report.ledger = Some(ledger);
    }
}
