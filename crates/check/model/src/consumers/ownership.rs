//! Who owned a partition, in which life of its group.
//!
//! Generations order the owners only within one life of a group. A broker that keeps its groups in memory counts from 1 again after a
//! restart, which is legal as long as it refuses the members of the earlier life.

use std::collections::BTreeMap;

/// A member was assigned a topic-partition.
#[derive(Debug, Clone)]
pub struct Assignment {
    /// The group.
    pub group: String,
    /// The generation, or the epoch of the group.
    pub generation: Option<i64>,
    /// The topic-partition.
    pub key: String,
    /// The member.
    pub member: String,
    /// The row that says so.
    pub row: usize,
}

/// A commit that a member made as the owner of a topic-partition.
#[derive(Debug, Clone, Copy)]
pub struct Claim<'c> {
    /// The group.
    pub group: &'c str,
    /// The topic-partition.
    pub key: &'c str,
    /// The member.
    pub member: &'c str,
    /// The generation that it sent.
    pub generation: i64,
    /// The row of the commit's invocation.
    pub invoked: usize,
}

#[derive(Debug, Clone, Copy)]
struct Owner {
    /// The position of its assignment.
    assignment: usize,
    row: usize,
    life: usize,
    /// The highest generation of this life up to it, and the row that first showed it.
    highest: Option<i64>,
    highest_since: usize,
}

/// What can have become of a coordinator's memory between two rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restart {
    /// No coordinator has restarted.
    None,
    /// One may have.
    Possible,
    /// One may have, and a member has found that its group no longer knew it.
    MemberLost,
}

/// The owners of all partitions over time.
#[derive(Debug, Default)]
pub struct Ownership {
    assignments: Vec<Assignment>,
    /// By group and topic-partition, in the order of their rows.
    owners: BTreeMap<String, BTreeMap<String, Vec<Owner>>>,
}

impl Ownership {
    /// Follows these assignments, which are in the order of their rows. `restart` is asked about the time between two rows.
    pub fn new(assignments: Vec<Assignment>, restart: impl Fn(usize, usize) -> Restart) -> Self {
        let mut owners = BTreeMap::<String, BTreeMap<String, Vec<Owner>>>::new();
        for (assignment, Assignment { group, key, generation, row, .. }) in
            assignments.iter().enumerate()
        {
            let all = owners.entry(group.clone()).or_default().entry(key.clone()).or_default();
            let (row, highest) = (*row, *generation);
            let first = |life| Owner { assignment, row, life, highest, highest_since: row };
            let counts_anew = |last: &Owner| match *generation {
                Some(own) if Some(own) < last.highest || own == 1 => {
                    restart(last.highest_since, row) != Restart::None
                }
                // The first generations of a new life may have assigned nothing that a member received.
                Some(own) if Some(own) == last.highest => {
                    restart(last.highest_since, row) == Restart::MemberLost
                }
                _ => false,
            };
            all.push(match all.last() {
                None => first(0),
                Some(last) if counts_anew(last) => first(last.life + 1),
                Some(last) if highest > last.highest => first(last.life),
                Some(last) => Owner { assignment, row, ..*last },
            });
        }
        Ownership { assignments, owners }
    }

    /// All assignments, in the order of their rows.
    #[must_use]
    pub fn assignments(&self) -> &[Assignment] {
        &self.assignments
    }

    fn owners(&self, group: &str, key: &str) -> &[Owner] {
        self.owners.get(group).and_then(|keys| keys.get(key)).map_or(&[], Vec::as_slice)
    }

    /// The assignment of this topic-partition in this row.
    #[must_use]
    pub fn assigned_in(&self, key: &str, row: usize) -> Option<&Assignment> {
        let later = &self.assignments[self.assignments.partition_point(|one| one.row < row)..];
        later.iter().take_while(|one| one.row == row).find(|one| one.key == key)
    }

    /// Each assignment of a topic-partition that another member had got first in the same generation and life, after that first one.
    #[must_use]
    pub fn assigned_twice(&self) -> Vec<[&Assignment; 2]> {
        let mut all = Vec::new();
        for owners in self.owners.values().flat_map(BTreeMap::values) {
            let mut firsts = BTreeMap::new();
            for owner in owners {
                let own = &self.assignments[owner.assignment];
                let Some(generation) = own.generation else { continue };
                let first: &Assignment = firsts.entry((owner.life, generation)).or_insert(own);
                all.extend((first.member != own.member).then_some([first, own]));
            }
        }
        all.sort_by_key(|[_, second]| second.row);
        all
    }

