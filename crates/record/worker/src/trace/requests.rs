//! Chooses the few requests that tell a case.

use super::Wanted;
use perjury_history::trace::{Body, Fetch, Produce, Record, Request};

/// A record may be sent dozens of times during an outage.
const WRITES_MAX: usize = 4;
/// How soon after their release late requests have all arrived, in nanoseconds.
const DELIVERY_NS: i64 = 1_000_000_000;

/// A request, with the position of its call in the capture.
#[derive(Clone)]
pub(super) struct Numbered {
    pub(super) call: usize,
    pub(super) request: Request,
}

type Chosen<'a> = Vec<&'a Numbered>;

impl Wanted {
    fn has(&self, batch: &Produce, record: &Record) -> bool {
        record.value.is_some_and(|value| self.values.contains(&value))
            || batch.base_offset.is_some_and(|base| self.offsets.contains(&(base + record.offset)))
    }
}

/// In the order of sending, each with only the wanted records.
pub(super) fn choose(all: &[Numbered], wanted: &mut Wanted) -> Vec<Numbered> {
    let mut chosen = writes(all, wanted);
    for batch in chosen.iter().filter_map(|one| one.request.produce()) {
        let placed = batch
            .records
            .iter()
            .filter(|one| wanted.has(batch, one))
            .filter_map(|one| Some(batch.base_offset? + one.offset));
        wanted.offsets.extend(Vec::from_iter(placed));
    }
    let late = late(all, wanted, &chosen);
    let is_told = |one: &&&Numbered| {
        wanted.is_of_transactions
            && one.request.produce().is_some_and(|batch| batch.is_transactional)
            && late.is_none_or(|late| late.request.client == one.request.client)
    };
    chosen.extend(chosen.iter().find(is_told).copied().and_then(|write| end_after(all, write)));
    if let Some(late) = late {
        chosen.extend(around(all, late, &wanted.key));
    }
    chosen.extend(wanted.reads.iter().filter_map(|read| fetch(all, wanted, *read)));
    for (client, during) in &wanted.calls {
        let is_of_offsets = |one: &&Numbered| match one.request.body {
            Body::Commit { .. } | Body::Answer { .. } => {
                wanted.values.is_empty() || !wanted.is_of_transactions
            }
            _ => false,
        };
        let own = || {
            of_client(all, *client)
                .filter(|one| during.contains(&one.request.sent))
                .filter(is_of_offsets)
        };
        // The offset that a consumer looks up after an OffsetFetch says less than that did.
        chosen.extend(
            own()
                .rfind(|one| one.request.api != "ListOffsets")
                .or_else(|| own().next_back().filter(|_| wanted.offsets.is_empty())),
        );
    }
    chosen.sort_by_key(|one| one.call);
    chosen.dedup_by_key(|one| one.call);
    let narrowed = |one: &Numbered| {
        let mut one = one.clone();
        match &mut one.request.body {
            Body::Produce(batch) => {
                batch.records =
                    batch.records.iter().filter(|one| wanted.has(batch, one)).cloned().collect()
            }
            Body::Fetch(Fetch { records, aborted, .. }) => {
                records.retain(|one| wanted.offsets.contains(&one.offset));
                aborted
                    .iter_mut()
                    .for_each(|all| all.retain(|one| records.iter().any(|record| one.has(record))));
            }
            _ => {}
        }
        one
    };
    chosen.into_iter().map(narrowed).collect()
}

fn of_client(all: &[Numbered], client: u32) -> impl DoubleEndedIterator<Item = &Numbered> + Clone {
    all.iter().filter(move |one| one.request.client == client)
}

fn is_end(one: &Numbered) -> bool {
    matches!(one.request.body, Body::EndTxn { .. })
}

