//! What a shard sends and to whom, and how it ends when it is stopped.

use super::{Team, engines};
use crate::support::{ended, stderr, turn};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs;
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const SHORT: &str = "name = 'a'\n[run]\nnodes = 1\nnemesis = ['none']\nrate = 20\nconcurrency = 1\npartitions = 1\n";

#[test]
fn no_option_sends_a_token_to_another_machine_in_clear_text() {
    let team = Team::new();
    for words in [
        "campaign run nightly.toml --upload http://perjury.invalid",
        "audit --upload http://localhost.invalid:8080",
        "serve --bind 127.0.0.1:0 --notify http://chat.invalid/hook",
        "serve --bind 127.0.0.1:0 --webhook http://chat.invalid/hook",
    ] {
        let output = ended(&mut team.command(words));
        assert_eq!(output.status.code(), Some(254), "{words}");
        assert!(stderr(&output).contains("clear text"), "{}", stderr(&output));
    }
}

#[test]
fn an_upload_has_no_private_text_and_passes_no_proxy_without_tls() {
    let (_turn, team) = (turn(), Team::new());
    let private =
        "time_limit = '1s'\nproperties = { 'client.id' = 'hush-property' } # hush-comment\n";
    fs::write(team.dir.path().join("a.toml"), format!("{SHORT}{private}")).unwrap();
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    proxy.set_nonblocking(true).unwrap();
    let audit = "audit -w queue --nodes 1 --faults none --time-limit 2s -X client.id=hush-audit";
    for words in ["campaign run a.toml", audit] {
        let mut shard = team.command(&format!("{words} --upload {}", team.url()));
        shard.env("ALL_PROXY", format!("http://{}", proxy.local_addr().unwrap()));
        let output = ended(shard.env_remove("NO_PROXY").env_remove("no_proxy"));
        assert!(matches!(output.status.code(), Some(0 | 2)), "{}", stderr(&output));
    }
    assert!(proxy.accept().is_err());
    let files_with_secrets = |store: &str| {
        let found =
            ended(Command::new("grep").args(["-rl", "hush-", store]).current_dir(team.dir.path()));
        String::from_utf8(found.stdout).unwrap()
    };
    assert!(files_with_secrets("store").contains("history.jsonl"));
    assert_eq!(files_with_secrets("server"), "");
    let uploaded = team.get("runs?name=a")["runs"][0].clone();
    let report = fs::read(team.dir.path().join("store/a/latest/report.json")).unwrap();
    let report: serde_json::Value = serde_json::from_slice(&report).unwrap();
    assert_eq!(
        (&uploaded["verdict"], &uploaded["ledger"]["acknowledged"]),
        (&report["verdict"], &report["ledger"]["acknowledged"])
    );
}

/// A shard whose first run has begun, and that has many to go.
fn running_shard(team: &Team) -> Child {
    let plan = format!("seeds = {{ from = 1, count = 40 }}\n{SHORT}time_limit = '1s'\n");
    fs::write(team.dir.path().join("a.toml"), plan).unwrap();
    let mut shard =
        team.command(&format!("campaign run a.toml --shard 1/2 --build 1 --upload {}", team.url()));
    let shard = shard.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let has_begun = || team.dir.path().join("store/latest/history.jsonl").exists();
    (0..1200)
        .take_while(|_| !has_begun())
        .for_each(|_| std::thread::sleep(Duration::from_millis(50)));
    shard
}

#[test]
fn an_interrupted_shard_has_an_exit_code_after_which_the_job_of_the_manual_starts_it_again() {
    let (_turn, team) = (turn(), Team::new());
    let mut shard = running_shard(&team);
    kill(Pid::from_raw(shard.id().try_into().unwrap()), Signal::SIGTERM).unwrap();
    assert_eq!(shard.wait().unwrap().code(), Some(130));

    let job = engines::example("job.yaml");
    let rules = Vec::from_iter(job.split("- action: ").skip(1));
    assert!(rules[0].starts_with("Ignore") && rules[0].contains("type: DisruptionTarget"), "{job}");
    assert!(rules.len() == 2 && rules[1].contains("values: [1, 2, 254]"), "{job}");
}

#[test]
fn a_shard_stops_when_its_campaign_is_cancelled_on_the_server() {
    let (_turn, team) = (turn(), Team::new());
    let mut shard = running_shard(&team);
    let id = team.campaign(|_| true)["id"].as_str().unwrap().to_owned();
    let cancelled = ended(&mut team.command(&format!("campaign cancel {id} --store server")));
    assert!(cancelled.status.success(), "{}", stderr(&cancelled));
    assert_eq!(shard.wait().unwrap().code(), Some(254));
    assert_eq!(team.campaign(|_| true)["state"], "cancelled");
    assert!(fs::read_dir(team.dir.path().join("store/a")).unwrap().count() < 20);
}
