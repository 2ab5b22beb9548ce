//! Who may read a store, and pruning it when its disk is full.

use crate::support::service::Service;
use crate::support::{self, binary, ended, perjury, stderr, stdout};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::mpsc;
use std::time::Duration;

const LOST: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../histories/lost-write/leader-killed-before-replication.jsonl"
);
/// `runs N` keeps that many runs of 300 kB in the store `s`, all with the same finding.
const SHELL: &str = r#"
    set -e; umask 022
    perjury() { "$PERJURY" -q "$@"; }
    runs() { for n in $(seq $1); do
        perjury check "$LOST" --keep a --store s >/dev/null || test $? = 1
        head -c 300000 /dev/zero > s/latest/wire.pcapng
    done; }
    fill() { cat /dev/zero > ballast 2>/dev/null || true; }
"#;

fn script(mut shell: Command, dir: &Path, text: &str) -> Output {
    shell.args(["-c", &format!("{SHELL}{text}")]).current_dir(dir).env_remove("PERJURY_STORE");
    ended(shell.env("PERJURY", env!("CARGO_BIN_EXE_perjury")).env("LOST", LOST))
}

fn does(dir: &Path, text: &str) -> String {
    let output = script(Command::new("bash"), dir, text);
    assert!(output.status.success(), "{text}: {}", stderr(&output));
    stdout(&output)
}

/// A shell in a mount namespace of its own, which needs no root where users may make namespaces.
fn unshared() -> Option<Command> {
    let shell = || {
        let mut unshare = Command::new("unshare");
        unshare.args(["--map-root-user", "--mount", "bash"]);
        unshare
    };
    let dir = tempfile::tempdir().unwrap();
    let tried = shell().args(["-c", "mount -t tmpfs tmpfs \"$0\""]).arg(dir.path()).output();
    tried.is_ok_and(|tried| tried.status.success()).then(shell)
}

/// Answers one request with this body, and passes on the body of the request.
fn answer_once(listener: TcpListener, answer: &'static str) -> mpsc::Receiver<String> {
    let (sender, received) = mpsc::channel();
    std::thread::spawn(move || {
        let mut request = BufReader::new(listener.accept().unwrap().0);
        let head = (&mut request).lines().map(Result::unwrap).take_while(|line| !line.is_empty());
        let length = |line: String| line.strip_prefix("content-length: ")?.parse::<usize>().ok();
        let mut body = vec![0; head.filter_map(length).sum()];
        request.read_exact(&mut body).unwrap();
        let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}", answer.len());
        write!(request.get_mut(), "{head}\r\n\r\n{answer}").unwrap();
        sender.send(String::from_utf8(body).unwrap())
    });
    received
}

fn mode(path: impl AsRef<Path>) -> u32 {
    path.as_ref().metadata().unwrap().permissions().mode() & 0o777
}

#[test]
fn a_store_is_closed_to_others_by_whatever_creates_it_or_writes_to_it() {
    let dir = tempfile::tempdir().unwrap();
    let at = |name: &str| dir.path().join(name);
    let writers = [
        "runs 1",
        "perjury token create t$RANDOM --store s",
        "perjury campaign run first-look --detach --store s",
    ];
    for writer in writers {
        does(dir.path(), &format!("rm -rf s; {writer}"));
        assert_eq!(mode(at("s")), 0o700, "{writer}");
    }
    does(dir.path(), "runs 1; chmod -R go+rX s; perjury check s/latest || true");
    assert_eq!(mode(at("s")), 0o755, "reading changes nothing");
    for writer in writers.into_iter().chain(["perjury check s/latest --save || true"]) {
        does(dir.path(), &format!("chmod -R go+rX s; {writer}"));
        assert_eq!(["s", "s/a", "s/.campaigns"].map(|name| mode(at(name))), [0o700; 3], "{writer}");
    }
}

#[test]
fn the_users_files_in_a_store_keep_their_permissions_and_are_never_pruned() {
    let dir = tempfile::tempdir().unwrap();
    let at = |name: &str| dir.path().join("s").join(name);
    does(
        dir.path(),
        "mkdir -p s/a/notes s/photos/2020; head -c 1500000 /dev/zero > s/photos/2020/1",
    );
    does(dir.path(), "runs 6; perjury campaign run first-look --detach --store s");
    assert_eq!([".", "a", "a/notes", "photos"].map(|name| mode(at(name))), [0o755; 4]);
    assert_eq!(["latest", ".campaigns"].map(|name| mode(at(name))), [0o700; 2]);

    let prune = |size| perjury(&["prune", "--max-size", size, "--store", at("").to_str().unwrap()]);
    let in_vain = prune("2MB");
    assert_eq!((in_vain.status.code(), stdout(&in_vain)), (Some(254), String::new()));
    let said = stderr(&in_vain);
    assert!(said.contains("s/photos (1.5 MB)") && said.contains("examples of findings"), "{said}");
    let reached = prune("3MB");
    assert!(reached.status.success() && stdout(&reached).contains("is gone"), "{reached:?}");
    assert!(at("photos/2020/1").exists() && at("a/notes").exists() && at("latest").is_dir());
    assert!(perjury_store::disk_usage(&at("")) <= 3_000_000);
}

