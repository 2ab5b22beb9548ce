//! Root causes: from the cases of anomalies to the mechanism that broke the promise.
//!
//! A cause is reported only if the history proves it. Responses to clients are compared with which node led the topic-partition
//! from which offset, which logs were truncated or lost, and which replicas were in sync (see `observations::replicas`).
//!
//! A proof states its reach (`facts::reach`), and a finding is the set of cases that the proofs of one cause reach. `search` finds the
//! proofs, and `sorting` sorts all cases by them. What no proof reaches is an unexplained finding, which has the name of its anomaly.

mod answers;
mod case;
mod chain;
mod clients;
mod compaction;
mod copies;
mod descriptor;
mod diagram;
mod exceptions;
mod faults;
mod groups;
mod leaders;
mod loss;
mod markers;
mod party;
mod provers;
mod reads;
mod responses;
mod rollbacks;
mod search;
mod sorting;
mod trace;
mod transactions;
mod wire;
mod writes;

use self::case::SampledCase;
use self::search::Sought;
use self::sorting::Group;
use crate::catalogue;
use crate::catalogue::brief;
use crate::cold::Order;
use crate::facts::Context;
use crate::facts::index::Slot;
use crate::facts::reach::Reach;
use crate::finding::{Finding, Link};
use crate::names;
use crate::observations::Op;
use crate::report::{Anomaly, Judgement, Owner, Report};
use perjury_history::{KeyId, Scalar};
use perjury_report::catalogue::published::Published;
use std::collections::BTreeSet;

/// The result of a proof.
#[derive(Debug, Clone)]
struct Proof {
    /// The mechanism's name.
    cause: brief::Cause,
    /// The mechanism in this case, as a sentence.
    why: String,
    /// The topic-partition.
    key: String,
    chain: Vec<Link>,
    /// The position of the example that it is about, among those of its anomaly.
    example: Option<usize>,
    /// The other cases that it explains.
    reach: Vec<Reach>,
}

impl Proof {
    fn new(cause: brief::Cause, why: String, key: String, chain: Vec<Link>) -> Self {
        Proof { cause, why, key, chain: chain::ordered(chain), example: None, reach: Vec::new() }
    }

    fn reaching(mut self, more: impl IntoIterator<Item = Reach>) -> Self {
        self.reach.extend(more);
        self
    }
}

/// The findings of a report, each with its cases.
#[derive(Default)]
pub(crate) struct Causes(Vec<(Finding, Group)>);

/// The findings of a report, the worst first: all violations are in one, and so is what is allowed where its cause is proved.
pub(crate) fn find(ctx: &Context<'_>, report: &Report) -> Causes {
    let all = report.by_severity().into_iter().map(|(name, one)| Sought {
        anomaly: name.to_owned(),
        is_violation: one.judgement == Judgement::Violation,
    });
    let mut sought = Vec::from_iter(
        all.filter(|one| one.is_violation || provers::of(ctx, one).next().is_some()),
    );
    // A torn transaction also loses records, and says more than they do.
    sought.order_by_key(|one| (!one.is_violation, one.anomaly != names::TORN_TRANSACTION));
    if sought.is_empty() {
        return Causes::default();
    }
    let mut groups = sorting::groups(ctx, report, &sought);
    for Group { signature, leading, parts, .. } in &mut groups {
        parts.order_by_key(|(name, cases)| {
            let own = leading.iter().position(|one| one == name).unwrap_or(leading.len());
            (cases.judgement, name != signature, own, catalogue::severity(name))
        });
    }
    groups.order_by_key(|group| {
        group
            .parts
            .iter()
            .map(|(name, cases)| {
                (cases.judgement, catalogue::severity(name), std::cmp::Reverse(cases.count))
            })
            .min()
    });
    let sampled_cases = Vec::from_iter(groups.iter().map(cases_to_show));
    let seen = provers::observe(ctx, sampled_cases.iter().flatten());
    let told = groups.into_iter().zip(sampled_cases).filter_map(|(mut group, sampled_cases)| {
        let own = Vec::from_iter(sampled_cases.iter().map(|one| provers::prove(ctx, &seen, one)));
        Some((finding(ctx, &mut group, own)?, group))
    });
    Causes(told.collect())
}

/// The cases whose proof a finding may show: its examples, anomaly by anomaly, and the witness of its cause.
fn cases_to_show(group: &Group) -> Vec<SampledCase> {
    let listed = group.parts.iter().filter(|_| group.cause.is_some()).flat_map(|(name, cases)| {
        let sought = Sought { anomaly: name.clone(), is_violation: cases.violations > 0 };
        cases
            .examples
            .iter()
            .map(move |example| SampledCase { sought: sought.clone(), example: example.clone() })
    });
    listed.chain(group.witness.clone()).collect()
}

