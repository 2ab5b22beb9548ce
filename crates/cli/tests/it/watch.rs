//! `perjury watch` on brokers that the test operates. The guide's test has the healthy restart.

use crate::manual::reader::{Brokers, Reader};
use crate::support::{ended, perjury, stderr, stdout, turn};
use serde_json::Value;
use std::process::Output;

/// `soon` waits until a command succeeds, and `canary` starts one that logs to `log`.
const SHELL: &str = r#"
soon() { for _ in $(seq 900); do eval "$1" && return; sleep 0.1; done; echo "never: $1" >&2; cat log >&2; exit 9; }
canary() { : >log; perjury watch -b $BOOTSTRAP --store $BROKERS/store --metrics 0 -o json "$@" 2>>log & pid=$!; soon 'grep -q ^run log'; }
metrics() { curl -s "$(sed -n 's/^metrics //p' log)"; }
sum() { metrics | awk "/^perjury_watch_$1/ { n += \$2 } END { print n + 0 }"; }
trap 'kill -KILL $pid 2>/dev/null' EXIT
"#;

fn operate(script: &str) -> (Output, Value, Brokers) {
    let (_turn, reader) = (turn(), Reader::new());
    let (brokers, mut shell) = (reader.brokers(), reader.shell(&format!("{SHELL}{script}")));
    let output =
        ended(shell.env("BOOTSTRAP", &brokers.addresses).env("BROKERS", brokers.dir.path()));
    let report =
        serde_json::from_str(&stdout(&output)).unwrap_or_else(|_| panic!("{}", stderr(&output)));
    (output, report, brokers)
}

#[test]
fn a_failed_command_is_no_success_although_every_record_is_there() {
    let (output, report, brokers) = operate(
        "perjury watch -b $BOOTSTRAP --store $BROKERS/store -o json -- sh -c 'echo to $KAFKA_BOOTSTRAP_SERVERS; exit 3'",
    );
    assert_eq!(
        (output.status.code(), report["verdict"].as_str()),
        (Some(2), Some("valid")),
        "{}",
        report["headline"]
    );
    assert_eq!(report["notes"][0], "The command failed (exit status: 3).");
    assert!(stderr(&output).contains("to 127.0.0.1:"));
    let store = brokers.dir.path().join("store");
    let prune =
        || stdout(&perjury(&["prune", "--keep-newest=0", "--store", store.to_str().unwrap()]));
    assert_eq!(prune(), "", "a failed watch is kept");
    let path = store.join("latest/report.json");
    let passed = std::fs::read_to_string(&path).unwrap().replace("The command failed", "It passed");
    std::fs::write(path, passed).unwrap();
    assert!(prune().contains("is gone"));
}

#[test]
fn a_canary_deletes_old_runs_but_counts_them_and_keeps_one_with_a_ticket() {
    let (output, _, brokers) = operate(
        r#"
        canary --run-length 1s; cd $BROKERS/store; first=$(readlink latest)
        echo https://bugs.example/1 > $first/tickets.txt
        soon 'grep -qs id .campaigns/gone/watch.jsonl'; kill -TERM $pid; wait $pid
        test -s $first/history.jsonl && echo "the first is kept" >&2
        "#,
    );
    assert!(stderr(&output).contains("the first is kept"), "{}", stderr(&output));
    assert!(brokers.dir.path().join("store/.campaigns/gone/watch.jsonl").is_file());
}

#[test]
fn a_command_that_does_nothing_to_the_cluster_is_no_success() {
    let (output, report, _) = operate("perjury watch -b $BOOTSTRAP -o json -- true");
    let said = stderr(&output);
    assert_eq!(
        (output.status.code(), report["verdict"].as_str()),
        (Some(2), Some("valid")),
        "{said}"
    );
    assert!(said.contains("--tolerate no-incident") && !said.contains("(unwatched)"), "{said}");
}

