use super::*;
use crate::campaign::CampaignState;
use parking_lot::Mutex;
use perjury_history::{FaultType, Maintenance};
use perjury_report::promise::{Damage, Lack, Results};
use perjury_run::{Author, Clusters, Promise};
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

/// An audit that begins with its rounds, without the workload `protocol`.
fn begun_as(plan: &AuditPlan, settings: &str, seed: u64) -> Result<(Audit, Vec<RunPlan>), String> {
    let settings: Settings = toml::from_str(settings).unwrap();
    let mut audit =
        plan.audit("a", &settings, seed, Clusters::default().for_author(Author::User))?;
    let plans = Vec::from_iter(audit.next(&[]).into_iter().map(|run| run.plan));
    plans.iter().try_for_each(RunPlan::validate)?;
    Ok((audit, plans))
}

fn begun(settings: &str, seed: u64) -> Result<(Audit, Vec<RunPlan>), String> {
    begun_as(&lasting(5), settings, seed)
}

/// A cluster on which nothing needs root.
fn survey() -> Survey {
    let kinds = [
        FaultType::Kill,
        FaultType::Pause,
        FaultType::DropResponse,
        FaultType::LateRequest,
        FaultType::ForgeResponse,
        FaultType::BitFlip,
        FaultType::LoseTail,
    ];
    Survey {
        client: None,
        version: "1".into(),
        nodes: 3,
        unsupported: BTreeMap::new(),
        possible: kinds.map(Action::from).into(),
        has_consumer_protocol: true,
        lacks_idempotence: false,
    }
}

/// Plays an audit to its end. Each round takes three seconds longer than planned, and each run shows what `show` makes of a clean outcome.
fn play(
    (mut audit, mut plans): (Audit, Vec<RunPlan>),
    survey: &Survey,
    show: impl Fn(Workload, &mut Outcome),
) -> (Audit, Vec<RunPlan>) {
    while !audit.open_runs().is_empty() {
        let open = audit.open_runs();
        if plans[open.clone()].iter().any(|plan| plan.survey) {
            audit.adopt(survey.clone());
        }
        for at in open.clone() {
            let (turn, schedule) = (&mut audit.turns[at], &plans[at].worker.schedule);
            let mut outcome = Outcome {
                took_ms: if at == open.start { turn.planned_ms + 3_000 } else { 0 },
                operations: 1,
                removed: 1,
                promises: Results::new(|promise| {
                    PromiseResult::held(promise, turn.tries(promise).into())
                }),
                faults: schedule.iter().map(|fault| fault.f.to_string()).collect(),
                fault_ids: schedule
                    .iter()
                    .map(|fault| (turn.round.unwrap(), fault.fault.into()))
                    .collect(),
                struck: turn.strikes.iter().map(|(_, strike)| *strike).collect(),
                ..Outcome::default()
            };
            show(turn.workload, &mut outcome);
            if let Some(why) = &outcome.inconclusive {
                outcome.promises =
                    Results::new(|_| PromiseResult::not_tested(Lack::Undecided, why));
            }
            turn.outcome = Some(outcome);
        }
        let round = audit.next(&plans);
        plans.extend(round.into_iter().map(|run| run.plan));
    }
    (audit, plans)
}

/// Gives one promise another result.
fn set(outcome: &mut Outcome, promise: Promise, result: &PromiseResult) {
    let own = &outcome.promises;
    outcome.promises =
        Results::new(|one| (if one == promise { result } else { &own[one] }).clone());
}

fn not_promised(setting: &str, allowed: Damage) -> PromiseResult {
    PromiseResult::NotPromised { settings: vec![setting.into()], allowed }
}

fn played(
    settings: &str,
    seed: u64,
    survey: &Survey,
    show: impl Fn(Workload, &mut Outcome),
) -> (Audit, Vec<RunPlan>) {
    play(begun(settings, seed).unwrap(), survey, show)
}

/// An audit of so many minutes in which every run is clean. Planning takes long, so each is played once for all tests.
fn clean(minutes: u64, settings: &str, seed: u64) -> (Audit, Vec<RunPlan>) {
    type Shared = Arc<OnceLock<(Audit, Vec<RunPlan>)>>;
    static ALL: Mutex<BTreeMap<(u64, String, u64), Shared>> = Mutex::new(BTreeMap::new());
    let shared = Arc::clone(ALL.lock().entry((minutes, settings.to_owned(), seed)).or_default());
    let begun = || begun_as(&lasting(minutes), settings, seed).unwrap();
    shared.get_or_init(|| play(begun(), &survey(), |_, _| ())).clone()
}

