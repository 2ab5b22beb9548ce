//! What is and what is not a mismatch. The program's tests have real libraries behind a real proxy.

use super::reading::Reading;
use super::writing::{Asked, Writing};
use crate::payload::{Payload, record_key};
use perjury_cluster::proxy::wire::{Aborted, Fetched, Message};
use perjury_history::witness::Difference::{self, *};
use perjury_history::witness::Mismatch;
use perjury_wire::records::{Batches, Record, TimestampType};

const KEY: &str = "t-0";

/// Its value, offset and sequence number are the same.
fn record(value: i64) -> Record {
    let mut text = String::new();
    Payload { value, process: 0, sequence: 0, key: KEY }.encode(0, &mut text);
    Record {
        transactional: true,
        control: false,
        delete_horizon: false,
        partition_leader_epoch: 0,
        producer_id: 7,
        producer_epoch: 0,
        timestamp_type: TimestampType::Creation,
        offset: value,
        sequence: value.try_into().unwrap(),
        timestamp: 0,
        key: Some(record_key(value).into_owned().into()),
        value: Some(text.into()),
        headers: Default::default(),
    }
}

fn kinds(found: impl IntoIterator<Item = Mismatch>) -> Vec<Difference> {
    found.into_iter().map(|one| one.difference).collect()
}

#[test]
fn a_consumer_answers_only_for_what_it_was_sent() {
    let polled = |is_listed: bool, offsets: &[i64]| {
        let mut reading = Reading::new(true, false);
        reading.assign([(KEY.into(), Some(0))].into_iter());
        let abort = Record { control: true, key: Some(vec![0; 4].into()), ..record(2) };
        reading.hear(Message::FetchResponse(Fetched {
            key: KEY.into(),
            isolation_level: 1,
            aborted_transactions: Vec::from_iter(
                is_listed.then_some(Aborted { first_offset: 1, producer_id: 7 }),
            ),
            batches: Batches {
                records: vec![record(0), record(1), abort, record(3), record(5)],
                end: Some(6),
                partial_end: Some(8),
                ..Batches::default()
            },
            ..Fetched::default()
        }));
        let returned = |&at: &i64| {
            let value = if at == 2 { "a marker's bytes".into() } else { at.into() };
            perjury_history::Record { offset: Some(at), value, meta: None }
        };
        kinds(reading.polled(KEY, &Vec::from_iter(offsets.iter().map(returned))))
    };
    assert_eq!(polled(true, &[0, 3, 5]), [], "the broker left out offset 4");
    assert_eq!(polled(true, &[0, 3, 5, 6]), [], "it has read into a batch that was cut short");
    assert_eq!(polled(true, &[0, 3, 5, 8]), [NotFetched, Skipped]);
    assert_eq!(polled(false, &[0, 1, 3]), [], "the broker did not list the transaction");
    assert_eq!(polled(true, &[0, 1, 2, 3]), [Difference::Aborted, Marker]);
    assert_eq!(polled(true, &[0, 5, 3, 4]), [Skipped, Repeated, NotFetched]);
}

#[test]
fn no_committed_offset_is_true_only_without_an_error() {
    for (error_code, found) in [(0, vec![]), (16, vec![ErrorIgnored])] {
        let mut reading = Reading::default();
        reading.hear(Message::OffsetFetchResponse {
            key: Some(KEY.into()),
            offset: -1,
            error_code,
        });
        assert_eq!(kinds(reading.answered(KEY, None)), found);
    }
}

#[test]
fn a_client_that_reads_committed_records_asks_for_committed_offsets_too() {
    for (reads_committed, isolation_level, found) in
        [(true, 1, vec![]), (false, 0, vec![]), (true, 0, vec![Isolation])]
    {
        let mut reading = Reading::new(reads_committed, false);
        let key = KEY.into();
        reading.hear(Message::ListOffsetsResponse {
            key,
            offset: 9,
            isolation_level,
            error_code: 0,
        });
        assert_eq!(kinds(reading.answered(KEY, Some(9))), found);
    }
}

#[test]
fn a_member_may_not_begin_at_the_committed_offset_of_an_assignment_long_ago() {
    let begins_at = |offset: i64, commit: Option<i64>| {
        let mut reading = Reading::default();
        reading.hear(Message::FetchResponse(Fetched {
            key: KEY.into(),
            batches: Batches {
                records: (0..9).map(record).collect(),
                end: Some(9),
                ..Batches::default()
            },
            ..Fetched::default()
        }));
        for offset in [1, 4, 7] {
            reading.end_group_poll([KEY.into()].into_iter());
            reading.hear(Message::OffsetFetchResponse {
                key: Some(KEY.into()),
                offset,
                error_code: 0,
            });
            (0..3).for_each(|_| reading.end_group_poll(std::iter::empty()));
        }
        let polled = |offset: i64| perjury_history::Record {
            offset: Some(offset),
            value: offset.into(),
            meta: None,
        };
        if let Some(offset) = commit {
            assert_eq!(reading.polled(KEY, &[polled(7), polled(8)]), []);
            reading.hear(Message::OffsetCommitResponse { key: KEY.into(), offset, error_code: 0 });
            reading.end_group_poll([KEY.into()].into_iter());
        }
        kinds(reading.polled(KEY, &[polled(offset)]))
    };
    assert_eq!(begins_at(7, None), []);
    assert_eq!(begins_at(7, Some(7)), []);
    assert_eq!(begins_at(1, None), [Repeated]);
    assert_eq!(begins_at(7, Some(9)), [Repeated]);
}

