//! What an audit of Apache Kafka adds once every workload has had a turn.

use super::*;
use crate::audit::settings::VARIABLES;
use perjury_worker::options::On;

const KAFKA: &str = "cluster = 'kafka'";

fn is_later_fault(action: Action) -> bool {
    later::faults().any(|one| one == action)
}

fn is_plain(turn: &Turn) -> bool {
    let is_later = |name: &String| {
        VARIABLES
            .iter()
            .any(|one| one.name == *name && one.draw.is_later && one.draw.on == On::Kafka)
    };
    !turn.drawn.keys().any(is_later)
        && turn.strikes.iter().all(|(_, strike)| !is_later_fault(strike.action))
}

#[test]
fn first_turns_and_other_clusters_get_none_of_it() {
    for seed in 0..5 {
        let (audit, plans) = clean(30, KAFKA, seed);
        assert!(audit.turns[..9].iter().all(is_plain), "seed {seed}");
        assert!(audit.turns.iter().any(|turn| turn.is_tiered), "seed {seed}");
        assert!(
            plans.iter().any(|plan| plan.worker.options.producer_epoch.is_some()),
            "seed {seed}"
        );
        assert!(plans.iter().any(|plan| plan.worker.options.first_offset.is_some()), "seed {seed}");
        let first_later = audit.turns.iter().find(|turn| !is_plain(turn)).unwrap();
        assert_eq!(first_later.after, 0, "seed {seed}");
        for plan in plans {
            assert_eq!(plan.validate(), Ok(()), "seed {seed}");
            let later = plan.worker.schedule.iter().filter(|one| is_later_fault(one.f));
            assert!(later.clone().all(|one| plan.cluster.has_storage_for(one.f)), "seed {seed}");
            let has_limit = plan.cluster.settings.expose().contains_key("message.max.bytes");
            assert_eq!(has_limit, plan.worker.topic.configs.contains_key("max.message.bytes"));
        }
        let (embedded, _) = clean(30, "", seed);
        assert!(embedded.turns.iter().all(is_plain), "seed {seed}");
        assert!(embedded.turns.iter().all(|turn| !turn.drawn.contains_key("mixed_protocols")));
        assert!(scorecard(embedded).rows.iter().all(|row| row.promise != Promise::TieredStorage));
    }
}

#[test]
fn later_rounds_of_groups_and_transactions_end_with_a_move_of_the_coordinators() {
    let moves = |plan: &RunPlan| plan.round.as_ref().unwrap().moves_coordinators;
    let plans = |given: &str| clean(30, given, 1).1;
    let of_kafka = plans(KAFKA);
    assert!(!of_kafka[..9].iter().any(moves));
    for (workload, is_moved) in
        [(Workload::Group, true), (Workload::Txn, true), (Workload::Queue, false)]
    {
        let last = of_kafka.iter().rfind(|plan| plan.worker.workload == workload).unwrap();
        assert_eq!(moves(last), is_moved, "{workload:?}");
    }
    assert!(!plans(&format!("{KAFKA}\nnodes = 1")).iter().any(moves));
    assert!(!plans("").iter().any(moves));
}

/// Recorded on Kafka 4.2.0, whose brokers were so short of processors that the partition had five leaders in 30 s.
#[test]
fn a_log_whose_leaders_keep_changing_is_not_called_unreadable() {
    let mut rows = recording("unexplained/leaders-keep-changing");
    assert!(breaches_in(&rows).is_empty());
    // Without the rows of the elections, the same wait convicts.
    for row in rows.iter_mut().filter(|row| row["f"] == "leader" || row["f"] == "replica") {
        row["value"]["topic"] = "another".into();
    }
    assert_eq!(breaches_in(&rows)[0].anomaly, "unreadable-log");
}

#[test]
fn tiered_storage_is_kept_only_after_a_remote_read_and_an_outage_of_the_store() {
    let standing_after = |show: fn(Workload, &mut Outcome)| {
        let (audit, _) = played(&format!("{KAFKA}\ntiered_storage = true"), 1, &survey(), show);
        standing(&scorecard(audit), Promise::TieredStorage)
    };
    let unread = standing_after(|_, outcome| {
        set(outcome, Promise::TieredStorage, &PromiseResult::held(Promise::TieredStorage, 0));
    });
    assert_eq!(unread, Standing::NotTested);
    let spared = standing_after(|_, outcome| {
        outcome.faults.retain(|kind| kind != "store-outage");
        outcome.fault_ids.clear();
    });
    assert_eq!(spared, Standing::NotTested);
    assert_eq!(standing_after(|_, _| ()), Standing::Kept);
}

#[test]
fn nothing_is_drawn_that_contradicts_these_options() {
    for given in [
        "varied_records = true",
        "workload = 'group'\nmixed_protocols = true",
        "workload = 'group'\nmember_size = 9",
        "workload = 'admin'\ndestructive_admin = true",
        "workload = 'txn'\nproducer_epoch = 9",
        "workload = 'queue'\nfirst_offset = 9",
        "tiered_storage = false",
    ] {
        let (_, plans) = clean(20, &format!("{KAFKA}\n{given}"), 1);
        assert_eq!(plans.iter().try_for_each(RunPlan::validate), Ok(()), "{given}");
    }
}

