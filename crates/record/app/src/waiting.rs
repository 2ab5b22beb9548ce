//! What goes on while a trial waits.

use crate::diagnosis;
use crate::fixture::Fixture;
use crate::tap::Gate;
use crate::trouble::Trouble;
use std::time::Duration;
use tokio::time::Instant;

const TICK: Duration = Duration::from_millis(20);
/// More effects than this for each record are an endless loop.
const EFFECTS_MAX: usize = 1000;
/// So are results that keep coming for this long after the last progress.
const LOOPING: Duration = Duration::from_secs(30);

impl Fixture<'_> {
    /// Lets a moment pass, and does what goes on throughout a trial.
    pub(crate) async fn tick(&mut self) -> Result<(), Trouble> {
        tokio::time::sleep((self.quiet() / 20).clamp(TICK, 20 * TICK)).await;
        self.cx.go_on(&self.log.lock())?;
        diagnosis::of_connections(self).map_or(Ok(()), Err)?;
        self.restart_ended().await?;
        let may_feed = (self.fed > 0 || self.is_ready())
            && self.fed == self.feeder.ordered
            && self.fed < self.cx.feed.main;
        if let Some(size) = self.wave.filter(|_| may_feed && Instant::now() >= self.next_wave) {
            self.feed(size);
        }
        // A stopped process may hold the lock that a command would wait for.
        if self.processes.iter().all(|process| *process.tap.gate.borrow() != Gate::Closed) {
            self.reader.read(false).await;
        }
        self.look();
        if self.is_looping() {
            return Err(diagnosis::endless(self));
        }
        diagnosis::of_start(self).map_or(Ok(()), Err)
    }

    /// Ticks until the condition holds, or nothing has happened for `limit`. Returns whether it holds.
    pub(crate) async fn until(
        &mut self,
        limit: Duration,
        holds: impl Fn(&Self) -> bool,
    ) -> Result<bool, Trouble> {
        while !holds(self) {
            if self.quiet() >= limit {
                return Ok(false);
            }
            self.tick().await?;
        }
        Ok(true)
    }

    /// Ticks until the condition holds, for `limit` at most.
    pub(crate) async fn within(
        &mut self,
        limit: Duration,
        holds: impl Fn(&Self) -> bool,
    ) -> Result<(), Trouble> {
        let began = Instant::now();
        self.until(Duration::MAX, |fixture| holds(fixture) || began.elapsed() >= limit)
            .await
            .map(drop)
    }

    /// Whether results keep coming although the application gets no further. One that reads its input again repeats each effect only once.
    fn is_looping(&self) -> bool {
        let (effects, (since, before)) = (self.reader.len(), self.advanced);
        let is_plain = effects > 2 * before || self.is_committed();
        let limit = LOOPING.max(self.patience) * if is_plain { 1 } else { 10 };
        effects > EFFECTS_MAX * self.feeder.ordered.max(1)
            || self.last_activity > since + limit && self.longest_gap < limit / 3
    }
}
