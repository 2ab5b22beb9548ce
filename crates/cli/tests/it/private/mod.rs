//! No secret leaves by default, whichever option, plan key or program it came from. `PERJURY_SEED` repeats a case.

mod data;
mod definitions;
pub(crate) mod exports;

use crate::support::{binary, ended, stderr, stdout, turn};
use exports::{exported, is_stored, said, seeded, shared, text};
use rand::distr::{Alphanumeric, SampleString};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::json;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// Every secret has this in it, so that one which was cut is found too.
const TAG: &str = "hush";
const SHORT: &str = "--nodes 1 --partitions 1 --concurrency 1 --rate 20 --time-limit 1s --recovery-time-limit 1s --final-time-limit 1s";

/// How a secret, written `*`, is given to the options that take more than a word. `%` is a secret within a shell's words.
const FORMS: [(&str, &str); 22] = [
    ("client_command", "TOKEN=* sh driver.sh $MODE %"),
    ("X", "basic.auth.user.info=me:*"),
    ("X", "client.id=*"),
    ("X", "sasl.oauthbearer.token.command=echo %"),
    ("properties", "client.id=*"),
    ("command_config", "client.properties"),
    ("layout", "layout.toml"),
    ("cluster_set", "LICENCE=*"),
    ("topic_set", "vendor.licence=*"),
    ("run", "echo {db} % $(cat printed) $INHERITED >&2; exit 1"),
    ("reset", "echo %"),
    ("feed", "echo {id} %"),
    ("effects", "command:echo %"),
    ("effects", "file:*"),
    ("state", "command:echo %"),
    ("state", "file:*"),
    ("value", "{id} *"),
    ("value_of", "a={id} *"),
    ("header", "a={id} *"),
    ("downstream", "db=*.localhost:9"),
    ("pattern", "([0-9]+)(?:*)?"),
    ("settings", "LICENCE=*"),
];

/// Options that exclude others, or need another cluster. Each has a case that names it.
const APART: [&str; 5] = ["--layout", "--topic-set", "--cluster-set", "--feed", "--sequences"];

/// A folder whose files and programs have secrets.
struct Case {
    home: tempfile::TempDir,
    rng: StdRng,
    /// Secrets that not even the store may have.
    inherited: String,
    password: String,
}

impl Case {
    fn new() -> Case {
        let (home, rng) = (tempfile::tempdir().unwrap(), seeded());
        let mut case = Case { home, rng, inherited: String::new(), password: String::new() };
        (case.inherited, case.password) = (case.filled("*"), case.filled("*"));
        let properties = format!(
            "ssl.key.password={0}\nsasl.oauthbearer.token.command=echo -u me:{0}\nsasl.username=*\n",
            case.password
        );
        let layout = "[commands]\nkill = 'echo % $INHERITED; exit 1'\nstart = 'echo %; exit 1'\n\
                      logs = 'echo ERROR %; echo \"[UnifiedLog partition=t-0, dir=*] Truncating to offset 1\"; sleep 60'\n";
        for (name, content) in
            [("printed", "*"), ("client.properties", &properties), ("layout.toml", layout)]
        {
            let content = case.filled(content);
            fs::write(case.home().join(name), content).unwrap();
        }
        for (name, program) in
            [("driver.sh", include_str!("driver.sh")), ("server.sh", include_str!("server.sh"))]
        {
            fs::write(case.home().join(name), program).unwrap();
            fs::set_permissions(case.home().join(name), fs::Permissions::from_mode(0o755)).unwrap();
        }
        case
    }

    fn home(&self) -> &Path {
        self.home.path()
    }

    fn filled(&mut self, form: &str) -> String {
        let rng = &mut self.rng;
        let piece = |c: char| match c {
            '*' => format!("{TAG}{}", Alphanumeric.sample_string(rng, 8).to_lowercase()),
            '%' => {
                let before = ["", "-p", "--token=", "-u me:", "redis://:", "So. ", "› ", "‹"]
                    .choose(rng)
                    .unwrap();
                format!("{before}{TAG}{}", Alphanumeric.sample_string(rng, 8))
            }
            other => other.into(),
        };
        form.chars().map(piece).collect()
    }

