//! Whether a line looks unlike the ids that both sides have. Such a line may be a title, a total, a prompt or an error of any tool.

use super::Item;
use super::spelling::plain;
use rustc_hash::FxHashSet;

/// How many matched ids show which words and signs all of them have.
const SAMPLE: usize = 10_000;

/// The kinds of characters in a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Shape {
    has_digits: bool,
    has_letters: bool,
    has_spaces: bool,
    /// Terminals are told about colours with control characters.
    has_control_characters: bool,
}

impl Shape {
    fn of(line: &str) -> Shape {
        let line = line.trim();
        Shape {
            has_digits: line.contains(char::is_numeric),
            has_letters: line.contains(char::is_alphabetic),
            has_spaces: line.contains(char::is_whitespace),
            has_control_characters: line.contains(|c: char| c.is_control() && !c.is_whitespace()),
        }
    }
}

/// The words of a line, and each of its punctuation marks.
fn tokens(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split(|c: char| !c.is_alphanumeric());
    let words = words.filter(|word| !word.is_empty() && !word.contains(char::is_numeric));
    words.chain(marks(line))
}

fn marks(line: &str) -> impl Iterator<Item = &str> {
    line.matches(|c: char| c.is_ascii_punctuation())
}

/// What the ids look like that were both sent and received.
pub(super) struct Usual<'a> {
    shapes: FxHashSet<Shape>,
    /// The words and punctuation marks that every id has.
    common: FxHashSet<&'a str>,
    /// Whether no id has any other punctuation mark.
    has_fixed_marks: bool,
}

impl<'a> Usual<'a> {
    pub(super) fn of(matched: &[&'a Item]) -> Self {
        let sample = || matched.iter().step_by(1 + matched.len() / SAMPLE).map(|item| &*item.id);
        let each = sample().map(|id| FxHashSet::from_iter(tokens(id)));
        let common = each.reduce(|common, own| &common & &own).unwrap_or_default();
        Usual {
            shapes: matched.iter().map(|item| Shape::of(&item.id)).collect(),
            has_fixed_marks: sample().flat_map(marks).all(|mark| common.contains(mark)),
            common,
        }
    }

    pub(super) fn is_unlike(&self, item: &Item) -> bool {
        if !item.may_be_message || self.shapes.is_empty() {
            return false;
        }
        let is_other_shape = |line: &str| !self.shapes.contains(&Shape::of(line));
        // Where ids have spaces, a sentence has their shape. It still has next to nothing of what they all share.
        let is_other_sentence = || {
            let shared = FxHashSet::from_iter(tokens(&item.id)).intersection(&self.common).count();
            Shape::of(&item.id).has_spaces && 2 * shared < self.common.len()
        };
        // One further mark may be a sign, an apostrophe or a quote.
        let has_other_marks = || {
            let others = marks(&item.id).filter(|mark| !self.common.contains(mark));
            self.has_fixed_marks && FxHashSet::from_iter(others).len() > 1
        };
        (is_other_shape(&item.id) && is_other_shape(&plain(&item.id)))
            || is_other_sentence()
            || has_other_marks()
    }
}
