//! Makes the clients of a run: of the tested library where it has the role, and otherwise of librdkafka.

use crate::client::Setup;
use crate::driver::Roles;
use crate::librdkafka::Epochs;
use crate::librdkafka::member::LocalMember;
use crate::librdkafka::pair::{Expiry, LocalPair};
use crate::plan::Shape;
use crate::seam::{
    Answer, AskError, Batch, Pair, Polled, Positions, Subscriber, TxnCall, TxnError,
};
use crate::session::{SessionError, Shared};
use crate::witness::{self, Owner};
use async_trait::async_trait;
use futures::stream::BoxStream;
use std::sync::LazyLock;
use std::time::Duration;

pub(crate) static LIBRDKAFKA: LazyLock<String> =
    LazyLock::new(|| format!("librdkafka {}", crate::librdkafka_version().1));

impl Shared {
    fn owner<'a>(&'a self, library: &'a str, process: u32) -> Owner<'a> {
        Owner { witness: self.witness.as_ref(), library, process }
    }

    /// Whether the tested library can commit offsets in a transaction.
    pub(crate) fn sends_offsets(&self) -> bool {
        self.driver.as_ref().is_none_or(|driver| driver.offer().has("send-offsets"))
    }

    pub(crate) fn pair(
        &self,
        setup: Setup<'_>,
        process: u32,
    ) -> Result<Box<dyn Pair>, SessionError> {
        // Only a run that asks for an application's way of sending tests what librdkafka does after a timeout.
        let is_tested = self.plan.shape == Shape::Pipelined && self.driver.is_none();
        let expiry = if is_tested { Expiry::ByLibrary } else { Expiry::ByCaller };
        let local = || {
            let epochs = Epochs::new(self.recorder.clone(), self.progress.clone(), process);
            witness::pair(self.owner(&LIBRDKAFKA, process), setup, |setup| {
                Ok(Box::new(LocalPair::new(setup, Some(epochs), expiry)?))
            })
        };
        let Some(driver) = &self.driver else { return local() };
        let (library, roles) =
            (driver.offer().to_string(), driver.offer().roles(setup, self.plan.workload));
        let tested = witness::pair(self.owner(&library, process), setup, |setup| {
            Ok(Box::new(driver.pair(setup)?))
        })?;
        if roles == Roles::ALL {
            return Ok(tested);
        }
        let mut local = local()?;
        if roles.writes {
            local.end_producer();
        }
        Ok(Box::new(Mixed { both: [local, tested], roles }))
    }

    pub(crate) fn member(
        &self,
        group: &str,
        instance: Option<&str>,
        process: u32,
    ) -> Result<Box<dyn Subscriber>, SessionError> {
        match self
            .driver
            .as_ref()
            .filter(|driver| driver.offer().joins_groups(self.plan.client.isolation_level))
        {
            Some(driver) => witness::member(
                self.owner(&driver.offer().to_string(), process),
                self.setup(),
                |setup| Ok(Box::new(driver.member(setup, group, instance)?)),
            ),
            None => {
                let settings = &crate::member::settings(&self.plan, process);
                witness::member(
                    self.owner(&LIBRDKAFKA, process),
                    Setup { settings, ..self.setup() },
                    |setup| Ok(Box::new(LocalMember::new(setup, group, instance)?)),
                )
            }
        }
    }
}

struct Mixed {
    /// librdkafka's, and the library's.
    both: [Box<dyn Pair>; 2],
    roles: Roles,
}

impl Mixed {
    fn of(&self, is_tested: bool) -> &dyn Pair {
        &*self.both[usize::from(is_tested)]
    }

    fn consumer(&mut self) -> &mut dyn Pair {
        &mut *self.both[usize::from(self.roles.reads)]
    }
}

#[async_trait]
impl Pair for Mixed {
    fn send(&self, batch: Batch<'_>) -> BoxStream<'static, Answer> {
        self.of(self.roles.writes).send(batch)
    }

    async fn transact(&self, call: TxnCall<'_>, wait: Duration) -> Result<(), TxnError> {
        self.of(self.roles.writes).transact(call, wait).await
    }

    fn take_unanswered_end(&self) -> bool {
        self.of(self.roles.writes).take_unanswered_end()
    }

    fn is_fatal(&self) -> bool {
        self.of(self.roles.writes).is_fatal()
    }

    fn end_producer(&mut self) {
        self.both.iter_mut().for_each(|one| one.end_producer());
    }

    async fn assign(&mut self, starts: &Positions) -> Result<(), AskError> {
        self.consumer().assign(starts).await
    }

    async fn poll(&mut self, wait: Duration, most: usize) -> Polled {
        self.consumer().poll(wait, most).await
    }

    async fn committed(&self, partitions: &[i32], limit: Duration) -> Result<Positions, AskError> {
        self.of(self.roles.fetches_commits).committed(partitions, limit).await
    }

    async fn watermarks(&self, partition: i32, limit: Duration) -> Result<(i64, i64), AskError> {
        self.of(self.roles.lists_offsets).watermarks(partition, limit).await
    }

    async fn offset_for_time(
        &self,
        partition: i32,
        ms: i64,
        limit: Duration,
    ) -> Result<Option<i64>, AskError> {
        self.of(self.roles.lists_offsets).offset_for_time(partition, ms, limit).await
    }

    fn is_stuck(&self) -> bool {
        self.both.iter().any(|one| one.is_stuck())
    }

    async fn close(self: Box<Self>) {
        let [local, tested] = self.both;
        tokio::join!(local.close(), tested.close());
    }
}
