//! Root causes: from the cases of anomalies to the mechanism that broke the promise.
//!
//! A cause is reported only if the history proves it. Responses to clients are compared with which node led the topic-partition
//! from which offset, which logs were truncated or lost, and which replicas were in sync (see `facts::replicas`). Each example
//! of an anomaly is analysed separately, and the most common cause becomes the finding's; a violation with another cause says so itself.
//! Anomalies with the same cause form one finding. If no cause is proved, the finding says what evidence is missing.

mod answers;
mod chain;
mod clients;
mod compaction;
mod copies;
mod diagram;
mod faults;
mod folding;
mod groups;
mod leaders;
mod loss;
mod reads;
mod transactions;
mod writes;

use self::folding::{Group, Named};
use crate::catalogue;
use crate::catalogue::brief;
use crate::cold::Order;
use crate::details;
use crate::facts::Context;
use crate::facts::index::Slot;
use crate::facts::questions::{Answerable, Question};
use crate::finding::{Finding, Link};
use crate::names;
use crate::names::cause;
use crate::observations::Op;
use crate::observations::{Message, Renumber};
use crate::report::{Anomaly, Example, Judgement, Report};
use crate::rules::observe::Observations;
use perjury_history::{KeyId, Scalar};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The result of a proof.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Proof {
    /// The mechanism's name.
    #[serde(deserialize_with = "brief::known")]
    cause: brief::Cause,
    /// The mechanism in this case, as a sentence.
    why: String,
    /// The topic-partition.
    key: String,
    chain: Vec<Link>,
    /// The position of the example that it is about, among those of its anomaly.
    example: Option<usize>,
}

impl Proof {
    fn new(cause: brief::Cause, why: String, key: String, chain: Vec<Link>) -> Self {
        Proof { cause, why, key, chain: chain::ordered(chain), example: None }
    }
}

/// A finding, and the position of the example of its anomaly that its chain is about.
type Shown = (Finding, usize);

/// What is known of the causes of a report's anomalies.
#[derive(Default)]
pub(crate) struct Causes {
    findings: Vec<Shown>,
    /// By anomaly, the proofs of violations whose cause is not that of most.
    rarer: BTreeMap<String, Vec<Proof>>,
}

/// Puts the findings into the report. The example that a proof is about comes first, so that the story and the proof show the same case.
pub(crate) fn put(ctx: &Context<'_>, report: &mut Report, found: Causes) {
    let examples = report.anomalies.values_mut().flat_map(|anomaly| &mut anomaly.examples);
    examples.for_each(|example| chain::name_own_key(ctx, example));
    for (name, anomaly) in &mut report.anomalies {
        for proof in found.rarer.get(name).into_iter().flatten() {
            if let Some(example) = proof.example.and_then(|at| anomaly.examples.get_mut(at)) {
                example.more.insert("other_cause".into(), proof.cause.into());
            }
        }
    }
    for (finding, at) in found.findings {
        let anomaly = report.anomalies.get_mut(&finding.anomaly);
        if let Some(examples) = anomaly.and_then(|anomaly| anomaly.examples.get_mut(..=at)) {
            examples.rotate_right(1);
        }
        report.findings.push(finding);
    }
}

