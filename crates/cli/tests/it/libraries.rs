//! The libraries that Perjury installs, and whose fault a finding is. KafkaJS is the one of the suite.

use crate::support::{alone, kept_until, latest, perjury, run, stdout, turn};
use perjury_checker::Report;
use perjury_report::party::Party;
use perjury_worker::driver::Package;
use serde_json::Value;
use std::collections::BTreeMap;

const LIGHT: &str = "--nodes 1 --partitions 1 --concurrency 4 --rate 80 --time-limit 4s --seed 1";
const LOST_ANSWERS: [&str; 2] = ["--schedule", "drop-response all at 1s for 1s with frames=3"];
const CALM: [&str; 2] = ["--nemesis", "none"];

/// Who is at fault for each violation of a run.
fn parties(options: &str, more: &[&str]) -> BTreeMap<String, Option<Party>> {
    let store = tempfile::tempdir().unwrap();
    let ran =
        run(store.path(), &Vec::from_iter(options.split_whitespace().chain(more.iter().copied())));
    let report: Report = serde_json::from_value(ran.report).unwrap();
    let all = report
        .findings
        .iter()
        .filter_map(|one| Some((one.signature.clone(), one.at_fault.as_ref()?.party)));
    all.collect()
}

fn only(cause: &str, party: Option<Party>) -> BTreeMap<String, Option<Party>> {
    [(cause.to_owned(), party)].into()
}

/// The driver of a library between two scripts of sed, which change its requests and its answers.
fn planted(library: &str, requests: &str, answers: &str) -> String {
    let package = Package::named(library, None).unwrap().unwrap();
    let driver =
        tokio::runtime::Runtime::new().unwrap().block_on(package.install(&|_| ())).unwrap();
    let arguments = String::from_iter(driver.args.iter().map(|one| format!(" '{one}'")));
    format!(
        "sed -uE '{requests}' | '{}'{arguments} | sed -uE '{answers}'",
        driver.program.display()
    )
}

fn follows_the_protocol(library: &str) {
    let tried = stdout(&perjury(&["doctor", "--nodes", "1", "--client", library]));
    assert!(
        tried.contains("follows the protocol for sends, polls") && tried.contains("groups"),
        "{tried}"
    );
}

#[test]
fn the_wire_says_whose_duplicates_they_are() {
    let _turn = turn();
    follows_the_protocol("kafkajs");
    let careless =
        planted("kafkajs", r#"s/"enable.idempotence":"true"/"enable.idempotence":"false"/"#, "");
    let of_driver = parties(LIGHT, &[&LOST_ANSWERS[..], &["--client-command", &careless]].concat());
    assert_eq!(of_driver, only("client-not-idempotent", Some(Party::Client)));

    let of_broker = format!("{LIGHT} --bug duplicate-on-retry");
    assert_eq!(
        parties(&format!("{of_broker} --client kafkajs"), &LOST_ANSWERS),
        only("retry-appended-again", Some(Party::Broker))
    );
    assert_eq!(
        parties(&format!("{of_broker} -X client.id=mine"), &LOST_ANSWERS),
        only("retry-appended-again", None)
    );
}

#[test]
fn a_member_of_librdkafka_that_gives_up_on_its_offsets_is_replaced() {
    let refusals =
        "error-response all at 2s for 3s with api=OffsetFetch,error=NOT_COORDINATOR,frames=0";
    let options = [
        "-w",
        "group",
        "--nodes",
        "1",
        "--concurrency",
        "6",
        "--rate",
        "100",
        "--schedule",
        refusals,
    ];
    kept_until(1, 9, &options, |store, _| {
        let history = std::fs::read_to_string(latest(store).join("history.jsonl")).unwrap();
        let mut rows = history.lines().map(|row| row.parse::<Value>().unwrap());
        let gave_up =
            rows.any(|row| row["f"] == "poll" && row["error"]["code"] == "NotCoordinator");
        gave_up.then_some(()).ok_or("no member was assigned partitions during the fault".into())
    });
}

#[test]
fn recordings_of_libraries_name_the_client() {
    for (name, library, signature) in [
        ("kafkajs-txn", "KafkaJS 2.2.4", "client-returned-aborted"),
        ("aiokafka-group", "aiokafka 0.15.0", "client-ignored-error"),
        ("kafka-go-compacted", "kafka-go 0.4.51", "client-crash"),
    ] {
        let file = format!("{}/tests/libraries/{name}.jsonl.gz", env!("CARGO_MANIFEST_DIR"));
        let checked = |more: &[&str]| stdout(&perjury(&[&["check", &file], more].concat()));
        let report: Report = serde_json::from_str(&checked(&["-o", "json"])).unwrap();
        assert!(
            report.headline.contains(library)
                && report.findings.iter().any(|one| one.signature == signature),
            "{}",
            report.headline
        );
        for who in report.findings.iter().map(|one| one.at_fault.as_ref().unwrap()) {
            assert_eq!((who.party, &*who.library), (Some(Party::Client), library));
        }
        assert!(
            checked(&[]).contains(&format!("At fault   the client, {library}")),
            "{}",
            checked(&[])
        );
        assert_eq!(
            checked(&["--explain"]).contains("markRead: negative count"),
            signature == "client-crash"
        );
    }
}

#[test]
fn the_ticket_names_the_library_and_its_promise() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/libraries/kafkajs-txn.jsonl.gz");
    let ticket = stdout(&perjury(&["check", file, "-o", "markdown"]));
    assert!(ticket.starts_with("## KafkaJS 2.2.4 "), "{ticket}");
    assert!(ticket.contains("**Expected:** A read\\_committed consumer"), "{ticket}");
}

