//! The private text of a plan. A field is private unless it is listed here, so one that is added later is too.

use crate::PROPERTIES;
use perjury_report::recorded_driver::RecordedDriver;
use perjury_secrets::{LEFT_OUT, Private, is_harmless};
use serde_json::Value;
use std::collections::BTreeSet;

/// The fields whose text is a choice among Perjury's own, a name, an address or a path. The last three get pseudonyms if they are the user's.
const PUBLIC: &str = "\
    name scenario workload shape key_dist nemesis targets schedule fault_settings check_options sources client_library \
    left_to_librdkafka watch.topic watch.topic_id topic.topic topic.like topic.inherited \
    cluster.driver cluster.binary cluster.version cluster.upgrade_to cluster.bugs cluster.profile cluster.bootstrap cluster.layout \
    cluster.compose cluster.containers cluster.topic_prefix cluster.described_as \
    client.acks client.isolation_level client.skipped client.library.java client.library.package client.library.file \
    application.input application.topic application.promise application.at application.patience application.described_as";

/// The same in a cluster driver's description of nodes that the user configured.
const PUBLIC_OF_NODES: &str =
    "driver version bugs profile clients containers nodes.address nodes.kafka nodes.program";

/// The field of a header's plan with the command line that repeats the run.
const COMMAND: &str = "command";

/// A shorter value is in most text by chance.
const REPEATED_CHARS_MIN: usize = 4;

/// A private field of a plan.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Field {
    /// Its path, or the name of a property.
    pub(crate) name: String,
    pub(crate) value: Private,
    is_property: bool,
}

/// What is private in a run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Inventory {
    pub(crate) fields: BTreeSet<Field>,
    /// The values of properties, which brokers and clients may repeat. The longest comes first.
    pub(crate) repeated: Vec<Private>,
    /// Whether its logs come from a program that the user named.
    pub(crate) has_private_logs: bool,
    pub(crate) has_driver: bool,
    pub(crate) has_users_driver: bool,
    /// Whether its driver may have added to the records in its segments and captures.
    pub(crate) has_unchecked_records: bool,
}

/// Leaves out all text at and below `path` that is not public, and adds it to `found`.
fn withhold(value: &mut Value, path: &str, public: &str, found: &mut BTreeSet<Field>) {
    let mut take = |name: &str, text: &mut String, is_property| {
        let value = std::mem::replace(text, LEFT_OUT.into()).into();
        found.insert(Field { name: name.into(), value, is_property });
    };
    match value {
        _ if public.split_terminator(' ').any(|one| one == path) => {}
        // Where effects are read keeps its kind, and a topic its name.
        Value::String(text) if matches!(path, "application.effects" | "application.state") => {
            if let Some((kind, place)) = text.split_once(':').filter(|(kind, _)| *kind != "topic") {
                take(path, &mut place.to_owned(), false);
                *text = format!("{kind}:{LEFT_OUT}");
            }
        }
        Value::String(text) => take(path, text, false),
        Value::Array(items) => {
            items.iter_mut().for_each(|item| withhold(item, path, public, found))
        }
        Value::Object(properties) if PROPERTIES.contains(&path) => {
            for (name, value) in properties {
                if let Value::String(text) = value
                    && !is_harmless(name, text)
                {
                    take(name, text, true);
                }
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                withhold(field, format!("{path}.{name}").trim_start_matches('.'), public, found);
            }
        }
        _ => {}
    }
}

/// Leaves out all text of a value.
pub(crate) fn leave_out(value: &mut Value) {
    withhold(value, "", "", &mut BTreeSet::new());
}

pub(crate) fn filter_nodes(description: &mut Value) {
    withhold(description, "", PUBLIC_OF_NODES, &mut BTreeSet::new());
}

/// Filters what a header says of an application. Its program is there because the user attached it.
pub(crate) fn filter_sources(application: &mut Value) {
    let public = "application.promises application.inputs application.program";
    withhold(application, crate::APPLICATION, public, &mut BTreeSet::new());
}

