//! Keeps a run out of a topic that belongs to somebody else.

use crate::attached::{LIMIT, connect};
use crate::{RunError, RunPlan};
use perjury_cluster::Driver;
use perjury_worker::foreign::{self, Found};
use tokio::time::Instant;

/// Refuses a plan whose clients would write between the records of others. Nothing is written.
pub(crate) async fn refuse_topics_of_others(
    plan: &RunPlan,
    driver: &dyn Driver,
) -> Result<(), RunError> {
    match &plan.watch {
        Some(watch) if plan.lasting_topic().is_some() && watch.must_check_topic() => {
            refuse_foreign_records(plan, driver).await
        }
        // With a prefix, the name of the topic ends with the time of the run.
        None if plan.cluster.is_found() && plan.cluster.topic_prefix.is_none() => {
            refuse_existing_topic(plan, driver).await
        }
        _ => Ok(()),
    }
}

async fn refuse_foreign_records(plan: &RunPlan, driver: &dyn Driver) -> Result<(), RunError> {
    const CONSENT: &str =
        "If its consumers can skip Perjury's records, give --allow-foreign-records";
    let (topic, bootstrap) = (&plan.worker.topic.topic, plan.addresses(driver));
    let mut worker = plan.worker.clone();
    crate::attached::add_patience(plan, &mut worker);
    match foreign::search(&bootstrap, &worker).await {
        Ok(None) => Ok(()),
        Ok(Some(Found { partition, offset })) => Err(RunError::Preflight(format!(
            "the topic {topic} holds records that Perjury did not write, such as offset {offset} of partition {partition}, and a watch \
             would write between them. Give --like-topic {topic} to watch a new topic with the same settings. {CONSENT}"
        ))),
        Err(error) => Err(RunError::Unreachable(format!(
            "cannot tell whether the topic {topic} holds records of others: {error}. {CONSENT}"
        ))),
    }
}

/// A run judges a topic from its first offset on, and deletes it afterwards.
async fn refuse_existing_topic(plan: &RunPlan, driver: &dyn Driver) -> Result<(), RunError> {
    let security = perjury_worker::properties::security(plan.worker.client.properties.expose())
        .map_err(RunError::Preflight)?;
    let (_, mut broker) = connect(driver, &security).await.map_err(RunError::Preflight)?;
    let topics = plan.worker.workload.topics(&plan.worker);
    let names = Vec::from_iter(topics.into_iter().map(|one| one.topic));
    let known = broker.metadata(Some(&names), Instant::now() + LIMIT).await;
    match known.map_err(|error| RunError::Preflight(error.to_string()))?.partitions.first() {
        None => Ok(()),
        Some(existing) => Err(RunError::Preflight(format!(
            "the topic {0} exists, and may hold records that Perjury did not write. A run creates its own topic: give --like-topic {0} \
             to copy the settings, or use `perjury watch --topic {0}`",
            existing.topic
        ))),
    }
}
