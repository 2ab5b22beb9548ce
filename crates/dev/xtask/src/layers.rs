//! Which modules of a crate may import which: the checker has layers, and other crates have no cycles.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The crates between whose top-level modules no cycle of imports is allowed.
const WITHOUT_CYCLES: [&str; 5] =
    ["record/app", "record/cluster", "dev/sim", "operate/store", "record/testbed"];

/// The folder of the checker's sources.
pub(crate) const SOURCES: &str = "crates/check/checker/src";

/// The modules of each layer, lowest first. A module may import from its own layer and from lower ones.
const LAYERS: [(&str, &[&str]); 9] = [
    (
        "the catalogue",
        &[
            "catalogue",
            "details",
            "finding",
            "ledger",
            "names",
            "report",
            "par",
            "phrases",
            "words",
        ],
    ),
    ("the algorithms", &["cold", "graph"]),
    ("the options", &["options"]),
    ("the observations", &["observations"]),
    ("the facts", &["facts"]),
    ("the rules", &["rules"]),
    ("the judgement", &["judgement"]),
    ("the causes", &["causes"]),
    ("the checks", &["check", "general", "guesses", "judged", "shrink", "specified", "stream"]),
];

/// The modules that may list all faults: they describe a run, or measure the time around each fault. Others ask the model a question.
const READERS_OF_THE_TIMELINE: [&str; 5] = [
    "facts::availability",
    "facts::outages",
    "judgement",
    "rules::availability_gap",
    "rules::slow_election",
];

/// The forbidden imports of this file. Files outside the checker have none, nor has its root, which names all modules.
pub(crate) fn breaches(file: &Path, text: &str) -> Vec<String> {
    let Some(module) = module(SOURCES, file) else { return Vec::new() };
    let Some(own) = layer(&module[0]) else {
        return vec![format!(
            "{SOURCES}/{} belongs to no layer: name it in xtask's layers.rs",
            module[0]
        )];
    };
    let mut breaches = Vec::new();
    let may_list_faults =
        READERS_OF_THE_TIMELINE.iter().any(|own| module.join("::").starts_with(own));
    if text.contains(".timeline()") && !may_list_faults {
        breaches
            .push(format!("{} lists all faults: ask the model a question instead", file.display()));
    }
    for (line, path) in imports(text) {
        let Some(target) = root_module(&module, &path) else { continue };
        if layer(&target).is_some_and(|layer| layer > own) {
            let (of, from) = (LAYERS[own].0, layer(&target).map_or("", |layer| LAYERS[layer].0));
            breaches.push(format!(
                "{}:{line}: {path} is part of {from}, which {of} may not import",
                file.display()
            ));
        }
    }
    breaches
}

/// The cycles between the top-level modules of the crates that must have none. `read` returns a file's text.
pub(crate) fn cycles(files: &[PathBuf], read: impl Fn(&Path) -> String) -> Vec<String> {
    let mut breaches = Vec::new();
    for name in WITHOUT_CYCLES {
        let sources = format!("crates/{name}/src");
        let mut imported: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for file in files {
            let Some(module) = module(&sources, file) else { continue };
            let targets = imports(&read(file))
                .into_iter()
                .filter_map(|(_, path)| root_module(&module, &path));
            imported
                .entry(module[0].clone())
                .or_default()
                .extend(targets.filter(|to| *to != module[0]));
        }
        let cycle = in_cycles(imported);
        if !cycle.is_empty() {
            breaches.push(format!(
                "{sources}: these modules import one another in a cycle: {}",
                cycle.join(", ")
            ));
        }
    }
    breaches
}

/// The modules that are in a cycle or between two cycles, ascending. They remain after repeatedly removing every module that
/// imports none of the others or is imported by none.
fn in_cycles(mut imported: BTreeMap<String, BTreeSet<String>>) -> Vec<String> {
    loop {
        let before = imported.len();
        let importers: BTreeSet<String> = imported.keys().cloned().collect();
        imported.retain(|_, targets| {
            targets.retain(|target| importers.contains(target));
            !targets.is_empty()
        });
        let targets: BTreeSet<String> = imported.values().flatten().cloned().collect();
        imported.retain(|module, _| targets.contains(module));
        if imported.len() == before {
            return imported.into_keys().collect();
        }
    }
}

/// The path of a source file's module below the crate's root: `["facts", "losses"]`. `None` for the root itself, and for files
/// outside `sources`.
pub(crate) fn module(sources: &str, file: &Path) -> Option<Vec<String>> {
    let inside = file.strip_prefix(sources).ok()?.with_extension("");
    let mut parts: Vec<String> =
        inside.iter().map(|part| part.to_string_lossy().into_owned()).collect();
    if parts.last().is_some_and(|last| last == "mod" || last == "lib") {
        parts.pop();
    }
    (!parts.is_empty()).then_some(parts)
}

fn layer(module: &str) -> Option<usize> {
    LAYERS.iter().position(|(_, modules)| modules.contains(&module))
}

