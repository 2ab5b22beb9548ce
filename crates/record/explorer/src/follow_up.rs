//! Follows up a failure: repeats it on fresh topics, makes its sequence as simple as possible, and confirms that.

use crate::Explorer;
use crate::patience::LAG_MAX;
use crate::sequence::{Company, Ended, Role, Sequence, Wrong};
use futures::future::try_join_all;
use perjury_sequences::{
    Edit, KeptSequence, Note, Op, Purpose, Rule, STAGES, Step, Trigger, edited, edits, full_reads,
};
use perjury_worker::recorder::RecorderError;
use std::iter::repeat_n;

/// How often a sequence is repeated to see whether it always fails.
const REPEATS: usize = 3;
/// After so many failures of one rule that showed only now and then, further ones are only recorded.
const UNSTEADY_MAX: u32 = 2;
/// How often a repetition begins anew because a broker crashed meanwhile.
const CRASHES_MAX: usize = 3;

/// A sequence whose last step breaks a rule.
#[derive(Debug, Clone)]
pub(crate) struct Failed {
    pub(crate) steps: Vec<Step>,
    pub(crate) wrong: Wrong,
}

/// A confirmed defect.
#[derive(Debug, Clone)]
pub(crate) struct Known {
    pub(crate) rule: Rule,
    pub(crate) trigger: Trigger,
}

/// What became of a repetition.
enum Repeated {
    /// Its last step broke the rule. These steps were performed.
    Failed(Vec<Step>),
    /// Its last step did not.
    Passed(u32),
    /// It did not get so far.
    Ended,
}

