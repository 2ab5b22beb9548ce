//! A plan file as others may see it: on the server's pages, and in an upload.

use perjury_privacy::{Filter, LEFT_OUT};
use perjury_run::{RunPlan, Settings};
use serde_json::json;
use toml::{Table, Value};

/// The settings whose text is a choice among Perjury's own, a name, an address or a path. Any other is private, also one that is added later.
const PUBLIC: &str = "\
    label cluster app cluster_version upgrade_to binary bugs profile bootstrap_server compose containers command_config layout topic_prefix \
    client client_version nemesis schedule named_plan fault_set transaction_mix budget like_topic";

/// The settings that hold properties by their names.
const PROPERTIES: [&str; 3] = ["properties", "cluster_set", "topic_set"];

/// The plan file without its private text. Its comments are left out too, since they may hold an earlier command.
#[must_use]
pub fn public_plan(text: &str) -> String {
    let unreadable = || format!("# {LEFT_OUT}\n");
    let Ok(whole) = text.parse::<Table>() else { return unreadable() };
    let mut plan = whole.clone();
    for (key, value) in &mut plan {
        match (key.as_str(), value) {
            ("run", Value::Table(settings)) => filter_settings(settings),
            ("matrix", Value::Table(axes)) => {
                let entries = axes.iter_mut().filter_map(|(_, axis)| axis.as_array_mut()).flatten();
                entries.filter_map(Value::as_table_mut).for_each(filter_settings);
            }
            _ => {}
        }
    }
    if plan == whole && !text.contains('#') {
        return text.to_owned();
    }
    toml::to_string(&plan).unwrap_or_else(|_| unreadable())
}

/// The plan of a run without its private text.
pub(crate) fn public_run_plan(plan: &RunPlan) -> Option<RunPlan> {
    let mut plan = json!(plan);
    Filter::for_team(&json!(null), &plan).plan(&mut plan);
    serde_json::from_value(plan).ok()
}

fn filter_settings(settings: &mut Table) {
    for (key, value) in settings {
        // A key may be any of the setting's names.
        let read = |value: Value| Table::from_iter([(key.clone(), value)]).try_into::<Settings>();
        let Some(name) = read(value.clone()).ok().and_then(|one| one.names().pop()) else {
            *value = LEFT_OUT.into();
            continue;
        };
        let (any_text, name) = (Value::from("any text"), name.as_str());
        let takes_any_text =
            || read(any_text.clone()).is_ok() || read(vec![any_text.clone()].into()).is_ok();
        match value {
            _ if key == "plan" => *value = LEFT_OUT.into(),
            Value::Table(properties) if PROPERTIES.contains(&name) => filter_properties(properties),
            _ if PUBLIC.split(' ').any(|public| public == name) => {}
            _ if value.is_table() || takes_any_text() => *value = LEFT_OUT.into(),
            _ => {}
        }
    }
}

fn filter_properties(properties: &mut Table) {
    for (name, value) in properties {
        // A number may be a PIN.
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let whole = json!({"client": {"properties": {name.as_str(): text}}});
        let mut filtered = whole.clone();
        Filter::for_team(&json!(null), &whole).plan(&mut filtered);
        if filtered["client"] != whole["client"] {
            *value = LEFT_OUT.into();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_private_properties_and_comments_are_left_out_under_any_name_and_in_any_table() {
        let text = r#"name = "a" # was: -p hush1
            [run]
            client-command = "driver -p hush2"
            properties = { "linger.ms" = 5, "vendor.pin" = 73915, "client.id" = "hush3" }
            plan = { topic = { configs = { "vendor.licence" = "hush4" } } }
            [matrix]
            workload = ["txn"]
            cluster = [{ cluster-set = { LICENCE = "hush5" } }, { topic_set = { "a.b" = "hush6" } }]
            client = [{ client_command = "hush7", acks = "1", time_limit = "2s" }]"#;
        let public = public_plan(text);
        assert!(!public.contains("hush") && !public.contains("73915"), "{public}");
        for kept in [r#""linger.ms" = 5"#, r#"acks = "1""#, r#""2s""#, "txn"] {
            assert!(public.contains(kept), "{public}");
        }
        assert_eq!(public_plan(&public), public);
        assert!(crate::parse_plan(&public).unwrap_err().message.contains("left out"));
        assert!(!public_plan("client_command = 'hush").contains("hush"));
    }

    #[test]
    fn a_plan_without_private_text_stays_as_it_was_written() {
        for example in crate::EXAMPLE_PLANS {
            assert_eq!(public_plan(example.toml), example.toml);
        }
    }
}
