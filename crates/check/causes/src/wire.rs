//! Causes in a client library that the proxy proves: the case is about a record or a call for which the client's word and its traffic
//! differ.

use crate::case::CaseToExplain;
use crate::context::Context;
use crate::proof::Proof;
use crate::reach::{Reach, Subject};
use perjury_model::rows::Op;
use perjury_model::values::witness::{Difference, Mismatch};
use perjury_model::values::{KeyId, Scalar};
use perjury_report::catalogue::causes::{self, Cause, Source};
use perjury_report::catalogue::clients::THE_CLIENT;
use perjury_report::catalogue::recovery::{STUCK_CONSUMER, STUCK_GROUP};
use perjury_report::finding::{Link, Step};
use perjury_rules::case::Damage;
use perjury_rules::judgement::judged::Judged;
use perjury_rules::names;

/// What a difference can lead to.
struct Effects {
    /// To the records that it names.
    damage: &'static [Damage],
    /// The anomalies that tell most of it, of which it explains the cases at its offsets.
    anomalies: &'static [&'static str],
    /// The calls whose result it is.
    calls: &'static [Op],
}

fn effects(difference: Difference) -> Effects {
    use Damage::{Exposed, Misplaced, Missing, Other};
    use Difference as D;
    /// A wrong record changes no committed offset and no answer of a broker, whichever offsets those name.
    const TO_RECORDS: &[Damage] = &[Missing, Exposed, Misplaced];
    const OF_POSITIONS: &[&str] = &[
        names::COMMIT_REGRESSION,
        names::SKIPPED_PAST_COMMIT,
        names::REDELIVERY_OUTSIDE_WINDOW,
        names::PHANTOM_COMMIT,
        names::MISPLACED_COMMIT,
        names::EXACTLY_ONCE_VIOLATION,
    ];
    let of_records = |damage, anomalies| Effects { damage, anomalies, calls: &[] };
    let of_calls = |calls, anomalies| Effects { damage: &[], anomalies, calls };
    match difference {
        D::Aborted => of_records(TO_RECORDS, &[names::G1A]),
        D::Isolation => Effects {
            calls: &[Op::ListOffsets, Op::OffsetsForTimes],
            ..of_records(&[Exposed], &[names::G1A])
        },
        D::Marker | D::NotFetched => {
            of_records(TO_RECORDS, &[names::CORRUPT_RECORD, names::PHANTOM_READ])
        }
        D::Outcome | D::SequenceReused | D::Transaction => of_records(TO_RECORDS, &[]),
        D::SentAgain | D::Idempotence => of_records(&[Misplaced], &[names::DUPLICATE]),
        D::Reordered => of_records(&[], &[names::NONMONOTONIC_SEND, names::INT_NONMONOTONIC_SEND]),
        D::Acks => of_records(&[Missing, Misplaced, Other], &[]),
        D::Skipped | D::Repeated => of_calls(&[Op::Poll, Op::Txn], OF_POSITIONS),
        D::ErrorIgnored => of_calls(&[Op::Committed, Op::Poll], OF_POSITIONS),
        D::Commit => of_calls(&[Op::Commit, Op::Poll, Op::Txn], OF_POSITIONS),
        D::Offset => of_calls(&[Op::Committed, Op::ListOffsets, Op::OffsetsForTimes], &[]),
        D::Withheld => {
            of_calls(&[], &[STUCK_CONSUMER.name, STUCK_GROUP.name, names::STARVED_PARTITION])
        }
        _ => of_calls(&[], &[]),
    }
}

/// The anomalies that tell most of a difference.
pub(crate) fn leading(difference: Difference) -> &'static [&'static str] {
    match difference {
        Difference::Skipped => &[names::POLL_SKIP, names::INT_POLL_SKIP],
        other => effects(other).anomalies,
    }
}

/// The rank of the cause that a mismatch proves.
fn rank(mismatch: &Mismatch) -> Option<usize> {
    causes::ALL.iter().position(|cause| cause.difference() == Some(mismatch.difference))
}

pub(crate) fn applies(ctx: &Context<'_>, judged: &Judged<'_>) -> bool {
    let seen = &ctx.around.witnessed;
    judged.is_violated() && !(seen.mismatches.is_empty() && seen.misled.is_empty())
}

