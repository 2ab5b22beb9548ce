//! Statistical bounds on loss, given the size of a run.
//!
//! Writes under one fault are not independent, however many there are: the fault decides whether any are lost, and how
//! many. So the trials are *faults*. Each acknowledged write belongs to the first witnessed fault that ended after it, or
//! else to the last one ([`clusters`]).
//!
//! - If no write was lost in `n` leader kills, the chance that a kill loses any is at most `3 / n` at 95 % confidence (the rule
//!   of three). The same bound with writes as trials assumes independent writes, and no sentence states it.
//! - The chance that a write is lost is given by the interval of Clopper and Pearson (1934) in which each fault is one
//!   trial that is weighted by the fraction of its writes that were lost. That is the interval of Korn and Graubard (1998)
//!   for clustered samples with the largest possible design effect: it holds however strongly the writes under one fault
//!   are correlated, and assumes only that faults are independent.
//!
//! What is lost comes from the ledger. A bound is stated only if the fate of every record is known, and if there were enough trials for it
//! to exclude anything.

use crate::ledger::Fates;
use crate::report::Confidence;
use crate::words;
use perjury_history::Kind;
use perjury_rules::context::Context;
use statrs::distribution::{Beta, ContinuousCDF};

/// The fewest trials for which a bound is stated: with fewer, it would not even exclude a bug that strikes one time in ten.
const TRIALS_MIN: u64 = 30;
/// The probability in each tail of a 95 % interval.
const TAIL: f64 = 0.025;

/// The acknowledged writes that belong to one fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Cluster {
    /// How many were acknowledged.
    pub(crate) acknowledged: u64,
    /// How many of them are lost.
    pub(crate) lost: u64,
}

/// The acknowledged writes by witnessed fault, in the order of the faults' ends. Without a witnessed fault that ended
/// there are none.
pub(crate) fn clusters(ctx: &Context<'_>) -> Vec<Cluster> {
    let around = ctx.around;
    let witnessed = around.cluster.faults.timeline().iter().filter(|f| f.witnessed);
    let mut ends: Vec<i64> = witnessed.filter_map(|f| around.end_of(f)).collect();
    ends.sort_unstable();
    let mut all = vec![Cluster::default(); ends.len()];
    let Some(last) = ends.len().checked_sub(1) else { return all };
    // In the order of rows the time of a write need not be looked up.
    let history = ctx.history;
    let rows: Option<Vec<usize>> = ends.iter().map(|end| history.rows_until(*end)).collect();
    let of_row = |row: usize| match &rows {
        Some(rows) => Some(rows.partition_point(|until| *until <= row).min(last)),
        None => history.time(row).map(|time| ends.partition_point(|end| *end < time).min(last)),
    };
    for (_, key) in ctx.index.keys() {
        for slot in key.slots().filter(|slot| key.was_sent(*slot, Kind::Ok)) {
            if let Some(at) = key.writer(slot).and_then(of_row) {
                all[at].acknowledged += 1;
            }
        }
    }
    for row in ctx.fates().iter().flat_map(|key| &key.lost).map(|lost| lost.writer) {
        if let Some(at) = of_row(row) {
            all[at].lost += 1;
        }
    }
    all.retain(|cluster| cluster.acknowledged > 0);
    all
}

/// The interval, at 95 %, of the chance that an acknowledged write is lost; nothing without a fault.
#[expect(clippy::cast_precision_loss, reason = "counts of writes are far below 2^53")]
fn share_lost(clusters: &[Cluster]) -> Option<[f64; 2]> {
    let trials = clusters.len() as f64;
    let acknowledged: u64 = clusters.iter().map(|c| c.acknowledged).sum();
    let lost: u64 = clusters.iter().map(|c| c.lost.min(c.acknowledged)).sum();
    if acknowledged == 0 {
        return None;
    }
    // The equivalent number of faults that lost all their writes.
    let successes = trials * lost as f64 / acknowledged as f64;
    let quantile = |a: f64, b: f64, p: f64| Some(Beta::new(a, b).ok()?.inverse_cdf(p));
    let low = if lost == 0 { 0.0 } else { quantile(successes, trials - successes + 1.0, TAIL)? };
    let high = if lost == acknowledged {
        1.0
    } else {
        quantile(successes + 1.0, trials - successes, 1.0 - TAIL)?
    };
    Some([low, high])
}

