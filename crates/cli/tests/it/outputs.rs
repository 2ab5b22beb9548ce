//! Output files: none replaces an input or a file of a store.

use crate::support::{ended, stderr, stdout};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Output};
use tempfile::TempDir;

const LOST: &str =
    include_str!("../../../../histories/lost-write/leader-killed-before-replication.jsonl");

/// A directory with the history `h.jsonl`, in which scripts run.
struct Desk(TempDir);

impl Desk {
    fn new() -> Desk {
        let desk = Desk(tempfile::tempdir().unwrap());
        fs::write(desk.0.path().join("h.jsonl"), LOST).unwrap();
        desk
    }

    fn run(&self, script: &str) -> Output {
        let mut shell = Command::new("bash");
        let script = format!("umask 022; perjury() {{ \"$0\" -q \"$@\"; }}; {script}");
        shell.args(["-c", &script, env!("CARGO_BIN_EXE_perjury")]).env_remove("PERJURY_STORE");
        ended(shell.current_dir(self.0.path()))
    }

    fn does(&self, script: &str) -> String {
        let output = self.run(script);
        assert!(output.status.success(), "{script}: {}", stderr(&output));
        stdout(&output)
    }

    /// Every file with its checksum.
    fn state(&self) -> String {
        self.does("find . -type f -exec cksum {} + | sort")
    }

    fn refuses(&self, script: &str, why: &str) {
        let (before, output) = (self.state(), self.run(script));
        assert_eq!(output.status.code(), Some(254), "{script}: {}", stderr(&output));
        assert!(stderr(&output).contains(why), "{script}: {}", stderr(&output));
        assert_eq!(self.state(), before, "{script}");
    }
}

/// Every command that takes an input and writes a file. Nothing is sent: the ticket is a dry run.
const WRITERS: [&str; 5] = [
    "perjury shrink $IN -o $OUT",
    "perjury evidence $IN -o $OUT",
    "perjury convert $IN $OUT --to jsonl",
    "perjury check $IN --csv $OUT",
    "perjury ticket $IN -o $OUT --dry-run --tracker gitea --url http://127.0.0.1:9 --project a/b",
];

#[test]
fn no_output_replaces_an_input_under_any_of_its_names() {
    let desk = Desk::new();
    desk.does("mkdir in; ln -s h.jsonl soft; ln h.jsonl hard; ln -s . here; ln -s ../h.jsonl in/a");
    for writer in WRITERS {
        for out in ["h.jsonl", "in/../h.jsonl", "soft", "hard", "here/h.jsonl"] {
            desk.refuses(&format!("IN=h.jsonl OUT={out}; {writer}"), "would overwrite the input");
        }
    }
    desk.does("cp h.jsonl in/b; echo '# none' > known; echo > log; perjury keygen key");
    for script in [
        "perjury check in --csv in/b",
        "perjury check in --csv h.jsonl",
        "perjury shrink - -o h.jsonl < h.jsonl",
        "perjury convert h.jsonl /dev/stdout --to jsonl >> h.jsonl",
        "perjury check h.jsonl --known known --csv known",
        "perjury check h.jsonl --broker-log 1=log --csv log",
        "perjury evidence h.jsonl --sign key -o key",
        "perjury check h.jsonl --keep early --csv h.jsonl",
    ] {
        desk.refuses(script, "would overwrite the input");
    }
    desk.refuses("perjury keygen key", "it exists");
    assert_eq!(desk.0.path().join("key").metadata().unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn no_output_replaces_a_file_of_a_store() {
    let desk = Desk::new();
    desk.does("perjury check h.jsonl --keep a; perjury runs; ln -s store/latest/report.json soft");
    for out in ["store/latest/history.jsonl", "soft", "store/.index/index.sqlite"] {
        for writer in WRITERS.into_iter().chain(["perjury generate --out $OUT"]) {
            desk.refuses(&format!("IN=h.jsonl OUT={out}; {writer}"), "a file of a stored run");
        }
    }
    desk.refuses("perjury check store/latest --csv store/latest/history.jsonl", "would overwrite");
    desk.does("for again in 1 2; do perjury evidence latest -o store/latest/e.zip || exit; done");
}

#[test]
fn generate_replaces_only_what_it_can_make_again() {
    let desk = Desk::new();
    desk.refuses("perjury generate --out h.jsonl", "did not make");
    desk.refuses("perjury generate --out new --truth h.jsonl", "did not make");
    desk.refuses("perjury generate --out new --truth ./new", "another output");
    desk.does(
        "touch out; for shape in native jepsen sized; do for format in jsonl parquet jepsen-edn; do
            perjury generate --operations 20 --shape $shape --format $format --out out --truth truth || exit
        done; done; perjury generate --out out",
    );
}

#[test]
fn the_name_of_a_format_is_not_taken_for_a_file() {
    let desk = Desk::new();
    desk.refuses("perjury shrink h.jsonl -o json", "name of a format");
    desk.refuses("perjury evidence h.jsonl -o markdown", "name of a format");
    desk.does("perjury shrink h.jsonl -o ./json && test -s json");
}

#[test]
fn pipes_devices_and_links_are_written_through() {
    let desk = Desk::new();
    let whole = desk.does("perjury convert h.jsonl - --to jsonl");
    for script in [
        "perjury convert h.jsonl /dev/stdout --to jsonl",
        "perjury convert h.jsonl >(cat) --to jsonl",
        "mkfifo pipe; perjury convert h.jsonl pipe --to jsonl & cat pipe; wait; test -p pipe",
        "echo first > log; perjury convert h.jsonl /dev/stdout --to jsonl >> log; tail -n +2 log",
        "ln -s real link; perjury convert h.jsonl link --to jsonl; test -L link && cat real",
    ] {
        assert_eq!(desk.does(script), whole, "{script}");
    }
    desk.does("perjury evidence h.jsonl -o /dev/stdout > e.zip; perjury verify e.zip");
    desk.does("chmod 640 real; perjury shrink h.jsonl -o link; perjury shrink h.jsonl -o new");
    let mode = |name: &str| desk.0.path().join(name).metadata().unwrap().permissions().mode();
    assert_eq!((mode("real") & 0o777, mode("new") & 0o777), (0o640, 0o644));
}