fn lasting(minutes: u64) -> AuditPlan {
    AuditPlan { time_limit: Some(Span::of_millis(minutes * 60_000)), ..AuditPlan::default() }
}

mod exploration;
mod production;
mod sequences;
mod stored;
mod sums;

fn finished(audit: Audit) -> Campaign {
    let mut campaign = Campaign::new("a", &[], chrono::DateTime::UNIX_EPOCH);
    (campaign.state, campaign.search.audit) = (CampaignState::Done, Some(Box::new(audit)));
    campaign
}

fn scorecard(audit: Audit) -> Scorecard {
    Scorecard::of(&finished(audit)).unwrap()
}

fn standing(card: &Scorecard, promise: Promise) -> Standing {
    card.rows.iter().find(|row| row.promise == promise).unwrap().standing
}

#[test]
fn the_runs_follow_from_the_seed_and_not_from_the_bug() {
    let schedules = |settings, seed| {
        Vec::from_iter(clean(5, settings, seed).1.into_iter().map(|plan| plan.worker))
    };
    assert_eq!(schedules("", 1), schedules("bugs = ['torn-end-txn']", 1));
    assert_ne!(schedules("", 1), schedules("", 2));
}

fn audit_of_library() -> (Audit, Vec<RunPlan>) {
    let offer = serde_json::json!({"name": "aiokafka", "version": "1", "supports": ["groups", "transactions"]});
    let mut survey = Survey { client: serde_json::from_value(offer).unwrap(), ..survey() };
    survey.possible.push(FaultType::Delay.into());
    played("client = 'aiokafka'", 1, &survey, |_, _| ())
}

#[test]
fn the_slow_network_of_a_library_meets_the_workload_that_rebalances() {
    let (audit, _) = audit_of_library();
    let is_slowed = |turn: &&Turn| {
        turn.strikes.iter().any(|(_, strike)| strike.long && strike.action == FaultType::Delay)
    };
    let slowed = Vec::from_iter(audit.turns.iter().filter(is_slowed).map(|turn| turn.workload));
    assert_eq!(slowed, [Workload::Group]);
}

#[test]
fn every_run_of_an_audit_has_a_command_that_repeats_it() {
    let (_, plans) = audit_of_library();
    assert!(plans.iter().any(|plan| plan.round.as_ref().unwrap().after > 0));
    for plan in plans.iter().filter(|plan| plan.scenario.is_none()) {
        assert!(perjury_run::command_line(plan, &Clusters::default()).is_some(), "{plan:?}");
    }
}

#[test]
fn a_cluster_of_somebody_else_gets_only_what_its_survey_allows() {
    let only_proxy = Survey { possible: vec![FaultType::DropResponse.into()], ..survey() };
    let (_, plans) = played("bootstrap_server = 'localhost:1'", 1, &only_proxy, |_, _| ());
    assert!(plans[0].survey && plans[0].worker.schedule.is_empty());
    assert_eq!(plans[1].worker.workload, Workload::Queue, "the survey is not its turn");
    assert!(plans[1..].iter().all(|plan| plan.worker.fault_kinds() == [FaultType::DropResponse]
        && plan.worker.rate <= 800.0 / 3.0));
}

#[test]
fn a_cluster_with_a_login_gets_its_share_of_the_load_and_drawn_settings() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("client.properties");
    let login = "bootstrap.servers=localhost:1\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nmax.poll.records=7\n\
                 sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password=\"b\";\n";
    std::fs::write(&file, login).unwrap();
    for client in ["librdkafka", "java"] {
        let (audit, plans) =
            clean(5, &format!("command_config = {file:?}\nclient = '{client}'"), 1);
        assert!(
            plans[1..]
                .iter()
                .all(|plan| plan.worker.rate <= 800.0 / 3.0 && plan.worker.concurrency == 8),
            "{client}"
        );
        assert!(audit.turns.iter().any(|turn| !turn.drawn.is_empty()), "{client}");
        assert!(
            plans.iter().all(|plan| plan.accesses() == plans[0].accesses()
                || plan.worker.workload == Workload::Share),
            "{client}"
        );
    }
}

