//! What goes wrong for consumers' applications: restarts, lost answers and aborted transactions.

use super::consumers::Done;
use super::{Call, Completion, World};
use crate::trace::{Destination, Outcome, Request};

impl World {
    /// Sometimes an operation of this client that does not succeed.
    pub(super) fn mishap(&mut self, who: usize) -> Option<Done> {
        let (rare, is_member) = (self.features.rare, self.clients[who].subscribes);
        // A member that commits what it never processed is at fault, so only other consumers lose records in these ways.
        match () {
            () if rare.restarts && self.one_in(12) => Some(self.restart(who)),
            () if rare.lost_answers && !is_member && self.one_in(8) => Some(self.lose_answer(who)),
            () if rare.aborted_reads && !is_member && self.one_in(6) => Some(self.abort_read(who)),
            () => None,
        }
    }

    fn everywhere(&self, who: usize, to: Destination) -> Vec<(usize, Request)> {
        let consumer = self.clients[who].consumer;
        (0..self.partitions.len()).map(|at| (at, Request::Place(consumer, to))).collect()
    }

    /// The process closes its consumer, and goes on with a new one.
    fn restart(&mut self, who: usize) -> Done {
        self.replace(who, self.clients[who].process);
        (Outcome::Ok, Call::new("close"), self.everywhere(who, Destination::Anywhere))
    }

    /// A poll takes records that its recorder never sees.
    fn lose_answer(&mut self, who: usize) -> Done {
        let (_, call, _) = self.poll(who);
        let mut shares =
            vec![(0, Request::Poll(self.clients[who].consumer, Vec::new(), Vec::new()))];
        shares.extend(self.everywhere(who, Destination::Later));
        (Outcome::Unknown, Call { completion: Completion::Bare, ..call }, shares)
    }

    /// A transaction polls and aborts. Its application goes back to the first record that it received, or does not.
    fn abort_read(&mut self, who: usize) -> Done {
        let ((.., mut shares), rewinds) = (self.poll(who), self.one_in(2));
        if rewinds {
            self.rewind(who, &shares);
        }
        for (at, request) in shares.clone() {
            if let Request::Poll(consumer, _, records) = request
                && !records.is_empty()
            {
                shares.push((at, Request::Place(consumer, Destination::Earlier)));
            }
        }
        (Outcome::Fail, Call::new("txn"), shares)
    }

    /// An application goes back to the first records that these polls returned.
    pub(super) fn rewind(&mut self, who: usize, shares: &[(usize, Request)]) {
        for (at, request) in shares.iter().rev() {
            if let Request::Poll(_, _, records) = request
                && let Some(first) = records.first()
            {
                self.clients[who].positions.insert(*at, usize::try_from(first.offset).ok());
            }
        }
    }
}