/// The findings of a report, the worst first: one for every violation, and for what is allowed where its cause is proved.
pub(crate) fn find(ctx: &Context<'_>, report: &Report) -> Causes {
    let anomalies = report.by_severity();
    let mut proofs = proofs(ctx, report);
    if ctx.is_waiting() {
        return Causes::default();
    }
    let mut rarer = BTreeMap::new();
    let mut groups: Vec<Group<'_>> = Vec::new();
    let mut open = Vec::new();
    for (name, anomaly) in anomalies {
        let mut all = proofs.remove(name).unwrap_or_default();
        let own = take_most_common(&mut all);
        if anomaly.judgement == Judgement::Violation {
            rarer.insert(name.to_owned(), all);
        }
        let Some(cause) = own.first().map(|proof| proof.cause) else {
            open.push((name, anomaly));
            continue;
        };
        let at = groups.iter().position(|group| group.cause == Some(cause)).unwrap_or_else(|| {
            groups.push(Group { cause: Some(cause), proofs: Vec::new(), anomalies: Vec::new() });
            groups.len() - 1
        });
        groups[at].proofs.push((name, own));
        groups[at].anomalies.push((name, anomaly));
    }
    if !groups.iter().any(Group::is_violation) && ctx.around.nodes.spoke() {
        // Only what nothing else explains can be the fetches' own fault.
        let left_out = |(name, anomaly): &&Named<'_>| {
            anomaly.judgement == Judgement::Violation && reads::PASSED_OVER.contains(name)
        };
        if let Some(&(name, _)) = open.iter().find(left_out)
            && let Some(proof) = reads::prove(ctx)
        {
            let (anomalies, rest) =
                open.into_iter().partition(|(name, _)| reads::PASSED_OVER.contains(name));
            let cause = Some(proof.cause);
            groups.push(Group { cause, proofs: vec![(name, vec![proof])], anomalies });
            open = rest;
        }
    }
    let (broken, legal): (Vec<_>, Vec<_>) =
        open.into_iter().partition(|(_, a)| a.judgement == Judgement::Violation);
    for named in broken {
        match groups.iter_mut().find(|group| group.explains(named)) {
            Some(group) => group.anomalies.push(named),
            None => groups.push(Group { cause: None, proofs: Vec::new(), anomalies: vec![named] }),
        }
    }
    // The copies of a duplicate are out of order, which is no news.
    let has_duplicate =
        |group: &&mut Group<'_>| group.anomalies.iter().any(|(name, _)| *name == names::DUPLICATE);
    if let Some(group) = groups.iter_mut().find(has_duplicate) {
        let of_copies = crate::facts::excuse::Lookalike::Copy.sentence();
        group.anomalies.extend(legal.into_iter().filter(|(_, a)| a.rule == of_copies));
    }
    groups.iter_mut().for_each(Group::sort);
    groups.order_by_key(Group::rank);
    Causes { findings: groups.iter().filter_map(|group| finding(ctx, group)).collect(), rarer }
}

const UNPROVED: &str = "The cause is not proved.";

/// Findings for the violations that have none, so that each has a signature: causes are sought only in histories of Kafka.
pub(crate) fn unexamined(report: &Report) -> Vec<Finding> {
    let is_open = |(name, anomaly): &(&str, &Anomaly)| {
        anomaly.judgement == Judgement::Violation
            && !report.findings.iter().any(|f| f.is_about(name))
    };
    let finding = |(name, anomaly): (&str, &Anomaly)| Finding {
        signature: name.to_owned(),
        anomaly: name.to_owned(),
        judgement: anomaly.judgement,
        count: anomaly.listed(),
        explains: Vec::new(),
        cause: None,
        why: UNPROVED.to_owned(),
        fault: None,
        missing: Vec::new(),
        chain: Vec::new(),
        nodes: Vec::new(),
        diagram: None,
    };
    report.by_severity().into_iter().filter(is_open).map(finding).collect()
}

impl Message for Proof {
    fn renumber(&mut self, with: Renumber<'_>) {
        self.chain.renumber(with);
    }
}

/// What the join asks the shards about causes.
pub(crate) const QUESTIONS: [&dyn Answerable; 6] = [
    &chain::DEEDS,
    &PROOFS,
    &reads::SKIPS,
    &diagram::TRANSACTION,
    &diagram::PARTS,
    &diagram::DRAWN,
];

/// The examples by anomaly, the names of all violations, and what the operations of the examples did.
type Charges = (Vec<(String, Vec<Example>)>, Vec<String>, chain::Described);

const PROOFS: Question<Charges, Vec<(String, Proof)>> =
    Question::new("proofs", |ctx, (cases, violations, described)| {
        chain::learn(ctx, described);
        let is_own = |example: &Example| diagram::own_key(ctx, example).is_some();
        let examples = cases.iter().flat_map(|(_, examples)| examples);
        let seen =
            Observations::collect(ctx, examples.filter(|e| is_own(e)).flat_map(|e| places(ctx, e)));
        let mut own = Vec::new();
        for (name, examples) in cases {
            for (at, example) in examples.iter().enumerate().filter(|(_, e)| is_own(e)) {
                let proof = prove(ctx, violations, &seen, name, example);
                own.extend(proof.map(|proof| (name.clone(), Proof { example: Some(at), ..proof })));
            }
        }
        own
    });

