use crate::{Audience, Filter, Redaction};
use perjury_history::{Claims, History, formats, jsonl};
use serde_json::{Value, json};

fn history(lines: &[Value]) -> History {
    let text = String::from_iter(lines.iter().map(|line| format!("{line}\n")));
    formats::read_any(text.as_bytes(), "h", None).unwrap()
}

fn filtered(history: &History) -> History {
    Filter::of(&json!(history.header), &Value::Null).history(history).unwrap()
}

fn on(driver: &str, bootstrap: &str) -> Filter {
    let cluster = json!({"driver": driver, "bootstrap": bootstrap, "topic_prefix": "perjury"});
    Filter::of(&Value::Null, &json!({"cluster": cluster, "topic": {"topic": "perjury-txn-1a2e"}}))
}

#[test]
fn a_message_of_the_users_cluster_keeps_its_words_and_no_host() {
    let filter = on("attach", "kafka-prod-1.acme.internal:9092");
    for (text, public) in [
        ("kafka-prod-1.acme.internal:9092 refused", "node-1:9092 refused"),
        (
            "ssl://kafka:9093/2: Disconnected after 3ms",
            "ssl://node-2:9093/2: Disconnected after 3ms",
        ),
        ("to db.acme.internal/10.20.30.41 failed", "to name-1/node-3 failed"),
        ("[fd00::17]:9092 and 127.0.0.1:9092", "[node-4]:9092 and 127.0.0.1:9092"),
        ("cannot read /home/zelda/store/history.jsonl", "cannot read <path>/history.jsonl"),
        ("perjury-txn-1a2e-0 ends at 12345678", "perjury-txn-1a2e-0 ends at 12345678"),
        ("java.io.IOException: NOT_ENOUGH_REPLICAS", "java.io.IOException: NOT_ENOUGH_REPLICAS"),
    ] {
        assert_eq!(filter.text(text), public);
    }
}

#[test]
fn a_cluster_that_perjury_chose_loses_only_its_paths() {
    let line = "zelda at 10.200.0.1:9092 opened /home/zelda/store/0.log";
    assert_eq!(on("kafka", "").text(line), "zelda at 10.200.0.1:9092 opened <path>/0.log");
}

#[test]
fn hosts_that_are_asked_for_are_replaced_in_included_text() {
    let asked = Redaction { hosts: true, ..Redaction::default() };
    let filter = Filter::new(&Value::Null, &Value::Null, Audience::Trusted, asked);
    let text = "zelda: 127.0.0.1:9092 lost b-7.corp.example at src/node.rs:350";
    assert_eq!(filter.text(text), "zelda: node-1:9092 lost node-2 at src/node.rs:350");
}

#[test]
fn no_place_of_a_foreign_row_keeps_the_users_data() {
    let rows = history(&[
        json!({"perjury": "history", "format": "1.0", "name": "zelda", "zelda": {"id": 4111111111_i64},
            "check_options": ["--zelda", "--config=retention.ms=86400000"]}),
        json!({"type": "fail", "process": 0, "f": "send", "value": [["send", "zelda-0", 4111111111_i64]],
            "error": "zelda.example timed out for 4111 1111 11", "group": "all", "acks": "all",
            "record_key": {"zelda": 1}, "zelda": ["4111111111", 4111111111_i64], "record_ts": 1790000000000_i64}),
        json!({"type": "ok", "process": 1, "f": "zelda", "value": {"zelda": 4111111111.5}}),
        json!({"type": "ok", "process": 1, "f": "commit", "value": {"zelda-0": 12345678}}),
    ]);
    let (public, mut text) = (filtered(&rows), Vec::new());
    jsonl::write(&public, &mut text).unwrap();
    let text = String::from_utf8(text).unwrap();
    assert!(!text.contains("zelda") && !text.contains("4111"), "{text}");
    for kept in
        [r#""acks":"all""#, "timed out", "1790000000000", r#"{"topic-a-0":12345678}"#, "=86400000"]
    {
        assert!(text.contains(kept), "{kept}: {text}");
    }
    assert!(!text.contains(r#""group":"all""#), "{text}");
}

#[test]
fn claims_stay_when_topics_and_values_have_their_names() {
    let rows = history(&[
        json!({"perjury": "history", "format": "1.0", "source": "verifiable",
            "claims": {"ended": false}, "check_options": ["--assume=all-polls"]}),
        json!({"type": "ok", "process": 0, "f": "send",
            "value": [["send", "ended", [0, "verifiable"]], ["send", "polls-0", [0, "all"]]]}),
    ]);
    let public = filtered(&rows).header;
    assert_eq!(Claims::of(&public), Claims::of(&rows.header));
    assert_eq!(public.check_options, rows.header.check_options);
}

#[test]
fn a_long_text_of_short_names_and_partitions_is_filtered() {
    let [dashes, commas] = ["-1", ",t"].map(|piece| format!("t{}", piece.repeat(200_000)));
    let rows = history(&[
        json!({"perjury": "history", "format": "1.0"}),
        json!({"type": "ok", "process": 0, "f": "send", "value": [["send", "t-0", [0, 1]]],
            "dashes": dashes, "commas": commas}),
    ]);
    let public = Value::Object(filtered(&rows).event(0).ext).to_string();
    assert!(public.contains("topic-a,topic-a") && !public.contains(",t,"));
}