/// Every path into the crate with the number of its line, one for each name of a group (`crate::{a, b::c}`). Comments and the
/// tests at the end of a file are left out.
fn imports(text: &str) -> Vec<(usize, String)> {
    let code = text.split("#[cfg(test)]").next().unwrap_or_default();
    let is_left_out = |line: &str| line.trim_start().starts_with("//");
    let code: Vec<&str> =
        code.lines().map(|line| if is_left_out(line) { "" } else { line }).collect();
    let code = code.join("\n");
    let mut found = Vec::new();
    let mut from = 0;
    while let Some(at) = ["crate::", "super::"].iter().filter_map(|p| code[from..].find(p)).min() {
        let start = from + at;
        let line = code[..start].matches('\n').count() + 1;
        let mut end = start;
        while code[end..].starts_with("crate::") || code[end..].starts_with("super::") {
            end += "crate::".len();
        }
        let prefix = &code[start..end];
        found.extend(names(&code[end..]).into_iter().map(|name| (line, format!("{prefix}{name}"))));
        from = end;
    }
    found
}

/// The first names of what follows `crate::`: one, or those of a group in braces.
fn names(rest: &str) -> Vec<String> {
    let name = |text: &str| -> String {
        text.trim_start().chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect()
    };
    let Some(group) = rest.strip_prefix('{') else { return vec![name(rest)] };
    let (mut depth, mut names, mut start) = (0, Vec::new(), 0);
    for (at, c) in group.char_indices() {
        match c {
            '{' => depth += 1,
            '}' if depth > 0 => depth -= 1,
            '}' | ',' if depth == 0 => {
                names.push(name(&group[start..at]));
                start = at + 1;
                if c == '}' {
                    break;
                }
            }
            _ => {}
        }
    }
    names.retain(|name| !name.is_empty());
    names
}

/// The top-level module that a path in this module refers to; `None` if the path stays within the module.
fn root_module(module: &[String], path: &str) -> Option<String> {
    let supers = path.matches("super::").count();
    let name = path.rsplit("::").next()?.to_owned();
    (path.starts_with("crate::") || supers == module.len()).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_may_not_list_all_faults() {
        let count = |file: &str| {
            breaches(&Path::new(SOURCES).join(file), "ctx.model.faults.timeline()").len()
        };
        assert_eq!([count("causes/loss.rs"), count("judgement/story.rs")], [1, 0]);
    }

    fn of(file: &str, text: &str) -> Vec<String> {
        breaches(&Path::new(SOURCES).join(file), text)
    }

    #[test]
    fn imports_go_down() {
        let text = "use crate::facts::Context;\nuse crate::{catalogue::Entry, report};\nuse super::Found;\n";
        assert_eq!(of("rules/lost_write.rs", text), Vec::<String>::new());
        assert_eq!(of("lib.rs", "pub use crate::rules::Found;"), Vec::<String>::new());
    }

    #[test]
    fn an_import_that_goes_up_is_named_with_its_line() {
        let text = "//! crate::rules\n\nuse crate::rules::Found;\n";
        assert_eq!(
            of("facts/losses.rs", text),
            [
                "crates/check/checker/src/facts/losses.rs:3: crate::rules is part of the rules, which the facts may not import"
            ]
        );
    }

    #[test]
    fn groups_and_ways_through_the_parent_are_seen() {
        let group = "use crate::{\n    facts::{Context, index},\n    judgement::Judge,\n};\n";
        assert_eq!(of("rules/mod.rs", group).len(), 1);
        assert_eq!(of("facts/mod.rs", "use super::rules::Found;\n").len(), 1);
        assert_eq!(of("facts/index/key.rs", "use super::super::super::rules::Found;\n").len(), 1);
        // The parent is the layer itself.
        assert_eq!(of("facts/losses.rs", "use super::rules::Found;\n").len(), 0);
        assert_eq!(of("catalogue/log.rs", "fn f() { crate::check::check() }\n").len(), 1);
    }

    #[test]
    fn tests_may_import_everything_and_every_module_has_a_layer() {
        let text = "fn f() {}\n#[cfg(test)]\nmod tests {\n    use crate::rules::Found;\n}\n";
        assert_eq!(of("facts/losses.rs", text), Vec::<String>::new());
        let unknown = of("helpers.rs", "");
        assert_eq!(
            unknown,
            ["crates/check/checker/src/helpers belongs to no layer: name it in xtask's layers.rs"]
        );
    }

    #[test]
    fn a_cycle_between_modules_names_those_that_are_in_it() {
        let read = |file: &Path| {
            let imports = match file.file_stem().and_then(|stem| stem.to_str()) {
                Some("driver") => "use crate::local::Processes;\nuse crate::node::NodeId;",
                Some("signals") => "use crate::driver::Error;",
                Some("cluster") => "use crate::driver::Driver;",
                _ => "#[cfg(test)]\nmod tests {\n    use crate::driver::Driver;\n}",
            };
            imports.to_owned()
        };
        let files = |names: &[&str]| -> Vec<PathBuf> {
            names.iter().map(|name| Path::new("crates/record/cluster/src").join(name)).collect()
        };
        let all = files(&["cluster.rs", "driver.rs", "lib.rs", "local/signals.rs", "node.rs"]);
        assert_eq!(
            cycles(&all, read),
            [
                "crates/record/cluster/src: these modules import one another in a cycle: driver, local"
            ]
        );
        assert_eq!(
            cycles(&files(&["cluster.rs", "driver.rs", "node.rs"]), read),
            Vec::<String>::new()
        );
    }
}
