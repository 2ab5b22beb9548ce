//! Chooses the next round of an audit: its workloads, its cluster and its length. Nothing here looks at a cluster's version.

use super::schedule::{Strikes, warm_up_and_least_ms};
use super::settings::{self, Values};
use super::strike::{LONGER_FOR_LIBRARY_MS, LONGER_MS, Pace};
use super::swarm::{Swarm, switch_on};
use super::threats::{Threat, tolerates_power_loss};
use super::{Audit, Turn};
use perjury_history::FaultDomain;
use perjury_run::{ClusterPlan, InRound, Placement, Promise, RunPlan, Scenario};
use perjury_worker::plan::{Action, FaultType, Workload};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;

/// How many workloads run side by side. On two cores more would slow every restart.
const WIDTH: usize = 3;
/// After so many rounds a cluster gives way to one with other settings.
const ROUNDS_A_CLUSTER: u32 = 4;
/// How many faults with their recovery a round has time for: enough to be worth its final reads, and few enough to read its report.
const FAULTS_A_ROUND: u64 = 9;
/// How many times the duration of a fault a rolling upgrade needs for each node.
const UPGRADE_FAULTS_A_NODE: u64 = 2;
/// One new cluster in this many gets only workloads that can meet a power loss.
const POWER_LOSS_ONE_IN: u32 = 4;
/// Repetitions of findings wait while they have had more than one part in this many of the time.
const REPEATED_ONE_IN: u64 = 8;
/// The client properties that name something which two workloads cannot share.
const NAMES: [&str; 4] = ["client.id", "group.id", "group.instance.id", "transactional.id"];

/// The runs of a round.
pub(super) type Round = Vec<(Turn, RunPlan)>;

/// The next round, unless no time or no workload is left. There is always a first one. `earlier` has the plans of all runs so far.
pub(super) fn next(audit: &Audit, earlier: &[RunPlan]) -> Option<Round> {
    let first = audit.bases.first()?;
    let number = audit.turns.last().map_or(0, |last| last.round.map_or(0, |number| number + 1));
    let mut rng = ChaCha8Rng::seed_from_u64(audit.seed);
    rng.set_stream(number.into());
    // What a library can do decides which workloads and faults are worth the time.
    let needs_survey = !first.cluster.is_known()
        || (audit.is_of_library() && first.worker.client.library.is_some());
    let mut round = if audit.turns.is_empty() && needs_survey {
        first_contact(audit, first)
    } else {
        audit
            .round_of_sequences()
            .or_else(|| repetition(audit, earlier))
            .or_else(|| exploration(audit, earlier.last(), &mut rng))?
    };
    for (at, (turn, plan)) in round.iter_mut().enumerate() {
        turn.round = Some(number);
        plan.survey = at == 0 && audit.survey.is_none() && !turn.workload.sends_raw_requests();
        if turn.repeats.is_none() {
            plan.worker.seed = audit.seed.wrapping_add((audit.turns.len() + at) as u64);
        }
    }
    Some(round)
}

/// A run without clients, whose first contact finds out what a cluster serves, which faults it allows, and what the library can do.
fn first_contact(audit: &Audit, base: &RunPlan) -> Round {
    let (round, scenario) = (Some(InRound::default()), Some(Scenario::FirstContact));
    let plan =
        RunPlan { name: format!("{}-first-contact", audit.name), round, scenario, ..base.clone() };
    vec![(Turn { is_survey: true, ends_cluster: true, planned_ms: 0, ..Turn::of(&plan) }, plan)]
}

