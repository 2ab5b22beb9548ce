//! What an application's commands are given, and what of them is stored, exported and replayed.

use crate::support::service::Service;
use crate::support::{binary, ended, latest, stderr, stdout, turn};
use perjury_evidence::OpenedBundle;
use rand::distr::{Alphanumeric, SampleString};
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{SeedableRng, rngs::StdRng};
use std::fs;
use std::path::Path;
use std::process::Command;

const APP: [&str; 5] = ["app", "--input", "a", "--effects", "topic:b"];

/// All that a command prints in this folder, with these variables. It must end with `code`.
fn said(home: &Path, variables: &[(&str, &str)], args: &[&str], code: i32) -> String {
    let output = ended(binary().current_dir(home).envs(variables.iter().copied()).args(args));
    let said = stdout(&output) + &stderr(&output);
    assert_eq!(output.status.code(), Some(code), "{args:?}: {said}");
    said
}

fn is_stored(home: &Path, text: &str) -> bool {
    ended(Command::new("grep").args(["-rqF", text]).arg(home.join("store"))).status.success()
}

/// A file as text; of a bundle, every member.
fn text(file: Vec<u8>) -> String {
    let members =
        |all: OpenedBundle| all.names().flat_map(|name| all.content(name).unwrap()).collect();
    String::from_utf8(OpenedBundle::open(file.clone(), "").map_or(file, members)).unwrap()
}

/// What every route of the latest run answers to the holder of a new link.
fn shared(home: &Path, request: &str) -> String {
    let (service, run) = (Service::start(&home.join("store"), &[]), latest(&home.join("store")));
    let run = format!("/api/v1/runs/application/{}", run.file_name().unwrap().display());
    let (_, link) = service.post(&format!("{run}/share"), request.as_bytes());
    let entered = service.open(&service.at(link["url"].as_str().unwrap()), "");
    let cookie = entered.headers()["set-cookie"].to_str().unwrap().split(';').next().unwrap();
    let ((_, api), (_, detail)) = (service.get("/openapi.json"), service.get(&run));
    let routes = api["paths"].as_object().unwrap().keys();
    let routes = routes.filter_map(|route| route.strip_prefix("/api/v1/runs/{name}/{time}"));
    let routes = routes.filter(|route| !route.contains('{'));
    let more = [
        "/evidence?include_application=true",
        "/ticket?include_application=true",
        "/operations?process=nemesis",
    ];
    let files = detail["files"].as_array().unwrap().iter();
    let files = files.map(|file| format!("/files/{}", file["path"].as_str().unwrap()));
    let answer = |route: String| {
        let mut answer = service.open(&service.at(&format!("{run}{route}")), cookie);
        let is_needed = ["", "/operations", "/evidence", "/ticket"].contains(&route.as_str());
        assert!(!is_needed || answer.status() == 200, "{route}: {}", answer.status());
        text(answer.body_mut().read_to_vec().unwrap())
    };
    routes.chain(more).map(str::to_owned).chain(files).map(answer).collect()
}

fn exported(home: &Path) -> String {
    let mut all = String::new();
    for form in ["markdown", "jira", "junit", "sarif", "github"] {
        all += &said(home, &[], &["check", "store/latest", "-o", form], 2);
    }
    for (source, file) in [("store/latest", "e.zip"), ("store/latest/history.jsonl", "h.zip")] {
        said(home, &[], &["evidence", source, "-o", file], 0);
        all += &said(home, &[], &["verify", file], 0);
        all += &text(fs::read(home.join(file)).unwrap());
    }
    let ticket =
        "ticket store/latest --dry-run --tracker gitea --url http://127.0.0.1:9 --project a/b";
    all + &said(home, &[], &Vec::from_iter(ticket.split(' ')), 0)
}

fn seeded() -> StdRng {
    let seed =
        std::env::var("PERJURY_SEED").map_or_else(|_| rand::random(), |n| n.parse().unwrap());
    eprintln!("PERJURY_SEED={seed}");
    StdRng::seed_from_u64(seed)
}

