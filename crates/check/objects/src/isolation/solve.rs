//! Looks for one order of all commits that explains every read.
//!
//! Every transaction takes its snapshot at one moment and commits at a later one; for serializability both are one moment.
//! Then
//! - a read sees the last commit to its key before its snapshot,
//! - under snapshot isolation no two transactions that write one key overlap.
//!
//! What is known (a writer commits before its value is read, sessions, real time) is a graph without cycles. Its topological
//! order that is nearest to real time is tried first. Where it contradicts a read, the choice behind it becomes a clause
//! over variables "*a* committed before *b*'s snapshot", and a SAT solver runs again; it learns of every cycle as soon as
//! one closes. So only choices that matter are ever encoded. This way of deciding write orders comes from Cobra (OSDI 2020),
//! PolySI (VLDB 2023) and Viper (EuroSys 2023).

use crate::isolation::order::{Edge, FIXED, Order};
use crate::isolation::problem::{INITIAL, Problem};
use crate::isolation::{Isolation, Level, Sessions};
use batsat::{Callbacks, Lit, Solver, SolverInterface, SolverOpts, Theory, TheoryArg, lbool};
use rustc_hash::FxHashMap;
use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;

/// The limit on clauses and variables: more would take gigabytes.
const CLAUSES_MAX: usize = 5_000_000;

/// The result of the search.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    /// An order explains every read.
    Holds,
    /// No order does. These transactions, ascending, already have none on their own.
    Refuted(Vec<u32>),
    /// The budget ran out.
    Exhausted,
}

/// The nodes of the graph.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Nodes {
    /// Whether snapshot and commit are separate nodes.
    apart: bool,
    txns: u32,
}

impl Nodes {
    pub(crate) fn new(problem: &Problem, isolation: Isolation) -> Nodes {
        let txns = u32::try_from(problem.txns.len()).unwrap_or(u32::MAX);
        Nodes { apart: isolation == Isolation::Snapshot, txns }
    }

    pub(crate) fn snapshot(self, txn: u32) -> u32 {
        if self.apart { 2 * txn } else { txn }
    }

    pub(crate) fn commit(self, txn: u32) -> u32 {
        if self.apart { 2 * txn + 1 } else { txn }
    }

    /// How many nodes belong to transactions; the remaining ones are instants of real time.
    fn count(self) -> u32 {
        if self.apart { 2 * self.txns } else { self.txns }
    }

    fn txn(self, node: u32) -> Option<u32> {
        (node < self.count()).then_some(if self.apart { node / 2 } else { node })
    }
}

/// Edges that hold in every order, and a time for each node.
pub(crate) fn known(problem: &Problem, level: Level) -> (Vec<(u32, u32)>, Vec<u64>) {
    let nodes = Nodes::new(problem, level.isolation);
    let mut edges = Vec::new();
    let mut hint = vec![0; nodes.count() as usize];
    for (t, txn) in (0u32..).zip(&problem.txns) {
        // What only reads is best placed as early as can be, where nothing it read is overwritten yet.
        let is_early = txn.writes.is_empty()
            && txn.reads.clone().all(|r| problem.reads[r as usize].from.len() == 1);
        let (invoke, ret) = match is_early {
            true => (None, None),
            false => (txn.invoke.or(txn.ret), txn.ret.or(txn.invoke)),
        };
        hint[nodes.commit(t) as usize] = ret.unwrap_or_default();
        if nodes.apart {
            hint[nodes.snapshot(t) as usize] = invoke.unwrap_or_default();
            edges.push((nodes.snapshot(t), nodes.commit(t)));
        }
    }
    for read in &problem.reads {
        if let [writer] = *read.from
            && writer != INITIAL
        {
            edges.push((nodes.commit(writer), nodes.snapshot(read.txn)));
        }
    }
    match level.sessions {
        Sessions::Ignored => {}
        Sessions::Ordered => {
            let pairs = sessions(problem).into_iter();
            edges.extend(pairs.map(|(a, b)| (nodes.commit(a), nodes.snapshot(b))));
        }
        Sessions::RealTime => {
            // Without invocations, only the order within each process is known.
            if problem.txns.iter().any(|txn| txn.invoke.is_none()) {
                let pairs = sessions(problem).into_iter();
                edges.extend(pairs.map(|(a, b)| (nodes.commit(a), nodes.snapshot(b))));
            }
            real_time(problem, nodes, &mut edges, &mut hint);
        }
    }
    (edges, hint)
}

