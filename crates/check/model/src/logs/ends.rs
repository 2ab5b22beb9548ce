//! Where logs were first used and where they ended, and whether the final read came that far.

use super::layer::Logs;
use crate::excuses::excuse::Excuse;
use crate::records::Slot;
use crate::rows::{LAST_STABLE, Recorder, peeked, unplaced_keys};
use perjury_history::{Claim, IsolationLevel, KeyId, Kind};
use std::collections::BTreeSet;
use std::sync::OnceLock;

impl Logs<'_> {
    /// The end of a topic-partition's log when the history ended, if all its contents are known.
    pub fn end_of(&self, id: KeyId) -> Option<i64> {
        let ends = self.certain_ends.get_or_init(|| vec![OnceLock::new(); self.index.keys_len()]);
        *ends[id.index()].get_or_init(|| self.find_end(id))
    }

    /// Whether the last stable offset of a topic-partition had reached the target of the final read when it was last asked for.
    pub(crate) fn was_stable_at_the_end(&self, id: KeyId) -> bool {
        let find = || {
            let (mut all, read) = (BTreeSet::new(), self.around.final_read.as_ref()?);
            for ends in self.ends.iter().filter(|ends| ends.invoked > read.begin) {
                let (Some(id), Some(stable)) =
                    (self.key_named(&ends.key), ends.figures[LAST_STABLE])
                else {
                    continue;
                };
                if read.targets.get(&ends.key).is_some_and(|target| stable >= *target) {
                    all.insert(id)
                } else {
                    all.remove(&id)
                };
            }
            Some(all)
        };
        self.stable.get_or_init(|| find().unwrap_or_default()).contains(&id)
    }

    /// Whether a `read_uncommitted` consumer found this record in the log during the final read.
    pub fn is_stored(&self, id: KeyId, slot: Slot) -> bool {
        let find = || {
            let begin = self.around.final_read.as_ref().map_or(usize::MAX, |read| read.begin);
            let records = self
                .observed()
                .peeks
                .iter()
                .filter(|row| **row > begin)
                .flat_map(|row| peeked(self.history, *row));
            let slot = |(name, offset, value)| {
                let id = self.key_named(name)?;
                Some((
                    id,
                    self.index
                        .key(id)
                        .slot_of_record(Some(offset), self.history.value_id(&value)?)?,
                ))
            };
            records.filter_map(slot).collect()
        };
        self.stored.get_or_init(find).contains(&(id, slot))
    }

    /// The row before which nothing was sent to a topic-partition or read from it.
    pub(crate) fn first_use(&self, id: KeyId) -> usize {
        let all = self.first_uses.get_or_init(|| vec![OnceLock::new(); self.index.keys_len()]);
        let key = self.index.key(id);
        let began = |slot| match key.senders(slot) {
            [] => key.sent_at(slot).or(key.first_read(slot)),
            senders => senders.iter().map(|one| one.invoked).min(),
        };
        *all[id.index()].get_or_init(|| key.slots().map(began).min().flatten().unwrap_or(0))
    }

    /// The first row in which a record was sent that some version of a log had at this offset or beyond it.
    pub fn first_sent_from(&self, id: KeyId, offset: i64) -> Option<usize> {
        let all = self.first_sends.get_or_init(|| vec![OnceLock::new(); self.index.keys_len()]);
        let key = self.index.key(id);
        let rows = all[id.index()].get_or_init(|| {
            let sent = |slot: Slot| key.first_sent_at(slot).unwrap_or(0);
            let first = |place: u32| key.values_at(place).into_iter().map(sent).min().unwrap_or(0);
            let mut rows = Vec::from_iter((0..).take(key.len()).map(first));
            (1..rows.len()).rev().for_each(|at| rows[at - 1] = rows[at - 1].min(rows[at]));
            rows
        });
        rows.get(key.index_from(offset) as usize).copied()
    }

    /// Why a log may be longer than [`Logs::end_of`] says.
    pub fn unrecorded_sends(&self) -> Option<Excuse> {
        const RULE: &str = "A producer that is not in the history may have made the log longer.";
        self.history.lacks(Claim::AllProducers).then(|| Excuse::unless(Claim::AllProducers, RULE))
    }

    /// The end of a topic-partition's log when the history ended, if all its contents are known: transactions leave markers, retries
    /// without idempotence leave copies, and sends of unknown outcome may have been written. If it is unknown whether there are
    /// transactions, one marker may be at the end.
    fn find_end(&self, id: KeyId) -> Option<i64> {
        let key = self.index.key(id);
        let config = &self.promises.config;
        let leaves_open = |row| self.promises.leaves_open(self.history, row);
        let is_open = |slot: Slot| {
            let has_failed =
                key.was_sent(slot, Kind::Fail) && !key.writer(slot).is_some_and(leaves_open);
            key.was_sent_again(slot) || (key.first_and_last(slot).is_none() && !has_failed)
        };
        let last = u32::try_from(key.len().checked_sub(1)?).ok()?;
        // A producer that is not in the history leaves holes.
        let is_whole = key.offset_at(last).saturating_sub(key.offset_at(0)) == i64::from(last);
        let writes_once = !key.producers.has_transactions && !key.producers.may_copy;
        // Only a recorded producer shows where the log ends: a consumer may lag.
        let is_last_sent = key.writer(key.picked_at(last)).is_some();
        // Records whose partition was left to the client may be here.
        let has_unplaced = !unplaced_keys(self.history, id).is_empty();
        let is_known =
            is_whole && writes_once && is_last_sent && !has_unplaced && !key.slots().any(is_open);
        let marker = i64::from(config.transactional.is_none());
        is_known.then(|| key.offset_at(last).saturating_add(1 + marker))
    }
}

/// Whether the final read came as far as it says. Perjury's recorder also reports a target as reached when nothing more arrives, as behind
/// an open transaction.
pub(crate) fn reaches_target(ctx: &Logs<'_>, id: KeyId) -> bool {
    !ctx.history.is_run() || sees_all(ctx, id)
}

/// Whether no open transaction can have hidden a record from the final read.
pub(crate) fn sees_all(ctx: &Logs<'_>, id: KeyId) -> bool {
    let is_plain = || {
        ctx.history.recorder == Recorder::Perjury
            && ctx.history.stated_config().transactional == Some(false)
    };
    ctx.history.stated_config().isolation_level == Some(IsolationLevel::ReadUncommitted)
        || is_plain()
        || ctx.was_stable_at_the_end(id)
}
