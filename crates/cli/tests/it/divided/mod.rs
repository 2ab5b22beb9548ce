//! Campaigns and audits that are divided into shards, and uploaded to one server.

mod engines;
mod safety;

use crate::support::service::Service;
use crate::support::{binary, ended, perjury, stderr, stdout, turn};
use serde_json::Value;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Twelve short runs, of which half have a bug.
const PLAN: &str = r#"name = "nightly"
seeds = [1, 2, 3, 4, 5, 6]
[run]
nodes = 1
time_limit = "2s"
nemesis = ["none"]
rate = 150
concurrency = 4
[matrix]
cluster = [{ label = "correct" }, { bugs = ["duplicate-on-retry"] }]
"#;
const WAIT_MAX: Duration = Duration::from_secs(400);

/// A server with a token, in a folder that also has the plan and the stores of the shards.
struct Team {
    dir: TempDir,
    token: String,
    address: String,
    server: Option<Service>,
}

impl Team {
    fn new() -> Team {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("nightly.toml"), PLAN).unwrap();
        let store = dir.path().join("server");
        let token = stdout(&perjury(&[
            "token",
            "create",
            "ci",
            "--role",
            "run",
            "--store",
            store.to_str().unwrap(),
        ]));
        // The port has to stay free while the server is down, so it is below the ranges of the kernel and of clusters.
        let ports =
            std::iter::repeat_with(|| format!("127.0.0.1:{}", rand::random_range(5000..8000)));
        let address =
            ports.take(100).find(|address| std::net::TcpListener::bind(address).is_ok()).unwrap();
        let mut team = Team { dir, token: token.trim().to_owned(), address, server: None };
        team.start_server();
        team
    }

    fn start_server(&mut self) {
        let mut server = Service::start(
            &self.dir.path().join("server"),
            &["--bind", &self.address, "--shard-timeout", "10s"],
        );
        server.login_url = server.at(&format!("/login?token={}", self.token));
        self.server = Some(server);
    }

    fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    fn get(&self, path: &str) -> Value {
        let (status, body) = self.server.as_ref().unwrap().get(&format!("/api/v1/{path}"));
        assert_eq!(status, 200, "{path}: {body}");
        body
    }

    /// The one campaign of the server, once it is as `is_reached` wants it.
    fn campaign(&self, is_reached: impl Fn(&Value) -> bool) -> Value {
        let began = Instant::now();
        loop {
            let list = self.get("campaigns");
            assert!(list["total"].as_u64() <= Some(1), "{list}");
            let campaign =
                list["items"][0]["id"].as_str().map(|id| self.get(&format!("campaigns/{id}")));
            match campaign {
                Some(campaign) if is_reached(&campaign) => return campaign,
                _ => assert!(began.elapsed() < WAIT_MAX, "{list}"),
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    fn command(&self, words: &str) -> Command {
        let mut command = binary();
        command
            .current_dir(self.dir.path())
            .env("PERJURY_TOKEN", &self.token)
            .args(words.split(' '));
        command
    }
}

/// What starts four shards.
trait Engine {
    fn start(&mut self, team: &Team);
    /// Kills shard 2 without a warning.
    fn kill(&mut self);
    /// Starts it again, with an empty store.
    fn restart(&mut self, team: &Team);
}

/// Shards as plain processes.
#[derive(Default)]
struct Processes(Vec<Child>);

impl Processes {
    fn spawn(&mut self, team: &Team, shard: u32) {
        let (url, store) = (team.url(), self.0.len());
        let words = format!(
            "campaign run nightly.toml --build 7 --shard {shard}/4 --upload {url} --store s{store} --quiet"
        );
        self.0.push(team.command(&words).stdout(Stdio::null()).spawn().unwrap());
    }
}

impl Engine for Processes {
    fn start(&mut self, team: &Team) {
        (1..=4).for_each(|shard| self.spawn(team, shard));
    }

    fn kill(&mut self) {
        self.0[1].kill().unwrap();
    }

    fn restart(&mut self, team: &Team) {
        self.spawn(team, 2);
    }
}

impl Drop for Processes {
    fn drop(&mut self) {
        for child in &mut self.0 {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

fn summaries(runs: &Value) -> Vec<&str> {
    runs.as_array().unwrap().iter().map(|run| run["summary"].as_str().unwrap()).collect()
}

/// Kills the server and one shard midway, and compares the result with the undivided campaign.
fn survives_kills(team: &mut Team, engine: &mut dyn Engine) {
    let whole: Value = serde_json::from_slice(
        &ended(&mut team.command("campaign run nightly.toml --dry-run")).stdout,
    )
    .unwrap();
    engine.start(team);
    team.campaign(|campaign| {
        campaign["runs"].as_array().unwrap().iter().any(|run| run["place"]["shard"] == 2)
    });
    engine.kill();
    team.server = None;
    std::thread::sleep(Duration::from_secs(3));
    team.start_server();

    let lacking = team.campaign(|campaign| {
        campaign["state"] == "incomplete"
            && campaign["overview"]["conclusion"]
                .as_str()
                .unwrap()
                .starts_with("Shard 2 of 4 has not finished.")
    });
    assert_ne!(lacking["overview"]["tone"], "good");
    assert!(team.get("changes").to_string().contains("The campaign nightly is incomplete"));

    engine.restart(team);
    let campaign = team.campaign(|campaign| campaign["state"] == "done");
    assert_eq!(summaries(&campaign["runs"]), summaries(&whole["runs"]));
    assert_eq!(team.get("runs?build=7")["total"], 12);
    assert_eq!(team.get("runs")["total"], 12);
    for run in campaign["runs"].as_array().unwrap() {
        let has_bug = run["summary"].as_str().unwrap().contains("duplicate-on-retry");
        assert!(run["verdict"].is_string() && (has_bug || run["verdict"] != "invalid"), "{run}");
    }
    assert!(campaign["counts"]["invalid"].as_u64() > Some(0), "{campaign}");
}

#[test]
fn four_shards_lose_and_repeat_no_run_when_one_of_them_and_the_server_are_killed() {
    let (_turn, mut team) = (turn(), Team::new());
    survives_kills(&mut team, &mut Processes::default());
    let shard = |more: &str| {
        ended(&mut team.command(&format!(
            "campaign run nightly.toml --upload {} --store again {more}",
            team.url()
        )))
    };
    let repeated = shard("--build 7 --shard 1/4");
    assert!(stderr(&repeated).contains("has no run left to make"), "{}", stderr(&repeated));
    assert_eq!(team.get("runs")["total"], 12);
    let other = shard("--build 7 --shard 1/5");
    assert_eq!(other.status.code(), Some(254));
    assert!(stderr(&other).contains("another number of shards"), "{}", stderr(&other));
    let stranger = ended(
        team.command(&format!("campaign run nightly.toml --upload {}", team.url()))
            .env("PERJURY_TOKEN", "wrong"),
    );
    assert!(
        stderr(&stranger).contains("refuses the upload: PERJURY_TOKEN: this token is not valid")
            && !team.dir.path().join("store/latest").exists()
    );
}

#[test]
fn the_shards_of_an_audit_add_up_to_one_scorecard_which_is_not_valid_before_the_last() {
    let (_turn, team) = (turn(), Team::new());
    let shard = |number: u32| {
        let own =
            format!("--shard {number}/2 --store s{number} --upload {} --execution 1", team.url());
        let output = ended(&mut team.command(&format!(
            "audit --workload queue --faults none --time-limit 4s --seed 5 -o json {own}"
        )));
        serde_json::from_slice::<Value>(&output.stdout)
            .unwrap_or_else(|_| panic!("{}", stderr(&output)))
    };
    let first = shard(1);
    let half = team.campaign(|_| true)["scorecard"].clone();
    assert!(
        half["answer"].as_str().unwrap().starts_with("Shard 2 of 2 has not finished."),
        "{half}"
    );
    assert_eq!(
        (half["verdict"].as_str(), half["verdict_without_published"].as_str()),
        (Some("unknown"), Some("unknown"))
    );
    let second = shard(2);
    assert_ne!(first["seed"], second["seed"]);
    let both = team.campaign(|campaign| campaign["state"] == "done")["scorecard"].clone();
    for field in ["/effort/records", "/effort/runs", "/spent_ms", "/time_limit_ms"] {
        let [first, second, both] =
            [&first, &second, &both].map(|card| card.pointer(field).unwrap().as_u64().unwrap());
        assert_eq!(first + second, both, "{field}");
    }
}