#[test]
fn redacted_evidence_still_names_the_client() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/libraries/kafkajs-txn.jsonl.gz");
    let folder = tempfile::tempdir().unwrap();
    let [plain, redacted] = ["hosts", "values,keys"].map(|what| {
        let path = folder.path().join(format!("{what}.zip"));
        perjury(&["evidence", file, "--redact", what, "--out", path.to_str().unwrap()]);
        let mut bundle = zip::ZipArchive::new(std::fs::File::open(path).unwrap()).unwrap();
        let report: Report =
            serde_json::from_reader(bundle.by_name("report.json").unwrap()).unwrap();
        Vec::from_iter(report.findings.into_iter().map(|one| one.signature))
    });
    assert_eq!(redacted, plain);
}

#[test]
#[ignore = "needs Go and Python: cargo xtask slow"]
fn every_driver_follows_the_protocol() {
    let _turn = alone();
    Package::names().for_each(follows_the_protocol);
}

#[test]
#[ignore = "needs Python: cargo xtask slow"]
fn only_the_release_that_waits_for_a_dead_coordinator_misses_the_failover() {
    let _turn = alone();
    let found = |version: &str| {
        let options = "--client aiokafka -w txn --rate 20 -c 4 --time-limit 20s --seed 1";
        let schedule = "kill coordinator at 2s for 15s";
        parties(options, &["--client-version", version, "--schedule", schedule])
    };
    assert_eq!(found("0.12.0")["missed-failover"], Some(Party::Client));
    assert!(!found("0.13.0").contains_key("missed-failover"));
}

