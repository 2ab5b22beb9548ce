//! The rounds that an audit chooses.

use super::*;
use crate::audit::settings::{OF_CLIENTS, OF_TOPIC, VARIABLES, Variable};
use crate::audit::written::WRITTEN;
use perjury_worker::options::On;
use perjury_worker::plan::{ApiKey, Target, When};

const KAFKA: &str = "cluster = 'kafka'";

#[test]
fn an_audit_spends_its_time_on_all_workloads_side_by_side() {
    for (settings, seed) in
        ["", KAFKA].into_iter().flat_map(|settings| (0..10).map(move |seed| (settings, seed)))
    {
        let (audit, plans) = clean(5, settings, seed);
        assert!(
            (280_000..=300_000).contains(&audit.spent_ms()),
            "seed {seed}: {}",
            audit.spent_ms()
        );
        let all = workloads_in_order().into_iter();
        let served = Vec::from_iter(all.filter(|one| *one != Workload::Share || settings == KAFKA));
        assert_eq!(
            Vec::from_iter(plans[..served.len()].iter().map(|plan| plan.worker.workload)),
            served
        );
        for round in plans.chunks(3) {
            let of_brokers = |plan: &RunPlan| {
                let all = plan.worker.schedule.iter().filter(|one| !one.is_of_requests());
                Vec::from_iter(all.map(|one| (one.fault, one.at_ms, one.f)))
            };
            for plan in round {
                assert_eq!(plan.validate(), Ok(()), "seed {seed}");
                assert!(plan.accesses().is_empty());
                assert_eq!(
                    (&plan.cluster, of_brokers(plan)),
                    (&round[0].cluster, of_brokers(&round[0]))
                );
            }
            let shared: usize =
                round.iter().map(|plan| plan.round.as_ref().unwrap().shared_faults.len()).sum();
            assert_eq!(shared, 2 * of_brokers(&round[0]).len(), "one run aims each fault");
        }
        assert_eq!(scorecard(audit).verdict, perjury_checker::Verdict::Valid, "{settings} {seed}");
    }
}

#[test]
fn a_long_audit_tries_the_whole_table_and_each_written_schedule() {
    let (audit, plans) = clean(180, KAFKA, 1);
    assert_eq!(WRITTEN.len(), include_str!("../written.toml").matches("[[schedule]]").count());
    for one in WRITTEN.iter() {
        let is_known = perjury_report::catalogue::causes::named(&one.bug).is_some()
            || one.bug.parse::<perjury_testbed::Bug>().is_ok()
            || include_str!("../../../../../../web/manual/findings.md")
                .contains(&format!("[{}]", one.bug));
        assert!(
            is_known && one.set.keys().all(|name| VARIABLES.iter().any(|own| own.name == *name)),
            "{}",
            one.bug
        );
        assert_eq!(
            audit.turns.iter().filter(|turn| turn.written.contains(&one.bug)).count(),
            one.runs,
            "{}",
            one.bug
        );
    }
    assert!(plans.iter().all(|plan| plan.validate().is_ok() && plan.accesses().is_empty()));
    assert!(
        plans
            .iter()
            .flat_map(|plan| &plan.worker.schedule)
            .any(|fault| fault.target == Target::Controller)
    );
    let subsets = BTreeSet::from_iter(plans.iter().map(|plan| plan.worker.fault_kinds()));
    assert!(
        subsets.len() > 8 && subsets.iter().any(|kinds| !kinds.contains(&FaultType::Kill)),
        "{subsets:?}"
    );
    let search = scorecard(audit).search.unwrap();
    assert_eq!(Vec::from_iter(search.choices.iter().flat_map(|one| &one.untried)), [""; 0]);
    assert_eq!(
        search.choices.len(),
        VARIABLES.iter().filter(|one| !one.draw.is_of_library).count() + 2
    );
    assert!(search.clusters * 2 < search.rounds, "{}", search.summary);
}