/// Puts the findings into the report, so that each has examples of its own.
pub(crate) fn put(ctx: &Context<'_>, report: &mut Report, Causes(mut all): Causes) {
    for (finding, Group { cause, parts, harm, .. }) in &mut all {
        harm.cases = parts.iter().map(|(name, cases)| (name.clone(), cases.listed())).collect();
        harm.published = cause.and_then(Published::of).is_some_and(|bug| bug.affects(ctx.system()));
        finding.at_fault = party::at_fault(ctx, finding, partitions_of(parts).as_ref());
        let (name, cases) = &mut parts[0];
        if let Some(example) = cases.examples.first_mut() {
            trace::retell(ctx, finding, example);
        }
        if finding.count < report.anomalies[&*name].listed() {
            harm.places.clone_from(&cases.places);
        }
        finding.harm = Some(std::mem::take(harm));
    }
    for (name, anomaly) in &mut report.anomalies {
        let own = all.iter().filter_map(|(finding, group)| {
            Some((finding, &group.parts.iter().find(|part| part.0 == *name)?.1))
        });
        list_examples(anomaly, &Vec::from_iter(own));
        anomaly.examples.iter_mut().for_each(|example| chain::name_own_key(ctx, example));
    }
    report.findings.extend(all.into_iter().map(|(finding, _)| finding));
    // The copies of a duplicate are out of order, which is no news.
    if let Some(finding) = report.findings.iter_mut().find(|one| one.is_about(names::DUPLICATE)) {
        let of_copies = crate::facts::excuse::Lookalike::Copy.sentence();
        let mut legal = Vec::from_iter(
            report
                .anomalies
                .iter()
                .filter(|(name, one)| one.rule == of_copies && !finding.is_about(name)),
        );
        legal.order_by_key(|(name, _)| catalogue::severity(name));
        finding.explains.extend(legal.into_iter().map(|(name, _)| name.clone()));
    }
    report.findings.extend(unexamined(report));
    report.findings.extend(exceptions::findings(ctx, report));
}

/// The topic-partitions of these cases, unless their lists of places leave some out.
fn partitions_of(parts: &[(String, Anomaly)]) -> Option<BTreeSet<&str>> {
    let is_whole = |cases: &Anomaly| {
        cases.places.iter().map(|place| place.count).sum::<u64>() >= cases.listed()
    };
    let places = parts.iter().flat_map(|(_, cases)| &cases.places);
    parts
        .iter()
        .all(|(_, cases)| is_whole(cases))
        .then(|| places.map(|place| place.key.as_str()).collect())
}

/// Lets the findings that have cases of an anomaly take turns among its examples.
fn list_examples(anomaly: &mut Anomaly, parts: &[(&Finding, &Anomaly)]) {
    let (listed, mut all) = (anomaly.listed_examples().len(), Vec::new());
    for turn in 0..listed {
        for (finding, cases) in parts {
            let Some(mut example) = cases.examples.get(turn).cloned() else { continue };
            if cases.listed() < anomaly.listed() {
                example.finding = Some(Owner::Finding(finding.signature.clone()));
            }
            all.push(example);
        }
    }
    // A legal case without a cause is in no finding.
    let told: BTreeSet<_> = all.iter().map(|one| one.sentence.clone()).collect();
    for mut example in anomaly.examples.drain(..listed).filter(|one| !told.contains(&one.sentence))
    {
        if !parts.is_empty() {
            example.finding = Some(Owner::Nobody);
        }
        all.push(example);
    }
    all.truncate(listed.max(parts.len()));
    anomaly.examples.splice(..0, all);
}

const UNPROVED: &str = "The cause is not proved.";

fn unproved(name: &str, cases: &Anomaly) -> Finding {
    Finding::new(name, cases.judgement, cases.listed(), UNPROVED.to_owned())
}

/// Findings for the violations that have none, so that each has a signature: causes are sought only in histories of Kafka.
pub(crate) fn unexamined(report: &Report) -> Vec<Finding> {
    let is_open = |(name, anomaly): &(&str, &Anomaly)| {
        anomaly.judgement == Judgement::Violation
            && !report.findings.iter().any(|f| f.is_about(name))
    };
    report
        .by_severity()
        .into_iter()
        .filter(is_open)
        .map(|(name, cases)| unproved(name, cases))
        .collect()
}

