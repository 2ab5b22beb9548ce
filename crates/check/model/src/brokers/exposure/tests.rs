use super::*;
use crate::answer::Answer;
use crate::brokers::builder::{Builder, Recorded};
use crate::brokers::cluster::Cluster;
use crate::brokers::faults::Nature;
use crate::brokers::leaders::Impact;
use perjury_history::note::{ClusterNote, FaultNote, FaultPhase, LeaderChange, Observation};
use perjury_history::{FaultType, ReplicaNote, ReplicaStep};

const SECOND: i64 = 1_000_000_000;
const GROUPS: &str = "__consumer_offsets";

fn seconds(from: i64, to: i64) -> Period {
    Period { from: from * SECOND, to: to * SECOND }
}

#[derive(Clone)]
enum Row {
    Cluster(Option<i32>, Observation),
    Fault(FaultType, i32, u64, FaultPhase),
}

/// A cluster in which broker 1 leads `t-0` and `u-0` from the beginning, with the followers 2 and 3. Times are in seconds.
#[derive(Clone)]
struct Run(Vec<(i64, Row)>);

impl Run {
    fn new() -> Run {
        let begin = |run: Run, topic| run.leader(0, topic, 1, 0).in_sync(0, topic, &[1, 2, 3]);
        ["t", "u"].into_iter().fold(Run(Vec::new()), begin)
    }

    fn with(mut self, at: i64, node: Option<i32>, seen: Observation) -> Run {
        self.0.push((at, Row::Cluster(node, seen)));
        self
    }

    fn leader(self, at: i64, topic: &str, node: i32, epoch: i32) -> Run {
        let (topic, to, epoch) = (topic.to_owned(), Some(node), Some(epoch));
        self.with(
            at,
            None,
            Observation::Leader(LeaderChange { topic, partition: 0, from: None, to, epoch }),
        )
    }

    fn in_sync(self, at: i64, topic: &str, nodes: &[i32]) -> Run {
        self.with(
            at,
            None,
            Observation::Isr { topic: topic.into(), partition: 0, isr: nodes.into() },
        )
    }

    fn logs(self, at: i64, node: i32, step: ReplicaStep) -> Run {
        let note = ReplicaNote { topic: "t".into(), partition: 0, step, line: String::new() };
        self.with(at, Some(node), Observation::Replica(note))
    }

    fn fault(mut self, kind: FaultType, node: i32, from: i64, to: impl Into<Option<i64>>) -> Run {
        let id = self.0.len() as u64;
        let phases = [(Some(from), FaultPhase::Injected), (to.into(), FaultPhase::Healed)];
        let rows = phases.map(|(at, phase)| Some((at?, Row::Fault(kind, node, id, phase))));
        self.0.extend(rows.into_iter().flatten());
        self
    }

    /// Broker 2 takes over `t-0` while it is in sync.
    fn failing_over(self, at: i64) -> Run {
        self.leader(at, "t", 2, 1).in_sync(at, "t", &[2, 3])
    }

    fn recorded(mut self, is_complete: bool) -> Cluster {
        self.0.sort_by_key(|(at, _)| *at);
        let mut builder = Builder::default();
        for (row, (at, one)) in self.0.into_iter().enumerate() {
            let time = Some(at * SECOND);
            match one {
                Row::Cluster(node, seen) => {
                    builder.cluster(row, time, &ClusterNote { at: None, node, seen })
                }
                Row::Fault(kind, node, id, phase) => {
                    builder.fault(row, time, note(kind, node, id, phase), nature(kind));
                }
            }
        }
        builder.finish(Recorded { watches_leaders: is_complete, has_all_faults: is_complete })
    }

    fn exposed(self) -> Arc<Exposed> {
        Arc::clone(self.recorded(true).exposures.of("t-0"))
    }

    fn has_failover(self) -> bool {
        self.exposed().failover(seconds(100, 110)) != Answer::RuledOut
    }

    fn reaches_leader(self, risk: Risk) -> bool {
        self.exposed().all(risk).any(|one| one.reaches_leader)
    }
}

fn note(kind: FaultType, node: i32, fault: u64, phase: FaultPhase) -> FaultNote {
    FaultNote {
        f: kind.as_str().to_owned(),
        fault,
        phase,
        target: None,
        nodes: Some(vec![node]),
        key: None,
        witnessed: Some(true),
        witness: None,
        held_by_another_fault: None,
    }
}

