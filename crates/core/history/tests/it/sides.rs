//! Two sides with awkward records, in every pair of layouts. A case is its seed; `PERJURY_FUZZ_CASES` sets their number.

use crate::cases::cases;
use crate::printers::{LAYOUTS, Layout};
use perjury_history::formats::{Id, OPEN, Reading, read_any, read_sides};
use perjury_history::{History, Kind, MopRef, ReadError, ReadOptions};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

const PIECES: [&str; 20] = [
    "",
    "order-",
    " ",
    ",",
    ";",
    "|",
    "\t",
    "\"",
    "'",
    "\n",
    "\\",
    "é",
    "日本",
    "Ж",
    "894902000012345678",
    ": ",
    "{",
    "value",
    "+",
    "x",
];

/// Values differ in a number, which may be anywhere in them. Each case draws from a few pieces, so that they often differ in nothing else.
fn records(rng: &mut ChaCha8Rng, pieces: &[&str]) -> Vec<(String, String)> {
    let (own, count) = (Vec::from_iter(pieces.sample(rng, 3).copied()), rng.random_range(4..9));
    let mut text =
        || String::from_iter((0..rng.random_range(0..3)).filter_map(|_| own.choose(rng).copied()));
    (0..count)
        .map(|n| (format!("{}k{}", text(), text()), format!("{}{}{}", text(), 10 + n, text())))
        .collect()
}

fn read([mut sent, mut received]: [&[u8]; 2], layouts: [&Layout; 2]) -> Result<History, ReadError> {
    let [one, other] =
        layouts.map(|layout| if layout.is_named { "order_id".into() } else { Id::Usual });
    read_sides(
        [(&mut [("sent", &mut sent)], &one), (&mut [("received", &mut received)], &other)],
        None,
        &Reading::default(),
        &ReadOptions::default(),
    )
}

/// Whether each id arrived as often as it was sent; nothing for a question.
fn is_complete(history: &History) -> Option<bool> {
    let (mut owed, mut matched) = (BTreeMap::<_, i32>::new(), 0);
    for row in (0..history.len()).filter(|row| history.kind(*row) == Kind::Ok) {
        if let Some(MopRef::Send { value, .. }) = history.mops(row).next() {
            *owed.entry(history.value(value)).or_default() += 1;
        }
        for group in history.polled(row) {
            for (_, id, _) in group.with_metas() {
                matched += owed.get_mut(&history.value(id)).map(|n| *n -= 1).iter().count();
            }
        }
    }
    (matched > 0 && history.header.other[OPEN][0].is_null()).then(|| owed.values().all(|n| *n == 0))
}

/// How many of the cases get a verdict. It must be the true one.
fn decided(cases: u64, pieces: &[&str]) -> u64 {
    let decides = |seed: &u64| {
        let rng = &mut ChaCha8Rng::seed_from_u64(*seed);
        let sent = records(rng, pieces);
        let mut received = sent.clone();
        if rng.random_bool(0.3) {
            received.remove(rng.random_range(0..sent.len()));
        }
        if rng.random_bool(0.3) {
            received.push(received.choose(rng).expect("records").clone());
        }
        let layouts = [(); 2].map(|()| LAYOUTS.choose(rng).expect("layouts"));
        let [one, other] = [(layouts[0].print)(&sent), (layouts[1].print)(&received)];
        let verdict =
            read([one.as_bytes(), other.as_bytes()], layouts).ok().as_ref().and_then(is_complete);
        assert_ne!(verdict, Some(sent != received), "seed {seed}\n{one}\n{other}");
        verdict.is_some()
    };
    (0..cases).filter(decides).count() as u64
}

#[test]
fn awkward_records_get_the_true_verdict_or_a_question() {
    let (all, decided) = (cases(2_000), decided(cases(2_000), &PIECES));
    assert!(4 * decided > 3 * all, "only {decided} of {all} got a verdict");
}

#[test]
fn ordinary_records_get_a_verdict() {
    assert_eq!(decided(500, &[",", "-", "894902000012345678", "'", ":", "€"]), 500);
}

#[test]
fn damaged_files_are_read_or_refused() {
    for seed in 0..cases(1_000) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (records, layout) = (records(rng, &PIECES), LAYOUTS.choose(rng).expect("layouts"));
        let whole = (layout.print)(&records);
        let damaged = crate::fuzz::damaged(rng, &whole);
        let with_offsets = String::from_utf8_lossy(&damaged).replace("order_id", "offset");
        let all = std::panic::catch_unwind(|| {
            [
                read([whole.as_bytes(), &damaged], [layout; 2]),
                read([&damaged, whole.as_bytes()], [layout; 2]),
                read_any(with_offsets.as_bytes(), "x", None),
            ]
        });
        for history in all.unwrap_or_else(|_| panic!("seed {seed}")).into_iter().flatten() {
            assert!(history.len() <= whole.len() + damaged.len(), "seed {seed}");
        }
    }
}
