//! Turns the sorted cases into findings, and chooses the cases that the report lists for them.

use crate::case::{CaseToExplain, is_about_records};
use crate::context::Context;
use crate::proof::Proof;
use crate::sorting::{self, Group, Part};
use crate::{chain, clients, diagram, exceptions, finding_fault, party, provers, trace};
use perjury_model::cold::Order;
use perjury_model::excuses::excuse::Lookalike;
use perjury_model::rows::Op;
use perjury_report::catalogue;
use perjury_report::catalogue::causes::Cause;
use perjury_report::finding::{Finding, Link};
use perjury_report::ledger::Fates;
use perjury_report::report::Owner;
use perjury_rules::case::{Description, Observations};
use perjury_rules::judgement::judged::{Judged, Listed, Selection};
use perjury_rules::names;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// What a finding without a cause says instead.
pub const UNPROVED: &str = "The cause is not proved.";

/// The findings of a history.
#[derive(Default)]
pub struct Causes {
    /// The worst first. All violations are in one, and so is what is allowed where its cause is proved.
    pub findings: Vec<Finding>,
    /// The cases to list of each anomaly, chosen so that each finding has some of its own.
    pub listed: BTreeMap<&'static str, Vec<Listed>>,
}

/// Proves the causes of these anomalies. `fates` says what became of all acknowledged records.
pub fn find(
    ctx: &perjury_rules::context::Context<'_>,
    mut anomalies: Vec<&Judged<'_>>,
    fates: Fates,
) -> Causes {
    let ctx = &Context::new(ctx);
    anomalies.order_by_key(|one| (one.judgement(), catalogue::severity(one.name()), one.name()));
    let mut groups = groups(ctx, &anomalies, fates);
    let seen = provers::observe(ctx, groups.iter().flat_map(cases_to_show).map(|(_, case)| case));
    let told = groups.iter_mut().filter_map(|group| Some((finding(ctx, &seen, group)?, &*group)));
    let told = Vec::from_iter(told);
    let listed = anomalies.iter().map(|judged| (judged.name(), to_list(judged, &told))).collect();
    let mut findings = Vec::from_iter(told.into_iter().map(|(finding, _)| finding));
    // The copies of a duplicate are out of order, which is no news.
    if let Some(finding) = findings.iter_mut().find(|one| one.is_about(names::DUPLICATE)) {
        let mut legal =
            Vec::from_iter(anomalies.iter().filter(|one| is_of_copies(one)).map(|one| one.name()));
        legal.retain(|name| !finding.is_about(name));
        legal.order_by_key(|name| (catalogue::severity(name), *name));
        finding.explains.extend(legal.into_iter().map(str::to_owned));
    }
    findings.extend(exceptions::findings(ctx, &anomalies));
    Causes { findings, listed }
}

/// Whether an anomaly is legal only because its cases are about the copies of duplicates.
fn is_of_copies(judged: &Judged<'_>) -> bool {
    let is_copy = |one: &Listed| judged.ruling(one.number).lookalike == Some(Lookalike::Copy);
    judged.whole.listed.iter().all(is_copy)
}

/// The cases of each finding. Both the findings and their anomalies are in the order in which they are told.
fn groups<'j>(ctx: &'j Context<'j>, anomalies: &[&'j Judged<'j>], fates: Fates) -> Vec<Group<'j>> {
    let mut sought = anomalies.to_vec();
    sought.retain(|one| one.is_violated() || provers::of(ctx, one.name(), false).next().is_some());
    // A torn transaction also loses records, and says more than they do.
    sought.order_by_key(|one| (!one.is_violated(), one.name() != names::TORN_TRANSACTION));
    if sought.is_empty() {
        return Vec::new();
    }
    let mut groups = sorting::groups(ctx, &sought, fates);
    for Group { signature, leading, parts, .. } in &mut groups {
        parts.order_by_key(|Part { judged, .. }| {
            let name = judged.name();
            let own = leading.iter().position(|one| *one == name).unwrap_or(leading.len());
            (judged.judgement(), name != signature.as_str(), own, catalogue::severity(name))
        });
    }
    groups.order_by_key(|group| {
        let rank = |Part { judged, cases }: &Part<'_>| {
            (judged.judgement(), catalogue::severity(judged.name()), Reverse(cases.count))
        };
        group.parts.iter().map(rank).min()
    });
    groups
}