/// From each transaction of a process to its next one. One of unknown outcome may still happen later than the next.
pub(crate) fn sessions(problem: &Problem) -> Vec<(u32, u32)> {
    let txns = (0u32..).zip(&problem.txns);
    let mut all: Vec<(u32, u64, u32)> =
        txns.filter_map(|(t, txn)| Some((txn.process?, txn.invoke.or(txn.ret)?, t))).collect();
    all.sort_unstable();
    let mut pairs = Vec::new();
    let mut last: Option<(u32, u32)> = None;
    for (process, _, t) in all {
        pairs.extend(last.filter(|(p, _)| *p == process).map(|(_, before)| (before, t)));
        if problem.txns[t as usize].ret.is_some() {
            last = Some((process, t));
        }
    }
    pairs
}

/// Draws what returned before what was invoked through a chain of moments, so that there are few edges.
fn real_time(problem: &Problem, nodes: Nodes, edges: &mut Vec<(u32, u32)>, hint: &mut Vec<u64>) {
    let txns = || (0u32..).zip(&problem.txns);
    let mut returns: Vec<(u64, u32)> = txns().filter_map(|(t, x)| Some((x.ret?, t))).collect();
    returns.sort_unstable();
    for ((ret, t), moment) in returns.iter().zip(nodes.count()..) {
        edges.push((nodes.commit(*t), moment));
        if moment > nodes.count() {
            edges.push((moment - 1, moment));
        }
        hint.push(*ret);
    }
    for (t, txn) in txns() {
        let Some(invoke) = txn.invoke else { continue };
        let before = returns.partition_point(|(ret, _)| *ret < invoke);
        if let Some(last) = u32::try_from(before).ok().and_then(|n| n.checked_sub(1)) {
            edges.push((nodes.count() + last, nodes.snapshot(t)));
        }
    }
}

/// Ends the solver's search when the budget has ended.
struct Stop(Rc<Cell<bool>>);

impl Callbacks for Stop {
    fn stop(&self) -> bool {
        self.0.get()
    }
}

/// The order of the nodes under the literals that hold.
struct Ordering<'b> {
    order: Order,
    nodes: Nodes,
    /// The edge that each literal stands for, by the literal's number.
    edges: Vec<Option<(u32, u32)>>,
    /// How many literals of the solver's trail are in the order.
    done: usize,
    /// `done` and the number of edges at the beginning of each level.
    levels: Vec<(usize, usize)>,
    /// The transactions that occur in a cycle or a clause.
    touched: Vec<bool>,
    spend: &'b mut dyn FnMut(u64) -> bool,
    exhausted: Rc<Cell<bool>>,
}

impl Ordering<'_> {
    fn touch(&mut self, node: u32) {
        if let Some(txn) = self.nodes.txn(node) {
            self.touched[txn as usize] = true;
        }
    }

    /// The clause that forbids a cycle.
    fn lemma(&mut self, cycle: Vec<Edge>) -> Vec<Lit> {
        cycle.iter().for_each(|edge| self.touch(edge.from));
        let chosen = cycle.into_iter().map(|edge| edge.label).filter(|label| *label != FIXED);
        chosen.map(|n| Lit::new(batsat::Var::unsafe_from_idx(n / 2), n % 2 == 1)).collect()
    }

    /// The clause that forbids a literal, if its edge would close a cycle with those that are known.
    fn refute(&mut self, lit: Lit) -> Option<Vec<Lit>> {
        let (from, to) = self.edges[lit.idx() as usize]?;
        let cycle = self.order.displaced(Edge { from, to, label: lit.idx() }).err()?;
        Some(self.lemma(cycle))
    }

    /// Spends `work`, plus the cost of searches in the order.
    fn pay(&mut self, work: u64) {
        let work = work + self.order.take_work();
        if !self.exhausted.get() && !(self.spend)(work) {
            self.exhausted.set(true);
        }
    }
}

