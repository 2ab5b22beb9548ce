//! What became of each record in one trial.

use super::{Facts, Judged};
use crate::entry::Input;
use crate::outcome::Outcome;
use perjury_report::ledger::{FateOffsets, Fates, Ledger, PartitionLedger, Spans};
use perjury_report::words;
use std::collections::{BTreeMap, BTreeSet};

/// A filtered record counts as removed. A state tells only whether all records are in it.
pub(super) fn of(facts: &Facts<'_>, one: &Judged<'_>) -> Ledger {
    let ids = |inputs: &[Input]| inputs.iter().map(|input| input.id).collect::<BTreeSet<_>>();
    let Outcome { lost, undetermined, repeated, .. } = &one.outcome;
    let (lost, undetermined, repeated) = (ids(lost), ids(undetermined), ids(repeated));
    let (is_state, is_whole) = (facts.app.effects.is_empty(), one.outcome.is_whole(facts.app));
    let mut by_key: BTreeMap<_, (Fates, [Spans; 5])> = BTreeMap::new();
    for Input { id, partition, offset, .. } in &one.trial.inputs {
        let (fates, [present, gone, removed, open, twice]) =
            by_key.entry((words::natural(partition), partition)).or_default();
        let (count, spans) = match id {
            _ if lost.contains(id) => (&mut fates.lost, gone),
            _ if undetermined.contains(id) || is_state && !is_whole => {
                (&mut fates.undetermined, open)
            }
            _ if facts.expected.total(*id) == 0 && !is_state => (&mut fates.removed, removed),
            _ => {
                if repeated.contains(id) {
                    fates.duplicated += 1;
                    twice.add(*offset);
                }
                (&mut fates.present, present)
            }
        };
        *count += 1;
        spans.add(*offset);
        fates.acknowledged += 1;
    }
    let mut ledger = Ledger::default();
    for ((_, key), (fates, spans)) in by_key {
        let [present, lost, removed, undetermined, duplicated] = spans.map(Into::into);
        let offsets = FateOffsets { present, lost, removed, undetermined, duplicated };
        ledger.fates += fates;
        ledger.partitions.push(PartitionLedger { key: key.clone(), fates, offsets });
    }
    ledger
}
