//! The machine of somebody who follows a page: a directory, a shell, a cluster, a tracker and a bucket, all on loopback.

use super::page::{SERVING, Typed};
use super::root;
use crate::support::{PATIENCE, alone, ended, processes_of, stderr, turn};
use crate::{bucket, evidence};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Stands in for Docker: its containers `kafka-1` to `kafka-3` are nodes of the testbed.
const DOCKER: &str = r#"#!/bin/sh
broker="$BROKERS/$2"
case "$1" in
  start) perjury testbed node --config "$broker.json" >/dev/null 2>&1 & echo $! >"$broker.pid" ;;
  kill) kill -KILL "$(cat "$broker.pid")" ;;
  *) exit 1 ;;
esac
"#;

/// Variables that would start a browser, or lead a command to something of the developer's.
const FOREIGN: [&str; 5] = ["PERJURY_", "AWS_", "GITHUB_", "DISPLAY", "WAYLAND_DISPLAY"];

const PAUSE: Duration = Duration::from_millis(20);

pub(crate) struct Reader {
    home: TempDir,
    bucket: bucket::Server,
    tracker: SocketAddr,
    runtime: tokio::runtime::Runtime,
}

/// A running cluster that Perjury did not start.
pub(crate) struct Brokers {
    pub(crate) dir: TempDir,
    pub(crate) addresses: String,
}

impl Drop for Brokers {
    fn drop(&mut self) {
        for pid in processes_of(self.dir.path()) {
            // It may have exited already.
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
    }
}

impl Reader {
    pub(crate) fn new() -> Reader {
        let home = tempfile::tempdir().unwrap();
        let bin = home.path().join("bin");
        fs::create_dir(&bin).unwrap();
        symlink(env!("CARGO_BIN_EXE_perjury"), bin.join("perjury")).unwrap();
        fs::write(bin.join("docker"), DOCKER).unwrap();
        fs::set_permissions(bin.join("docker"), fs::Permissions::from_mode(0o755)).unwrap();
        let histories = root().join("histories");
        assert!(
            ended(Command::new(bin.join("perjury")).arg("examples").arg(home.path()))
                .status
                .success()
        );

        let history = fs::read(histories.join("lost-write/passed-over.jsonl")).unwrap();
        let bucket = bucket::Server::start([("nightly/history.jsonl".into(), history)].into());
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let tracker = listener.local_addr().unwrap();
        let routes = axum::Router::new().fallback(evidence::tracker);
        runtime.spawn(
            axum::serve(listener, routes.with_state(evidence::Mock::default())).into_future(),
        );
        Reader { home, bucket, tracker, runtime }
    }

    pub(super) fn save(&self, name: &str, text: &str) {
        fs::write(self.home.path().join(name), text).unwrap();
    }

    pub(super) fn has(&self, programs: &[&str]) -> bool {
        ended(&mut self.shell(&format!("type {}", programs.join(" ")))).status.success()
    }

    /// The exit code and all output of a command. One that serves pages is ended as soon as it does, and has no exit code.
    pub(super) fn enter(&self, typed: &Typed) -> (Option<i32>, String) {
        let _turn = typed.needs_cluster().then(if typed.starts_kafka() { alone } else { turn });
        // The default port may be taken, also by another page.
        let bind = if typed.serves() { " --bind 127.0.0.1:0" } else { "" };
        let mut shell = self.shell(&format!("{}{bind}", typed.line));
        let brokers = typed.attaches().then(|| self.brokers());
        if let Some(brokers) = &brokers {
            shell.env("BOOTSTRAP", &brokers.addresses).env("BROKERS", brokers.dir.path());
        }
        let screen = tempfile::NamedTempFile::new().unwrap();
        let handle = || screen.as_file().try_clone().unwrap();
        let output = || String::from_utf8_lossy(&fs::read(screen.path()).unwrap()).into_owned();
        let mut child = shell.stdout(handle()).stderr(handle()).spawn().unwrap();
        let deadline = Instant::now() + PATIENCE;
        while child.try_wait().unwrap().is_none() {
            if output().contains(SERVING) || Instant::now() > deadline {
                child.kill().unwrap();
            }
            std::thread::sleep(PAUSE);
        }
        (child.wait().unwrap().code(), output())
    }

    pub(crate) fn shell(&self, line: &str) -> Command {
        let mut shell = Command::new("bash");
        shell.args(["-o", "pipefail", "-c", line]).current_dir(&self.home).stdin(Stdio::null());
        for (name, _) in std::env::vars_os() {
            let is_foreign = FOREIGN.iter().any(|start| name.to_string_lossy().starts_with(start));
            if is_foreign && name != "PERJURY_CACHE" {
                shell.env_remove(name);
            }
        }
        let home = self.home.path().display();
        shell.env("PATH", format!("{home}/bin:{}", std::env::var("PATH").unwrap()));
        // Should the stand-in ever be passed over, the real Docker finds no daemon.
        shell.env("DOCKER_HOST", format!("unix://{home}/no-daemon"));
        shell.env("TRACKER", format!("http://{}", self.tracker)).env("NO_PROXY", "127.0.0.1");
        shell
            .env("PERJURY_GITEA_TOKEN", "the-token")
            .env("AWS_ENDPOINT_URL", &self.bucket.endpoint);
        shell.env("AWS_ACCESS_KEY_ID", bucket::KEY_ID).env("AWS_SECRET_ACCESS_KEY", "the-secret");
        shell
    }

    pub(crate) fn brokers(&self) -> Brokers {
        let held = [(); 6].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let free = held.each_ref().map(|listener| listener.local_addr().unwrap().to_string());
        drop(held);
        let (kafka, raft) = free.split_at(3);
        let peer = |i: usize| json!({ "id": i + 1, "kafka": kafka[i], "raft": raft[i] });
        let peers: Vec<Value> = (0..3).map(peer).collect();
        let brokers = Brokers { dir: tempfile::tempdir().unwrap(), addresses: kafka.join(",") };
        for peer in &peers {
            let name = format!("kafka-{}", peer["id"]);
            let data = brokers.dir.path().join(&name);
            let config = json!({
                "node_id": peer["id"],
                "data_dir": data,
                "kafka_addr": peer["kafka"],
                "raft_addr": peer["raft"],
                "peers": peers,
                "default_replication_factor": 3,
                "min_insync_replicas": 2,
            });
            fs::write(data.with_extension("json"), config.to_string()).unwrap();
            let mut start = self.shell(&format!("docker start {name}"));
            let started = ended(start.env("BROKERS", brokers.dir.path()));
            assert!(started.status.success(), "{}", stderr(&started));
        }
        // A node whose port was taken meanwhile never joins. The command then fails, and is tried again on other ports.
        let deadline = Instant::now() + Duration::from_secs(60);
        let knows_all = |node: &String| {
            let asked = perjury_cluster::probe::metadata(node, None, Duration::from_secs(5));
            self.runtime.block_on(asked).is_ok_and(|known| known.brokers.len() == kafka.len())
        };
        while !kafka.iter().all(knows_all) && Instant::now() < deadline {
            std::thread::sleep(PAUSE);
        }
        brokers
    }
}
