//! The search, on the plan and the report of a run from an audit of Apache Kafka. A rule stands in for the cluster.

use super::*;
use perjury_run::{Clusters, command_line};
use perjury_worker::plan::FaultType;
use rand::{RngExt, SeedableRng};

fn recorded() -> (RunPlan, Report) {
    let packed = include_bytes!("../../tests/late-end-of-transaction.json.gz");
    serde_json::from_reader(std::io::BufReader::new(flate2::read::GzDecoder::new(&packed[..])))
        .unwrap()
}

/// The search when it is over, and the plan that it ends on. `shows` says whether a run has the finding.
fn search(
    (plan, report): &(RunPlan, Report),
    run_ms: u64,
    mut shows: impl FnMut(&RunPlan) -> bool,
) -> (Shrink, Option<RunPlan>) {
    let mut shrink = ShrinkPlan::default().of("a/b".into(), plan, report).unwrap();
    let (mut next, mut plans) = (shrink.next_trial(std::slice::from_ref(plan)), Vec::new());
    while let Some(Resolved { plan: tried, .. }) = next {
        assert!(tried.accesses().is_subset(&plan.accesses()));
        let trial = shrink.trials.last_mut().unwrap();
        (trial.showed, trial.took_ms) = (Some(shows(&tried)), run_ms);
        plans.push(tried);
        next = shrink.next_trial(&plans);
    }
    assert!(plans.len() as u64 * run_ms <= TIME_LIMIT_MS);
    let best = shrink.kept.last().map(|at| plans[*at].clone());
    (shrink, best)
}

fn late_ends(plan: &RunPlan) -> usize {
    plan.worker
        .schedule
        .iter()
        .filter(|one| one.f == FaultType::LateRequest && one.with["api"] == "EndTxn")
        .count()
}

#[test]
fn only_what_a_finding_needs_is_left_in_its_command() {
    let needs = |plan: &RunPlan| {
        late_ends(plan) > 0
            && plan.worker.concurrency > 3
            && plan.cluster.settings.expose().contains_key("log.cleaner.backoff.ms")
    };
    let (shrink, best) = search(&recorded(), 2_000, needs);
    let command = command_line(&best.unwrap(), &Clusters::default()).unwrap();
    assert!(command.starts_with("perjury run --cluster kafka --nodes 1 --cluster-set log.cleaner.backoff.ms=300 --workload "), "{command}");
    assert!(
        command.matches("--schedule").count() == 1
            && command.contains("--concurrency 4 --partitions 1 --name"),
        "{command}"
    );
    assert_eq!(shrink.count(), (5, 5));
}

#[test]
fn faults_that_no_proof_names_are_found_among_all() {
    let mut run = recorded();
    run.1.findings[0].chain.clear();
    let needed = [FaultType::Pause, FaultType::DropRequest];
    let (_, best) = search(&run, 2_000, |plan| {
        needed.iter().all(|kind| plan.worker.schedule.iter().any(|one| one.f == *kind))
    });
    assert_eq!(best.unwrap().worker.schedule.len(), 2);
    assert_eq!(search(&run, 2_000, |_| false).1, None);
    let (slow, _) = search(&run, 65_000, |plan| plan.worker.schedule.len() > FEW_FAULTS);
    assert!(slow.kept.len() > 1, "slow runs lose faults too");
}

#[test]
fn slow_runs_leave_time_for_the_count() {
    assert_eq!(search(&recorded(), 70_000, |plan| late_ends(plan) > 0).0.count(), (5, 5));
}

#[test]
fn a_race_is_not_cut_until_it_is_rare() {
    let (run, odds) = (recorded(), |plan: &RunPlan| {
        1.0 - 0.93f64.powf(late_ends(plan) as f64 * f64::from(plan.worker.concurrency))
    });
    let ended = |seed| {
        let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
        odds(&search(&run, 20_000, |plan| rng.random_bool(odds(plan))).1.unwrap())
    };
    assert!((0..20).map(ended).filter(|odds| *odds >= 0.8).count() >= 16);
}

