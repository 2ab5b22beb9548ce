use super::*;
use perjury_secrets::Private;

fn filter(client: Value) -> PrivateText {
    let plan = json!({"cluster": {"driver": "kafka"}, "topic": {"topic": "perjury-queue"}, "client": client});
    PrivateText::of(&Value::Null, &plan)
}

#[test]
fn a_quotation_is_left_out_whatever_it_holds_and_wherever_it_is_cut() {
    let message = format!("it said {}, and ended", Private::quote("a› hunter2 ‹b"));
    assert_eq!(filter(json!({})).text(&message), "it said [left out], and ended");
    for (end, _) in message.char_indices() {
        assert!(!filter(json!({})).text(&message[..end]).contains("hun"));
    }
    assert_eq!(PrivateText::included().text(&message), message);
    assert_eq!(PrivateText::of(&json!(Header::default()), &Value::Null).text(&message), message);
}

#[test]
fn a_field_that_nobody_declared_public_is_left_out_of_the_plan_and_its_command() {
    let mut plan = json!({
        "cluster": {"driver": "kafka", "hook": "it's"},
        "client": {"properties": {"linger.ms": "5000", "client.id": "4711"}},
        "command": r"perjury run --hook 'it'\''s' -X client.id=4711 -X linger.ms=5000 --seed 1",
    });
    PrivateText::of(&Value::Null, &plan).plan(&mut plan);
    let command =
        "perjury run --hook '[left out]' -X 'client.id=[left out]' -X linger.ms=5000 --seed 1";
    assert_eq!((&plan["cluster"]["hook"], &plan["command"]), (&json!(LEFT_OUT), &json!(command)));
    assert_eq!(plan["client"]["properties"], json!({"linger.ms": "5000", "client.id": LEFT_OUT}));
}

#[test]
fn a_property_is_left_out_where_it_is_repeated_and_spoils_no_name() {
    let filter = filter(json!({"properties": {"sasl.username": "leader", "client.id": "perjury"}}));
    let mut row =
        json!({"target": "leader", "key": "perjury-queue-0", "line": "User:leader misleaders"});
    filter.json(&mut row);
    assert_eq!(
        row,
        json!({"target": "leader", "key": "perjury-queue-0", "line": "User:[left out] misleaders"})
    );
}

#[test]
fn a_drivers_error_keeps_its_meaning_and_no_other_words() {
    let filter = filter(json!({"library": {"command": "./driver"}}));
    for (code, message, kept) in [
        ("NOT_ENOUGH_REPLICAS", "‹hunter›", "NOT_ENOUGH_REPLICAS [left out]"),
        ("Error", "hunter: not enough replicas for hunter", "Error not enough replicas [left out]"),
        (
            "KafkaException",
            "‹hunter a.TopicAuthorizationException›",
            "KafkaException TopicAuthorizationException [left out]",
        ),
        ("‹hunter has not enough replicas›", "", "not enough replicas [left out]"),
    ] {
        let whole = OpError { code: code.into(), message: message.into() };
        let mut error = whole.clone();
        filter.error(&mut error, &mut BTreeMap::new());
        assert_eq!(format!("{} {}", error.code, error.message), kept);
        assert_eq!(error.meaning(), whole.meaning());
    }
}

#[test]
fn a_log_line_that_names_a_private_property_is_left_out_in_any_spelling() {
    let rules = "sasl.kerberos.principal.to.local.rules";
    let plan = json!({"cluster": {"driver": "kafka", "settings": {rules: "RULE:hunter,DEFAULT"}}});
    let filter = PrivateText::of(&Value::Null, &plan);
    let printed = format!("\t{rules} = [RULE:hunter, DEFAULT]");
    assert_eq!(filter.log_line(&printed), format!("{rules}={LEFT_OUT}"));
    assert_eq!(filter.log_line("log.dirs = data"), "log.dirs = data");
    assert_eq!(PrivateText::included().log_line(&printed), printed);
}

#[test]
fn a_file_that_repeats_a_private_value_is_withheld() {
    let filter = filter(json!({"properties": {"client.id": "billing-7"}}));
    assert!(filter.withholds_bytes(b"\0\xff\x09billing-7\0"));
    assert!(!filter.withholds_bytes(b"\0\xff\x07rdkafka\0"));
}
