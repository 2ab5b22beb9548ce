//! The operator's answer: what was lost or duplicated, for how long writes were unavailable, and what would have prevented it.

use crate::ledger::{Answer, Fates};
use crate::phrases::{OF_LOSS, duplicated, lost, tone};
use crate::report::{Judgement, Report};
use crate::words;
use perjury_history::Acks;
use perjury_model::cold::Gather;
use perjury_model::fates::ledger::Damaged;
use perjury_model::fates::reads::Proof;
use perjury_model::retention::Retention;
use perjury_model::settings::promises::Promises;
use perjury_report::harm::{self, Harm};
use perjury_report::promise::{Damage, Promise, PromiseResult};
use perjury_rules::context::Context;
use perjury_rules::names;
use perjury_rules::sentences::faults::FaultPhrases;
use std::collections::BTreeSet;

/// A setting under which Kafka may lose or duplicate records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Weakness {
    NoAcks,
    LeaderAcks,
    NoIdempotence,
    UncleanSetting,
    UncleanRequest,
    OneCopy,
    NoFsync,
    NoFsyncOfCoordinators,
    AllDisks,
    Shortened(Retention),
}

impl Weakness {
    /// As the subject of "allows".
    fn subject(self) -> String {
        let name = match self {
            Weakness::Shortened(retention) => return retention.limits().join(" with "),
            Weakness::NoAcks => "acks=0",
            Weakness::LeaderAcks => "acks=1",
            Weakness::NoIdempotence => "enable.idempotence=false",
            Weakness::UncleanSetting => "unclean.leader.election.enable=true",
            Weakness::UncleanRequest => "a requested unclean election",
            Weakness::OneCopy => "a single in-sync replica",
            Weakness::NoFsync => "acknowledging before fsync",
            Weakness::NoFsyncOfCoordinators => "acknowledging before fsync in the internal topics",
            Weakness::AllDisks => "damage to the disks of all replicas",
        };
        name.to_owned()
    }

    /// What to set instead.
    fn remedy(self) -> &'static [&'static str] {
        match self {
            Weakness::NoAcks | Weakness::LeaderAcks => &["acks=all"],
            Weakness::NoIdempotence => &["enable.idempotence=true"],
            Weakness::UncleanSetting => &["unclean.leader.election.enable=false"],
            Weakness::UncleanRequest => &["no unclean election"],
            Weakness::OneCopy => &["at least 3 replicas", "min.insync.replicas=2"],
            Weakness::NoFsync => &["flush.messages=1"],
            Weakness::NoFsyncOfCoordinators => &["log.flush.interval.messages=1 on the brokers"],
            Weakness::AllDisks => &["a replica on a disk that stays intact"],
            Weakness::Shortened(_) => &["the former retention"],
        }
    }

    /// Those that let a log lose what was already visible.
    fn of_logs(promises: &Promises) -> impl Iterator<Item = Weakness> + use<> {
        let is_at_risk = promises.storage_at_risk();
        let of_all_replicas = match promises.config.fsync_before_ack {
            Some(true) if promises.harms.hits_synced => Weakness::AllDisks,
            Some(true) => Weakness::NoFsyncOfCoordinators,
            Some(false) | None => Weakness::NoFsync,
        };
        let all = [
            (Weakness::UncleanSetting, promises.config.unclean_leader_election == Some(true)),
            (Weakness::UncleanRequest, promises.harms.elects_unclean),
            (Weakness::OneCopy, is_at_risk && !promises.harms.hits_all),
            (of_all_replicas, is_at_risk && promises.harms.hits_all),
        ];
        all.into_iter().filter(|(_, applies)| *applies).map(|(weakness, _)| weakness)
    }

    fn of_acks(acks: Option<Acks>) -> Option<Weakness> {
        match acks? {
            Acks::None => Some(Weakness::NoAcks),
            Acks::Leader => Some(Weakness::LeaderAcks),
            Acks::All => None,
        }
    }
}

