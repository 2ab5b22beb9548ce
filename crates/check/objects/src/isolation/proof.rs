//! Why a level is refuted, in dependencies that a reader can follow.
//!
//! Works on the few transactions that [`crate::isolation::shrink`] leaves. Known dependencies come first. Two writers of a key have
//! two possible orders: if one closes a cycle, the other must hold. If both do, that is the proof; if neither does, both
//! cases are explored.

use crate::isolation::problem::{INITIAL, Problem};
use crate::isolation::solve::{Nodes, sessions};
use crate::isolation::{Isolation, Level, Refutation, Sessions};

/// Why one transaction comes before another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Kind {
    /// The first wrote a value that the second read.
    WriteRead,
    /// The first wrote a value that the second overwrote.
    WriteWrite,
    /// The first read a value that the second overwrote.
    ReadWrite,
    /// The same client ran the first before the second.
    Session,
    /// The first returned before the second was invoked.
    RealTime,
}

/// A dependency: one transaction must come before another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dependency {
    /// The first transaction, as an index into the input.
    pub from: usize,
    /// The second transaction.
    pub to: usize,
    /// The kind of dependency.
    pub kind: Kind,
    /// The key, the value that the first wrote or read, and the value that the second wrote or read. `None` for sessions
    /// and real time.
    pub on: Option<(u32, u32, u32)>,
    /// The dependencies that rule out the other order of the two writers; empty where there is no other.
    pub because: Vec<Dependency>,
}

/// The proof of a refutation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Proof {
    /// Each transaction must come before the next, and the last before the first.
    Cycle(Vec<Dependency>),
    /// One of these cases must hold, and each leads to a contradiction.
    Cases(Vec<(Case, Proof)>),
    /// There are too many cases to list: an exhaustive search found no order.
    Search,
}

/// One assumption in a proof by cases.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Case {
    /// A dependency.
    Depends(Dependency),
    /// A transaction read the initial value of a key: transaction and key.
    Initial(usize, u32),
}

/// The most cases that a proof lists.
const CASES_MAX: usize = 16;

/// Proves that a level is refuted by a part that has no order.
pub(crate) fn refutation(part: &Problem, level: Level) -> Refutation {
    let mut proof_writer =
        ProofWriter { part, level, nodes: Nodes::new(part, level.isolation), cases: 0 };
    let known = proof_writer.known();
    let proof = proof_writer.choose(known, vec![None; part.reads.len()]).unwrap_or(Proof::Search);
    let transactions = part.txns.iter().map(|t| t.id as usize).collect();
    Refutation { level, transactions, proof }
}

/// A dependency between transactions of the part.
#[derive(Debug, Clone)]
struct Arc {
    from: u32,
    to: u32,
    kind: Kind,
    on: Option<(u32, u32, u32)>,
    because: Vec<Dependency>,
}

struct ProofWriter<'p> {
    part: &'p Problem,
    level: Level,
    nodes: Nodes,
    cases: usize,
}