#[test]
fn most_default_audits_of_kafka_partition_the_network() {
    let mut with_network = survey();
    with_network.possible.push(FaultType::Partition.into());
    let (mut prepared, mut partitioned) = (0, 0);
    for seed in 0..40 {
        let (_, plans) = played(KAFKA, seed, &with_network, |_, _| ());
        let cuts = |plan: &RunPlan| plan.worker.fault_kinds().contains(&FaultType::Partition);
        let is_ready = |plan: &RunPlan| plan.cluster.placement.namespaces && !cuts(plan);
        let is_new = |plan: &&RunPlan| plan.round.as_ref().unwrap().after == 0;
        prepared += usize::from(plans.iter().filter(is_new).any(is_ready));
        partitioned += usize::from(plans.iter().any(cuts));
    }
    assert!(prepared > 0 && partitioned > 20, "{prepared} and {partitioned} of 40");
}

#[test]
fn no_consumer_waits_for_more_bytes_than_it_may_be_sent() {
    let drawn = Vec::from_iter((0..5).flat_map(|seed| clean(30, "", seed).1));
    for plans in [drawn, clean(30, "properties = { 'fetch.min.bytes' = 65536 }", 1).1] {
        let has = |plan: &RunPlan, name| plan.worker.client.properties.expose().contains_key(name);
        let waiting = Vec::from_iter(plans.iter().filter(|plan| has(plan, "fetch.min.bytes")));
        assert!(waiting.len() > 20);
        assert!(!waiting.iter().any(|plan| has(plan, "max.partition.fetch.bytes")));
    }
}

#[test]
fn written_schedules_can_be_switched_off() {
    let plan = AuditPlan { written_schedules: Some(false), ..lasting(30) };
    let (audit, plans) = play(begun_as(&plan, KAFKA, 1).unwrap(), &survey(), |_, _| ());
    assert!(
        !plans.iter().any(|plan| plan.worker.fault_kinds().contains(&FaultType::StoreShortRead))
    );
    assert!(audit.turns.iter().all(|turn| turn.written.is_empty()));
    assert_eq!(scorecard(audit).verdict, perjury_checker::Verdict::Valid);
}

#[test]
fn what_the_user_has_set_stays_fixed_and_nothing_else() {
    let given = "cluster = 'kafka'\nproperties = { 'compression.type' = 'lz4' }\npartitions = 2\nrate = 50\ncluster_set = { 'num.replica.fetchers' = 2 }";
    let (audit, plans) = clean(60, given, 1);
    for RunPlan { worker, cluster, .. } in &plans {
        assert_eq!(
            (
                worker.topic.partitions,
                worker.rate,
                &*cluster.settings.expose()["num.replica.fetchers"]
            ),
            (2, 50.0, "2")
        );
        assert_eq!(
            Vec::from_iter(
                worker
                    .client
                    .properties
                    .expose()
                    .iter()
                    .filter(|(name, _)| name.starts_with("compression"))
                    .map(|(_, codec)| codec)
            ),
            ["lz4"]
        );
    }
    let drawn = BTreeSet::from_iter(
        audit.turns.iter().flat_map(|turn| turn.drawn.keys().map(String::as_str)),
    );
    assert!(
        drawn.is_superset(&["linger.ms", "segment.ms", "shape", "replica.fetch.max.bytes"].into()),
        "{drawn:?}"
    );
}

#[test]
fn workloads_that_would_share_a_name_take_turns() {
    assert_eq!(begun("properties = { 'group.id' = 'mine' }", 1).unwrap().1.len(), 1);
}

#[test]
fn an_inconclusive_first_run_is_repeated_before_any_other() {
    let (_, plans) = played("", 1, &survey(), |workload, outcome| {
        outcome.inconclusive = (workload == Workload::Admin).then(|| "too few deletions".into());
    });
    assert_eq!(plans[8].worker.workload, Workload::Admin);
}

#[test]
fn lasting_damage_ends_a_cluster() {
    let ages = |promise: Promise| {
        let (audit, _) = played("workload = 'queue'", 1, &survey(), |_, outcome| {
            drop(outcome.broken.insert(promise, finding("x")))
        });
        Vec::from_iter(audit.turns[..3].iter().map(|turn| turn.after))
    };
    assert_eq!([Promise::Order, Promise::Recovery].map(ages), [[0, 1, 2], [0, 0, 0]]);
}

