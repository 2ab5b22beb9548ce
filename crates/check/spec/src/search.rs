//! A depth-first search through the model's choices on one partition, which visits no state twice.

use crate::known::{Fates, Known};
use crate::model::log::{LEADER_LOST, Log, Mark};
use crate::model::{Impossible, Model, State};
use crate::moves::Move;
use crate::trace::Row;
use rustc_hash::FxHashSet;
use std::cell::Cell;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The choices of the model at one completion. Trying them again takes the next combination.
#[derive(Debug, Default)]
pub(crate) struct Choices {
    /// For each choice so far, which option is taken and how many there are.
    taken: Vec<(usize, usize)>,
    next: usize,
    spent: Cell<u64>,
}

impl Choices {
    /// One of these options, if there are any.
    pub(crate) fn among<T: Copy>(&mut self, options: &[T]) -> Option<T> {
        if options.len() < 2 {
            return options.first().copied();
        }
        if self.next == self.taken.len() {
            self.taken.push((0, options.len()));
        }
        self.next += 1;
        Some(options[self.taken[self.next - 1].0])
    }

    /// Counts work against the budget.
    pub(crate) fn spend(&self, steps: usize) {
        self.spent.set(self.spent.get().saturating_add(steps as u64));
    }

    /// The combination after this one.
    fn following(mut self) -> Option<Choices> {
        while let Some((option, options)) = self.taken.pop() {
            if option + 1 < options {
                self.taken.push((option + 1, options));
                return Some(Choices { taken: self.taken, ..Choices::default() });
            }
        }
        None
    }
}

/// How a search ended.
#[derive(Debug)]
pub(crate) enum Searched {
    /// With an execution: its moves, and the outcomes that it gave to transactions.
    Found(Vec<&'static Move>, Fates),
    /// Without one: the furthest completion that any execution reached, and why it ended there.
    Exhausted(Row, Impossible),
    OverBudget,
}

/// A place from which the search goes on.
struct Fork {
    at: usize,
    state: State,
    made: Vec<&'static Move>,
    mark: Mark,
    choices: Choices,
}

/// How many earlier offsets of a group, and positions that its members may commit, an execution recalls.
#[derive(Debug)]
pub(crate) struct Recall {
    most: usize,
    has_forgotten: bool,
}

impl Recall {
    /// Enough for nearly every history. Without a limit each look-up would take time for every consumer that ever failed.
    const RECENT: usize = 32;

    /// Forgets the oldest of these, if there are too many.
    pub(crate) fn limit<T>(&mut self, all: &mut Vec<T>) {
        self.has_forgotten |= all.len() > self.most;
        all.drain(..all.len().saturating_sub(self.most));
    }
}

/// The state is copied once for this many completions that nothing has reached before, unless one of them has a choice.
const STRIDE: usize = 64;
/// Copying or scanning this many parts of a state costs about one step.
pub(crate) const PARTS_PER_STEP: usize = 8;

/// An execution that forgets something is still one. But only a search that forgets nothing shows that there is none.
pub(crate) fn search(known: &Known<'_>, budget: &mut u64) -> Searched {
    let mut recall = Recall { most: Recall::RECENT, has_forgotten: false };
    match explore(known, &mut recall, budget) {
        Searched::Exhausted(..) if recall.has_forgotten => {
            explore(known, &mut Recall { most: usize::MAX, ..recall }, budget)
        }
        searched => searched,
    }
}

fn explore(known: &Known<'_>, recall: &mut Recall, budget: &mut u64) -> Searched {
    let mut log = Log::new(known);
    let (state, made, choices) = (State::default(), Vec::new(), Choices::default());
    let mut forks = vec![Fork { at: 0, state, made, mark: log.mark(), choices }];
    let mut visited = FxHashSet::default();
    let (mut furthest, mut frontier) = ((0, Impossible::at(None, "")), 0);
    while let Some(Fork { mut at, mut state, mut made, mark, mut choices }) = forks.pop() {
        log.restore(known, mark);
        loop {
            if at == known.completions.len() {
                made.extend(log.has_lost(known).then_some(&LEADER_LOST));
                return Searched::Found(made, state.fates);
            }
            let (from, before, moves, mark) = (at, state.clone(), made.len(), log.mark());
            let stride = if at < frontier { 1 } else { STRIDE.max(before.parts()) };
            choices.spend(before.parts() / PARTS_PER_STEP);
            let (mut step, mut now) = (Ok(()), 0);
            for (row, ..) in known.completions[from..].iter().take(stride) {
                let (log, state, made, choices) = (&mut log, &mut state, &mut made, &mut choices);
                now = *row;
                step = Model { known, log, state, made, choices, recall, at, now }.complete();
                let Some(left) = budget.checked_sub(choices.spent.take().saturating_add(1)) else {
                    return Searched::OverBudget;
                };
                (*budget, at) = (left, at + 1);
                if step.is_err() || choices.next > 0 {
                    break;
                }
            }
            frontier = frontier.max(at);
            // A fork may be some completions before the one to which its choices belong.
            let is_chosen = choices.next > 0;
            if is_chosen && let Some(choices) = std::mem::take(&mut choices).following() {
                let made = made[..moves].to_vec();
                forks.push(Fork { at: from, state: before, made, mark, choices });
            }
            if let Err(why) = step {
                furthest = if now >= furthest.0 { (now, why) } else { furthest };
                break;
            }
            // Without forks, behind or ahead, no state comes twice.
            let may_recur = choices.taken.is_empty() && (!forks.is_empty() || !visited.is_empty());
            if may_recur && !visited.insert(digest(known, at, &state, &log)) {
                break;
            }
        }
    }
    Searched::Exhausted(furthest.0, furthest.1)
}

fn digest(known: &Known<'_>, at: usize, state: &State, log: &Log) -> u64 {
    let mut hasher = DefaultHasher::new();
    (at, state).hash(&mut hasher);
    log.summarise(state.restarts().chain(known.open_since.get(at).copied()), &mut hasher);
    hasher.finish()
}