/// The settings of a history that withdraw a promise, whether or not they allowed any damage.
pub(super) fn weak_settings(ctx: &Context<'_>, promise: Promise) -> Vec<String> {
    use Promise::{AtomicTransactions, CommittedOffsets, Compaction, Deletion, Durability};
    use Promise::{ExactlyOnce, NoDuplicates, Offsets, ShareDelivery};
    let promises = ctx.promises.under(ctx.promises.worst_faults());
    let own = match promise {
        Durability | Compaction => {
            Weakness::of_acks(promises.config.acks).filter(|_| !promises.asks_for_all)
        }
        NoDuplicates => {
            (!promises.is_idempotent() && !promises.sends_once()).then_some(Weakness::NoIdempotence)
        }
        AtomicTransactions | CommittedOffsets | Offsets | ExactlyOnce | Deletion
        | ShareDelivery => None,
        _ => return Vec::new(),
    };
    own.into_iter().chain(Weakness::of_logs(&promises)).map(Weakness::subject).collect()
}

/// How many damaged records of one kind the configuration allows, and by which settings.
#[derive(Debug, Clone, Default)]
struct Allowance {
    records: u64,
    by: BTreeSet<Weakness>,
}

impl Allowance {
    fn add(&mut self, records: u64, by: impl IntoIterator<Item = Weakness>) {
        let mut by = by.into_iter().peekable();
        if by.peek().is_some() {
            self.records += records;
            self.by.extend(by);
        }
    }

    /// ", which acks=1 allows", for `all` damaged records of which the contract prohibits some if `is_violation`.
    fn clause(&self, all: u64, is_violation: bool) -> String {
        let subjects: Vec<String> = self.by.iter().map(|weakness| weakness.subject()).collect();
        let verb = if subjects.len() == 1 { "allows" } else { "allow" };
        match self.records {
            0 if is_violation => ", which this configuration does not allow".into(),
            0 => String::new(),
            n if n == all => format!(", which {} {verb}", words::list(&subjects)),
            n => format!(", of which {} {verb} {}", words::list(&subjects), words::count(n)),
        }
    }
}

/// The damage that the configuration allows, judged record by record.
#[derive(Debug, Clone, Default)]
pub(crate) struct Allowances {
    lost: Allowance,
    duplicated: Allowance,
    /// Further settings that must change before idempotence promises anything.
    in_the_way: BTreeSet<Weakness>,
}

impl Allowances {
    pub(crate) fn find(ctx: &Context<'_>) -> Self {
        let mut own = Allowances::default();
        for key in ctx.fates() {
            for record in &key.lost {
                let (promises, acks) = in_force(ctx, record);
                // A consumer receives only what every in-sync replica has, whatever the producer waited for.
                let acks = acks.filter(|_| !record.was_read);
                match record.proof {
                    Some(Proof::Topic) => {}
                    Some(Proof::Shortened(to)) => own.lost.add(1, [Weakness::Shortened(to)]),
                    _ => own.lost.add(1, acks.into_iter().chain(Weakness::of_logs(&promises))),
                }
            }
            for record in &key.duplicated {
                let (promises, acks) = in_force(ctx, record);
                let retries = !promises.is_idempotent() && !promises.sends_once();
                let of_logs = Weakness::of_logs(&promises);
                if retries {
                    own.duplicated.add(1, [Weakness::NoIdempotence]);
                    own.in_the_way.extend(acks.into_iter().chain(of_logs));
                } else {
                    own.duplicated.add(1, of_logs);
                }
            }
        }
        own
    }

    /// What is lost and what is duplicated, each with what allows it: "3,512 acknowledged records lost, which acks=1 allows".
    pub(crate) fn damage(&self, fates: &Fates) -> Vec<String> {
        let lost = (fates.lost > 0).then(|| lost(fates) + &self.lost.clause(fates.lost, false));
        let twice = (fates.duplicated > 0)
            .then(|| duplicated(fates) + &self.duplicated.clause(fates.duplicated, false));
        lost.into_iter().chain(twice).collect()
    }