/// The run of a finding once more, alone on a new cluster. That waits until every workload has had its turn, and gets at most half of
/// the time that is left, or a tenth for a published bug.
fn repetition(audit: &Audit, earlier: &[RunPlan]) -> Option<Round> {
    let repeated_ms: u64 = audit
        .outcomes()
        .filter(|(turn, _)| turn.repeats.is_some())
        .map(|(_, one)| one.took_ms)
        .sum();
    if repeated_ms > audit.spent_ms() / REPEATED_ONE_IN
        || usable(audit).any(|base| is_owed(audit, base.worker.workload))
    {
        return None;
    }
    let mut known = BTreeSet::new();
    let found = audit.turns.iter().zip(earlier).flat_map(|(turn, plan)| {
        turn.outcome.iter().flat_map(|outcome| &outcome.findings).map(move |one| (turn, plan, one))
    });
    let due = found.filter(|(turn, plan, one)| {
        let cost = turn.planned_ms + overhead_ms(audit, plan);
        known.insert(one.name())
            && plan.round.is_some()
            && audit.repetition_of(turn).is_none()
            && cost <= audit.left_ms() / if one.published.is_some() { 10 } else { 2 }
    });
    let (turn, plan, finding) = due.min_by_key(|(.., one)| one.published.is_some())?;
    let mut plan = plan.clone();
    plan.round.get_or_insert_default().after = 0;
    let repeats = Some(finding.signature.clone()?);
    Some(vec![(
        Turn { repeats, after: 0, ends_cluster: true, outcome: None, ..turn.clone() },
        plan,
    )])
}

fn exploration(audit: &Audit, last: Option<&RunPlan>, rng: &mut impl RngExt) -> Option<Round> {
    let awaits_later = audit.awaits_later_cluster();
    let mut kept = last.filter(|_| !is_spent(audit) && !awaits_later).map(|plan| &plan.cluster);
    let wants_power_loss =
        kept.is_none() && rng.random_ratio(1, POWER_LOSS_ONE_IN) && !awaits_later;
    let bases = workloads(audit, wants_power_loss, rng);
    let (first, names) =
        (*bases.first()?, Vec::from_iter(bases.iter().map(|base| base.worker.workload)));
    let has_settings = |cluster: &&ClusterPlan| {
        let mut needed = bases.iter().flat_map(|base| base.cluster.settings.expose());
        needed.all(|(name, value)| cluster.settings.expose().get(name) == Some(value))
    };
    kept = kept.filter(has_settings);
    let loses_power = kept.is_none()
        && may_lose_power(audit, first)
        && names.iter().all(|one| !has_coordinator(*one));
    let (cluster, of_brokers) = match kept {
        Some(cluster) => (cluster.clone(), Values::new()),
        None => new_cluster(audit, &bases, loses_power, rng),
    };
    let swarm = swarm(
        audit,
        &RunPlan { cluster: cluster.clone(), ..first.clone() },
        kept.is_some(),
        loses_power,
        rng,
    );
    let pace = Pace {
        fault: first.worker.fault_duration_ms,
        rest: first.worker.nemesis_interval_ms / 2,
        longer: if audit.is_of_library() { LONGER_FOR_LIBRARY_MS } else { LONGER_MS },
    };
    let length_ms = length_ms(audit, first, pace);
    let strikes = Strikes::choose(&swarm, &names, pace, length_ms, rng);
    let (warm_up_ms, least_ms) = warm_up_and_least_ms(&names);
    let upgrade_ms = cluster
        .upgrade_to
        .as_ref()
        .map_or(0, |_| UPGRADE_FAULTS_A_NODE * pace.fault * u64::from(cluster.nodes));
    let length_ms = length_ms.max(least_ms).max(upgrade_ms).max(warm_up_ms + strikes.least_ms());
    if !has_time(audit, &names, length_ms + overhead_ms(audit, first)) {
        return None;
    }
    let after = kept.and(audit.turns.last()).map_or(0, |last| last.after + 1);
    let of_round = |base: &&RunPlan| {
        let moves_coordinators = audit.moves_coordinators(&cluster, base.worker.workload);
        let round = Some(InRound { after, moves_coordinators, ..InRound::default() });
        let mut plan = RunPlan { cluster: cluster.clone(), round, ..(*base).clone() };
        plan.worker.time_limit_ms = length_ms;
        if after > 0 {
            plan.worker.topic.topic += &format!("{}{}", InRound::TOPIC_SUFFIX, after + 1);
        }
        plan
    };
    let mut plans = Vec::from_iter(bases.iter().map(of_round));
    let drawn = draw_settings(audit, &mut plans, &strikes, rng);
    let aimed = strikes.lay_out(&swarm, &mut plans, rng);
    let placement = place(&mut plans, kept, &swarm.on);
    let ends_cluster = loses_power || upgrade_ms > 0 || placement.disk_mib.is_some();
    let runs = plans.into_iter().zip(strikes.parts).zip(aimed.into_iter().zip(drawn));
    Some(Vec::from_iter(runs.map(|((plan, part), (strikes, mut drawn))| {
        drawn.extend(of_brokers.clone());
        (
            Turn { strikes, drawn, written: part.written, after, ends_cluster, ..Turn::of(&plan) },
            plan,
        )
    })))
}

