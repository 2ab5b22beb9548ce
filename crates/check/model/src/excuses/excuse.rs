//! Why a case is no violation. A case without an [`Excuse`] is one.
//!
//! Only the facts can name moves, and nobody can call a case allowed in words of their own. So a rule cannot make anything legal that the
//! specification does not list. Nor is there an excuse without its [`Event`]: a setting says only what an event may cost.

use super::event::Event;
use crate::retention::Retention;
use perjury_history::Claim;
use perjury_report::report::Judgement;
use perjury_spec::moves::{ALL, LEADER_LOST, UNCLEAN_ELECTION};
use perjury_spec::{Decision, Move};

/// Why a case is not a violation of the Kafka contract although the configuration prohibits the anomaly. It allocates nothing, since
/// every record of a history may have one.
#[derive(Debug, Clone, Copy, Eq)]
pub struct Excuse {
    /// One bit for each move of [`ALL`].
    moves: u64,
    /// What makes its moves possible.
    pub event: Event,
    note: Option<Note>,
    /// What the history would have to say for the case to be decided; nothing if it is legal whatever else happened.
    pub need: Option<Need>,
}

/// Cases that differ only in their events get the same ruling, and are counted together.
impl PartialEq for Excuse {
    fn eq(&self, other: &Self) -> bool {
        (self.moves, self.note, self.need) == (other.moves, other.note, other.need)
    }
}

const _: () = assert!(ALL.len() <= u64::BITS as usize);

/// What an excuse says besides its moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Note {
    Retention(Retention),
    Lookalike(Lookalike),
    Unspecified(&'static str),
}

/// Patterns are of values, and these cases are of different records. Nothing happened that needs a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lookalike {
    /// A record is at several offsets, and so out of place at all but one of them.
    Copy,
    /// The application sent one value several times.
    SentAgain,
    /// A record that is older than the history has the same value.
    Older,
}

impl Lookalike {
    /// Why the records only look alike.
    pub fn sentence(self) -> &'static str {
        match self {
            Lookalike::Copy => {
                "One of the two is at several offsets, and only a copy is out of order: that is judged as a duplicate (Kafka producer \
                 configuration, retries)."
            }
            Lookalike::SentAgain => {
                "The value was sent several times. Each send may leave a record, and copies too unless its producer is idempotent."
            }
            Lookalike::Older => "A record with this value was in the log before the history began.",
        }
    }
}

impl From<Lookalike> for Excuse {
    fn from(why: Lookalike) -> Self {
        Excuse { moves: 0, event: Event::Clients, note: Some(Note::Lookalike(why)), need: None }
    }
}

impl Excuse {
    /// What these moves of the specification explain after this event.
    pub fn by(moves: &[&Move], event: Event) -> Self {
        Excuse { moves: bits(moves), event, note: None, need: None }
    }

    /// The moves of an execution. The operations in its trace are their events, but no operation shows an election.
    pub(crate) fn in_execution(moves: &[&Move]) -> Self {
        let own = Excuse::by(moves, Event::Clients);
        if own.takes_election() { own.after(Event::Election) } else { own }
    }

    /// The moves of the execution that the specification found, if it found one.
    pub fn of(decision: &Decision) -> Option<Self> {
        match decision {
            Decision::Legal(moves) => Some(Excuse::in_execution(moves)),
            Decision::Open(claim, moves) => Some(Excuse::in_execution(moves).needing(*claim)),
            _ => None,
        }
    }

    /// What nobody promises after this event. The verdict stays valid.
    pub const fn unspecified(rule: &'static str, event: Event) -> Self {
        Excuse { moves: 0, event, note: Some(Note::Unspecified(rule)), need: None }
    }

    /// What is legal only if the history lacks something. The verdict is unknown.
    pub fn unless(need: impl Into<Need>, rule: &'static str) -> Self {
        Excuse::unspecified(rule, Event::Unrecorded).needing(need)
    }

    /// The same, where the trace of an execution stood for this event.
    pub fn after(self, event: Event) -> Self {
        Excuse { event, ..self }
    }

    /// The same, but only if the history lacks something.
    pub fn needing(self, need: impl Into<Need>) -> Self {
        Excuse { need: Some(need.into()), ..self }
    }

    /// The same, with the values of the settings that permit it.
    pub fn under(self, retention: Retention) -> Self {
        Excuse { note: Some(Note::Retention(retention)), ..self }
    }

    /// For a case that takes both.
    pub fn and(self, other: Excuse) -> Self {
        let (note, need) = (self.note.or(other.note), self.need.or(other.need));
        Excuse { moves: self.moves | other.moves, event: self.event.min(other.event), note, need }
    }

    /// Whether it takes a new leader that lacks the end of the log.
    pub fn takes_election(self) -> bool {
        self.moves & bits(&[&LEADER_LOST, &UNCLEAN_ELECTION]) != 0
    }

    /// The one that settles more, or else the first.
    pub fn either(first: Option<Self>, second: impl FnOnce() -> Option<Self>) -> Option<Self> {
        if first.is_some_and(|first| first.need.is_none()) {
            return first;
        }
        let second = second();
        second.filter(|second| second.need.is_none()).or(first).or(second)
    }

    /// In words, with the sources.
    pub fn ruling(self) -> Ruling {
        let made = (0..).zip(ALL).filter(|(bit, _)| self.moves & 1 << bit != 0);
        let mut moves: Vec<&Move> = made.map(|(_, one)| one).collect();
        moves.sort_unstable();
        let note = self.note.map(|note| match note {
            Note::Retention(retention) => retention.settings(),
            Note::Lookalike(why) => why.sentence().into(),
            Note::Unspecified(rule) => rule.into(),
        });
        let sentences: Vec<String> = moves.into_iter().map(Move::rule).chain(note).collect();
        let is_allowed = self.need.is_none() && !matches!(self.note, Some(Note::Unspecified(_)));
        let judgement = if is_allowed { Judgement::Allowed } else { Judgement::Unspecified };
        let lookalike = match self.note {
            Some(Note::Lookalike(why)) if self.moves == 0 => Some(why),
            _ => None,
        };
        Ruling { judgement, rule: sentences.join(" "), need: self.need, lookalike }
    }
}

fn bits(moves: &[&Move]) -> u64 {
    let bit = |one: &&Move| ALL.iter().position(|known| std::ptr::eq(*known, *one));
    moves.iter().filter_map(bit).fold(0, |all, bit| all | 1 << bit)
}

/// What is said of an anomaly or of one of its cases.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ruling {
    /// Violation, allowed or unspecified.
    pub judgement: Judgement,
    /// Why, with the source, as a sentence.
    pub rule: String,
    /// What the history does not say, if that is why nothing is specified.
    pub need: Option<Need>,
    /// Set if the only reason is that the case is about records that look alike.
    pub lookalike: Option<Lookalike>,
}

/// What a history does not say, and a case depends on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// A guarantee of its recorder.
    Claim(Claim),
    /// The `isolation.level` of consumers.
    Isolation,
    /// Whether topics are compacted.
    CleanupPolicy,
    /// Where a consumer started.
    Start,
    /// Whether producers use transactions.
    Transactions,
    /// How long a transaction may stay open.
    TransactionTimeout,
    /// Who wrote printed files, and how.
    Roles,
    /// How a transaction ended that is open in a dump.
    LaterDump,
}

impl From<Claim> for Need {
    fn from(claim: Claim) -> Self {
        Need::Claim(claim)
    }
}