/// The cases whose proof a finding may show: those that it lists, anomaly by anomaly, and the witness of its cause.
fn cases_to_show<'g>(
    group: &'g Group<'g>,
) -> impl Iterator<Item = (&'g Judged<'g>, &'g Description)> {
    let parts = group.parts.iter().filter(|_| group.cause.is_some());
    let listed =
        parts.flat_map(|part| part.cases.listed.iter().map(|one| (part.judged, &one.description)));
    listed.chain(group.witness.iter().map(|one| (one.judged, &one.case)))
}

/// The proofs that a finding shows, and the position of the part whose cases they are about.
fn proofs(ctx: &Context<'_>, seen: &Observations, group: &Group<'_>) -> (usize, Vec<Proof>) {
    let mut proofs = cases_to_show(group).map(|(judged, case)| {
        let case = is_about_records(judged).then(|| CaseToExplain::new(ctx, judged, case))?;
        provers::prove(ctx, seen, &case).filter(|proof| Some(proof.cause) == group.cause)
    });
    let proved = group.parts.iter().enumerate().find_map(|(at, part)| {
        let own = proofs.by_ref().take(part.cases.listed.len()).enumerate();
        let mut own = Vec::from_iter(
            own.filter_map(|(at, proof)| Some(Proof { listed: Some(at), ..proof? })),
        );
        // A record that was acknowledged while followers had a fault shows why they lacked it.
        own.order_by_key(|proof| !finding_fault::hit_others_first(&proof.chain));
        (!own.is_empty()).then_some((at, own))
    });
    proved.unwrap_or_else(|| (0, proofs.flatten().chain(group.proof.clone()).collect()))
}

/// Whether a case is an exchange between a client and a broker. What only a file or a process shows has no chain and no diagram.
fn is_exchange(ctx: &Context<'_>, anomaly: &str, case: &Description) -> bool {
    let is_remark = |&row: &usize| {
        ctx.history.op(row) == Op::Remark
            || ctx.around.witnessed.stalls.iter().any(|one| one.row == row)
            || ctx.around.recoveries.iter().any(|(own, _)| *own == row)
    };
    !names::is_of_process(anomaly) && !case.operations.iter().any(is_remark)
}

/// Writes a finding. The case that it shows becomes the first that it lists, so that the story and the proof are about the same one.
fn finding(ctx: &Context<'_>, seen: &Observations, group: &mut Group<'_>) -> Option<Finding> {
    let (part, proofs) = proofs(ctx, seen, group);
    let Part { judged, cases } = group.parts.first()?;
    let (name, case) =
        (judged.name(), |at: usize| cases.listed.get(at).map(|one| &one.description));
    let of_clients = |at: usize| case(at).filter(|one| is_exchange(ctx, name, one));
    let (why, key, chain) = match (proofs.first().cloned(), of_clients(0)) {
        (Some(Proof { why, key, chain, .. }), _) => (why, Some(key), chain),
        (None, _) if catalogue::clients::may_have_stack(name) => {
            (UNPROVED.to_owned(), None, clients::stacks(ctx, name, case(0)))
        }
        (None, first) => (
            UNPROVED.to_owned(),
            first.and_then(|one| one.partition.clone()),
            first.map_or_else(Vec::new, |one| chain::of_operations(ctx, one)),
        ),
    };
    let replicas = key.as_ref().and_then(|key| ctx.cluster.logs.of(key));
    let chain = chain::ordered(chain::about(ctx, key.as_deref(), chain));
    let own = proofs.first().and_then(|proof| proof.listed).filter(|_| part == 0);
    let shown = own.unwrap_or_else(|| shown(cases, key.as_deref(), &chain));
    let mut finding = Finding {
        signature: group.signature.clone(),
        explains: group.parts[1..].iter().map(|part| part.judged.name().to_owned()).collect(),
        cause: group.cause.map(|cause| cause.name.to_owned()),
        fault: proofs
            .first()
            .and_then(|_| finding_fault::of_all(ctx, &group.parts[part].cases, &proofs)),
        missing: Vec::from_iter(group.cause.is_none().then(|| missing(ctx, name))),
        nodes: chain::lanes(ctx, replicas, &chain),
        chain,
        ..Finding::new(name, judged.judgement(), cases.worst_count(), why)
    };
    let drawn = |case| diagram::draw(ctx, &finding, case, own.is_some());
    finding.diagram = of_clients(shown).and_then(drawn).map(Box::new);
    group.parts[0].cases.listed.get_mut(..=shown)?.rotate_right(1);
    Some(completed(ctx, finding, group))
}

