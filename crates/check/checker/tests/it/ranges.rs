//! A polled record is kept once, however many consumers received it.

use perjury_history::{F, HistoryBuilder, Kind, Process};

#[test]
fn more_polled_records_than_32_bits_count_are_judged_by_their_ranges() {
    const RECORDS: u32 = 70_000;
    const CONSUMERS: u32 = 62_000;
    let mut builder = HistoryBuilder::default();
    let key = builder.str_key("orders-0");
    let mut operation = |process, f: F, add: &dyn Fn(&mut HistoryBuilder, Kind)| {
        for kind in [Kind::Invoke, Kind::Ok] {
            add(&mut builder, kind);
            builder.finish_row_shared(None, Some(Process::Client(process)), kind, &f, None);
        }
    };
    for at in (0..RECORDS).map(i64::from) {
        operation(0, F::Send, &|builder, kind| match (builder.int_value(at), kind) {
            (value, Kind::Invoke) => builder.mop_send_open(key, value),
            (value, _) => builder.mop_send_done(key, value, Some(at)),
        });
    }
    // Each reads the whole log, and the last one its last record twice.
    for consumer in 1..=CONSUMERS {
        operation(consumer, F::Poll, &|builder, kind| {
            if kind == Kind::Invoke {
                return builder.mop_poll_open();
            }
            builder.begin_poll();
            if builder.begin_group_again(key, 0, RECORDS as usize, u64::MAX).is_none() {
                builder.begin_group(key);
                for at in (0..RECORDS).map(i64::from) {
                    let value = builder.int_value(at);
                    builder.record(Some(at), value, None);
                }
            }
            if consumer == CONSUMERS {
                builder.begin_group_again(key, i64::from(RECORDS) - 1, 1, u64::MAX);
            }
            builder.end_poll();
        });
    }
    let report = perjury_checker::check(&builder.finish(), &perjury_checker::Options::default());
    assert_eq!(report.counts.polled_records, u64::from(RECORDS) * u64::from(CONSUMERS) + 1);
    assert!(report.counts.polled_records > u64::from(u32::MAX));
    assert_eq!(report.anomalies.keys().collect::<Vec<_>>(), ["int-nonmonotonic-poll"]);
}
