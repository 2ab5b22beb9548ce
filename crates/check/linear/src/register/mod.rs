//! Checks a register whose written values are unique, without search.
//!
//! # The model
//! The register has a known initial value. Its operations are `write(v)`, `read → v`, and `cas(a → b)`, which succeeds only
//! when the register holds `a`.
//!
//! # How it is decided
//! All operations of one value form a *cluster*: its write and its reads. Let `f` be the earliest return and `s` the
//! latest invocation in it. If `f < s` the value must be held during the whole *forward zone* `[f, s]`; otherwise one
//! instant of the *backward zone* `[s, f]` is enough. The history is linearizable exactly when every read has a write
//! that was invoked before the read returned, forward zones are pairwise disjoint, and no backward zone lies within a
//! forward zone (Gibbons and Korach 1997). A successful `cas(a → b)` ties the cluster of `b` directly to that of `a`:
//! the clusters of such a chain form one block with one zone, within which an operation of an earlier group must not
//! begin after one of a later group has returned.
//!
//! Operations of unknown outcome count only if their value was observed; the others can safely be dropped.
//!
//! A failed compare-and-set that does not report the value it found is inserted into the order of the other operations at a
//! point where the register does not hold the expected value. A search runs only if there is no such point.

mod zones;

use crate::budget::Budget;
use crate::op::{NEVER, Op, OpRef, aborted_before, first_broken, returns};
use crate::outcome::{Answer, Method, Unknown, Violation};
use crate::search;
use crate::search::automata::CasRegister;
use rustc_hash::FxHashMap;
use zones::Judgement;

/// One operation on a register, with its result. Values are codes, numbered consecutively from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RegisterCall {
    /// A read that returned this value.
    Read(u32),
    /// A write of this value.
    Write(u32),
    /// A successful compare-and-set from the first value to the second.
    Cas(u32, u32),
    /// A compare-and-set failed: the register did not hold this value.
    Differs(u32),
}

impl RegisterCall {
    /// The value that this operation writes, if any.
    fn written(self) -> Option<u32> {
        match self {
            RegisterCall::Write(v) | RegisterCall::Cas(_, v) => Some(v),
            RegisterCall::Read(_) | RegisterCall::Differs(_) => None,
        }
    }
}

/// The operations on one register.
#[derive(Debug, Clone, Default)]
pub struct Register {
    /// The operations in order of invocation. Reads that did not return are left out.
    pub ops: Vec<Op<RegisterCall>>,
    /// The initial value.
    pub initial: u32,
    /// Values whose write failed, with its invocation and its failure: reading one is an aborted read.
    pub aborted: Vec<(u32, OpRef)>,
}

impl Register {
    /// Whether zones decide this history: no value is written twice or equals the initial one, and no bare failed
    /// compare-and-set leaves the value open.
    pub fn is_unique(&self) -> bool {
        let mut seen = vec![false; zones::values_len(self)];
        seen[self.initial as usize] = true;
        self.ops.iter().all(|op| match op.call {
            RegisterCall::Read(_) => true,
            RegisterCall::Write(v) | RegisterCall::Cas(_, v) => {
                !std::mem::replace(&mut seen[v as usize], true)
            }
            RegisterCall::Differs(_) => false,
        })
    }

    /// The same history without failed compare-and-sets. If it is not linearizable, neither is the original.
    pub fn without_failed_cas(&self) -> Register {
        let keep = |op: &&Op<RegisterCall>| !matches!(op.call, RegisterCall::Differs(_));
        Register { ops: self.ops.iter().filter(keep).cloned().collect(), ..self.clone() }
    }

    /// An order of the other operations with the failed compare-and-sets in it, each as early as possible. `None` is
    /// inconclusive: there may be room in another order.
    fn with_failed_cas(&self, order: &[u64]) -> Option<Vec<u64>> {
        let by_invoke: FxHashMap<u64, _> = self.ops.iter().map(|op| (op.invoke, op)).collect();
        if by_invoke.len() < self.ops.len() {
            return None;
        }
        let others = order.iter().map(|event| by_invoke.get(event).copied());
        let others: Vec<&Op<RegisterCall>> = others.collect::<Option<_>>()?;
        // By place: the earliest return from there on.
        let mut returns = vec![NEVER; others.len() + 1];
        for (at, op) in others.iter().enumerate().rev() {
            returns[at] = returns[at + 1].min(op.returned());
        }
        let mut whole = Vec::with_capacity(self.ops.len());
        let (mut at, mut value, mut latest) = (0, self.initial, 0);
        for op in &self.ops {
            let RegisterCall::Differs(expected) = op.call else { continue };
            while returns[at] < op.invoke || value == expected {
                let next = others.get(at)?;
                value = next.call.written().unwrap_or(value);
                latest = latest.max(next.invoke);
                whole.push(next.invoke);
                at += 1;
            }
            if latest > op.returned() {
                return None;
            }
            whole.push(op.invoke);
        }
        whole.extend(&order[at..]);
        Some(whole)
    }