    /// The settings that allowed damage to a promise, and that damage.
    pub(super) fn of(&self, promise: Promise) -> Option<(Vec<String>, Damage)> {
        let (own, damage) = match promise {
            Promise::Durability => {
                (&self.lost, Damage { lost: self.lost.records, ..Damage::default() })
            }
            Promise::NoDuplicates => (
                &self.duplicated,
                Damage { duplicated: self.duplicated.records, ..Damage::default() },
            ),
            _ => return None,
        };
        (own.records > 0)
            .then(|| (own.by.iter().map(|weakness| weakness.subject()).collect(), damage))
    }

    fn remedy(&self) -> Option<String> {
        let all = self.lost.by.iter().chain(&self.duplicated.by).chain(&self.in_the_way);
        let all: BTreeSet<&Weakness> = all.gather();
        let mut settings: Vec<&str> = all.into_iter().flat_map(|w| w.remedy()).copied().collect();
        settings.dedup();
        let promise = match (self.lost.records, self.duplicated.records) {
            (0, 0) => return None,
            (_, 0) => "keep such records",
            (0, _) => "write a retried record only once",
            _ => "keep such records and to write each only once",
        };
        Some(format!("With {}, Kafka promises to {promise}.", words::list(&settings)))
    }
}

/// What was promised for a record from its acknowledgement on, and the weakness of that acknowledgement.
fn in_force<'a>(
    ctx: &'a Context<'_>,
    record: &Damaged,
) -> (std::borrow::Cow<'a, Promises>, Option<Weakness>) {
    let promises = ctx.promises.under(record.terms);
    let acks = Weakness::of_acks(ctx.acks(record.writer).or(promises.config.acks));
    (promises, acks.filter(|acks| !(record.terms.is_uncut && *acks == Weakness::LeaderAcks)))
}

/// The answer of a report that has its verdict; none without a ledger.
pub(crate) fn write(
    report: &Report,
    availability: Option<String>,
    allowed: &Allowances,
) -> Option<Answer> {
    let fates = &report.ledger.as_ref()?.fates;
    Some(Answer {
        tone: tone(report.verdict, fates),
        records: records(report, fates, allowed).join(" "),
        availability,
        remedy: published(report).or_else(|| allowed.remedy()),
    })
}

/// What others have published about the cause of the worst finding.
fn published(report: &Report) -> Option<String> {
    harm::remedy(report.findings.first()?)
}

fn records(report: &Report, fates: &Fates, allowed: &Allowances) -> Vec<String> {
    let harm =
        report.findings.iter().filter_map(|one| one.harm.as_ref()).fold(Harm::default(), Harm::and);
    let fates = &Fates { lost: fates.lost.saturating_sub(harm.called_otherwise()), ..*fates };
    let Fates { acknowledged, present, lost, removed, undetermined, duplicated, .. } = *fates;
    if acknowledged == 0 {
        return vec!["No record was acknowledged.".into()];
    }
    let violates = |name: &str| {
        report.anomalies.get(name).is_some_and(|one| one.judgement == Judgement::Violation)
    };
    let all = words::counted(acknowledged, "acknowledged record", "acknowledged records");
    let some = |n: u64, one: &str, many: &str| {
        format!("{} of {all} {}", words::count(n), if n == 1 { one } else { many })
    };
    let mut said = Vec::new();
    if lost > 0 {
        let clause = allowed.lost.clause(lost, OF_LOSS.into_iter().any(violates));
        said.push(format!("{}{clause}.", some(lost, "was lost", "were lost")));
        said.extend(already_read(fates).filter(|_| harm.called_otherwise() == 0));
    }
    if duplicated > 0 {
        let clause = allowed.duplicated.clause(duplicated, violates(names::DUPLICATE));
        let twice =
            some(duplicated, "is in the log more than once", "are in the log more than once");
        said.push(format!("{twice}{clause}."));
    }
    // Two outputs of one input are two records, which a ledger does not count as a duplicate.
    let is_intact = said.is_empty() && harm.called_otherwise() + harm.inputs_processed_twice == 0;
    said.extend(harm.sentences());
    if harm.deleted_keys_returned > 0 {
        said.push("Consumers receive the deleted values again. The missing tombstones count as lost records.".into());
    }
    if harm.records_hidden > 0 {
        said.push("Records treated as aborted count as lost, because consumers skip them.".into());
    }
    let copies = copies_beyond_ledger(report).filter(|_| duplicated == 0);
    said.extend(is_intact.then(|| intact(report, fates, copies.is_some())).flatten());
    said.extend(copies);
    if removed > 0 {
        let removed = words::counted(removed, "record was", "records were");
        said.push(format!(
            "{removed} legitimately removed by retention, compaction or a deletion."
        ));
    }
    if undetermined > 0 {
        let open = words::counted(undetermined, "record was", "records were");
        said.push(format!("Perjury could not determine whether {open} kept or lost."));
    }
    if present > 0 && lost + duplicated == 0 && report.coverage.final_read == names::READ_ABSENT {
        said.push(
            "The topic was not read back at the end, so a record counts as present if its last read found it.".into(),
        );
    }
    said
}

