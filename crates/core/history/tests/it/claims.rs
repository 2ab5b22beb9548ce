//! What a recorder says of its history and of its operations, through reading and writing.

use perjury_history::formats::read_any;
use perjury_history::{Claim, Claims, History, Kind, ReadError, edn, jsonl};

fn read(text: &str) -> Result<History, ReadError> {
    read_any(text.as_bytes(), "h", None)
}

fn header(format: &str, claims: &str) -> String {
    format!(r#"{{"perjury":"history","format":"{format}","claims":{claims}}}"#)
}

#[test]
fn claims_that_cannot_be_read_are_an_error_with_its_place() {
    for (claims, says) in [
        (r#"["ended"]"#, "must be an object"),
        (r#"{"ended":"yes"}"#, "ended must be true or false"),
        (r#"{"all-producer":false}"#, "\"all-producer\" is not a claim; there are all-producers,"),
    ] {
        let error = read(&format!("\n{}\n", header("1.0", claims))).unwrap_err();
        assert!(error.to_string().contains(says), "{error}");
        assert_eq!((error.line, error.column), (2, 37));
        let edn = format!(";; perjury-header {}\n{{:type :ok, :f :read}}", header("1.0", claims));
        assert!(read(&edn).unwrap_err().to_string().contains(says));
    }
}

#[test]
fn a_newer_minor_version_may_have_more_claims() {
    let history = read(&header("1.1", r#"{"all-quotas":true,"ended":false}"#)).unwrap();
    assert!(!Claims::of(&history.header).has(Claim::Ended));
    assert!(read(&header("1.1", r#"{"all-quotas":true,"ended":0}"#)).is_err());
}

#[test]
fn a_recorder_that_writes_claims_makes_no_others_by_its_name() {
    let text = r#"{"perjury":"history","format":"1.0","versions":{"perjury":"9"},"claims":{}}"#;
    assert!(!Claims::of(&read(text).unwrap().header).states(Claim::AllFaults));
}

#[test]
fn a_later_part_begins_where_its_header_says_if_its_rows_have_no_index() {
    let text = r#"{"perjury":"history","format":"1.0","part":{"number":1,"first":6}}
{"process":0,"type":"ok","f":"send","value":[["send","t-0",[3,1]]]}"#;
    assert_eq!(read(text).unwrap().first(), 6);
}

#[test]
fn claims_survive_every_conversion() {
    let stated = header("1.0", r#"{"all-seeks":false,"unique-values":true}"#)
        + r#"
{"process":0,"type":"ok","f":"send","value":[["send","t-0",[0,1]]]}
{"process":0,"type":"ok","f":"send","value":[["send","t-0",[1,2]]]}"#;
    // Converted from what programs printed, whose clocks disagree.
    let printed = r#"{"perjury":"history","format":"1.0","source":"verifiable"}
{"time":9,"process":0,"type":"ok","f":"send","value":[["send","t-0",[0,1]]]}
{"time":5,"process":1,"type":"ok","f":"send","value":[["send","t-0",[1,2]]]}"#;
    for text in [stated.as_str(), printed] {
        let history = read(text).unwrap();
        let claims = Claims::of(&history.header);
        assert!(!claims.has(Claim::AllSeeks));
        let (mut as_edn, mut as_jsonl) = (Vec::new(), Vec::new());
        edn::write_edn(&history, &mut as_edn).unwrap();
        jsonl::write(&history, &mut as_jsonl).unwrap();
        let written = [as_edn, as_jsonl].map(|text| read_any(text.as_slice(), "h", None).unwrap());
        for converted in history.parts(1).chain(written) {
            assert_eq!(Claims::of(&converted.header), claims);
        }
    }
}

#[test]
fn an_unknown_outcome_stays_unknown_unless_no_broker_can_accept_the_record() {
    let kind = |code: &str| {
        let send = r#""process":0,"type":"info","f":"send","value":[["send","t-0",1]]"#;
        let text = format!("{}\n{{{send},\"error\":\"{code}\"}}", header("1.0", "{}"));
        read(&text).unwrap().kind(0)
    };
    for code in [
        "_PURGE_QUEUE",
        "_UNKNOWN_PARTITION",
        "_UNKNOWN_TOPIC",
        "_QUEUE_FULL",
        "INVALID_TIMESTAMP",
        "MESSAGE_TOO_LARGE",
        "TOPIC_AUTHORIZATION_FAILED",
    ] {
        assert_eq!(kind(code), Kind::Info, "{code}");
    }
    assert_eq!(kind("RecordTooLargeException"), Kind::Fail);
}