/// Whether a round of these workloads fits. The first always does, and a workload's first turn may overrun the limit by a tenth.
fn has_time(audit: &Audit, workloads: &[Workload], cost_ms: u64) -> bool {
    let is_new = workloads.iter().any(|one| turns(audit, *one).next().is_none());
    let limit_ms = audit.time_limit_ms + if is_new { audit.time_limit_ms / 10 } else { 0 };
    audit.spent_ms() + cost_ms <= limit_ms || !audit.turns.iter().any(Turn::meets_faults)
}

/// Draws the settings of each run, and returns those that have left their defaults.
fn draw_settings(
    audit: &Audit,
    plans: &mut [RunPlan],
    strikes: &Strikes,
    rng: &mut impl RngExt,
) -> Vec<Values> {
    let (width, mut drawn) = (u32::try_from(plans.len()).unwrap_or(1), Vec::<Values>::new());
    let has_share = plans.iter().any(|plan| plan.worker.workload.needs_share_groups());
    for (plan, part) in plans.iter_mut().zip(&strikes.parts) {
        settings::adapt(audit, plan, width);
        let mut wanted = part.wanted.clone();
        wanted.extend(audit.state_of_library(plan.worker.workload));
        // A second JVM of clients would take the processors that a broker needs to restart.
        if has_share || drawn.iter().any(|other| other.contains_key("client")) {
            wanted.insert("client".into(), settings::DEFAULT.into());
        }
        drawn.push(settings::draw(audit, plan, false, &wanted, rng));
    }
    drawn
}

/// Gives all plans the placement that any of them needs. That of a cluster which is `kept` stays.
///
/// Only namespaces can cut the links between Kafka's brokers. A new cluster gets them if such a fault is switched `on`, even if its
/// first round has no time for it: otherwise none of its later rounds could have one.
fn place(plans: &mut [RunPlan], kept: Option<&ClusterPlan>, on: &[Action]) -> Placement {
    let mut needed = plans
        .iter()
        .map(|plan| plan.cluster.placement)
        .fold(Placement::default(), Placement::joined);
    let kinds = Vec::from_iter(on.iter().filter_map(|action| action.injection()));
    needed.namespaces |= plans.iter().any(|plan| plan.cluster.capabilities().has_kafka_internals)
        && Placement::for_faults(&kinds, true).namespaces;
    let placement = kept.map_or(needed, |cluster| cluster.placement);
    plans.iter_mut().for_each(|plan| plan.cluster.placement = placement);
    placement
}

/// Whether the cluster of the last round cannot take another, or has had enough.
fn is_spent(audit: &Audit) -> bool {
    let Some(last) = audit.turns.last().filter(|last| last.round.is_some()) else { return true };
    let mut outcomes = audit.outcomes().filter(|(turn, _)| turn.round == last.round);
    let is_damaged = outcomes.any(|(_, one)| {
        one.operations == 0
            || [Promise::Recovery, Promise::StableBrokers]
                .iter()
                .any(|promise| one.broken.contains_key(promise))
    });
    let is_foreign = audit.bases.iter().any(|base| base.cluster.outlives_runs());
    last.ends_cluster || is_damaged || is_foreign || last.after + 1 >= ROUNDS_A_CLUSTER
}

