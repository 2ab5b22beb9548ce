//! Why a trial ends without a result.

use perjury_secrets::Private;
use std::fmt::Display;

pub(crate) use perjury_report::report::ReasonDetail as Trouble;

pub(crate) fn trouble(code: &str, message: &str) -> Trouble {
    Trouble {
        code: code.into(),
        message: perjury_secrets::Secrets::new().text(message).into_owned(),
    }
}

/// A failure that is Perjury's own.
pub(crate) fn harness(error: impl Display) -> Trouble {
    // It may name a file or a template.
    let error = Private::quote(&error.to_string());
    trouble("client-error", &format!("Perjury could not conduct a trial. The reason: {error}."))
}

pub(crate) fn interrupted() -> Trouble {
    trouble("interrupted", "The trials were interrupted.")
}

pub(crate) fn reset_failed(why: &str) -> Trouble {
    trouble("reset-failed", &format!("The command of --reset failed. It ended with {why}"))
}
