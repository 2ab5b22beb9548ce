//! Reads settings from a table whose keys may be any of their names on the command line: `faults` for `nemesis`, or `time-limit`.

use super::{Settings, plan_table};
use clap::{Args as _, Command};
use perjury_worker::options::WorkloadOptions;
use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeSeed, Error, IntoDeserializer, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

static FIELDS: LazyLock<Vec<&'static str>> =
    LazyLock::new(|| Settings::declared().map(|setting| setting.name).collect());

/// The field for each name, which is written with underscores.
static FIELD_BY_NAME: LazyLock<BTreeMap<String, &'static str>> = LazyLock::new(|| {
    let mut all = BTreeMap::from_iter(FIELDS.iter().map(|field| ((*field).to_owned(), *field)));
    for option in Settings::augment_args(Command::new("run")).get_arguments() {
        let Some(field) = all.get(option.get_id().as_str()).copied() else { continue };
        let names =
            option.get_long().into_iter().chain(option.get_all_aliases().unwrap_or_default());
        all.extend(names.map(|name| (name.replace('-', "_"), field)));
    }
    all
});

/// The field that a key names.
struct Field(&'static str);

impl<'de> Deserialize<'de> for Field {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Field, D::Error> {
        let key = String::deserialize(from)?;
        if key == plan_table::KEY {
            return Ok(Field(plan_table::KEY));
        }
        let field = FIELD_BY_NAME.get(&key.replace('-', "_"));
        field.map(|field| Field(field)).ok_or_else(|| D::Error::unknown_field(&key, &FIELDS))
    }
}

/// A table with the names of the fields as its keys. It reads the options of workloads itself, because serde's `flatten` would lose the
/// line of a mistake.
struct Table<A> {
    entries: A,
    seen: BTreeSet<&'static str>,
    options: WorkloadOptions,
    of_plan_table: Option<Settings>,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Table<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, A::Error> {
        while let Some(Field(field)) = self.entries.next_key()? {
            if !self.seen.insert(field) {
                return Err(A::Error::custom(format!(
                    "the setting {field} is given twice, under two of its names"
                )));
            }
            if field == plan_table::KEY {
                let settings = plan_table::read(&self.entries.next_value()?);
                self.of_plan_table = Some(settings.map_err(A::Error::custom)?);
            } else if !self.options.read(field, &mut self.entries)? {
                return seed.deserialize(field.into_deserializer()).map(Some);
            }
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.entries.next_value_seed(seed)
    }
}

struct TableOfSettings;

impl<'de> Visitor<'de> for TableOfSettings {
    type Value = Settings;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a table of settings")
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<Settings, A::Error> {
        let (seen, options) = (BTreeSet::new(), WorkloadOptions::default());
        let mut table = Table { entries, seen, options, of_plan_table: None };
        let settings = Settings::deserialize(MapAccessDeserializer::new(&mut table))?;
        let settings = Settings { options: table.options, ..settings };
        Ok(table.of_plan_table.map(|over| settings.with(&over)).unwrap_or(settings))
    }
}

impl<'de> Deserialize<'de> for Settings {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Settings, D::Error> {
        from.deserialize_map(TableOfSettings)
    }
}

impl Serialize for Settings {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Settings::serialize(self, to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Settings, String> {
        toml::from_str(text).map_err(|error| error.to_string())
    }

    #[test]
    fn a_plan_takes_the_names_of_the_command_line() {
        let aliases = "faults = ['pause']\nbrokers = 5\nduration = 9\nbug = ['x']\nmin-insync = 1\nfirst-offset = 7";
        let fields = "nemesis = ['pause']\nnodes = 5\ntime_limit = 9\nbugs = ['x']\nmin_insync_replicas = 1\nfirst_offset = 7";
        assert_eq!(read(aliases), read(fields));
        assert_eq!(read(aliases).unwrap().names().len(), 6);
    }

    #[test]
    fn a_stored_plan_may_have_the_former_name_of_a_network() {
        assert_eq!(Ok(read("network = 'host'").unwrap()), read("network = 'direct'"));
    }

    #[test]
    fn a_mistake_is_shown_in_its_line() {
        for (mistake, words) in [
            ("colour = 1", "unknown field `colour`, expected one of"),
            ("first_offset = 'x'", "invalid type"),
            ("rate = 'x'", "invalid type"),
        ] {
            let why = read(&format!("nodes = 3\n{mistake}")).unwrap_err();
            assert!(why.contains("line 2") && why.contains(words), "{why}");
        }
        assert!(read("nodes = 3\nbrokers = 5").unwrap_err().contains("nodes is given twice"));
    }

    #[test]
    fn the_options_that_workloads_list_exist() {
        for option in crate::Workload::ALL.iter().flat_map(|one| one.describe().options) {
            assert!(FIELDS.contains(option), "{option}");
        }
    }
}