impl Theory for Ordering<'_> {
    fn partial_check(&mut self, acts: &mut TheoryArg<'_>) {
        while let Some(lit) = acts.model().get(self.done).copied() {
            self.done += 1;
            let Some((from, to)) = self.edges.get(lit.idx() as usize).copied().flatten() else {
                continue;
            };
            if let Err(cycle) = self.order.add(Edge { from, to, label: lit.idx() }) {
                acts.raise_conflict(&self.lemma(cycle), false);
                break;
            }
        }
        self.pay(0);
    }

    fn final_check(&mut self, acts: &mut TheoryArg<'_>) {
        self.partial_check(acts);
    }

    fn create_level(&mut self) {
        self.levels.push((self.done, self.order.added()));
    }

    fn pop_levels(&mut self, n: usize) {
        let at = self.levels.len().saturating_sub(n);
        if let Some((done, edges)) = self.levels.get(at).copied() {
            self.levels.truncate(at);
            self.done = done;
            self.order.truncate(edges);
        }
    }

    fn n_levels(&self) -> usize {
        self.levels.len()
    }

    fn explain_propagation(&mut self, _: Lit) -> &[Lit] {
        &[]
    }
}

/// Which transaction wrote what was read. Only those that are near in time are looked at, until none of them can be it.
struct Choice {
    /// Everybody who may have written it, by place in the first order.
    writers: Rc<[u32]>,
    /// Which of them are looked at.
    near: Range<usize>,
    /// Those with "it is this one".
    lits: Vec<(u32, Lit)>,
    /// "It is none of these", as long as there are others.
    other: Option<Lit>,
}

/// How many writers are looked at first.
const WRITERS_FIRST: usize = 4;

/// The clauses so far.
struct Search<'p, 'b> {
    problem: &'p Problem,
    level: Level,
    nodes: Nodes,
    solver: Solver<Stop>,
    ordering: Ordering<'b>,
    /// The variable "a committed before b's snapshot".
    before: FxHashMap<(u32, u32), Lit>,
    /// For each transaction whether it committed, where that is open.
    committed: Vec<Option<Lit>>,
    /// For each read with several possible writers, which of them it is.
    choices: Vec<Option<Choice>>,
    /// How many clauses there are.
    clauses: usize,
}

/// Decides whether some order explains every read. `spend` receives the work done, in edges visited, and returns whether to
/// continue.
pub(crate) fn solve(problem: &Problem, level: Level, spend: &mut dyn FnMut(u64) -> bool) -> Answer {
    let nodes = Nodes::new(problem, level.isolation);
    let (edges, hint) = known(problem, level);
    if !spend((edges.len() + hint.len()) as u64) {
        return Answer::Exhausted;
    }
    let order = match Order::new(&edges, &hint) {
        Ok(order) => order,
        Err(cycle) => {
            let mut txns: Vec<u32> = cycle.into_iter().filter_map(|n| nodes.txn(n)).collect();
            txns.sort_unstable();
            txns.dedup();
            return Answer::Refuted(txns);
        }
    };
    let exhausted = Rc::new(Cell::new(false));
    let mut search = Search {
        problem,
        level,
        nodes,
        solver: Solver::new(SolverOpts::default(), Stop(Rc::clone(&exhausted))),
        ordering: Ordering {
            order,
            nodes,
            edges: Vec::new(),
            done: 0,
            levels: Vec::new(),
            touched: vec![false; problem.txns.len()],
            spend,
            exhausted,
        },
        before: FxHashMap::default(),
        committed: Vec::new(),
        choices: Vec::new(),
        clauses: 0,
    };
    search.begin();
    search.run()
}

impl Search<'_, '_> {
    fn run(&mut self) -> Answer {
        while !self.ordering.exhausted.get() {
            let found = self.solver.solve_limited_th(&mut self.ordering, &[]);
            if found == lbool::FALSE {
                return Answer::Refuted(self.suspects());
            }
            if found != lbool::TRUE {
                break;
            }
            if self.widen() {
                continue;
            }
            let clauses = match self.level.isolation {
                Isolation::ReadCommitted => Vec::new(),
                _ => self.contradictions(),
            };
            if clauses.is_empty() {
                return Answer::Holds;
            }
            for clause in clauses {
                // Add impossible cases up front. The solver would find them too, but would undo all its decisions each time.
                let lemmas: Vec<_> =
                    clause.iter().filter_map(|l| self.ordering.refute(*l)).collect();
                lemmas.into_iter().chain([clause]).for_each(|clause| self.add(clause));
                if self.ordering.exhausted.get() {
                    break;
                }
            }
        }
        Answer::Exhausted
    }

