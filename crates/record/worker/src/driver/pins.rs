//! Protocol 1 as release 0.4.0 spoke it. Drivers rely on these lines: add to them, and change none.

use super::messages::{Envelope, Greeting, Outgoing, PROTOCOL, Reply, Request, Sent};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const REQUESTS: &str = r#"{"op":"ping"}
{"op":"open","kind":"producer","properties":{"acks":"all"}}
{"op":"close"}
{"op":"send","topic":"t","partition":0,"records":[{"key":"k","value":"v"},{"key":"k","value":null,"header":"h","timestamp":5}]}
{"op":"init-transactions"}
{"op":"begin-transaction"}
{"op":"send-offsets","group":"g","topic":"t","offsets":{"0":7}}
{"op":"commit-transaction"}
{"op":"abort-transaction"}
{"op":"assign","topic":"t","offsets":{"0":7,"1":null}}
{"op":"subscribe","topic":"t"}
{"op":"poll"}
{"op":"commit","topic":"t","offsets":{"0":7}}
{"op":"committed","topic":"t","partitions":[0]}
{"op":"watermarks","topic":"t","partition":0}
{"op":"offset-for-time","topic":"t","partition":0,"timestamp":5}
{"op":"acknowledge","offsets":{"0":{"accept":[7]}}}"#;

const ANSWERS: &str = r#"{"id":1}
{"id":1,"error":{"code":"X","message":"m","retriable":true,"fatal":true}}
{"id":1,"results":[7,-1,{"code":"X"}]}
{"id":1,"records":[{"partition":0,"offset":7,"key":null,"value":"v"}]}
{"id":1,"records":[{"partition":0,"offset":7,"timestamp":5,"key":"k","value":null,"header":"h","deliveries":2}]}
{"id":1,"records":[],"member":"m","generation":3,"events":[{"type":"assigned","partitions":[0],"generation":3}]}
{"id":1,"records":[],"events":[{"type":"revoked","partitions":[0]},{"type":"lost","partitions":[]}]}
{"id":1,"offsets":{"0":7,"1":null}}
{"id":1,"watermarks":[0,7]}
{"id":1,"partitions":{"0":null,"1":{"code":"X"}}}"#;

#[test]
fn requests_stay() {
    let (topic, partition, offsets) = ("t", 0, &BTreeMap::from([(0, 7)]));
    let records = vec![
        Outgoing { key: "k".into(), value: Some("v".into()), header: None, timestamp: None },
        Outgoing { key: "k".into(), value: None, header: Some("h".into()), timestamp: Some(5) },
    ];
    let all = [
        Request::Ping,
        Request::Open { kind: "producer", properties: &[("acks".into(), "all".into())].into() },
        Request::Close,
        Request::Send { topic, partition, records },
        Request::InitTransactions,
        Request::BeginTransaction,
        Request::SendOffsets { group: "g", topic, offsets },
        Request::CommitTransaction,
        Request::AbortTransaction,
        Request::Assign { topic, offsets: &[(0, Some(7)), (1, None)].into() },
        Request::Subscribe { topic },
        Request::Poll,
        Request::Commit { topic, offsets },
        Request::Committed { topic, partitions: &[0] },
        Request::Watermarks { topic, partition },
        Request::OffsetForTime { topic, partition, timestamp: 5 },
        Request::Acknowledge { offsets: &[(0, [("accept", vec![7])].into())].into() },
    ];
    let sent = all.map(|request| json!(Envelope { id: 1, client: 2, timeout_ms: 3, request }));
    let pinned =
        REQUESTS.lines().map(|line| line.replacen('{', r#"{"id":1,"client":2,"timeout_ms":3,"#, 1));
    assert_eq!(Vec::from_iter(pinned.map(|line| line.parse::<Value>().unwrap())), sent);
}

#[test]
fn answers_stay() {
    let greeting = |more| {
        serde_json::from_str::<Greeting>(&format!(
            r#"{{"protocol":1,"name":"n","version":"1"{more}}}"#
        ))
        .unwrap()
    };
    assert_eq!(greeting("").protocol, PROTOCOL);
    assert_eq!(greeting(r#","supports":["groups"]"#).offer.supports, ["groups"]);
    // An answer with an unknown field is refused, so each field that parses is still understood.
    let all = Vec::from_iter(
        ANSWERS.lines().map(|line| serde_json::from_str::<Reply>(line).expect(line)),
    );
    assert!(
        all[1].error.as_ref().is_some_and(|one| one.message == "m" && one.retriable && one.fatal)
    );
    assert!(matches!(all[2].results.as_deref(), Some([Sent::At(7), Sent::At(-1), Sent::Not(_)])));
    assert_eq!(all[5].events.as_ref().unwrap()[0].generation, Some(3));
}
