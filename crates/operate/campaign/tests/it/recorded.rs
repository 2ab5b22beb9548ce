//! The stored histories of `tests/recorded`: each shows its bug, and its ledger equals the recount.

use perjury_campaign::calibrate::{Design, ledger_differences, recount};
use perjury_checker::ledger::{Fates, Ledger};
use perjury_checker::{Report, Verdict};
use perjury_history::{History, formats};
use perjury_run::CheckConfig;
use perjury_testbed::Bug;
use regex::Regex;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;
use std::sync::LazyLock;

/// A stored history with the report that it gets today.
pub(crate) struct Recorded {
    pub(crate) name: String,
    pub(crate) history: History,
    pub(crate) report: Report,
    jsonl: String,
}

impl Recorded {
    pub(crate) fn open(path: &Path) -> Option<Recorded> {
        let name = path.file_name()?.to_str()?.strip_suffix(".jsonl.zst")?.to_owned();
        let packed = std::fs::read(path).expect("a stored history is readable");
        let mut jsonl = String::new();
        let mut decoder = ruzstd::decoding::StreamingDecoder::new(packed.as_slice()).expect("zstd");
        decoder.read_to_string(&mut jsonl).expect("a stored history is text");
        let history = formats::read_any(jsonl.as_bytes(), &name, None).expect("a history");
        let report = CheckConfig::default().check(&history);
        Some(Recorded { name, history, report, jsonl })
    }

    pub(crate) fn named(name: &str) -> &'static Recorded {
        let found = RECORDED.iter().find(|run| run.name == name);
        found.unwrap_or_else(|| panic!("add {name} to tests/recorded/runs.txt, and record it"))
    }

    fn ledger(&self) -> &Ledger {
        self.report.ledger.as_ref().unwrap_or_else(|| panic!("{} has no ledger", self.name))
    }
}

pub(crate) static RECORDED: LazyLock<Vec<Recorded>> = LazyLock::new(|| {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/recorded");
    let entries = std::fs::read_dir(folder).expect("the stored histories are readable");
    let paths: BTreeSet<_> = entries.flatten().map(|entry| entry.path()).collect();
    paths.iter().filter_map(|path| Recorded::open(path)).collect()
});

#[test]
fn every_bug_has_a_history_that_shows_it_and_its_cause() {
    for bug in Bug::ALL {
        let Recorded { history, report, .. } = Recorded::named(bug.name());
        assert_eq!(history.header.cluster["bugs"], json!([bug]));
        assert_eq!(report.verdict, Verdict::Invalid, "{bug}");
        let shown: Vec<&str> = report.violations().map(|(name, _)| name).collect();
        assert!(bug.anomalies().iter().any(|name| shown.contains(name)), "{bug}: {shown:?}");
        let causes: Vec<&str> = report.findings.iter().filter_map(|f| f.cause.as_deref()).collect();
        if bug.is_narrow() {
            assert!(causes.iter().all(|name| bug.causes().contains(name)), "{bug}: {causes:?}");
        } else {
            assert!(causes.contains(&bug.causes()[0]), "{bug}: {causes:?}");
        }
    }
}

#[test]
fn a_correct_cluster_is_valid_under_every_workload_and_loses_only_what_its_settings_allow() {
    let fates = |name: &str| -> Fates {
        let run = Recorded::named(name);
        assert_eq!(run.history.header.cluster["bugs"], json!([]), "{name}");
        assert_eq!(run.report.verdict, Verdict::Valid, "{name}: {}", run.report.headline);
        run.ledger().fates
    };
    for workload in Design::workloads() {
        let all = fates(&format!("correct-{workload}"));
        assert!(all.present > 0 && all.lost == 0 && all.duplicated == 0, "{workload}: {all:?}");
        assert_eq!(all.removed > 0, ["admin", "compacted"].contains(&workload), "{workload}");
    }
    assert!(fates("legal-acks0").lost > 0 && fates("legal-acks1").lost > 0);
    assert!(fates("legal-duplicates").duplicated > 0);
    let expired = fates("legal-retention");
    assert!(expired.removed > 0 && expired.lost == 0, "{expired:?}");
}