    /// The transactions that occur in any contradiction, with all possible writers of what they read.
    fn suspects(&mut self) -> Vec<u32> {
        let mut suspects = self.ordering.touched.clone();
        for (read, choice) in self.problem.reads.iter().zip(&self.choices) {
            let is_settled = choice.as_ref().is_none_or(|c| c.other.is_none());
            if self.ordering.touched[read.txn as usize] && is_settled {
                let writers = read.from.iter().filter(|w| **w != INITIAL);
                writers.for_each(|w| suspects[*w as usize] = true);
            }
        }
        (0u32..).zip(suspects).filter(|(_, is_one)| *is_one).map(|(t, _)| t).collect()
    }

    fn add(&mut self, mut clause: Vec<Lit>) {
        self.solver.add_clause_reuse(&mut clause);
        self.clauses += 1;
        self.ordering.pay(1);
        if self.clauses > CLAUSES_MAX {
            self.ordering.exhausted.set(true);
        }
    }

    /// A variable that is tried with this value first.
    fn variable(&mut self, first: bool) -> Lit {
        // The solver tries the negative literal first.
        let var = self.solver.new_var(lbool::UNDEF, true);
        self.ordering.edges.extend([None, None]);
        Lit::new(var, !first)
    }

    /// "`a` committed before `b`'s snapshot."
    fn before(&mut self, a: u32, b: u32) -> Lit {
        if let Some(lit) = self.before.get(&(a, b)) {
            return *lit;
        }
        let (commit, snapshot) = (self.nodes.commit(a), self.nodes.snapshot(b));
        let order = &self.ordering.order;
        let lit = self.variable(order.place(commit) < order.place(snapshot));
        self.ordering.edges[lit.idx() as usize] = Some((commit, snapshot));
        self.ordering.edges[(!lit).idx() as usize] = Some((snapshot, commit));
        self.before.insert((a, b), lit);
        if !self.nodes.apart {
            self.before.insert((b, a), !lit);
        }
        lit
    }

    /// The place of a writer's commit, from 1 on; that of the initial value is 0.
    fn place(&self, writer: u32) -> u32 {
        match writer {
            INITIAL => 0,
            writer => self.ordering.order.place(self.nodes.commit(writer)) + 1,
        }
    }

    /// Encodes the initial unknowns: which transactions committed, and which of several possible writers wrote a value.
    fn begin(&mut self) {
        let problem = self.problem;
        for txn in &problem.txns {
            let committed = txn.optional.then(|| self.variable(false));
            self.committed.push(committed);
        }
        let mut sorted: FxHashMap<*const u32, Rc<[u32]>> = FxHashMap::default();
        for (number, read) in problem.reads.iter().enumerate() {
            if read.from.len() < 2 {
                self.choices.push(None);
                continue;
            }
            let writers = sorted.entry(read.from.as_ptr()).or_insert_with(|| {
                let mut writers = read.from.to_vec();
                writers.sort_by_key(|w| self.place(*w));
                writers.into()
            });
            let snapshot = self.ordering.order.place(self.nodes.snapshot(read.txn)) + 1;
            let at = writers.partition_point(|w| self.place(*w) < snapshot);
            let writers = Rc::clone(writers);
            self.choices.push(Some(Choice {
                writers,
                near: at..at,
                lits: Vec::new(),
                other: None,
            }));
            self.look_further(number);
        }
    }

    /// Looks at more writers for each read that needs one. Returns whether there was any.
    fn widen(&mut self) -> bool {
        let needs = |choice: &Option<Choice>| {
            choice.as_ref().and_then(|c| c.other).is_some_and(|other| self.holds(other))
        };
        let reads: Vec<usize> =
            (0..self.choices.len()).filter(|r| needs(&self.choices[*r])).collect();
        reads.iter().for_each(|read| self.look_further(*read));
        !reads.is_empty()
    }