fn nature(kind: FaultType) -> Nature {
    let (effect, impact) = match kind {
        FaultType::Kill => (Effect::TakesDown, Impact::EndsProcess),
        FaultType::Pause => (Effect::TakesDown, Impact::Stalls),
        FaultType::ClockSkew => (Effect::MovesClocks, Impact::AnyBroker),
        _ if kind.takes_data() => (Effect::TakesData, Impact::EndsProcess),
        _ => (Effect::Disturbs, Impact::AnyBroker),
    };
    let leaves_damage = kind.cost().leaves_damage;
    Nature {
        effect,
        impact: Some(impact),
        cost: Some(kind.cost()),
        leaves_damage,
        api: None,
        unnoticed_ns: 0,
    }
}

#[test]
fn only_an_election_of_the_partition_near_the_period_counts() {
    let after = |topic, at| Run::new().leader(at, topic, 2, 1).has_failover();
    assert_eq!([80, 95, 105, 115, 130].map(|at| after("t", at)), [false, true, true, true, false]);
    assert!(!after("u", 105));
}

#[test]
fn a_fault_after_the_period_counts_no_more_than_the_election_that_it_caused() {
    assert!(!Run::new().fault(FaultType::Kill, 1, 112, 114).failing_over(113).has_failover());
}

#[test]
fn an_unchanged_epoch_overrules_every_fault_but_the_end_of_the_leaders_process() {
    let after = |kind, node| Run::new().fault(kind, node, 101, 103).has_failover();
    assert!(after(FaultType::Kill, 1));
    assert!(
        !after(FaultType::Kill, 3)
            && !after(FaultType::Pause, 1)
            && !after(FaultType::Partition, 3)
    );
}

#[test]
fn an_election_that_is_seen_only_after_a_long_fault_may_have_been_at_its_beginning() {
    assert!(Run::new().fault(FaultType::Partition, 3, 101, 200).failing_over(205).has_failover());
    assert!(Run::new().fault(FaultType::Partition, 3, 101, None).has_failover());
}

#[test]
fn a_deposed_leader_answers_until_it_ends_or_hears_of_its_successor() {
    let after = |kind| Run::new().fault(kind, 1, 90, 97).failing_over(92);
    let answers =
        |run: Run, epoch| run.exposed().former_leader(0, seconds(100, 100), epoch).is_some();
    assert_eq!(
        [None, Some(0), Some(1)].map(|epoch| answers(after(FaultType::Pause), epoch)),
        [true, true, false]
    );
    assert!(!answers(after(FaultType::Kill), None));
    let follows =
        |at| after(FaultType::Pause).logs(at, 1, ReplicaStep::Follows { epoch: 1, end: 0 });
    assert_eq!([98, 102].map(|at| answers(follows(at), None)), [false, true]);
    // A leader that nobody saw may still run.
    assert!(answers(Run::new().fault(FaultType::Kill, 1, 90, 97).leader(92, "t", 2, 2), None));
}

#[test]
fn a_leader_that_restarts_may_forget_only_what_it_knew_before() {
    let exposed = Run::new().fault(FaultType::Kill, 1, 90, 97).exposed();
    let lacks = |since| exposed.former_leader(seconds(since, since).from, seconds(100, 100), None);
    assert_eq!([89, 98].map(|since| lacks(since).is_some()), [true, false]);
    let loses = |sent| exposed.find(Risk::Leader, seconds(sent, 100), |_| true).is_some();
    assert_eq!([89, 98].map(loses), [true, false]);
}

#[test]
fn an_election_is_clean_only_if_its_winner_was_seen_in_sync_and_undisturbed() {
    let is_unclean = |run: Run| run.reaches_leader(Risk::UncleanElection);
    assert!(!is_unclean(Run::new().failing_over(100)));
    assert!(is_unclean(Run::new().in_sync(50, "t", &[1, 3]).failing_over(100)));
    assert!(is_unclean(Run::new().leader(100, "t", 2, 1).in_sync(100, "t", &[2])));
    assert!(is_unclean(Run::new().fault(FaultType::Pause, 2, 95, 98).failing_over(100)));
}

