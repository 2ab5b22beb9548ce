//! An audit that is divided among machines. Each shard explores by itself, and the server adds up their runs.

use super::behaviour::Behaviour;
use super::{Audit, TIME_LIMIT_MAX, Turn};
use crate::public_plan::public_run_plan;
use crate::shards::Shard;
use perjury_run::Span;
use perjury_store::RunDir;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// What one run of an audit set out to do. It has no outcome, since the server works that out itself.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AuditTurn {
    turn: Turn,
    /// How long its round took, for the first run of that round.
    pub(crate) took_ms: u64,
}

impl AuditTurn {
    pub(crate) fn is_repetition(&self) -> bool {
        self.turn.repeats.is_some()
    }
}

impl Audit {
    /// The turn of a run, once its round has ended.
    pub(crate) fn turn(&self, run: usize) -> Option<AuditTurn> {
        let mut turn = self.turns.get(run)?.clone();
        Some(AuditTurn { took_ms: turn.outcome.take()?.took_ms, turn })
    }

    /// Whether a run has findings, and all of them are of librdkafka in place of the audited library.
    pub(crate) fn only_stand_in_failed(&self, run: usize) -> bool {
        let outcome = self.turns.get(run).and_then(|turn| turn.outcome.as_ref());
        let findings = outcome.map(|one| one.findings.as_slice()).unwrap_or_default();
        !findings.is_empty() && findings.iter().all(|one| one.is_of_stand_in)
    }

    /// This audit without the private text of its plans, to be sent to a server.
    #[must_use]
    pub fn without_private_text(&self) -> Audit {
        Audit {
            bases: self.bases.iter().filter_map(public_run_plan).collect(),
            sequences: self.sequences.as_ref().and_then(public_run_plan),
            ..self.clone()
        }
    }

    /// The audit of so many shards like this one, before any run.
    pub(crate) fn for_shards(&self, count: u32) -> Audit {
        Audit {
            time_limit_ms: self.time_limit_ms.clamp(1000, Span(TIME_LIMIT_MAX).millis())
                * u64::from(count),
            survey: None,
            turns: Vec::new(),
            behaviour: Behaviour::default(),
            ..self.without_private_text()
        }
    }

    /// Takes in a run that a shard has uploaded.
    pub(crate) fn receive(
        &mut self,
        turn: AuditTurn,
        shard: Shard,
        dir: &RunDir,
        problem: Option<&str>,
    ) {
        let AuditTurn { turn, took_ms } = turn;
        // Faults are told apart by their rounds, so no two shards may share a round's number.
        let round =
            turn.round.map(|own| own.saturating_mul(shard.count).saturating_add(shard.number - 1));
        self.turns.push(Turn { round, outcome: None, ..turn });
        let took = Duration::from_millis(took_ms).min(TIME_LIMIT_MAX);
        self.take_in(&[(dir.clone(), problem)], Some(took));
    }
}
