//! Objects that are spread over several lines, as `rpk` and `jq` print them, or put into an array.

use super::line;

/// Whether a text begins with such an object or array of one of the tools.
pub(in crate::formats) fn is_spread(text: &str) -> bool {
    let text = text.trim_start();
    let begins = text.starts_with('[') || text.lines().next().is_some_and(|l| l.trim() == "{");
    begins && line::is_of_tool(text)
}

/// The object that is in progress.
#[derive(Debug, Default)]
pub(super) struct Spread {
    text: String,
    /// How far its first line is indented, and so its last one.
    indent: Option<usize>,
    /// An object that was cut off.
    pub(super) cut: Option<String>,
}

impl Spread {
    /// The object in progress.
    pub(super) fn unfinished(&self) -> Option<String> {
        self.indent.map(|_| self.text.clone())
    }

    /// Consumes a line. Returns the object once it is complete, and immediately any line that belongs to none.
    pub(super) fn join<'a>(&'a mut self, line: &'a str) -> Option<&'a str> {
        let text = line.trim();
        let indent = line.len() - line.trim_start().len();
        match self.indent {
            Some(outer) if indent > outer || text.is_empty() => {
                self.text.push_str(text);
                None
            }
            Some(_) if text.starts_with('}') => {
                self.text.push('}');
                self.indent = None;
                Some(&self.text)
            }
            // The object in progress was cut off.
            _ => {
                self.cut = self.unfinished();
                self.text.clear();
                self.indent = (text == "{").then_some(indent);
                self.text.push_str(text);
                self.indent.is_none().then_some(line)
            }
        }
    }
}
