//! Causes of log end offsets that went backwards: a new leader that had not caught up, or a deposed one.
//!
//! Both report a lower offset than before, just after an election, so the only difference is which one responded. It was the new
//! leader if the response has its epoch, or if its predecessor was not running. It was not if the new leader had already reported a
//! higher offset.

use super::Proof;
use super::chain::{self, elected};
use super::provers::Fit;
use crate::facts::Context;
use crate::finding::{Link, Step};
use crate::names::cause;
use crate::observations::{Ends, FIGURES, LEADER_EPOCH, Op, Term};
use crate::report::Example;

/// Proves why the later of the example's two responses had a lower offset.
pub(super) fn prove(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    let name = example.key.as_deref()?;
    let answer = |op: u64| ctx.observed().ends.iter().find(|e| e.row as u64 == op && e.key == name);
    let [earlier, later] = example.ops[..] else { return None };
    let (earlier, later) = (answer(earlier)?, answer(later)?);
    let mut ends = (0..LEADER_EPOCH)
        .filter_map(|at| Some((FIGURES[at], earlier.figures[at]?, later.figures[at]?)));
    let (figure, more, less) = ends.find(|(_, more, less)| less < more)?;
    let replied = ctx.history.time(earlier.row)?;
    let (asked, answered) = (ctx.history.time(later.invoked)?, ctx.history.time(later.row)?);
    let names = |reply: &Ends, term: &Term| {
        term.epoch.is_some_and(|epoch| reply.figures[LEADER_EPOCH] == Some(epoch.into()))
    };
    // A leader may answer before its election is seen.
    let is_known =
        |term: &Term| term.time <= answered || names(earlier, term) || names(later, term);
    let terms = &ctx.around.nodes.of(name)?.terms;
    let (term, before) = terms[..=terms.iter().rposition(is_known)?].split_last()?;
    let (start, former) =
        (term.start?, before.iter().rfind(|t| t.node != term.node).map(|t| t.node));
    let is_away = |node: i32| ctx.around.nodes.away(node, asked, answered) == [(asked, answered)];
    let by_new = match later.figures[LEADER_EPOCH] {
        Some(_) => names(later, term),
        None => former.is_none_or(is_away),
    };
    let is_late = ctx.history.time(earlier.invoked)? >= term.time;
    let had_answered = names(earlier, term) || more > start || (more == start && is_late);
    let (cause, why, by) = if by_new && more <= start {
        let why = format!(
            "Broker {} became leader of {name} and reported the end of the log before it knew how far its predecessor had committed.",
            term.node
        );
        (cause::NEW_LEADER_BEHIND, why, [former, Some(term.node)])
    } else if !by_new && had_answered && less <= start {
        let why = format!(
            "Broker {} had been deposed as leader of {name} but kept answering with stale data.",
            former?
        );
        (cause::DEPOSED_LEADER_ANSWERS, why, [Some(term.node), former])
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
pub(super) fn fits(ctx: &Context<'_>, example: &Example) -> Option<Vec<Fit>> {
    /// How long after an election is seen a leader may be behind, and how long before that it may answer.
    const AFTER_NS: i64 = 10_000_000_000;
    const BEFORE_NS: i64 = 1_000_000_000;
    let mut rows = example.ops.iter().filter_map(|op| usize::try_from(*op).ok());
    let asked =
        rows.rfind(|row| matches!(ctx.history.op(*row), Op::ListOffsets | Op::OffsetsForTimes))?;
    let (time, terms) =
        (ctx.history.time(asked)?, &ctx.around.nodes.of(example.key.as_deref()?)?.terms);
    let is_near = terms
        .iter()
        .skip(1)
        .any(|term| (-BEFORE_NS..AFTER_NS).contains(&time.saturating_sub(term.time)));
    (is_near && prove(ctx, example).is_none())
        .then(|| [cause::DEPOSED_LEADER_ANSWERS, cause::NEW_LEADER_BEHIND].map(Fit::alone).into())
}