    /// The operations without writes of unknown outcome that nobody can have noticed. A failed compare-and-set may be
    /// explained by any write, so nothing is left out when there is one without a value.
    fn without_unseen(&self) -> Vec<Op<RegisterCall>> {
        let mut seen = vec![false; zones::values_len(self)];
        for op in &self.ops {
            match op.call {
                RegisterCall::Read(v) | RegisterCall::Cas(v, _) => seen[v as usize] = true,
                RegisterCall::Write(_) => {}
                RegisterCall::Differs(_) => return self.ops.clone(),
            }
        }
        let keep = |op: &&Op<RegisterCall>| match op.call {
            RegisterCall::Write(v) | RegisterCall::Cas(_, v) => {
                op.ret.is_some() || seen[v as usize]
            }
            _ => true,
        };
        self.ops.iter().filter(keep).cloned().collect()
    }

    /// The prefix of the history before event `before`.
    fn before(&self, before: u64) -> Register {
        let ops = self.ops.iter().filter(|op| op.invoke < before).filter_map(|op| {
            let ret = op.ret.filter(|r| *r < before);
            (ret.is_some() || op.call.written().is_some()).then(|| Op { ret, ..op.clone() })
        });
        let mut ops = ops.collect();
        let written = self.ops.iter().filter_map(|op| op.call.written()).chain([self.initial]);
        let aborted = aborted_before(&self.aborted, before, &mut ops, written, RegisterCall::Write);
        Register { ops, initial: self.initial, aborted }
    }
}

/// Checks any register, without search where zones suffice. `name` formats a value code for messages.
pub fn decide(
    register: &Register,
    certificate: bool,
    budget: &mut dyn Budget,
    name: &dyn Fn(u32) -> String,
) -> (Method, Answer) {
    if register.is_unique() {
        return (Method::RegisterZones, by_zones(register, certificate, budget, name));
    }
    let without = register.without_failed_cas();
    if without.ops.len() < register.ops.len() && without.is_unique() {
        let decided = match by_zones(&without, true, budget, name) {
            Answer::Linearizable { order } => {
                let order = order.and_then(|order| register.with_failed_cas(&order));
                order.map(|order| Answer::Linearizable { order: certificate.then_some(order) })
            }
            Answer::NotLinearizable(violation) => Some(Answer::NotLinearizable(violation)),
            Answer::Unknown(_) => None,
        };
        if let Some(answer) = decided {
            return (Method::RegisterZones, answer);
        }
    }
    let model = CasRegister { initial: register.initial, name };
    let ops = register.without_unseen();
    (Method::Frontier, search::decide(&model, &ops, certificate, budget))
}

/// Checks a register for which [`Register::is_unique`] holds. `name` formats a value code for messages.
///
/// Cost: two passes over the operations and a sort of zones; the certificate sorts the operations.
pub fn by_zones(
    register: &Register,
    certificate: bool,
    budget: &mut dyn Budget,
    name: &dyn Fn(u32) -> String,
) -> Answer {
    let fault = match zones::judge(register, certificate, budget) {
        Err(what) => return Answer::Unknown(Unknown::exhausted(what, 0)),
        Ok(Judgement::Holds(order)) => return Answer::Linearizable { order },
        Ok(Judgement::Broken(fault)) => fault,
    };
    let returns = returns(&register.ops, &register.aborted);
    let named = fault.ops.iter().flatten();
    let upper = named.map(|o| o.ret.unwrap_or(0)).max().unwrap_or(NEVER);
    let end = first_broken(upper, &returns, |before| {
        matches!(zones::judge(&register.before(before), false, budget), Ok(Judgement::Holds(_)))
    });
    let fault = match zones::judge(&register.before(end + 1), false, budget) {
        Ok(Judgement::Broken(fault)) => fault.in_whole(register),
        _ => fault,
    };
    let prefix = match zones::judge(&register.before(end), true, budget) {
        Ok(Judgement::Holds(order)) => order.unwrap_or_default(),
        _ => Vec::new(),
    };
    let (contradicting, sentence) = (fault.ops.iter().copied().flatten(), fault.sentence(name));
    let code = fault.rule.code();
    let violation = Violation::found(&register.ops, contradicting, (end, prefix), code, sentence);
    Answer::NotLinearizable(Box::new(violation))
}
