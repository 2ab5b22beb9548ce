//! The search for causes: take cases that nothing explains, prove them, set aside all within the reach of those proofs, and repeat.

use crate::case::{CaseToExplain, is_about_records};
use crate::context::Context;
use crate::proof::PossibleCause;
use crate::reach::{Reach, Reached, Reaches, Subject};
use crate::{membership, provers, wire};
use perjury_model::cold::Order;
use perjury_model::values::KeyId;
use perjury_report::catalogue::Clause;
use perjury_report::harm::signature_with_error;
use perjury_report::ledger::Spans;
use perjury_rules::case::{About, Damage, Description, Observations};
use perjury_rules::judgement::judged::Judged;
use perjury_rules::names;
use std::collections::BTreeMap;

/// The sizes of the samples of one anomaly in one topic-partition. One proof often reaches all cases, so the first are small.
const SAMPLES: [usize; 8] = [2, 32, 256, 1024, 1024, 1024, 1024, 1024];
/// A proof may take a pass over the history, so the topic-partitions that still have cases share this many proofs in each round. Neither
/// the length of the history nor its other topic-partitions change a sample.
const ROUND: usize = 2048;

/// A case that proves a cause.
pub(crate) struct Witness<'j> {
    pub(crate) judged: &'j Judged<'j>,
    pub(crate) case: Description,
}

/// What speaks for one signature.
#[derive(Default)]
pub(crate) struct Evidence<'j> {
    /// What its proofs explain.
    pub(crate) proved: Vec<(Option<KeyId>, Reach)>,
    /// What it may explain.
    pub(crate) possible: Vec<(Option<KeyId>, Reach)>,
    /// A case that proves the cause. Without one, the cause is only possible, which explains nothing.
    pub(crate) witness: Option<Witness<'j>>,
}

impl<'j> Evidence<'j> {
    fn witnessed_by(&mut self, other: Witness<'j>) {
        let rank = |Witness { judged, case }: &Witness<'_>| {
            (!judged.is_violated(), case.operations.clone(), case.partition.clone(), case.offset)
        };
        self.witness = self.witness.take().into_iter().chain([other]).min_by_key(rank);
    }
}

/// The evidence by signature.
pub(crate) fn evidence<'j>(
    ctx: &'j Context<'j>,
    sought: &[&'j Judged<'j>],
) -> BTreeMap<String, Evidence<'j>> {
    let mut search = Search { ctx, all: BTreeMap::new(), proved: Vec::new() };
    for one in sought.iter().copied().filter(|one| is_about_records(one)) {
        if provers::of(ctx, one.name(), one.is_violated()).next().is_some()
            || wire::applies(ctx, one)
            || may_have_logged_error(one)
        {
            search.prove(one);
        }
        if one.is_violated() && sought.len() > 1 {
            search.note_unexplained(one);
        }
    }
    let mut all = search.all;
    for (cause, key, reach) in wire::reaches(ctx) {
        all.entry(cause.name.to_owned()).or_default().proved.push((Some(key), reach));
    }
    for reaches in all.values_mut().flat_map(|one| [&mut one.proved, &mut one.possible]) {
        reaches.order_by(Ord::cmp);
        reaches.dedup();
    }
    all
}

/// Whether the error that a broker logged may tell its cases apart, although that proves no cause.
fn may_have_logged_error(judged: &Judged<'_>) -> bool {
    let entry = judged.rule.entry;
    judged.is_violated()
        && (entry.clause == Clause::Progress || names::is_of_broker_process(entry.name))
}

struct Search<'c> {
    ctx: &'c Context<'c>,
    all: BTreeMap<String, Evidence<'c>>,
    /// The reaches of all proofs so far.
    proved: Vec<(Option<KeyId>, Reach)>,
}

impl<'c> Search<'c> {
    /// The reach of all proofs so far, and of the cases that were `tried`.
    fn set_aside(&self, tried: &[(Option<KeyId>, Reach)]) -> Reaches {
        Reaches::by_partition(&[Reached {
            proved: [&self.proved, tried].concat(),
            possible: Vec::new(),
        }])
    }