    /// Twice as many writers as before, mostly earlier ones.
    fn look_further(&mut self, read: usize) {
        let Some(mut choice) = self.choices[read].take() else { return };
        let more = choice.lits.len().max(WRITERS_FIRST);
        let before = choice.near.clone();
        let end = (before.end + more / 4).min(choice.writers.len());
        let start = before.start.saturating_sub(more - (end - before.end));
        let end =
            (end + more - (end - before.end) - (before.start - start)).min(choice.writers.len());
        choice.near = start..end;
        let mut clause: Vec<Lit> = choice.other.map(|other| !other).into_iter().collect();
        let reader = self.problem.reads[read].txn;
        // The nearest one before the read is the likeliest.
        for at in (start..before.start).rev().chain(before.end..end) {
            let writer = choice.writers[at];
            let lit = self.variable(choice.lits.is_empty());
            choice.lits.push((writer, lit));
            clause.push(lit);
            if writer == INITIAL {
                continue;
            }
            let before = self.before(writer, reader);
            self.add(vec![!lit, before]);
            if let Some(committed) = self.committed[writer as usize] {
                self.add(vec![!lit, committed]);
            }
        }
        choice.other = (choice.near.len() < choice.writers.len()).then(|| self.variable(false));
        clause.extend(choice.other);
        self.add(clause);
        self.choices[read] = Some(choice);
    }

    fn holds(&self, lit: Lit) -> bool {
        self.solver.value_lit(lit) == lbool::TRUE
    }

    /// The clauses that the order at hand breaks.
    fn contradictions(&mut self) -> Vec<Vec<Lit>> {
        let mut clauses = Vec::new();
        // The commits to each key so far: place, transaction, value.
        let mut commits: Vec<Vec<(u32, u32, u32)>> = vec![Vec::new(); self.problem.keys.len()];
        let nodes = self.ordering.order.nodes();
        self.ordering.pay(nodes.len() as u64);
        for node in nodes {
            let Some(txn) = self.nodes.txn(node) else { continue };
            if node == self.nodes.snapshot(txn) {
                for read in self.problem.txns[txn as usize].reads.clone() {
                    self.look_at_read(read, &commits, &mut clauses);
                }
            }
            if node == self.nodes.commit(txn) {
                if self.committed[txn as usize].is_some_and(|lit| !self.holds(lit)) {
                    continue;
                }
                for write in &self.problem.txns[txn as usize].writes {
                    let earlier = &mut commits[write.key as usize];
                    if self.nodes.apart {
                        self.look_at_writers(txn, earlier, &mut clauses);
                    }
                    earlier.push((self.ordering.order.place(node), txn, write.value));
                }
            }
        }
        clauses
    }

    /// What must not lie between a read and the commit whose value it saw.
    fn look_at_read(
        &mut self,
        read: u32,
        commits: &[Vec<(u32, u32, u32)>],
        clauses: &mut Vec<Vec<Lit>>,
    ) {
        let problem = self.problem;
        let number = read as usize;
        let read = &problem.reads[number];
        let earlier = &commits[read.key as usize];
        // A commit of the same value may lie there: then that one was read.
        let last = earlier.last().map(|(_, _, value)| *value);
        if last == Some(read.value) || last.is_none() {
            return;
        }
        let (writer, choice) = match &self.choices[number] {
            None => (read.from[0], None),
            Some(choice) => {
                let chosen = choice.lits.iter().filter(|(_, lit)| self.holds(*lit));
                let Some((writer, lit)) = chosen.max_by_key(|(w, _)| self.place(*w)) else {
                    return;
                };
                (*writer, Some(!*lit))
            }
        };
        let after = self.place(writer);
        let between = earlier.iter().rev().take_while(|(place, _, _)| *place >= after);
        for (_, other, value) in between {
            if *value == read.value {
                continue;
            }
            let mut clause = vec![!self.before(*other, read.txn)];
            clause.extend(choice);
            clause.extend(self.committed[*other as usize].map(|lit| !lit));
            self.ordering.touched[read.txn as usize] = true;
            self.ordering.touched[*other as usize] = true;
            if writer != INITIAL {
                clause.push(self.before(*other, writer));
            }
            clauses.push(clause);
        }
    }

    /// Transactions that write one key must not overlap.
    fn look_at_writers(
        &mut self,
        txn: u32,
        earlier: &[(u32, u32, u32)],
        clauses: &mut Vec<Vec<Lit>>,
    ) {
        let snapshot = self.ordering.order.place(self.nodes.snapshot(txn));
        for (_, other, _) in earlier.iter().rev().take_while(|(place, _, _)| *place > snapshot) {
            let mut clause = vec![self.before(*other, txn), self.before(txn, *other)];
            let open = [txn, *other].into_iter().filter_map(|t| self.committed[t as usize]);
            clause.extend(open.map(|lit| !lit));
            self.ordering.touched[txn as usize] = true;
            self.ordering.touched[*other as usize] = true;
            clauses.push(clause);
        }
    }
}
