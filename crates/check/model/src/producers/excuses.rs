//! Why a producer may have written a record twice, out of order, or after another one took over its id.

use super::inits::Init;
use crate::excuses::event::Event;
use crate::excuses::excuse::Excuse;
use crate::excuses::slices::Forms;
use crate::excuses::writes::repetition;
use crate::records::Records;
use crate::rows::Op;
use crate::settings::promises::Promises;
use perjury_spec::moves::TRANSACTIONAL_ID_EXPIRY;
use perjury_spec::trace::{Ack, Producer, Request, Write};

/// The send of this row left two copies. Whether its producer is idempotent at all is the contract's matter.
pub fn copy(ctx: &Records<'_>, row: usize) -> Option<Excuse> {
    repetition(ctx.promises.may_be_forgotten(ctx.history, row))
}

/// Of two records that a producer had in flight together, the second was written first.
pub fn overtaken(promises: &Promises) -> Option<Excuse> {
    static FORMS: Forms<4> = Forms::new();
    let (ordered, is_forgotten) = (promises.keeps_order(), promises.is_idempotent());
    FORMS.explained(2 * usize::from(ordered) + usize::from(is_forgotten), |slice| {
        let producer = Producer { ordered, is_forgotten, ..Producer::IDEMPOTENT };
        let write = |value, at| Write {
            value,
            key: None,
            is_tombstone: false,
            expires: None,
            ack: Ack::At(at),
        };
        slice.then(Request::Send(producer, vec![write(1, 1), write(0, 0)]));
    })
}

/// Seven days, Kafka's default.
const KEPT_MS: u64 = 7 * 24 * 3_600_000;

/// Why the operation of this row may have taken effect: its transactional id had expired since another process last used it.
pub fn expired(ctx: &Records<'_>, by: Init, row: usize) -> Option<Excuse> {
    let history = ctx.history;
    let kept = ctx.promises.config.transactional_id_expiration_ms.unwrap_or(KEPT_MS);
    let kept = i64::try_from(kept).unwrap_or(i64::MAX).saturating_mul(1_000_000);
    let is_long_ago = |since: usize| {
        let times = history.time(since).zip(history.time(row));
        times.is_some_and(|(since, now)| now.saturating_sub(since) >= kept)
    };
    let id = |row: usize| history.settings(row).transactional_id;
    let is_used = |other: &usize| {
        let writes = history.op(*other).writes() || history.op(*other) == Op::InitTransactions;
        writes
            && ctx.is_ok(*other)
            && history.process(*other) != history.process(row)
            && id(*other) == id(row)
            && (history.op(*other) != Op::Send || id(*other).is_some())
    };
    let invoked = ctx.invoked(row)?;
    let mut uses = (by.row..invoked).rev().filter(is_used).filter_map(|used| ctx.invoked(used));
    (is_long_ago(by.invoked) && uses.all(is_long_ago))
        .then(|| Excuse::by(&[&TRANSACTIONAL_ID_EXPIRY], Event::Limit))
}