#[test]
fn a_finding_is_repeated_alone_once_and_its_cause_is_not_provoked_again() {
    let found = |workload, outcome: &mut Outcome| {
        if workload == Workload::Txn {
            outcome.findings = vec![finding("late-end-of-transaction")];
            outcome.broken.insert(Promise::Isolation, finding("late-end-of-transaction"));
        }
    };
    let (audit, plans) = played("", 1, &survey(), found);
    let at = |is_it: fn(&Turn) -> bool| {
        Vec::from_iter((0..plans.len()).filter(|at| is_it(&audit.turns[*at])))
    };
    let (first, [again]) = (
        at(|turn| turn.workload == Workload::Txn)[0],
        at(|turn| turn.repeats.is_some())[..].try_into().unwrap(),
    );
    assert_eq!((&plans[again].worker, audit.rounds_up_to(again).len()), (&plans[first].worker, 1));
    assert_eq!(audit.rounds_up_to(first), [0..3, 3..6]);
    let mut later = audit.turns[6..]
        .iter()
        .filter(|turn| turn.repeats.is_none())
        .flat_map(|turn| &turn.strikes);
    assert!(
        !later.any(|(_, one)| one.action == FaultType::LateRequest && one.api == Some(ApiKey::EndTxn))
    );
    assert_eq!(scorecard(audit).findings[0].repetition, Some(Repetition::Showed));
}

#[test]
fn one_repetition_serves_all_findings_of_its_run_and_the_search_goes_on_between_two() {
    let (audit, _) =
        play(begun_as(&lasting(20), "", 1).unwrap(), &survey(), |workload, outcome| {
            outcome.findings =
                ["a", "b"].map(|name| finding(&format!("{name}-{}", workload.as_str()))).into();
        });
    let repeated = Vec::from_iter(
        audit.turns.iter().filter(|turn| turn.repeats.is_some()).map(|turn| turn.round.unwrap()),
    );
    assert!(
        repeated.len() > 1 && repeated.windows(2).all(|pair| pair[1] > pair[0] + 3),
        "{repeated:?}"
    );
    let shown = scorecard(audit)
        .findings
        .into_iter()
        .filter(|one| one.repetition == Some(Repetition::Showed));
    assert_eq!(shown.count(), 2 * repeated.len());
}

#[test]
fn a_fault_that_hits_several_runs_counts_once() {
    let (audit, plans) = clean(5, "", 1);
    let own = |plan: &RunPlan| {
        plan.worker.schedule.len() - plan.round.as_ref().unwrap().shared_faults.len()
    };
    assert_eq!(scorecard(audit).effort.faults, plans.iter().map(own).sum::<usize>() as u64);
}

fn code<'a>(words: impl IntoIterator<Item = &'a str>) -> String {
    Vec::from_iter(words.into_iter().map(|word| format!("`{word}`"))).join(", ")
}

/// The workloads that get a variable, unless all do.
fn only_in(variable: &Variable) -> String {
    let gets_it = |workload: &Workload| {
        let settings = Settings {
            cluster: Some("kafka".into()),
            workload: Some(*workload),
            schedule: Some(Vec::new()),
            ..Settings::default()
        };
        let mut plan =
            settings.resolve(None, 1, Clusters::default().for_author(Author::User)).unwrap();
        plan.cluster
            .settings
            .expose_mut()
            .insert(perjury_run::REMOTE_STORAGE.into(), "true".into());
        let draw = variable.draw;
        (draw.workloads.is_empty() || draw.workloads.contains(workload))
            && (draw.when)(&plan.worker, &plan.cluster.facts())
            && variable.set(&plan, draw.values[0]).is_ok()
    };
    let all = Vec::from_iter(workloads_in_order().into_iter().filter(gets_it));
    assert!(!all.is_empty(), "no workload takes {}", variable.name);
    code(all.iter().filter(|_| all.len() < workloads_in_order().len()).map(|one| one.as_str()))
}

fn rows_of_faults() -> Vec<String> {
    let mut faults = BTreeMap::<_, Vec<_>>::new();
    for (action, odds) in Action::all().filter_map(|action| Some((action, action.odds()?))) {
        let key = (odds.when, std::cmp::Reverse((odds.on_percent, odds.weight)));
        faults.entry(key).or_default().push(action.as_str());
    }
    let rows = faults.into_iter().map(|((when, std::cmp::Reverse((on, weight))), kinds)| {
        let when = match when {
            When::Always => "",
            When::Later => "on `kafka`, in later rounds",
            When::OfLibrary => "in an audit of a library",
            When::Named => "if `--nemesis` names it",
        };
        format!("{} | {on} % | {weight} | {when}", code(kinds))
    });
    rows.collect()
}