#[test]
fn a_canary_survives_its_own_kill_and_counts_a_loss_while_it_runs() {
    let (output, report, brokers) = operate(
        r#"
        exec 3>&1 >/dev/null
        canary; soon '[ $(sum records_acknowledged) -ge 12 ]'; kill -KILL $pid; wait $pid
        canary --run-length 2s; soon 'grep -q "^ended   VALID" log'
        echo "before: $(sum records_lost)" >&2; kill -TERM $pid; wait $pid
        for n in 1 2 3; do docker kill kafka-$n; done; sleep 1
        find $BROKERS/kafka-? -name 'perjury-watch-1*' -prune -exec rm -r {} +
        for n in 1 2 3; do docker start kafka-$n 3>&-; done
        soon 'perjury doctor -b $BOOTSTRAP --no-start' >&2
        exec >&3
        canary --run-length 3s; soon 'grep -q "^ended   INVALID" log'
        echo "after: $(sum records_lost)" >&2; metrics >$BROKERS/metrics; kill -TERM $pid; wait $pid
        "#,
    );
    let (said, lost) = (stderr(&output), report["ledger"]["lost"].as_u64().unwrap());
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(
        lost >= 3 && said.contains("before: 0\n") && said.contains(&format!("after: {lost}\n")),
        "{lost}: {said}"
    );
    for page in report["ledger"]["partitions"].as_array().unwrap() {
        assert_eq!(page["lost"] == lost, page["key"] == "perjury-watch-1", "{page}");
    }
    let served = std::fs::read_to_string(brokers.dir.path().join("metrics")).unwrap();
    for file in ["alerts.yaml", "dashboard.json"] {
        let text = std::fs::read_to_string(format!(
            "{}/../../web/manual/watch-{file}",
            env!("CARGO_MANIFEST_DIR")
        ))
        .unwrap();
        for name in text
            .split(|c: char| !c.is_alphabetic() && c != '_')
            .filter(|word| word.starts_with("perjury_watch_"))
        {
            assert!(served.contains(&format!("\n{name}{{")), "{file} uses {name}");
        }
    }
}

#[test]
fn a_broker_that_stays_away_fails_the_watch_unless_that_is_tolerated() {
    let (output, report, _) = operate(
        r#"
        watch() { perjury watch -b $BOOTSTRAP --recovery-time-limit 20s -o json "$@"; }
        beside() { watch "$2" "$3" -- sh -c "until [ -e killed ]; do touch $1; sleep 0.1; done" >/dev/null; echo "$1: $?" >&2; }
        beside tolerated --tolerate under-replication & pid=$!
        beside stricter --fail-on loss & pid="$pid $!"
        beside strictest --fail-on exceptions & pid="$pid $!"
        soon '[ -e tolerated -a -e stricter -a -e strictest ]'
        watch -- sh -c 'docker kill kafka-3; touch killed'; code=$?
        touch killed
        wait $pid; exit $code
        "#,
    );
    let (said, headline) = (stderr(&output), report["headline"].as_str().unwrap());
    assert_eq!(output.status.code(), Some(1), "{headline}\n{said}");
    for line in ["tolerated: 0\n", "stricter: 1\n", "strictest: 1\n"] {
        assert!(said.contains(line), "{line}{said}");
    }
    assert!(headline.contains("under-replicated · 1 broker outage"), "{headline}");
}

#[test]
fn the_recordings_of_accidents_have_true_headlines() {
    for (name, harm) in [
        (
            "wiped",
            "INVALID · the topic perjury-queue-1a2d94c5b60 has vanished · 53 acknowledged records lost · 3 broker restarts",
        ),
        ("recreated", "was deleted and created again · 78 acknowledged records lost"),
        (
            "offsets-lost",
            "INVALID · 3 committed offsets lost, with one replica of __consumer_offsets · 1 broker restart",
        ),
        (
            "writes-stopped",
            "INVALID · 4 partitions take no writes · 1 transactional id cannot commit · 16 partitions are under-",
        ),
        (
            "retention",
            "not safe to go on · 153 acknowledged records lost, which retention.ms=168 allows",
        ),
        (
            "down",
            "UNKNOWN · 3 broker outages observed · 58 of 58 acknowledged records could not be read back",
        ),
    ] {
        let path = format!("{}/tests/accidents/{name}.jsonl.gz", env!("CARGO_MANIFEST_DIR"));
        let report: Value =
            serde_json::from_str(&stdout(&perjury(&["check", "-o", "json", &path]))).unwrap();
        assert!(
            report["headline"].as_str().unwrap().contains(harm),
            "{name}: {}",
            report["headline"]
        );
    }
}

#[test]
fn a_watch_needs_a_cluster_and_takes_no_faults() {
    for (line, words) in [
        ("watch", "name a running cluster"),
        ("watch -- true", "name the cluster"),
        ("watch -b 127.0.0.1:1 --nemesis kill", "injects nothing"),
        ("watch -b 127.0.0.1:1 --acks 0", "acknowledgements"),
        ("watch -b 127.0.0.1:1 --resume nowhere", "--resume: "),
    ] {
        let output = perjury(&Vec::from_iter(line.split(' ')));
        assert!(
            output.status.code() == Some(254) && stderr(&output).contains(words),
            "{line}: {}",
            stderr(&output)
        );
    }
}