/// The command line of a plan, if it is that of `perjury run`: all that it says is in the other fields too.
fn take_run_command(plan: &mut Value) -> Option<String> {
    let command =
        plan[COMMAND].as_str().filter(|command| command.starts_with("perjury run "))?.to_owned();
    plan[COMMAND] = Value::Null;
    Some(command)
}

impl Inventory {
    /// `None` if these are no plans of Perjury's.
    pub(crate) fn of(plans: [&Value; 2], is_application: bool) -> Option<Inventory> {
        let has = |pointer: &str| crate::is_set(plans, pointer);
        if !is_application && !has("/cluster/driver") && !has("/client/properties") {
            return None;
        }
        let (mut fields, mut public) = (BTreeSet::new(), String::new());
        for mut plan in plans.map(Value::clone) {
            take_run_command(&mut plan);
            withhold(&mut plan, "", PUBLIC, &mut fields);
            public += &plan.to_string();
        }
        // A user called `perjury` is in the name of every topic.
        let is_telling = |value: &Private| {
            value.expose().len() >= REPEATED_CHARS_MIN && !public.contains(value.expose())
        };
        let properties = fields.iter().filter(|field| field.is_property);
        let mut repeated =
            Vec::from_iter(properties.map(|field| field.value.clone()).filter(is_telling));
        repeated.sort_by_key(|value| std::cmp::Reverse(value.expose().len()));
        let mut drivers = plans.iter().filter_map(|plan| plan["cluster"]["driver"].as_str());
        Some(Inventory {
            fields,
            repeated,
            has_private_logs: is_application
                || ["/application", "/cluster/binary", "/cluster/layout"].into_iter().any(has)
                || drivers.any(|driver| RecordedDriver::named(driver).has_private_logs),
            has_driver: has("/client/library"),
            has_users_driver: has("/client/library/command"),
            has_unchecked_records: false,
        })
    }

    /// Later releases than 0.5 keep segments and captures only if Perjury generated all their records.
    pub(crate) fn recorded_by(self, release: &Value) -> Inventory {
        let is_unchecked = release.as_str().is_some_and(|version| version.starts_with("0.5."));
        Inventory { has_unchecked_records: is_unchecked && self.has_users_driver, ..self }
    }

    /// The name of a private property that a line mentions.
    pub(crate) fn private_property_in(&self, line: &str) -> Option<&str> {
        let names = self.fields.iter().map(|field| field.name.as_str());
        names.filter(|name| line.contains(name)).find(|name| self.is_private_property(name))
    }

    /// Only names of several parts count: `debug` or `name` may be any field's.
    pub(crate) fn is_private_property(&self, name: &str) -> bool {
        name.contains('.')
            && self.fields.iter().any(|field| field.is_property && field.name == name)
    }

    pub(crate) fn filter_plan(&self, plan: &mut Value) {
        let (command, mut found) = (take_run_command(plan), BTreeSet::new());
        withhold(plan, "", PUBLIC, &mut found);
        if let Some(command) = command {
            plan[COMMAND] =
                found.iter().try_fold(command, |command, field| field.left_out_of(&command)).into();
        } else if plan[COMMAND].is_string() {
            plan[COMMAND] = Value::Null;
        }
    }
}

impl Field {
    /// The command line without it; `None` unless it is one of its words, since it may then be there in another spelling.
    fn left_out_of(&self, command: &str) -> Option<String> {
        let prefix = if self.is_property { format!("{}=", self.name) } else { String::new() };
        let [word, rest] = [self.value.expose(), LEFT_OUT]
            .map(|value| format!("{prefix}{value}").replace('\'', r"'\''"));
        let written = [format!(" '{word}' "), format!(" {word} ")]
            .into_iter()
            .find(|word| command.contains(word))?;
        Some(command.replace(&written, &format!(" '{rest}' ")))
    }
}