    /// How often a topic-partition passed from one member to another, in generations that are recorded.
    #[must_use]
    pub fn handovers(&self) -> usize {
        let pairs =
            self.owners.values().flat_map(BTreeMap::values).flat_map(|all| all.array_windows());
        let pairs =
            pairs.map(|pair: &[Owner; 2]| pair.map(|owner| &self.assignments[owner.assignment]));
        pairs
            .filter(|[old, new]| {
                old.member != new.member && old.generation.and(new.generation).is_some()
            })
            .count()
    }

    /// The last assignment of the claimed topic-partition to the claiming member.
    #[must_use]
    pub fn basis_of(&self, claim: Claim<'_>) -> Option<&Assignment> {
        Some(
            &self.assignments
                [self.before(claim).iter().rfind(|one| self.is_of(one, claim))?.assignment],
        )
    }

    /// The assignment that had given the claimed topic-partition to another member in a later generation of the same life.
    #[must_use]
    pub fn replacement_of(&self, claim: Claim<'_>) -> Option<&Assignment> {
        let before = self.before(claim);
        let last = before.last()?;
        // Most groups have one life, and most commits are made by the current owner.
        let own = || before.iter().rfind(|one| self.is_of(one, claim));
        let life = if last.life == 0 { 0 } else { own().unwrap_or(last).life };
        let start =
            before.partition_point(|one| (one.life, one.highest) <= (life, Some(claim.generation)));
        let later = before[start..].iter().take_while(|one| one.life == life);
        later
            .map(|one| &self.assignments[one.assignment])
            .find(|one| one.member != claim.member && one.generation > Some(claim.generation))
    }

    fn before(&self, claim: Claim<'_>) -> &[Owner] {
        let all = self.owners(claim.group, claim.key);
        &all[..all.partition_point(|one| one.row < claim.invoked)]
    }

    fn is_of(&self, owner: &Owner, claim: Claim<'_>) -> bool {
        self.assignments[owner.assignment].member == claim.member
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The members get `t-0` in these generations, in the rows 0, 10, 20 and so on. The coordinator restarts in this row.
    fn ownership(given: &[(&str, i64)], restart: Option<usize>) -> Ownership {
        ownership_after(Restart::Possible, given, restart)
    }

    fn ownership_after(kind: Restart, given: &[(&str, i64)], restart: Option<usize>) -> Ownership {
        let assignment = |(row, (member, generation)): (usize, &(&str, i64))| Assignment {
            group: "g".into(),
            generation: Some(*generation),
            key: "t-0".into(),
            member: (*member).into(),
            row,
        };
        let all = (0..).step_by(10).zip(given).map(assignment).collect();
        Ownership::new(all, |from, to| {
            restart.filter(|row| (from..to).contains(row)).map_or(Restart::None, |_| kind)
        })
    }

    fn replacement(ownership: &Ownership, member: &str, generation: i64) -> Option<usize> {
        let claim = Claim { group: "g", key: "t-0", member, generation, invoked: 99 };
        ownership.replacement_of(claim).map(|one| one.row)
    }

    const COUNTED_ANEW: [(&str, i64); 3] = [("a", 1), ("b", 2), ("c", 1)];

    #[test]
    fn generations_that_begin_again_after_a_restart_are_not_compared_with_earlier_ones() {
        let restarted = ownership(&COUNTED_ANEW, Some(15));
        assert!(restarted.assigned_twice().is_empty());
        assert_eq!(replacement(&restarted, "c", 1), None);
        assert_eq!(replacement(&restarted, "a", 1), Some(10));
    }

    #[test]
    fn without_a_restart_in_between_they_are() {
        for restart in [None, Some(5), Some(25)] {
            let steady = ownership(&COUNTED_ANEW, restart);
            assert_eq!(steady.assigned_twice().len(), 1, "{restart:?}");
            assert_eq!(replacement(&steady, "c", 1), Some(10), "{restart:?}");
        }
    }

    #[test]
    fn a_group_that_lost_its_members_at_a_restart_may_reach_its_last_generation_again() {
        let given = [("a", 1), ("b", 2), ("c", 2)];
        assert!(ownership_after(Restart::MemberLost, &given, Some(15)).assigned_twice().is_empty());
        assert_eq!(ownership_after(Restart::MemberLost, &given, Some(5)).assigned_twice().len(), 1);
    }

    #[test]
    fn a_restart_after_which_generations_go_on_begins_no_new_life() {
        let kept = ownership(&[("a", 4), ("b", 5), ("c", 5)], Some(15));
        assert_eq!(kept.assigned_twice().len(), 1);
        assert_eq!(replacement(&kept, "a", 4), Some(10));
    }
}