impl ProofWriter<'_> {
    /// Sessions and real time.
    fn known(&self) -> Vec<Arc> {
        let arc = |kind, (from, to)| Arc { from, to, kind, on: None, because: Vec::new() };
        let txns = || (0u32..).zip(&self.part.txns);
        match self.level.sessions {
            Sessions::Ignored => Vec::new(),
            Sessions::Ordered => {
                sessions(self.part).into_iter().map(|pair| arc(Kind::Session, pair)).collect()
            }
            Sessions::RealTime => {
                let pairs = txns().flat_map(|(a, x)| txns().map(move |(b, y)| (a, x, b, y)));
                let ordered = pairs.filter(|(_, x, _, y)| {
                    x.ret.zip(y.invoke).is_some_and(|(ret, invoke)| ret < invoke)
                });
                ordered.map(|(a, _, b, _)| arc(Kind::RealTime, (a, b))).collect()
            }
        }
    }

    fn value(&self, txn: u32, key: u32) -> Option<u32> {
        let mut writes = self.part.txns[txn as usize].writes.iter();
        writes.find(|w| w.key == key).map(|w| w.value)
    }

    /// Settles who wrote each value that was read, one read after the other.
    fn choose(&mut self, mut arcs: Vec<Arc>, mut from: Vec<Option<u32>>) -> Option<Proof> {
        let part = self.part;
        for (r, read) in part.reads.iter().enumerate() {
            if from[r].is_some() {
                continue;
            }
            let arc = |writer: u32| Arc {
                from: writer,
                to: read.txn,
                kind: Kind::WriteRead,
                on: Some((read.key, read.value, read.value)),
                because: Vec::new(),
            };
            if let [only] = *read.from {
                from[r] = Some(only);
                arcs.extend((only != INITIAL).then(|| arc(only)));
                continue;
            }
            let mut cases = Vec::new();
            for writer in read.from.iter() {
                self.cases += 1;
                if self.cases > CASES_MAX {
                    return None;
                }
                let (mut arcs, mut from) = (arcs.clone(), from.clone());
                from[r] = Some(*writer);
                let case = if *writer == INITIAL {
                    Case::Initial(self.id(read.txn), part.keys[read.key as usize])
                } else {
                    arcs.push(arc(*writer));
                    Case::Depends(self.dependency(&arc(*writer)))
                };
                cases.push((case, self.choose(arcs, from)?));
            }
            return Some(Proof::Cases(cases));
        }
        let alternatives = match self.level.isolation {
            Isolation::ReadCommitted => Vec::new(),
            _ => self.alternatives(&from, &mut arcs),
        };
        self.follow(arcs, alternatives)
    }

    /// The pairs of dependencies of which one must hold. What must hold in any case goes to `arcs`.
    fn alternatives(&self, from: &[Option<u32>], arcs: &mut Vec<Arc>) -> Vec<[Arc; 2]> {
        let part = self.part;
        let committed = (0u32..).zip(&part.txns);
        let committed = committed.filter(|(t, txn)| !txn.optional || from.contains(&Some(*t)));
        let committed: Vec<u32> = committed.map(|(t, _)| t).collect();
        let arc = |kind, from, to, on| Arc { from, to, kind, on: Some(on), because: Vec::new() };
        let mut pairs = Vec::new();
        for (read, writer) in part.reads.iter().zip(from) {
            let Some(writer) = *writer else { continue };
            for other in committed.iter().copied().filter(|o| *o != read.txn && *o != writer) {
                let Some(value) = self.value(other, read.key).filter(|v| *v != read.value) else {
                    continue;
                };
                let on = (read.key, read.value, value);
                let overwritten = arc(Kind::ReadWrite, read.txn, other, on);
                if writer == INITIAL {
                    arcs.push(overwritten);
                } else {
                    let on = (read.key, value, read.value);
                    pairs.push([arc(Kind::WriteWrite, other, writer, on), overwritten]);
                }
            }
        }
        if self.level.isolation == Isolation::Snapshot {
            for (n, a) in committed.iter().enumerate() {
                for b in &committed[n + 1..] {
                    for write in &part.txns[*a as usize].writes {
                        let Some(value) = self.value(*b, write.key) else { continue };
                        let on = (write.key, write.value, value);
                        let back = (write.key, value, write.value);
                        pairs.push([
                            arc(Kind::WriteWrite, *a, *b, on),
                            arc(Kind::WriteWrite, *b, *a, back),
                        ]);
                    }
                }
            }
        }
        pairs
    }

    /// Draws conclusions until there is a contradiction, or two cases.
    fn follow(&mut self, mut arcs: Vec<Arc>, mut open: Vec<[Arc; 2]>) -> Option<Proof> {
        if let Some(cycle) = self.cycle(&arcs) {
            return Some(Proof::Cycle(cycle));
        }
        loop {
            let before = open.len();
            let mut left = Vec::new();
            for [mut a, mut b] in std::mem::take(&mut open) {
                if self.holds(&arcs, &a) || self.holds(&arcs, &b) {
                    continue;
                }
                match (self.against(&arcs, &a), self.against(&arcs, &b)) {
                    (Some(not_a), Some(not_b)) => {
                        // Reported as the cycle through the read and its overwrite.
                        b.because = not_a;
                        let cycle = std::iter::once(self.dependency(&b)).chain(not_b).collect();
                        return Some(Proof::Cycle(cycle));
                    }
                    (Some(not_a), None) => {
                        b.because = not_a;
                        arcs.push(b);
                    }
                    (None, Some(not_b)) => {
                        a.because = not_b;
                        arcs.push(a);
                    }
                    (None, None) => left.push([a, b]),
                }
            }
            open = left;
            if open.len() == before {
                break;
            }
        }
        let both = open.pop()?;
        let mut cases = Vec::new();
        for arc in both {
            self.cases += 1;
            if self.cases > CASES_MAX {
                return None;
            }
            let case = Case::Depends(self.dependency(&arc));
            let arcs = arcs.iter().cloned().chain([arc]).collect();
            cases.push((case, self.follow(arcs, open.clone())?));
        }
        Some(Proof::Cases(cases))
    }

    fn id(&self, txn: u32) -> usize {
        self.part.txns[txn as usize].id as usize
    }

    fn dependency(&self, arc: &Arc) -> Dependency {
        Dependency {
            from: self.id(arc.from),
            to: self.id(arc.to),
            kind: arc.kind,
            on: arc.on.map(|(key, value, next)| (self.part.keys[key as usize], value, next)),
            because: arc.because.clone(),
        }
    }

    /// The moments that an arc puts into order.
    fn ends(&self, arc: &Arc) -> (u32, u32) {
        match arc.kind {
            Kind::ReadWrite => (self.nodes.snapshot(arc.from), self.nodes.commit(arc.to)),
            _ => (self.nodes.commit(arc.from), self.nodes.snapshot(arc.to)),
        }
    }

    /// A shortest cycle.
    fn cycle(&self, arcs: &[Arc]) -> Option<Vec<Dependency>> {
        let cycles = arcs.iter().filter_map(|arc| {
            let back = self.against(arcs, arc)?;
            Some(std::iter::once(self.dependency(arc)).chain(back).collect::<Vec<Dependency>>())
        });
        cycles.min_by_key(Vec::len)
    }

    /// Whether an arc follows from others.
    fn holds(&self, arcs: &[Arc], arc: &Arc) -> bool {
        let (from, to) = self.ends(arc);
        self.way(arcs, from, to).is_some()
    }

    /// The shortest path from the end of an arc back to its start, if there is one: then it cannot hold.
    fn against(&self, arcs: &[Arc], arc: &Arc) -> Option<Vec<Dependency>> {
        let (from, to) = self.ends(arc);
        self.way(arcs, to, from)
    }

    /// The shortest path from one moment to another.
    fn way(&self, arcs: &[Arc], start: u32, goal: u32) -> Option<Vec<Dependency>> {
        let mut came: Vec<Option<(u32, Option<usize>)>> = vec![None; 2 * self.part.txns.len()];
        came[start as usize] = Some((start, None));
        let mut found = vec![start];
        let mut next = 0;
        while came[goal as usize].is_none() {
            let node = *found.get(next)?;
            next += 1;
            let mut visit = |to: u32, over: Option<usize>| {
                if came[to as usize].is_none() {
                    came[to as usize] = Some((node, over));
                    found.push(to);
                }
            };
            // From a snapshot to its commit.
            let txn = if self.nodes.commit(0) == 0 { node } else { node / 2 };
            visit(self.nodes.commit(txn), None);
            for (n, arc) in arcs.iter().enumerate() {
                let (from, to) = self.ends(arc);
                if from == node {
                    visit(to, Some(n));
                }
            }
        }
        let mut way = Vec::new();
        let mut at = goal;
        while at != start {
            let (before, over) = came[at as usize]?;
            way.extend(over.map(|n| self.dependency(&arcs[n])));
            at = before;
        }
        way.reverse();
        Some(way)
    }
}