/// The causes that are proved for the examples of each anomaly, in their order: each by the shard that has its records.
fn proofs(ctx: &Context<'_>, report: &Report) -> BTreeMap<String, Vec<Proof>> {
    // The causes of other anomalies would cost a round of the shards, and prove nothing.
    let is_sought = |name: &str| {
        let is_plain = catalogue::entry(name)
            .is_some_and(|entry| entry.clause.is_of_positions() || entry.clause.is_harmless());
        names::is_loss(name) || (ctx.around.nodes.spoke() && !is_plain)
    };
    let shown = report
        .anomalies
        .iter()
        .filter(|(name, one)| one.judgement == Judgement::Violation || is_sought(name));
    chain::describe(ctx, shown.flat_map(|(_, anomaly)| &anomaly.examples));
    let mut all: BTreeMap<String, Vec<Proof>> = BTreeMap::new();
    if ctx.is_waiting() {
        return all;
    }
    let sought = report.anomalies.iter().filter(|(name, _)| is_sought(name));
    let cases = Vec::from_iter(
        sought.map(|(name, anomaly)| (name.clone(), anomaly.listed_examples().to_vec())),
    );
    let shard = |example: &Example| {
        Some(ctx.history.shard_of(ctx.key_named(example.key.as_deref()?), example.offset))
    };
    let shards = Vec::from_iter(cases.iter().flat_map(|(_, examples)| examples).filter_map(shard));
    // What hangs only in a coordinator's log says nothing about the markers of other partitions.
    let is_in_partitions = |(name, one): &(&str, &Anomaly)| {
        *name != names::HANGING_TRANSACTION
            || one.examples.iter().any(|case| details::group(case).is_none())
    };
    let violations =
        report.violations().filter(is_in_partitions).map(|(name, _)| name.to_owned()).collect();
    for (name, proof) in
        ctx.ask(shards, &PROOFS, (cases, violations, chain::described(ctx))).flatten()
    {
        all.entry(name).or_default().push(proof);
    }
    all.values_mut().for_each(|proofs| proofs.order_by_key(|proof| proof.example));
    overrule(&mut all);
    all
}

fn finding(ctx: &Context<'_>, group: &Group<'_>) -> Option<Shown> {
    let (name, anomaly) = *group.anomalies.first()?;
    // What only a file shows is no exchange between a client and a broker, so it has no chain and no diagram.
    let is_remark =
        |op: &u64| usize::try_from(*op).is_ok_and(|row| ctx.history.op(row) == Op::Remark);
    let of_clients =
        |at: usize| anomaly.examples.get(at).filter(|one| !one.ops.iter().any(is_remark));
    let example = of_clients(0);
    let proved = group.proved();
    let proof = proved.and_then(|(_, proofs)| proofs.first());
    let (cause, why, key, chain) = match proof.cloned() {
        Some(Proof { cause, why, key, chain, .. }) => {
            (Some(cause.to_owned()), why, Some(key), chain)
        }
        None => {
            let key = example.and_then(|e| e.key.clone());
            let why = UNPROVED.to_owned();
            (None, why, key, example.map_or_else(Vec::new, |e| chain::of_example(ctx, e)))
        }
    };
    let replicas = key.as_ref().and_then(|key| ctx.around.nodes.of(key));
    let missing = Vec::from_iter(cause.is_none().then(|| missing(ctx, name)));
    let chain = chain::ordered(chain::about(ctx, key.as_deref(), chain));
    let is_own = proved.is_some_and(|((of, _), _)| of == name);
    let own = proof.and_then(|proof| proof.example).filter(|_| is_own);
    let shown = own.unwrap_or_else(|| shown(anomaly, key.as_deref(), &chain));
    let mut finding = Finding {
        signature: cause.clone().unwrap_or_else(|| name.to_owned()),
        anomaly: name.to_owned(),
        judgement: anomaly.judgement,
        count: anomaly.listed(),
        explains: group.anomalies[1..].iter().map(|(name, _)| (*name).to_owned()).collect(),
        cause,
        why,
        fault: proved.and_then(|((_, anomaly), proofs)| faults::of_all(ctx, anomaly, proofs)),
        missing,
        nodes: chain::lanes(ctx, replicas, &chain),
        chain,
        diagram: None,
    };
    let drawn = |example| diagram::draw(ctx, &finding, example, own.is_some());
    finding.diagram = of_clients(shown).and_then(drawn).map(Box::new);
    Some((finding, shown))
}

/// The position of the example that a chain is about: the first of its topic-partition, preferably with an operation of the chain.
fn shown(anomaly: &Anomaly, key: Option<&str>, chain: &[Link]) -> usize {
    let is_in_chain = |op: &u64| chain.iter().any(|link| link.op == Some(*op));
    let all = anomaly.listed_examples().iter().enumerate();
    let of_key = all.filter(|(_, example)| example.key.as_deref() == key);
    let best = of_key.min_by_key(|(_, example)| !example.ops.first().is_some_and(is_in_chain));
    best.map_or(0, |(at, _)| at)
}