#[test]
fn a_secret_anywhere_in_a_client_file_is_neither_stored_nor_sent() {
    let (_turn, rng, home) = (turn(), &mut seeded(), tempfile::tempdir().unwrap());
    let (home, secret) = (home.path(), Alphanumeric.sample_string(rng, 8));
    let mut lines = [
        ("# former", "*"),
        ("sasl.jaas.config", r#"org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="*";"#),
        ("sasl.oauthbearer.client.secret", "*"),
        ("ssl.key.password", "*"),
        ("ssl.truststore.password", "*"),
        ("basic.auth.user.info", "me:*"),
        ("schema.registry.url", "http://me:*@127.0.0.1:9"),
    ]
    .map(|(name, value)| {
        let value = value.replace('*', &(Alphanumeric.sample_string(rng, 4) + &secret));
        format!("{name}{}{value}\n", ["=", " = ", " : "].choose(rng).unwrap())
    });
    lines.shuffle(rng);
    fs::write(home.join("client.properties"), lines.concat()).unwrap();
    let run = "run --command-config client.properties --name application --nodes 1 --nemesis none --time-limit 1s --rate 20";
    let printed = said(home, &[], &Vec::from_iter(run.split(' ')), 2);
    assert!(printed.contains("basic.auth.user.info") && !is_stored(home, &secret));
    let sent = printed + &exported(home) + &shared(home, r#"{"hours":1}"#);
    assert_eq!(sent.lines().find(|line| line.contains(&secret)), None);
}

#[test]
fn a_secret_anywhere_in_commands_environment_or_files_leaves_only_on_request() {
    let _turn = turn();
    let rng = &mut seeded();
    for reset_ends_with in [0, 1] {
        let home = tempfile::tempdir().unwrap();
        let home = home.path();
        let secrets: [String; 8] = std::array::from_fn(|_| Alphanumeric.sample_string(rng, 12));
        let [run, reset, effects, value, inherited, filed, attached, name] = &secrets;
        let name = format!("V{name}");
        fs::write(home.join("client.properties"), format!("login={filed}\n")).unwrap();
        fs::write(home.join("program"), format!("login({attached})\n")).unwrap();
        let mut echo = |secret: &str| {
            let before = ["", "-p", "--token=", "DB_PASS=", "-u me:", "redis://:", "So. "]
                .choose(rng)
                .unwrap();
            let mut words = [
                &format!("{before}{secret}"),
                &format!("${name}"),
                inherited,
                "$(cat client.properties)",
            ];
            words.shuffle(rng);
            format!("echo {} >&2", words.join(" "))
        };
        let options = [
            format!("--run={}; exit 1", echo(run)),
            format!("--reset={}; exit {reset_ends_with}", echo(reset)),
            format!("--effects=command:{}", echo(effects)),
            format!("--value={{id}} {value}"),
            format!("--key={{key}} {inherited}"),
            format!("--pattern=([0-9]+) (?:{inherited})?"),
            format!("--effects=file:{{dir}}/{inherited}"),
            "--attach=program".into(),
        ];
        let options = options.each_ref().map(String::as_str);
        said(home, &[(&name, inherited), ("LOGIN", attached)], &[&APP[..], &options].concat(), 2);
        assert!(!is_stored(home, inherited) && is_stored(home, filed));

        let sent = exported(home) + &shared(home, r#"{"hours":1}"#);
        for secret in &secrets {
            assert_eq!(sent.lines().find(|line| line.contains(secret)), None, "{secret}");
        }

        let include =
            ["evidence", "store/latest", "-o", "all.zip", "--include-application", "--yes"];
        let preview = said(home, &[], &include[..5], 254);
        assert!(!home.join("all.zip").exists());
        said(home, &[], &include, 0);
        let bundle = OpenedBundle::open(fs::read(home.join("all.zip")).unwrap(), "").unwrap();
        assert!(text(bundle.content("report.md").unwrap()).contains("perjury app --run"));
        assert!(said(home, &[], &["replay", "e.zip", "--yes"], 254).contains(include[4]));
        let link = shared(home, r#"{"hours":1,"include_application":true}"#);
        for whole in [preview, text(fs::read(home.join("all.zip")).unwrap()), link] {
            assert!(
                [run, reset, effects, value, filed].iter().all(|secret| whole.contains(*secret))
            );
        }
    }
}

#[test]
fn a_replay_runs_the_same_command_or_says_why_it_cannot() {
    let _turn = turn();
    let home = tempfile::tempdir().unwrap();
    let (home, variable) = (home.path(), [("PW", "made-up-1")]);
    let replay = ["replay", "store/latest", "--yes"];
    let run = "PGPASSWORD=$PW; echo $PGPASSWORD made-up-1 > got; exit 1";
    said(home, &variable, &[&APP[..], &["--run", run]].concat(), 2);
    fs::remove_file(home.join("got")).unwrap();
    assert!(said(home, &[], &replay, 254).contains("without the value of $PW"));
    assert!(said(home, &variable, &replay, 2).contains("without the value of $PW"));
    assert_eq!(fs::read_to_string(home.join("got")).unwrap(), "made-up-1 made-up-1\n");
    assert!(!is_stored(home, "made-up-1"));

    said(home, &[], &[&APP[..], &["--run", "PGPASSWORD=made-up-2 false"]].concat(), 2);
    assert!(said(home, &[], &replay, 254).contains("a secret was removed from `run`"));
}

#[test]
fn the_directory_of_a_trial_is_one_word_however_it_is_quoted() {
    let _turn = turn();
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    let temporary = home.join("build 2'$x");
    fs::create_dir(&temporary).unwrap();
    let reset = r#"touch {dir}/a '{dir}/b' "{dir}/c" && sh -c 'touch {dir}/d' && ls {dir} > seen &&
                   realpath {dir} > real && dirname {dir} > link"#;
    let options = ["--run", "false", "--reset", reset];
    said(home, &[("TMPDIR", temporary.to_str().unwrap())], &[&APP[..], &options].concat(), 2);
    let read = |file: &str| fs::read_to_string(home.join(file)).unwrap();
    assert_eq!(read("seen"), "a\nb\nc\nd\n");
    assert!(Path::new(read("real").trim()).starts_with(temporary.canonicalize().unwrap()));
    assert!(!Path::new(read("link").trim()).is_symlink());
}
