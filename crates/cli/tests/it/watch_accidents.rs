//! `perjury watch` on three brokers of Apache Kafka, through accidents that operators have reported and through healthy operations.
//! kcat recounts the records.

use crate::manual::reader::{Brokers, Reader};
use crate::support::{alone, ended_within, left_out, stderr, stdout};
use perjury_cluster::drivers::kafka;
use serde_json::Value;
use std::net::{TcpListener, TcpStream};
use std::process::Output;
use std::time::Duration;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/accidents");
const PATIENCE: Duration = Duration::from_secs(900);

struct Cluster {
    reader: Reader,
    brokers: Brokers,
    /// The variables of `cluster.sh`.
    variables: Vec<(&'static str, String)>,
}

/// A watch that has ended.
struct Watched {
    output: Output,
    report: Value,
}

impl Cluster {
    fn with(settings: &str) -> Cluster {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let libs =
            runtime.block_on(kafka::install(kafka::DEFAULT_VERSION, &kafka::cache_dir(), &|_| {}));
        // Below those that the kernel hands out, so that no client takes the port of a broker that is down.
        let is_free =
            |base: &u16| (1..10).all(|n| TcpListener::bind(("127.0.0.1", base + n)).is_ok());
        let first = 20_000 + u16::try_from(std::process::id() % 500).unwrap() * 10;
        let base = (first..30_000).step_by(10).find(is_free).unwrap();
        let brokers = Brokers {
            dir: tempfile::tempdir().unwrap(),
            addresses: format!("127.0.0.1:{}", base + 1),
        };
        let variables = vec![
            ("DIR", brokers.dir.path().display().to_string()),
            ("LIBS", libs.unwrap().display().to_string()),
            ("BASE", base.to_string()),
            ("SETTINGS", settings.to_owned()),
            ("SCRIPTS", SCRIPTS.to_owned()),
        ];
        let cluster = Cluster { reader: Reader::new(), brokers, variables };
        let formed = cluster.shell("form");
        assert!(formed.status.success(), "{}", stderr(&formed));
        cluster
    }

    fn shell(&self, line: &str) -> Output {
        let mut shell = self.reader.shell(&format!(". \"$SCRIPTS/cluster.sh\"; {line}"));
        ended_within(shell.envs(self.variables.clone()), PATIENCE)
    }

    fn ends(&self, line: &str) -> Watched {
        let output = self.shell(line);
        let report: Value = serde_json::from_str(&stdout(&output))
            .unwrap_or_else(|_| panic!("{}", stderr(&output)));
        eprintln!("{}\n{}", stderr(&output), report["headline"]);
        Watched { output, report }
    }

    fn watch(&self, options: &str, operation: &str) -> Watched {
        self.ends(&format!("perjury watch -b $BOOTSTRAP -o json {options} -- bash \"$SCRIPTS/operate.sh\" {operation}"))
    }

    /// How many of the acknowledged records kcat does not read. It takes nothing from the report but the path of the history.
    fn missing(&self, watched: &Watched) -> u64 {
        let script =
            format!("python3 \"$SCRIPTS/recount.py\" $BOOTSTRAP {}", watched.report["path"]);
        let output = self.shell(&script);
        stdout(&output).trim().parse().unwrap_or_else(|_| panic!("{}", stderr(&output)))
    }

    /// An address that leads to the broker whose port is in the file `service`, as a Kubernetes service does.
    fn service(&self) -> String {
        let (listener, file) =
            (TcpListener::bind("127.0.0.1:0").unwrap(), self.brokers.dir.path().join("service"));
        std::fs::write(&file, self.brokers.addresses.rsplit(':').next().unwrap()).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        std::thread::spawn(move || {
            for client in listener.incoming().flatten().take(10_000) {
                let port = std::fs::read_to_string(&file).unwrap_or_default();
                let Ok(broker) = TcpStream::connect(format!("127.0.0.1:{}", port.trim())) else {
                    continue;
                };
                for (mut from, mut to) in
                    [(client.try_clone().unwrap(), broker.try_clone().unwrap()), (broker, client)]
                {
                    std::thread::spawn(move || {
                        (std::io::copy(&mut from, &mut to), to.shutdown(std::net::Shutdown::Both))
                    });
                }
            }
        });
        address
    }
}

impl Watched {
    #[track_caller]
    fn has(&self, code: i32, parts: &[&str]) -> &Self {
        let headline = self.report["headline"].as_str().unwrap();
        assert_eq!(self.output.status.code(), Some(code), "{headline}");
        assert!(parts.iter().all(|part| headline.contains(part)), "{headline}");
        self
    }

