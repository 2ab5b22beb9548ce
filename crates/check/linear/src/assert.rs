//! An assertion for tests that draws a picture when it fails.

use crate::check::{OperationOf, Verdict, check};
use crate::counterexample::Counterexample;
use crate::model::Model;
use std::path::{Path, PathBuf};

/// The environment variable that names the folder for pictures.
const FOLDER: &str = "LINEARIZABILITY_PICTURES";

/// Asserts that the operations are linearizable with respect to a model. Otherwise panics with the reason and the path of an
/// HTML page that shows the violation. Also panics when the budget of [`check`](crate::check()) runs out.
///
/// Pictures go to the directory in the environment variable `LINEARIZABILITY_PICTURES`, for example one that a CI job keeps.
/// The default is the system's temporary directory.
///
/// ```
/// # use perjury_linear::{Recorder, assert_linearizable, models::{Counter, CounterInput}};
/// let recorder = Recorder::new();
/// recorder.client().call(CounterInput::Read, || Some(0));
/// assert_linearizable!(Counter, recorder.operations());
/// ```
#[macro_export]
macro_rules! assert_linearizable {
    ($model:expr, $operations:expr $(,)?) => {
        $crate::assert_linearizable(&$model, ::core::convert::AsRef::as_ref(&$operations))
    };
}

/// The implementation of [`assert_linearizable!`](crate::assert_linearizable!).
///
/// # Panics
/// If the operations are not linearizable, or the verdict is unknown.
#[doc(hidden)]
#[track_caller]
pub fn assert_linearizable<M: Model>(model: &M, operations: &[OperationOf<M>]) {
    match check(model, operations) {
        Verdict::Linearizable(_) => {}
        Verdict::NotLinearizable(found) => {
            let picture = match save(&found) {
                Ok(path) => format!("A picture of it: {}", path.display()),
                Err(error) => format!("No picture could be written: {error}"),
            };
            panic!("not linearizable: {found}\n{picture}");
        }
        Verdict::Unknown(unknown) => panic!(
            "linearizability is undecided: {} Record fewer operations at once, or raise the budget with check_within.",
            unknown.sentence
        ),
    }
}

/// Writes the picture under the name of the running test.
fn save(found: &Counterexample) -> std::io::Result<PathBuf> {
    let folder = std::env::var_os(FOLDER).map_or_else(std::env::temp_dir, PathBuf::from);
    std::fs::create_dir_all(&folder)?;
    let thread = std::thread::current();
    let safe = |c: char| if c.is_alphanumeric() { c } else { '-' };
    let test: String = thread.name().unwrap_or("test").chars().map(safe).collect();
    let path = folder.join(format!("linearizability-{test}-{}.html", std::process::id()));
    write(&path, &found.html())?;
    Ok(path)
}

#[expect(clippy::disallowed_methods, reason = "a failed test leaves a picture")]
fn write(path: &Path, html: &str) -> std::io::Result<()> {
    std::fs::write(path, html)
}
