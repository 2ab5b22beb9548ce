//! Causes that a response proves by itself, because it breaks the protocol. What clients made of such a response belongs to it too.

use crate::case::CaseToExplain;
use crate::context::Context;
use crate::proof::Proof;
use crate::reach::Reach;
use perjury_model::rows::RecordedResponse;
use perjury_model::values::responses::Defect;
use perjury_report::catalogue::causes::{self, Cause};
use perjury_report::finding::{Link, Step};
use perjury_report::words;
use perjury_rules::case::Damage;

fn cause_of(defect: Defect) -> Option<&'static Cause> {
    Some(match defect {
        Defect::Undecodable => causes::RESPONSE_UNDECODABLE,
        Defect::WrongAnswer => causes::RESPONSE_MISMATCHES_REQUEST,
        Defect::MissingOffset => causes::SUCCESS_WITHOUT_OFFSET,
        Defect::DisorderedBatches => causes::FETCHED_BATCHES_DISORDERED,
        Defect::DamagedBatch => causes::FETCHED_BATCH_DAMAGED,
        Defect::OverlappingOffsets => causes::OFFSETS_ACKNOWLEDGED_TWICE,
        _ => return None,
    })
}

/// The proof of a case that is an invalid response. It reaches the other cases about the offsets of that response.
pub(crate) fn prove(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let all = &ctx.around.witnessed.invalid_responses;
    let own = &all[all.binary_search_by_key(&case.breach?, |one| one.row).ok()?];
    let reach =
        own.response.offsets.iter().flat_map(|&[first, last]| {
            Damage::ALL.map(|damage| Reach::offsets(damage, first, last))
        });
    Some(proof(own, case, Vec::new())?.reaching(reach))
}

/// The proof of a case in which a client went wrong after this response.
pub(crate) fn misled(
    ctx: &Context<'_>,
    response: &RecordedResponse,
    case: &CaseToExplain<'_>,
) -> Option<Proof> {
    proof(response, case, case.steps_with_record(ctx))
}

fn proof(
    RecordedResponse { row, response }: &RecordedResponse,
    case: &CaseToExplain<'_>,
    mut chain: Vec<Link>,
) -> Option<Proof> {
    let why = format!("{}.", words::capital(&response.to_string()));
    chain.push(Link {
        step: Step::Read,
        time: Some(response.time),
        node: Some(response.call.broker),
        process: None,
        label: format!("sends an invalid {} response", response.call.api),
        text: why.clone(),
        op: Some(*row as u64),
        line: None,
    });
    Some(Proof::new(cause_of(response.defect)?, why, case.partition.to_owned(), chain))
}
