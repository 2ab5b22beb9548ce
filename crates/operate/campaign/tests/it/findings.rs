//! Every bug is one finding, which is led by the anomaly whose promise the bug breaks, and has a diagram of the damage.

use crate::recorded::{RECORDED, Recorded};
use perjury_checker::finding::diagram::Mark;
use perjury_checker::{Judgement, Report};
use perjury_history::HistoryBuilder;
use perjury_history::witness::Testimony;
use perjury_report::party::Party;
use perjury_run::CheckConfig;
use perjury_testbed::Bug;
use std::collections::BTreeSet;

/// The anomalies that may lead. A failover shows as reused offsets if consumers had received all that it lost.
fn leading(bug: Bug) -> &'static [&'static str] {
    match bug {
        Bug::AckBeforeReplication
        | Bug::DivergentLogs
        | Bug::ExposeUncommitted
        | Bug::ForgetUnsynced
        | Bug::IsrJoinsBehind
        | Bug::OffsetReuse
        | Bug::SkipFsync
        | Bug::TruncateBeforeFetch
        | Bug::UncleanFailover => &["lost-write", "inconsistent-offsets"],
        Bug::BatchCut | Bug::SequenceGap | Bug::SequenceWrap => &["lost-write"],
        Bug::DuplicateOnRetry | Bug::SequenceTableLost | Bug::EarlyRetryDuplicated => {
            &["duplicate"]
        }
        Bug::StaleLeader | Bug::ListOffsetsRegression => &["offset-regression"],
        Bug::AbortedVisible => &["G1a"],
        Bug::LsoTooFar => &["early-read"],
        Bug::EarlyStableOffset => &["early-read", "G1a"],
        Bug::TornEndTxn => &["torn-transaction"],
        Bug::UnorderedEndTxn => &["torn-transaction", "G1a"],
        Bug::HangingTransaction | Bug::StaleTransactionState | Bug::SuccessorSkipsMarkers => {
            &["hanging-transaction"]
        }
        Bug::FencingIgnored => &["zombie-write"],
        Bug::OffsetsOutsideTxn => &["exactly-once-violation"],
        Bug::CommitLost | Bug::CommitRegression | Bug::LoadStopsAtWatermark => {
            &["commit-regression"]
        }
        Bug::StaleGroupState => &["commit-regression", "zombie-commit"],
        Bug::DoubleAssignment => &["double-ownership", "zombie-commit"],
        Bug::ZombieCommit => &["zombie-commit"],
        Bug::SkipAfterRebalance | Bug::CommitAhead => &["skipped-past-commit"],
        Bug::IndexMixup | Bug::SkipOnWakeup => &["poll-skip", "int-poll-skip"],
        Bug::EmptyAnswerKept => &["starved-partition"],
        Bug::CorruptRecord => &["corrupt-record"],
        Bug::CompactionKeepsWrong => &["lost-last-value"],
        Bug::BeginningLost | Bug::RecoverySkipped => &["lost-head"],
        Bug::LogStartTooLow => &["deleted-record-read"],
        Bug::LateOffsetForTime => &["wrong-offset-for-time"],
        Bug::RequestsOvertake => &["int-nonmonotonic-send", "nonmonotonic-send"],
    }
}

#[test]
fn every_bug_is_one_finding_about_the_promise_that_it_breaks() {
    for bug in Bug::ALL {
        let findings = &Recorded::named(bug.name()).report.findings;
        let broken = findings.iter().filter(|finding| finding.judgement == Judgement::Violation);
        let led_by: Vec<&str> = broken.map(|finding| finding.anomaly.as_str()).collect();
        assert!(matches!(led_by[..], [one] if leading(bug).contains(&one)), "{bug}: {led_by:?}");
        let events = findings[0].diagram.as_ref().map_or(&[][..], |diagram| &diagram.events);
        assert!(events.len() > 1, "{bug}: {events:?}");
        assert!(events.iter().any(|event| event.mark == Mark::Damage), "{bug}: {events:?}");
    }
}

#[test]
fn two_bugs_are_two_findings() {
    let pairs = Vec::from_iter(RECORDED.iter().filter(|run| run.name.starts_with("pair-")));
    assert!(!pairs.is_empty());
    for Recorded { name, history, report, .. } in pairs {
        let bugs: [Bug; 2] =
            serde_json::from_value(history.header.cluster["bugs"].clone()).unwrap();
        let found = report.findings.iter().map(|finding| finding.signature.as_str());
        assert_eq!(BTreeSet::from_iter(found), bugs.map(|bug| bug.causes()[0]).into(), "{name}");
    }
}

/// A run of a bug that looks like another, with the requests and segments that tell them apart.
fn lookalike(cause: &str) -> Recorded {
    let file = format!("{}/tests/lookalikes/{cause}.jsonl.zst", env!("CARGO_MANIFEST_DIR"));
    Recorded::open(file.as_ref()).expect("a stored history")
}

fn signatures(report: &Report) -> Vec<&str> {
    report.findings.iter().map(|finding| finding.signature.as_str()).collect()
}

#[test]
fn an_absence_explains_no_deleted_value_that_every_replica_has() {
    let Recorded { history, report, .. } = &lookalike("compaction-kept-older");
    let is_suspected = |row| matches!(Testimony::at(history, row), Some(Testimony::Trace(one)) if one.case.finding == "replica-missed-tombstone");
    assert!(
        (0..history.len()).any(is_suspected),
        "the broker that was away did not lead in the end"
    );
    assert_eq!(signatures(report), ["compaction-kept-older"]);
}

