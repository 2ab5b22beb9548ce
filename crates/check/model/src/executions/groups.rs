//! What a group means for a topic-partition beyond the operations on it: members that may have had it without a trace, and doubts about
//! who belongs to the group. Neither reaches beyond the topics that a member subscribed to.

use super::traces::{Reading, Traces};
use super::visits::{Move, Way};
use crate::consumers::expiry::unknown_members;
use crate::logs::Logs;
use crate::rows::{keys, topic, topic_of};
use perjury_history::{Claim, KeyId};
use perjury_spec::trace::{Destination, Group, Request};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};

/// A subscription to more topics counts as one to all.
const TOPICS_MAX: usize = 16;
/// Of the moves of members that left no trace, an answer may rest on this many of a kind before it, and half as many in progress.
const ABSENT_MAX: usize = 8;

/// A topic, or any.
pub(super) type Scope<'c> = Option<&'c str>;

/// What the operations in some place show of groups and consumers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Signs(u8);

impl Signs {
    const NAMED: Signs = Signs(1);
    const UNNAMED: Signs = Signs(1 << 1);
    /// Not all commits are recorded, or not with their groups.
    pub(super) const OTHER_COMMITS: Signs = Signs(1 << 2);
    /// A process used several consumers.
    pub(super) const OTHER_CONSUMER: Signs = Signs(1 << 3);

    fn and(self, other: Signs) -> Signs {
        Signs(self.0 | other.0)
    }

    fn has(self, other: Signs) -> bool {
        self.and(other) == self
    }
}

/// What holds for all operations of one group.
#[derive(Debug, Clone, Copy)]
pub(super) struct Known {
    pub(super) number: Group,
    pub(super) is_named: bool,
    pub(super) has_all_commits: bool,
    /// What its members, commits and look-ups show.
    pub(super) signs: Signs,
}

/// The groups of a history.
pub(super) struct Groups<'c> {
    ctx: &'c Logs<'c>,
    topics: BTreeSet<&'c str>,
    known: FxHashMap<String, Known>,
    of_keys: FxHashMap<KeyId, Signs>,
    of_topics: BTreeMap<Scope<'c>, Signs>,
    /// The moves after which members may commit a position, by whether that may be any: the row, the client and its move.
    moves: BTreeMap<(Group, Scope<'c>, bool), Vec<[usize; 3]>>,
}

impl<'c> Groups<'c> {
    pub(super) fn new(ctx: &'c Logs<'c>) -> Self {
        let topics = ctx.index.keys().map(|(id, _)| topic_of(ctx.history.key(id))).collect();
        let (known, of_keys, of_topics, moves) = Default::default();
        Groups { ctx, topics, known, of_keys, of_topics, moves }
    }

    /// The group of this name, which is empty if it is not known.
    pub(super) fn named(&mut self, name: &str) -> Known {
        if let Some(known) = self.known.get(name) {
            return *known;
        }
        let strangers = unknown_members(self.ctx, name, (0, self.ctx.history.len()));
        let signs = if name.is_empty() { Signs::UNNAMED } else { Signs::NAMED };
        let known = Known {
            number: Group::try_from(self.known.len()).unwrap_or(Group::MAX),
            is_named: !name.is_empty(),
            has_all_commits: self.ctx.has_all_commits(name),
            signs: strangers.map_or(signs, |_| signs.and(Signs::OTHER_COMMITS)),
        };
        self.known.insert(name.into(), known);
        known
    }

    pub(super) fn is_topic(&self, name: &str) -> bool {
        self.topics.contains(name)
    }

