//! A new user's first mistakes: the message says what to change, and a wrong path leaves nothing behind.

use crate::support;
use crate::support::{binary, ended_within};
use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

/// The time limit of a command: one that is not rejected would keep running.
const LIMIT: Duration = Duration::from_secs(60);

/// Runs the command in this folder and returns all its output. It must exit with code 254.
fn refused(folder: &Path, args: &[&str]) -> String {
    let mut command = binary();
    command.current_dir(folder).env_remove("CHRONIK_SERVER").args(args);
    let output = ended_within(&mut command, LIMIT);
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(254), "{args:?}: {text}");
    text
}

#[test]
fn a_path_or_a_run_that_is_not_there_says_what_to_give_and_is_not_made() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("empty")).unwrap();
    let cases: [(&[&str], &[&str]); 14] = [
        (&["check", "nope.jsonl"], &["nope.jsonl", "give a history file or a run directory"]),
        (&["check", "store/latest"], &["`perjury run` makes a run"]),
        (&["check", "empty"], &["STORE/NAME/TIME"]),
        (&["evidence", "store/latest"], &["there is no store/latest", "NAME/TIME"]),
        (&["evidence", "a/b"], &["there is no a/b", "`perjury run` makes a run"]),
        (
            &["ticket", "a/b", "--tracker", "gitea", "--url", "http://[::1]", "--project", "a/b"],
            &["there is no a/b"],
        ),
        (&["verify", "nope.zip"], &["perjury evidence made"]),
        (&["replay", "a/b"], &["NAME/TIME of a run"]),
        (&["reindex", "--store", "stroe"], &["there is no directory named stroe", "--store"]),
        (
            &["prune", "--keep-days", "3", "--store", "stroe"],
            &["there is no directory named stroe"],
        ),
        (&["campaign", "--store", "stroe", "list"], &["there is no directory named stroe"]),
        (&["campaign", "--store", "empty", "show", "x"], &["`perjury campaign list`"]),
        (&["doctor", "--compare", "a", "b"], &["cannot compare a", "two run directories"]),
        (
            &["run", "--store", "/dev/null/x"],
            &["choose a directory that you can write to with --store"],
        ),
    ];
    for (args, expected) in cases {
        let said = refused(folder.path(), args);
        for part in expected {
            assert!(said.contains(part), "{args:?}: {part:?} is not in {said}");
        }
    }
    let left = std::fs::read_dir(folder.path()).unwrap().map(|e| e.unwrap().file_name());
    assert_eq!(left.collect::<Vec<_>>(), ["empty"]);
}

#[test]
fn a_broker_that_is_down_says_what_to_do() {
    let folder = tempfile::tempdir().unwrap();
    let free = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let attach =
        |address: &str| refused(folder.path(), &["doctor", "--cluster", "attach", "-b", address]);
    let down = attach(&free);
    assert!(down.contains(&free) && down.contains("start the broker"), "{down}");
    assert!(attach("127.0.0.1").contains("host:port"));
    assert!(attach("no-such-host.invalid:9092").contains("the host and port"));
    // A port on which no broker responds.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let told = attach(&silent.local_addr().unwrap().to_string());
    assert!(told.contains("Kafka listener"), "{told}");
}

#[test]
fn an_address_that_cannot_be_listened_on_says_which_can() {
    let folder = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    for words in [["serve"], ["demo"]] {
        let said = refused(folder.path(), &[&words[..], &["--bind", &address]].concat());
        assert!(said.contains("choose another port"), "{words:?}: {said}");
    }
    let foreign = refused(folder.path(), &["serve", "--bind", "192.0.2.1:8080"]);
    assert!(foreign.contains("127.0.0.1"), "{foreign}");
    let no_address = refused(folder.path(), &["serve", "--bind", "8080"]);
    assert!(no_address.contains("127.0.0.1:8080"), "{no_address}");
}

#[test]
fn a_program_that_the_cluster_does_not_take_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    for (cluster, expected) in
        [("kafka", "--cluster-version"), ("attach", "starts no nodes"), ("command", "--layout")]
    {
        let said = refused(folder.path(), &["run", "--cluster", cluster, "--binary", "server"]);
        assert!(said.contains(expected), "{cluster}: {said}");
    }
    let said = refused(folder.path(), &["run", "--cluster", "chronik"]);
    assert!(said.contains("--binary PATH") && said.contains("CHRONIK_SERVER"), "{said}");
}

#[test]
fn a_run_that_may_not_open_enough_files_and_sockets_says_so_before_it_starts() {
    let folder = tempfile::tempdir().unwrap();
    let mut limited = std::process::Command::new("sh");
    limited.args(["-c", "ulimit -n 120 && exec \"$0\" run --time-limit 5s --store \"$1\""]);
    limited.args([env!("CARGO_BIN_EXE_perjury"), folder.path().to_str().unwrap()]);
    let output = support::ended(&mut limited);
    let said = support::stderr(&output);
    assert_eq!(output.status.code(), Some(254), "{said}");
    assert!(said.contains("files and sockets") && said.contains("ulimit -n"), "{said}");
}

#[test]
fn a_name_that_is_no_folder_is_a_mistake_of_the_command_line() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["../outside", "a/b", ".hidden"] {
        let said = refused(folder.path(), &["run", "--name", name]);
        assert!(said.contains("not a valid run name"), "{name}: {said}");
    }
}

#[test]
fn programs_are_not_taken_from_a_folder_where_anybody_may_leave_them() {
    let shared = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(shared.path().join("perjury-cache/kafka/9.9.9")).unwrap();
    let mut command = binary();
    command.args(["doctor", "--cluster", "kafka", "--cluster-version", "9.9.9"]);
    // A service has no HOME. Without Maven nothing is fetched either.
    for name in ["HOME", "XDG_CACHE_HOME", "PERJURY_CACHE"] {
        command.env_remove(name);
    }
    let output = ended_within(command.env("PATH", "").env("TMPDIR", shared.path()), LIMIT);
    let said = support::stderr(&output);
    assert!(said.contains("mvn is not installed"), "{said}");
}

#[test]
fn nobody_has_to_read_to_the_end_what_a_command_prints() {
    let store = tempfile::tempdir().unwrap();
    let doctor = ["doctor", "--no-start", "--store", store.path().to_str().unwrap()];
    for args in [&["testbed", "bugs"][..], &["run", "--dry-run"], &doctor] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = binary().args(args).stdout(writer).output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{args:?}: {}", support::stderr(&output));
    }
}

#[test]
fn the_bundle_of_a_history_from_elsewhere_has_nothing_to_replay() {
    let folder = tempfile::tempdir().unwrap();
    let history =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../../histories/duplicate/retried-batch.jsonl");
    ended_within(binary().current_dir(&folder).args(["evidence", history, "-o", "a.zip"]), LIMIT);
    let said = refused(folder.path(), &["replay", "a.zip"]);
    assert!(said.contains("a.zip has no plan"), "{said}");
}

#[test]
fn a_part_of_a_name_leads_to_its_explanation() {
    assert!(
        refused(Path::new("."), &["explain", "late-end"])
            .contains("did you mean late-end-of-transaction?")
    );
    for (name, said) in [
        ("late-end-of-transaction", "KAFKA-17754"),
        ("late-offset-commit", "KAFKA-15449"),
        ("g1a", "What to do:"),
        ("txn", "Workload txn"),
    ] {
        let text = support::stdout(&support::perjury(&["explain", name]));
        assert!(text.contains(said), "{text}");
    }
}