#[test]
fn the_ledger_of_every_history_equals_the_recount() {
    let mut wrong = Vec::new();
    let mut seen = BTreeSet::<&str>::new();
    for run in &*RECORDED {
        let recounted = recount(&run.jsonl);
        seen.extend(recounted.iter().flat_map(|record| record.fate));
        let differences = ledger_differences(&recounted, &json!(run.ledger()));
        wrong.extend(differences.iter().map(|difference| format!("{}: {difference}", run.name)));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    let all = ["duplicated", "lost", "lost_after_read", "present", "removed", "undetermined"];
    assert_eq!(seen, all.into(), "the histories exercise every count");
}

#[test]
fn the_ledger_lists_the_offsets_at_which_the_recount_finds_each_fate() {
    for run in &*RECORDED {
        let recounted = recount(&run.jsonl);
        for partition in &run.ledger().partitions {
            let offsets = &partition.offsets;
            for (fate, listed) in [
                ("lost", &offsets.lost),
                ("removed", &offsets.removed),
                ("undetermined", &offsets.undetermined),
            ] {
                let own = recounted.iter().filter(|record| record.partition == partition.key);
                let own = own.filter(|record| record.fate.contains(&fate));
                let ours: BTreeSet<i64> = own.filter_map(|record| record.offset).collect();
                let stated: Vec<i64> = listed.ranges.iter().flat_map(|[a, b]| *a..=*b).collect();
                let shown = if listed.more > 0 { stated.len() } else { ours.len() };
                let ours: Vec<i64> = ours.into_iter().take(shown).collect();
                assert_eq!(stated, ours, "{}: {fate} on {}", run.name, partition.key);
            }
        }
    }
}

#[test]
fn a_record_that_a_final_read_passed_before_it_stalled_is_lost() {
    let run = Recorded::named("correct-txn");
    let records = recount(&run.jsonl);
    let last = records.iter().max_by_key(|record| record.offset).unwrap();
    let (key, offset) = (last.partition.as_str(), last.offset.unwrap());
    for (reached, lost) in [(offset + 1, 1), (offset, 0)] {
        let stalled = run.jsonl.lines().map(|line| {
            let mut row: Value = serde_json::from_str(line).unwrap();
            if row["f"] == "final-reads" && row["value"]["phase"] == "end" {
                row["value"]["completed"] = false.into();
                row["value"]["reached"][key] = reached.into();
            }
            let steps = row.get_mut("value").and_then(Value::as_array_mut).into_iter().flatten();
            for polled in steps.filter_map(|step| step.get_mut(1)?.get_mut(key)?.as_array_mut()) {
                polled.retain(|record| record[0] != offset);
            }
            format!("{row}\n")
        });
        let jsonl: String = stalled.collect();
        let history = formats::read_any(jsonl.as_bytes(), "stalled", None).unwrap();
        let ledger = CheckConfig::default().check(&history).ledger.unwrap();
        assert_eq!((ledger.fates.lost, ledger.fates.undetermined), (lost, 1 - lost));
        assert_eq!(ledger_differences(&recount(&jsonl), &json!(ledger)), [""; 0]);
    }
}

#[test]
fn a_wrong_ledger_differs_from_the_recount() {
    let run = Recorded::named("forget-unsynced");
    let (recounted, fates) = (recount(&run.jsonl), run.ledger().fates);
    let differences = |change: &dyn Fn(&mut Ledger)| {
        let mut ledger = run.ledger().clone();
        change(&mut ledger);
        ledger_differences(&recounted, &json!(ledger))
    };
    // Records that a consumer had received are not counted as lost.
    let unread = fates.lost - fates.lost_after_read;
    assert_eq!(
        differences(&|ledger| ledger.fates.lost = unread),
        [format!("lost on all partitions: {unread} in the ledger, {} in the recount", fates.lost)]
    );
    assert_eq!(differences(&|ledger| ledger.partitions[0].fates.removed += 1).len(), 1);
    assert!(!differences(&|ledger| ledger.partitions.truncate(1)).is_empty());
    assert!(!differences(&|ledger| ledger.partitions[0].key = "other-0".into()).is_empty());
    assert!(!ledger_differences(&recounted, &json!(null)).is_empty());
}

#[test]
fn a_history_names_only_the_recorders_scratch_folder_and_loopback() {
    let path = Regex::new(r#"["' =(]/[\w.-]+/[\w./-]*"#).unwrap();
    let address = Regex::new(r"([\w-]+(?:\.[\w-]+)*):\d{5}\b").unwrap();
    for run in &*RECORDED {
        let paths = path.find_iter(&run.jsonl).map(|found| found.as_str());
        let paths = paths.filter(|path| !path.starts_with("\"/tmp/perjury-record-"));
        assert_eq!(paths.collect::<Vec<_>>(), [""; 0], "{}", run.name);
        let hosts = address.captures_iter(&run.jsonl).map(|found| found[1].to_owned());
        assert_eq!(hosts.collect::<BTreeSet<_>>(), ["127.0.0.1".to_owned()].into(), "{}", run.name);
    }
}

#[test]
fn the_specification_explains_every_valid_run() {
    let valid = RECORDED.iter().filter(|run| run.report.verdict == Verdict::Valid);
    let mut explained = 0;
    for Recorded { name, history, .. } in valid {
        let decisions = perjury_checker::decisions(history, &perjury_checker::Options::default());
        // Topics that were recreated are left out.
        assert!(!decisions.is_empty(), "{name}");
        for (key, decision) in decisions {
            assert!(
                matches!(decision, perjury_checker::Decision::Legal(_)),
                "{name}, {key}: {decision:?}"
            );
            explained += 1;
        }
    }
    assert!(explained > 30, "{explained}");
}

#[test]
fn the_recount_loses_a_tombstone_only_if_the_value_that_it_deletes_is_still_read() {
    let fate_of_tombstone = |read: serde_json::Value| {
        let send = |offset: i64| json!({"process": 0, "type": "ok", "f": "send", "value": [["send", "t-0", [offset, offset]]], "record_key": "k", "tombstone": offset == 1});
        let rows = [
            json!({"f": "settings", "value": {"topic": "t", "values": {"cleanup.policy": {"value": "compact"}}}}),
            send(0),
            send(1),
            json!({"f": "final-reads", "value": {"phase": "begin"}}),
            json!({"process": 1, "type": "invoke", "f": "poll"}),
            json!({"process": 1, "type": "ok", "f": "poll", "value": [["poll", {"t-0": read}]]}),
            json!({"f": "final-reads", "value": {"phase": "end", "targets": {"t-0": 2}, "reached": {"t-0": 2}}}),
        ];
        recount(&rows.map(|row| row.to_string()).join("\n"))[1].fate
    };
    assert_eq!(fate_of_tombstone(json!([])), ["removed"]);
    assert_eq!(fate_of_tombstone(json!([[0, 0]])), ["lost"]);
}
