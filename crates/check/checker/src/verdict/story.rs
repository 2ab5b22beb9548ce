//! The story: the verdict in three to eight sentences, with each finding told once.

use super::explain::SummaryWriter;
use crate::catalogue::{self, Entry};
use crate::options::Contract;
use crate::phrases::{
    OF_LOSS, configuration, counted, counted_cases, counted_together, legal_if, place, qualified,
    told,
};
use crate::report::{Anomaly, Judgement, Report, Sentence};
use crate::words;
use perjury_history::SubVia;
use perjury_report::harm::{self, Part};
use perjury_rules::names;

/// Under which promise the violation would be legal, as a sentence.
fn legal_under(report: &Report, entry: &Entry) -> String {
    let contract = &report.contract;
    let is_refuted = |model: &str| contract.refuted.iter().any(|refuted| refuted == model);
    let legal = legal_if(report, entry);
    match contract.strongest.first() {
        _ if is_refuted(names::WEAKEST_MODEL) => "No standard model allows this result.".to_owned(),
        Some(model) if !contract.refuted.is_empty() => format!(
            "This result is legal under {model}: if the store promises no more, choose that with --consistency-model."
        ),
        _ if legal.is_empty() => "No configuration makes this result legal.".to_owned(),
        _ => format!("This result would be legal under {legal}."),
    }
}

/// The sentence that counts these anomalies after an opening; none if there are none.
fn listing(report: &Report, opening: &str, all: &[&Part<'_>]) -> Option<Sentence> {
    let count = |Part { entry: e, cases: a, .. }: &&Part<'_>| {
        format!("{} ({})", counted_cases(report, e, a.listed()), e.name)
    };
    let counts: Vec<String> = all.iter().map(count).collect();
    let ops =
        all.iter().filter_map(|one| one.cases.examples.first()).flat_map(|e| e.ops.iter().copied());
    let text = format!("{opening}: {}.", words::clauses(&counts, 4));
    (!all.is_empty()).then(|| Sentence { text, ops: ops.take(8).collect() })
}

impl SummaryWriter<'_> {
    /// The verdict in three to eight sentences.
    pub(crate) fn story(&self, report: &Report) -> Vec<Sentence> {
        let mut story = vec![self.promised(report), self.done(report)];
        let found = harm::parts(report);
        if let Some(lead @ Part { entry, cases: anomaly, finding }) = found.first() {
            self.broken(entry, anomaly, report, &mut story);
            let (following, others): (Vec<_>, Vec<_>) =
                found[1..].iter().partition(|other| other.follows(report, lead));
            story.extend(listing(report, "As a consequence", &following));
            story.extend(listing(report, "Besides", &others));
            let advice = entry.advice(report.contract.models.is_empty());
            let rule = format!("{} {}", anomaly.rule, legal_under(report, entry));
            story.push(Sentence { text: rule, ops: Vec::new() });
            let proved = Some(finding).filter(|finding| finding.cause.is_some());
            story.push(match proved {
                Some(finding) => {
                    let ops = finding.chain.iter().filter_map(|link| link.op).take(8).collect();
                    Sentence { text: format!("Why: {}", finding.why), ops }
                }
                None => {
                    let config = &report.contract.config;
                    let causes = words::list(&advice.causes_under(config));
                    let text =
                        format!("Usual causes are {causes}. {}", advice.advice_under(config));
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

    fn promised(&self, report: &Report) -> Sentence {
        let said = match report.contract.name.as_str() {
            names::NO_CONTRACT => {
                Some("The promises are unknown: no model matches the operations.".to_owned())
            }
            names::INVARIANT => {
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
        let contract = match report.contract.name.parse() {
            Ok(Contract::Jepsen) => {
                "judged by the set of anomalies that Jepsen's tests.kafka allows"
            }
            _ => "judged by what Apache Kafka documents for it",
        };
        let text = format!("What was promised: {}{read}; {contract}.", configuration(config));
        Sentence { text, ops: Vec::new() }
    }

    fn done(&self, report: &Report) -> Sentence {
        let (counts, coverage) = (&report.counts, &report.coverage);
        if !report.contract.models.is_empty() || report.contract.name == names::NO_CONTRACT {
            let n = words::counted(report.operations, "operation", "operations");
            return Sentence { text: format!("What was done: {n}."), ops: Vec::new() };
        }
        let acknowledged =
            report.ledger.as_ref().map_or(counts.acknowledged, |l| l.fates.acknowledged);
        let mut text = format!(
            "What was done: {}, in which {} acknowledged and {} polled",
            words::counted(report.operations, "operation", "operations"),
            words::counted(acknowledged, "record was", "records were"),
            words::counted(counts.polled_records, "record was", "records were"),
        );
        if self.around.is_watch {
            text +=
                &format!("; {}", perjury_report::watched::headline(&report.availability.faults));
        } else if coverage.faults_injected > 0 {
            let mut kinds: Vec<String> =
                self.around.cluster.faults.timeline().iter().map(|f| f.f.clone()).collect();
            kinds.sort_unstable();
            kinds.dedup();
            text.push_str(&format!(
                "; {} injected ({}), {} seen to take effect, {} a leader",
                words::counted(coverage.faults_injected, "fault was", "faults were"),
                words::list(&kinds),
                words::counted_or_none(coverage.faults_witnessed, "was", "were"),
                words::counted_or_none(coverage.leader_kills, "killed", "killed"),
            ));
        }
        text.push('.');
        let ops =
            self.around.cluster.faults.timeline().iter().take(8).map(|f| f.row as u64).collect();
        Sentence { text, ops }
    }

    fn broken(&self, entry: &Entry, anomaly: &Anomaly, report: &Report, story: &mut Vec<Sentence>) {
        if let Some(first) = anomaly.examples.first() {
            story.push(Sentence { text: first.sentence.clone(), ops: first.ops.clone() });
        }
        let all = counted(report, entry, anomaly);
        if anomaly.listed() > 1
            || (all != counted_cases(report, entry, 1) && told(report, entry).is_some())
        {
            let ops =
                anomaly.listed_examples().iter().skip(1).filter_map(|e| e.ops.first().copied());
            story.push(Sentence {
                text: format!("In all: {}.", qualified(&all, &place(report, entry, anomaly))),
                ops: ops.take(8).collect(),
            });
        }
    }

    fn kept(&self, report: &Report) -> Sentence {
        if report.contract.name == names::NO_CONTRACT {
            return Sentence { text: "Nothing was checked.".into(), ops: Vec::new() };
        }
        let ranked = catalogue::all().filter_map(|e| Some((e, report.anomalies.get(e.name)?)));
        let legal = ranked.filter(|(_, a)| a.judgement != Judgement::Violation && !a.harmless);
        // The last sentence tells the losses, as the ledger has them.
        let has_loss = report.ledger.as_ref().is_some_and(|ledger| ledger.fates.lost > 0);
        let legal = legal.filter(|(e, _)| !(has_loss && OF_LOSS.contains(&e.name)));
        let legal = counted_together(report, &legal.collect::<Vec<_>>());
        let aside = match legal.len() {
            0 => String::new(),
            _ => format!(" These are not violations here: {}.", words::clauses(&legal, 4)),
        };
        let sure =
            report.confidence.as_ref().map_or_else(String::new, |c| format!(" {}.", c.statement));
        let text = format!("No broken promise was found.{aside}{sure}");
        Sentence { text, ops: Vec::new() }
    }
}
