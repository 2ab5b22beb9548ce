//! `perjury calibrate --real`: audits the releases of Apache Kafka that have published bugs, and one that has the fixes.

use super::audit::{Request, execute};
use super::run::Stderr;
use crate::{exit, output};
use anyhow::Result;
use perjury_campaign::audit::real::Real;
use perjury_campaign::audit::{AuditPlan, Scorecard};
use perjury_run::{Console, Settings, Span};
use serde_json::{Value, json};
use std::path::Path;
use std::process::ExitCode;

/// The audits of each release.
pub(super) struct Audits<'a> {
    pub(super) seeds: Vec<u64>,
    pub(super) time_limit: Option<Span>,
    pub(super) store: &'a Path,
}

/// What `--output json` prints.
pub(crate) fn result(real: &Real, cards: &[Scorecard]) -> Value {
    json!({"schema": "perjury.real/1", "bugs": real, "audits": cards})
}

/// Exits with 1 if a bug was reported on a release with its fix, and with 2 if an audit failed or was interrupted.
pub(super) fn run(
    mut real: Real,
    audits: &Audits<'_>,
    as_json: bool,
    quiet: bool,
) -> Result<ExitCode> {
    let (releases, mut cards) = (real.releases(), Vec::new());
    let wanted = audits.seeds.len() * releases.len();
    let all = audits.seeds.iter().flat_map(|seed| releases.iter().map(move |one| (*seed, one)));
    for (seed, (&subject, until)) in all {
        let settings = Settings {
            cluster: Some("kafka".into()),
            cluster_version: Some(subject.version.into()),
            client: subject.client.map(Into::into),
            ..Settings::default()
        };
        let audit = AuditPlan {
            time_limit: audits.time_limit,
            until: until.clone(),
            ..AuditPlan::default()
        };
        let name =
            &Vec::from_iter(["kafka", subject.version].into_iter().chain(subject.client)).join("-");
        let (ended, _) =
            execute(Request { name, seed, settings, audit, store: audits.store }, quiet)?;
        let Some(card) = Scorecard::of(&ended).filter(|_| ended.state.is_over()) else { break };
        // An audit that tried nothing says nothing about a fix.
        if card.effort.faults == 0 {
            output::to_stderr(&format!("{name}: no fault was witnessed. {}", card.answer));
            break;
        }
        let found = Vec::from_iter(card.findings.iter().filter_map(|one| one.signature.as_deref()));
        let found = if found.is_empty() { "no violation".to_owned() } else { found.join(", ") };
        Stderr { quiet }.print(&format!("{} of {wanted}  {name} · {found}", cards.len() + 1));
        real.count(subject, &card);
        cards.push(card);
    }
    output::write(&match as_json {
        true => serde_json::to_string_pretty(&result(&real, &cards))?,
        false => real.to_string(),
    })?;
    Ok(ExitCode::from(match (real.accuses_a_fix(), cards.len() < wanted) {
        (true, _) => exit::INVALID,
        (false, true) => exit::UNKNOWN,
        (false, false) => exit::VALID,
    }))
}
