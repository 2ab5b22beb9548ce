//! A plan is stored without its secrets. Before it runs again they are put back, or it is refused: it never runs with a mask in place
//! of a value.

use crate::plan::RunPlan;
use perjury_app::{AppPlan, LEFT_OUT};
use perjury_cluster::inherited;
use perjury_secrets::{REMOVED, unmask};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Why a stored plan is not the one that ran.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MaskError {
    /// It comes from evidence without the application's command line.
    #[error(
        "the application's command line was left out of this plan: replay the run itself, or evidence that was made with --include-application"
    )]
    LeftOut,
    /// This field has lost a secret for good.
    #[error(
        "a secret was removed from `{0}` when the plan was stored, so it would not run as it was written: keep the secret in a variable, and write $NAME in a command or env:NAME in a client property"
    )]
    Removed(String),
    /// This variable has no value here.
    #[error("the plan was stored without the value of ${0}: set that variable to run it again")]
    Unset(String),
}

/// An application as it is stored. No shell has expanded one that `applications.toml` describes.
pub(crate) fn masked(app: &AppPlan) -> AppPlan {
    let mut app = app.clone();
    if app.described_as.is_none() {
        app.texts_mut().for_each(|text| *text = inherited().mask(text));
    }
    app
}

impl RunPlan {
    /// This stored plan with the values of the environment put back, and the names of their variables.
    ///
    /// # Errors
    /// [`MaskError`] if something cannot be put back.
    pub fn unmasked(&self) -> Result<(RunPlan, BTreeSet<String>), MaskError> {
        if self.application.as_ref().is_some_and(|app| app.run == LEFT_OUT) {
            return Err(MaskError::LeftOut);
        }
        if let Some(field) = with_removal("plan", &json!(self)) {
            return Err(MaskError::Removed(field.to_owned()));
        }
        let (mut plan, mut names) = (self.clone(), BTreeSet::new());
        for text in plan.application.iter_mut().flat_map(AppPlan::texts_mut) {
            *text = unmask(text, |name| {
                names.insert(name.to_owned());
                std::env::var(name).map_err(|_| MaskError::Unset(name.escape_debug().to_string()))
            })?;
        }
        Ok((plan, names))
    }
}

/// The name of the first field from which a secret was removed.
fn with_removal<'a>(name: &'a str, value: &'a Value) -> Option<&'a str> {
    match value {
        Value::String(text) => text.contains(REMOVED).then_some(name),
        Value::Array(items) => items.iter().find_map(|item| with_removal(name, item)),
        Value::Object(fields) => fields.iter().find_map(|(name, field)| with_removal(name, field)),
        _ => None,
    }
}