#[test]
fn pruning_frees_a_full_disk_and_changes_no_count() {
    for before in ["", "perjury runs --store s >/dev/null"] {
        let Some(shell) = unshared() else { return support::left_out("no mount namespaces") };
        let dir = tempfile::tempdir().unwrap();
        let text = format!(
            "mount -t tmpfs -o size=6m tmpfs .; cd \"$PWD\"; runs 6; {before}
            fill; perjury findings --store s
            perjury prune --store s --keep-days 1 || echo \"exit $?\"
            perjury prune --store s --max-size 1MB | wc -l
            head -c 500000 /dev/zero > room; perjury findings --store s"
        );
        let output = script(shell, dir.path(), &text);
        let (said, printed) = (stderr(&output), stdout(&output));
        assert!(output.status.success() && said.contains("still full"), "{said}");
        let [first, "exit 254", gone, last] = Vec::from_iter(printed.lines())[..] else {
            panic!("{printed}")
        };
        assert!(first.contains("6 of 6"), "{first}");
        assert_eq!((gone.trim(), last), ("4", first));
    }
}

/// Needs no namespace: the record of a deleted run cannot be written.
#[test]
fn a_run_that_cannot_be_counted_stays_and_prune_fails() {
    let dir = tempfile::tempdir().unwrap();
    does(dir.path(), "runs 5; mkdir -p s/.campaigns/gone/a.jsonl");
    let store = dir.path().join("s");
    let output = ended(binary().args(["prune", "--max-size", "1MB", "--store"]).arg(&store));
    assert_eq!((output.status.code(), stdout(&output)), (Some(255), String::new()));
    assert!(stderr(&output).contains("could not be deleted"), "{}", stderr(&output));
    assert_eq!(does(dir.path(), "ls s/a/2*/history.jsonl").lines().count(), 5);
}

#[test]
fn a_ticket_keeps_its_run_however_the_run_was_named() {
    for run in ["latest", "s/latest/history.jsonl"] {
        let (dir, tracker) =
            (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
        let url = format!("http://{}", tracker.local_addr().unwrap());
        let _filed = answer_once(tracker, r#"{"number": 1, "html_url": "https://bugs.example/1"}"#);
        let text = format!(
            "keep() {{ perjury check \"$LOST\" --config acks=1 --keep a --store s >/dev/null || test $? = 2; }}
            keep; echo \"$(readlink s/latest) is gone\" > expected; keep
            PERJURY_GITHUB_TOKEN=made-up perjury ticket {run} --store s --tracker github --url {url} --project a/b
            keep; perjury prune --store s --keep-newest 1 | diff - expected >&2"
        );
        assert_eq!(does(dir.path(), &text), "https://bugs.example/1\n");
    }
}

#[test]
fn prune_keeps_what_a_plan_keeps() {
    let dir = tempfile::tempdir().unwrap();
    let text = r#"
        for n in 1 2 3; do
            perjury check "$LOST" --config acks=1 --keep a --store s >/dev/null || test $? = 2
        done
        printf 'name = "a"\n[keep]\nnewest = 2\n' > plan.toml
        perjury campaign run plan.toml --detach --store s >/dev/null
        perjury prune --store s --max-size 1GB; perjury prune --store s --keep-newest 0
    "#;
    assert_eq!(does(dir.path(), text).lines().count(), 1);
}

#[test]
fn a_link_that_only_the_server_knows_keeps_its_run() {
    let dir = tempfile::tempdir().unwrap();
    let ids = does(dir.path(), "runs 7; cd s; ls -d a/2*");
    let (store, shared) = (dir.path().join("s"), ids.lines().nth(1).unwrap());
    let service = Service::start(&store, &[]);
    let made = ureq::post(service.at(&format!("/api/v1/runs/{shared}/share")))
        .header("authorization", format!("Bearer {}", service.token()))
        .header("content-type", "application/json")
        .send(r#"{"hours": 1}"#);
    assert!(made.is_ok(), "{made:?}");
    let gone = does(dir.path(), "perjury prune --store s --max-size 1MB || true");
    assert!(gone.contains("is gone") && store.join(shared).exists(), "{gone}");
}

#[test]
fn a_timetable_that_is_due_on_a_full_disk_sends_a_message() {
    let Some(mut shell) = unshared() else { return support::left_out("no mount namespaces") };
    let (dir, hook) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    // The timetable becomes due once the server listens and the disk is full. The server ends with the script's input.
    let text = r#"
        mkdir disk; mount -t tmpfs -o size=4m tmpfs disk; cd disk
        perjury campaign run first-look --cron '0 0 1 1 *' --store s
        sed 's/"next":"2.../"next":"2020/' s/.timetables/first-look.json > s/due
        "$PERJURY" serve --store s --bind 127.0.0.1:0 --notify "$HOOK" > ../said & trap "kill $!" EXIT
        for n in $(seq 600); do grep -q http ../said && break; sleep 0.1; done
        fill; mv s/due s/.timetables/first-look.json; fill; cat
    "#;
    shell.args(["-c", &format!("{SHELL}{text}")]).current_dir(dir.path());
    shell.env("PERJURY", env!("CARGO_BIN_EXE_perjury"));
    shell.env("HOOK", format!("http://{}/", hook.local_addr().unwrap()));
    let mut child = shell
        .stdin(std::process::Stdio::piped())
        .stdout(std::process::Stdio::null())
        .spawn()
        .unwrap();
    let received = answer_once(hook, "");
    let message = received.recv_timeout(Duration::from_secs(120));
    child.wait().unwrap();
    let message = message.unwrap();
    assert!(
        message.contains("first-look could not start") && message.contains("is full"),
        "{message}"
    );
}
