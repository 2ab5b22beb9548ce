//! Whether a task that made no progress after the healing was stuck, or may only have been slow.

use crate::brokers::cluster::Cluster;
use crate::period::Period;
use crate::records::Records;
use crate::rows::leaves_open;
use perjury_history::OpError;
use perjury_history::recovery::{CONTROL_READS_MIN, Stall, Task};

/// How many equal answers are a refusal throughout.
const REFUSALS_MIN: u64 = 3;

/// A task that the recorder gave up on.
#[derive(Clone, Copy)]
pub struct Stalled<'c> {
    /// The row that records it.
    pub row: usize,
    /// What the recorder saw.
    pub stall: &'c Stall,
    /// For how many nanoseconds it made no progress while the recorder was awake.
    pub ns: i64,
    /// Why it may not be stuck.
    pub doubt: Option<&'static str>,
}

/// All tasks that the recorder gave up on, in order.
pub fn stalls<'c>(ctx: &'c Records<'c>) -> impl Iterator<Item = Stalled<'c>> {
    let damage = (!ctx.around.recoveries.is_empty()).then(|| damage(ctx)).flatten();
    ctx.around.recoveries.iter().flat_map(move |(row, recovery)| {
        recovery.stalls.iter().map(move |stall| {
            let ns = ctx.around.between(stall.since, stall.until);
            let has_control = stall.control_reads >= CONTROL_READS_MIN;
            // The limit of a watch is the operator's, and a broker that is away is what they want to hear of.
            if ctx.around.is_watch {
                return Stalled { row: *row, stall, ns, doubt: None };
            }
            // The control does what a consumer does, so it shows that the cluster can.
            let doubt = if !(stall.has_worked || (has_control && matches!(stall.task, Task::Read | Task::ReadBack))) {
                Some("It had not worked before either, so the cluster may not support or permit it.")
            } else if ns.unsigned_abs() / 1_000_000 < recovery.timeouts_ms {
                Some("Its timeouts may explain that: raise --recovery-time-limit.")
            } else if !has_control && refusal(stall).is_none() {
                Some("A second client was also stuck, so the machine or the whole cluster may be slow.")
            } else if had_no_lasting_leader(ctx, stall, recovery.timeouts_ms) {
                Some("Leaders kept changing meanwhile, so the machine or the whole cluster may be slow.")
            } else {
                None
            };
            Stalled { row: *row, stall, ns, doubt: damage.or(doubt) }
        })
    })
}

/// Whether a task needed the leaders of its partitions, and none of them led for as long as its timeouts. A new leader has to be found,
/// and to load what it serves. That the control reads in between does not show that there was time for this.
fn had_no_lasting_leader(ctx: &Records<'_>, stall: &Stall, timeouts_ms: u64) -> bool {
    let kept_changing = |key: &String| {
        let Some(replicas) = ctx.cluster.logs.of(key) else { return false };
        let pairs = replicas.leaders_between(stall.since, stall.until).array_windows();
        let changes = pairs.filter(|[old, new]| old.node != new.node).map(|[_, new]| new.time);
        let times = Vec::from_iter([stall.since].into_iter().chain(changes).chain([stall.until]));
        times.array_windows().all(|[from, to]| {
            ctx.around.between(*from, *to).unsigned_abs() / 1_000_000 < timeouts_ms
        })
    };
    !matches!(stall.task, Task::Group | Task::Transaction)
        && !stall.keys.is_empty()
        && stall.keys.iter().all(kept_changing)
}

/// How long the rules about recovery and starvation wait, in milliseconds, where nobody has set a budget.
const WAIT_MS: u64 = 60_000;

/// From how many milliseconds on a wait is listed. Without a budget, a history that shows its recovery is judged by that alone.
pub fn listed_from(ctx: &Records<'_>, budget_ms: Option<u64>) -> Option<u64> {
    budget_ms.or(ctx.around.recoveries.is_empty().then_some(WAIT_MS))
}

/// What was not healed, if anything.
fn damage(ctx: &Records<'_>) -> Option<&'static str> {
    let (Cluster { brokers, faults, .. }, promises) = (ctx.cluster, ctx.promises);
    if !brokers.crashes().is_empty() || brokers.stuck().next().is_some() {
        Some("A broker had ended or had not come back.")
    } else if faults.has_unhealed() {
        Some("A fault was not healed.")
    } else if faults.has_left_damage(promises.risks.observed.last)
        || promises.under(promises.worst_faults()).storage_at_risk()
    {
        Some("A fault had destroyed stored data, which healing does not undo.")
    } else {
        None
    }
}

/// The code with which every attempt was refused. A timeout is no refusal.
pub fn refusal(stall: &Stall) -> Option<&str> {
    let (code, count) = stall.errors.first_key_value()?;
    let error = OpError { code: code.clone(), message: String::new() };
    (*count == stall.tries && *count >= REFUSALS_MIN && !leaves_open(&error)).then_some(code)
}

impl<'c> Stalled<'c> {
    /// Whether clients kept asking and the brokers kept refusing, and no new client fared better.
    pub fn is_unserved(&self) -> bool {
        self.stall.new_client_works != Some(true)
            && self.stall.unserved.as_ref().is_some_and(|one| one.responses >= REFUSALS_MIN)
    }

    /// The error that brokers kept logging meanwhile.
    pub fn lasting_error(&self, ctx: &'c Records<'c>) -> Option<&'c str> {
        ctx.cluster.brokers.lasting_error(Period { from: self.stall.since, to: self.stall.until })
    }
}