#[test]
fn producers_are_idempotent_where_the_cluster_serves_that_or_the_user_insists() {
    let idempotent = |more: &str, lacks_idempotence| {
        let settings = format!("bootstrap_server = 'localhost:1'\nworkload = 'queue'\n{more}");
        let (_, plans) = played(&settings, 1, &Survey { lacks_idempotence, ..survey() }, |_, _| ());
        plans.last().unwrap().worker.client.idempotence
    };
    assert!(idempotent("", false));
    assert!(!idempotent("", true));
    assert!(idempotent("properties = { 'enable.idempotence' = true }", true));
}

#[test]
fn offsets_are_kept_only_after_a_paused_leader_if_there_can_be_one() {
    let without_pause = |settings| {
        let (audit, _) = played(settings, 1, &survey(), |_, outcome| {
            outcome.struck.retain(|one| one.action != FaultType::Pause)
        });
        standing(&scorecard(audit), Promise::Offsets)
    };
    assert_eq!(["", "nodes = 1"].map(without_pause), [Standing::NotTested, Standing::Kept]);
}

#[test]
fn brokers_that_claim_to_flush_keep_durability_only_if_all_were_killed_at_once() {
    let (audit, _) = clean(5, "", 1);
    let of_all = audit.turns[..3].iter().flat_map(|turn| &turn.strikes);
    assert!(of_all.map(|(_, one)| one).any(|one| one.kills_all() && one.brief));
    let spared = |_, outcome: &mut Outcome| outcome.struck.retain(|one| !one.kills_all());
    let standings = ["", "cluster = 'kafka'"].map(|settings| {
        standing(&scorecard(played(settings, 1, &survey(), spared).0), Promise::Durability)
    });
    assert_eq!(standings, [Standing::NotTested, Standing::Kept]);
}

#[test]
fn after_its_survey_a_hanging_cluster_is_given_up_at_the_time_limit() {
    let (mut audit, plans) =
        begun_as(&lasting(1), "cluster = 'command'\nlayout = 'nodes.toml'", 1).unwrap();
    assert!(audit.patience() > Duration::from_secs(120));
    audit.turns[0].outcome = Some(Outcome { took_ms: 5_000, operations: 1, ..Outcome::default() });
    audit.adopt(survey());
    assert!(!audit.next(&plans).is_empty());
    assert_eq!(audit.patience(), Duration::from_secs(55) + GRACE);
}

#[test]
fn every_run_of_an_upgrade_upgrades() {
    let (_, plans) =
        clean(5, "cluster = 'kafka'\ncluster_version = '3.9.2'\nupgrade_to = '4.4.0'", 1);
    for plan in plans {
        assert_eq!(plan.validate(), Ok(()));
        assert!(
            plan.worker.nemesis.contains(&Maintenance::Upgrade.into())
                && plan.worker.nemesis.len() > 1
        );
    }
}

#[test]
fn a_promise_is_kept_only_by_conclusive_runs_with_faults() {
    let mut lacking = survey();
    lacking.unsupported.insert("fencing".into(), "no EndTxn".into());
    let (audit, plans) = played("", 1, &lacking, |workload, outcome| match workload {
        Workload::Compacted => outcome.faults.clear(),
        Workload::Group => outcome.inconclusive = Some("too few rebalances".into()),
        Workload::Queue => {
            let allowed = Damage { duplicated: 2, ..Damage::default() };
            set(outcome, Promise::NoDuplicates, &not_promised("enable.idempotence=false", allowed));
        }
        _ => {}
    });
    assert!(plans.iter().all(|plan| plan.worker.workload != Workload::Fencing));
    let card = scorecard(audit);
    assert_eq!(standing(&card, Promise::Durability), Standing::Kept);
    assert_eq!(standing(&card, Promise::NoDuplicates), Standing::NotPromised);
    assert_eq!(standing(&card, Promise::Fencing), Standing::NotSupported);
    assert_eq!(standing(&card, Promise::Compaction), Standing::NotTested);
    assert_eq!(standing(&card, Promise::GroupOwnership), Standing::NotTested);
    assert_eq!(card.verdict, perjury_checker::Verdict::Unknown);
    assert!(
        card.answer.ends_with("Not tested: group ownership and compaction."),
        "{}",
        card.answer
    );
}

#[test]
fn settings_that_rule_out_transactions_promise_none() {
    let card = scorecard(clean(5, "acks = '1'", 1).0);
    assert_eq!(standing(&card, Promise::AtomicTransactions), Standing::NotPromised);
    assert_eq!(standing(&card, Promise::CommittedOffsets), Standing::Kept);
}

