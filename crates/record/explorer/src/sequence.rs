//! Runs one sequence, and records its steps.

use crate::Explorer;
use crate::client::{Client, PAUSE};
use crate::patience::{LAG_MAX, Patience};
use crate::restarts::{Reservation, Turn};
use perjury_history::{F, Kind, Payload, Process};
use perjury_sequences::{
    Answer, Departure, Failure, Model, Note, Op, Purpose, Rule, STEP_FUNCTION, Step,
};
use perjury_worker::recorder::{Draft, RecorderError};
use serde_json::json;
use std::sync::atomic::Ordering::Relaxed;
use tokio::time::Instant;

/// How a step has ended.
pub(crate) enum Ended {
    Legally,
    /// It broke this rule. Later steps can be judged only if the model holds.
    Wrongly {
        rule: Rule,
        model_holds: bool,
    },
    /// The model cannot go on.
    Unknown,
}

pub(crate) struct Sequence<'e> {
    explorer: &'e Explorer<'e>,
    pub(crate) number: u32,
    pub(crate) model: Model<'e>,
    /// The steps so far.
    pub(crate) steps: Vec<Step>,
    client: Client<'e>,
    patience: Patience,
    is_confirming: bool,
    turn: Turn<'e>,
    pub(crate) reservation: Option<Reservation<'e>>,
}

impl<'e> Sequence<'e> {
    pub(crate) fn begin(
        explorer: &'e Explorer<'e>,
        purpose: Purpose,
        turn: Turn<'e>,
    ) -> Result<Self, RecorderError> {
        let (number, patience, space) = (
            explorer.sequences.fetch_add(1, Relaxed),
            explorer.lag.patience(&purpose),
            &explorer.scout.space,
        );
        let is_confirming = matches!(purpose, Purpose::Confirm(_));
        if purpose != Purpose::Explore {
            let is_unshrunk = is_confirming && explorer.is_overdue.is_cancelled();
            explorer.note(&Note::Begins { sequence: number, purpose, is_unshrunk })?;
        }
        let prefix = format!("{}-{number}-", explorer.shared.plan.topic.topic);
        let client =
            Client::new(explorer.cluster, prefix, space.replication_factor, patience.response)
                .settling_for(patience.catching_up);
        Ok(Sequence {
            explorer,
            number,
            model: Model::new(space),
            steps: Vec::new(),
            client,
            patience,
            is_confirming,
            turn,
            reservation: None,
        })
    }

    /// Performs a step. A read that fails is repeated for a while, unless `is_known` says that its failure is.
    pub(crate) async fn perform(
        &mut self,
        step: Step,
        is_known: impl Fn(&Rule, &[Step]) -> bool,
    ) -> Result<Ended, RecorderError> {
        let recorder = &self.explorer.shared.recorder;
        let invocation = Draft::new(
            Process::Client(self.number),
            Kind::Invoke,
            F::parse(STEP_FUNCTION),
            Payload::Json(json!(step)),
        );
        recorder.record(invocation.clone())?;
        self.steps.push(step.clone());
        let stops_killed = &self.explorer.shared.progress.stops_killed;
        let killed_before = stops_killed.load(Relaxed);
        if matches!(step.op, Op::Restart(_)) {
            self.turn = self.explorer.restarts.await_next(self.turn.take()).await;
        }
        let mut answer = self.last_answer(&step, is_known).await;
        // The model would expect what only a clean stop promises.
        if stops_killed.load(Relaxed) != killed_before {
            answer.failure = Some(Failure::NotSent("the stop became a kill".into()));
        }
        let kind = match (&answer.failure, &answer.error) {
            (Some(_), _) => Kind::Info,
            (None, Some(_)) => Kind::Fail,
            (None, None) => Kind::Ok,
        };
        recorder.record(invocation.ended(kind).with_value(Payload::Json(json!(answer))))?;
        if let (Op::Produce(produce), Kind::Ok) = (&step.op, kind) {
            let records: usize = produce.batches.iter().map(|batch| batch.records.len()).sum();
            self.explorer.shared.progress.sends_ok.fetch_add(records as u64, Relaxed);
        }
        match answer.failure {
            Some(Failure::Lagging) => self.explorer.lag.observe(LAG_MAX),
            // Unless another client gets on, the whole broker hangs.
            Some(Failure::TimedOut) if !self.explorer.scout.is_alive().await => {
                self.explorer.restarts.demand()
            }
            Some(Failure::NotSent(_)) => {
                self.explorer.restarts.demand();
                // Otherwise a broker that is down would fill the history with sequences of one step.
                tokio::time::sleep(self.patience.catching_up).await;
            }
            _ => {}
        }
        Ok(match step.apply(&mut self.model, &answer) {
            Ok(()) | Err(Departure::Difference(_)) => Ended::Legally,
            Err(Departure::Violation(mismatch)) => {
                Ended::Wrongly { rule: step.rule(&mismatch), model_holds: mismatch.model_holds }
            }
            Err(Departure::Unknown(_)) => Ended::Unknown,
        })
    }

    /// Sends a step until its answer cannot get better, or the broker has had enough time.
    async fn last_answer(
        &mut self,
        step: &Step,
        is_known: impl Fn(&Rule, &[Step]) -> bool,
    ) -> Answer {
        let (began, mut pause) = (Instant::now(), PAUSE / 4);
        let mut shows_lag = matches!(step.op, Op::CreateTopic(_));
        loop {
            let answer = self.client.perform(step).await;
            if !self.may_improve(step, &answer, &is_known) {
                if shows_lag && answer.failure.is_none() {
                    self.explorer.lag.observe(began.elapsed());
                }
                return answer;
            } else if began.elapsed() >= self.patience.catching_up {
                return if self.is_confirming { self.final_answer(step).await } else { answer };
            }
            tokio::time::sleep(pause).await;
            (pause, shows_lag) = ((2 * pause).min(10 * PAUSE), true);
            self.client.forget_routes();
        }
    }

    /// An answer that is to accuse the broker has to come after a proof that it keeps up.
    async fn final_answer(&mut self, step: &Step) -> Answer {
        if self.client.is_lagging().await {
            return Answer { failure: Some(Failure::Lagging), ..Answer::default() };
        }
        self.client.forget_routes();
        self.client.perform(step).await
    }

    fn may_improve(
        &self,
        step: &Step,
        answer: &Answer,
        is_known: impl Fn(&Rule, &[Step]) -> bool,
    ) -> bool {
        if step.came_too_early(&self.model, answer) {
            return true;
        }
        let judged = step.is_read().then(|| step.apply(&mut self.model.clone(), answer));
        answer.failure.is_none()
            && matches!(judged, Some(Err(Departure::Violation(mismatch))) if !is_known(&step.rule(&mismatch), &self.steps))
    }

    /// Cleans up, and returns the steps.
    pub(crate) async fn end(self) -> Vec<Step> {
        // A broker that is down or hangs would keep every request waiting, and with that its own restart.
        if !self.explorer.restarts.is_due() {
            self.client.clean_up().await;
        }
        self.steps
    }
}
