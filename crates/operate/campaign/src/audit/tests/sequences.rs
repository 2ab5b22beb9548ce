//! The workload `protocol` in an audit.

use super::*;
use perjury_checker::Verdict;

const KAFKA: &str = "cluster = 'kafka'";

fn whole(
    settings: &str,
    survey: &Survey,
    show: impl Fn(Workload, &mut Outcome),
) -> (Audit, Vec<RunPlan>) {
    let (settings, clusters): (Settings, _) =
        (toml::from_str(settings).unwrap(), Clusters::default());
    let mut round =
        AuditPlan::default().begin("a", &settings, 1, clusters.for_author(Author::User)).unwrap();
    let audit = *round[0].search.audit.take().unwrap();
    play((audit, round.into_iter().map(|run| run.plan).collect()), survey, show)
}

fn sequences(settings: &str, survey: &Survey) -> Option<RunPlan> {
    whole(settings, survey, |_, _| ())
        .1
        .into_iter()
        .find(|plan| plan.worker.workload == Workload::Protocol)
}

#[test]
fn an_audit_of_a_broker_starts_with_one_run_of_it_on_one_node() {
    let (audit, plans) = whole(KAFKA, &survey(), |_, _| ());
    let [first, others @ ..] = &plans[..] else { panic!("no runs") };
    assert_eq!(
        (first.worker.workload, first.cluster.nodes, first.survey),
        (Workload::Protocol, 1, false)
    );
    assert_eq!(first.worker.time_limit_ms, 36_000);
    assert!(
        others
            .iter()
            .all(|plan| plan.worker.workload != Workload::Protocol && plan.cluster.nodes == 3)
    );
    assert!(others[0].survey && audit.spent_ms() <= 360_000);
    let card = scorecard(audit);
    assert_eq!(
        (card.verdict, standing(&card, Promise::CorrectAnswers)),
        (Verdict::Valid, Standing::Kept)
    );
}

/// As after a crash of the broker, or if it refused nearly every step.
#[test]
fn steps_alone_do_not_keep_the_promise() {
    let result = PromiseResult::not_tested(Lack::Undecided, "The broker crashed.");
    let (audit, _) = whole("", &survey(), |_, outcome| {
        outcome.operations = 601;
        set(outcome, Promise::CorrectAnswers, &result);
    });
    assert_eq!(standing(&scorecard(audit), Promise::CorrectAnswers), Standing::NotTested);
}

#[test]
fn an_audit_that_is_narrowed_has_neither_the_run_nor_the_promise() {
    for settings in ["workload = 'queue'", "client = 'java'"] {
        let (audit, plans) = whole(settings, &survey(), |_, _| ());
        assert!(plans.iter().all(|plan| plan.worker.workload != Workload::Protocol), "{settings}");
        assert!(scorecard(audit).rows.iter().all(|row| row.promise != Promise::CorrectAnswers));
    }
}

#[test]
fn it_restarts_only_what_the_user_and_the_cluster_allow() {
    let restarts =
        |settings, survey: &Survey| !sequences(settings, survey).unwrap().worker.nemesis.is_empty();
    let layout = "cluster = 'command'\nlayout = 'nodes.toml'";
    assert!(restarts(layout, &survey()) && restarts("nemesis = ['kill', 'pause']", &survey()));
    assert!(!restarts(layout, &Survey { possible: Vec::new(), ..survey() }));
    assert!(!restarts("nemesis = ['pause']", &survey()));
    assert!(!restarts("bootstrap_server = 'localhost:1'", &survey()));
}

#[test]
fn settings_that_need_several_nodes_get_them() {
    let plan =
        sequences(&format!("{KAFKA}\ncluster_set = {{ 'min.insync.replicas' = 2 }}"), &survey());
    assert_eq!(plan.unwrap().cluster.nodes, 3);
}

#[test]
fn a_defect_is_not_repeated_and_a_cluster_that_does_not_start_ends_the_audit() {
    let (audit, _) = whole("", &survey(), |workload, outcome| {
        if workload == Workload::Protocol {
            outcome.findings = vec![finding("record-is-missing")];
            outcome.broken.insert(Promise::CorrectAnswers, finding("record-is-missing"));
        }
    });
    assert!(audit.turns.len() > 1 && audit.turns.iter().all(|turn| turn.repeats.is_none()));
    assert_eq!(standing(&scorecard(audit), Promise::CorrectAnswers), Standing::Broken);

    let (audit, plans) = whole("", &survey(), |_, outcome| {
        *outcome = Outcome { inconclusive: Some("no node started".into()), ..Outcome::default() };
    });
    assert_eq!((plans.len(), scorecard(audit).problem.as_deref()), (1, Some("no node started")));
}
