//! Causes of log end offsets that went backwards: a new leader that had not caught up, or a deposed one.
//!
//! Both report a lower offset than before, just after an election, so the only difference is which one responded. It was the new
//! leader if the response has its epoch, or if its predecessor was not running. It was not if the new leader had already reported a
//! higher offset.

use crate::case::CaseToExplain;
use crate::chain::{self, elected};
use crate::context::Context;
use crate::proof::{PossibleCause, Proof};
use perjury_model::Period;
use perjury_model::brokers::exposure::Risk;
use perjury_model::brokers::replicas::LeaderEpoch;
use perjury_model::rows::{Ends, FIGURES, HIGH_WATERMARK, LEADER_EPOCH, Op, period};
use perjury_report::catalogue::causes;
use perjury_report::finding::{Link, Step};

/// Proves why the later of the case's two responses had a lower offset.
pub(crate) fn prove(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let name = case.partition;
    let answer = |row: usize| ctx.ends.iter().find(|e| e.row == row && e.key == name);
    let [earlier, later] = case.pair()?;
    let (earlier, later) = (answer(earlier)?, answer(later)?);
    let mut ends = (0..LEADER_EPOCH)
        .filter_map(|at| Some((FIGURES[at], earlier.figures[at]?, later.figures[at]?)));
    let (figure, more, less) = ends.find(|(_, more, less)| less < more)?;
    let replied = ctx.history.time(earlier.row)?;
    let (asked, answered) = (ctx.history.time(later.invoked)?, ctx.history.time(later.row)?);
    let names = |reply: &Ends, term: &LeaderEpoch| {
        term.epoch.is_some_and(|epoch| reply.figures[LEADER_EPOCH] == Some(epoch.into()))
    };
    // A leader may answer before its election is seen.
    let is_known =
        |term: &LeaderEpoch| term.time <= answered || names(earlier, term) || names(later, term);
    let terms = case.log(ctx)?.leaders();
    let (term, before) = terms[..=terms.iter().rposition(is_known)?].split_last()?;
    let (start, former) =
        (term.start?, before.iter().rfind(|t| t.node != term.node).map(|t| t.node));
    let request = Period { from: asked, to: answered };
    let is_away = |node: i32| ctx.cluster.brokers.downtimes(node, request) == [request];
    let by_new = match later.figures[LEADER_EPOCH] {
        Some(_) => names(later, term),
        None => former.is_none_or(is_away),
    };
    // A leader whose log was rolled back knows no better.
    if ctx
        .cluster
        .rollback(name, Period { from: replied.min(term.time), to: answered.max(term.time) })
        .is_some()
    {
        return None;
    }
    let is_late = ctx.history.time(earlier.invoked)? >= term.time;
    let had_answered = names(earlier, term) || more > start || (more == start && is_late);
    // A leader whose high watermark has reached the start of its epoch knows all that was committed, whatever else it reports.
    let has_caught_up = later.figures[HIGH_WATERMARK].is_some_and(|watermark| watermark >= start);
    let (cause, why, by) = if by_new && more <= start && !has_caught_up {
        let why = format!(
            "Broker {} became leader of {name} and reported the end of the log before it knew how far its predecessor had committed.",
            term.node
        );
        (causes::NEW_LEADER_BEHIND, why, [former, Some(term.node)])
    } else if !by_new && had_answered && less <= start {
        let why = format!(
            "Broker {} had been deposed as leader of {name} but kept answering with stale data.",
            former?
        );
        (causes::DEPOSED_LEADER_ANSWERS, why, [Some(term.node), former])
    } else {
        return None;
    };
    let link = |(row, end, node): (usize, i64, Option<i32>)| {
        let done = format!("was told {figure} {end} for {name}");
        Link {
            label: format!("is told {figure} {end}"),
            ..chain::did(ctx, Step::Read, row, node, done)
        }
    };
    let mut links = Vec::from([(earlier.row, more, by[0]), (later.row, less, by[1])].map(link));
    links[1].label += &format!(", after it had been {more}");
    links.extend(former.and_then(|node| chain::fault_of(ctx, node, term.time)));
    links.extend(chain::faults(ctx, replied.min(term.time), answered));
    links.push(elected(ctx, term, ""));
    Some(Proof::new(cause, why, name.to_owned(), links))
}

/// An answer soon after a change of leaders may have come from either of them.
pub(crate) fn possible_causes(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
) -> Option<Vec<PossibleCause>> {
    let is_query =
        |row: &&usize| matches!(ctx.history.op(**row), Op::ListOffsets | Op::OffsetsForTimes);
    let asked = *case.rows.iter().rfind(is_query)?;
    let request = period(ctx.history, ctx.began(asked), asked);
    ctx.cluster
        .exposures
        .of(case.partition)
        .recent(Risk::Leader, request, |one| one.elected.is_some())?;
    let both = [causes::DEPOSED_LEADER_ANSWERS, causes::NEW_LEADER_BEHIND].map(PossibleCause::new);
    prove(ctx, case).is_none().then(|| both.into())
}
