//! Text that may hold a secret of any shape.

use serde::{Deserialize, Serialize, Serializer};
use std::fmt;

/// What stands for private text in an export.
pub const LEFT_OUT: &str = "[left out]";

/// The marks around private text within a message. They are stored with it, and exports leave out what is between them.
pub const MARKS: [char; 2] = ['‹', '›'];

/// A command line of the user's, the output of a program that they named, or their properties.
///
/// It can be neither printed nor serialised by accident:
///
/// ```compile_fail,E0277
/// let command: perjury_secrets::Private = "login -p hunter2".into();
/// println!("{command}");
/// ```
///
/// ```compile_fail,E0277
/// let command: perjury_secrets::Private = "login -p hunter2".into();
/// serde_json::json!({ "command": command });
/// ```
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(transparent)]
pub struct Private<T = String>(T);

impl<T> Private<T> {
    /// The content, to run it, to configure a client with it, or to show it to its owner. A message takes [`Private::quoted`].
    pub fn expose(&self) -> &T {
        &self.0
    }

    /// The same, to change it.
    pub fn expose_mut(&mut self) -> &mut T {
        &mut self.0
    }

    /// Whether nothing was given.
    pub fn is_empty(&self) -> bool
    where
        T: Default + PartialEq,
    {
        self.0 == T::default()
    }
}

impl<T: Serialize> Private<T> {
    /// For `serialize_with` on a field of a plan. Exports leave out all text of a plan that is not declared public.
    ///
    /// # Errors
    /// Those of the serialiser.
    pub fn in_plan<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(to)
    }

    /// The same for an optional field.
    ///
    /// # Errors
    /// Those of the serialiser.
    pub fn optional_in_plan<S: Serializer>(field: &Option<Self>, to: S) -> Result<S::Ok, S::Error> {
        field.as_ref().map(Private::expose).serialize(to)
    }
}

impl Private {
    /// The text between [`MARKS`], as part of a message.
    pub fn quoted(&self) -> String {
        let [open, close] = MARKS;
        format!("{open}{}{close}", self.0.replace(open, "<").replace(close, ">"))
    }

    /// The same for output that goes straight into a message.
    pub fn quote(output: &str) -> String {
        Self::from(output).quoted()
    }
}

impl<T> From<T> for Private<T> {
    fn from(content: T) -> Self {
        Private(content)
    }
}

impl From<&str> for Private {
    fn from(text: &str) -> Self {
        Private(text.to_owned())
    }
}

impl<T> fmt::Debug for Private<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(LEFT_OUT)
    }
}
