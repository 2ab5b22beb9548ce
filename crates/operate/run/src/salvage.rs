//! Salvages a run whose writer has died.

use crate::judge::{CheckConfig, with_reason};
use crate::judge_run::{judge_run, memory_limit};
use chrono::Utc;
use perjury_store::{ReportView, RunDir, StoreError, WriterState};

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunEnd {
    /// Whether it did all that was planned.
    pub complete: bool,
    /// What the report says, when there is one.
    pub verdict: Option<String>,
    /// Why it was cut short, or why there is no report.
    pub problem: Option<String>,
}

/// Finishes a run directory whose writer has died: checks and marks what it left. A directory that its writer had
/// finished is only read. Idempotent.
///
/// # Errors
/// [`StoreError`] when the directory cannot be read or written.
pub fn salvage(dir: &RunDir, check_config: &CheckConfig, why: &str) -> Result<RunEnd, StoreError> {
    let report: Option<ReportView> = dir.report()?;
    let status = dir.status()?;
    let complete = status.as_ref().is_some_and(|s| s.status == WriterState::Complete);
    let reason = status.as_ref().and_then(|s| s.reason.clone());
    if let Some(report) = report {
        if !complete && reason.is_none() {
            dir.mark_interrupted(Utc::now(), why)?;
        }
        let problem = (!complete).then(|| reason.unwrap_or_else(|| why.to_owned()));
        return Ok(RunEnd { complete, verdict: Some(report.verdict), problem });
    }
    let why = crate::crash::record(dir).or(reason).unwrap_or_else(|| why.to_owned());
    if dir.file("history.jsonl")?.is_none() {
        dir.mark_interrupted(Utc::now(), &why)?;
        return Ok(RunEnd { complete: false, verdict: None, problem: Some(why) });
    }
    match judge_run(dir, check_config, memory_limit(dir)) {
        Ok(report) => {
            let report = with_reason(report, "interrupted", &why);
            dir.write_report(&report)?;
            dir.mark_interrupted(Utc::now(), &why)?;
            let verdict = serde_json::to_value(report.verdict).ok();
            let verdict = verdict.and_then(|v| v.as_str().map(str::to_owned));
            Ok(RunEnd { complete: false, verdict, problem: Some(why) })
        }
        Err(error) => {
            let problem = format!("{why}; cannot check what it recorded: {error}");
            dir.mark_interrupted(Utc::now(), &problem)?;
            Ok(RunEnd { complete: false, verdict: None, problem: Some(problem) })
        }
    }
}
