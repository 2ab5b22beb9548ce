//! How sends continued once all faults were healed.

use crate::rows::{FaultTimeline, Op, Recording, is_client};
use perjury_history::{Kind, MopRef};

/// How sends continued from some time.
#[derive(Debug, Clone, Copy, Default)]
pub struct Progress {
    /// When the faults were healed that had begun before the last send.
    pub healed: Option<i64>,
    /// Sends invoked since the healing.
    pub tries: u64,
    /// When the last of them was invoked.
    pub last_try: Option<i64>,
    /// When the first of them succeeded.
    pub first_ok: Option<i64>,
}

impl Progress {
    /// Clients need not recover from a fault that was over before they began.
    pub fn find(history: &Recording<'_>, around: &FaultTimeline) -> Self {
        let progress = Progress::after_faults(history, around);
        let began = (0..history.len())
            .find_map(|row| history.time(row).filter(|_| is_client(history, row)));
        if progress.healed < began { Progress::default() } else { progress }
    }

    /// Looks at the sends that were invoked once all faults were healed. A fault that begins after the last send changes nothing.
    fn after_faults(history: &Recording<'_>, around: &FaultTimeline) -> Self {
        let is_send = |row: &usize| {
            history.kind(*row) == Kind::Invoke && history.op(*row).writes() && sends(history, *row)
        };
        match (0..history.len()).rev().find(is_send).and_then(|row| history.time(row)) {
            Some(last_send) => {
                Progress::since(history, around.cluster.faults.all_healed(last_send))
            }
            None => Progress::default(),
        }
    }

    fn since(history: &Recording<'_>, healed: Option<i64>) -> Self {
        let mut progress = Progress { healed, ..Progress::default() };
        let Some(time) = healed else { return progress };
        for i in history.client_ops(Op::writes, |kind| kind == Kind::Invoke) {
            if history.time(i) < Some(time) || !sends(history, i) {
                continue;
            }
            progress.tries += 1;
            progress.last_try = history.time(i);
            let ok = history.pair(i).filter(|j| history.kind(*j) == Kind::Ok);
            let succeeded = ok.and_then(|j| history.time(j));
            progress.first_ok = progress.first_ok.into_iter().chain(succeeded).min();
        }
        progress
    }
}

#[inline]
fn sends(history: &Recording<'_>, i: usize) -> bool {
    history.mops(i).any(|m| matches!(m, MopRef::Send { .. }))
}
