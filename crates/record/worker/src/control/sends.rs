//! Notices during the main phase that a producer of a driver is stuck, and lets a control work beside it.

use super::{Control, Job, STACK_AFTER};
use crate::session::{Role, Shared};
use crate::witness;
use parking_lot::Mutex;
use perjury_history::recovery::Stall;
use perjury_history::witness::Testimony;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// After this long without an attempt the workload has left the producer alone, so the time says nothing about the library.
const IDLE_NS: i64 = 1_000_000_000;
/// How long a producer may make no progress before a control starts. Most failovers are over by then.
const CONTROL_AFTER: Duration = Duration::from_secs(2);

/// Where a producer writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Destination {
    Partition(i32),
    /// A transaction needs its coordinator, and may write to any partition.
    Transaction,
}

#[derive(Debug)]
struct Stuck {
    stall: Stall,
    control: Control,
    /// How many attempts are in progress.
    attempts: u32,
}

/// The destinations to which one thread has tried to write since its last success there. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct StuckSends(Arc<Mutex<BTreeMap<Destination, Stuck>>>);

impl StuckSends {
    /// Notes that this process begins an attempt.
    pub(crate) fn begin(&self, shared: &Arc<Shared>, role: &Role, process: u32, to: Destination) {
        // A control would make a run look alive in which the library has never written.
        let has_worked = shared.progress.sends_ok.load(Ordering::Relaxed) > 0;
        let is_watched = shared.driver.is_some()
            && shared.witness.is_some()
            && shared.plan.workload.describe().has_control_during_faults
            && !shared.survivors.are_due();
        if !is_watched || !has_worked {
            return;
        }
        let (mut all, now) = (self.0.lock(), shared.recorder.now());
        let is_idle = |_: &_, one: &mut Stuck| one.attempts == 0 && now - one.stall.until > IDLE_NS;
        all.extract_if(.., is_idle).for_each(|(_, stuck)| stuck.record(shared));
        let stuck = all.entry(to).or_insert_with(|| {
            let partitions = match to {
                Destination::Partition(partition) => vec![partition],
                Destination::Transaction => Vec::from_iter(0..role.topic.partitions),
            };
            let stall = Stall {
                keys: partitions.iter().map(|partition| role.topic.key(*partition)).collect(),
                id: role.transactional.as_ref().map(|own| own.id.clone()),
                process: Some(process),
                since: now,
                until: now,
                has_worked: true,
                ..Stall::default()
            };
            let control = Control::beside(
                shared,
                Job::Write { role: role.clone(), partitions },
                CONTROL_AFTER,
            );
            Stuck { stall, control, attempts: 0 }
        });
        stuck.attempts += 1;
    }

    /// Notes that an attempt has ended, and that the thread has replaced its client if it had to. A success ends the stall.
    pub(crate) fn ended(&self, shared: &Shared, to: Destination, error: Option<&str>) {
        let mut all = self.0.lock();
        let Some(stuck) = all.get_mut(&to) else { return };
        stuck.attempts = stuck.attempts.saturating_sub(1);
        stuck.stall.until = shared.recorder.now();
        if let Some(error) = error {
            stuck.stall.tries += 1;
            *stuck.stall.errors.entry(error.to_owned()).or_default() += 1;
        } else if let Some(stuck) = all.remove(&to) {
            stuck.record(shared);
        }
    }

    /// Ends all stalls, because the thread has stopped trying.
    pub(crate) fn end(&self, shared: &Shared) {
        for mut stuck in std::mem::take(&mut *self.0.lock()).into_values() {
            if stuck.attempts > 0 {
                stuck.stall.until = shared.recorder.now();
            }
            stuck.record(shared);
        }
    }
}

impl Stuck {
    /// Every fault delays some writes, so only a stall during which the control worked gets a row.
    fn record(mut self, shared: &Shared) {
        if self.control.successes() >= STACK_AFTER {
            self.control.describe(shared, &mut self.stall);
            let timeouts_ms = crate::driver::settings::failover_ms(shared.setup());
            let row = Testimony::Stalled { stall: Box::new(self.stall), timeouts_ms };
            // A failed recorder also fails its next caller.
            let _ = witness::record(&shared.recorder, &row);
        }
    }
}
