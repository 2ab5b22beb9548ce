//! The headline and the story: the report's data put into sentences.

use crate::catalogue::Rules;
use crate::catalogue::{self, Clause, Entry};
use crate::causes;
use crate::facts::faults::FaultTimeline;
use crate::report::{Anomaly, Judgement, Report, Sentence, Verdict};
use crate::words;
use perjury_history::{Configuration, SubVia};

/// What the sentences are made of.
pub(crate) struct SummaryWriter<'a> {
    pub(crate) around: &'a FaultTimeline,
    pub(crate) rules: &'a Rules,
}

/// The configuration in a few words: `acks=all, idempotence, RF 3, min.ISR 2`.
pub(crate) fn configuration(config: &Configuration) -> String {
    let mut parts = Vec::new();
    if let Some(acks) = config.acks {
        parts.push(format!("acks={acks}"));
    }
    match config.idempotence {
        Some(true) => parts.push("idempotence".into()),
        Some(false) => parts.push("no idempotence".into()),
        None => {}
    }
    if config.transactional == Some(true) {
        parts.push("transactions".into());
    }
    if let Some(level) = config.isolation_level {
        parts.push(level.as_str().into());
    }
    if let Some(n) = config.replication_factor {
        parts.push(format!("RF {n}"));
    }
    if let Some(n) = config.min_insync_replicas {
        parts.push(format!("min.ISR {n}"));
    }
    if config.unclean_leader_election == Some(true) {
        parts.push("unclean election".into());
    }
    if parts.is_empty() && config.compacted == Some(true) {
        parts.push("compacted topics".into());
    }
    if let Some(ms) = config.retention_ms.filter(|_| parts.is_empty()) {
        parts.push(format!("retention.ms={ms}"));
    }
    if parts.is_empty() {
        return "configuration not stated".into();
    }
    parts.join(", ")
}

/// The violations of the report, the worst first.
fn violations(report: &Report) -> Vec<(&'static Entry, &Anomaly)> {
    let ranked = catalogue::all().filter_map(|e| Some((e, report.anomalies.get(e.name)?)));
    let mut all: Vec<_> = ranked.filter(|(_, a)| a.judgement == Judgement::Violation).collect();
    // That a model excludes a cycle says no more than the cycle itself.
    let definite = |name: &str| !name.ends_with("-cycle-exists");
    if all.iter().any(|(e, _)| definite(e.name)) {
        all.retain(|(e, _)| definite(e.name));
    }
    all
}

/// "33 acknowledged records lost", in the vocabulary of the history's kind. If there are violations, legal cases are not
/// counted.
pub(crate) fn counted(report: &Report, entry: &Entry, anomaly: &Anomaly) -> String {
    let counted = words::counted(anomaly.listed(), entry.counted.0, entry.counted.1);
    if report.contract.models.is_empty() { counted } else { catalogue::of_objects(&counted) }
}

