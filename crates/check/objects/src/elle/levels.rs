//! The isolation levels that transactions over registers refute, with Elle's names for models and anomalies, and proofs
//! as sentences.

use super::Orders;
use super::models::{canonical_model, excluded_by, implies};
use super::register::Registers;
use super::report::{Cases, GeneralExample};
use crate::graph::{Class, Reason, Rel, Step, Variant, classify, join, sentence};
use crate::isolation::{
    Case, Dependency, Isolation, Kind, Level, Proof, Refutation, Sessions, Verdicts, check,
};
use perjury_linear::Budget;
use std::collections::BTreeMap;

/// How many dependencies may be visited for one step of a budget: a step takes about a microsecond.
const WORK_A_STEP: u64 = 32;

/// Elle's name of a level.
fn model(level: Level) -> &'static str {
    match (level.isolation, level.sessions) {
        (Isolation::ReadCommitted, Sessions::Ignored) => "read-committed",
        (Isolation::ReadCommitted, Sessions::Ordered) => "strong-session-read-committed",
        (Isolation::ReadCommitted, Sessions::RealTime) => "strong-read-committed",
        (Isolation::Snapshot, Sessions::Ignored) => "snapshot-isolation",
        (Isolation::Snapshot, Sessions::Ordered) => "strong-session-snapshot-isolation",
        (Isolation::Snapshot, Sessions::RealTime) => "strong-snapshot-isolation",
        (Isolation::Serializable, Sessions::Ignored) => "serializable",
        (Isolation::Serializable, Sessions::Ordered) => "strong-session-serializable",
        (Isolation::Serializable, Sessions::RealTime) => "strict-serializable",
    }
}

/// Which models were decided.
pub(super) struct Decided {
    verdicts: Verdicts,
    /// The anomalies that refute models, whether they are reported or not.
    pub(super) refuting: Vec<&'static str>,
}

impl Decided {
    /// Whether the history is known to satisfy a model.
    pub(super) fn holds(&self, asked: &str) -> bool {
        // That each write follows another says nothing about reads, which alone show any order of registers.
        asked == "read-uncommitted"
            || Level::ALL.into_iter().any(|level| {
                self.verdicts.refutes(level) == Some(false) && implies(model(level), asked)
            })
    }
}

/// The weakest level that implies all requested models, else the strongest.
fn wanted(models: &[String]) -> Level {
    let implies_all = |level: &Level| {
        let mut names = models.iter().map(|name| canonical_model(name).unwrap_or(name));
        names.all(|asked| implies(model(*level), asked))
    };
    Level::ALL.into_iter().rev().find(implies_all).unwrap_or(Level::ALL[0])
}

/// Decides all levels and records the refutations, except those about orders that were not requested.
pub(super) fn decide(
    registers: &Registers<'_>,
    asked: Orders,
    models: &[String],
    cases: &mut Cases,
    budget: &mut dyn Budget,
) -> Decided {
    let (transactions, numbers) = registers.transactions();
    let mut left = 0;
    let mut spend = |work: u64| {
        left += work;
        let steps = left / WORK_A_STEP;
        left %= WORK_A_STEP;
        (0..steps).all(|_| budget.step(0).is_ok())
    };
    let verdicts = check(&transactions, registers.initial, wanted(models), &mut spend);
    let mut refuting = Vec::new();
    for refutation in &verdicts.refutations {
        let proof_writer = ProofWriter::new(registers, &numbers, refutation);
        let name = proof_writer.anomaly(&verdicts);
        refuting.push(name);
        if Orders::of(name) <= asked && !proof_writer.is_reported(cases) {
            cases.add(name, || proof_writer.example());
        }
    }
    Decided { verdicts, refuting }
}

/// Puts a refutation into words.
struct ProofWriter<'a> {
    registers: &'a Registers<'a>,
    refutation: &'a Refutation,
    /// The number of each transaction among all of the history.
    numbers: &'a [u32],
    /// The name of each transaction in the sentence.
    names: BTreeMap<usize, String>,
}

fn rel(kind: Kind) -> Rel {
    match kind {
        Kind::WriteRead => Rel::Wr,
        Kind::WriteWrite => Rel::Ww,
        Kind::ReadWrite => Rel::Rw,
        Kind::Session => Rel::Process,
        Kind::RealTime => Rel::Realtime,
    }
}

/// How many transactions missed a write.
fn misses(way: &[Dependency]) -> usize {
    way.iter().filter(|d| d.kind == Kind::ReadWrite).count()
}

