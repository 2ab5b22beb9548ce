//! What a history shows of an event.

/// Whether something happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer<Event> {
    /// This event shows that it happened, or can have.
    Shown(Event),
    /// The history records all such events, and has none.
    RuledOut,
    /// The history has no such event, but might not record it.
    NotRecorded,
}

impl<Event> Answer<Event> {
    /// The event that shows it, if there is one.
    pub fn event(self) -> Option<Event> {
        match self {
            Answer::Shown(event) => Some(event),
            Answer::RuledOut | Answer::NotRecorded => None,
        }
    }
}
