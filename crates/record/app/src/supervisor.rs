//! Starts the processes of a trial, and replaces them as a supervisor or a scheduler would.

use crate::diagnosis;
use crate::fixture::{Fixture, deadline};
use crate::process::{Process, Restart};
use crate::tap::ProcessTap;
use crate::trouble::{Trouble, harness};
use perjury_app_checker::{Entry, Strike};
use perjury_cluster::Program;
use perjury_history::wire::{Member, Request};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How often processes may fail without any progress in between, however long that takes.
const CRASHES_MAX: u32 = 4;
/// How much longer a restart waits after each crash in a row, and how long at most.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(2));
/// How long a job pauses at least after a run that found nothing to do, unless there is new input.
const JOB_PAUSE: Duration = Duration::from_secs(1);

impl Fixture<'_> {
    /// Starts a process behind proxies of its own, which tell whose requests these are.
    pub(crate) async fn start(&mut self, instance: u32) -> Result<(), Trouble> {
        self.note_activity();
        self.spawn(instance).await
    }

    async fn spawn(&mut self, instance: u32) -> Result<(), Trouble> {
        self.started += 1;
        self.note(Entry::Started { process: self.started });
        let tap =
            Arc::new(ProcessTap::new(self.started, &self.log, self.broker.versions().clone()));
        let addresses = &self.addresses[instance as usize];
        let proxies = addresses.open(&tap, self.node, &self.places).await?;
        proxies.set_kafka_down(self.log.lock().is_kafka_down());
        let spec = addresses.places(&self.places, instance).spec(self.cx.plan, &self.cx.plan.run);
        let program = Program::start(spec, &self.output, &self.cx.guard).await.map_err(harness)?;
        tap.program.get_or_init(|| program);
        self.processes.push(Process::new(instance, tap, proxies));
        Ok(())
    }

    /// Kills a process if it still runs, and starts its successor.
    pub(crate) async fn replace(&mut self, process: u32) -> Result<(), Trouble> {
        match self.remove(process).await? {
            Some(instance) => self.start(instance).await,
            None => Ok(()),
        }
    }

    /// Kills a process if it still runs, and returns its instance.
    pub(crate) async fn remove(&mut self, process: u32) -> Result<Option<u32>, Trouble> {
        let Some(at) = self.processes.iter().position(|one| one.number() == process) else {
            return Ok(None);
        };
        let old = self.processes.remove(at);
        if !old.has_ended() {
            // On a busy machine the kill comes a while after its row.
            old.tap.stop();
            self.note(Entry::Struck { process, strike: Strike::Kill });
        }
        let instance = old.instance;
        self.processor_time += old.processor_time();
        old.end().await;
        self.end_sessions(process).await?;
        let own: BTreeSet<String> = {
            let trial = &self.log.lock().trial;
            let ids = trial.transactional_ids(Some(process));
            ids.filter(|_| self.shortcuts).map(str::to_owned).collect()
        };
        for id in own.difference(&self.reused_ids) {
            self.log.lock().note(Entry::Struck { process, strike: Strike::FenceProducer });
            self.broker.fence_producer(id, deadline()).await.map_err(harness)?;
        }
        Ok(Some(instance))
    }

    /// Removes a process from its groups, unless the trial waits for the real timeouts.
    pub(crate) async fn end_sessions(&mut self, process: u32) -> Result<(), Trouble> {
        let members: BTreeSet<Member> = {
            let trial = &self.log.lock().trial;
            let own = trial.exchanges.iter().filter(|one| one.process == process && self.shortcuts);
            let members = own.filter_map(|one| match &one.request {
                Request::Join { member, .. } | Request::Sync { member } => Some(member.clone()),
                _ => None,
            });
            members.filter(|member| !member.id.is_empty()).collect()
        };
        for member in members {
            if self.broker.remove_member(&member, deadline()).await.map_err(harness)? {
                self.note(Entry::Struck { process, strike: Strike::RemoveMember });
            }
        }
        Ok(())
    }

    pub(crate) async fn restart_ended(&mut self) -> Result<(), Trouble> {
        let is_new = |one: &Process| !one.is_ending && one.restart.is_none() && one.has_ended();
        while let Some(at) = self.processes.iter().position(is_new) {
            self.processes[at].restart = Some(self.note_exit(at)?);
        }
        let mut ended = self
            .processes
            .iter()
            .filter_map(|one| Some((one, one.restart.filter(|_| !one.is_ending)?)));
        let has_crashed = ended.clone().any(|(_, restart)| !restart.is_clean);
        let due = ended.find(|(one, restart)| {
            Instant::now() >= restart.due || restart.is_clean && self.last_activity > one.started
        });
        let due = due.map(|(one, _)| one.number());
        // An application that waits for its restart is not at rest.
        if has_crashed {
            self.note_activity();
        }
        if let Some(process) = due
            && let Some(instance) = self.remove(process).await?
        {
            self.spawn(instance).await?;
        }
        Ok(())
    }

    /// Takes note that the process at this position has ended by itself, and decides when it is started again.
    fn note_exit(&mut self, at: usize) -> Result<Restart, Trouble> {
        let (ended, now) = (&self.processes[at], Instant::now());
        let exit = ended.tap.program.get().and_then(Program::exit);
        let how = exit.map(|exit| exit.to_string()).unwrap_or_default();
        self.note(Entry::Exited { process: ended.number(), how: how.clone() });
        let (is_rehearsal, is_failing, ignores_input) = {
            let log = self.log.lock();
            let had_input = self.reads() && log.first_fed.is_some_and(|fed| fed < ended.started);
            let has_connected = log.trial.requests().next().is_some();
            (log.trial.point.is_none(), log.failing.is_some(), had_input && !has_connected)
        };
        // Jobs end when they have nothing to do, and so do some other programs.
        let may_end = is_rehearsal || self.job.is_some() || ended.is_working(self.reads());
        if exit.is_some_and(|exit| exit.code == Some(0)) && may_end && !ignores_input {
            let took = now - ended.started;
            if is_rehearsal {
                self.job.get_or_insert_default();
            }
            let Some(job) = &mut self.job else { return Ok(Restart { due: now, is_clean: true }) };
            job.last_run = job.last_run.max(Some(ended.started));
            job.longest_run = job.longest_run.max(took);
            return Ok(Restart { due: now + JOB_PAUSE.max(took), is_clean: true });
        }
        let (count, since) = self.crashes.get_or_insert((0, now));
        *count += 1;
        let (count, lasted) = (*count, now - *since);
        if is_rehearsal || !is_failing && count > CRASHES_MAX && lasted >= self.patience {
            self.end.stall = diagnosis::stall(self, lasted, Some(&how));
            return Err(diagnosis::exited(self, &how));
        }
        Ok(Restart { due: now + (BACKOFF.0 * (count - 1)).min(BACKOFF.1), is_clean: false })
    }
}
