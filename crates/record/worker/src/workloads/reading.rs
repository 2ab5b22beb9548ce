//! Reads partitions up to given offsets, and tells a log that cannot be read from a slow machine.

use crate::ends::EndOffsetClient;
use crate::recovery::{self, ReadAt, Wait};
use crate::session::{Session, SessionError, Shared};
use perjury_history::recovery::{CONTROL_READS_MIN, Recovery, Task};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// After this long without progress a control begins to read too.
const SUSPECT: Duration = Duration::from_secs(3);
/// The least time without progress after which a log counts as unreadable.
const STUCK: Duration = Duration::from_secs(30);

/// How long a partition must give nothing more before it counts as read to its end: longer than brokers hold back a fetch for
/// which there is nothing (`fetch.max.wait.ms` is 500 by default).
const SILENCE: Duration = Duration::from_secs(1);

/// How far a partition was read.
#[derive(Debug, Default)]
struct Reading {
    at: i64,
    /// Whether the consumer saw the end of the partition. The end of a log can be holes or markers, which no record reaches. But a
    /// new leader may also report an end that is too low.
    is_ended: bool,
    /// Since when it has returned nothing, although its log continues up to the target.
    silent_since: Option<Instant>,
}

impl Reading {
    /// The consumer is at `position`. Whether the leader is to be asked for the end of the log.
    fn is_doubtful(&mut self, position: i64, target: i64, now: Instant) -> bool {
        if position > self.at {
            self.at = position;
            self.silent_since = None;
        }
        if self.silent_since.is_some_and(|since| now.duration_since(since) >= SILENCE) {
            self.at = target.max(self.at);
        }
        self.at < target && self.is_ended && self.silent_since.is_none()
    }
}

/// The leader of each partition, and since when it was seen.
#[derive(Debug, Default)]
struct Terms(BTreeMap<i32, (String, Instant)>);

impl Terms {
    fn see(&mut self, leaders: BTreeMap<i32, String>, now: Instant) {
        for (partition, leader) in leaders {
            if self.0.get(&partition).is_none_or(|(known, _)| *known != leader) {
                self.0.insert(partition, (leader, now));
            }
        }
    }

    /// Whether none of these partitions has got its leader within the last `length` of time.
    fn have_lasted<'a>(
        &self,
        partitions: impl IntoIterator<Item = &'a i32>,
        length: Duration,
        now: Instant,
    ) -> bool {
        let mut terms = partitions.into_iter().filter_map(|partition| self.0.get(partition));
        terms.all(|(_, since)| now.duration_since(*since) > length)
    }
}

/// A consumer on its way to the targets.
struct Reader<'a> {
    session: &'a mut Session,
    starts: &'a BTreeMap<i32, Option<i64>>,
    targets: &'a BTreeMap<i32, i64>,
    limit: Instant,
    stop: &'a CancellationToken,
    reached: BTreeMap<i32, Reading>,
    /// The highest offsets that it has reached, also before it had to start again.
    furthest: BTreeMap<i32, i64>,
    /// Whether it has lost a position that it cannot get back to.
    is_lost: bool,
}

