//! Lets a new topic begin at a high offset. To write two billion records first would take hours.
//!
//! A broker that creates a replica loads the segments that it finds in the replica's folder, and an empty one ends where its name says.

use crate::cluster::{Cluster, TopicError};
use crate::probe::{NewTopic, ProbeError, until_accepted};
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

impl Cluster {
    /// Creates a topic whose partitions begin at `offset`. Every broker must be Apache Kafka with one log directory, and get a replica of each.
    ///
    /// # Errors
    /// [`TopicError`], also if a leader reports another offset.
    pub async fn create_topic_at(
        &self,
        topic: &NewTopic,
        offset: i64,
        timeout: Duration,
    ) -> Result<(), TopicError> {
        let failed = |why: String| TopicError::FirstOffset { topic: topic.name.clone(), why };
        for dir in self.driver().nodes().into_iter().filter_map(|node| self.driver().data_dir(node))
        {
            for partition in 0..topic.partitions {
                put_empty_segment(&dir.join(format!("{}-{partition}", topic.name)), offset)
                    .map_err(|error| failed(format!("{}: {error}", dir.display())))?;
            }
        }
        self.create_topic(topic, timeout).await?;
        let deadline = Instant::now() + timeout;
        for partition in 0..topic.partitions {
            let asked = until_accepted(deadline, || self.end_of(&topic.name, partition, deadline));
            let end = asked.await.map_err(|error| failed(error.to_string()))?;
            if end != offset {
                return Err(failed(format!("partition {partition} begins at {end}")));
            }
        }
        Ok(())
    }

    /// Asks one broker after the other, since only the leader answers.
    async fn end_of(
        &self,
        topic: &str,
        partition: i32,
        deadline: Instant,
    ) -> Result<i64, ProbeError> {
        let mut last = ProbeError::timeout("the cluster", "the end of a log");
        for address in self.driver().bootstrap_servers().split(',') {
            let mut broker = self.security().connect(address, deadline).await?;
            let ends = broker.list_ends(topic, &[(partition, -1)].into(), false, deadline).await?;
            match ends.get(&partition) {
                Some(Ok(end)) => return Ok(end.offset),
                Some(Err(code)) => last = broker.check(*code, None).err().unwrap_or(last),
                None => {}
            }
        }
        Err(last)
    }
}

fn put_empty_segment(replica: &Path, offset: i64) -> io::Result<()> {
    fs::create_dir(replica)?;
    // A replica that lost the file with its power would begin at 0.
    File::create(replica.join(format!("{offset:020}.log")))?.sync_all()?;
    replica.ancestors().take(2).try_for_each(|dir| File::open(dir)?.sync_all())
}
