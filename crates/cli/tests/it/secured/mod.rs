//! Clusters that require TLS, a client certificate, a password or a token, and that have ACLs. `cargo xtask secured` also runs the
//! ignored tests.

pub(crate) mod broker;
mod proxied;

use crate::support::{alone, binary, ended, latest, perjury, stderr, stdout};
use broker::{ALICES, BOBS, Broker, STORES, key_store, keytool, tool};
use serde_json::Value;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::Output;

const LOGIN: &str = "org.apache.kafka.common.security";
/// An unsecured web token of the user bob (RFC 7519, section 6), which Kafka accepts by default. It expires in 2096.
const TOKEN: &str =
    "eyJhbGciOiJub25lIn0.eyJzdWIiOiJib2IiLCJpYXQiOjEwMDAwMDAwMDAsImV4cCI6NDAwMDAwMDAwMH0.";

/// Saves a file of client properties beside the broker's.
fn saved(broker: &Broker, name: &str, text: &str) -> String {
    std::fs::write(broker.path(name), text).unwrap();
    broker.path(name)
}

/// The file of a Java application of the user alice, who has no rights yet.
fn alices_file(broker: &Broker) -> String {
    let text = format!(
        "bootstrap.servers={}\nsecurity.protocol : SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n\
         sasl.jaas.config={LOGIN}.scram.ScramLoginModule required \\\n  username = \"alice\" \\\n  password='{ALICES}';\n\
         ssl.truststore.location={}\nssl.truststore.password={STORES}\nssl.protocol=TLSv1.3\n\
         max.request.size=2000000\nschema.registry.url=https://127.0.0.1:1\ngroup.id=billing\n",
        broker.address("LOGIN"),
        broker.path("trust.jks"),
    );
    saved(broker, "alice.properties", &text)
}

/// Runs a command of Perjury, which must tell no secret.
fn told(store: &Path, args: &str) -> Output {
    let mut command = binary();
    command.env("WRONG", "some-other-word");
    let output = ended(command.args(args.split_whitespace()).arg("--store").arg(store));
    assert!(!tells(&output.stdout) && !tells(&output.stderr), "{}", stderr(&output));
    output
}

/// The report of a run without faults that has read everything back, and what it said.
fn completed(store: &Path, args: &str) -> (Value, String) {
    let output =
        told(store, &format!("run --output json --rate 100 --partitions 2 --seed 1 {args}"));
    let said = stderr(&output);
    let report: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{args}: no JSON ({error}): {said}"));
    assert_eq!(report["verdict"], "unknown", "{args}: {said}\n{:#}", report["anomalies"]);
    assert_eq!(
        report["coverage"]["final_read"], "completed",
        "{args}: {said}\n{:#}",
        report["reason_details"]
    );
    assert!(report["counts"]["acknowledged"].as_u64().unwrap() > 0, "{args}: {said}");
    (report, said)
}

/// Has an administrator run the commands that the doctor prints for alice's prefix.
fn allow(broker: &Broker, store: &Path, alice: &str) {
    let output = told(store, &format!("doctor --no-start --output json {alice}"));
    let found: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", stderr(&output)));
    assert_eq!(found["steps"][2]["how"], "alice by SCRAM-SHA-512");
    assert_eq!(found["findings"].to_string().matches("acl-denied").count(), 3, "{found:#}");
    for command in found["acls"].as_array().unwrap() {
        let args = command.as_str().unwrap().strip_prefix("kafka-acls.sh").unwrap();
        tool("AclCommand", &args.replace(&broker.address("LOGIN"), &broker.address("INNER")));
    }
}

