//! What a member does once the main phase is over.

use super::GroupThread;
use crate::recovery::GroupMember;
use crate::session::SessionError;
use async_trait::async_trait;
use std::time::Duration;

/// The pause between two polls that only keep it in its group.
const PAUSE: Duration = Duration::from_millis(50);

impl GroupThread {
    /// Polls until all faults are healed.
    pub(super) async fn stay(mut self) -> Result<Box<dyn GroupMember>, SessionError> {
        while !self.shared.survivors.are_due() {
            self.poll(false).await?;
            tokio::time::sleep(PAUSE).await;
        }
        Ok(Box::new(self))
    }
}

#[async_trait]
impl GroupMember for GroupThread {
    /// New commits would hide what the last fault did to the old ones.
    async fn prepare(&mut self) -> Result<(), SessionError> {
        self.committed().await
    }

    async fn advance(&mut self) -> Result<(), SessionError> {
        self.poll(false).await?;
        let by_itself = self.shared.plan.client.commits_by_itself();
        let partitions = Vec::from_iter(self.member.uncommitted().into_keys());
        if !by_itself && !partitions.is_empty() {
            let process = self.process;
            self.commit().await?;
            if self.process != process || !self.member.uncommitted().is_empty() {
                return Ok(());
            }
        }
        self.shared.survivors.committed(partitions);
        Ok(())
    }

    fn owned(&self) -> std::collections::BTreeSet<i32> {
        self.member.owned()
    }

    async fn replace(&mut self) -> Result<(), SessionError> {
        self.leave().await
    }

    async fn close(self: Box<Self>) {
        self.member.close().await;
    }
}