#[test]
fn an_election_exposes_the_offsets_from_which_logs_can_have_diverged() {
    let leads =
        |epoch, start| ReplicaStep::Leads { epoch, start, watermark: None, producers: None };
    let first = Run::new().failing_over(100).logs(100, 2, leads(1, 50));
    let lowest = |run: Run| {
        run.exposed().find(Risk::Leader, seconds(500, 500), |_| true).map(|one| one.lowest)
    };
    assert_eq!(lowest(first.clone().logs(500, 3, leads(2, 70))), Some(70));
    // Broker 1 still has its own records from offset 50 on.
    assert_eq!(lowest(first.logs(500, 1, leads(2, 70))), Some(50));
}

#[test]
fn a_power_loss_reaches_a_leader_that_has_not_caught_up_since() {
    let reaches = |run: Run| run.reaches_leader(Risk::Storage);
    let of = |node| Run::new().fault(FaultType::LoseTail, node, 50, 55);
    assert_eq!([1, 2, 4].map(|node| reaches(of(node))), [true, false, false]);
    assert!(!reaches(of(1).failing_over(52)) && reaches(of(2).failing_over(100)));
    let returned = of(2).in_sync(51, "t", &[1, 3]).in_sync(57, "t", &[1, 2, 3]);
    assert!(!reaches(returned.failing_over(100)));
    // It may have led in the epoch that nobody saw.
    assert!(reaches(of(2).leader(100, "t", 3, 2)));
}

#[test]
fn damaged_files_and_a_wrong_clock_reach_a_leader_at_any_later_time() {
    for (kind, risk) in [(FaultType::BitFlip, Risk::Storage), (FaultType::ClockSkew, Risk::Clock)] {
        let run = Run::new().fault(kind, 2, 50, 55).in_sync(51, "t", &[1, 3]).in_sync(
            57,
            "t",
            &[1, 2, 3],
        );
        assert!(!run.clone().reaches_leader(risk) && run.failing_over(900).reaches_leader(risk));
    }
}

#[test]
fn a_leader_that_restarts_forgets_only_the_log_start_offsets_of_its_last_minute() {
    let forgets = |node, set| {
        let exposed = Run::new().fault(FaultType::Kill, node, 100, 105).exposed();
        exposed.find(Risk::LogStart, seconds(set, 200), |_| true).is_some()
    };
    assert_eq!([30, 90, 120].map(|set| forgets(1, set)), [false, true, false]);
    assert!(!forgets(2, 90));
}

#[test]
fn a_recorder_that_does_not_watch_leaders_overrules_and_rules_out_nothing() {
    let failover = |run: Run| run.recorded(false).exposures.of("t-0").failover(seconds(100, 110));
    assert!(failover(Run::new().fault(FaultType::Pause, 3, 101, 103)).event().is_some());
    assert_eq!(failover(Run::new()), Answer::NotRecorded);
    let model = Run::new().fault(FaultType::LoseTail, 4, 50, 55).recorded(false);
    assert!(model.exposures.of("t-0").all(Risk::Storage).any(|one| one.reaches_leader));
}

#[test]
fn a_partition_is_steady_between_the_faults_and_elections_around_a_period() {
    let is_steady = |run: Run| run.recorded(true).exposures.is_steady("t-0", seconds(100, 110));
    let around = Run::new().fault(FaultType::Kill, 3, 95, 99).fault(FaultType::Kill, 3, 111, 112);
    assert!(is_steady(around.failing_over(99).leader(105, "u", 2, 1).fault(
        FaultType::Kill,
        4,
        95,
        101
    )));
    assert!(!is_steady(Run::new().failing_over(105)));
    assert!(!is_steady(Run::new().fault(FaultType::Kill, 3, 95, 101)));
}

#[test]
fn a_coordinator_moves_with_an_internal_topic_if_the_history_has_one() {
    let has_moved = |run: Run| {
        let model = run.recorded(true);
        let exposed = model.exposures.of_coordinator(Coordinator::Group);
        exposed.find(Risk::UncleanElection, seconds(100, 110), |_| true).is_some()
    };
    let elsewhere = Run::new().leader(105, "u", 2, 1);
    assert!(has_moved(elsewhere.clone()));
    let recorded = elsewhere.leader(0, GROUPS, 1, 0);
    assert!(!has_moved(recorded.clone()) && has_moved(recorded.leader(105, GROUPS, 2, 1)));
}
