//! Faults and admin operations recorded by other tools, which are recognised mostly by name.

use perjury_history::may_take_data;
use serde_json::Value;

/// A row of another tool's nemesis.
#[derive(Debug, Clone)]
pub(crate) struct ForeignFault {
    /// The row.
    pub(crate) row: usize,
    /// Its function, in lower case and with hyphens.
    pub(crate) name: String,
    /// How many nodes it hit, at least one; `usize::MAX` for all.
    pub(crate) nodes: usize,
}

impl ForeignFault {
    pub(super) fn new(row: usize, f: &str, value: Option<&Value>) -> Self {
        let name = f.trim_start_matches(':').to_lowercase().replace('_', "-");
        let nodes = match value.map(|value| value.get("nodes").unwrap_or(value)) {
            _ if name.split('-').any(|word| word == "all") => usize::MAX,
            Some(Value::String(target)) if target.trim_start_matches(':') == "all" => usize::MAX,
            Some(Value::Array(nodes)) => nodes.len(),
            // Jepsen reports a result for each node. Node names contain a digit; option names do not.
            Some(Value::Object(results)) => {
                results.keys().filter(|name| name.contains(char::is_numeric)).count()
            }
            _ => 1,
        };
        ForeignFault { row, name, nodes: nodes.max(1) }
    }

    /// Whether a word of its name begins with one of these.
    fn has_word(&self, words: &str) -> bool {
        self.name.split_inclusive('-').any(|own| words.split(' ').any(|word| own.starts_with(word)))
    }

    /// Whether it may have destroyed stored data.
    pub(crate) fn takes_data(&self) -> bool {
        const WORDS: &str =
            "power wipe corrupt truncate bitflip bit- lose- lazyfs reboot erase snapshot disk";
        // Not a prefix: killing a database or partitioning a datacenter destroys nothing.
        let names_data = self.name.split('-').any(|word| matches!(word, "data" | "datadir"));
        (names_data || self.has_word(WORDS)) && may_take_data(&self.name)
    }

    /// Whether it stops brokers without a clean shutdown.
    pub(crate) fn takes_down(&self) -> bool {
        self.has_word("kill crash") || self.takes_data()
    }
}

/// Whether a function of this name removes records, topics, groups or offsets.
pub(super) fn removes(f: &str) -> bool {
    let name = f.to_lowercase();
    let has = |words: &str| words.split(' ').any(|word| name.contains(word));
    has("delete purge truncate recreate") && has("record topic group offset")
}

/// Whether this requests the election of a leader that need not be in sync.
pub(super) fn elects_unclean(f: &str, value: Option<&Value>) -> bool {
    let is_unclean = |text: &str| text.to_lowercase().contains("unclean");
    let is_type = |value: &Value| value.as_str().is_some_and(is_unclean);
    let has_type = |value: &Value| {
        is_type(value) || value.as_object().is_some_and(|all| all.values().any(is_type))
    };
    f.to_lowercase().contains("elect") && (is_unclean(f) || value.is_some_and(has_type))
}