/// The duplicates that the result of their promise has. A ledger counts only acknowledged records that its last read found twice.
fn copies_beyond_ledger(report: &Report) -> Option<String> {
    let cases = match &report.promises[Promise::NoDuplicates] {
        PromiseResult::NotPromised { allowed, .. } => {
            allowed.cases.get(names::DUPLICATE).copied()?
        }
        _ => report.anomalies.get(names::DUPLICATE)?.violations,
    };
    let records = words::counted(cases, "record was", "records were");
    (cases > 0).then(|| {
        format!("{records} seen at several offsets. The ledger counts only acknowledged records whose copies were read back.")
    })
}

/// What can be said for a ledger without damage. Violations may show damage to the records that it leaves undetermined.
fn intact(report: &Report, fates: &Fates, has_copies: bool) -> Option<String> {
    let all = words::counted(fates.acknowledged, "acknowledged record", "acknowledged records");
    let may_be_lost = report.violations().any(|(name, _)| OF_LOSS.contains(&name));
    Some(match (fates.undetermined, fates.acknowledged, has_copies) {
        (0, 1, false) => "The one acknowledged record was neither lost nor duplicated.".into(),
        (0, 1, true) => "The one acknowledged record was not lost.".into(),
        (0, _, false) => format!("None of the {all} was lost or duplicated."),
        (0, _, true) => format!("None of the {all} was lost."),
        _ if may_be_lost => return None,
        (.., false) => format!("No loss or duplicate was found among {all}."),
        (.., true) => format!("No loss was found among {all}."),
    })
}

/// That consumers had received lost records, if they had.
fn already_read(fates: &Fates) -> Option<String> {
    let which = match (fates.lost_after_read, fates.lost) {
        (0, _) => return None,
        (1, 1) => "it".to_owned(),
        (read, lost) if read == lost => "all of them".to_owned(),
        (read, _) => format!("{} of them", words::count(read)),
    };
    Some(format!(
        "Consumers had already received {which}, so downstream systems hold data that the log no longer returns."
    ))
}

/// The longest outage of any topic-partition, and the fault that it overlaps.
pub(crate) fn outage(ctx: &Context<'_>) -> Option<String> {
    const NS_PER_MS: i64 = 1_000_000;
    let worst = ctx.outages().worst().filter(|outage| outage.ns >= NS_PER_MS)?;
    // In whole milliseconds, as the report's figures have it.
    let (key, long) = (ctx.key(worst.key()), words::duration(worst.ns - worst.ns % NS_PER_MS));
    let overlapping = ctx
        .cluster
        .faults
        .timeline()
        .iter()
        .filter(|fault| ctx.outages().during(fault) == Some(worst));
    Some(
        match overlapping.min_by_key(|fault| fault.start.map(|start| start.abs_diff(worst.began())))
        {
            Some(fault) => format!(
                "Writes to {key} were unavailable for up to {long}, when {}.",
                // The partition that a fault was aimed at would only distract from the one that was unavailable.
                match fault.key.as_ref().filter(|aimed_at| **aimed_at != key) {
                    Some(other) => fault.phrase().replace(&format!(" while leading {other}"), ""),
                    None => fault.phrase(),
                }
            ),
            None => {
                format!("The longest wait for an acknowledged write to {key} was {long}.")
            }
        },
    )
}