#[test]
#[ignore = "needs Go: cargo xtask slow"]
fn no_bug_of_a_driver_is_put_down_to_the_broker() {
    let _turn = alone();
    let mut wrong = Vec::new();
    for (workload, requests, answers, cause) in [
        ("txn", "s/read_committed/read_uncommitted/", "", "client-fetched-uncommitted"),
        ("txn", "s/abort-transaction/commit-transaction/", "", "client-mishandled-transaction"),
        (
            "txn",
            r#"/"id":[0-9]*7,/s/commit-transaction/abort-transaction/"#,
            "",
            "client-mishandled-transaction",
        ),
        ("queue", "", r#"s/,\{"key":"k3"[^}]*\}//"#, "client-skipped-records"),
        ("queue", "", r#"s/,\{"key":"k3"[^}]*\}/&&/"#, "client-went-back"),
        ("queue", "", r#"s/"key":"k3"/"key":"k4"/"#, "client-changed-records"),
        ("queue", "", r#"s/"results":\[([0-9]*)7/"results":[\18/"#, "client-misreported-send"),
        (
            "queue",
            r#"s/"records":\[(\{[^}]*\}),(\{[^}]*\})/"records":[\2,\1/"#,
            r#"s/"results":\[([0-9]+),([0-9]+)/"results":[\2,\1/"#,
            "client-reordered-sends",
        ),
        ("group", r#"/"op":"commit"/s/"0":([0-9]+)[0-9]/"0":\1/"#, "", "client-misreported-commit"),
        (
            "group",
            "",
            r#"s/"offsets":\{"0":([0-9]+)[0-9]/"offsets":{"0":\1/"#,
            "client-misreported-offset",
        ),
    ] {
        let driver = planted("franz-go", requests, answers);
        let found = parties(
            &LIGHT.replace("4s", "8s"),
            &[&CALM[..], &["-w", workload, "--client-command", &driver]].concat(),
        );
        if !found.contains_key(cause)
            || found.values().flatten().any(|party| *party != Party::Client)
        {
            wrong.push((cause, found));
        }
    }
    assert_eq!(wrong, []);
}

/// With `PERJURY_AUDITS=STORE` it makes only the audits that this store lacks, and renews the manual's table from them.
#[test]
#[ignore = "takes half an hour: cargo xtask slow"]
fn audits_find_the_bugs_of_libraries() {
    let (_turn, scratch, kept) =
        (alone(), tempfile::tempdir().unwrap(), std::env::var("PERJURY_AUDITS").ok());
    let store = kept.as_deref().unwrap_or(scratch.path().to_str().unwrap());
    let audit = |name: &str, options: &[&str]| -> Value {
        let card = |more: &[&str]| {
            let printed = crate::support::binary()
                .args(["audit", "--store", store, "-o", "json"])
                .args(more)
                .output();
            stdout(&printed.unwrap()).parse()
        };
        card(&["--show", name])
            .or_else(|_| {
                card(&[&["--name", name, "--seed", "11", "--time-limit", "3m"], options].concat())
            })
            .unwrap()
    };
    let names = ["librdkafka", "java"].into_iter().chain(Package::names());
    let cards = Vec::from_iter(names.map(|name| (name, audit(name, &["--client", name]))));
    let old = ("old", audit("old", &["--client", "kafkajs", "--client-version", "1.15.0"]));
    let findings = |wanted: &str| {
        cards.iter().chain([&old]).find(|(name, _)| *name == wanted).unwrap().1["findings"]
            .as_array()
            .unwrap()
    };
    for (name, cause) in [
        ("kafkajs", "client-returned-aborted"),
        ("aiokafka", "client-ignored-error"),
        ("kafka-go", "client-returned-aborted"),
        ("old", "client-reused-sequence"),
    ] {
        assert!(
            findings(name).iter().any(|one| one["signature"] == cause && one["party"] == "client"),
            "{name}"
        );
    }
    for (name, card) in &cards {
        let is_kept = |row: &Value| row["standing"] == "kept";
        assert!(card["rows"].as_array().unwrap().iter().any(is_kept), "{name} was not tested");
        assert!(
            findings(name).iter().all(|one| one["party"].is_null() || one["party"] == "client"),
            "{name}"
        );
    }
    if kept.is_some() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../web/manual/library-audits.md");
        let lead = "Each column is one audit on the embedded cluster, and names the first cause that broke each promise. Only the causes in \
                    [Findings](findings.md) are confirmed on Apache Kafka without Perjury; for the others, the driver is not ruled out. That \
                    page also has bugs of librdkafka and aiokafka that *kept* does not rule out.";
        let origin = "This page is generated from audits: `PERJURY_AUDITS=STORE cargo xtask slow` renews it.";
        let page = format!(
            "# Audits of client libraries\n\n{lead}\n\n{}\n\n---\n\n{origin}\n",
            table(&cards)
        );
        std::fs::write(path, page).unwrap();
    }
}

fn table(cards: &[(&str, Value)]) -> String {
    let line = |head: &str, cell: &dyn Fn(&str, &Value) -> String| {
        format!(
            "| {head} | {} |",
            Vec::from_iter(cards.iter().map(|(name, card)| cell(name, card))).join(" | ")
        )
    };
    let mut lines = vec![
        line("promise", &|_, card| card["client"].as_str().unwrap().into()),
        line("---", &|_, _| "---".into()),
    ];
    let names =
        cards[0].1["rows"].as_array().unwrap().iter().map(|row| row["name"].as_str().unwrap());
    for name in
        names.filter(|name| !["recovery time", "share groups", "stable brokers"].contains(name))
    {
        lines.push(line(name, &|_, card| {
            let row =
                card["rows"].as_array().unwrap().iter().find(|row| row["name"] == name).unwrap();
            let standing = row["standing"].as_str().unwrap().replace('-', " ");
            row["breach"]["signature"]
                .as_str()
                .map_or(standing, |cause| format!("**broken**: `{cause}`"))
        }));
    }
    lines.push(line("`perjury audit`", &|name, card| {
        format!("`--client {name} --seed {} --time-limit 3m`", card["seed"])
    }));
    lines.join("\n")
}
