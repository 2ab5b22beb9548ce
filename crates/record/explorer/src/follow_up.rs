//! Follows up a failure: makes its sequence as simple as possible, and confirms it on fresh topics.

use crate::Explorer;
use crate::patience::LAG_MAX;
use crate::sequence::{Ended, Sequence};
use futures::future::try_join_all;
use perjury_sequences::{
    Edit, Op, Purpose, Rule, STAGES, Step, Trigger, edited, edits, full_reads,
};
use perjury_worker::recorder::RecorderError;

/// A sequence whose last step breaks a rule.
#[derive(Debug, Clone)]
pub(crate) struct Failed {
    pub(crate) steps: Vec<Step>,
    pub(crate) rule: Rule,
}

/// A confirmed defect.
#[derive(Debug, Clone)]
pub(crate) struct Known {
    pub(crate) rule: Rule,
    pub(crate) trigger: Trigger,
}

impl Explorer<'_> {
    /// Whether a known defect accounts for a failure of the last of these steps.
    pub(crate) fn is_known(&self, rule: &Rule, steps: &[Step]) -> bool {
        self.known.lock().iter().any(|one| one.rule == *rule && one.trigger.is_in(steps))
    }

    fn learn(&self, defect: Known) {
        self.known.lock().push(defect);
        if self.fail_fast {
            self.is_over.cancel();
            self.is_overdue.cancel();
        }
    }

    /// Returns whether there was time to follow it up.
    pub(crate) async fn follow_up(
        &self,
        failed: Failed,
        model_holds: bool,
    ) -> Result<bool, RecorderError> {
        let failed = self.as_wrong_content(failed, model_holds).await?;
        // Failures of one rule are mostly one defect, so they wait for each other.
        let queue = self.queues.lock().entry(failed.rule.clone()).or_default().clone();
        let _first = queue.lock().await;
        if self.is_known(&failed.rule, &failed.steps) {
            return Ok(true);
        } else if self.is_overdue.is_cancelled() {
            return Ok(false);
        }
        let shrunk = self.shrink(failed.clone()).await?;
        let is_shrunk = shrunk.steps != failed.steps;
        if !self.learn_if_confirmed(shrunk).await? && is_shrunk && self.confirm(&failed).await? {
            // Shrinking has gone astray, since it did not wait long enough for the broker.
            self.lag.observe(LAG_MAX);
            let shrunk = self.shrink(failed.clone()).await?;
            if shrunk.steps == failed.steps || !self.learn_if_confirmed(shrunk).await? {
                self.learn(Known { trigger: Trigger::of(&failed.steps), rule: failed.rule });
            }
        }
        Ok(true)
    }

    async fn confirm(&self, Failed { steps, rule }: &Failed) -> Result<bool, RecorderError> {
        Ok(self.repeat(steps, rule, Purpose::Confirm(rule.clone())).await?.is_some())
    }

    async fn learn_if_confirmed(&self, shrunk: Failed) -> Result<bool, RecorderError> {
        let (is_confirmed, trigger) =
            futures::try_join!(self.confirm(&shrunk), self.trigger_of(&shrunk))?;
        if is_confirmed {
            self.learn(Known { rule: shrunk.rule, trigger });
        }
        Ok(is_confirmed)
    }

    /// Wrong settings or a log with wrong contents make many kinds of answers wrong. To be one finding, such a failure is traced by plain reads.
    async fn as_wrong_content(
        &self,
        failed: Failed,
        model_holds: bool,
    ) -> Result<Failed, RecorderError> {
        let Some((last, earlier)) = failed.steps.split_last().filter(|(last, _)| {
            !self.is_overdue.is_cancelled() && !matches!(last.op, Op::DescribeSetting(_))
        }) else {
            return Ok(failed);
        };
        let earlier = if model_holds && !last.is_read() { &failed.steps } else { earlier };
        let Some(mut sequence) = self.replay(earlier, Purpose::Shrink).await? else {
            return Ok(failed);
        };
        let mut found = None;
        for read in full_reads(&sequence.model) {
            let Some(read) = read.fitted(&sequence.model) else { continue };
            if let Ended::Wrongly { rule, .. } =
                sequence.perform(read, |rule, steps| self.is_known(rule, steps)).await?
            {
                // A known defect of reading is no reason for other answers to be wrong.
                let is_of_reading = |one: &Known| {
                    one.rule == rule
                        && !one.trigger.is_in_state
                        && one.trigger.is_in(&sequence.steps)
                };
                found = (!self.known.lock().iter().any(is_of_reading)).then(|| rule.clone());
                break;
            }
        }
        let steps = sequence.end().await;
        Ok(found.map_or(failed, |rule| Failed { steps, rule }))
    }

    /// Performs those of these steps that still make sense, for as long as the model holds.
    async fn replay(
        &self,
        steps: &[Step],
        purpose: Purpose,
    ) -> Result<Option<Sequence<'_>>, RecorderError> {
        let restart = steps.iter().find_map(|step| {
            if let Op::Restart(restart) = &step.op { Some(restart.how) } else { None }
        });
        let reservation = restart.map(|_| self.restarts.reserve());
        let mut sequence = Sequence::begin(self, purpose, self.restarts.turn(restart).await)?;
        sequence.reservation = reservation;
        for step in steps {
            let Some(step) = step.fitted(&sequence.model) else { continue };
            match sequence.perform(step, |_, _| true).await? {
                Ended::Legally => {}
                Ended::Wrongly { model_holds: true, .. } => {}
                Ended::Wrongly { .. } | Ended::Unknown => {
                    sequence.end().await;
                    return Ok(None);
                }
            }
        }
        Ok(Some(sequence))
    }

    /// Runs these steps on fresh topics. Returns them as they were performed, if the last breaks this rule.
    async fn repeat(
        &self,
        steps: &[Step],
        rule: &Rule,
        purpose: Purpose,
    ) -> Result<Option<Vec<Step>>, RecorderError> {
        let Some((last, earlier)) = steps.split_last() else { return Ok(None) };
        let Some(mut sequence) = self.replay(earlier, purpose).await? else { return Ok(None) };
        let ended = match last.fitted(&sequence.model) {
            Some(last) => sequence.perform(last, |_, _| false).await?,
            None => Ended::Unknown,
        };
        let steps = sequence.end().await;
        Ok(matches!(ended, Ended::Wrongly { rule: broken, .. } if broken == *rule).then_some(steps))
    }

    /// Tries all these sequences at once.
    async fn try_all(
        &self,
        all: impl Iterator<Item = Vec<Step>>,
        rule: &Rule,
    ) -> Result<Vec<Option<Vec<Step>>>, RecorderError> {
        try_join_all(
            all.map(|steps| async move { self.repeat(&steps, rule, Purpose::Shrink).await }),
        )
        .await
    }

    /// Applies edits for as long as any keeps the failure. Edits are tried side by side, so that they share restarts.
    async fn shrink(&self, Failed { mut steps, rule }: Failed) -> Result<Failed, RecorderError> {
        let (mut stage, mut fruitless) = (0, 0);
        while fruitless < STAGES && !self.is_overdue.is_cancelled() {
            let tried = std::mem::take(&mut edits(&steps)[stage]);
            let outcomes = self
                .try_all(tried.iter().map(|edit| edited(&steps, std::slice::from_ref(edit))), &rule)
                .await?;
            let (good, alone): (Vec<Edit>, Vec<Vec<Step>>) = tried
                .into_iter()
                .zip(outcomes)
                .filter_map(|(edit, shorter)| Some((edit, shorter.filter(|one| *one != steps)?)))
                .unzip();
            // Edits that work alone may not work together, so ever more of them are tried.
            let together = self
                .try_all((2..=good.len()).map(|count| edited(&steps, &good[..count])), &rule)
                .await?;
            match alone
                .into_iter()
                .chain(together.into_iter().flatten())
                .min_by_key(|one| size(one))
            {
                Some(simpler) if size(&simpler) < size(&steps) => (steps, fruitless) = (simpler, 0),
                _ => (stage, fruitless) = ((stage + 1) % STAGES, fruitless + 1),
            }
        }
        Ok(Failed { steps, rule })
    }

    /// What a shrunk sequence needs, with the versions of those requests that fail only in some.
    async fn trigger_of(&self, Failed { steps, rule }: &Failed) -> Result<Trigger, RecorderError> {
        let (mut trigger, model) =
            (Trigger::of(steps), perjury_sequences::Model::new(&self.scout.space));
        let failing_versions = steps.iter().enumerate().map(async |(at, step)| {
            let in_version = |version: &i16| {
                edited(
                    steps,
                    &[Edit::Replace(at, Step { version: Some(*version), ..step.clone() })],
                )
            };
            let all = step.versions(&model);
            let ends = Vec::from_iter(
                [all.first(), all.last()]
                    .into_iter()
                    .flatten()
                    .filter(|one| Some(**one) != step.version),
            );
            if self.is_overdue.is_cancelled()
                || self
                    .try_all(ends.into_iter().map(in_version), rule)
                    .await?
                    .iter()
                    .all(Option::is_some)
            {
                return Ok::<_, RecorderError>(None);
            }
            let outcomes = self.try_all(all.iter().map(in_version), rule).await?;
            let failing =
                all.iter().zip(outcomes).filter_map(|(version, outcome)| outcome.map(|_| *version));
            Ok(Some(Vec::from_iter(failing.chain(step.version))))
        });
        for (step, versions) in steps.iter().zip(try_join_all(failing_versions).await?) {
            versions.iter().for_each(|versions| trigger.need_versions(step, versions));
        }
        Ok(trigger)
    }
}

/// How much there is to read in a sequence.
fn size(steps: &[Step]) -> [usize; 3] {
    let sum = |of: fn(&Step) -> usize| steps.iter().map(of).sum();
    [steps.len(), sum(|step| step.features().len()), sum(|step| step.to_string().len())]
}