/// The finding with its party, its harm, and the requests of its first case where they were captured.
fn completed(ctx: &Context<'_>, mut finding: Finding, group: &mut Group<'_>) -> Finding {
    let Group { cause, parts, harm, .. } = group;
    harm.cases = parts
        .iter()
        .map(|part| (part.judged.name().to_owned(), part.cases.worst_count()))
        .collect();
    harm.published = cause.and_then(Cause::published).is_some_and(|bug| bug.affects(ctx.system()));
    finding.at_fault = party::at_fault(ctx, &finding, partitions_of(parts).as_ref());
    let Part { judged, cases } = &mut parts[0];
    if let Some(first) = cases.listed.first_mut()
        && trace::retell(ctx, &mut finding, &first.description)
    {
        // The requests show what the proxy did to this case, so a fault that hit other requests only misleads beside a proof.
        let is_of_frames =
            first.description.fault.as_ref().is_some_and(|near| near.fault.is_of_frames());
        first.is_fault_unrelated = is_of_frames && cause.is_some();
    }
    if finding.count < judged.whole.worst_count() {
        harm.places.clone_from(&cases.places);
    }
    Finding { harm: Some(std::mem::take(harm)), ..finding }
}

/// The topic-partitions of these cases, unless their lists of places leave some out.
fn partitions_of<'p>(parts: &'p [Part<'_>]) -> Option<BTreeSet<&'p str>> {
    let is_whole = |Part { cases, .. }: &Part<'_>| {
        cases.places.iter().map(|place| place.count).sum::<u64>() >= cases.worst_count()
    };
    let places = parts.iter().flat_map(|part| &part.cases.places);
    parts.iter().all(is_whole).then(|| places.map(|place| place.key.as_str()).collect())
}

/// The cases to list of an anomaly: the findings that have some of them take turns.
fn to_list(judged: &Judged<'_>, findings: &[(Finding, &Group<'_>)]) -> Vec<Listed> {
    let parts = Vec::from_iter(findings.iter().filter_map(|(finding, group)| {
        Some((finding, &group.parts.iter().find(|part| part.judged.name() == judged.name())?.cases))
    }));
    let (whole, mut all) = (&judged.whole, Vec::new());
    let (worst, others) = whole.listed.split_at(whole.worst_listed().len());
    for turn in 0..worst.len() {
        for (finding, cases) in &parts {
            let is_part = cases.worst_count() < whole.worst_count();
            let finding = is_part.then(|| Owner::Finding(finding.signature.clone()));
            all.extend(cases.listed.get(turn).map(|one| Listed { finding, ..one.clone() }));
        }
    }
    // A legal case without a cause is in no finding.
    let told = BTreeSet::from_iter(all.iter().map(|one| one.number));
    for one in worst.iter().filter(|one| !told.contains(&one.number)) {
        all.push(Listed { finding: (!parts.is_empty()).then_some(Owner::Nobody), ..one.clone() });
    }
    all.truncate(worst.len().max(parts.len()));
    all.extend_from_slice(others);
    all
}

/// The position of the listed case that a chain is about: the first of its topic-partition, preferably one whose promise is in the chain.
fn shown(cases: &Selection, key: Option<&str>, chain: &[Link]) -> usize {
    let is_in_chain = |row: usize| chain.iter().any(|link| link.op == Some(row as u64));
    let all = cases.worst_listed().iter().map(|one| &one.description).enumerate();
    let of_key = all.filter(|(_, case)| case.partition.as_deref() == key);
    let best =
        of_key.min_by_key(|(_, case)| !case.promise.or(case.breach).is_some_and(is_in_chain));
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
        None if !ctx.cluster.logs.has_replica_logs() => SILENT.to_owned(),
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