#[test]
fn what_a_cluster_says_stays_text_in_markdown() {
    let said = "a | b\n<img src=x> [link](y)";
    let card = scorecard(
        played("", 1, &survey(), |_, outcome| outcome.inconclusive = Some(said.into())).0,
    );
    let text = markdown(&[card.clone(), card]);
    assert!(text.contains(r"not tested: a \| b \<img src=x\> \[link\](y) | not tested"), "{text}");
}

#[test]
fn what_an_audit_decides_or_avoids_is_refused() {
    for (settings, named) in [
        ("schedule = ['kill at 1s for 1s']", "schedule"),
        ("time_limit = '1m'", "[audit]"),
        ("nemesis = ['power-loss']", "destroys data"),
        ("nemesis = ['bit-flip']", "damages disks"),
        ("nodes = 0", "nodes"),
    ] {
        let why = begun(settings, 1).unwrap_err();
        assert!(why.contains(named), "{why}");
    }
}

#[test]
fn a_lost_answer_says_nothing_about_durability_and_kills_nothing_about_late_requests() {
    let remark = |settings, promise| {
        let card = scorecard(clean(5, settings, 1).0);
        assert_eq!(standing(&card, promise), Standing::NotTested);
        card.rows.into_iter().find(|row| row.promise == promise).unwrap().remark.unwrap()
    };
    assert_eq!(
        remark("nemesis = ['drop-response']", Promise::Durability),
        "Not tried: a killed broker."
    );
    assert_eq!(
        remark("nemesis = ['kill']", Promise::Isolation),
        "It held under a killed broker. Not tried: a late EndTxn."
    );
    assert_eq!(scorecard(clean(5, "", 1).0).verdict, perjury_checker::Verdict::Valid);
}

#[test]
fn committed_offsets_are_kept_only_if_their_coordinator_was_killed() {
    use perjury_worker::plan::Target;
    let after = |target| {
        let (audit, _) = played("workload = 'group'", 1, &survey(), |_, outcome| {
            outcome.struck = vec![Strike::plain(FaultType::Kill, target)];
        });
        standing(&scorecard(audit), Promise::CommittedOffsets)
    };
    assert_eq!(
        [Target::Leader, Target::Coordinator].map(after),
        [Standing::NotTested, Standing::Kept]
    );
}

#[test]
fn the_search_does_not_look_at_the_version() {
    let schedules = |version| {
        let settings = format!("cluster = 'kafka'\ncluster_version = '{version}'");
        Vec::from_iter(played(&settings, 1, &survey(), |_, _| ()).1.into_iter().map(|mut plan| {
            // Java's client is that of the cluster's release.
            let is_java = plan.worker.client.library.take().is_some();
            (plan.worker, is_java)
        }))
    };
    assert_eq!(schedules("3.6.0"), schedules("4.4.0"));
}

#[test]
fn timers_are_shortened_unless_the_user_sets_one() {
    let settings = |set| {
        begun(&format!("cluster = 'kafka'\ncluster_set = {{ {set} }}"), 1)
            .unwrap()
            .0
            .bases
            .remove(0)
            .cluster
            .settings
    };
    let beside = settings("'num.io.threads' = 4");
    assert!(timers::are_short(beside.expose()) && beside.expose()["num.io.threads"] == "4");
    assert_eq!(settings("'broker.heartbeat.interval.ms' = 2000").expose().len(), 1);
}

/// The rows of a run on Apache Kafka.
pub(super) fn recording(name: &str) -> Vec<serde_json::Value> {
    let path = format!("{}/../../cli/tests/recordings/{name}.jsonl.gz", env!("CARGO_MANIFEST_DIR"));
    let rows =
        std::io::read_to_string(flate2::read::GzDecoder::new(std::fs::File::open(path).unwrap()));
    rows.unwrap().lines().map(|row| row.parse().unwrap()).collect()
}

pub(super) fn report_of(rows: &[serde_json::Value]) -> perjury_checker::Report {
    let text = String::from_iter(rows.iter().map(|row| format!("{row}\n")));
    let history = perjury_history::formats::read_any(text.as_bytes(), "h.jsonl", None).unwrap();
    perjury_run::CheckConfig::default().check(&history)
}

fn breaches_in(rows: &[serde_json::Value]) -> Vec<Breach> {
    outcome::breaches("a/1", &report_of(rows), None, 0)
}

