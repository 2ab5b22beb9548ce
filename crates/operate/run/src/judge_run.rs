//! Checks the history of a run: in memory if it fits, and otherwise by `perjury check --memory` in a process of its own.

use crate::judge::CheckConfig;
use bytesize::ByteSize;
use perjury_checker::Report;
use perjury_formats::IntakeError;
use perjury_reader::{LONG_HISTORY_BYTES, keep_first_screen};
use perjury_store::RunDir;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, Output, Stdio};

/// How many bytes to allow for an event. That is generous: `web/manual/benchmarks.md` has what an operation, two events, takes.
const BYTES_AN_EVENT: u64 = 150;
/// Few lines of a run's history are shorter.
const BYTES_A_LINE: u64 = 100;
/// The exit code with which `perjury check` refuses its input, or the folder for what exceeds the memory.
const REFUSED: i32 = 254;

/// Why the history of a run has no report.
#[derive(Debug, thiserror::Error)]
pub enum JudgeError {
    /// It cannot be read.
    #[error(transparent)]
    Intake(#[from] IntakeError),
    /// The process that checks a long history failed, for this reason.
    #[error(
        "the check of the history failed: {0}; `perjury check --save --memory SIZE` on the run's directory tries again"
    )]
    Failed(String),
}

/// The memory that the check of a run may use, if it would take more: half of what is free.
pub(crate) fn memory_limit(dir: &RunDir) -> Option<ByteSize> {
    // Tests want a limit for short runs.
    if let Some(wanted) = std::env::var_os("PERJURY_CHECK_MEMORY") {
        return wanted.to_str()?.parse().ok();
    }
    let in_segments = dir.header().ok()??["part"]["first"].as_u64().unwrap_or(0);
    let events = in_segments + dir.history_path().metadata().ok()?.len() / BYTES_A_LINE;
    let most = perjury_platform::memory::available()? / 2;
    (events.saturating_mul(BYTES_AN_EVENT) > most).then_some(ByteSize::b(most))
}

/// Checks the history of a run within this [limit](memory_limit), and keeps what its page needs first.
pub(crate) fn judge_run(
    dir: &RunDir,
    config: &CheckConfig,
    limit: Option<ByteSize>,
) -> Result<Report, JudgeError> {
    let limited = limit.map(|limit| within(dir, config, limit)).transpose()?.flatten();
    let (report, extras) = match limited {
        Some(report) => (report, 0),
        None => {
            let (history, report) = config.check_file(&dir.history_path())?;
            (report, history.extras_weight())
        }
    };
    keep_first_screen(dir, extras, &report, LONG_HISTORY_BYTES);
    Ok(report)
}

/// The report of `perjury check`; nothing if it refuses to begin.
fn within(
    dir: &RunDir,
    config: &CheckConfig,
    limit: ByteSize,
) -> Result<Option<Report>, JudgeError> {
    let Output { status, stdout, stderr } =
        check(dir, config, limit).map_err(|error| JudgeError::Failed(error.to_string()))?;
    let said = String::from_utf8_lossy(&stderr);
    let why = said
        .lines()
        .next_back()
        .map_or(status.to_string(), |last| last.trim_start_matches("perjury: ").to_owned());
    match status.code() {
        Some(0..=2) => serde_json::from_slice(&stdout)
            .map(Some)
            .map_err(|error| JudgeError::Failed(error.to_string())),
        Some(REFUSED) => {
            tracing::warn!(why, "the history is checked in memory");
            Ok(None)
        }
        Some(_) => Err(JudgeError::Failed(why)),
        None => Err(JudgeError::Failed(status.to_string())),
    }
}

fn check(dir: &RunDir, config: &CheckConfig, limit: ByteSize) -> io::Result<Output> {
    let mut child = Command::new(perjury_platform::processes::own_program()?)
        .arg0("perjury")
        .args(["--quiet", "--until-eof", "check", "--output=json"])
        .arg(format!("--memory={}", limit.as_u64()))
        .arg(format!("--search-memory={}", config.options.search_bytes >> 20))
        .arg(format!("--search-time={}ms", config.search_time.as_millis()))
        .args(&config.arguments)
        .arg(dir.path().canonicalize()?)
        // A run that is interrupted on its terminal is still checked.
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    // The child exits when this process does.
    let _held = child.stdin.take();
    child.wait_with_output()
}