    #[track_caller]
    fn warned(&self, words: &str) {
        let said = stderr(&self.output);
        assert!(
            said.lines().any(|line| line.starts_with("warning") && line.contains(words)),
            "{said}"
        );
    }

    #[track_caller]
    fn counted_as_kcat(&self, cluster: &Cluster) {
        let (ledger, missing) = (&self.report["ledger"], cluster.missing(self));
        assert!(
            missing > 0 && ledger["lost"] == missing && ledger["undetermined"] == 0,
            "{missing}: {ledger}"
        );
    }
}

#[test]
#[ignore = "starts Apache Kafka: needs a JDK, mvn and kcat"]
fn healthy_operations_pass() {
    let (_turn, cluster) = (alone(), Cluster::with(""));
    let rolled = cluster.watch("", "roll");
    rolled.has(0, &["VALID · 3 broker restarts ", "none of"]);
    assert!(
        !stderr(&rolled.output).contains("not watched")
            && !stderr(&rolled.output).contains("does not answer\n")
    );
    assert!(rolled.report["counts"]["txns"]["ok"].as_u64() > Some(3));
    let service = cluster.service();
    let moved = cluster
        .ends(&format!("perjury watch -b {service} -o json -- bash \"$SCRIPTS/operate.sh\" move"));
    moved.has(0, &["VALID · 3 broker restarts ", "none of"]);
    let reassigned = cluster.ends(&format!(
        "ADDRESSES={service} perjury watch -b {service} -o json -- bash \"$SCRIPTS/operate.sh\" reassign"
    ));
    reassigned.has(0, &["VALID · 1 election observed", "none of"]);
}

#[test]
#[ignore = "starts Apache Kafka: needs a JDK, mvn and kcat"]
fn a_topic_that_is_gone_has_lost_its_records() {
    let (_turn, cluster) = (alone(), Cluster::with(""));
    cluster
        .watch("", "wipe")
        .has(1, &["INVALID", "has vanished", "records lost"])
        .counted_as_kcat(&cluster);
    cluster
        .watch("", "recreate")
        .has(1, &["INVALID", "created again", "records lost"])
        .counted_as_kcat(&cluster);
}

#[test]
#[ignore = "starts Apache Kafka: needs a JDK, mvn and kcat"]
fn an_unclean_election_fails_whatever_allows_it() {
    let (_turn, cluster) = (alone(), Cluster::with(""));
    cluster
        .watch("", "elect-uncleanly")
        .has(1, &["INVALID", "records lost"])
        .counted_as_kcat(&cluster);
    assert!(cluster.shell("admin set unclean.leader.election.enable true").status.success());
    let allowed = cluster.watch("", "elect-uncleanly");
    allowed
        .has(1, &["records lost, which unclean.leader.election.enable=true allows"])
        .counted_as_kcat(&cluster);
}

#[test]
#[ignore = "starts Apache Kafka: needs a JDK, mvn and kcat"]
fn offsets_with_one_replica_are_lost_with_its_disk() {
    let (_turn, cluster) = (alone(), Cluster::with("offsets.topic.replication.factor=1"));
    let watched = cluster.watch("", "wipe-one");
    watched
        .has(1, &["3 committed offsets lost, with one replica", "none of"])
        .warned("offsets.topic.replication.factor");
}

#[test]
#[ignore = "starts Apache Kafka: needs a JDK, mvn and kcat"]
fn a_cluster_that_does_not_recover_fails_and_one_that_is_down_is_read_later() {
    let (_turn, cluster) = (alone(), Cluster::with(""));
    let down = cluster.watch("--recovery-time-limit 5s", "kill-all");
    down.has(2, &["UNKNOWN", "could not be read back"]);
    let note = down.report["notes"].as_array().unwrap().last().unwrap().as_str().unwrap();
    let later = cluster.ends(&format!(
        "start 1 2 3; admin in-sync 3; {} -o json",
        note.split('`').nth(1).unwrap()
    ));
    later.has(0, &["VALID", "none of"]);
    assert!(
        later.report["ledger"]["present"].as_u64() > down.report["ledger"]["acknowledged"].as_u64()
    );
    let stuck = cluster.watch("--min-insync-replicas 3 --recovery-time-limit 5s", "kill-one");
    stuck
        .has(1, &["4 partitions take no writes", "under-replicated", "1 broker outage"])
        .warned("min.insync.replicas=3");
}

#[test]
#[ignore = "starts Apache Kafka: needs a JDK, mvn and kcat"]
fn a_mistyped_retention_loses_records() {
    let (_turn, cluster) = (alone(), Cluster::with(""));
    let watched = cluster.watch("", "shorten-retention");
    watched
        .has(1, &["records lost, which retention.ms=168 allows", "changed from 604800000 to 168"]);
    watched.counted_as_kcat(&cluster);
}

#[test]
#[ignore = "starts Apache Kafka: needs a JDK, mvn and kcat"]
fn a_lower_limit_and_a_dead_controller_fail() {
    let (_turn, cluster) = (alone(), Cluster::with(""));
    let limited = cluster.watch("", "lower-limit");
    limited.has(1, &["message.bytes", "to 2000"]);
    assert!(limited.report["notes"].to_string().contains("log.cleaner.threads"));
    cluster
        .watch("--recovery-time-limit 10s", "kill-controller")
        .has(1, &["INVALID", "controller quorum has no leader"]);
}

#[test]
#[ignore = "starts Apache Kafka: needs a JDK, mvn and kcat"]
fn a_run_leaves_no_setting_on_the_brokers() {
    let (_turn, cluster) = (alone(), Cluster::with(""));
    let faults = "--i-own-this-cluster --schedule 'alter-broker at 2s for 2s' --time-limit 8s";
    let ran = cluster.ends(&format!("perjury run -b $BOOTSTRAP -o json --rate 50 -c 4 {faults}"));
    assert_eq!(ran.report["coverage"]["faults_witnessed"], 1);
    let overrides = cluster.shell("admin overrides");
    assert_eq!((overrides.status.code(), stdout(&overrides).trim()), (Some(0), ""));
}

#[test]
#[ignore = "starts Apache Kafka: needs a JDK, mvn and kcat"]
fn a_user_who_may_only_use_a_topic_gets_a_verdict_but_no_success() {
    let authorizer =
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let (_turn, cluster) =
        (alone(), Cluster::with(&format!("{authorizer} allow.everyone.if.no.acl.found=true")));
    let watched = cluster
        .ends("admin deny-coordinators; perjury watch -b $BOOTSTRAP -o json --time-limit 3s");
    let notes = watched.has(2, &["VALID", "none of"]).report["notes"].to_string();
    for what in [
        "committed offsets, since the ACLs deny",
        "transactions, since the ACLs deny",
        "the replicas of internal",
    ] {
        assert!(notes.contains(&format!("Not watched: {what}")), "{notes}");
    }
}

#[test]
#[ignore = "starts Apache Kafka and Prometheus"]
fn prometheus_alerts_on_lost_offsets_a_wiped_cluster_and_a_vanished_canary() {
    // Debian's package would also start a service, so no check installs it.
    if std::process::Command::new("prometheus").arg("--version").output().is_err() {
        return left_out("prometheus is not installed");
    }
    let (_turn, cluster) = (alone(), Cluster::with("offsets.topic.replication.factor=1"));
    let output = cluster.shell("bash \"$SCRIPTS/alerts.sh\"");
    assert!(output.status.success(), "{}", stderr(&output));
}
