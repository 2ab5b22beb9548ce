//! What an application's commands are given, and what of them is stored, exported and replayed.

use crate::private::exports::{exported, is_stored, said, seeded, shared, text};
use crate::support::turn;
use perjury_evidence::OpenedBundle;
use rand::distr::{Alphanumeric, SampleString};
use rand::seq::{IndexedRandom, SliceRandom};
use std::fs;
use std::path::Path;

const APP: [&str; 5] = ["app", "--input", "a", "--effects", "topic:b"];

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

        let include = ["evidence", "store/latest", "-o", "all.zip", "--include-private", "--yes"];
        let preview = said(home, &[], &include[..5], 254);
        assert!(!home.join("all.zip").exists());
        said(home, &[], &include, 0);
        let bundle = OpenedBundle::open(fs::read(home.join("all.zip")).unwrap(), "").unwrap();
        assert!(text(bundle.content("report.md").unwrap()).contains("perjury app --run"));
        assert!(said(home, &[], &["replay", "e.zip", "--yes"], 254).contains("--include-private"));
        let link = shared(home, r#"{"hours":1,"include_private":true}"#);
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