#[test]
fn files_whose_loss_has_ended_a_broker_are_not_lost_again() {
    let settings = format!(
        "{KAFKA}\nworkload = 'queue'\nnemesis = ['lose-indexes', 'kill']\ntiered_storage = true"
    );
    let rounds_with_it = |show: fn(Workload, &mut Outcome)| {
        let (_, plans) = play(begun_as(&lasting(20), &settings, 1).unwrap(), &survey(), show);
        plans
            .iter()
            .filter(|plan| plan.worker.fault_kinds().contains(&FaultType::LoseIndexes))
            .count()
    };
    assert!(rounds_with_it(|_, _| ()) > 2);
    let crashing = rounds_with_it(|_, outcome| {
        let has_lost = outcome.faults.iter().any(|kind| kind == "lose-indexes");
        outcome.broken.extend(has_lost.then(|| (Promise::StableBrokers, finding("broker-crash"))));
    });
    assert_eq!(crashing, 1);
}

#[test]
fn half_an_hour_has_large_mixed_groups_at_the_limit_of_a_batch() {
    for seed in 0..8 {
        let (audit, _) = clean(30, KAFKA, seed);
        let has_all =
            |turn: &Turn, names: &[&str]| names.iter().all(|name| turn.drawn.contains_key(*name));
        let in_cluster = |turn: &Turn, name: &str| {
            let first = turn.round.unwrap() - turn.after;
            audit.turns.iter().any(|other| other.round == Some(first) && has_all(other, &[name]))
        };
        let large =
            audit.turns.iter().filter(|turn| has_all(turn, &["member_size", "mixed_protocols"]));
        assert!(
            large.filter(|turn| in_cluster(turn, "message.max.bytes")).count() > 0,
            "seed {seed}"
        );
        let first =
            audit.turns.iter().find(|turn| has_all(turn, &[perjury_run::REMOTE_STORAGE])).unwrap();
        assert!(!has_all(first, &["log_dirs"]), "seed {seed}");
    }
}

#[test]
fn no_value_of_the_later_rounds_is_repeated_while_another_is_untried() {
    for seed in 0..8 {
        let (audit, _) = clean(30, KAFKA, seed);
        let sizes =
            Vec::from_iter(audit.turns.iter().filter_map(|turn| turn.drawn.get("member_size")));
        assert!(sizes.len() > 1, "seed {seed}");
        assert!(
            sizes.as_chunks().0.iter().all(|[first, second]| first != second),
            "seed {seed}: {sizes:?}"
        );
    }
}

/// For each run of `queue` with short reads, whether its brokers met no other fault.
fn short_reads_of_half_an_hour(seed: u64) -> Vec<bool> {
    let (_, plans) = clean(30, KAFKA, seed);
    let readers = plans.iter().filter(|plan| {
        plan.worker.workload == Workload::Queue
            && plan.worker.fault_kinds().contains(&FaultType::StoreShortRead)
    });
    let is_alone = |plan: &RunPlan| {
        let mut of_brokers = plan.worker.schedule.iter().filter(|one| !one.is_of_requests());
        plan.worker.topic.is_tiered() && of_brokers.all(|one| one.f == FaultType::StoreShortRead)
    };
    readers.map(is_alone).collect()
}

#[test]
fn short_reads_come_only_by_their_written_schedule_which_has_two_rounds_to_itself() {
    for seed in 0..8 {
        assert_eq!(short_reads_of_half_an_hour(seed), [true, true], "seed {seed}");
    }
}

#[test]
fn short_reads_are_drawn_for_a_user_who_names_them() {
    let plan = AuditPlan { written_schedules: Some(false), ..lasting(5) };
    let settings = format!("{KAFKA}\nnemesis = ['store-short-read']\ntiered_storage = true");
    let (_, plans) = play(begun_as(&plan, &settings, 1).unwrap(), &survey(), |_, _| ());
    assert!(plans.iter().any(|plan| plan.worker.fault_kinds() == [FaultType::StoreShortRead]));
}

#[test]
fn no_replay_with_java_is_suggested_for_a_run_that_needs_librdkafka() {
    let mut rows = recording("unexplained/unreadable-remote-segment");
    let at_fault = |rows: &[_]| breaches_in(rows).remove(0).at_fault.unwrap();
    assert!(at_fault(&rows).contains("--client java"));
    rows[0]["plan"]["client"]["varied_records"] = true.into();
    assert!(at_fault(&rows).ends_with("no other library supports the options of this run"));
}

/// Both were recorded on Kafka 3.6.0: KAFKA-15511 and KAFKA-15931.
#[test]
fn findings_without_a_cause_are_told_apart_by_what_their_brokers_kept_logging() {
    let of = |name| breaches_in(&recording(name)).remove(0);
    let torn = of("unexplained/unreadable-remote-segment");
    let closed = of("unexplained/closed-transaction-index");
    assert_eq!(torn.anomaly, closed.anomaly);
    let (audit, _) = played("", 1, &survey(), |_, outcome| {
        outcome.findings = vec![torn.clone(), closed.clone(), torn.clone()];
    });
    let logged = Vec::from_iter(scorecard(audit).findings.into_iter().filter_map(|one| one.logged));
    let classes = Vec::from_iter(logged.iter().filter_map(|error| error.split(' ').next()));
    assert_eq!(classes, ["CorruptIndexException", "ClosedChannelException"]);
}