#[test]
fn a_published_bug_can_be_accepted_and_hides_no_new_one() {
    use perjury_checker::Verdict::{Invalid, Valid};
    let card = |rows: &[serde_json::Value]| {
        let report = report_of(rows);
        let all = outcome::breaches("a/1", &report, None, 0);
        let broken = outcome::by_promise(&report, &report.promises, &all);
        let show = |workload, outcome: &mut Outcome| {
            if workload == Workload::Txn {
                (outcome.findings, outcome.broken) = (all.clone(), broken.clone());
            }
        };
        scorecard(played("", 1, &survey(), show).0)
    };
    let mut rows = recording("k44-txn");
    let known = card(&rows);
    assert_eq!((known.verdict, known.verdict_without_published), (Invalid, Valid));
    assert_eq!(standing(&known, Promise::ExactlyOnce), Standing::NotTested);

    // Nobody receives what was written before the first fault.
    let steps = rows.iter_mut().filter_map(|row| row.get_mut("value")?.as_array_mut()).flatten();
    for polled in steps.filter_map(|step| step.get_mut(1)?.as_object_mut()) {
        for records in polled.values_mut().filter_map(serde_json::Value::as_array_mut) {
            records.retain(|record| record[0].as_i64() > Some(10));
        }
    }
    assert_eq!(card(&rows).verdict_without_published, Invalid);
}

fn finding(cause: &str) -> Breach {
    let breach = serde_json::json!({"run": "a/1", "anomaly": "G1a", "title": "", "cases": 1, "signature": cause, "found_after_ms": 7000});
    serde_json::from_value(breach).unwrap()
}

#[test]
fn only_a_cluster_that_promises_to_survive_it_loses_data_and_then_durability_needs_that() {
    let with_network = Survey {
        possible: [survey().possible, vec![FaultType::Partition.into()]].concat(),
        ..survey()
    };
    let loses = |plan: &RunPlan| plan.worker.fault_kinds().contains(&FaultType::LoseTail);
    let (audit, plans) = played("cluster = 'kafka'", 1, &with_network, |_, _| ());
    assert!(loses(&plans[0]) && plans[0].cluster.separate_controller);
    assert!(plans.iter().all(|plan| plan.validate().is_ok()));
    assert!(!plans.iter().any(|plan| loses(plan) && plan.worker.has_transactions()));
    assert_eq!(standing(&scorecard(audit), Promise::Durability), Standing::Kept);
    let (audit, _) = clean(5, "cluster = 'kafka'\nnemesis = ['kill']", 1);
    assert_eq!(standing(&scorecard(audit), Promise::Durability), Standing::NotTested);
    for weak in ["acks = '1'", "min_insync_replicas = 1", "nodes = 1"] {
        let (_, plans) = clean(5, &format!("cluster = 'kafka'\n{weak}"), 1);
        assert!(!plans.iter().any(loses), "{weak}");
    }
}

#[test]
fn compaction_is_not_kept_by_a_log_that_was_never_cleaned() {
    let card = scorecard(played("", 1, &survey(), |_, outcome| outcome.removed = 0).0);
    assert_eq!(standing(&card, Promise::Compaction), Standing::NotTested);
}

#[test]
fn each_cause_is_listed_once_and_counted_for_its_release() {
    let causes = ["late-offset-commit", "replica-missed-marker"];
    let card = scorecard(
        played("", 1, &survey(), |_, outcome| outcome.findings = causes.map(finding).into()).0,
    );
    assert_eq!(
        Vec::from_iter(card.findings.iter().map(|one| one.signature.as_deref().unwrap())),
        causes
    );
    let mut real =
        real::Real::of(&[causes[0].into(), "largest-timestamp-misplaced".into()]).unwrap();
    assert_eq!(
        Vec::from_iter(real.releases().into_iter().map(|(on, until)| (on.version, until.len()))),
        [("3.6.0", 2), ("4.4.0", 0)]
    );
    let on = |version, client| real::Subject { version, client };
    real.count(on("3.6.0", None), &card);
    real.count(on("4.4.0", Some("java")), &card);
    assert_eq!([0, 1].map(|at| real.0[at].affected.found_after_ms.clone()), [vec![], vec![7000]]);
    assert!(!real.accuses_a_fix() && real.to_string().contains("0 of 1 on 3.6.0"), "{real}");
    real.count(on("4.4.0", None), &card);
    assert!(real.accuses_a_fix());
}
