//! Registers under transactions: a small model-labelled history for every anomaly, each with a near miss.

use super::support::{
    Fail, Info, Okay, On::Registers, Txn, by_processes, finds, history, names, under,
};
use perjury_linear::Limits;
use perjury_objects::elle::{GeneralReport, GeneralVerdict, Options, check};

/// The sentence of the only example.
fn told(report: &GeneralReport, anomaly: &str) -> String {
    report.anomalies[anomaly].examples[0].sentence.clone()
}

#[test]
fn clean_histories_are_valid() {
    finds(&[(0, 1, Okay, "wx1"), (2, 3, Okay, "rx1 wx2"), (4, 5, Okay, "rx2")], Registers, &[]);
}

#[test]
fn aborted_intermediate_and_phantom_reads() {
    finds(&[(0, 1, Fail, "wx1"), (2, 3, Okay, "rx1")], Registers, &["G1a"]);
    finds(&[(0, 1, Info, "wx1"), (2, 3, Okay, "rx1")], Registers, &[]);
    finds(&[(0, 1, Okay, "wx1 wx2"), (2, 3, Okay, "rx1")], Registers, &["G1b"]);
    finds(&[(0, 1, Okay, "wx1 rx1 wx2"), (2, 3, Okay, "rx2")], Registers, &[]);
    finds(&[(0, 1, Okay, "rx1 wx1"), (2, 3, Okay, "rx1 ry")], Registers, &["future-read"]);
}

#[test]
fn one_value_that_nobody_wrote_is_what_registers_held_at_first() {
    finds(&[(0, 1, Okay, "rx7 ry7 wx1"), (2, 3, Okay, "rx1 ry7")], Registers, &[]);
    finds(&[(0, 1, Okay, "rx7 ry")], Registers, &["phantom-read"]);
    finds(&[(0, 1, Okay, "rx7 ry8")], Registers, &[]);
    finds(&[(0, 1, Okay, "rx7 ry8 rz0")], Registers, &[]);
    finds(&[(0, 1, Okay, "rx7"), (2, 3, Okay, "rx8")], Registers, &["phantom-read"]);
    finds(&[(0, 1, Okay, "wx1"), (2, 3, Okay, "rx7 ry7")], Registers, &["G-single-realtime"]);
    finds(&[(0, 1, Fail, "wx7"), (2, 3, Okay, "rx7")], Registers, &["G1a"]);
}

#[test]
fn a_failed_write_of_0_is_no_initial_value() {
    finds(&[(0, 1, Fail, "wx0"), (2, 3, Okay, "rx0")], Registers, &["G1a"]);
    finds(&[(0, 1, Okay, "rx0"), (2, 3, Fail, "wx0"), (4, 5, Okay, "rx0")], Registers, &["G1a"]);
}

#[test]
fn internal_contradictions() {
    finds(&[(0, 1, Okay, "wx1 rx2"), (2, 4, Info, "wx2")], Registers, &["internal"]);
    finds(
        &[(0, 4, Okay, "rx1 rx2"), (1, 5, Info, "wx2"), (2, 6, Info, "wx1")],
        Registers,
        &["internal"],
    );
    finds(&[(0, 1, Okay, "wx1 rx1"), (2, 3, Okay, "rx1")], Registers, &[]);
}

#[test]
fn lost_updates() {
    let read: Txn<'_> = (0, 1, Okay, "wx1");
    finds(&[read, (2, 4, Okay, "rx1 wx2"), (3, 5, Okay, "rx1 wx3")], Registers, &["lost-update"]);
    finds(&[read, (2, 4, Okay, "rx1 wx2"), (3, 5, Okay, "rx2 wx3")], Registers, &[]);
}

#[test]
fn circles_by_the_initial_state() {
    finds(&[(0, 2, Okay, "wx1 ry1"), (1, 3, Okay, "wy1 rx1")], Registers, &["G1c"]);
    finds(&[(0, 2, Okay, "wx1 wy1"), (1, 3, Okay, "rx ry1")], Registers, &["G-single"]);
    finds(&[(0, 2, Okay, "rx wy1"), (1, 3, Okay, "ry wx1")], Registers, &["G2-item"]);
    finds(&[(0, 2, Okay, "rx wy1"), (1, 3, Okay, "ry1 wx1")], Registers, &[]);
    finds(&[(0, 1, Okay, "wx1"), (2, 3, Okay, "rx")], Registers, &["G-single-realtime"]);
}