    /// What the case with this number is about, unless it is set aside.
    fn if_left(&self, judged: &Judged<'_>, number: usize, aside: &Reaches) -> Option<Subject> {
        let case = judged.cases.get(number);
        let subject = membership::subject(self.ctx, &judged.rule, &case);
        membership::finding(self.ctx, &case, subject, aside, 1).is_none().then_some(subject)
    }

    fn prove(&mut self, judged: &'c Judged<'c>) {
        let (ctx, mut tried) = (self.ctx, Vec::new());
        let mut left = Vec::from_iter(judged.worst());
        for size in SAMPLES {
            let (aside, mut by_key) = (self.set_aside(&tried), BTreeMap::<_, Vec<_>>::new());
            left.retain(|&number| {
                let Some(Subject { key, digest: Some(digest), .. }) =
                    self.if_left(judged, number, &aside)
                else {
                    return false;
                };
                by_key.entry(key).or_default().push((number, digest));
                true
            });
            let size = size.min(ROUND.div_ceil(by_key.len().max(1)));
            // A sample goes by digests: the first cases would all come from the first fault.
            let sample = by_key.values().flat_map(|all| judged.best(all.iter().copied(), size));
            let (numbers, digests): (Vec<_>, Vec<_>) = sample.unzip();
            let cases = judged.cases.describe(ctx, &numbers);
            let seen = provers::observe(ctx, cases.iter());
            for (case, digest) in cases.into_iter().zip(digests) {
                let key = case.partition.as_deref().and_then(|name| ctx.key_named(name));
                tried.push((key, Reach::Case(digest)));
                self.examine(&seen, Witness { judged, case }, key, digest);
            }
            if numbers.len() == left.len() {
                break;
            }
        }
    }

    /// Notes what one case proves, and which causes it may have.
    fn examine(
        &mut self,
        seen: &Observations,
        witness: Witness<'c>,
        key: Option<KeyId>,
        digest: i64,
    ) {
        let case = CaseToExplain::new(self.ctx, witness.judged, &witness.case);
        let with_own = |more: Vec<Reach>| {
            more.into_iter().chain([Reach::Case(digest)]).map(move |reach| (key, reach))
        };
        for PossibleCause { cause, reach, undermines_proof } in
            provers::possible_causes(self.ctx, seen, &case)
        {
            let Evidence { proved, possible, .. } =
                self.all.entry(cause.name.to_owned()).or_default();
            if undermines_proof { proved } else { possible }.extend(with_own(reach));
        }
        if let Some(proof) = provers::prove(self.ctx, seen, &case) {
            let (possible, proved): (Vec<_>, Vec<_>) = with_own(proof.reach)
                .partition(|(_, reach)| matches!(reach, Reach::Rewritten { .. }));
            self.proved.extend(&proved);
            let evidence = self.all.entry(proof.cause.name.to_owned()).or_default();
            evidence.proved.extend(proved);
            evidence.possible.extend(possible);
            evidence.witnessed_by(witness);
        } else if let Some(error) = &witness.case.logged {
            let signature = signature_with_error(case.anomaly(), error);
            self.all.entry(signature).or_default().possible.extend(with_own(Vec::new()));
        }
    }

    /// A violation without a cause still accounts for the other cases about its own record.
    fn note_unexplained(&mut self, judged: &Judged<'_>) {
        let (aside, mut records, mut reaches) =
            (self.set_aside(&[]), BTreeMap::<_, Spans>::new(), Vec::new());
        for number in judged.worst() {
            let Some(Subject { key, offset, writer, .. }) = self.if_left(judged, number, &aside)
            else {
                continue;
            };
            let about = judged.cases.get(number).about;
            let offsets = match about {
                About::Either(both) => both,
                About::Reversed([from, to]) => [from.1, to.1],
                _ => [offset, None],
            };
            offsets
                .into_iter()
                .flatten()
                .for_each(|offset| records.entry(key).or_default().add(offset));
            if let (Some(writer), About::Transaction(_) | About::Torn(_)) = (writer, about) {
                reaches.push((key, Reach::Transaction { damage: judged.rule.damage, writer }));
            }
        }
        for (key, Spans(ranges)) in records {
            for [first, last] in ranges {
                reaches
                    .extend(Damage::ALL.map(|damage| (key, Reach::offsets(damage, first, last))));
            }
        }
        self.all.entry(judged.name().to_owned()).or_default().possible.extend(reaches);
    }
}
