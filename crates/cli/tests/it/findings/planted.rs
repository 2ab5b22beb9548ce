//! Damage that is planted in the recording of a known bug is a new finding. `PERJURY_SEED` chooses other places, and `PERJURY_DAMAGE_ROUNDS`
//! plants each kind that often.

use super::damage::{Damage, intact, plant, polls_of};
use super::recording::{OF_KAFKA, Recording, acknowledged, items, sent};
use super::{CRATES, harm_of, signatures};
use rand::seq::IndexedRandom;
use rand::{SeedableRng, rngs::StdRng};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

#[test]
fn unrelated_damage_in_the_recording_of_a_known_bug_is_a_new_finding() {
    let seed = std::env::var("PERJURY_SEED").map_or(1, |n| n.parse().unwrap());
    let (mut rng, mut hidden, mut planted) = (StdRng::seed_from_u64(seed), Vec::new(), 0);
    let times = std::env::var("PERJURY_DAMAGE_ROUNDS").map_or(1, |n| n.parse().unwrap());
    let files = BTreeSet::from_iter(
        std::fs::read_dir(format!("{CRATES}/{OF_KAFKA}"))
            .unwrap()
            .map(|file| file.unwrap().file_name()),
    );
    for name in files.iter().filter_map(|file| file.to_str()?.strip_suffix(".jsonl.gz")) {
        let run = Recording::named(name);
        let (report, header) = (run.report(), &run.0[0]);
        let own = signatures(&report);
        let unexplained = items(&report["findings"])
            .filter(|one| one["judgement"] == "violation" && one["cause"].is_null());
        assert_eq!(Vec::from_iter(unexplained.map(|one| &one["signature"])), [""; 0], "{name}");
        let known =
            String::from_iter(own.iter().map(|one| {
                [header["cluster"]["driver"].as_str().unwrap(), " ", one, "\n"].concat()
            }));
        let check = |run: &Recording| run.command("check h.jsonl -o json --known known", &known);
        assert_ne!(check(&run).0, 1, "{name}");

        let mut kinds = vec![Damage::Loss, Damage::LateLoss, Damage::LostEnd];
        kinds.extend((header["config"]["idempotence"] == true).then_some(Damage::Duplicate));
        kinds.extend((!own.contains(&"aborted-records-served")).then_some(Damage::AbortedRead));
        // Behind a transaction that hangs, no read reaches the end.
        let is_whole = report["coverage"]["final_read"] == "completed";
        let (intact, ends) = (intact(&run), BTreeMap::from_iter(run.at_the_end()));
        let last = Vec::from_iter(
            intact.iter().filter(|(_, (key, value))| is_whole && ends[key] == *value).cloned(),
        );
        for damage in kinds.repeat(times) {
            let among =
                if matches!(damage, Damage::LostEnd) && !last.is_empty() { &last } else { &intact };
            let (mut damaged, record) = (run.clone(), among.choose(&mut rng).expect(name));
            // Outside a transaction, a send may fail although some of its records were written.
            let row = &run.0[record.0];
            let is_partial = row["f"] == "send" && acknowledged(row) != sent(row);
            if matches!(damage, Damage::AbortedRead) && is_partial {
                continue;
            }
            plant(&mut damaged, damage, record);
            let (code, text) = check(&damaged);
            let report: Value = text.parse().unwrap();
            let is_new =
                |one: &&str| !own.contains(one) && harm_of(&report, one)["published"] == false;
            if code != 1 || !signatures(&report).iter().any(is_new) {
                hidden.push(format!(
                    "{name}: {damage:?} of {record:?} gives {:?}",
                    signatures(&report)
                ));
            }
            planted += 1;
        }
    }
    assert!(hidden.is_empty() && planted > 80, "seed {seed}, of {planted}:\n{}", hidden.join("\n"));
}

/// Each of these records was sent before a power loss, and acknowledged by the next leader.
#[test]
fn a_truncation_does_not_explain_copies_that_are_all_in_the_final_read() {
    for (name, key, value) in [
        ("last-replica-lost-tail", "perjury-queue-0", 68),
        ("power-loss-of-a-former-follower", "perjury-admin-1", 495),
    ] {
        let mut run = Recording::named(name);
        let record = intact(&run).into_iter().find(|(_, one)| one.0 == key && one.1 == value);
        plant(&mut run, Damage::Duplicate, &record.expect(name));
        let report = run.report();
        let found = BTreeSet::from_iter(signatures(&report));
        assert_eq!(found, BTreeSet::from(["duplicate", "last-replica-lost-tail"]), "{name}");
    }
}

/// A request to delete the records of this partition below offset 111 got no answer, and the log starts at 0 to the end.
#[test]
fn a_deletion_excuses_a_missing_record_only_if_the_log_may_start_after_it() {
    let (run, key) = (Recording::named("power-loss-of-a-former-follower"), "perjury-admin-1");
    let fate_of_90 = |missing: Range<i64>, start: i64| {
        let (mut run, from) = (run.clone(), run.final_read());
        for row in &mut run.0[from..] {
            polls_of(row, key).for_each(|records| {
                records.retain(|one| !missing.contains(&one[0].as_i64().unwrap()));
            });
            if let Some(reported) = row.pointer_mut(&format!("/value/beginnings/{key}")) {
                *reported = json!(start);
            }
        }
        let report = run.report();
        let page = items(&report["ledger"]["partitions"]).find(|one| one["key"] == key).unwrap();
        let has_it = |range: &Value| range[0].as_i64() <= Some(90) && Some(90) <= range[1].as_i64();
        let is_its = |fate: &&str| items(&page["offsets"][fate]["ranges"]).any(has_it);
        Vec::from_iter(["present", "lost", "removed", "undetermined"].into_iter().filter(is_its))
    };
    assert_eq!(fate_of_90(0..0, 0), ["present"]);
    assert_eq!(fate_of_90(90..91, 0), ["lost"]);
    assert_eq!(fate_of_90(0..111, 111), ["removed"]);
    // The request was carried out while the final read was under way.
    assert_eq!(fate_of_90(90..111, 111), ["removed"]);
    // It was carried out, and a new leader that had not learnt of it reported the start.
    assert_eq!(fate_of_90(0..111, 0), ["removed"]);
}