/// Whether one missed write is enough for a cycle in every order of writers on which these dependencies rest.
fn is_single(way: &[Dependency]) -> bool {
    let other_order = |d: &Dependency| {
        let missed = usize::from(d.kind == Kind::WriteWrite);
        d.because.is_empty() || misses(&d.because) + missed <= 1 && is_single(&d.because)
    };
    way.iter().all(other_order)
}

impl<'a> ProofWriter<'a> {
    fn new(registers: &'a Registers<'a>, numbers: &'a [u32], refutation: &'a Refutation) -> Self {
        let mut proof_writer =
            ProofWriter { registers, refutation, numbers, names: BTreeMap::new() };
        if let Proof::Cycle(cycle) = &refutation.proof {
            for (n, dependency) in proof_writer.turned(cycle).iter().enumerate() {
                proof_writer.names.insert(dependency.from, format!("T{}", n + 1));
            }
        } else {
            for (n, txn) in refutation.transactions.iter().enumerate() {
                proof_writer.names.insert(*txn, format!("T{}", n + 1));
            }
        }
        proof_writer
    }

    fn event(&self, txn: usize) -> u64 {
        self.registers.txns.event(self.numbers[txn])
    }

    fn name(&self, txn: usize) -> String {
        self.names.get(&txn).cloned().unwrap_or_else(|| format!("operation {}", self.event(txn)))
    }