/// The statement for this ledger, this many witnessed leader kills, and the writes of each fault. There is none if the fate of no record
/// is known.
pub(crate) fn state(fates: &Fates, leader_kills: u64, clusters: &[Cluster]) -> Option<Confidence> {
    if fates.undetermined == fates.acknowledged {
        return None;
    }
    let is_bounded = fates.lost + fates.undetermined == 0;
    let mut confidence = Confidence {
        acknowledged: fates.acknowledged,
        leader_kills,
        lost: fates.lost,
        faults: clusters.len() as u64,
        faults_that_lost: clusters.iter().filter(|c| c.lost > 0).count() as u64,
        share_lost: share_lost(clusters),
        per_write: (is_bounded && fates.acknowledged > 3).then(|| bound(fates.acknowledged)),
        per_kill: (is_bounded && leader_kills > 0).then(|| bound(leader_kills)),
        statement: String::new(),
    };
    let kills = words::counted(leader_kills, "leader kill", "leader kills");
    confidence.statement = match confidence.per_kill.filter(|_| leader_kills >= TRIALS_MIN) {
        _ if fates.lost > 0 => of_losses(&confidence, fates.undetermined == 0),
        Some(chance) => format!(
            "No loss in {kills}. At 95 % confidence, at most {:.1} % of leader kills lose a record",
            (chance * 1000.0).ceil() / 10.0
        ),
        None if fates.undetermined > 0 => format!(
            "No loss was found, but the fate of {} is unknown, so there is no statistical bound",
            words::counted(fates.undetermined, "record", "records")
        ),
        None if leader_kills == 0 => {
            "No loss, but no leader was killed, so this says nothing about failovers".into()
        }
        None => format!(
            "No loss in {kills}. That is too few to rule out a rare bug: it takes 300 kills without loss to show that fewer than 1 % of kills lose data"
        ),
    };
    Some(confidence)
}

/// How much was lost, and how much such faults lose, where there are enough of them and all fates are known.
fn of_losses(confidence: &Confidence, is_complete: bool) -> String {
    let all =
        words::counted(confidence.acknowledged, "acknowledged record", "acknowledged records");
    let was = if confidence.lost == 1 { "was" } else { "were" };
    let lost = format!("{} of {all} {was} lost", words::count(confidence.lost));
    match confidence.share_lost.filter(|_| is_complete && confidence.faults >= TRIALS_MIN) {
        Some([low, high]) => format!(
            "{lost}, around {} of {} faults. At 95 % confidence, such faults lose {:.1} to {:.1} % of records",
            words::count(confidence.faults_that_lost),
            words::count(confidence.faults),
            low * 100.0,
            high * 100.0
        ),
        None => lost,
    }
}

#[expect(clippy::cast_precision_loss, reason = "a bound with two significant digits")]
fn bound(n: u64) -> f64 {
    (3.0 / n as f64).min(1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fates(present: u64, lost: u64, undetermined: u64) -> Fates {
        let acknowledged = present + lost + undetermined;
        Fates { acknowledged, present, lost, undetermined, ..Fates::default() }
    }

    #[test]
    fn a_bound_is_stated_only_when_it_means_something() {
        let stated = |fates, kills| state(&fates, kills, &[]).map(|c| (c.per_kill, c.statement));
        let enough = "No loss in 60 leader kills. At 95 % confidence, at most 5.0 % of leader kills lose a record";
        assert_eq!(stated(fates(24_113, 0, 0), 60), Some((Some(0.05), enough.into())));
        let few = "No loss in 5 leader kills. That is too few to rule out a rare bug: it takes 300 kills without loss to show that fewer than 1 % of kills lose data";
        assert_eq!(stated(fates(24_113, 0, 0), 5), Some((Some(0.6), few.into())));
        let unbroken = state(&fates(300, 0, 0), 0, &[]).unwrap();
        assert_eq!((unbroken.per_write, unbroken.per_kill), (Some(0.01), None));
        assert_eq!(stated(fates(24_113, 0, 1), 60).unwrap().0, None);
        assert_eq!(stated(fates(24_113, 1, 0), 60).unwrap().0, None);
        assert_eq!(stated(fates(0, 0, 9), 60), None);
    }

    #[test]
    fn many_writes_of_few_faults_prove_no_more_than_the_faults() {
        let cluster = |acknowledged, lost| Cluster { acknowledged, lost };
        let close = |a: [f64; 2], b: [f64; 2]| a.iter().zip(b).all(|(a, b)| (a - b).abs() < 1e-3);
        // Clopper and Pearson: 0 of 5, 5 of 5 and 1 of 10.
        let none = share_lost(&[cluster(10_000, 0); 5]).unwrap();
        assert!(close(none, [0.0, 0.5218]), "{none:?}");
        let all = share_lost(&[cluster(3, 3); 5]).unwrap();
        assert!(close(all, [0.4782, 1.0]), "{all:?}");
        let mut ten = [cluster(700, 0); 10];
        ten[4].lost = 700;
        let one = share_lost(&ten).unwrap();
        assert!(close(one, [0.0025, 0.4450]), "{one:?}");
        assert_eq!(share_lost(&[]), None);
        let stated =
            |clusters: &[Cluster]| state(&fates(6_300, 700, 0), 3, clusters).unwrap().statement;
        assert_eq!(stated(&ten), "700 of 7,000 acknowledged records were lost");
        assert!(stated(&ten.repeat(3)).contains("around 3 of 30 faults. At 95 % confidence"));
    }
}
