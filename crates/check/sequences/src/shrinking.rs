//! The ways to make a failing sequence simpler, and what it takes to meet its defect again.

use crate::step::{Op, Step};
use std::collections::BTreeSet;
use std::mem::discriminant;

/// One way to make a sequence simpler. Its last step is the one that fails, and stays.
#[derive(Debug, Clone)]
pub enum Edit {
    /// Leaves out the steps at these positions.
    Remove(Vec<usize>),
    /// Puts another step at a position.
    Replace(usize, Step),
}

/// How many stages [`edits`] has.
pub const STAGES: usize = 4;

/// The edits of a sequence, in stages from coarse to fine. A stage is worth trying once no edit of an earlier one keeps the failure.
#[must_use]
pub fn edits(steps: &[Step]) -> [Vec<Edit>; STAGES] {
    let earlier = 0..steps.len().saturating_sub(1);
    let all_that = |is_it: &dyn Fn(&Step) -> bool| {
        Vec::from_iter(earlier.clone().filter(|at| is_it(&steps[*at])))
    };
    let mut groups = BTreeSet::from([all_that(&Step::is_read)]);
    for step in steps {
        groups.insert(all_that(&|other| discriminant(&other.op) == discriminant(&step.op)));
    }
    let groups = groups.into_iter().filter(|group| group.len() > 1).map(Edit::Remove);
    let replacements = steps.iter().enumerate().flat_map(|(at, step)| {
        let simpler = step.op.simpler().into_iter().filter(|op| *op != step.op);
        let replace = move |op: Op| {
            let other = Step { op, version: None };
            Edit::Replace(
                at,
                Step { version: step.version.filter(|_| other.api() == step.api()), ..other },
            )
        };
        simpler.map(replace)
    });
    // Every try of a sequence with a restart has to wait for one, so the restart goes first.
    let restarts = all_that(&|step| matches!(step.op, Op::Restart(_)));
    [
        restarts.into_iter().map(|at| Edit::Remove(vec![at])).collect(),
        groups.collect(),
        earlier.clone().map(|at| Edit::Remove(vec![at])).collect(),
        replacements.collect(),
    ]
}

/// A sequence with all these edits. Of several replacements of one step, the first applies.
#[must_use]
pub fn edited(steps: &[Step], edits: &[Edit]) -> Vec<Step> {
    let mut all = Vec::from_iter(steps.iter().cloned().map(Some));
    for edit in edits.iter().rev() {
        match edit {
            Edit::Remove(positions) => positions.iter().for_each(|at| all[*at] = None),
            Edit::Replace(at, step) => all[*at] = all[*at].as_ref().map(|_| step.clone()),
        }
    }
    all.into_iter().flatten().collect()
}

/// The codes of the features of a step, and the names of its settings.
pub(crate) fn needs(step: &Step) -> impl Iterator<Item = String> {
    step.features().into_iter().map(|one| one.code()).chain(step.settings()).map(str::to_owned)
}

/// What a step needs, and the version of its request.
pub(crate) fn marks(step: &Step) -> BTreeSet<String> {
    needs(step).chain(version_mark(step, step.version)).collect()
}

fn version_mark(step: &Step, version: Option<i16>) -> Option<String> {
    Some(format!("{} v{}", step.api()?, version?))
}

/// What a sequence has to contain to meet a defect.
#[derive(Debug, Clone, Default)]
pub struct Trigger {
    /// One mark of each set.
    needs: Vec<BTreeSet<String>>,
    /// Whether a step before the failing one needs something unusual, so that the defect is in the broker's state.
    pub is_in_state: bool,
}

impl Trigger {
    /// The trigger of a sequence that cannot be made simpler.
    #[must_use]
    pub fn of(steps: &[Step]) -> Self {
        // A broker stores all settings alike, so a defect of that needs no particular one.
        let is_of_any = steps.last().is_some_and(|last| matches!(last.op, Op::DescribeSetting(_)));
        let mut features = BTreeSet::from_iter(steps.iter().flat_map(needs));
        for setting in steps.iter().flat_map(Step::settings).filter(|_| is_of_any) {
            features.remove(setting);
        }
        let is_in_state = steps.iter().rev().skip(1).any(|step| !step.features().is_empty());
        Trigger {
            needs: features.into_iter().map(|one| BTreeSet::from([one])).collect(),
            is_in_state,
        }
    }

    /// Adds that this step fails only in these versions.
    pub fn need_versions(&mut self, step: &Step, versions: &[i16]) {
        self.needs.push(versions.iter().filter_map(|one| version_mark(step, Some(*one))).collect());
    }

    pub(crate) fn is_met_by(&self, marks: &BTreeSet<String>) -> bool {
        self.needs.iter().all(|any| !any.is_disjoint(marks))
    }

    /// Whether these steps have all that the defect needs.
    #[must_use]
    pub fn is_met_in(&self, steps: &[Step]) -> bool {
        self.is_met_by(&steps.iter().flat_map(marks).collect())
    }

    /// Whether a sequence that fails in its last step has all that the defect needs.
    #[must_use]
    pub fn is_in(&self, steps: &[Step]) -> bool {
        let counts = |(at, step): &(usize, &Step)| !step.is_read() || at + 1 == steps.len();
        self.is_met_by(
            &steps.iter().enumerate().filter(counts).flat_map(|(_, step)| marks(step)).collect(),
        )
    }
}
