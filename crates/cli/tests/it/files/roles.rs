//! What the user says of a file settles what the file leaves open.

use super::Desk;
use crate::support::stderr;

#[test]
fn an_application_skipped_a_record_only_if_it_logs_all() {
    let desk = Desk::of_corpus("unknown/gap-in-the-log-of-an-application");
    for said in ["--role app.log=alone", "--role group", "--sub-via assign", "--assume all-polls"] {
        let report = desk.report(&format!("all.log {said}"));
        assert_eq!(report["anomalies"]["skipped-record"]["violations"], 1, "{said}");
        assert_eq!(report["ledger"]["lost"], 0, "{said}");
    }
    assert_eq!(desk.result("all.log --role app.log=partial"), "valid");
    desk.put(
        "other.log",
        "Setting newly assigned partitions\nConsumerRecord(topic='bills', partition=0, offset=1)\n",
    );
    assert_eq!(desk.result("all.log other.log --role group"), "valid");
    assert_eq!(
        desk.result("all.log other.log --role group --role other.log=group:audit"),
        "skipped-record"
    );
    desk.refuses("all.log other.log --sub-via assign", "other.log: --sub-via assign");
    assert!(desk.run("convert all.log all.jsonl").status.success());
    desk.refuses("all.jsonl --sub-via assign", "says otherwise");
}

#[test]
fn where_consumers_begin_makes_no_gap_of_an_application_a_loss() {
    let desk = Desk::of_corpus("unknown/application-logs-only-some-records");
    assert_eq!(desk.result("all.log --config auto.offset.reset=earliest"), "?not-read-in-between");
}

#[test]
fn each_reader_has_its_isolation_level() {
    let desk = Desk::of_corpus("unknown/aborted-record-in-a-dump-was-read");
    assert_eq!(desk.result("all.log --config isolation.level=read_committed"), "G1a");
    assert_eq!(desk.result("all.log --role kcat.log=read_committed"), "G1a");
    assert_eq!(
        desk.result("all.log --role read_committed --role kcat.log=read_uncommitted"),
        "valid"
    );
}

#[test]
fn a_committed_read_of_an_open_transaction_needs_a_later_dump() {
    let desk = Desk::of_corpus("valid/transactions-in-a-dump");
    desk.put("console.log", "Partition:0\tOffset:6\td\n");
    assert_eq!(desk.result("all.log console.log --role read_committed"), "?dump-incomplete");
    assert_eq!(desk.result("all.log console.log --role read_uncommitted"), "valid");
}

#[test]
fn the_dump_of_a_leader_has_no_stale_end() {
    let desk = Desk::of_corpus("unknown/dump-of-a-former-leader-alone");
    let report = desk.report("all.log --role dump.log=topic");
    assert_eq!(report["anomalies"]["inconsistent-offsets"]["violations"], 1);
}

#[test]
fn an_application_may_log_its_acknowledgements() {
    let desk = Desk::with(&[
        ("acks.csv", "topic,partition,offset\nt,0,0\nt,0,1\nt,0,2\n"),
        ("kcat.txt", "t 0 0 a\nt 0 2 c\n"),
    ]);
    assert_eq!(
        desk.result("acks.csv kcat.txt --role acks.csv=producer --pattern '%t %p %o %s'"),
        "lost-write"
    );
}

#[test]
fn two_share_consumers_count_together_only_in_one_group() {
    let desk = Desk::of_corpus("redelivery-after-acknowledgement/accepted-and-delivered-again");
    let second = "{\"timestamp\":1790000000110";
    desk.put(
        "all.log",
        &desk.text("all.log").replacen(second, &format!("==> b.log <==\n{second}"), 1),
    );
    assert_eq!(desk.result("all.log"), "?roles-not-stated");
    assert_eq!(desk.result("all.log --role group"), "redelivery-after-acknowledgement");
    assert_eq!(desk.result("all.log --role group --role b.log=group:b"), "valid");
}

#[test]
fn what_was_said_stays_with_a_stored_run_and_its_redacted_evidence() {
    let desk = Desk::of_corpus("unknown/gap-in-the-log-of-an-application");
    desk.put("sent.txt", "a\nb\nc\nd\n");
    for (line, found) in
        [("all.log --role alone", "skipped-record"), ("--sent sent.txt all.log", "missing-record")]
    {
        let files = desk.report(&format!("{line} --keep kept"))["files"].clone();
        assert_eq!(desk.result("store/latest"), found);
        assert!(files.is_array() && desk.report("store/latest")["files"] == files);
        let made =
            desk.run(&format!("evidence store/latest --redact values,keys --out {found}.zip"));
        assert!(made.status.success(), "{}", stderr(&made));
        let redacted = desk.report(&format!("{found}.zip"));
        assert!(
            redacted["worst_first"][0] == found && !redacted.to_string().contains("bills"),
            "{redacted}"
        );
    }
}
