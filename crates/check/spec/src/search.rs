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

pub(crate) fn search(known: &Known<'_>, budget: &mut u64) -> Searched {
    let mut log = Log::new(known);
    let (state, made, choices) = (State::default(), Vec::new(), Choices::default());
    let mut forks = vec![Fork { at: 0, state, made, mark: log.mark(), choices }];
    let mut visited = FxHashSet::default();
    let mut furthest = (0, Impossible::at(None, ""));
    while let Some(Fork { mut at, mut state, mut made, mark, mut choices }) = forks.pop() {
        log.restore(known, mark);
        loop {
            let Some((now, ..)) = known.completions.get(at) else {
                made.extend(log.has_lost(known).then_some(&LEADER_LOST));
                return Searched::Found(made, state.fates);
            };
            let (before, moves, mark) = (state.clone(), made.len(), log.mark());
            let (log, now) = (&mut log, *now);
            let (state_now, made_now) = (&mut state, &mut made);
            let mut model = Model {
                known,
                log,
                state: state_now,
                made: made_now,
                choices: &mut choices,
                at,
                now,
            };
            let step = model.complete();
            let Some(left) = budget.checked_sub(choices.spent.get().saturating_add(1)) else {
                return Searched::OverBudget;
            };
            *budget = left;
            if let Some(choices) = std::mem::take(&mut choices).following() {
                forks.push(Fork { at, state: before, made: made[..moves].to_vec(), mark, choices });
            }
            if let Err(why) = step {
                furthest = if now >= furthest.0 { (now, why) } else { furthest };
                break;
            }
            at += 1;
            // Without forks, behind or ahead, no state comes twice.
            let may_recur = !forks.is_empty() || !visited.is_empty();
            if may_recur && !visited.insert(digest(known, at, &state, log)) {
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
