//! Checks the goals of a named plan against the history.

use crate::report::{FaultReport, Goal, Report};
use crate::words;
use perjury_history::note::{ClusterNote, Observation, RunNote};
use perjury_history::{FaultType, History, Note};
use perjury_model::recovery::elections::ms;
use perjury_rules::names;

/// The goals that the history's note `goals` names, with what was measured; none without such a note.
pub(crate) fn measure(history: &History, report: &Report) -> Vec<Goal> {
    let aims = history.other_rows().find_map(|i| match history.note(i) {
        Some(Note::Run(RunNote::Goals { formation_ms, election_ms })) => {
            Some((formation_ms, election_ms))
        }
        _ => None,
    });
    let Some((formation_ms, election_ms)) = aims else { return Vec::new() };
    let kills: Vec<_> = report
        .availability
        .faults
        .iter()
        .filter(|fault| fault.f == FaultType::Kill.as_str())
        .collect();
    let mut goals = Vec::new();
    if let Some(most) = formation_ms {
        let measured = report.availability.formation_ms;
        let met = measured.is_some_and(|ms| ms <= most);
        goals.push(goal("formation", &format!("at most {most} ms"), in_ms(measured), Some(met)));
    }
    if let Some(most) = election_ms {
        let all: Option<Vec<u64>> = kills.iter().map(|fault| fault.election_ms).collect();
        let measured = all.and_then(|all| all.into_iter().max());
        let met = measured.is_some_and(|ms| ms < most);
        goals.push(goal("election", &format!("less than {most} ms"), in_ms(measured), Some(met)));
    }
    if let Some(election) = kills.iter().find_map(|kill| raft_election(history, kill)) {
        goals.push(goal("Raft election", "", in_ms(election.ms), None));
    }
    let first = kills.iter().filter_map(|fault| fault.first_ok_send_after_ms).max();
    goals.push(goal("first acknowledged write after the kill", "", in_ms(first), None));
    goals.push(goal("longest outage", "", in_ms(report.availability.longest_gap_ms), None));
    let fates = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
    let read_all = report.coverage.final_read == names::READ_COMPLETED && fates.undetermined == 0;
    let [acknowledged, lost, present] =
        [fates.acknowledged, fates.lost, fates.present].map(words::count);
    let shown = format!("{lost} lost of {acknowledged} acknowledged");
    let met = fates.lost == 0 && read_all;
    goals.push(goal("loss", "no acknowledged write lost", shown, Some(met)));
    let shown = format!("{present} of {acknowledged} acknowledged");
    let all = fates.acknowledged > 0 && fates.present == fates.acknowledged;
    goals.push(goal(
        "consumed",
        "every acknowledged write read back",
        shown,
        Some(all && read_all),
    ));
    goals
}

/// The election that follows the kill of the quorum's leader.
struct RaftElection {
    /// How long it took until another broker led the quorum, if one did.
    ms: Option<u64>,
}

/// `None` unless this kill hit the leader of the quorum.
fn raft_election(history: &History, kill: &FaultReport) -> Option<RaftElection> {
    let (start, mut leader) = (kill.start?, None);
    for row in history.other_rows() {
        let Some(Note::Cluster(ClusterNote { at, node: Some(node), seen })) = history.note(row)
        else {
            continue;
        };
        let time = at.and_then(|at| i64::try_from(at).ok()).or(history.time(row))?;
        let leads = match seen {
            Observation::RaftLeader { .. } => true,
            // A broker logs its election before others can tell of it.
            other => time > start && other.is_raft_election_won(),
        };
        if leads && time <= start {
            leader = Some(node);
        } else if leads && !kill.nodes.contains(&node) && kill.end.is_none_or(|end| time <= end) {
            return kill.nodes.contains(&leader?).then(|| RaftElection { ms: ms(time - start) });
        }
    }
    kill.nodes.contains(&leader?).then_some(RaftElection { ms: None })
}

fn goal(name: &str, aim: &str, measured: String, met: Option<bool>) -> Goal {
    Goal { name: name.to_owned(), aim: aim.to_owned(), measured, met }
}

fn in_ms(measured: Option<u64>) -> String {
    measured.map_or_else(|| "not seen".to_owned(), |ms| format!("{ms} ms"))
}