/// The requests that wrote wanted records. Attempts without success matter only where those leave a record or a copy unexplained.
fn writes<'a>(all: &'a [Numbered], wanted: &Wanted) -> Chosen<'a> {
    let has_it = |one: &&Numbered| {
        one.request
            .produce()
            .is_some_and(|batch| batch.records.iter().any(|record| wanted.has(batch, record)))
    };
    let (mut done, mut others): (Chosen<'a>, Chosen<'a>) =
        all.iter().filter(has_it).partition(|one| one.request.succeeded());
    let covers = |offset: &i64| {
        done.iter().filter_map(|one| one.request.produce()).any(|batch| {
            batch
                .base_offset
                .is_some_and(|base| (base..base + i64::from(batch.count)).contains(offset))
        })
    };
    let is_copied = wanted.values.len() == 1 && done.len() > 1;
    if done.is_empty() || is_copied || !wanted.offsets.iter().all(covers) {
        // The first attempts may have written it, and the last says why the producer gave up on that batch.
        done.extend(others.pop().into_iter().chain(others));
    }
    done.truncate(WRITES_MAX);
    done.sort_by_key(|one| one.call);
    done
}

/// The first of the released requests that comes from the producer of these `writes`, or else from the client of a wanted call.
fn late<'a>(all: &'a [Numbered], wanted: &Wanted, writes: &[&Numbered]) -> Option<&'a Numbered> {
    let released = wanted.released?;
    let mut clients = writes
        .iter()
        .map(|one| one.request.client)
        .chain(wanted.calls.iter().map(|(client, _)| *client));
    clients.find_map(|client| {
        let own = of_client(all, client).filter(|one| {
            one.request.arrived.is_some_and(|at| (released..released + DELIVERY_NS).contains(&at))
        });
        // An EndTxn that asks what its producer then asks too does no harm.
        let end = writes
            .iter()
            .find(|one| one.request.client == client)
            .and_then(|write| end_after(all, write));
        let is_beside_the_point = |one: &Request| match &one.body {
            Body::Produce(batch) => batch.key != wanted.key,
            body => end.is_some_and(|end| end.request.body == *body),
        };
        own.min_by_key(|one| (is_beside_the_point(&one.request), one.request.arrived))
    })
}

/// The last attempt to end the transaction of this request, up to the first that succeeded; or else the error that stopped its
/// producer.
fn end_after<'a>(all: &'a [Numbered], request: &Numbered) -> Option<&'a Numbered> {
    let later = of_client(all, request.request.client).filter(|one| {
        one.call > request.call && !matches!(one.request.body, Body::Fetch(_) | Body::Answer { .. })
    });
    let refusal = later.clone().next_back().filter(|one| one.request.error.is_some());
    let mut ends =
        Vec::from_iter(later.skip_while(|one| !is_end(one)).take_while(|one| is_end(one)));
    let Some(asked) = ends.first().map(|one| one.request.body.clone()) else { return refusal };
    ends.retain(|one| one.request.body == asked);
    ends.iter().find(|one| one.request.succeeded()).or(ends.last()).copied()
}

/// A late request with its transaction and its retry.
fn around<'a>(all: &'a [Numbered], late: &'a Numbered, key: &str) -> Chosen<'a> {
    let own = || of_client(all, late.request.client);
    let repeats = |one: &Request| match (one.produce(), late.request.produce()) {
        (Some(a), Some(b)) => {
            (&a.key, a.producer_epoch, a.base_sequence)
                == (&b.key, b.producer_epoch, b.base_sequence)
        }
        _ => one.body == late.request.body,
    };
    let retry = own().find(|one| {
        one.call > late.call
            && !late.request.succeeded()
            && one.request.succeeded()
            && repeats(&one.request)
    });
    let transaction = if is_end(late) {
        let earlier = own()
            .rev()
            .filter(|one| one.call < late.call)
            .take_while(|one| !(is_end(one) && one.request.succeeded()));
        let writes = earlier
            .filter(|one| one.request.succeeded())
            .filter_map(|one| Some((one.request.produce()?.key != key, one)));
        writes.min_by_key(|(is_elsewhere, _)| *is_elsewhere).map(|(_, one)| one)
    } else {
        end_after(all, late)
    };
    [transaction, Some(late), retry].into_iter().flatten().collect()
}

/// The last fetch of a client before this time that reached over the lowest wanted offset of which it has fetched any.
fn fetch<'a>(
    all: &'a [Numbered],
    wanted: &Wanted,
    (client, time): (u32, i64),
) -> Option<&'a Numbered> {
    wanted.offsets.iter().find_map(|offset| {
        of_client(all, client).rfind(|one| one.request.answered <= Some(time) && matches!(&one.request.body, Body::Fetch(fetch) if (fetch.fetch_offset..fetch.end).contains(offset)))
    })
}
