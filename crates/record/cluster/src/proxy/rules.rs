//! What a link does to frames of one API.

use super::frame::RequestHead;
use crate::client_id::ClientId;
use std::collections::BTreeSet;
use std::time::Duration;

/// A direction of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// From the client to the node.
    Up,
    /// From the node to the client.
    Down,
}

/// What is done to a frame. A stream cannot lose a piece from its middle, so dropping a frame also closes its
/// connection, as if the connection broke at that moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameAction {
    /// It is not forwarded, and the connection ends.
    Drop,
    /// It, and what follows on its connection, waits until the rule is gone.
    Hold,
    /// A request waits until the rule is gone, and its client loses the connection at once.
    Late,
    /// It, and what follows on its connection, is delayed by this long.
    Delay(Duration),
    /// A request is forwarded twice, and the second answer is withheld.
    Duplicate,
    /// A Produce request is answered and not forwarded.
    Forge,
    /// A Fetch response loses its records.
    Cut,
    /// A request is not forwarded, and gets this error.
    Refuse(i16),
    /// A response gets this error in place of its result.
    Fail(i16, Scope),
    /// A response asks the client to wait for so many milliseconds.
    Throttle(i32),
    /// A Metadata response names earlier leaders.
    Stale,
}

/// Where in a response an error stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// At the top level, or in versions without one on every partition.
    Request,
    /// On every partition.
    Partitions,
    /// On one of them.
    OnePartition,
}

/// Which frames, and what is done to them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameRule {
    /// The number of the API in the Kafka protocol.
    pub api: i16,
    /// Requests or responses.
    pub direction: Direction,
    /// What is done.
    pub action: FrameAction,
    /// How many frames are hit; all of them when absent.
    pub frames: Option<u32>,
    /// Whose frames are hit; anybody's when absent.
    pub client: Option<ClientId>,
}

/// The rules of one link.
#[derive(Debug, Default)]
pub(super) struct Rules {
    next: u64,
    rules: Vec<(u64, FrameRule, u32)>,
}

impl Rules {
    pub(super) fn add(&mut self, rule: FrameRule) -> u64 {
        self.next += 1;
        self.rules.push((self.next, rule, 0));
        self.next
    }

    pub(super) fn remove(&mut self, rule: FrameRule) {
        if let Some(at) = self.rules.iter().position(|(_, other, _)| *other == rule) {
            self.rules.remove(at);
        }
    }

    pub(super) fn has_hit(&self, rule: FrameRule) -> bool {
        self.rules.iter().any(|(_, other, hit)| *other == rule && *hit > 0)
    }

    /// The numbers of the rules in force, for frames that wait for the end of theirs.
    pub(super) fn in_force(&self) -> BTreeSet<u64> {
        self.rules.iter().map(|(number, ..)| *number).collect()
    }

    /// The first rule that still hits such a frame, with its number. Counts the frame.
    pub(super) fn hit(
        &mut self,
        head: RequestHead,
        direction: Direction,
    ) -> Option<(u64, FrameAction)> {
        let found = self.rules.iter_mut().find(|(_, rule, hit)| {
            rule.api == head.api
                && rule.client.is_none_or(|client| client == head.client)
                && rule.direction == direction
                && rule.frames.is_none_or(|frames| *hit < frames)
        })?;
        found.2 += 1;
        Some((found.0, found.1.action))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_hits_its_api_direction_and_client_as_often_as_it_says() {
        let mut rules = Rules::default();
        let of = |api, name: &str| RequestHead {
            api,
            version: 0,
            correlation: 0,
            number: None,
            client: ClientId::of(name.as_bytes()),
        };
        let rule = FrameRule {
            api: 0,
            direction: Direction::Down,
            action: FrameAction::Drop,
            frames: Some(2),
            client: Some(of(0, "own").client),
        };
        let number = rules.add(rule);
        assert_eq!(rules.hit(of(1, "own"), Direction::Down), None);
        assert_eq!(rules.hit(of(0, "own"), Direction::Up), None);
        assert_eq!(rules.hit(of(0, "other"), Direction::Down), None);
        let hits: Vec<_> = (0..3).map(|_| rules.hit(of(0, "own"), Direction::Down)).collect();
        assert_eq!(
            hits,
            [Some((number, FrameAction::Drop)), Some((number, FrameAction::Drop)), None]
        );
        assert!(rules.in_force().contains(&number));
        rules.remove(rule);
        assert!(rules.in_force().is_empty());
        assert!(rules.add(rule) > number, "a number is never used again");
    }
}
