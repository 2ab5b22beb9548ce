//! Hands records to the application, in a task of its own: a command may wait for a process that the trial has stopped, and a flow must
//! keep its pace.

use crate::ids::FIRST_ID;
use crate::input::{Feed, Record, fill};
use crate::log::TrialLog;
use crate::plan::AppPlan;
use crate::shell::Places;
use parking_lot::Mutex;
use perjury_app_checker::{Entry, Input, Part};
use perjury_secrets::Private;
use rdkafka::ClientConfig;
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{FutureProducer, FutureRecord, Producer};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

const LIMIT: Duration = Duration::from_secs(30);
const RETRY: Duration = Duration::from_millis(250);

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Records to feed, evenly within a time.
struct Order {
    records: Range<usize>,
    time: Range<Instant>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Status {
    /// How many records are acknowledged.
    pub(crate) fed: usize,
    /// Why the last attempt failed.
    pub(crate) failure: Option<String>,
}

pub(crate) struct Feeder {
    /// How many records were asked for.
    pub(crate) ordered: usize,
    orders: mpsc::UnboundedSender<Order>,
    work: Arc<Work>,
    task: AbortOnDropHandle<()>,
}

struct Work {
    plan: AppPlan,
    feed: Arc<Feed>,
    places: Places,
    log: Arc<Mutex<TrialLog>>,
    status: Mutex<Status>,
    producer: FutureProducer,
    /// The producer of the records that are aborted.
    aborting: Option<FutureProducer>,
    /// When the trial began, in milliseconds since 1970.
    began: i64,
}

impl Feeder {
    pub(crate) async fn start(
        plan: &AppPlan,
        feed: &Arc<Feed>,
        places: &Places,
        log: &Arc<Mutex<TrialLog>>,
    ) -> Result<Feeder, Failure> {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", &places.bootstrap).set("message.timeout.ms", "30000");
        let aborting = plan
            .aborted
            .then(|| config.clone().set("transactional.id", "perjury-input").create())
            .transpose()?;
        if let Some(aborting) = &aborting {
            blocking(aborting, |producer| producer.init_transactions(LIMIT)).await?;
        }
        let work = Arc::new(Work {
            plan: plan.clone(),
            feed: Arc::clone(feed),
            places: places.clone(),
            log: Arc::clone(log),
            status: Mutex::default(),
            // One request at a time and no retry keep the order, without the wait for a producer id.
            producer: config.set("max.in.flight", "1").set("retries", "0").create()?,
            aborting,
            began: rdkafka::util::current_time_millis(),
        });
        let (orders, queue) = mpsc::unbounded_channel();
        let task = AbortOnDropHandle::new(tokio::spawn(Arc::clone(&work).run(queue)));
        Ok(Feeder { ordered: 0, orders, work, task })
    }

    /// Asks for the records up to `end`, evenly within a time.
    pub(crate) fn order(&mut self, end: usize, time: Range<Instant>) {
        let records = self.ordered..end.max(self.ordered);
        self.ordered = records.end;
        // A task that has failed has said so in its status.
        let _ = self.orders.send(Order { records, time });
    }

    pub(crate) fn status(&self) -> Status {
        self.work.status.lock().clone()
    }

    /// Ending a producer blocks.
    pub(crate) async fn close(self) {
        self.task.abort();
        let _ = self.task.await;
        let _ = tokio::task::spawn_blocking(move || drop(self.work)).await;
    }
}

async fn blocking(
    producer: &FutureProducer,
    call: fn(&FutureProducer) -> KafkaResult<()>,
) -> Result<(), Failure> {
    let producer = producer.clone();
    Ok(tokio::task::spawn_blocking(move || call(&producer)).await??)
}

impl Work {
    async fn run(self: Arc<Self>, mut queue: mpsc::UnboundedReceiver<Order>) {
        while let Some(order) = queue.recv().await {
            if let Err(error) = self.fulfil(order).await {
                self.status.lock().failure = Some(error.to_string());
                return;
            }
        }
    }

    async fn fulfil(&self, Order { records, time }: Order) -> Result<(), Failure> {
        let (last, records) = (records.start >= self.feed.main, &self.feed.records[records]);
        let note = |records: Vec<Input>| {
            let fed = self.status.lock().fed + records.len();
            self.log.lock().note(Entry::Fed { records, last });
            *self.status.lock() = Status { fed, failure: None };
        };
        if let Some(command) = &self.plan.feed {
            for record in records {
                note(vec![self.hand_over(command, record).await]);
            }
            return Ok(());
        }
        let pace = (time.end - time.start) / u32::try_from(records.len().max(1))?;
        let mut times = (0..).map(|n| time.start + pace * n);
        for run in records.chunk_by(|a, b| (a.part == Part::Aborted) == (b.part == Part::Aborted)) {
            match self.aborting.as_ref().filter(|_| run[0].part == Part::Aborted) {
                Some(aborting) => {
                    aborting.begin_transaction()?;
                    let sent = self.send(aborting, run, &mut times).await?;
                    blocking(aborting, |producer| producer.abort_transaction(LIMIT)).await?;
                    note(sent);
                }
                None => note(self.send(&self.producer, run, &mut times).await?),
            }
        }
        Ok(())
    }

    /// Writes each record at its time, and returns them with their offsets.
    async fn send(
        &self,
        producer: &FutureProducer,
        records: &[Record],
        times: impl Iterator<Item = Instant>,
    ) -> Result<Vec<Input>, Failure> {
        let mut queued = Vec::new();
        for (record, time) in records.iter().zip(times) {
            if time > Instant::now() {
                tokio::time::sleep_until(time).await;
            }
            let value = self.feed.value(record)?;
            let headers =
                self.feed.headers(record).fold(OwnedHeaders::new(), |all, (key, value)| {
                    all.insert(Header { key, value: Some(&value) })
                });
            let mut whole = FutureRecord::to(&record.topic)
                .partition(record.partition)
                .key(&record.key)
                .headers(headers);
            whole.payload = value.as_ref();
            // However long a fault takes, a match stays within the window of a join.
            whole.timestamp = self.plan.joined.then_some(self.began);
            queued.push(producer.send_result(whole).map_err(|(error, _)| error)?);
        }
        let mut inputs = Vec::new();
        for (record, delivery) in records.iter().zip(queued) {
            let delivered = delivery.await.map_err(|_| KafkaError::Canceled)?;
            inputs.push(record.at(delivered.map_err(|(error, _)| error)?.offset));
        }
        Ok(inputs)
    }

    /// Repeats the command until it succeeds. The trial's patience bounds that.
    async fn hand_over(&self, command: &Private, record: &Record) -> Input {
        let command = fill(command.expose(), record.id, record.number).into();
        let mut input = record.at(record.id - FIRST_ID);
        while let Err(why) = self.places.output(&self.plan, &command, LIMIT).await {
            input.part = Part::Retried;
            self.status.lock().failure = Some(why);
            tokio::time::sleep(RETRY).await;
        }
        input
    }
}
