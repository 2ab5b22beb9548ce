//! The form in which settings are declared, and what follows from their declarations.

use super::Settings;
use crate::plan::RunPlan;
use crate::values::Span;
use perjury_worker::options::{Draw, WorkloadOptions};

/// Defines [`Settings`] from declarations of the form `name: Type = rules,`.
macro_rules! settings {
    ($($(#[$attribute:meta])* $name:ident: $type:ty = $rules:expr,)*) => {
        /// The settings of a run. An omitted setting has the default that its description names.
        #[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema, clap::Args)]
        // `remote` leaves the two traits to `names.rs`, which also accepts the names of the command line.
        #[serde(deny_unknown_fields, default, remote = "Settings")]
        pub struct Settings {
            $($(#[$attribute])* pub $name: Option<$type>,)*
            /// The options of workloads.
            #[command(flatten)]
            #[serde(flatten)]
            pub options: WorkloadOptions,
        }

        struct RulesOfAll {
            $($name: Rules<$type>,)*
        }

        const RULES: RulesOfAll = RulesOfAll { $($name: $rules,)* };

        impl Settings {
            const DECLARED_HERE: &[Declared] = &[$(RULES.$name.declared(stringify!($name))),*];

            /// Copies the settings that are given, and that a plan stores as they are.
            pub(crate) fn store_in(&self, plan: &mut RunPlan) {
                $(self.$name.iter().for_each(|value| (RULES.$name.write)(plan, value));)*
            }

            /// The settings that their declarations read from a plan.
            fn read_from(plan: &RunPlan) -> Settings {
                Settings { $($name: (RULES.$name.read)(plan),)* options: plan.worker.options.clone() }
            }
        }
    };
}

/// The rules of a setting that a plan stores, as it is, in this field.
macro_rules! stored {
    ($($field:ident).+) => {
        Rules {
            write: |plan, value| Stored::store(&mut plan.$($field).+, value),
            ..read(|plan| Stored::setting(&plan.$($field).+))
        }
    };
}

pub(super) use {settings, stored};

/// What the declaration of a setting says besides its name and its type.
pub(super) struct Rules<T> {
    pub(super) read: fn(&RunPlan) -> Option<T>,
    pub(super) write: fn(&mut RunPlan, &T),
    pub(super) declared: Declared,
}

/// The rules of a setting that `resolve.rs` combines with others, and that this function reads back from a plan.
pub(super) const fn read<T>(read: fn(&RunPlan) -> Option<T>) -> Rules<T> {
    Rules { read, ..Rules::NONE }
}

impl<T> Rules<T> {
    /// The rules of a setting that cannot be read back from one field of a plan.
    pub(super) const NONE: Self =
        Rules { read: |_| None, write: |_, _| (), declared: Declared::PLAIN };

    /// Validates every plan, whether the setting was given or not.
    pub(super) const fn check(self, check: fn(&RunPlan) -> Result<(), String>) -> Self {
        Rules { declared: Declared { check, ..self.declared }, ..self }
    }

    pub(super) const fn draws(self, draws: &'static [Draw]) -> Self {
        Rules { declared: Declared { draws, ..self.declared }, ..self }
    }

    pub(super) const fn of_brokers(self) -> Self {
        Rules { declared: Declared { is_of_brokers: true, ..self.declared }, ..self }
    }

    pub(super) const fn shrinks(self) -> Self {
        Rules { declared: Declared { shrinks: true, ..self.declared }, ..self }
    }

    pub(super) const fn declared(&self, name: &'static str) -> Declared {
        Declared { name, ..self.declared }
    }
}

/// What audits and shrinking know about a setting.
#[derive(Debug, Clone, Copy)]
pub struct Declared {
    /// Its name in plans.
    pub name: &'static str,
    /// The values that audits draw.
    pub draws: &'static [Draw],
    /// Whether audits draw it for a new cluster, and not for each run.
    pub is_of_brokers: bool,
    /// Whether shrinking tries to remove it. A promise of the clients, such as `acks`, stays: without it, a finding would be another.
    pub shrinks: bool,
    check: fn(&RunPlan) -> Result<(), String>,
}

impl Declared {
    const PLAIN: Declared =
        Declared { name: "", draws: &[], is_of_brokers: false, shrinks: false, check: |_| Ok(()) };
}

impl Settings {
    /// All settings, the options of workloads too.
    pub fn declared() -> impl Iterator<Item = Declared> {
        let options = WorkloadOptions::DECLARED.iter().map(|option| Declared {
            name: option.name,
            draws: option.rules.draws,
            shrinks: true,
            ..Declared::PLAIN
        });
        Settings::DECLARED_HERE.iter().copied().chain(options)
    }
}

impl RunPlan {
    /// The settings that it follows from, except those that choose its faults.
    #[must_use]
    pub fn settings(&self) -> Settings {
        let mut settings = Settings::read_from(self);
        settings.name_library(self.worker.client.library.as_ref());
        settings
    }

    /// Runs the validation of every setting.
    pub(crate) fn check_settings(&self) -> Result<(), String> {
        Settings::DECLARED_HERE.iter().try_for_each(|setting| (setting.check)(self))?;
        self.worker.check_options(&self.cluster.facts())
    }
}

/// A field of a plan that stores a setting of the type `T`.
pub(super) trait Stored<T> {
    fn setting(&self) -> Option<T>;
    fn store(&mut self, value: &T);
}

impl<T: Clone> Stored<T> for T {
    fn setting(&self) -> Option<T> {
        Some(self.clone())
    }

    fn store(&mut self, value: &T) {
        self.clone_from(value);
    }
}

impl<T: Clone> Stored<T> for Option<T> {
    fn setting(&self) -> Option<T> {
        self.clone()
    }

    fn store(&mut self, value: &T) {
        *self = Some(value.clone());
    }
}

/// Plans store times in milliseconds.
impl Stored<Span> for u64 {
    fn setting(&self) -> Option<Span> {
        Some(Span::of_millis(*self))
    }

    fn store(&mut self, value: &Span) {
        *self = value.millis();
    }
}