impl Reader<'_> {
    fn is_whole(&self) -> bool {
        self.starts.values().all(Option::is_none)
    }

    async fn begin(&mut self) -> Result<(), SessionError> {
        let begun = |(partition, start): (&i32, &Option<i64>)| {
            (*partition, Reading { at: start.unwrap_or(0), ..Reading::default() })
        };
        self.reached = self.starts.iter().map(begun).collect();
        let is_whole = self.is_whole();
        self.session.assign_at(self.starts, is_whole).await
    }

    fn is_done(&self) -> bool {
        self.reached.iter().all(|(partition, reading)| reading.at >= self.targets[partition])
    }

    /// Polls at least once, and until it is done or its time is over. Returns true if it gives up before that, because `is_stuck`.
    async fn go_on(
        &mut self,
        wait: &mut Wait<'_>,
        is_stuck: impl Fn(&Wait<'_>) -> bool,
    ) -> Result<bool, SessionError> {
        while Instant::now() < self.limit && !self.stop.is_cancelled() && !self.is_lost {
            self.poll(wait).await?;
            if self.is_done() {
                break;
            } else if is_stuck(wait) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn poll(&mut self, wait: &mut Wait<'_>) -> Result<(), SessionError> {
        let client = &self.session.shared.plan.client;
        let (patience, most) =
            (Duration::from_millis(client.poll_ms.max(200)), client.poll_records_max);
        let polled = self.session.poll(patience, most).await?;
        wait.tried(polled.lost.as_ref().map(|error| error.code.clone()));
        if polled.lost.is_some() {
            self.is_lost = !self.is_whole();
            return if self.is_lost { Ok(()) } else { self.begin().await };
        }
        for (partition, reading) in &mut self.reached {
            let (client, target) = (self.session.client(), self.targets[partition]);
            let position = client.position(*partition).unwrap_or(0);
            reading.is_ended |= polled.ends.contains(partition);
            if reading.is_doubtful(position, target, Instant::now()) {
                let reported = client.watermarks(*partition, SILENCE).await;
                reading.silent_since =
                    reported.is_ok_and(|(_, end)| end >= target).then(Instant::now);
            }
            let furthest = self.furthest.entry(*partition).or_default();
            if reading.at > *furthest {
                *furthest = reading.at;
                wait.progressed();
            }
        }
        Ok(())
    }

    /// Like [`Reader::go_on`], and gives up once it has made no progress for `timeouts` under the same leaders. A new leader has to be
    /// found, and to load what it serves.
    async fn go_on_until_stuck(
        &mut self,
        wait: &mut Wait<'_>,
        timeouts: Duration,
    ) -> Result<bool, SessionError> {
        let Shared { bootstrap, security, .. } = &*self.session.shared;
        let mut probe = EndOffsetClient::new(bootstrap, &self.session.role.topic, security.clone());
        let mut terms = Terms::default();
        loop {
            terms.see(probe.leaders().await, Instant::now());
            let open = self.reached.iter().filter(|(at, one)| one.at < self.targets[at]);
            if terms.have_lasted(open.map(|(partition, _)| partition), timeouts, Instant::now())
                && wait.waited() > timeouts
                && wait.control_reads() >= CONTROL_READS_MIN
            {
                return Ok(true);
            }
            let next_look = Instant::now() + SILENCE;
            if !self.go_on(wait, |_| Instant::now() >= next_look).await? {
                return Ok(false);
            }
        }
    }

    /// Reads on while a control shows whether the cluster works, and records a log that stays unreadable.
    async fn go_on_with_reader(&mut self, mut wait: Wait<'_>) -> Result<(), SessionError> {
        let shared = self.session.shared.clone();
        let timeouts = recovery::timeouts_of_reads(&shared.plan).max(STUCK);
        let reading = self.go_on_until_stuck(&mut wait, timeouts);
        if !recovery::with_reader(&shared, ReadAt::End, reading).await? {
            return Ok(());
        }
        let open = self.furthest_of_open();
        let mut stall = wait.stall(open.keys().cloned());
        (stall.offsets, stall.process) = (open, Some(self.session.process));
        let mut given_up = Recovery::default();
        given_up.stalls.push(stall);
        recovery::record(&shared, given_up, timeouts.as_millis().try_into().unwrap_or(u64::MAX))
    }

    fn furthest_of_open(&self) -> BTreeMap<String, i64> {
        let all = self.targets.iter().map(|(partition, target)| {
            (partition, self.furthest.get(partition).copied().unwrap_or(0), target)
        });
        let open = all.filter(|(_, at, target)| at < target);
        open.map(|(partition, at, _)| (self.session.role.topic.key(*partition), at)).collect()
    }
}

/// Reads partitions from the beginning to these offsets, and returns by key how far it got until `limit`.
pub(super) async fn read_all(
    session: &mut Session,
    targets: &BTreeMap<i32, i64>,
    limit: Instant,
    stop: &CancellationToken,
) -> Result<BTreeMap<String, i64>, SessionError> {
    let starts = targets.keys().map(|partition| (*partition, None)).collect();
    read(session, (&starts, targets), Some(SUSPECT), limit, stop).await
}

/// The same from these offsets, in a cluster that may be under repair: nothing counts as unreadable. A read that does not start at the
/// beginning ends when it loses its position.
pub(super) async fn read_from(
    session: &mut Session,
    starts: &BTreeMap<i32, Option<i64>>,
    targets: &BTreeMap<i32, i64>,
    limit: Instant,
    stop: &CancellationToken,
) -> Result<BTreeMap<String, i64>, SessionError> {
    read(session, (starts, targets), None, limit, stop).await
}

async fn read(
    session: &mut Session,
    (starts, targets): (&BTreeMap<i32, Option<i64>>, &BTreeMap<i32, i64>),
    suspect_after: Option<Duration>,
    limit: Instant,
    stop: &CancellationToken,
) -> Result<BTreeMap<String, i64>, SessionError> {
    let shared = session.shared.clone();
    let (reached, furthest) = (BTreeMap::new(), BTreeMap::new());
    let mut reader =
        Reader { session, starts, targets, limit, stop, reached, furthest, is_lost: false };
    reader.begin().await?;
    let mut wait = Wait::new(&shared, Task::ReadBack, stop);
    if reader
        .go_on(&mut wait, |wait| suspect_after.is_some_and(|after| wait.waited() > after))
        .await?
    {
        reader.go_on_with_reader(wait).await?;
    }
    let topic = &reader.session.role.topic;
    Ok(reader
        .reached
        .iter()
        .map(|(partition, reading)| (topic.key(*partition), reading.at))
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_election_begins_the_wait_anew_for_its_partition() {
        let (began, mut terms) = (Instant::now(), Terms::default());
        let leaders = |second: &str| [(0, "a:1".to_owned()), (1, second.to_owned())].into();
        terms.see(leaders("a:1"), began);
        terms.see(leaders("b:1"), began + STUCK / 2);
        let later = began + STUCK + SILENCE;
        terms.see(leaders("b:1"), later);
        assert!(terms.have_lasted(&[0], STUCK, later));
        assert!(!terms.have_lasted(&[0, 1], STUCK, later));
        assert!(terms.have_lasted(&[0, 1], STUCK, later + STUCK / 2));
    }

    #[test]
    fn an_end_that_a_new_leader_told_too_early_is_not_taken_for_the_end() {
        let now = Instant::now();
        let mut reading = Reading { is_ended: true, ..Reading::default() };
        assert!(reading.is_doubtful(50, 60, now));
        reading.silent_since = Some(now);
        // What had not been shown yet comes after all.
        assert!(reading.is_doubtful(58, 60, now + SILENCE));
        assert_eq!(reading.at, 58);
        // Markers: nothing comes.
        reading.silent_since = Some(now);
        assert!(!reading.is_doubtful(58, 60, now + SILENCE / 2));
        assert_eq!(reading.at, 58);
        assert!(!reading.is_doubtful(58, 60, now + SILENCE));
        assert_eq!(reading.at, 60);
    }
}