    /// The values with secrets for an option or a plan key, if it has its own forms.
    fn values(&mut self, name: &str) -> Vec<String> {
        let forms =
            FORMS.iter().filter(|(own, _)| *own == name.trim_start_matches('-').replace('-', "_"));
        forms.map(|(_, form)| self.filled(form)).collect()
    }

    /// A secret for each option of a command that takes text, is not public, and is chosen.
    fn planted(&mut self, command: &[&str], is_chosen: impl Fn(&str) -> bool) -> Vec<String> {
        let mut words = Vec::new();
        for option in definitions::options(command)
            .iter()
            .filter(|one| is_chosen(one) && !definitions::is_public(one))
        {
            let mut values = self.values(option);
            if values.is_empty() && !definitions::refuses_text(command, option) {
                values.push(self.filled("*"));
            }
            words.extend(values.into_iter().flat_map(|value| [option.clone(), value]));
        }
        words
    }

    /// Runs a command to its verdict, and returns what it printed. `mode` is the driver's.
    fn run(&self, line: &str, planted: &[String], mode: &str) -> String {
        let mut command = binary();
        command.current_dir(self.home()).envs([("MODE", mode), ("INHERITED", &self.inherited)]);
        let words = line
            .split(' ')
            .map(|word| if word == "perjury" { env!("CARGO_BIN_EXE_perjury") } else { word });
        let output = ended(command.args(words).args(planted));
        assert!(
            matches!(output.status.code(), Some(0..=2)),
            "{line} {planted:?}: {}",
            stderr(&output)
        );
        stdout(&output)
    }

