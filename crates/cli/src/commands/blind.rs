//! `perjury calibrate --blind`: how many bugs an audit finds that it is not told about, and how soon.

use super::run::Stderr;
use crate::exit;
use crate::output;
use crate::signals::stop_on_signal;
use anyhow::Result;
use perjury_campaign::calibrate::blind::{Blind, Found, median};
use serde_json::json;
use std::collections::BTreeSet;
use std::process::ExitCode;
use tokio_util::sync::CancellationToken;

/// Exits with 1 after a violation on a correct cluster, and with 2 if an audit failed or the calibration was interrupted.
pub(super) fn run(blind: &Blind, as_json: bool, quiet: bool) -> Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let all = runtime.block_on(async {
        let stop = CancellationToken::new();
        stop_on_signal(stop.clone());
        let all = blind.run(&stop, &Stderr { quiet }).await;
        (!stop.is_cancelled()).then_some(all)
    });
    let Some(all) = all else { return Ok(ExitCode::from(exit::UNKNOWN)) };
    let (wall, cpu) = (median(&all, |one| one.spent_ms), median(&all, |one| one.cpu_ms));
    let (bugs, correct): (Vec<&Found>, Vec<&Found>) = all.iter().partition(|one| one.bug.is_some());
    let accused = correct.iter().filter(|one| !one.anomalies.is_empty()).count();
    if as_json {
        let result = json!({"schema": "perjury.blind/1", "median_ms": wall, "median_cpu_ms": cpu, "audits": all});
        output::write(&serde_json::to_string_pretty(&result)?)?;
    } else {
        let mut lines: Vec<String> = all.iter().map(ToString::to_string).collect();
        let found = || bugs.iter().filter(|one| !one.anomalies.is_empty());
        let kinds = |audits: &mut dyn Iterator<Item = &&Found>| {
            audits.map(|one| one.bug).collect::<BTreeSet<_>>().len()
        };
        if !bugs.is_empty() {
            let (n, expected) = (found().count(), found().filter(|one| one.expected).count());
            let (hit, of) = (kinds(&mut found()), kinds(&mut bugs.iter()));
            lines.push(format!("\n{hit} of {of} bugs were found, in {n} of {} audits; {expected} named an anomaly that is expected of the bug.", bugs.len()));
            lines.push(match wall.zip(cpu) {
                Some((wall, cpu)) => format!("The median audit took {} s and {} CPU s to find its first violation, counting the audits that found nothing.", wall / 1000, cpu / 1000),
                None => "The median audit found nothing.".to_owned(),
            });
        }
        let tried = correct.iter().filter(|one| one.problem.is_none()).count();
        lines.extend((tried > 0).then(|| {
            format!("{accused} of {tried} audits of a correct cluster reported a violation.")
        }));
        output::write(&lines.join("\n"))?;
    }
    Ok(ExitCode::from(match (accused, all.iter().any(|one| one.problem.is_some())) {
        (1.., _) => exit::INVALID,
        (0, true) => exit::UNKNOWN,
        (0, false) => exit::VALID,
    }))
}