    /// The cycle from its first operation on.
    fn turned<'d>(&self, cycle: &'d [Dependency]) -> Vec<&'d Dependency> {
        let first = (0..cycle.len()).min_by_key(|i| self.event(cycle[*i].from)).unwrap_or(0);
        cycle[first..].iter().chain(&cycle[..first]).collect()
    }

    /// Whether this refutation is a lost update that was found before.
    fn is_reported(&self, cases: &Cases) -> bool {
        let Proof::Cycle(cycle) = &self.refutation.proof else { return false };
        cases.is_lost_update(&Vec::from_iter(cycle.iter().map(|d| self.event(d.from))))
    }

    /// The name of the anomaly: that of the cycle, as long as it does not exclude a model that holds.
    fn anomaly(&self, verdicts: &Verdicts) -> &'static str {
        let Level { isolation, sessions } = self.refutation.level;
        let variant = match sessions {
            Sessions::Ignored => Variant::Plain,
            Sessions::Ordered => Variant::Process,
            Sessions::RealTime => Variant::Realtime,
        };
        // What every order of writers shows at this level at least.
        let least = match isolation {
            Isolation::ReadCommitted => Class::G1c,
            Isolation::Snapshot => Class::GNonadjacent,
            Isolation::Serializable => Class::G2Item,
        };
        let Proof::Cycle(cycle) = &self.refutation.proof else { return least.name(variant) };
        let rels: Vec<Rel> = cycle.iter().map(|d| rel(d.kind)).collect();
        let name = classify(&rels).0.name(variant);
        let (not, also) = excluded_by([name]);
        let mut levels = Level::ALL.into_iter();
        let wrong = levels.any(|l| {
            verdicts.refutes(l) != Some(true)
                && (not.contains(&model(l)) || also.contains(&model(l)))
        });
        if wrong || !is_single(cycle) { least.name(variant) } else { name }
    }

    fn example(&self) -> GeneralExample {
        match &self.refutation.proof {
            Proof::Cycle(cycle) => {
                let cycle = self.turned(cycle);
                let steps = self.steps(&cycle);
                let ops: Vec<u64> = steps.iter().map(|step| step.from).collect();
                let text = [sentence(&ops, &steps), self.orders(&cycle), self.commits()].concat();
                GeneralExample { sentence: text, ops, steps, ..GeneralExample::default() }
            }
            proof => {
                let ops: Vec<u64> =
                    self.refutation.transactions.iter().map(|t| self.event(*t)).collect();
                let names = self.refutation.transactions.iter();
                let names =
                    names.map(|t| format!("{} be operation {}", self.name(*t), self.event(*t)));
                let text = format!(
                    "Let {}. {}{}",
                    join(&names.collect::<Vec<_>>()),
                    self.argument(proof),
                    self.commits()
                );
                GeneralExample { sentence: text, ops, ..GeneralExample::default() }
            }
        }
    }

    fn steps(&self, cycle: &[&Dependency]) -> Vec<Step> {
        let step = |d: &&Dependency| Step {
            from: self.event(d.from),
            to: self.event(d.to),
            rel: rel(d.kind),
            reason: self.reason(d),
        };
        cycle.iter().map(step).collect()
    }

    /// The key of a dependency and its two values, as the history has them.
    fn on(&self, dependency: &Dependency) -> Option<(u32, u32, u32)> {
        dependency.on.map(|(key, value, next)| (key, self.registers.as_read(key, value), next))
    }

    fn reason(&self, dependency: &Dependency) -> Reason {
        let names = self.registers.txns;
        let text = self.clause(dependency);
        let Some((key, value, next)) = self.on(dependency) else {
            return Reason { text, ..Reason::default() };
        };
        let next = (dependency.kind != Kind::WriteRead).then(|| names.value(next));
        Reason { key: Some(names.key(key)), value: Some(names.value(value)), next, text }
    }

    /// Why the writes in these dependencies have the stated order.
    fn orders(&self, way: &[&Dependency]) -> String {
        let mut texts = Vec::new();
        way.iter().for_each(|d| self.order(d, &mut texts));
        texts.concat()
    }

    fn order(&self, dependency: &Dependency, texts: &mut Vec<String>) {
        // The path from one writer to the other.
        let because = &dependency.because;
        let (Some((key, value, next)), Some(first), Some(last)) =
            (self.on(dependency), because.first(), because.last())
        else {
            return;
        };
        because.iter().for_each(|d| self.order(d, texts));
        let because: Vec<String> = because.iter().map(|d| self.clause(d)).collect();
        let names = self.registers.txns;
        let text = format!(
            " Key {} had {} of {} before {} of {}, because {}.",
            names.key(key),
            names.value(value),
            self.name(first.from),
            names.value(next),
            self.name(last.to),
            join(&because)
        );
        if !texts.contains(&text) {
            texts.push(text);
        }
    }

    fn clause(&self, dependency: &Dependency) -> String {
        let (a, b) = (self.name(dependency.from), self.name(dependency.to));
        let names = self.registers.txns;
        let on =
            self.on(dependency).map(|(k, v, n)| (names.key(k), names.value(v), names.value(n)));
        match (dependency.kind, on) {
            (Kind::WriteRead, Some((key, value, _))) => {
                format!("{a} wrote key {key} = {value}, which {b} read")
            }
            (Kind::ReadWrite, Some((key, value, next))) => {
                format!("{a} read key {key} = {value}, which {b} overwrote with {next}")
            }
            (_, Some((key, value, next))) => {
                format!("{a} wrote key {key} = {value}, which {b} overwrote with {next}")
            }
            (Kind::Session, None) => format!("the same process ran {a} before {b}"),
            (_, None) => {
                let invoke = names.txns[self.numbers[dependency.to] as usize].invoke;
                let invoke = invoke.unwrap_or_else(|| self.event(dependency.to));
                let ret = self.event(dependency.from);
                format!("{a} had returned at event {ret} when {b} was invoked at event {invoke}")
            }
        }
    }

    /// Why there is a contradiction, as sentences.
    fn argument(&self, proof: &Proof) -> String {
        match proof {
            Proof::Cycle(cycle) => {
                let clauses: Vec<String> = cycle
                    .iter()
                    .map(|d| {
                        let (a, b) = (self.name(d.from), self.name(d.to));
                        format!("{a} < {b}, because {}", self.clause(d))
                    })
                    .collect();
                let orders = self.orders(&cycle.iter().collect::<Vec<_>>());
                format!("{}: a contradiction.{orders}", clauses.join("; "))
            }
            Proof::Cases(cases) => {
                let texts = cases.iter().enumerate().map(|(n, (case, proof))| {
                    let suppose = if n == 0 { "Suppose" } else { "Suppose instead" };
                    let case = match case {
                        Case::Depends(dependency) => self.clause(dependency),
                        Case::Initial(txn, key) => {
                            let key = self.registers.txns.key(*key);
                            format!("{} read the initial value of key {key}", self.name(*txn))
                        }
                    };
                    format!("{suppose} that {case}. Then {}", self.argument(proof))
                });
                texts.collect::<Vec<_>>().join(" ")
            }
            Proof::Search => {
                "A search through all orders of their commits found none that explains every read."
                    .to_owned()
            }
        }
    }

    /// Why those of unknown outcome committed.
    fn commits(&self) -> String {
        let txns = self.registers.txns;
        let open = self.refutation.transactions.iter().map(|t| (*t, self.numbers[*t]));
        let open = open.filter(|(_, number)| !txns.txns[*number as usize].is_ok());
        let texts = open.filter_map(|(txn, number)| {
            let (reader, key, value) = self.registers.proof_of_commit(number)?;
            Some(format!(
                " The outcome of {} is unknown, but it committed: operation {} read its key {} = {}.",
                self.name(txn),
                txns.event(reader),
                txns.key(key),
                txns.value(value)
            ))
        });
        texts.collect()
    }
}