#[test]
fn values_that_nobody_read_in_order_are_ordered_by_what_is_possible() {
    let skew = |second: &'static str| {
        [(0, 1, Okay, "wx1 wy2"), (2, 4, Okay, "ry2 wx3"), (3, 5, Okay, second)]
    };
    let report = finds(&skew("rx1 wy4"), Registers, &["G2-item"]);
    assert_eq!(
        told(&report, "G2-item"),
        "Let T1 be operation 4 and T2 be operation 5. Then T1 < T2, because T1 read key y = 2, which T2 overwrote with \
         4; however, T2 < T1, because T2 read key x = 1, which T1 overwrote with 3: a contradiction. Key y had 2 of \
         operation 1 before 4 of T2, because operation 1 wrote key x = 1, which T2 read. Key x had 1 of operation 1 before \
         3 of T1, because operation 1 wrote key y = 2, which T1 read."
    );
    assert_eq!(report.strongest, ["strong-snapshot-isolation"]);
    assert_eq!(
        under(&history(&skew("rx1 wy4"), Registers), &["snapshot-isolation"]).verdict,
        GeneralVerdict::Valid
    );
    finds(&skew("rx3 wy4"), Registers, &[]);
}

#[test]
fn real_time_orders_writes() {
    let after = |read: &'static str| [(0, 1, Okay, "wx1"), (2, 3, Okay, "wx2"), (4, 5, Okay, read)];
    let report = finds(&after("rx1"), Registers, &["G-single-realtime"]);
    assert_eq!(report.strongest, ["strong-session-serializable", "strong-read-committed"]);
    finds(&after("rx2"), Registers, &[]);
}

#[test]
fn processes_order_writes() {
    let history = |second: u32| {
        let first = (0, (0, 1, Okay, "wx1"));
        by_processes(
            &[first, (second, (2, 3, Okay, "wx2 wy1")), (2, (4, 5, Okay, "rx1 ry1"))],
            Registers,
        )
    };
    let report = under(&history(0), &["strong-session-serializable"]);
    assert_eq!(names(&report), ["G-single-process"].into_iter().collect());
    let report = under(&history(1), &["strong-session-serializable"]);
    assert_eq!(report.verdict, GeneralVerdict::Valid);
    assert_eq!(under(&history(0), &["serializable"]).verdict, GeneralVerdict::Valid);
}

#[test]
fn a_value_written_twice_proves_no_dependency() {
    let txns = [(0, 1, Okay, "wx1"), (2, 3, Okay, "rx1 wy1"), (4, 5, Okay, "ry1 wx1")];
    finds(&txns, Registers, &[]);
    // Whichever of the two writes was read, the last one overwrote it with something else.
    let txns = [(0, 1, Okay, "wx1"), (2, 3, Okay, "wx1"), (4, 5, Okay, "wx2"), (6, 7, Okay, "rx1")];
    let report = finds(&txns, Registers, &["G-nonadjacent-realtime"]);
    let sentence = told(&report, "G-nonadjacent-realtime");
    assert!(
        sentence.contains("Suppose that T1 wrote key x = 1, which T4 read. Then"),
        "{sentence}"
    );
    assert!(
        sentence.contains("Suppose instead that T2 wrote key x = 1, which T4 read."),
        "{sentence}"
    );
    let lost = [(0, 1, Okay, "wx1 wy1"), (2, 5, Okay, "rx1 wx2"), (3, 6, Okay, "rx1 wx1")];
    finds(&lost, Registers, &[]);
}

#[test]
fn a_write_of_unknown_outcome_counts_once_it_was_read() {
    let txns = |read: &'static str| {
        [(0, 1, Okay, "wx1"), (2, 9, Info, "wx2 wy2"), (3, 4, Okay, read), (5, 6, Okay, "rx1")]
    };
    finds(&txns("rx1 ry"), Registers, &[]);
    let report = finds(&txns("ry2"), Registers, &["G-single-realtime"]);
    assert!(told(&report, "G-single-realtime").contains("wrote key y = 2"));
}

#[test]
fn a_search_that_ends_early_is_unknown_and_says_so() {
    let txns = [
        (0, 4, Okay, "wx1"),
        (1, 5, Okay, "wx2"),
        (2, 6, Okay, "rx1 wy1"),
        (3, 7, Okay, "rx2 wz1"),
    ];
    let report = check(&history(&txns, Registers), &Options::default(), &mut Limits::new(0, 0));
    assert_eq!(report.verdict, GeneralVerdict::Unknown);
    assert_eq!(report.reasons[0].code, "isolation-undecided");
}