fn tables() -> [String; 4] {
    let workloads = workloads_in_order().into_iter().map(|workload| {
        let api = |api: &ApiKey| {
            format!(
                "{api:?}{}",
                if Action::from(FaultType::LateRequest).may_aim_at(*api) { "" } else { "¹" }
            )
        };
        let apis = |all: &[ApiKey]| Vec::from_iter(all.iter().map(api)).join(", ");
        let own = Promise::ALL.into_iter().filter(|one| workload.describe().promises.contains(one));
        let audit = workload.describe().audit;
        format!(
            "`{}` | {} | {} | {}",
            workload.as_str(),
            apis(audit.requests),
            apis(audit.requests_of_clients),
            Vec::from_iter(own.map(Promise::name)).join(", ")
        )
    });
    let settings = VARIABLES.iter().map(|one| {
        let of = match one.setting.name {
            _ if one.setting.is_of_brokers => "brokers",
            OF_TOPIC => "topic",
            OF_CLIENTS => "clients",
            _ => "run",
        };
        let on = match one.draw.on {
            On::Any => None,
            On::Kafka => Some("`kafka`"),
        };
        let on = [
            on,
            one.draw.needs_consumer_protocol.then_some("with KIP-848"),
            one.draw.is_later.then_some("in later rounds"),
            one.draw.is_of_library.then_some("in an audit of a library"),
        ];
        let on = Vec::from_iter(on.into_iter().flatten()).join(", ");
        format!(
            "`{}` | {of} | {} | {} | {on}",
            one.name,
            code(one.draw.values.iter().copied()),
            only_in(one)
        )
    });
    let written = workloads_in_order().into_iter().filter_map(|workload| {
        let bugs =
            code(WRITTEN.iter().filter(|one| one.workload == workload).map(|one| one.bug.as_str()));
        (!bugs.is_empty()).then(|| format!("`{}` | {bugs}", workload.as_str()))
    });
    let table = |head: &str, rows: Vec<String>| {
        let rows = String::from_iter(rows.iter().map(|row| format!("| {row} |\n")));
        format!("| {head} |\n{}|\n{rows}", "|---".repeat(head.split('|').count()))
    };
    [
        table(
            "workload | requests that faults target | further targets in an audit of a library | promises that only some workloads check",
            workloads.collect(),
        ),
        table("faults | switched on in | weight | only", rows_of_faults()),
        table("setting | of | values besides the default | only in | only on", settings.collect()),
        table("workload | bugs", written.collect()),
    ]
}

#[test]
fn the_manual_has_all_that_can_vary() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../web/manual/what-an-audit-varies.md");
    let [workloads, faults, settings, written] = tables();
    let page = format!(
        "# What an audit varies\n\n[An audit](audits.md#how-it-explores) chooses its workloads, faults and settings from these tables.\n\n\
         ## Workloads\n\nEvery workload checks durability, duplicates and order. An audit begins by running the workloads in the order \
         of this table, three at a time.\n\n{workloads}\n¹ The proxy never delivers this request late or twice, because Kafka makes no \
         promise for that case.\n\n\
         ## Faults\n\nEach round switches on some of the possible faults. The column *switched on in* gives the share of rounds that \
         include a fault. Within a round, the audit picks faults at random, in proportion to their weights. A fault that you name with \
         `--nemesis` can occur in every round. *Later rounds* are the rounds after every workload has run once.\n\n{faults}\n\
         ## Settings\n\nMost settings get a value other than their default in one of four runs. A broker setting gets such a value in \
         one of four clusters. The audit skips a value that `perjury run` would refuse, and it varies `retention.ms` only if the brokers \
         have remote storage.\n\n{settings}\n\
         ## Written schedules\n\nA written schedule is a fixed sequence of faults that triggers one known bug: a \
         [published bug](findings.md) of Apache Kafka, or a bug of the embedded cluster that random faults rarely trigger. Each schedule \
         runs once, and a second time if some of its faults were not injected. Together they take at most half of a round, except that \
         the schedule for KAFKA-15511 takes two whole later rounds. `--no-written-schedules` leaves them all out.\n\n{written}\n\
         ---\n\nThis page is generated from the code: `cargo xtask test` renews it.\n"
    );
    if std::fs::read_to_string(path).unwrap() != page {
        std::fs::write(path, page).unwrap();
        panic!("what-an-audit-varies.md was stale, and is written anew");
    }
}