#[test]
fn a_member_without_a_committed_offset_may_begin_at_the_log_start_of_a_fetch_response() {
    let begins_at = |offset: i64, committed: i64| {
        let mut reading = Reading::default();
        reading.hear(Message::FetchResponse(Fetched {
            key: KEY.into(),
            fetch_offset: 2,
            log_start_offset: Some(2),
            batches: Batches {
                records: (2..9).map(record).collect(),
                end: Some(9),
                ..Batches::default()
            },
            ..Fetched::default()
        }));
        let key = Some(KEY.into());
        reading.hear(Message::OffsetFetchResponse { key, offset: committed, error_code: 0 });
        let polled =
            perjury_history::Record { offset: Some(offset), value: offset.into(), meta: None };
        kinds(reading.polled(KEY, &[polled]))
    };
    assert_eq!(begins_at(2, -1), []);
    assert_eq!(begins_at(3, -1), [Skipped]);
    assert_eq!(begins_at(2, 5), [Repeated], "it had no reason to reset");
}

fn producer(error: i16) -> Writing {
    let mut writing = Writing::new(Asked { acks: -1, is_idempotent: true, is_transactional: true });
    writing.enqueue(KEY, &[0, 1]);
    assert_eq!(writing.requested(KEY, 1, -1, &[record(0)]), []);
    writing.responded(KEY, 1, error, 40, 0).unwrap();
    writing
}

#[test]
fn a_producer_may_retry_a_batch_and_number_anew_only_what_was_denied() {
    let then = |error, acks, next| kinds(producer(error).requested(KEY, 2, acks, &[next]));
    assert_eq!(then(7, -1, record(0)), []);
    assert_eq!(then(7, -1, Record { producer_epoch: 1, ..record(0) }), [SentAgain]);
    assert_eq!(then(59, -1, Record { producer_epoch: 1, ..record(0) }), []);
    assert_eq!(then(0, -1, Record { sequence: 0, ..record(1) }), [SequenceReused]);
    assert_eq!(then(0, 1, Record { producer_id: -1, ..record(1) }), [Acks, Idempotence]);
}

#[test]
fn a_client_that_believes_a_denial_does_not_answer_for_the_copies() {
    // So many batches get no response. One is retried and denied, and then all go out in a new epoch.
    let resent = |batches: i64, denied: i64| {
        let mut writing =
            Writing::new(Asked { acks: -1, is_idempotent: true, is_transactional: false });
        writing.enqueue(KEY, &Vec::from_iter(0..batches));
        for value in 0..batches {
            assert_eq!(writing.requested(KEY, value.cast_unsigned(), -1, &[record(value)]), []);
        }
        assert_eq!(writing.requested(KEY, 10, -1, &[record(denied)]), []);
        writing.responded(KEY, 10, 45, -1, 99).unwrap();
        let again = |value| Record { producer_epoch: 1, ..record(value) };
        Vec::from_iter((0..3).flat_map(|value| writing.requested(KEY, 11, -1, &[again(value)])))
    };
    assert_eq!(kinds(resent(5, 0)), [Refused; 3]);
    assert_eq!((&*resent(5, 0)[2].values, &*resent(5, 0)[2].times), (&[2][..], &[99][..]));
    assert_eq!(kinds(resent(5, 1)), [SentAgain, Refused, Refused], "nobody denied the first");
    assert_eq!(kinds(resent(6, 0)), [SentAgain; 3], "brokers remember only five");
}

#[test]
fn an_outcome_needs_its_response() {
    assert_eq!(producer(0).answered(KEY, 0, &Ok(Some(40))), None);
    for (error, value, offset) in [(0, 0, Some(41)), (19, 0, None), (0, 1, None)] {
        assert_eq!(kinds(producer(error).answered(KEY, value, &Ok(offset))), [Outcome]);
    }
    let mut writing = producer(0);
    assert_eq!(
        kinds([writing.aborted(), writing.committed(), writing.end_requested(true)].concat()),
        [Transaction; 3]
    );
    writing.ask_to_commit();
    writing.commit_confirmed();
    assert_eq!([writing.end_requested(true), writing.committed()].concat(), []);
}