/// Whether the case is about what the mismatch concerns.
fn explains(ctx: &Context<'_>, mismatch: &Mismatch, case: &CaseToExplain<'_>) -> bool {
    let rule = case.rule;
    let Effects { damage, anomalies, calls } = effects(mismatch.difference);
    let is_typical = anomalies.contains(&rule.entry.name);
    let is_here = (!case.partition.is_empty()).then(|| case.partition == mismatch.key);
    if mismatch.difference == Difference::Withheld {
        return is_typical && is_here != Some(false);
    }
    let has_offset = |offset: i64| {
        mismatch.offsets.iter().any(|[first, last]| (*first..=*last).contains(&offset))
    };
    let has_record = || {
        matches!(case.value, Some(Scalar::Int(value)) if mismatch.values.contains(value))
            || case.offset.into_iter().chain(case.copies.iter().copied()).any(has_offset)
    };
    let is_call = |&row: &usize| {
        calls.contains(&ctx.history.op(row)).then_some(())?;
        let during = ctx.history.time(ctx.invoked(row)?)?..=ctx.history.time(row)?;
        Some(mismatch.times.iter().any(|time| during.contains(time)))
    };
    if rule.entry.name == names::EXACTLY_ONCE_VIOLATION
        && mismatch.difference == Difference::ErrorIgnored
    {
        // A processor that found no commit between the two outputs began again.
        let time = |row: Option<usize>| ctx.history.time(row?);
        let between = time(case.promise)..time(case.breach);
        return is_here == Some(true)
            && mismatch.times.iter().any(|at| between.contains(&Some(*at)));
    }
    // What a consumer did wrong changes nothing in the log.
    let is_of_log = [names::LOST_WRITE, names::LOST_TAIL, names::DUPLICATE]
        .contains(&rule.entry.name)
        || rule.damage == Damage::Exposed;
    let may_follow = is_typical
        || !(is_of_log
            || matches!(mismatch.difference, Difference::Commit | Difference::ErrorIgnored));
    is_here == Some(true)
        && (((is_typical || damage.contains(&rule.damage)) && has_record())
            || (may_follow && case.rows.iter().any(|row| is_call(row) == Some(true))))
}

pub(crate) fn prove(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let fitting =
        ctx.around.witnessed.mismatches.iter().filter(|(_, one)| explains(ctx, one, case));
    let ranked = fitting.filter_map(|(row, one)| Some((rank(one)?, row, one)));
    // A mismatch that names the record itself quotes the frames of this case, and not those of a neighbour.
    let names_record = |one: &Mismatch| matches!(case.value, Some(Scalar::Int(value)) if one.values.contains(value));
    let (at, row, mismatch) = ranked.min_by_key(|(at, _, one)| (*at, !names_record(one)))?;
    let cause = causes::ALL[at];
    let Source::Library { evidence, .. } = cause.source else { return None };
    let why = format!(
        "On partition {}, {}.",
        mismatch.key,
        cause.brief.replacen(THE_CLIENT, &mismatch.library, 1)
    );
    let mut chain = if mismatch.difference == Difference::Withheld {
        Vec::new()
    } else {
        case.steps_with_record(ctx)
    };
    chain.push(Link {
        step: Step::Read,
        // The row itself is written when the run ends.
        time: chain.iter().filter_map(|link| link.time).max().or(mismatch.times.first().copied()),
        node: None,
        process: None,
        label: "the proxy contradicts the client".to_owned(),
        text: format!("The proxy saw that {evidence}."),
        op: Some(*row as u64),
        line: Some(mismatch.frames.clone()).filter(|frames| !frames.is_empty()),
    });
    Some(Proof::new(cause, why, mismatch.key.clone(), chain))
}

/// The proof against the broker, if the case is about a client's mistake after an invalid response.
pub(crate) fn misled(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let seen = &ctx.around.witnessed;
    let mismatch = seen.misled.iter().find(|one| explains(ctx, one, case))?;
    crate::responses::misled(ctx, seen.misleading(mismatch)?, case)
}

/// The records that all mismatches name. Once a case has proved a cause, it explains the others about these.
pub(crate) fn reaches(ctx: &Context<'_>) -> Vec<(&'static Cause, KeyId, Reach)> {
    let mut all = Vec::new();
    for (_, mismatch) in &ctx.around.witnessed.mismatches {
        let cause = rank(mismatch).map(|at| causes::ALL[at]);
        let Some((cause, key)) = cause.zip(ctx.key_named(&mismatch.key)) else { continue };
        let table = ctx.index.key(key);
        // A transaction of which one record was read counts as committed, so its others look lost.
        let spreads = matches!(mismatch.difference, Difference::Aborted | Difference::Transaction);
        for &damage in effects(mismatch.difference).damage {
            let mut add = |reach| all.push((cause, key, reach));
            mismatch
                .offsets
                .iter()
                .for_each(|&[first, last]| add(Reach::offsets(damage, first, last)));
            let values = mismatch
                .values
                .iter()
                .filter_map(|value| ctx.history.value_id(&Scalar::Int(*value)));
            for slot in values.filter_map(|value| table.slot_of_record(None, value)) {
                for place in table.places(slot) {
                    add(Reach::record(ctx, damage, key, slot, table.offset_at(place)));
                }
                if let Some(writer) = Subject::record(ctx, Some(key), damage, Some(slot), None)
                    .writer
                    .filter(|_| spreads)
                {
                    add(Reach::Transaction { damage, writer });
                }
            }
        }
    }
    all
}
