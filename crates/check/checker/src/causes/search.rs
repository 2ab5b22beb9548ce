//! The search for causes: take cases that nothing explains, prove them, set aside all within the reach of those proofs, and repeat.

use super::case::SampledCase;
use super::provers::{self, PossibleCause};
use super::wire;
use crate::cold::Order;
use crate::facts::Context;
use crate::facts::reach::{Damage, Reach, Reached, Reaches, Sorting};
use crate::judgement::judge;
use crate::rules::observe::Observations;
use crate::rules::{RULES, Rule};
use perjury_history::KeyId;
use perjury_report::harm::signature_with_error;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The sizes of the samples of one anomaly in one topic-partition. One proof often reaches all cases, so the first are small.
const SAMPLES: [usize; 8] = [2, 32, 256, 1024, 1024, 1024, 1024, 1024];
/// A proof may take a pass over the history. The proofs of one round of samples may cost this many events together.
const EVENTS_PER_ROUND: usize = 100_000_000;
/// How many cases a round may have however long the history is.
const ROUND_MIN: usize = 64;

/// An anomaly whose causes are sought.
#[derive(Debug, Clone)]
pub(super) struct Sought {
    pub(super) anomaly: String,
    /// If so, its legal cases are left out.
    pub(super) is_violation: bool,
}

impl Sought {
    /// Cycles and impossible answers have none that could be run again.
    pub(super) fn rule(&self) -> Option<&'static Rule> {
        RULES.iter().find(|rule| rule.entry.name == self.anomaly)
    }
}

/// What speaks for one signature.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    /// What its proofs explain.
    pub(super) proved: Vec<(Option<KeyId>, Reach)>,
    /// What it may explain.
    pub(super) possible: Vec<(Option<KeyId>, Reach)>,
    /// A case that proves the cause. Without one, the cause is only possible, which explains nothing.
    pub(super) witness: Option<SampledCase>,
}

impl Evidence {
    fn witnessed_by(&mut self, other: SampledCase) {
        let rank = |one: &SampledCase| {
            (
                !one.sought.is_violation,
                one.example.ops.clone(),
                one.example.key.clone(),
                one.example.offset,
            )
        };
        self.witness = self.witness.take().into_iter().chain([other]).min_by_key(rank);
    }
}

/// The evidence by signature.
pub(super) fn evidence(ctx: &Context<'_>, sought: &[Sought]) -> BTreeMap<String, Evidence> {
    let mut search = Search { ctx, all: BTreeMap::new(), proved: Vec::new() };
    for one in sought {
        let Some(rule) = one.rule() else { continue };
        if provers::of(ctx, one).next().is_some() || wire::applies(ctx, one) {
            search.prove(rule, one);
        }
        if one.is_violation && sought.len() > 1 {
            search.note_unexplained(rule);
        }
    }
    let mut all = search.all;
    for (cause, key, reach) in wire::reaches(ctx) {
        all.entry(cause.to_owned()).or_default().proved.push((Some(key), reach));
    }
    for reaches in all.values_mut().flat_map(|one| [&mut one.proved, &mut one.possible]) {
        reaches.order_by(Ord::cmp);
        reaches.dedup();
    }
    all
}

struct Search<'c> {
    ctx: &'c Context<'c>,
    all: BTreeMap<String, Evidence>,
    /// The reaches of all proofs so far.
    proved: Vec<(Option<KeyId>, Reach)>,
}

impl Search<'_> {
    /// Sets aside what is proved, and the cases that were `tried`.
    fn sorting(&self, tried: &[(Option<KeyId>, Reach)], sample: Option<usize>) -> Sorting {
        let aside = Reached { proved: [&self.proved, tried].concat(), possible: Vec::new() };
        Sorting { reaches: Arc::new(Reaches::by_partition(&[aside])), findings: 1, sample }
    }

    fn prove(&mut self, rule: &Rule, sought: &Sought) {
        let (ctx, mut tried) = (self.ctx, Vec::new());
        let round = (EVENTS_PER_ROUND / ctx.history.len().max(1)).max(ROUND_MIN);
        let most = round.div_ceil(ctx.history.keys_len().max(1));
        for size in SAMPLES.map(|size| size.min(most)) {
            let samples =
                judge::sorted(ctx, rule, sought.is_violation, self.sorting(&tried, Some(size)));
            let is_all = samples.values().all(|found| found.count() <= size as u64);
            let sampled =
                |(digest, example)| (digest, SampledCase { sought: sought.clone(), example });
            let cases =
                Vec::from_iter(samples.into_values().flat_map(|found| found.sample()).map(sampled));
            let seen = provers::observe(ctx, cases.iter().map(|(_, case)| case));
            for (digest, case) in cases {
                let key = case.example.key.as_deref().and_then(|name| ctx.key_named(name));
                tried.push((key, Reach::Case(digest)));
                self.examine(&seen, case, key, digest);
            }
            if is_all {
                break;
            }
        }
    }

    /// Notes what one case proves, and which causes it may have.
    fn examine(&mut self, seen: &Observations, case: SampledCase, key: Option<KeyId>, digest: i64) {
        let with_own = |more: Vec<Reach>| {
            more.into_iter().chain([Reach::Case(digest)]).map(move |reach| (key, reach))
        };
        for PossibleCause { cause, reach, undermines_proof } in
            provers::possible_causes(self.ctx, seen, &case)
        {
            let Evidence { proved, possible, .. } = self.all.entry(cause.to_owned()).or_default();
            if undermines_proof { proved } else { possible }.extend(with_own(reach));
        }
        if let Some(proof) = provers::prove(self.ctx, seen, &case) {
            let (possible, proved): (Vec<_>, Vec<_>) = with_own(proof.reach)
                .partition(|(_, reach)| matches!(reach, Reach::Rewritten { .. }));
            self.proved.extend(&proved);
            let evidence = self.all.entry(proof.cause.to_owned()).or_default();
            evidence.proved.extend(proved);
            evidence.possible.extend(possible);
            evidence.witnessed_by(case);
        } else if let Some(error) = &case.example.logged {
            let signature = signature_with_error(&case.sought.anomaly, error);
            self.all.entry(signature).or_default().possible.extend(with_own(Vec::new()));
        }
    }

    /// A violation without a cause still accounts for the other cases about its own record.
    fn note_unexplained(&mut self, rule: &Rule) {
        let Some(left) = judge::sorted(self.ctx, rule, true, self.sorting(&[], None)).remove(&1)
        else {
            return;
        };
        let reaches = &mut self.all.entry(rule.entry.name.to_owned()).or_default().possible;
        for (key, extent) in left.extents() {
            for &[first, last] in &extent.records.0 {
                reaches
                    .extend(Damage::ALL.map(|damage| (key, Reach::offsets(damage, first, last))));
            }
            reaches.extend(
                extent
                    .transactions
                    .iter()
                    .map(|&writer| (key, Reach::Transaction { damage: rule.damage, writer })),
            );
        }
    }
}
