//! Migrates the plan files of campaigns and timetables, and the state of shrinking searches.

use crate::campaign_store::CampaignStore;
use perjury_run::Settings;
use perjury_store::{StoreError, write_json, write_whole};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use toml::Table;

pub(super) fn migrate(campaigns: &CampaignStore) -> Result<(), StoreError> {
    for folder in entries(campaigns.root()) {
        let (state, plan) = (folder.join("campaign.json"), folder.join("plan.toml"));
        let Some(mut campaign) = json_in(&state) else { continue };
        if campaign.get_mut("shrink").is_some_and(rename_settings) {
            write_json(&state, &campaign)?;
        }
        // The plan file of an uploaded campaign is only compared with what its shards send.
        let text = fs::read_to_string(&plan).ok().filter(|_| campaign["shards"].is_null());
        if let Some(text) = text.as_deref().and_then(with_todays_settings) {
            write_whole(&plan, text.as_bytes())?;
        }
    }
    for path in entries(&campaigns.store().root().join(".timetables")) {
        if let Some(mut timetable) = json_in(&path)
            && let Some(text) = timetable["toml"].as_str().and_then(with_todays_settings)
        {
            timetable["toml"] = text.into();
            write_json(&path, &timetable)?;
        }
    }
    Ok(())
}

/// Without links, and without hidden entries, which are half made.
fn entries(folder: &Path) -> Vec<PathBuf> {
    let all = fs::read_dir(folder).into_iter().flatten().flatten();
    let visible = all.filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
    visible.map(|entry| entry.path()).filter(|path| !path.is_symlink()).collect()
}

fn json_in(path: &Path) -> Option<Value> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

/// Release 0.5.0 named the settings that a search removes by the paths of their fields in `plan.json`. Returns whether this part of a
/// search's state had such a name.
fn rename_settings(state: &mut Value) -> bool {
    let mut has_changed = false;
    let names = state.get_mut("without-settings").and_then(Value::as_array_mut);
    for name in names.into_iter().flatten() {
        // A family of properties keeps its path.
        let path = name.as_str().filter(|path| !path.ends_with('*'));
        let Some((_, field)) = path.and_then(|path| path.rsplit_once('/')) else { continue };
        *name = Value::from(match field {
            "send_timeout_ms" => "send_timeout",
            "fault_settings" => "fault_set",
            setting => setting,
        });
        has_changed = true;
    }
    let parts = match state {
        Value::Object(fields) => Vec::from_iter(fields.values_mut()),
        Value::Array(items) => Vec::from_iter(items),
        _ => Vec::new(),
    };
    for part in parts {
        has_changed |= rename_settings(part);
    }
    has_changed
}

/// Releases up to 0.6.0 also took `formation_limit` for `formation_time_limit`. Returns whether this table had that key.
fn rename_formation_limit(table: &mut Table) -> bool {
    let former = table.remove("formation_limit").or_else(|| table.remove("formation-limit"));
    let Some(limit) = former else { return false };
    table.insert("formation_time_limit".to_owned(), limit);
    true
}

/// The plan file with settings in place of its tables `plan = {…}` and of former names, and with its former text as a comment. `None` if
/// it has neither, or a table that no settings can replace: executing it then says what to change.
fn with_todays_settings(text: &str) -> Option<String> {
    let (mut file, mut has_changed) = (text.parse::<Table>().ok()?, false);
    for (key, value) in &mut file {
        let tables = match (key.as_str(), value) {
            ("run", toml::Value::Table(settings)) => vec![settings],
            ("matrix", toml::Value::Table(axes)) => {
                let entries = axes.iter_mut().filter_map(|(_, axis)| axis.as_array_mut()).flatten();
                entries.filter_map(toml::Value::as_table_mut).collect()
            }
            _ => Vec::new(),
        };
        for table in tables {
            has_changed |= rename_formation_limit(table);
            let Some(fields) = table.remove("plan") else { continue };
            let fields = serde_json::to_value(fields).ok()?;
            let over = Settings::of_plan_table(fields.as_object()?).ok()?;
            let own: Settings = table.clone().try_into().ok()?;
            *table = serde_json::from_value(own.with(&over).given().into()).ok()?;
            has_changed = true;
        }
    }
    let settings = toml::to_string(&file).ok().filter(|_| has_changed)?;
    let former = String::from_iter(text.lines().map(|line| format!("# {line}\n")));
    Some(format!("{settings}\n# As it was written for an earlier release:\n{former}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse_plan;
    use serde_json::json;

    #[test]
    fn the_tables_of_a_plan_file_become_settings_and_its_text_is_kept() {
        let old = "name = 'old' # mine\n[run]\nduration = 5\nplan = { time_limit_ms = 9000, budgets = { gap_ms = 900 } }\n\
                   [matrix]\nworkload = ['txn']\nclient = [{ plan = { client = { acks = 'all' } } }, { rate = 5 }]";
        let new = "name = 'old'\n[run]\ntime_limit = 9\nbudget = { gap_ms = 900 }\n\
                   [matrix]\nworkload = ['txn']\nclient = [{ acks = 'all' }, { rate = 5 }]";
        let migrated = with_todays_settings(old).unwrap();
        assert_eq!(parse_plan(&migrated).unwrap(), parse_plan(new).unwrap());
        assert!(old.lines().all(|line| migrated.contains(line)), "{migrated}");
        for unchanged in [migrated.as_str(), new, "[run]\nplan = { seed = 7 }", "[run"] {
            assert_eq!(with_todays_settings(unchanged), None, "{unchanged}");
        }
    }

    #[test]
    fn the_former_name_of_a_setting_is_replaced_wherever_a_plan_file_has_it() {
        for rest in [
            "[run]\nformation_limit = '7s'",
            "[matrix]\nclient = [{ formation_limit = '7s' }, { rate = 5 }]",
        ] {
            let old = format!("name = 'old'\n{rest}");
            let new = old.replace("formation_limit", "formation_time_limit");
            let migrated = with_todays_settings(&old).unwrap();
            assert_eq!(parse_plan(&migrated).unwrap(), parse_plan(&new).unwrap());
        }
    }

    #[test]
    fn a_search_that_release_0_5_stored_names_its_settings_as_today() {
        let state = |names: Value| {
            let change = json!({"without-settings": names});
            json!({"run": "a/b", "open": ["shorter", change], "trials": [{"change": change}]})
        };
        let mut old = state(json!([
            "/client/send_timeout_ms",
            "/fault_settings",
            "/round",
            "/topic/configs/a.*"
        ]));
        assert!(rename_settings(&mut old));
        assert_eq!(old, state(json!(["send_timeout", "fault_set", "round", "/topic/configs/a.*"])));
        assert!(!rename_settings(&mut old));
    }
}
