//! The manual's page of limits against the constants that set them, and against what the program refuses.

use crate::support::{HEADER, perjury, stderr};

/// A row of the page, the source file below `crates/`, and its constant. Most are private, so they are read from the source.
const CONSTANTS: &str = "\
line | history/src/lines.rs | LINE_BYTES_MAX
nesting of a value in EDN | history/src/edn/datum.rs | DEPTH_MAX
bytes that identify the format | intake/src/lib.rs | FIRST_BYTES
list for `--known` | cli/src/known.rs | BYTES_MAX
expansion | intake/src/unpack.rs | RATIO_MAX
output before the expansion is checked as it goes | intake/src/unpack.rs | HEAD_START_BYTES
white space in a row | intake/src/unpack.rs | BLANK_BYTES_MAX
one unpacked file | intake/src/lib.rs | UNPACKED_BYTES_MAX
layers | intake/src/unpack.rs | LAYERS_MAX
files in an archive or a directory | intake/src/archive.rs | MEMBERS_MAX
files that are read as logs of clients | intake/src/archive.rs | LOGS_MAX
rows and items in any file | parquet/src/lib.rs | FREE
decompressed pages in any file | parquet/src/lib.rs | FREE_BYTES
expansion of pages beyond that | parquet/src/lib.rs | RATIO_MAX
one decompressed page | parquet/src/pages.rs | PAGE_BYTES_MAX
clauses for an isolation level | isolation/src/solve.rs | CLAUSES_MAX
faults in a schedule | worker/src/schedule.rs | FAULTS_MAX
plan file | campaign/src/matrix.rs | PLAN_BYTES_MAX
runs of a campaign | campaign/src/matrix.rs | RUNS_MAX
unfinished campaigns in a store | campaign/src/campaign_store.rs | UNFINISHED_MAX
waiting runs in a store | campaign/src/campaign_store.rs | QUEUED_RUNS_MAX
report, plan or status of a run | store/src/run_dir.rs | JSON_BYTES_MAX
bundle | evidence/src/container.rs | BUNDLE_BYTES_MAX
history or other file in a bundle | evidence/src/container.rs | MEMBER_BYTES_MAX
all files of a bundle, unpacked | evidence/src/container.rs | TOTAL_BYTES_MAX
bytes of the one-file report | evidence/src/data.rs | PAGE_BYTES_MAX
characters of a ticket | evidence/src/ticket.rs | BODY_CHARS_MAX
time for a tracker's answer | cli/src/commands/ticket.rs | ANSWER_TIME_MAX
requests in a burst | server/src/access/rate.rs | REQUESTS
wrong tokens from one address | server/src/access/rate.rs | WRONG_TOKENS
upload | server/src/routes/upload.rs | UPLOAD_BYTES_MAX
time to check an upload | server/src/judge.rs | TIME_MAX
any other request body | server/src/requests.rs | BODY_BYTES_MAX
path and query | server/src/requests.rs | ADDRESS_BYTES_MAX
time to answer, except for uploads | server/src/requests.rs | REQUEST_TIME_MAX
requests in progress | server/src/lib.rs | CONCURRENCY_MAX
event streams | server/src/lib.rs | STREAMS_MAX
hours of a shared link | server/src/routes/session.rs | SHARE_HOURS_MAX
waiting messages | server/src/webhook.rs | WAITING_MAX";

/// The first whole number in a text, whatever separates its thousands.
fn number(text: &str) -> u64 {
    let from = text.find(|c: char| c.is_ascii_digit()).unwrap();
    let figure = text[from..].chars().take_while(|c| c.is_ascii_digit() || ",_".contains(*c));
    figure.filter(char::is_ascii_digit).collect::<String>().parse().unwrap()
}

/// The limit that the page states in this row; a size in bytes.
fn stated(what: &str) -> u64 {
    let page = std::fs::read_to_string("../../web/manual/limits.md").unwrap();
    let row = page.lines().find_map(|line| line.strip_prefix(&format!("| {what} |")));
    let limit = row.expect(what).split('|').next().unwrap();
    let unit = ["KiB", "MiB", "GiB"].iter().position(|unit| limit.contains(unit));
    number(limit) << unit.map_or(0, |unit| 10 * (unit + 1))
}

#[test]
fn the_manual_states_the_constants() {
    for row in CONSTANTS.lines() {
        let [what, file, name] = row.split(" | ").collect::<Vec<_>>()[..] else { panic!("{row}") };
        let source = std::fs::read_to_string(format!("../{file}")).expect(row);
        let (_, rest) = source.split_once(&format!("const {name}:")).expect(row);
        let value = rest.split(['=', ';']).nth(1).unwrap();
        let value = match value.split_once("<<") {
            Some((base, shift)) => number(base) << number(shift),
            None => value.split('*').map(number).product(),
        };
        assert_eq!(stated(what), value, "{row}");
    }
}

#[test]
fn a_run_may_reach_each_limit_but_not_exceed_it() {
    for (what, option) in [
        ("nodes", "--nodes"),
        ("clients", "--concurrency"),
        ("operations per second", "--rate"),
        ("partitions", "--partitions"),
        ("bytes of a record", "--record-size"),
    ] {
        let code = |n: u64| perjury(&["run", "--dry-run", option, &n.to_string()]).status.code();
        assert_eq!([code(stated(what)), code(stated(what) + 1)], [Some(0), Some(254)], "{what}");
    }
}

#[test]
fn a_value_may_nest_as_deeply_as_the_manual_says() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("history.jsonl");
    let most = usize::try_from(stated("nesting of a value in JSON")).unwrap();
    for (levels, code) in [(most, 0), (most + 1, 254)] {
        let value = "[".repeat(levels) + &"]".repeat(levels);
        let event = format!(r#"{{"process":0,"type":"invoke","f":"write","value":{value}}}"#);
        std::fs::write(&path, format!("{HEADER}{event}\n")).unwrap();
        let output = perjury(&["convert", path.to_str().unwrap(), "-", "--to", "jsonl"]);
        assert_eq!(output.status.code(), Some(code), "{levels}: {}", stderr(&output));
    }
}
