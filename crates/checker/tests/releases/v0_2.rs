//! A program in the style of 0.2.0.
#![expect(deprecated, reason = "these are the paths of 0.2.0")]

use crate::{BOTH, OVERWRITTEN, kafka, register};
use perjury_checker::{Options, Verdict, check, linearizable, shrink};
use perjury_linear::models::{Map, MapInput};
use perjury_linear::outcome::Decision;
use perjury_linear::{Operation, Unlimited};

#[test]
fn a_history_is_decided() {
    let options = linearizable::Options::default();
    let decide = |read| linearizable::decide(&register(read), &options, &mut Unlimited).decision;
    assert_eq!([decide("2"), decide("1")], [Decision::Linearizable, Decision::NotLinearizable]);
}

#[test]
fn operations_are_checked_against_a_model() {
    let op = |input, at: u64, output| Operation {
        client: 0,
        input,
        invoked: at,
        returned: Some((at + 1, output)),
    };
    let got = |value| {
        let ops = [op(MapInput::Insert("k", 1), 0, None), op(MapInput::Get("k"), 2, value)];
        perjury_linear::check(&Map::new(), &ops)
    };
    assert!(matches!(got(Some(1)), perjury_linear::Verdict::Linearizable(_)));
    assert!(matches!(got(None), perjury_linear::Verdict::NotLinearizable(_)));
}

#[test]
fn a_kafka_history_is_checked_and_shrunk() {
    let options = Options::default();
    assert_eq!(check(&kafka(BOTH), &options).verdict, Verdict::Valid);
    let history = kafka(OVERWRITTEN);
    let report = check(&history, &options);
    let anomaly = "inconsistent-offsets";
    assert!(report.violations().any(|(name, _)| name == anomaly));
    let small = shrink(&history, &report, &options, Some(anomaly), &mut |_| true).unwrap();
    assert_eq!(small.operations, 2);
}
