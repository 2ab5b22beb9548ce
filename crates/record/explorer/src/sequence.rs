//! Runs one sequence, and records every answer to its steps.

use crate::Explorer;
use crate::client::{Client, PAUSE};
use crate::crashes::LINGER;
use crate::patience::{LAG_MAX, Patience};
use crate::restarts::{Reservation, Turn};
use perjury_history::{F, Kind, Payload, Process};
use perjury_sequences::{
    Answer, Departure, Failure, Model, Note, Op, Purpose, Rule, STEP_FUNCTION, Step,
};
use perjury_worker::recorder::{Draft, RecorderError};
use serde_json::json;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::Instant;

/// For so long after a connection has closed, the end of its broker's process may not be known yet.
const EXIT_NOTICE: Duration = Duration::from_millis(100);

/// How a step has ended.
pub(crate) enum Ended {
    Legally,
    Wrongly(Wrong),
    /// The model cannot go on.
    Unknown,
}

/// A wrong answer.
#[derive(Debug, Clone)]
pub(crate) struct Wrong {
    pub(crate) rule: Rule,
    /// Whether no lag can explain it.
    pub(crate) is_proved: bool,
    /// Whether later steps can still be judged.
    pub(crate) is_isolated: bool,
}

/// Why a sequence is run, as its history says.
#[derive(Debug, Clone, Default)]
pub(crate) struct Role {
    pub(crate) purpose: Purpose,
    pub(crate) is_unshrunk: bool,
    /// The signature of the finding whose kept sequence it repeats.
    pub(crate) finding: Option<String>,
}

impl From<Purpose> for Role {
    fn from(purpose: Purpose) -> Role {
        Role { purpose, ..Role::default() }
    }
}

/// Who else sends requests to the cluster.
pub(crate) enum Company<'e> {
    /// Any sequence that has a turn.
    Others(Turn<'e>),
    /// Only other suspects of a crash. Their caller restarts the brokers for all of them.
    Suspects,
    /// Nobody, so a crash is this sequence's doing.
    Nobody,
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
    has_sent: bool,
    company: Company<'e>,
    began: Instant,
    /// How many crashes there had been when it began.
    crashes_before: u32,
    pub(crate) reservation: Option<Reservation<'e>>,
}

impl<'e> Sequence<'e> {
    pub(crate) fn begin(
        explorer: &'e Explorer<'e>,
        role: Role,
        company: Company<'e>,
    ) -> Result<Self, RecorderError> {
        let Role { purpose, is_unshrunk, finding } = role;
        let (number, patience) =
            (explorer.sequences.fetch_add(1, Relaxed), explorer.lag.patience(&purpose));
        let is_confirming = matches!(purpose, Purpose::Confirm(_));
        if purpose != Purpose::Explore {
            explorer.note(&Note::Begins { sequence: number, purpose, is_unshrunk, finding })?;
        }
        let prefix = format!("{}-{number}-", explorer.shared.plan.topic.topic);
        let client =
            Client::new(explorer.cluster, prefix, explorer.scout.settings, patience.response);
        Ok(Sequence {
            explorer,
            number,
            model: Model::new(&explorer.scout.space),
            steps: Vec::new(),
            client: client.settling_for(patience.catching_up),
            patience,
            is_confirming,
            has_sent: false,
            company,
            began: Instant::now(),
            crashes_before: explorer.crashes.count(),
            reservation: None,
        })
    }