#[test]
fn a_leader_with_a_divergent_log_is_not_taken_for_one_that_skips_records_or_lags() {
    let Recorded { report, .. } = &lookalike("divergent-log-kept");
    for anomaly in ["int-poll-skip", "offset-regression"] {
        assert!(report.violations().any(|(name, _)| name == anomaly), "{anomaly}");
    }
    let causes = report.findings.iter().filter_map(|finding| finding.cause.as_deref());
    assert_eq!(Vec::from_iter(causes), ["divergent-log-kept"]);
}

#[test]
fn a_tombstone_that_a_divergent_leader_never_had_is_not_put_down_to_compaction() {
    let Recorded { report, .. } = &lookalike("divergent-log-compacted");
    assert!(report.violations().any(|(name, _)| name == "lost-last-value"));
    assert_eq!(signatures(report), ["divergent-log-kept"]);
}

#[test]
fn records_that_a_consumer_drops_after_a_missed_marker_prove_no_kind_of_fetch() {
    let Recorded { report, .. } = &lookalike("fetch-begins-too-late");
    assert!(report.violations().any(|(name, _)| name == "int-poll-skip"));
    assert!(!signatures(report).contains(&"waiting-fetch-skips"), "{:?}", signatures(report));
}

#[test]
fn an_acknowledgement_with_an_older_offset_proves_no_reordering() {
    let Recorded { report, .. } = &lookalike("taken-for-retry");
    assert!(report.violations().any(|(name, _)| name == "int-nonmonotonic-send"));
    let causes = report.findings.iter().filter_map(|finding| finding.cause.as_deref());
    assert_eq!(Vec::from_iter(causes), ["taken-for-retry"]);
}

#[test]
fn a_batch_that_was_taken_for_a_retry_explains_its_invalid_response() {
    let Recorded { report, .. } = &lookalike("taken-for-retry-captured");
    assert!(report.violations().any(|(name, _)| name == "invalid-response"));
    assert_eq!(signatures(report), ["taken-for-retry"]);
}

#[test]
fn a_batch_that_is_longer_than_the_one_that_it_was_taken_for_is_one_finding() {
    let Recorded { report, .. } = &lookalike("longer-batch-taken-for-retry");
    assert_eq!(signatures(report), ["taken-for-retry"]);
}

#[test]
fn a_skip_of_records_that_others_had_read_explains_the_skips_of_transactions() {
    let Recorded { report, .. } = &lookalike("late-fetches-of-transactions");
    assert!(report.violations().any(|(name, _)| name == "exactly-once-violation"));
    assert_eq!(signatures(report), ["fetch-begins-too-late"]);
}

#[test]
fn an_older_commit_explains_a_start_after_an_empty_offset_or_beyond_an_unknown_commit() {
    for name in ["older-commit-at-an-empty-offset", "older-commit-beyond-an-unknown-one"] {
        let Recorded { report, .. } = &lookalike(name);
        assert_eq!(
            signatures(report),
            ["batch-written-in-part", "older-commit-answered"],
            "{name}"
        );
    }
}

#[test]
fn records_that_were_fetched_before_a_power_loss_prove_no_skipping_fetch() {
    let Recorded { report, .. } = &lookalike("fetched-before-power-loss");
    assert!(report.violations().any(|(name, _)| name == "int-poll-skip"));
    let causes = report.findings.iter().filter_map(|finding| finding.cause.as_deref());
    assert_eq!(Vec::from_iter(causes), ["not-on-disk"]);
}

#[test]
fn a_coordinator_that_leads_again_is_not_said_to_ignore_fencing() {
    assert_eq!(
        signatures(&lookalike("returning-coordinator").report),
        ["zombie-write", "hanging-transaction"]
    );
}

#[test]
fn a_former_leader_excuses_only_the_deletions_that_can_have_had_one() {
    let Recorded { report, .. } = &lookalike("beginning-kept");
    // Faults were near all six answers. Before four of them, none had hit the partition's leader, or all of its replicas.
    let report_json = serde_json::to_value(report).unwrap();
    let cases = &report_json["anomalies"]["deleted-record-read"];
    assert_eq!((&cases["violations"], &cases["count"]), (&4.into(), &6.into()));
    assert_eq!(signatures(report), ["beginning-kept"]);
}

#[test]
fn a_broker_that_refuses_a_retry_answers_for_the_copies_of_its_client() {
    let Recorded { history, report, .. } = &lookalike("retry-refused");
    // Without the requests, as in redacted evidence, the diagram still has the refusal.
    let mut bare = HistoryBuilder::new(history.marked_header().into_owned());
    let is_trace = |row| matches!(Testimony::at(history, row), Some(Testimony::Trace(_)));
    history
        .events()
        .enumerate()
        .filter(|(row, _)| !is_trace(*row))
        .for_each(|(_, one)| bare.push(&one));
    let drawn = CheckConfig::default().check(&bare.finish()).findings.remove(0).diagram.unwrap();
    assert!(drawn.events.iter().any(|event| event.label == "has a retry refused"));
    assert_eq!(signatures(report), ["retry-refused"]);
    assert_eq!(report.findings[0].at_fault.as_ref().unwrap().party, Some(Party::Broker));
}

#[test]
fn a_ticket_asks_for_a_fix_only_if_the_party_is_proved() {
    let ticket = |name| {
        perjury_render::Export::unfiltered(&Recorded::named(name).report, &Default::default())
            .markdown()
    };
    let (proved, probable) = (ticket("ack-before-replication"), ticket("sequence-table-lost"));
    assert!(proved.contains("**Remedy:** The broker needs a fix."), "{proved}");
    assert!(probable.contains("**At fault:** probably the broker."), "{probable}");
    assert!(!probable.contains("needs a fix") && !probable.contains("RUN"), "{probable}");
}