    /// The topics of a consumer that had these, after the subscription of this row. An unknown name may be a pattern.
    pub(super) fn subscribed(&self, row: usize, mut all: Vec<Scope<'c>>) -> Vec<Scope<'c>> {
        let (ctx, names) = (self.ctx, keys(self.ctx.history, row));
        for name in &names {
            let of_key = ctx.key_named(name).map(|id| topic_of(ctx.history.key(id)));
            let by_name = [name.as_str(), topic(name)].map(|name| self.topics.get(name).copied());
            let before = all.len();
            all.extend(by_name.into_iter().chain([of_key]).filter(Option::is_some));
            all.extend((all.len() == before).then_some(None));
        }
        all.sort_unstable();
        all.dedup();
        if names.is_empty() || all.len() > TOPICS_MAX || all.contains(&None) {
            vec![None]
        } else {
            all
        }
    }

    pub(super) fn note_at(&mut self, id: KeyId, signs: Signs) {
        let there = self.of_keys.entry(id).or_default();
        *there = there.and(signs);
    }

    pub(super) fn note_in(&mut self, topics: &[Scope<'c>], signs: Signs) {
        for topic in topics {
            let there = self.of_topics.entry(*topic).or_default();
            *there = there.and(signs);
        }
    }

    /// Notes a move of a member of these topics, by the numbers of its client and of the move.
    pub(super) fn note_move(
        &mut self,
        topics: &[Scope<'c>],
        one: &Move,
        (client, at): (usize, usize),
    ) {
        let is_any = match one.way {
            _ if !one.consumer.commits_itself => return,
            Way::To(Destination::Earlier | Destination::Elsewhere) => return,
            Way::To(Destination::Anywhere | Destination::Later) => true,
            _ => false,
        };
        for topic in topics {
            let all = self.moves.entry((one.consumer.group, *topic, is_any)).or_default();
            all.push([one.row(), client, at]);
        }
    }

    /// The moves of members that the trace of a topic-partition lacks, and on which one of its answers may rest.
    pub(super) fn absent(&self, traces: &Traces<'_>, id: KeyId) -> BTreeSet<[usize; 3]> {
        let (mut all, mut asked) = (BTreeSet::<[usize; 3]>::new(), FxHashSet::default());
        let operations = if self.moves.is_empty() { &[] } else { traces.operations(id) };
        let (own, mut present) = (Some(topic_of(self.ctx.history.key(id))), FxHashSet::default());
        for one in operations {
            let row = one.completed.unwrap_or(one.invoked);
            if matches!(one.request, Request::Poll(..) | Request::Place(..)) {
                present.insert(row);
            }
            let group = match one.request {
                Request::Poll(by, ..) | Request::Position(by, _) => by.group,
                Request::Committed(group, ..) => group,
                _ => continue,
            };
            for list in
                [(group, own, true), (group, own, false), (group, None, true), (group, None, false)]
            {
                let Some(moves) = self.moves.get(&list) else { continue };
                let next = moves.partition_point(|[moved, ..]| *moved <= row);
                if asked.insert((list, next)) {
                    let near =
                        next.saturating_sub(ABSENT_MAX)..moves.len().min(next + ABSENT_MAX / 2);
                    all.extend(&moves[near]);
                }
            }
        }
        all.retain(|[row, ..]| !present.contains(row));
        all
    }

    /// The claims that may not hold for a topic-partition. Only the lenient reading doubts any.
    pub(super) fn doubted(&self, reading: Reading, id: KeyId) -> impl Iterator<Item = Claim> {
        let topics = [None, Some(topic_of(self.ctx.history.key(id)))];
        let all = topics
            .iter()
            .filter_map(|topic| self.of_topics.get(topic))
            .chain(self.of_keys.get(&id));
        let signs =
            all.copied().filter(|_| reading == Reading::Lenient).fold(Signs::default(), Signs::and);
        let has_two = signs.has(Signs::OTHER_CONSUMER);
        // A group without a name may be any other.
        let is_mixed = signs.has(Signs::NAMED.and(Signs::UNNAMED));
        let lacks_commits = has_two || is_mixed || signs.has(Signs::OTHER_COMMITS);
        lacks_commits
            .then_some(Claim::AllCommits)
            .into_iter()
            .chain(has_two.then_some(Claim::OneConsumer))
    }
}