/// What would prove the cause of this anomaly.
fn missing(ctx: &Context<'_>, anomaly: &str) -> String {
    match ctx.history.cause_in_whole(anomaly) {
        Some(cause) => {
            format!(
                "The proof needs the history from which this one was shrunk, which shows: {cause}"
            )
        }
        None if ctx.around.nodes.spoke() => UNEXPLAINED.to_owned(),
        None => SILENT.to_owned(),
    }
}

/// What a history must hold so that causes can be proved.
const SILENT: &str = "The history does not say what the replicas did: which broker became leader at which offset, and whose log was \
                      truncated. Perjury records this when it starts the brokers itself, as with `perjury run --cluster kafka`. On other \
                      Apache Kafka clusters, the brokers log it at level INFO (state.change.logger, UnifiedLog and LogManager).";

/// The text for a history that does have the nodes' reports.
const UNEXPLAINED: &str = "The elections and log changes that the brokers reported do not explain it. Their requests and responses would: \
                           Apache Kafka's brokers log them with kafka.request.logger at level DEBUG.";

/// Causes of which some cases look like those of another one, but not the other way round.
const LOOK_LIKE: [(&str, &str); 5] = [
    (cause::RETRY_APPENDED_AGAIN, cause::PRODUCERS_FORGOTTEN),
    (cause::DEPOSED_LEADER_ANSWERS, cause::TIME_SEARCH_PASSES_OVER),
    (cause::OLDER_COMMIT_ANSWERED, cause::COMMITS_LOST_WITH_COORDINATOR),
    (cause::END_OF_LOG_COMMITTED, cause::COMMIT_TAKEN_FOR_LAST),
    (cause::REBALANCE_DID_NOT_WAIT, cause::OLD_GENERATION_ACCEPTED),
];

/// Once a cause is proved, the cases that it also explains prove no other cause, whatever their anomaly.
fn overrule(all: &mut BTreeMap<String, Vec<Proof>>) {
    for (cause, other) in LOOK_LIKE {
        let Some(proof) = all.values().flatten().find(|p| p.cause == cause).cloned() else {
            continue;
        };
        for proofs in all.values_mut().filter(|proofs| proofs.iter().any(|p| p.cause == other)) {
            proofs.retain(|p| p.cause != other);
            // It may be about an example of another anomaly.
            proofs.push(Proof { example: None, ..proof.clone() });
        }
    }
}

/// Takes out the proofs of the cause that most cases have, the clearest first.
fn take_most_common(all: &mut Vec<Proof>) -> Vec<Proof> {
    let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
    for proof in &*all {
        *votes.entry(proof.cause).or_default() += 1;
    }
    let most = votes.values().copied().max();
    let cause = all.iter().map(|proof| proof.cause).find(|cause| Some(votes[cause]) == most);
    let mut proofs = Vec::from_iter(all.extract_if(.., |proof| Some(proof.cause) == cause));
    // A record that was acknowledged while followers had a fault shows why they lacked it.
    proofs.order_by_key(|proof| !faults::hit_others_first(&proof.chain));
    proofs
}

/// Whether the report has violations of this name.
fn violated(violations: &[String], name: &str) -> bool {
    violations.iter().any(|one| one == name)
}

/// Causes in the handling of sequence numbers: two producers that both count as one send the same numbers.
const OF_SEQUENCES: [&str; 5] = [
    cause::BATCHES_REORDERED,
    cause::MISSING_BATCH_ACCEPTED,
    cause::PRODUCERS_FORGOTTEN,
    cause::RETRY_APPENDED_AGAIN,
    cause::TAKEN_FOR_RETRY,
];

fn prove(
    ctx: &Context<'_>,
    violations: &[String],
    seen: &Observations,
    name: &str,
    example: &Example,
) -> Option<Proof> {
    let discarded = names::is_loss(name).then(|| loss::discarded(ctx, seen, example)).flatten();
    // What clients saw says what broke; only the nodes can say why.
    if discarded.is_some() || !ctx.around.nodes.spoke() {
        return discarded;
    }
    let missed = violated(violations, name).then(|| compaction::missed_marker(ctx, name, example));
    let proof = missed.flatten().or_else(|| mechanism(ctx, violations, seen, name, example))?;
    if OF_SEQUENCES.contains(&proof.cause) && violated(violations, names::ZOMBIE_WRITE) {
        return transactions::prove(ctx, violations, name, example);
    }
    Some(proof)
}