/// The same for several anomalies; those that are counted in the same words are counted together.
fn counted_together(report: &Report, found: &[(&'static Entry, &Anomaly)]) -> Vec<String> {
    let mut sums: Vec<((&str, &str), u64)> = Vec::new();
    for (entry, anomaly) in found {
        match sums.iter_mut().find(|(words, _)| *words == entry.counted) {
            Some((_, sum)) => *sum += anomaly.listed(),
            None => sums.push((entry.counted, anomaly.listed())),
        }
    }
    let is_kafka = report.contract.models.is_empty();
    let texts = sums.into_iter().map(|((one, many), n)| words::counted(n, one, many));
    texts.map(|texts| if is_kafka { texts } else { catalogue::of_objects(&texts) }).collect()
}

/// Under which promise the violations would be legal, as a sentence. `legal_if` is the configuration that the catalogue names.
fn legal_under(report: &Report, legal_if: &str) -> String {
    let contract = &report.contract;
    let is_refuted = |model: &str| contract.refuted.iter().any(|refuted| refuted == model);
    match (contract.strongest.first(), legal_if) {
        _ if is_refuted("read-uncommitted") => "No standard model allows it.".to_owned(),
        (Some(model), _) if !contract.refuted.is_empty() => format!(
            "It is legal under {model}: if the store promises no more, choose that with --consistency-model."
        ),
        (_, "") => "No configuration makes it legal.".to_owned(),
        (_, legal) => format!("It would be legal under {legal}."),
    }
}

/// "on orders-2 (offsets 118–120)", as far as the examples agree.
fn place(anomaly: &Anomaly, words: (&str, &str)) -> String {
    let mut keys: Vec<&str> =
        anomaly.listed_examples().iter().filter_map(|e| e.key.as_deref()).collect();
    keys.sort_unstable();
    keys.dedup();
    match keys.as_slice() {
        [] => String::new(),
        [key] => {
            let mut offsets: Vec<i64> =
                anomaly.listed_examples().iter().filter_map(|e| e.offset).collect();
            offsets.sort_unstable();
            if offsets.is_empty() {
                return format!(" on {}{key}", if words.0 == "key" { "key " } else { "" });
            }
            let more = anomaly.listed() > anomaly.listed_examples().len() as u64;
            let text = words::offsets(&offsets, 4);
            format!(" on {key} ({text}{})", if more { ", …" } else { "" })
        }
        several => {
            let all = anomaly.listed() == anomaly.listed_examples().len() as u64;
            let n = several.len() as u64;
            let at_least = if all { "" } else { "at least " };
            format!(" on {at_least}{}", words::counted(n, words.0, words.1))
        }
    }
}

/// The fault and the cause of an anomaly, where they are proved: " after node 1 was killed while leader" and ": acknowledged
/// before replication".
pub(crate) fn proved(report: &Report, anomaly: &str) -> Option<(String, String)> {
    let finding = report.findings.iter().find(|f| f.is_about(anomaly))?;
    let brief = causes::brief(finding.cause.as_deref()?)?;
    let fault = finding.fault().map_or_else(String::new, |fault| format!(" after {fault}"));
    Some((fault, format!(": {brief}")))
}

impl SummaryWriter<'_> {
    /// The verdict in one line.
    pub(crate) fn headline(&self, report: &Report) -> String {
        match report.verdict {
            Verdict::Invalid => self.invalid_headline(report),
            Verdict::Unknown => {
                let first = report.reason_details.first();
                let first = first.map_or("the reason is not known", |r| r.message.as_str());
                let more = report.reasons.len().saturating_sub(1) as u64;
                let more = match more {
                    0 => String::new(),
                    n => format!(" · {}", words::counted(n, "more reason", "more reasons")),
                };
                format!("UNKNOWN · {}{more}", first.trim_end_matches('.'))
            }
            Verdict::Valid => self.valid_headline(report),
        }
    }

    fn invalid_headline(&self, report: &Report) -> String {
        let found = violations(report);
        let Some((entry, anomaly)) = found.first() else {
            return "INVALID".into();
        };
        let what = counted(report, entry, anomaly);
        let what = match anomaly.examples.first().and_then(|e| e.value.as_ref()) {
            Some(value) if report.contract.name == "invariant" => {
                format!("{}: {value}", entry.title)
            }
            // Those who test databases know cycles by their names.
            _ if !report.contract.models.is_empty()
                && entry.name.starts_with('G')
                && place(anomaly, self.places(report)).is_empty() =>
            {
                format!("{what} ({})", entry.name)
            }
            _ => match proved(report, entry.name) {
                Some((fault, cause)) => format!("{what}{fault}{cause}"),
                None => format!("{what}{}", place(anomaly, self.places(report))),
            },
        };
        let others = counted_together(report, &found[1..]);
        let others = match others.len() {
            0 => String::new(),
            _ => format!(" · also {}", words::list_some(&others, 3)),
        };
        format!(
            "INVALID · {what} · {} · violates {}{others}",
            self.terms(report),
            self.promise(report, entry),
        )
    }

    fn valid_headline(&self, report: &Report) -> String {
        let mut parts = vec!["VALID".to_owned()];
        if let Some(note) = self.rules.note() {
            let note = note.trim_start_matches("As requested, ").trim_end_matches('.');
            parts.push(note.to_owned());
        }
        if !report.contract.models.is_empty() {
            let n = words::counted(report.operations, "operation", "operations");
            let models = words::list(&report.contract.models);
            let but = if parts.len() > 1 { "otherwise " } else { "" };
            let agree = if report.operations == 1 { "agrees" } else { "agree" };
            parts.push(format!("{n} of {} {but}{agree} with {models}", report.model));
            return parts.join(" · ");
        }
        let counts = &report.counts;
        let acked =
            words::counted(counts.acknowledged, "acknowledged record", "acknowledged records");
        let lost = ["lost-write", "lost-tail"].into_iter().filter_map(|n| report.anomalies.get(n));
        let lost = lost.map(|anomaly| anomaly.count).sum();
        parts.push(match (counts.unseen, counts.unseen.saturating_sub(lost)) {
            (0, _) => format!("{acked}, every one of them read"),
            // They will never be read, and are reported below.
            (_, 0) => acked,
            // Some are gone, so they will never be read.
            (_, n) if report.anomalies.contains_key("lost-head") => {
                format!("{acked}, {} of them unread", words::count(n))
            }
            (_, n) => format!("{acked}, {} of them not read yet", words::count(n)),
        });
        let coverage = &report.coverage;
        if coverage.faults_injected > 0 {
            parts.push(format!(
                "{} of {} witnessed, {}",
                coverage.faults_witnessed,
                words::counted(coverage.faults_injected, "fault", "faults"),
                words::counted(coverage.leader_kills, "leader kill", "leader kills")
            ));
        }
        parts.push(configuration(&report.contract.config));
        let legal: Vec<String> = self.legal(report);
        if !legal.is_empty() {
            parts.push(format!("not counted against it: {}", words::list_some(&legal, 3)));
        }
        parts.join(" · ")
    }

    /// The anomalies that are not violations, except `unseen` and those that every correct log shows.
    fn legal(&self, report: &Report) -> Vec<String> {
        let ranked = catalogue::all().filter_map(|e| Some((e, report.anomalies.get(e.name)?)));
        let says_something = |e: &Entry| e.name != "unseen" && e.clause != Clause::Interleaving;
        let legal =
            ranked.filter(|(e, a)| a.judgement != Judgement::Violation && says_something(e));
        counted_together(report, &legal.collect::<Vec<_>>())
    }

    /// The verdict in three to eight sentences.
    pub(crate) fn story(&self, report: &Report) -> Vec<Sentence> {
        let mut story = vec![self.promised(report), self.done(report)];
        let found = violations(report);
        if let Some((entry, anomaly)) = found.first() {
            self.broken(entry, anomaly, report, &mut story);
            if found.len() > 1 {
                let others: Vec<String> = found[1..]
                    .iter()
                    .map(|(e, a)| format!("{} ({})", counted(report, e, a), e.name))
                    .collect();
                let ops = found[1..].iter().filter_map(|(_, a)| a.examples.first());
                story.push(Sentence {
                    text: format!("Besides: {}.", words::list(&others)),
                    ops: ops.flat_map(|e| e.ops.iter().copied()).take(8).collect(),
                });
            }
            let advice = entry.advice(report.contract.models.is_empty());
            let legal = legal_under(report, advice.legal_if);
            let rule = format!("{} {legal}", anomaly.rule);
            story.push(Sentence { text: rule, ops: Vec::new() });
            let proved =
                report.findings.iter().find(|f| f.cause.is_some() && f.is_about(entry.name));
            story.push(match proved {
                Some(finding) => {
                    let ops = finding.chain.iter().filter_map(|link| link.op).take(8).collect();
                    Sentence { text: format!("Why: {}", finding.why), ops }
                }
                None => {
                    let causes = words::list(advice.causes);
                    let text = format!("Usual causes are {causes}. {}", advice.advice);
                    Sentence { text, ops: Vec::new() }
                }
            });
        } else {
            story.push(self.kept(report));
        }
        for reason in report.reason_details.iter().take(8usize.saturating_sub(story.len())) {
            story.push(Sentence { text: reason.message.clone(), ops: Vec::new() });
        }
        story
    }

    fn promise(&self, report: &Report, entry: &Entry) -> String {
        if report.contract.models.is_empty() {
            return entry.clause.promise().into();
        }
        let contract = &report.contract;
        let is_refuted = |asked: &&String| {
            let name = crate::elle::canonical_model(asked);
            contract.refuted.iter().any(|refuted| Some(refuted.as_str()) == name)
        };
        let broken: Vec<&String> = contract.models.iter().filter(is_refuted).collect();
        if broken.is_empty() { words::list(&contract.models) } else { words::list(&broken) }
    }

    fn terms(&self, report: &Report) -> String {
        if report.contract.models.is_empty() {
            return configuration(&report.contract.config);
        }
        report.model.clone()
    }

    /// The unit in which anomalies of this kind of history are counted.
    fn places(&self, report: &Report) -> (&'static str, &'static str) {
        if report.contract.models.is_empty() {
            ("partition", "partitions")
        } else {
            ("key", "keys")
        }
    }

    fn promised(&self, report: &Report) -> Sentence {
        let said = match report.contract.name.as_str() {
            "none" => Some("The promises are unknown: no model matches the operations.".to_owned()),
            "invariant" => {
                Some(format!("What was promised: {}.", words::list(&report.contract.models)))
            }
            _ => None,
        };
        if let Some(text) = said {
            return Sentence { text, ops: Vec::new() };
        }
        if !report.contract.models.is_empty() {
            let models = words::list(&report.contract.models);
            let text = format!("What was promised: {} under {models}.", report.model);
            return Sentence { text, ops: Vec::new() };
        }
        let config = &report.contract.config;
        let read = match (config.sub_via.contains(&SubVia::Subscribe), config.sub_via.is_empty()) {
            (true, _) => ", read by consumers that subscribe",
            (false, false) => ", read by consumers with assigned partitions",
            (false, true) => "",
        };
        let contract = match report.contract.name.as_str() {
            "jepsen" => "judged by the set of anomalies that Jepsen's tests.kafka allows",
            _ => "judged by what Apache Kafka documents for it",
        };
        let text = format!("What was promised: {}{read}; {contract}.", configuration(config));
        Sentence { text, ops: Vec::new() }
    }

    fn done(&self, report: &Report) -> Sentence {
        let (counts, coverage) = (&report.counts, &report.coverage);
        if !report.contract.models.is_empty() || report.contract.name == "none" {
            let n = words::counted(report.operations, "operation", "operations");
            return Sentence { text: format!("What was done: {n}."), ops: Vec::new() };
        }
        let mut text = format!(
            "What was done: {}, in which {} acknowledged and {} polled",
            words::counted(report.operations, "operation", "operations"),
            words::counted(counts.acknowledged, "record was", "records were"),
            words::counted(counts.polled_records, "record was", "records were"),
        );
        if coverage.faults_injected > 0 {
            let mut kinds: Vec<String> = self.around.faults.iter().map(|f| f.f.clone()).collect();
            kinds.sort_unstable();
            kinds.dedup();
            text.push_str(&format!(
                "; {} injected ({}), {} witnessed, {} a leader",
                words::counted(coverage.faults_injected, "fault was", "faults were"),
                words::list(&kinds),
                words::counted_or_none(coverage.faults_witnessed, "was", "were"),
                words::counted_or_none(coverage.leader_kills, "killed", "killed"),
            ));
        }
        text.push('.');
        let ops = self.around.faults.iter().take(8).map(|f| f.row as u64).collect();
        Sentence { text, ops }
    }

    fn broken(&self, entry: &Entry, anomaly: &Anomaly, report: &Report, story: &mut Vec<Sentence>) {
        if let Some(first) = anomaly.examples.first() {
            story.push(Sentence { text: first.sentence.clone(), ops: first.ops.clone() });
        }
        if anomaly.listed() > 1 {
            let ops =
                anomaly.listed_examples().iter().skip(1).filter_map(|e| e.ops.first().copied());
            story.push(Sentence {
                text: format!(
                    "In all there are {}{}.",
                    counted(report, entry, anomaly),
                    place(anomaly, self.places(report))
                ),
                ops: ops.take(8).collect(),
            });
        }
    }

    fn kept(&self, report: &Report) -> Sentence {
        if report.contract.name == "none" {
            return Sentence { text: "Nothing was checked.".into(), ops: Vec::new() };
        }
        let legal = self.legal(report);
        let aside = match legal.len() {
            0 => String::new(),
            _ => format!(" The findings are not violations here: {}.", words::list_some(&legal, 4)),
        };
        let sure =
            report.confidence.as_ref().map_or_else(String::new, |c| format!(" {}.", c.statement));
        let text = format!("No broken promise was found.{aside}{sure}");
        Sentence { text, ops: Vec::new() }
    }
}