#[test]
fn on_somebodys_cluster_no_property_is_dropped_and_no_load_is_added() {
    let mut run = recorded();
    (run.0.cluster.driver, run.0.cluster.bootstrap, run.0.cluster.own) =
        ("attach".into(), Some("127.0.0.1:1".into()), true);
    let given = run.0.worker.clone();
    let (_, best) = search(&run, 2_000, |RunPlan { worker, .. }| {
        assert!(
            worker.client.properties == given.client.properties
                && worker.rate <= given.rate
                && worker.concurrency <= given.concurrency
        );
        true
    });
    assert_eq!(best.unwrap().cluster.nodes, 3);
}

/// The run, with a proof that names its kill of a leader for 12 s.
fn with_outage() -> (RunPlan, Report) {
    let mut run = recorded();
    let kill = run.1.availability.faults.iter().find(|one| one.fault == 1).unwrap().start;
    run.1.findings[0].chain[0].time = kill;
    run
}

#[test]
fn a_timer_stays_if_the_finding_is_rare_without_it() {
    let has_timer =
        |plan: &RunPlan| plan.cluster.settings.expose().contains_key("broker.session.timeout.ms");
    let mut mostly = [true, true, false].into_iter().cycle();
    let (shrink, best) =
        search(&with_outage(), 35_000, |plan| has_timer(plan) || mostly.next().unwrap());
    assert!(has_timer(&best.unwrap()) && shrink.count() == (5, 5), "{shrink:?}");
    assert!(shrink.trials.iter().all(|one| one.change != Change::Stronger));
}

#[test]
fn an_outage_grows_with_the_session_that_it_outlasts() {
    let (_, best) = search(&with_outage(), 2_000, |plan| {
        let session_ms = settings::session_timeout_ms(plan).unwrap();
        plan.worker.schedule.iter().any(|one| one.duration_ms >= session_ms + 10_500)
    });
    let RunPlan { cluster, worker, .. } = best.unwrap();
    assert!(cluster.settings.expose().is_empty());
    assert_eq!(Vec::from_iter(worker.schedule.iter().map(|one| one.duration_ms)), [16_500]);
    assert!(worker.schedule[0].end_ms() < worker.time_limit_ms);
}

#[test]
fn a_fault_during_an_outage_still_comes_after_the_fencing() {
    let mut schedule = faults::Schedule::part_of(&recorded().0.worker, |fault| fault < 2);
    for (one, times) in schedule.faults.iter_mut().zip([(3_000, 3_750), (6_375, 125)]) {
        (one.at_ms, one.duration_ms) = times;
    }
    schedule.wait_for_fencing(1_500, 6_000);
    let times = Vec::from_iter(schedule.faults.iter().map(|one| (one.at_ms, one.duration_ms)));
    assert_eq!(times, [(3_000, 8_250), (10_875, 125)]);
}

#[test]
fn a_request_that_a_proof_tells_beside_an_outage_is_left_out_first() {
    let mut run = with_outage();
    run.1.findings[0].chain.push(recorded().1.findings[0].chain[0].clone());
    let (shrink, _) = search(&run, 65_000, |_| true);
    assert_eq!(shrink.trials[0].faults, 1);
    let (shrink, _) = search(&run, 65_000, |plan| late_ends(plan) > 0);
    assert_eq!(shrink.trials[shrink.kept[0]].faults, 2);
}

#[test]
fn an_experiment_without_faults_is_said_to_have_no_fault() {
    assert_eq!([0, 1, 2].map(faults_left), ["No fault", "1 fault", "2 faults"]);
}

#[test]
fn a_run_of_an_audit_can_lose_its_round_together_with_settings() {
    let plan = recorded().0;
    let names = ["send_timeout", "transaction_mix", "round"].map(str::to_owned);
    let smaller = settings::reset(&plan, &names).unwrap();
    assert!(smaller != plan && smaller.round.is_none());
}
