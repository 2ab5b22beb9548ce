//! A plan is stored without its secrets. Before it runs again they are put back, or it is refused: it never runs with a mask in place
//! of a value.

use crate::clusters::Clusters;
use crate::plan::RunPlan;
use perjury_app::AppPlan;
use perjury_cluster::inherited;
use perjury_secrets::{LEFT_OUT, REMOVED, unmask};
use perjury_worker::driver::Start;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Why a stored plan is not the one that ran.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MaskError {
    /// It comes from evidence without the private text of this field.
    #[error(
        "`{0}` is private, and was left out of this plan: replay the run itself, or evidence that was made with --include-private"
    )]
    LeftOut(String),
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
    /// This plan as it is stored. No shell has expanded the command of a driver that `clients.toml` describes.
    pub(crate) fn masked(&self) -> RunPlan {
        let mut plan =
            RunPlan { application: self.application.as_ref().map(masked), ..self.clone() };
        let described = || Clusters::of_this_machine().ok()?.clients().ok();
        if let Some(Start::Command(command)) =
            plan.worker.client.library.as_mut().map(|one| &mut one.start)
            && !described().is_some_and(|all| all.values().any(|one| one == command))
        {
            *command = inherited().mask(command.expose()).into();
        }
        plan
    }

    /// This stored plan with the values of the environment put back, and the names of their variables.
    ///
    /// # Errors
    /// [`MaskError`] if something cannot be put back.
    pub fn unmasked(&self) -> Result<(RunPlan, BTreeSet<String>), MaskError> {
        let stored = json!(self);
        if let Some(field) = field_with(LEFT_OUT, "plan", &stored) {
            return Err(MaskError::LeftOut(field.to_owned()));
        }
        if let Some(field) = field_with(REMOVED, "plan", &stored) {
            return Err(MaskError::Removed(field.to_owned()));
        }
        let (mut plan, mut names) = (self.clone(), BTreeSet::new());
        let driver = plan.worker.client.library.as_mut().and_then(|one| match &mut one.start {
            Start::Command(command) => Some(command.expose_mut()),
            Start::Java(_) | Start::Package(_) => None,
        });
        for text in plan.application.iter_mut().flat_map(AppPlan::texts_mut).chain(driver) {
            *text = unmask(text, |name| {
                names.insert(name.to_owned());
                std::env::var(name).map_err(|_| MaskError::Unset(name.escape_debug().to_string()))
            })?;
        }
        Ok((plan, names))
    }
}

/// The name of the first field that has this mask.
fn field_with<'a>(mask: &str, name: &'a str, value: &'a Value) -> Option<&'a str> {
    match value {
        Value::String(text) => text.contains(mask).then_some(name),
        Value::Array(items) => items.iter().find_map(|item| field_with(mask, name, item)),
        Value::Object(fields) => {
            fields.iter().find_map(|(name, field)| field_with(mask, name, field))
        }
        _ => None,
    }
}
