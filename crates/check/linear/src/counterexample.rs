//! A readable explanation of why operations are not linearizable.

use crate::check::{Line, OperationOf};
use crate::model::{CallOf, Model};
use crate::op::{Op, OpRef};
use crate::outcome::Violation;
use crate::picture;
use std::fmt;

/// How many operations of the longest linearizable prefix are shown.
const PREFIX_MAX: usize = 12;
/// The longest state that is shown, in characters.
const STATE_MAX: usize = 120;

/// The shortest prefix of a history that is not linearizable, with the operations that prove it.
///
/// Print it for a terminal, or call [`Counterexample::html`] for a picture. Both refer to operations by the number of their
/// last event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Counterexample {
    /// The operation that cannot be linearized, as an index into the input.
    pub operation: usize,
    /// The operations that contradict it.
    pub others: Vec<usize>,
    /// A linearization of the history up to that operation's return, as far as one exists.
    pub prefix: Vec<usize>,
    /// The reason in a sentence.
    pub sentence: String,
    /// What is shown: the last operations of the prefix, those open at the same time, and those that contradict.
    pub(crate) shown: Vec<Shown>,
    /// The end of the prefix: positions in `shown`, each with the state that it leads to.
    pub(crate) steps: Vec<(usize, String)>,
}

/// An operation prepared for display.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Shown {
    /// Its index in the input.
    pub(crate) at: usize,
    pub(crate) client: u32,
    /// Its events.
    pub(crate) id: OpRef,
    pub(crate) text: String,
    pub(crate) part: Part,
}

/// The role of an operation in the violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    Culprit,
    Contradicts,
    Other,
}

impl Counterexample {
    pub(crate) fn new<M: Model>(
        model: &M,
        operations: &[OperationOf<M>],
        ops: &[Op<CallOf<M>>],
        line: &Line,
        violation: &Violation,
    ) -> Self {
        let at = |op: &OpRef| line.operation(op.invoke);
        let (operation, others) =
            (at(&violation.op), violation.others.iter().map(at).collect::<Vec<_>>());
        let prefix: Vec<usize> =
            violation.prefix.iter().map(|event| line.operation(*event)).collect();
        let end = violation.prefix_end;
        let tail = &prefix[prefix.len().saturating_sub(PREFIX_MAX)..];
        let shown: Vec<Shown> = ops
            .iter()
            .filter_map(|op| {
                let at = line.operation(op.invoke);
                let part = match at {
                    at if at == operation => Part::Culprit,
                    at if others.contains(&at) => Part::Contradicts,
                    _ => Part::Other,
                };
                let open = op.invoke < end && op.returned() >= end && op.ret.is_some();
                (part != Part::Other || open || tail.contains(&at)).then(|| {
                    let text = model.show(&op.call.input, op.call.output.as_ref());
                    Shown { at, client: operations[at].client, id: op.id(), text, part }
                })
            })
            .collect();
        let mut state = model.initial();
        let mut steps = Vec::new();
        for (number, at) in prefix.iter().enumerate() {
            model.apply(&mut state, &operations[*at].input);
            if number + PREFIX_MAX >= prefix.len()
                && let Some(place) = shown.iter().position(|s| s.at == *at)
            {
                steps.push((place, shorten(&model.show_state(&state))));
            }
        }
        let mut letters = violation.sentence.chars();
        let first = letters.next().into_iter().flat_map(char::to_uppercase);
        let sentence = first.chain(letters).collect();
        Counterexample { operation, others, prefix, sentence, shown, steps }
    }

    /// Renders a self-contained HTML page. It shows each client's operations as bars over time, the operation that cannot be
    /// linearized, and the longest linearizable prefix.
    pub fn html(&self) -> String {
        picture::html(self)
    }
}

/// The beginning of a long text.
fn shorten(text: &str) -> String {
    match text.char_indices().nth(STATE_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

impl fmt::Display for Shown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, client {}: {}", self.id, self.client, self.text)
    }
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.sentence)?;
        if !self.steps.is_empty() {
            let (last, all) = (self.steps.len(), self.prefix.len());
            writeln!(
                f,
                "\nUntil then this order explains every result (the last {last} of {all}):"
            )?;
        }
        for (place, state) in &self.steps {
            writeln!(f, "  {}; then {state}", self.shown[*place])?;
        }
        for (part, title) in
            [(Part::Culprit, "This cannot be placed:"), (Part::Contradicts, "It contradicts:")]
        {
            let mut of = self.shown.iter().filter(|s| s.part == part).peekable();
            if of.peek().is_some() {
                writeln!(f, "\n{title}")?;
            }
            for shown in of {
                writeln!(f, "  {shown}")?;
            }
        }
        Ok(())
    }
}