    /// The latest run has secrets, and neither its exports nor these further ones do.
    #[track_caller]
    fn keeps_its_secrets(&self, further: &str) {
        let home = self.home();
        assert!(
            is_stored(home, TAG)
                && !is_stored(home, &self.inherited)
                && !is_stored(home, &self.password)
        );
        let sent = exported(home) + &shared(home, r#"{"hours":1}"#) + further;
        let around = |(at, _): (usize, _)| {
            &sent[sent.floor_char_boundary(at.saturating_sub(120))..at + TAG.len()]
        };
        assert_eq!(Vec::from_iter(sent.match_indices(TAG).map(around).take(5)), [""; 0]);
    }
}

fn is_usual(option: &str) -> bool {
    !APART.contains(&option)
}

#[test]
fn every_command_is_tried_or_records_no_run() {
    let known = definitions::OTHERS.split(' ').chain(definitions::RECORDING);
    assert_eq!(definitions::commands(), known.collect());
}

#[test]
fn the_options_of_a_run_and_the_errors_of_its_driver_leave_only_on_request() {
    let (_turn, mut case) = (turn(), Case::new());
    let planted = case.planted(&["run"], is_usual);
    case.run(&format!("run --nemesis none {SHORT}"), &planted, "fails");
    case.keeps_its_secrets("");

    let (home, printed) = (case.home(), fs::read_to_string(case.home().join("printed")).unwrap());
    let include = ["evidence", "latest", "-o", "all.zip", "--include-private", "--yes"];
    let preview = said(home, &[], &include[..5], 254);
    said(home, &[], &include, 0);
    for whole in [preview, text(fs::read(home.join("all.zip")).unwrap())] {
        assert!(whole.contains(&printed) && whole.contains("sh driver.sh"));
    }
    said(home, &[], &["evidence", "latest", "-o", "all.html", "--include-private", "--yes"], 0);
    let page = text(fs::read(home.join("all.html")).unwrap());
    assert!(page.lines().any(|row| row.starts_with(r#"{"index":"#) && row.contains(&printed)));
    assert!(said(home, &[], &["replay", "e.zip", "--yes"], 254).contains(include[4]));

    let planted = case.planted(&["replay"], is_usual);
    case.run("replay latest --yes", &planted, "dies");
    case.keeps_its_secrets("");
}

#[test]
fn the_name_of_the_folder_of_kept_sequences_is_not_stored() {
    let (_turn, mut case) = (turn(), Case::new());
    let planted = case.planted(&["run"], |option| option == "--sequences");
    case.run("run --workload protocol --nemesis none --time-limit 1s", &planted, "");
    assert!(!planted.is_empty() && !is_stored(case.home(), TAG));
}

#[test]
fn the_keys_of_a_plan_file_stay_private() {
    let (_turn, mut case) = (turn(), Case::new());
    let mut plan = json!({"name": "a", "seeds": [1], "run": {"nodes": 1, "concurrency": 1, "nemesis": ["none"]}});
    for path in definitions::plan_keys() {
        let key = definitions::key_of(&path);
        if is_usual(&format!("--{}", key.replace('_', "-"))) {
            let value = case.values(key).pop().unwrap_or_else(|| case.filled("*"));
            plan = definitions::with_key(case.home(), &plan, &path, &value).unwrap_or(plan);
        }
    }
    assert!(
        plan["run"]["client_command"].is_string() && plan["run"]["properties"].is_object(),
        "{plan}"
    );
    fs::write(case.home().join("plan.toml"), toml::to_string(&plan).unwrap()).unwrap();
    let planted = case.planted(&["campaign", "run"], is_usual);
    let junit = case.run("campaign run plan.toml --yes -o junit", &planted, "dies");
    assert!(junit.contains("last printed: [left out]"), "{junit}");
    case.keeps_its_secrets(&(junit + &case.run("campaign show a -o markdown", &[], "")));
}

#[test]
fn a_scorecard_quotes_a_driver_only_to_its_owner() {
    let (_turn, mut case) = (turn(), Case::new());
    let planted = case.planted(&["audit"], is_usual);
    assert!(
        case.run("audit -w queue --nodes 1 --concurrency 1 --time-limit 10s", &planted, "dies")
            .contains(TAG)
    );
    case.keeps_its_secrets(
        &["markdown", "html"]
            .map(|form| case.run(&format!("audit --show -o {form}"), &[], ""))
            .concat(),
    );
}

#[test]
fn the_commands_of_a_layout_and_of_a_watch_stay_private() {
    let (_turn, mut case) = (turn(), Case::new());
    let mut planted = case.planted(&["run"], |option| option == "--layout");
    planted.extend(["--schedule", "kill all at 100ms for 100ms"].map(str::to_owned));
    let on_a_cluster = "testbed start --nodes 1 -- perjury";
    let printed = case.run(
        &format!("{on_a_cluster} run -b {{bootstrap}} --i-own-this-cluster -o json {SHORT}"),
        &planted,
        "",
    );
    assert!(printed.contains("the command failed") && printed.contains(TAG), "{printed}");
    case.keeps_its_secrets("");

    let mut planted = case.planted(&["watch"], |option| {
        !["--client-command", "--cluster-set", "--topic-set"].contains(&option)
    });
    planted.extend(["--".into(), "echo".into(), case.filled("*")]);
    case.run(&format!("{on_a_cluster} watch -b {{bootstrap}}"), &planted, "");
    case.keeps_its_secrets("");
}

#[test]
fn the_settings_and_the_output_of_the_users_broker_stay_private() {
    let (_turn, mut case) = (turn(), Case::new());
    let planted = case.planted(&["run"], |option| option == "--cluster-set");
    assert!(
        case.run(
            &format!("run --cluster chronik --binary ./server.sh -o json {SHORT}"),
            &planted,
            ""
        )
        .contains(TAG)
    );
    case.keeps_its_secrets("");
}

#[test]
fn a_setting_of_the_topic_that_the_broker_refuses_stays_private() {
    let (_turn, mut case) = (turn(), Case::new());
    let planted = case.planted(&["run"], |option| option == "--topic-set");
    assert!(case.run(&format!("run --nemesis none -o json {SHORT}"), &planted, "").contains(TAG));
    case.keeps_its_secrets("");
}

#[test]
fn the_options_of_an_application_stay_private() {
    let (_turn, mut case) = (turn(), Case::new());
    let planted = case.planted(&["app"], is_usual);
    case.run("app --input a", &planted, "");
    case.keeps_its_secrets("");
    let planted =
        case.planted(&["app"], |option| ["--run", "--effects", "--feed"].contains(&option));
    case.run("app", &planted, "");
    case.keeps_its_secrets("");
}

/// That release wrote no marks around private text.
#[test]
fn the_runs_of_release_0_4_0_stay_private() {
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases/0.4.0/private.tar.gz");
    for name in ["fails", "dies", "layout", "application"] {
        let case = Case::new();
        let mut tar = std::process::Command::new("tar");
        tar.args(["--no-same-owner", "--strip-components=1", "-xzf", archive, name])
            .current_dir(case.home());
        assert!(ended(&mut tar).status.success());
        case.keeps_its_secrets("");
    }
}