    /// Performs a step. It is sent again for a while if lag can explain its answer, unless `is_known` says that its failure is known.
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
        self.steps.push(step.clone());
        let (began, mut pause, mut is_final) = (Instant::now(), PAUSE / 4, false);
        loop {
            recorder.record(invocation.clone())?;
            let mut answer = self.answer(&step, is_final).await?;
            let has_time = began.elapsed() < self.patience.catching_up;
            let may_ask_again =
                answer.failure.is_none() && !is_final && (has_time || self.is_confirming);
            answer.is_asked_again = may_ask_again && step.came_too_early(&self.model, &answer);
            let judged = step.apply(&mut self.model, &answer);
            answer.is_asked_again |= may_ask_again
                && step.is_read()
                && matches!(&judged, Err(Departure::Violation(one)) if !one.is_proved && !is_known(&step.rule(one), &self.steps));
            self.record(invocation.clone(), &step, &answer)?;
            if !answer.is_asked_again {
                if has_time
                    && answer.failure.is_none()
                    && (pause > PAUSE / 4 || matches!(step.op, Op::CreateTopic(_)))
                {
                    self.explorer.lag.observe(began.elapsed());
                }
                self.react_to(answer.failure.as_ref()).await;
                return Ok(match judged {
                    Ok(()) | Err(Departure::Difference(_) | Departure::Refused(_)) => {
                        Ended::Legally
                    }
                    Err(Departure::Violation(one)) => Ended::Wrongly(Wrong {
                        rule: step.rule(&one),
                        is_proved: one.is_proved,
                        is_isolated: one.is_isolated(),
                    }),
                    Err(Departure::Unknown(_)) => Ended::Unknown,
                });
            }
            tokio::time::sleep(pause).await;
            (pause, is_final) = ((2 * pause).min(10 * PAUSE), !has_time);
            self.client.forget_routes();
        }
    }

    fn record(&self, invocation: Draft, step: &Step, answer: &Answer) -> Result<(), RecorderError> {
        let kind = match (&answer.failure, &answer.error) {
            (Some(_), _) => Kind::Info,
            (None, Some(_)) => Kind::Fail,
            (None, None) => Kind::Ok,
        };
        if let Op::Produce(produce) = &step.op {
            let written = produce
                .batches
                .iter()
                .zip(&answer.batches)
                .filter(|(_, part)| part.error.is_none());
            let records: usize = written.map(|(batch, _)| batch.records.len()).sum();
            self.explorer.shared.progress.sends_ok.fetch_add(records as u64, Relaxed);
        }
        self.explorer
            .shared
            .recorder
            .record(invocation.ended(kind).with_value(Payload::Json(json!(answer))))
            .map(drop)
    }

    /// Whether a broker has ended since it began, unless that is its own doing.
    pub(crate) fn has_met_crash(&self) -> bool {
        !matches!(self.company, Company::Nobody)
            && (self.explorer.crashes.count() != self.crashes_before
                || self.explorer.ended_node().is_some())
    }

    /// Why no answer could be judged any more.
    fn obstacle(&self) -> Option<&'static str> {
        [
            (self.explorer.is_overdue.is_cancelled(), "the time was over"),
            (self.has_met_crash(), "a broker crashed"),
            (
                self.began.elapsed() > self.explorer.scout.settings.longest_sequence(),
                "their transactions may have timed out",
            ),
        ]
        .into_iter()
        .find_map(|(holds, why)| holds.then_some(why))
    }

    /// Sends a step once. An answer that `is_final` is to accuse the broker, so it comes after a proof that the broker keeps up.
    async fn answer(&mut self, step: &Step, is_final: bool) -> Result<Answer, RecorderError> {
        let explorer = self.explorer;
        let not_sent = |why: &str| Answer::failed(Failure::NotSent(why.to_owned()));
        if let Op::Restart(restart) = &step.op {
            let killed_before = explorer.shared.progress.stops_killed.load(Relaxed);
            if let Company::Others(turn) = &mut self.company {
                explorer.crashes.remember(self.number, &self.steps, &self.model);
                *turn = explorer
                    .is_overdue
                    .run_until_cancelled(explorer.restarts.await_next(turn.take()))
                    .await
                    .flatten();
            } else if matches!(self.company, Company::Nobody) && !explorer.is_overdue.is_cancelled()
            {
                explorer.restart(restart.how).await?;
            }
            // The model would expect what only a clean stop promises.
            if explorer.shared.progress.stops_killed.load(Relaxed) != killed_before {
                return Ok(not_sent("the stop became a kill"));
            }
        }
        if let Some(why) = self.obstacle() {
            return Ok(not_sent(why));
        }
        self.has_sent = true;
        let sending = async {
            tokio::select! {
                answer = self.client.perform_after(step, is_final) => answer,
                () = explorer.crash(), if step.api().is_none() => Answer::default(),
            }
        };
        let sent = explorer.is_overdue.run_until_cancelled(sending).await;
        let answer = sent.unwrap_or_else(|| {
            self.client.disconnect();
            not_sent("the time was over")
        });
        explorer.is_throttled.fetch_or(self.client.was_throttled, Relaxed);
        if matches!(answer.failure, Some(Failure::Closed | Failure::NotSent(_)))
            && explorer.crashes.can_be_seen
        {
            tokio::time::sleep(EXIT_NOTICE).await;
        }
        Ok(match &answer.failure {
            None if step.api().is_some() => answer,
            _ if self.has_met_crash() => not_sent("a broker crashed"),
            _ if explorer.ended_node().is_some() => Answer::failed(Failure::Crashed),
            // A write with acks=0 gets no response that could tell of its throttle.
            Some(Failure::TimedOut) if explorer.is_throttled.load(Relaxed) => {
                Answer::failed(Failure::Throttled)
            }
            _ => answer,
        })
    }

    async fn react_to(&self, failure: Option<&Failure>) {
        let explorer = self.explorer;
        match failure {
            Some(_) if self.obstacle().is_some() || !matches!(self.company, Company::Others(_)) => {
            }
            Some(Failure::Lagging) => explorer.lag.observe(LAG_MAX),
            // Unless another client gets on, the whole broker hangs.
            Some(Failure::TimedOut) if !explorer.scout.is_alive().await => {
                explorer.restarts.demand()
            }
            Some(Failure::NotSent(_)) => {
                explorer.restarts.demand();
                // Otherwise a broker that is down would fill the history with sequences of one step.
                explorer
                    .is_overdue
                    .run_until_cancelled(tokio::time::sleep(self.patience.catching_up))
                    .await;
            }
            _ => {}
        }
    }

    /// Cleans up, and returns the steps.
    pub(crate) async fn end(self) -> Vec<Step> {
        self.end_after(Duration::ZERO).await
    }

    /// Cleans up once the broker's background tasks, such as its cleaner, have had time to meet what the sequence has left.
    pub(crate) async fn linger(self) {
        let pause = if self.explorer.crashes.can_be_seen { LINGER } else { Duration::ZERO };
        self.end_after(pause).await;
    }

    async fn end_after(mut self, pause: Duration) -> Vec<Step> {
        let explorer = self.explorer;
        // The suspects of a crash have the steps that clean up among their own.
        let Company::Others(turn) = &mut self.company else { return self.steps };
        // Follow-ups come in hundreds, and would crowd out the other suspects.
        if self.has_sent && (!pause.is_zero() || explorer.ended_node().is_some()) {
            explorer.crashes.remember(self.number, &self.steps, &self.model);
        }
        let restarts_before = explorer.faults.load(Relaxed);
        if !pause.is_zero() {
            *turn = None;
            explorer.is_over.run_until_cancelled(tokio::time::sleep(pause)).await;
        }
        if turn.is_none() {
            *turn = explorer.restarts.turn(None).await;
        }
        if explorer.faults.load(Relaxed) != restarts_before {
            self.client.disconnect();
            self.client.forget_routes();
        }
        // A broker that is down or hangs would keep every request waiting, and with that its own restart.
        if !explorer.restarts.is_due() && !self.has_met_crash() {
            explorer.is_abandoned.run_until_cancelled(self.client.clean_up()).await;
        }
        self.steps
    }
}