/// The bases of the workloads that can run: the cluster serves them, and they have not failed to start.
fn usable(audit: &Audit) -> impl Iterator<Item = &RunPlan> {
    audit.bases.iter().filter(|base| {
        let workload = base.worker.workload;
        let is_served = audit
            .survey
            .as_ref()
            .is_none_or(|survey| !survey.unsupported.contains_key(workload.as_str()));
        let own = audit.outcomes().filter(|(turn, _)| turn.workload == workload && !turn.is_survey);
        let own = Vec::from_iter(own);
        // A value that was drawn for it may have been the reason, once.
        let is_excused = own.len() == 1 && own.iter().all(|(turn, _)| !turn.drawn.is_empty());
        is_served
            && audit.has_role_in(workload)
            && (own.is_empty()
                || is_excused
                || own.iter().any(|(_, outcome)| outcome.operations > 0))
    })
}

fn turns(audit: &Audit, workload: Workload) -> impl Iterator<Item = &Turn> {
    audit.turns.iter().filter(move |turn| turn.workload == workload && !turn.is_survey)
}

/// How many workloads have had no turn.
pub(super) fn waiting(audit: &Audit) -> usize {
    usable(audit).filter(|base| turns(audit, base.worker.workload).next().is_none()).count()
}

/// Whether a workload has had no turn, or only one that left a promise untested.
fn is_owed(audit: &Audit, workload: Workload) -> bool {
    match Vec::from_iter(turns(audit, workload))[..] {
        [] => true,
        [only] => only.outcome.as_ref().is_some_and(|one| {
            (one.inconclusive.is_some() && one.broken.is_empty())
                || !Threat::missing(audit, workload).is_empty()
        }),
        _ => false,
    }
}

fn width(audit: &Audit) -> usize {
    let has_names = |base: &RunPlan| {
        NAMES.iter().any(|name| base.worker.client.properties.expose().contains_key(*name))
    };
    if audit.bases.iter().any(has_names) { 1 } else { WIDTH }
}

/// A power loss may cut the logs of coordinators, and one bug would then look like many. An audit gives a workload the transactions
/// that are optional for it.
fn has_coordinator(workload: Workload) -> bool {
    workload.has_coordinator() || workload.check_option("transactions").is_ok()
}

fn may_lose_power(audit: &Audit, plan: &RunPlan) -> bool {
    tolerates_power_loss(plan)
        && audit.faults.as_ref().is_none_or(|only| only.contains(&FaultType::LoseTail.into()))
}

/// The workloads of the next round: those that are owed a turn, then those that are furthest behind their share.
fn workloads<'a>(
    audit: &'a Audit,
    wants_power_loss: bool,
    rng: &mut impl RngExt,
) -> Vec<&'a RunPlan> {
    let mut all = Vec::from_iter(usable(audit));
    let is_plain =
        |base: &&RunPlan| !has_coordinator(base.worker.workload) && may_lose_power(audit, base);
    if wants_power_loss
        && all.iter().any(is_plain)
        && !all.iter().any(|base| is_owed(audit, base.worker.workload))
    {
        all.retain(is_plain);
    }
    all.sort_by_cached_key(|base| {
        let (workload, had) =
            (base.worker.workload, turns(audit, base.worker.workload).count() as u64);
        let in_audits = workload.describe().audit;
        (
            had > 0,
            !is_owed(audit, workload),
            had * 60 / in_audits.weight,
            if had == 0 { in_audits.first_turn.into() } else { rng.random_range(0..1_000_usize) },
        )
    });
    all.truncate(width(audit));
    all
}