/// Writes a finding from the `proofs` of its [`cases_to_show`]. The example that it shows becomes its first, so that the story and the
/// proof are about the same case.
fn finding(ctx: &Context<'_>, group: &mut Group, proofs: Vec<Option<Proof>>) -> Option<Finding> {
    let mut proofs =
        proofs.into_iter().map(|proof| proof.filter(|proof| Some(proof.cause) == group.cause));
    let proved = group.parts.iter().enumerate().find_map(|(part, (_, cases))| {
        let own = proofs.by_ref().take(cases.examples.len()).enumerate();
        let mut own = Vec::from_iter(
            own.filter_map(|(at, proof)| Some(Proof { example: Some(at), ..proof? })),
        );
        // A record that was acknowledged while followers had a fault shows why they lacked it.
        own.order_by_key(|proof| !faults::hit_others_first(&proof.chain));
        (!own.is_empty()).then_some((part, own))
    });
    let (part, proofs) =
        proved.unwrap_or_else(|| (0, proofs.flatten().chain(group.proof.clone()).collect()));
    let (name, cases) = group.parts.first()?;
    // What only a file or a process shows is no exchange between a client and a broker, so it has no chain and no diagram.
    let is_remark = |op: &u64| {
        usize::try_from(*op).is_ok_and(|row| {
            ctx.history.op(row) == Op::Remark
                || ctx.around.witnessed.stalls.iter().any(|one| one.row == row)
                || ctx.around.recoveries.iter().any(|(own, _)| *own == row)
        })
    };
    let of_clients = |at: usize| {
        cases
            .examples
            .get(at)
            .filter(|one| !names::is_of_process(name) && !one.ops.iter().any(is_remark))
    };
    let (why, key, chain) = match (proofs.first().cloned(), of_clients(0)) {
        (Some(Proof { why, key, chain, .. }), _) => (why, Some(key), chain),
        (None, _) if catalogue::clients::may_have_stack(name) => {
            (UNPROVED.to_owned(), None, clients::stacks(ctx, name, cases.examples.first()))
        }
        (None, example) => (
            UNPROVED.to_owned(),
            example.and_then(|e| e.key.clone()),
            example.map_or_else(Vec::new, |e| chain::of_example(ctx, e)),
        ),
    };
    let replicas = key.as_ref().and_then(|key| ctx.model.logs.of(key));
    let chain = chain::ordered(chain::about(ctx, key.as_deref(), chain));
    let own = proofs.first().and_then(|proof| proof.example).filter(|_| part == 0);
    let shown = own.unwrap_or_else(|| shown(cases, key.as_deref(), &chain));
    let mut finding = Finding {
        signature: group.signature.clone(),
        explains: group.parts[1..].iter().map(|(name, _)| name.clone()).collect(),
        cause: group.cause.map(str::to_owned),
        why,
        fault: proofs.first().and_then(|_| faults::of_all(ctx, &group.parts[part].1, &proofs)),
        missing: Vec::from_iter(group.cause.is_none().then(|| missing(ctx, name))),
        nodes: chain::lanes(ctx, replicas, &chain),
        chain,
        ..unproved(name, cases)
    };
    let drawn = |example| diagram::draw(ctx, &finding, example, own.is_some());
    finding.diagram = of_clients(shown).and_then(drawn).map(Box::new);
    group.parts[0].1.examples.get_mut(..=shown)?.rotate_right(1);
    Some(finding)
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
        None if anomaly == names::CLIENT_CRASH => "The stack trace says where it ended.".to_owned(),
        None if [names::CLIENT_FREEZE, names::MISSED_FAILOVER].contains(&anomaly) => {
            "The library's stack and the run's driver.log may say why.".to_owned()
        }
        None if names::is_of_process(anomaly) => {
            "The end of that broker's log may say why.".to_owned()
        }
        None if catalogue::entry(anomaly).is_some_and(|entry| entry.clause == catalogue::Clause::Progress) => {
            "The brokers' logs since the last fault may say why, and a replay with another client whether it is the client's doing.".to_owned()
        }
        None if ctx.promises.config.replication_factor == Some(1) => OF_ONE_REPLICA.to_owned(),
        None if !ctx.model.logs.has_replica_logs() => SILENT.to_owned(),
        None if ctx.around.witnessed.has_traffic() => CAPTURED.to_owned(),
        None => UNEXPLAINED.to_owned(),
    }
}

/// What a history must hold so that causes can be proved.
const SILENT: &str = "The history does not say what the replicas did: which broker became leader at which offset, and whose log was \
                      truncated. Perjury records this when it starts the brokers itself, as with `perjury run --cluster kafka`. On other \
                      Apache Kafka clusters, the brokers log it at level INFO (state.change.logger, UnifiedLog and LogManager).";

/// The text for a partition without other replicas.
const OF_ONE_REPLICA: &str = "One broker had the only copy. Its log at that time may say why, and so may the requests and responses of this case.";

/// The text for a history that does have the nodes' reports.
const UNEXPLAINED: &str = "The elections and log changes that the brokers reported do not explain it. Their requests and responses would: \
                           Apache Kafka's brokers log them with kafka.request.logger at level DEBUG.";

/// The text for a run that has the traffic too.
const CAPTURED: &str = "The elections and log changes that the brokers reported and the captured traffic prove none of the causes that Perjury \
                        knows. The run's wire.pcapng has the requests and responses.";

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