#[test]
fn a_java_clients_file_serves_kafkas_tools_and_a_run_under_prefixed_acls() {
    let _turn = alone();
    let (store, broker) = (tempfile::tempdir().unwrap(), Broker::start());
    let (store, file) = (store.path(), alices_file(&broker));
    let alice = format!("--command-config {file} --topic-prefix team.a");
    let refused = stderr(&told(store, &format!("run {alice}")));
    assert!(
        refused.contains("the ACLs deny Create, Write, Read") && refused.contains("User:alice"),
        "{refused}"
    );
    allow(&broker, store, &alice);
    let topics = format!("--bootstrap-server {} --command-config {file}", broker.address("LOGIN"));
    tool(
        "TopicCommand",
        &format!("{topics} --create --topic team.a.orders --config retention.ms=86400000"),
    );

    let (report, said) = completed(
        store,
        &format!("{alice} --like-topic team.a.orders -w txn -c 2 --time-limit 4s"),
    );
    assert!(
        said.contains("without effect here: group.id, schema.registry.url, ssl.protocol"),
        "{said}"
    );
    let history = std::fs::read_to_string(latest(store).join("history.jsonl")).unwrap();
    assert!(history.contains(r#""transaction.version":{"value":"2""#));
    let config = &report["contract"]["config"];
    assert_eq!(
        [&config["replication_factor"], &config["retention_ms"]],
        [1, 86_400_000],
        "{config:#}"
    );
    assert_eq!(config["unclean_leader_election"], true, "the brokers' own default is under test");
    assert!(
        report["notes"].to_string().contains("unclean.leader.election.enable=true"),
        "{:#}",
        report["notes"]
    );
    secrets_are_kept(store, &broker);
}

#[test]
#[ignore = "takes minutes: cargo xtask secured"]
fn every_workload_does_its_work_under_prefixed_acls() {
    let _turn = alone();
    let (store, broker) = (tempfile::tempdir().unwrap(), Broker::start());
    let (store, alice) =
        (store.path(), format!("--command-config {} --topic-prefix team.a", alices_file(&broker)));
    allow(&broker, store, &alice);
    for workload in perjury_run::Workload::embedded().map(perjury_run::Workload::as_str) {
        let (report, said) =
            completed(store, &format!("{alice} -w {workload} -c 6 --time-limit 15s"));
        assert_eq!(
            report["reasons"],
            serde_json::json!(["no-fault-witnessed"]),
            "{workload}: {said}\n{:#}",
            report["reason_details"]
        );
        let history = std::fs::read_to_string(latest(store).join("history.jsonl")).unwrap();
        // Raw requests: the coordinator refuses a former member, and leaders name their epochs.
        let raw = [("group", "(Kafka error 25)"), ("list-offsets", "leader_epoch")];
        assert!(
            raw.iter().all(|(of, words)| *of != workload || history.contains(words)),
            "{workload}"
        );
    }
    let denial = "--add --deny-principal User:alice --resource-pattern-type prefixed --topic team.a --operation DescribeConfigs";
    tool("AclCommand", &format!("--bootstrap-server {} {denial}", broker.address("INNER")));
    let (report, said) = completed(store, &format!("{alice} -c 2 --time-limit 3s"));
    assert!(said.contains("does not report the settings"), "{said}");
    assert_eq!(report["contract"]["config"]["min_insync_replicas"], Value::Null);
    secrets_are_kept(store, &broker);
}

/// A token endpoint on loopback that knows one client, for as long as the runtime lives.
fn token_endpoint(runtime: &tokio::runtime::Runtime) -> String {
    use axum::http::{HeaderMap, StatusCode};
    let issue = |headers: HeaderMap, form: String| async move {
        // The Basic login of `service` with bob's password.
        let is_known = headers["authorization"] == "Basic c2VydmljZTp3b3JkLW9mLWJvYi01MQ==";
        if is_known && form == "grant_type=client_credentials&scope=kafka" {
            (StatusCode::OK, format!(r#"{{"access_token":"{TOKEN}","expires_in":3}}"#))
        } else {
            (StatusCode::UNAUTHORIZED, r#"{"error":"invalid_client"}"#.to_owned())
        }
    };
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("http://{}/token", listener.local_addr().unwrap());
    runtime.spawn(
        axum::serve(listener, axum::Router::new().route("/token", axum::routing::post(issue)))
            .into_future(),
    );
    url
}

/// Every listener with properties that reach it, in Java's names and in librdkafka's.
fn ways(broker: &Broker, endpoint: &str) -> Vec<(&'static str, String)> {
    let dir = broker.dir.path();
    key_store(dir, "client");
    let copy =
        format!("-importkeystore -srckeystore client.p12 -srcstorepass {STORES} -srcalias client");
    keytool(dir, "client.jks", &format!("{copy} -destkeypass {BOBS}"));
    keytool(dir, "trust.p12", "-importcert -noprompt -alias ca -file authority.pem");
    keytool(
        dir,
        "old.p12",
        "-J-Dkeystore.pkcs12.legacy -importcert -noprompt -alias ca -file authority.pem",
    );
    let [pem, word, token] =
        [broker.path("authority.pem"), saved(broker, "word", BOBS), saved(broker, "token", TOKEN)];
    let store = |what: &str, name: &str| {
        format!("ssl.{what}.location={}\nssl.{what}.password={STORES}\n", broker.path(name))
    };
    let tls = |more: String| format!("security.protocol=SSL\n{more}");
    let open = |mechanism: &str, more: String| {
        ("OPEN", format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n{more}"))
    };
    let inline = std::fs::read_to_string(&pem).unwrap().replace('\r', "").replace('\n', " \\\n");
    let client = format!(
        "OAuthBearerLoginModule required clientId=service clientSecret=\"{BOBS}\" scope=kafka extension_logicalCluster=lkc-1;"
    );
    vec![
        open("PLAIN", format!("sasl.username=bob\n-X sasl.password=file:{word}")),
        open(
            "PLAIN",
            format!(
                "sasl.jaas.config={LOGIN}.plain.PlainLoginModule required username=bob password={BOBS};"
            ),
        ),
        open(
            "OAUTHBEARER",
            format!(
                "sasl.oauthbearer.token.endpoint.url={endpoint}\nsasl.jaas.config={LOGIN}.oauthbearer.{client}"
            ),
        ),
        open("OAUTHBEARER", format!("sasl.oauthbearer.token.command=cat {token}")),
        ("TLS", tls(format!("ssl.ca.location={pem}\ncompression.type=gzip"))),
        (
            "TLS",
            tls(format!(
                "ssl.truststore.type=PEM\nssl.truststore.location={pem}\ncompression.type=lz4"
            )),
        ),
        ("TLS", tls(format!("compression.type=snappy\nssl.truststore.certificates={inline}\n"))),
        ("TLS", tls(store("truststore", "old.p12"))),
        ("MUTUAL", tls(store("truststore", "trust.p12") + &store("keystore", "client.p12"))),
        (
            "MUTUAL",
            tls(format!(
                "{}ssl.key.password={BOBS}\nssl.truststore.location={}",
                store("keystore", "client.jks"),
                broker.path("trust.jks")
            )),
        ),
    ]
}

/// The listener, properties with a mistake, and what the error must say.
fn mistakes(broker: &Broker, endpoint: &str) -> Vec<(&'static str, String, &'static str)> {
    let tls = format!("security.protocol=ssl\nssl.ca.location={}\n", broker.path("authority.pem"));
    let sasl = |mechanism: &str, user: &str| {
        format!(
            "security.protocol=sasl_ssl\nsasl.mechanisms={mechanism}\nsasl.username={user}\n-X sasl.password=env:WRONG"
        )
    };
    let oauth = "security.protocol=sasl_plaintext\nsasl.mechanisms=OAUTHBEARER\nsasl.oauthbearer.";
    let jks = format!(
        "ssl.truststore.location={}\nssl.truststore.password=wrong",
        broker.path("trust.jks")
    );
    vec![
        (
            "OPEN",
            sasl("PLAIN", "bob").replace("_ssl", "_plaintext"),
            "Authentication failed for user bob",
        ),
        ("OPEN", String::new(), "security.protocol"),
        ("OPEN", tls.clone(), "security.protocol"),
        ("OPEN", format!("{oauth}token.command=echo nonsense"), "invalid_token"),
        (
            "OPEN",
            format!(
                "{oauth}token.endpoint.url={endpoint}\nsasl.oauthbearer.client.id=a\nsasl.oauthbearer.client.secret=b"
            ),
            "invalid_client",
        ),
        ("TLS", String::new(), "security.protocol"),
        ("TLS", "security.protocol=ssl".into(), "ssl.truststore.location"),
        ("TLS", format!("{tls}{jks}"), "password is wrong"),
        ("MUTUAL", tls.clone(), "ssl.keystore.location"),
        ("LOGIN", tls.clone(), "SASL_SSL"),
        (
            "LOGIN",
            tls.clone() + &sasl("SCRAM-SHA-256", "alice"),
            "Authentication failed for user alice",
        ),
        ("LOGIN", tls + &sasl("PLAIN", "alice"), "it has SCRAM-SHA"),
    ]
}

#[test]
#[ignore = "takes minutes: cargo xtask secured"]
fn every_listener_is_reached_in_both_dialects_and_every_mistake_is_named() {
    let _turn = alone();
    let (store, broker) = (tempfile::tempdir().unwrap(), Broker::start());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let (store, endpoint) = (store.path(), token_endpoint(&runtime));
    let options = |listener: &str, text: &str| {
        let (lines, more) = text.split_at(text.find("-X ").unwrap_or(text.len()));
        format!(
            "-b {} --command-config {} {more}",
            broker.address(listener),
            saved(&broker, "client.properties", lines)
        )
    };
    for (listener, text) in ways(&broker, &endpoint) {
        let workload = if text.contains(&endpoint) { "exactly-once" } else { "queue" };
        completed(
            store,
            &format!("{} -w {workload} -c 3 --time-limit 4s", options(listener, &text)),
        );
    }
    secrets_are_kept(store, &broker);
    for (listener, text, named) in mistakes(&broker, &endpoint) {
        let output = told(store, &format!("doctor {}", options(listener, &text)));
        let said = stderr(&output);
        assert_eq!(output.status.code(), Some(254), "{listener} {text}: {said}{}", stdout(&output));
        assert!(said.contains(named), "{listener} {text}: {named} is not in: {said}");
    }
}

/// Whether one of the secrets is in these bytes.
fn tells(bytes: &[u8]) -> bool {
    let has = |word: &str| bytes.windows(word.len()).any(|window| window == word.as_bytes());
    [STORES, ALICES, BOBS, TOKEN].into_iter().any(has)
}

fn files_below(dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    entries
        .filter(|path| !path.is_symlink())
        .flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] })
        .collect()
}

/// No file of the store, and none in the bundle of its newest run, contains a secret.
fn secrets_are_kept(store: &Path, broker: &Broker) {
    let files = files_below(store);
    assert!(files.iter().any(|file| file.ends_with("plan.json")));
    for file in files {
        assert!(!tells(&std::fs::read(&file).unwrap()), "{}", file.display());
    }
    let bundle = broker.path("evidence.zip");
    let made = perjury(&["evidence", latest(store).to_str().unwrap(), "-o", &bundle]);
    assert!(made.status.success(), "{}", stderr(&made));
    let mut bundle = zip::ZipArchive::new(File::open(bundle).unwrap()).unwrap();
    assert!(!bundle.is_empty());
    for n in 0..bundle.len() {
        let mut entry = bundle.by_index(n).unwrap();
        let mut bytes = Vec::new();
        entry.read_to_end(&mut bytes).unwrap();
        assert!(!tells(&bytes), "{} of the bundle", entry.name().unwrap());
    }
}