impl Explorer<'_> {
    /// Whether a known defect accounts for a failure of the last of these steps.
    pub(crate) fn is_known(&self, rule: &Rule, steps: &[Step]) -> bool {
        self.known.lock().iter().any(|one| one.rule == *rule && one.trigger.is_in(steps))
            || self.unsteady.lock().get(rule) >= Some(&UNSTEADY_MAX)
    }

    pub(crate) fn learn(&self, defect: Known) {
        self.known.lock().push(defect);
        if self.fail_fast {
            self.give_up();
        }
    }

    /// Returns whether there was time to see if it shows again.
    pub(crate) async fn follow_up(&self, failed: Failed) -> Result<bool, RecorderError> {
        let failed = self.as_wrong_content(failed).await?;
        let Failed { steps, wrong: Wrong { rule, is_proved, .. } } = &failed;
        // Failures of one rule are mostly one defect, so they wait for each other.
        let queue = self.queues.lock().entry(rule.clone()).or_default().clone();
        let _first = queue.lock().await;
        if self.is_known(rule, steps) {
            return Ok(true);
        }
        // Where lag may explain it, a confirmation comes first, since shrinking may use up the time.
        let shows_again = match is_proved {
            true => self.is_steady(steps, rule).await?,
            false => self.confirm(steps, rule, true).await?,
        };
        if !shows_again {
            self.note_unsteady(&failed.wrong);
            return Ok(!self.is_overdue.is_cancelled());
        }
        let shrunk = self.shrink(steps.clone(), rule).await?;
        let is_steady = !is_proved || self.is_steady(&shrunk, rule).await?;
        if !is_steady {
            self.note_unsteady(&failed.wrong);
        } else if let (true, trigger) =
            futures::try_join!(self.confirm(&shrunk, rule, false), self.trigger_of(&shrunk, rule))?
        {
            self.learn(Known { rule: rule.clone(), trigger });
        } else {
            // Shrinking has gone astray, since it did not wait long enough for the broker. The next such failure is shrunk anew.
            self.lag.observe(LAG_MAX);
            self.note_unsteady(&Wrong { is_proved: true, ..failed.wrong });
        }
        Ok(true)
    }

    /// Notes a failure that did not show every time. If it is proved, the report has it even so.
    fn note_unsteady(&self, wrong: &Wrong) {
        if wrong.is_proved {
            *self.unsteady.lock().entry(wrong.rule.clone()).or_default() += 1;
            self.fail_fast.then(|| self.give_up());
        }
    }

    async fn is_steady(&self, steps: &[Step], rule: &Rule) -> Result<bool, RecorderError> {
        Ok(self.try_all(repeat_n(steps.to_vec(), REPEATS), rule).await?.iter().all(Option::is_some))
    }

    async fn confirm(
        &self,
        steps: &[Step],
        rule: &Rule,
        is_unshrunk: bool,
    ) -> Result<bool, RecorderError> {
        let role = Role { purpose: Purpose::Confirm(rule.clone()), is_unshrunk, finding: None };
        Ok(matches!(self.repeat(steps, rule, role).await?, Repeated::Failed(_)))
    }

    /// Replays the sequence of an earlier finding. If it still fails, random sequences avoid its defect.
    pub(crate) async fn replay_kept(&self, kept: &KeptSequence) -> Result<(), RecorderError> {
        let KeptSequence { finding, rule, steps, is_shrunk, .. } = kept;
        let role = Role {
            purpose: Purpose::Confirm(rule.clone()),
            is_unshrunk: !is_shrunk,
            finding: Some(finding.clone()),
        };
        if *rule == Rule::of_crash() {
            let _all = self.restarts.all_turns().await;
            return self.replay_crash(kept, role).await;
        }
        match self.repeat(steps, rule, role).await? {
            Repeated::Failed(steps) => self
                .learn(Known { rule: rule.clone(), trigger: self.trigger_of(&steps, rule).await? }),
            Repeated::Passed(sequence) => self.note(&Note::Followed { sequence })?,
            Repeated::Ended => {}
        }
        Ok(())
    }

    /// Wrong settings or a log with wrong contents make many kinds of answers wrong. To be one finding, such a failure is traced by
    /// plain reads in place of its last step.
    async fn as_wrong_content(&self, failed: Failed) -> Result<Failed, RecorderError> {
        let Some((_, earlier)) = failed
            .steps
            .split_last()
            .filter(|(last, _)| !matches!(last.op, Op::DescribeSetting(_)))
        else {
            return Ok(failed);
        };
        let (mut sequence, mut found) = (self.begin(earlier, Purpose::Shrink.into()).await?, None);
        let reads = if self.replay(&mut sequence, earlier).await? {
            full_reads(&sequence.model)
        } else {
            Vec::new()
        };
        for read in reads {
            let Some(read) = read.fitted(&sequence.model) else { continue };
            match sequence.perform(read, |rule, steps| self.is_known(rule, steps)).await? {
                Ended::Legally | Ended::Wrongly(Wrong { is_isolated: true, .. }) => {}
                Ended::Unknown => break,
                Ended::Wrongly(wrong) => {
                    // A known defect of reading is no reason for other answers to be wrong.
                    let is_of_reading = |one: &Known| {
                        one.rule == wrong.rule
                            && !one.trigger.is_in_state
                            && one.trigger.is_in(&sequence.steps)
                    };
                    let is_unsteady = self.unsteady.lock().contains_key(&wrong.rule);
                    found = (!self.known.lock().iter().any(is_of_reading) && !is_unsteady)
                        .then_some(wrong);
                    break;
                }
            }
        }
        let steps = sequence.end().await;
        Ok(found.map_or(failed, |wrong| Failed { steps, wrong }))
    }

    /// Begins a sequence for these steps, at a time when the next restart is the one that they need.
    async fn begin(&self, steps: &[Step], role: Role) -> Result<Sequence<'_>, RecorderError> {
        let restart = steps.iter().find_map(|step| {
            if let Op::Restart(restart) = &step.op { Some(restart.how) } else { None }
        });
        let restart = restart.filter(|kind| self.scout.space.restarts.contains(kind));
        let reservation = restart.map(|_| self.restarts.reserve());
        let turn = self.is_overdue.run_until_cancelled(self.restarts.turn(restart)).await.flatten();
        let mut sequence = Sequence::begin(self, role, Company::Others(turn))?;
        sequence.reservation = reservation;
        Ok(sequence)
    }

    /// Performs those of these steps that still make sense, and returns whether a further one can be judged.
    async fn replay(
        &self,
        sequence: &mut Sequence<'_>,
        steps: &[Step],
    ) -> Result<bool, RecorderError> {
        for step in steps {
            let Some(step) = step.fitted(&sequence.model) else { continue };
            let ended = sequence.perform(step, |rule, steps| self.is_known(rule, steps)).await?;
            if !matches!(ended, Ended::Legally | Ended::Wrongly(Wrong { is_isolated: true, .. })) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Runs these steps on fresh topics.
    async fn repeat(
        &self,
        steps: &[Step],
        rule: &Rule,
        role: Role,
    ) -> Result<Repeated, RecorderError> {
        let Some((last, earlier)) = steps.split_last() else { return Ok(Repeated::Ended) };
        for _ in (0..CRASHES_MAX).take_while(|_| !self.is_overdue.is_cancelled()) {
            let mut sequence = self.begin(earlier, role.clone()).await?;
            let may_go_on = self.replay(&mut sequence, earlier).await?;
            // A kept sequence tests nothing if the cluster cannot take all its steps.
            let is_whole = role.finding.is_none() || sequence.steps.len() == earlier.len();
            let ended = match last.fitted(&sequence.model).filter(|_| may_go_on && is_whole) {
                Some(last) => sequence.perform(last, |_, _| false).await?,
                None => Ended::Unknown,
            };
            let (number, has_met_crash, steps) =
                (sequence.number, sequence.has_met_crash(), sequence.end().await);
            match ended {
                Ended::Wrongly(wrong) if wrong.rule == *rule => return Ok(Repeated::Failed(steps)),
                Ended::Legally => return Ok(Repeated::Passed(number)),
                _ if has_met_crash => {}
                _ => break,
            }
        }
        Ok(Repeated::Ended)
    }

    /// Tries all these sequences at once.
    async fn try_all(
        &self,
        all: impl Iterator<Item = Vec<Step>>,
        rule: &Rule,
    ) -> Result<Vec<Option<Vec<Step>>>, RecorderError> {
        let try_one = async |steps: Vec<Step>| {
            let repeated = self.repeat(&steps, rule, Purpose::Shrink.into()).await?;
            Ok(if let Repeated::Failed(steps) = repeated { Some(steps) } else { None })
        };
        try_join_all(all.map(try_one)).await
    }

    /// Applies edits for as long as any keeps the failure. Edits are tried side by side, so that they share restarts.
    async fn shrink(&self, mut steps: Vec<Step>, rule: &Rule) -> Result<Vec<Step>, RecorderError> {
        let (mut stage, mut fruitless) = (0, 0);
        while fruitless < STAGES && !self.is_overdue.is_cancelled() {
            let tried = std::mem::take(&mut edits(&steps)[stage]);
            let outcomes = self
                .try_all(tried.iter().map(|edit| edited(&steps, std::slice::from_ref(edit))), rule)
                .await?;
            let (good, alone): (Vec<Edit>, Vec<Vec<Step>>) = tried
                .into_iter()
                .zip(outcomes)
                .filter_map(|(edit, shorter)| Some((edit, shorter.filter(|one| *one != steps)?)))
                .unzip();
            // Edits that work alone may not work together, so ever more of them are tried.
            let together = self
                .try_all((2..=good.len()).map(|count| edited(&steps, &good[..count])), rule)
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
        Ok(steps)
    }

    /// What a shrunk sequence needs, with the versions of those requests that fail only in some.
    async fn trigger_of(&self, steps: &[Step], rule: &Rule) -> Result<Trigger, RecorderError> {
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