/// A cluster with drawn settings, on which every workload can run that is known to be served.
fn new_cluster(
    audit: &Audit,
    bases: &[&RunPlan],
    loses_power: bool,
    rng: &mut impl RngExt,
) -> (ClusterPlan, Values) {
    let mut plan = bases[0].clone();
    for other in usable(audit).filter(|_| audit.survey.is_some()).chain(bases.iter().copied()) {
        plan.cluster.settings.expose_mut().extend(other.cluster.settings.expose().clone());
    }
    if loses_power && !audit.is_given("separate_controller") {
        settings::change(&mut plan, |settings| settings.separate_controller = Some(true));
    }
    let wanted = audit.storage_of_new_cluster(loses_power);
    let drawn = settings::draw(audit, &mut plan, true, &wanted, rng);
    (plan.cluster, drawn)
}

/// The faults that the cluster of this plan can take, and a subset of them. One that `is_formed` has the placement that it has.
fn swarm<'a>(
    audit: &'a Audit,
    plan: &RunPlan,
    is_formed: bool,
    loses_power: bool,
    rng: &mut impl RngExt,
) -> Swarm<'a> {
    use FaultType::{Kill, LoseTail, Pause};
    // These need nothing that a survey has to find out.
    let of_requests = Action::all().filter(|action| action.is_aimed_at_requests());
    let before_survey = [Kill, Pause, LoseTail].map(Action::from).into_iter().chain(of_requests);
    let mut possible = audit
        .survey
        .as_ref()
        .map_or_else(|| before_survey.collect(), |survey| survey.possible.clone());
    possible.extend(audit.later_faults(&plan.cluster));
    let nodes = audit.survey.as_ref().map_or(plan.cluster.nodes as usize, |survey| survey.nodes);
    let has_followers = nodes > 1 && plan.worker.topic.replication_factor > 1;
    possible.retain(|action| {
        let is_placed = action.injection().is_none_or(|kind| {
            !(plan.cluster.separate_controller && kind.domain() == FaultDomain::Network)
                && (!is_formed
                    || plan
                        .cluster
                        .placement
                        .supports(kind, plan.cluster.capabilities().has_peer_links)
                        .is_ok())
        });
        action.odds().is_some()
            && is_placed
            && (loses_power || *action != LoseTail)
            && (has_followers || !action.needs_peers())
            && audit.wants(*action)
    });
    let on =
        switch_on(&Vec::from_iter(possible.iter().copied().filter(|one| audit.draws(*one))), rng);
    Swarm { audit, possible, on, has_followers, has_controllers: !plan.cluster.separate_controller }
}

/// What a round usually takes besides the work of its clients: forming, reading back and checking. Before the first, it is an estimate.
fn overhead_ms(audit: &Audit, base: &RunPlan) -> u64 {
    let timed =
        audit.outcomes().filter(|(turn, outcome)| outcome.took_ms > 0 && turn.meets_faults());
    let mut all = Vec::from_iter(
        timed.map(|(turn, outcome)| outcome.took_ms.saturating_sub(turn.planned_ms)),
    );
    all.sort_unstable();
    all.get(all.len() / 2).copied().unwrap_or((base.expected_ms() - base.worker.time_limit_ms) / 4)
}

/// Divides the time that is left into rounds of about the usual length, and into enough for the workloads that have had no turn.
fn length_ms(audit: &Audit, base: &RunPlan, pace: Pace) -> u64 {
    let (left, overhead) = (audit.left_ms(), overhead_ms(audit, base));
    let usual = FAULTS_A_ROUND * (pace.fault + pace.rest) + overhead;
    let waiting = waiting(audit);
    let rounds =
        ((left + usual / 2) / usual.max(1)).max(waiting.div_ceil(width(audit)) as u64).max(1);
    // A round that waits for transactions to time out takes much longer than usual, which must not cost the last workloads their turn.
    let reserve = if waiting > width(audit) { overhead / 2 } else { 0 };
    (left / rounds).saturating_sub(overhead + reserve)
}