fn mechanism(
    ctx: &Context<'_>,
    violations: &[String],
    seen: &Observations,
    name: &str,
    example: &Example,
) -> Option<Proof> {
    // Where the configuration promises less, clients may have done it.
    let broken = |wanted: &str| name == wanted && violated(violations, name);
    match name {
        names::LOST_WRITE
        | names::LOST_TAIL
        | names::LOST_HEAD
        | names::INCONSISTENT_OFFSETS
        | names::TRUNCATED_LOG
        | names::PHANTOM_READ => {
            let key = ctx.key_named(example.key.as_deref()?)?;
            let lost = example.offset.and_then(|offset| {
                let slots = slots(ctx, key, offset, example.value.as_ref());
                slots.into_iter().find_map(|slot| loss::prove(ctx, seen, (key, offset, slot)))
            });
            lost.or_else(|| transactions::prove(ctx, violations, name, example))
                .or_else(|| writes::left_out(ctx, example).filter(|_| broken(names::LOST_WRITE)))
        }
        names::INT_NONMONOTONIC_SEND | names::NONMONOTONIC_SEND if broken(name) => {
            writes::reordered(ctx, example)
        }
        names::CORRUPT_RECORD => {
            writes::changed(ctx, example).or_else(|| clients::overwritten(ctx, example))
        }
        names::LOST_ACKNOWLEDGEMENT => clients::dropped(ctx, example),
        names::WRONG_OFFSET_FOR_TIME => {
            answers::of_largest(ctx, example).or_else(|| answers::by_time(ctx, example))
        }
        names::DELETED_RECORD_READ if broken(name) => answers::not_deleted(ctx, example),
        names::STARVED_PARTITION => answers::nothing(ctx, example),
        names::DUPLICATE => copies::prove(ctx, seen, example),
        names::OFFSET_REGRESSION | names::STALE_READ => leaders::prove(ctx, example),
        names::HANGING_TRANSACTION if crate::details::group(example).is_some() => {
            transactions::late_offsets(ctx, example)
        }
        names::HANGING_TRANSACTION if broken(name) => transactions::late_write(ctx, example)
            .or_else(|| transactions::prove(ctx, violations, name, example)),
        names::G1A
        | names::EARLY_READ
        | names::PRECOMMITTED_READ
        | names::TORN_TRANSACTION
        | names::ZOMBIE_WRITE
            if broken(name) =>
        {
            transactions::prove(ctx, violations, name, example)
        }
        names::EXACTLY_ONCE_VIOLATION => transactions::offsets_overwritten(ctx, example)
            .or_else(|| transactions::offsets_kept(ctx, example, example.offset?)),
        names::PHANTOM_COMMIT => transactions::offsets_kept(ctx, example, example.offset? - 1)
            .or_else(|| groups::answered(ctx, example)),
        names::COMMIT_REGRESSION => transactions::offsets_overwritten(ctx, example)
            .or_else(|| groups::gone_back(ctx, example)),
        names::ZOMBIE_COMMIT | names::DOUBLE_OWNERSHIP => groups::replaced(ctx, example),
        names::SKIPPED_PAST_COMMIT => groups::skipped(ctx, example),
        names::LOST_LAST_VALUE => compaction::prove(ctx, example),
        _ => None,
    }
}

/// The offsets of the records in an example.
fn places(ctx: &Context<'_>, example: &Example) -> Vec<(KeyId, i64)> {
    let Some(key) = example.key.as_deref().and_then(|key| ctx.key_named(key)) else {
        return Vec::new();
    };
    let all = details::offsets(example);
    example.offset.into_iter().chain(all).map(|offset| (key, offset)).collect()
}

/// The values at an offset, the wanted one first.
fn slots(ctx: &Context<'_>, key: KeyId, offset: i64, wanted: Option<&Scalar>) -> Vec<Slot> {
    let table = ctx.index.key(key);
    let place = table.index_from(offset);
    if place as usize >= table.len() || table.offset_at(place) != offset {
        return Vec::new();
    }
    let mut slots = table.values_at(place);
    slots.order_by_key(|slot| wanted != Some(&ctx.value(table, *slot)));
    slots
}

/// The first record after this offset that anybody received: the row of that read, and the record's offset.
fn read_after(ctx: &Context<'_>, key: KeyId, offset: i64) -> Option<(usize, i64)> {
    let table = ctx.index.key(key);
    let places = table.index_from(offset.saturating_add(1))..u32::try_from(table.len()).ok()?;
    let read = |place| Some((table.first_read(table.picked_at(place))?, table.offset_at(place)));
    places.into_iter().find_map(read)
}
