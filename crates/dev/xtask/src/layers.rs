//! Which modules of a crate may import which: a check reads in one direction, and some other crates have no cycles either.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The crates without cycles of imports, each with the depth down to which that holds of its modules.
const WITHOUT_CYCLES: [(&str, usize); 8] = [
    ("check/model", ANY_DEPTH),
    ("check/rules", ANY_DEPTH),
    ("check/causes", ANY_DEPTH),
    ("record/app", 1),
    ("record/cluster", 1),
    ("dev/sim", 1),
    ("operate/store", 1),
    ("record/testbed", 1),
];

const ANY_DEPTH: usize = usize::MAX;

/// The sources that know a history only by its model.
pub(crate) const AFTER_THE_MODEL: [&str; 2] = ["crates/check/rules/src", "crates/check/causes/src"];

/// The rules that may list all faults, since they measure the time around each. Others ask the model a question.
const READERS_OF_THE_TIMELINE: [&str; 2] = ["availability_gap", "slow_election"];

/// Where a rule or a prover reaches back to the history, or ahead to the report's examples.
pub(crate) fn breaches(file: &Path, text: &str) -> Vec<String> {
    let Some(module) = AFTER_THE_MODEL.iter().find_map(|sources| module(sources, file)) else {
        return Vec::new();
    };
    let may_list_faults = module.iter().any(|own| READERS_OF_THE_TIMELINE.contains(&own.as_str()));
    let code = code(text);
    let names = |name: &str| code.split(|c| !is_of_name(c)).any(|word| word == name);
    let all = [
        (
            code.contains(".timeline()") && !may_list_faults,
            "lists all faults: ask the model a question instead",
        ),
        (names("perjury_history"), "uses the history: ask the model instead"),
        (names("Example"), "names an example: take the case's Description instead"),
    ];
    all.iter().filter(|(is, _)| *is).map(|(_, what)| format!("{} {what}", file.display())).collect()
}

/// The cycles between the modules of the crates that must have none. `read` returns a file's text.
pub(crate) fn cycles(files: &[PathBuf], read: impl Fn(&Path) -> String) -> Vec<String> {
    let mut breaches = Vec::new();
    for (name, depth) in WITHOUT_CYCLES {
        let sources = format!("crates/{name}/src");
        // Tests may import anything, also from a file of their own.
        let own_files = files.iter().filter(|file| !file.ends_with("tests.rs"));
        let modules =
            BTreeMap::from_iter(own_files.filter_map(|file| Some((module(&sources, file)?, file))));
        let mut edges = Vec::new();
        // Tests may import everything.
        for (own, file) in modules.iter().filter(|(own, _)| !own.iter().any(|name| name == "tests"))
        {
            let children = modules.keys().filter(|other| other[..other.len() - 1] == own[..]);
            for mut path in imports(own, children, &read(file)) {
                while !path.is_empty() && !modules.keys().any(|known| known.starts_with(&path)) {
                    path.pop();
                }
                edges.extend((!path.is_empty()).then_some([own.clone(), path]));
            }
        }
        // Folders may form a cycle although their files form none.
        let deepest = modules.keys().map(Vec::len).max().unwrap_or_default();
        let cycle = (1..=depth.min(deepest))
            .map(|depth| {
                let mut imported = BTreeMap::<String, BTreeSet<String>>::new();
                for edge in &edges {
                    let [from, to] =
                        edge.each_ref().map(|path| path[..depth.min(path.len())].join("::"));
                    if from != to {
                        imported.entry(from).or_default().insert(to);
                    }
                }
                in_cycles(imported)
            })
            .find(|cycle| !cycle.is_empty());
        breaches.extend(cycle.map(|cycle| {
            format!("{sources}: these modules import one another in a cycle: {}", cycle.join(", "))
        }));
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

/// The path of a source file's module below the crate's root: `["fates", "losses"]`. `None` for the root itself, and for files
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

fn is_of_name(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// The text without its comments and the tests at its end.
fn code(text: &str) -> String {
    let code = text.split("#[cfg(test)]").next().unwrap_or_default();
    Vec::from_iter(code.lines().filter(|line| !line.trim_start().starts_with("//"))).join("\n")
}

/// Every path into the crate in the text of the module `own`, from the crate's root. What it only exports of its children is left out.
fn imports<'m>(
    own: &[String],
    children: impl Iterator<Item = &'m Vec<String>>,
    text: &str,
) -> Vec<Vec<String>> {
    let (code, children) = (code(text), Vec::from_iter(children.filter_map(|child| child.last())));
    let mut found = Vec::new();
    for (at, _) in code.match_indices("::") {
        let before = code[..at].trim_end_matches(is_of_name);
        let first = &code[before.len()..at];
        let is_child = first == "self" || children.iter().any(|child| *child == first);
        let line = before.rsplit('\n').next().unwrap_or_default();
        let is_exported = is_child && line.starts_with("pub") && line.ends_with(" use ");
        if before.ends_with("::")
            || is_exported
            || !(is_child || ["crate", "super"].contains(&first))
        {
            continue;
        }
        for path in paths(&mut &code[before.len()..]) {
            let mut whole = own.to_vec();
            for part in path {
                match part {
                    "crate" => whole.clear(),
                    "super" => drop(whole.pop()),
                    "self" => {}
                    name => whole.push(name.to_owned()),
                }
            }
            found.push(whole);
        }
    }
    found
}

/// Takes a path from the beginning of `rest`. A group in braces makes several of it.
fn paths<'t>(rest: &mut &'t str) -> Vec<Vec<&'t str>> {
    if let Some(group) = rest.strip_prefix('{') {
        let mut all = Vec::new();
        *rest = group;
        loop {
            *rest = rest.trim_start();
            all.extend(paths(rest));
            let Some(end) = rest.find([',', '}']) else { return all };
            let is_last = rest[end..].starts_with('}');
            *rest = &rest[end + 1..];
            if is_last {
                return all;
            }
        }
    }
    let (name, after) = rest.split_at(rest.find(|c| !is_of_name(c)).unwrap_or(rest.len()));
    *rest = after;
    let Some(more) = after.strip_prefix("::") else {
        return Vec::from_iter((!name.is_empty()).then(|| vec![name]));
    };
    *rest = more;
    let tails = paths(rest);
    if tails.is_empty() {
        vec![vec![name]]
    } else {
        tails.into_iter().map(|tail| [vec![name], tail].concat()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_and_causes_see_only_the_model_and_typed_cases() {
        let count =
            |file: &str, text: &str| breaches(&Path::new("crates/check").join(file), text).len();
        for text in [
            "ctx.cluster.faults.timeline()",
            "use perjury_history::History;",
            "fn f(one: &Example) {}",
        ] {
            assert_eq!(count("causes/src/loss.rs", text), 1, "{text}");
            assert_eq!(count("rules/src/detectors/loss/lost_write.rs", text), 1, "{text}");
            assert_eq!(count("checker/src/examples.rs", text), 0, "{text}");
            assert_eq!(count("causes/src/loss.rs", &format!("// {text}\n#[cfg(test)]\n{text}")), 0);
        }
        assert_eq!(count("rules/src/detectors/progress/slow_election.rs", "faults.timeline()"), 0);
    }

    /// The modules that are in a cycle if the crate of the causes has these files.
    fn cycle(texts: &[(&str, &str)]) -> Option<String> {
        let files =
            Vec::from_iter(texts.iter().map(|(name, _)| Path::new(AFTER_THE_MODEL[1]).join(name)));
        let read = |file: &Path| {
            texts[files.iter().position(|one| one == file).expect("a file")].1.to_owned()
        };
        Some(cycles(&files, read).pop()?.rsplit(": ").next()?.to_owned())
    }

    #[test]
    fn cycles_are_seen_inside_folders_between_folders_and_through_groups() {
        let (parent, other) =
            (("a/mod.rs", "pub use one::One;"), ("a/two.rs", "use super::one::One;"));
        assert_eq!(cycle(&[parent, ("a/one.rs", ""), other]), None);
        let back = ("a/one.rs", "use crate::{\n    b::{self, B as C},\n    a::{two::*},\n};");
        assert_eq!(cycle(&[parent, back, other]).as_deref(), Some("a::one, a::two"));
        let files = [
            parent,
            ("a/one.rs", ""),
            ("a/two.rs", "use crate::b::B;"),
            ("b.rs", "fn f() { crate::a::one::f() }"),
        ];
        assert_eq!(cycle(&files).as_deref(), Some("a, b"));
    }

    #[test]
    fn a_parent_may_export_what_imports_it_but_not_call_it() {
        let child = ("a/one.rs", "use super::Shared;");
        assert_eq!(cycle(&[("a/mod.rs", "mod one;\npub(crate) use self::one::f;"), child]), None);
        assert_eq!(
            cycle(&[("a/mod.rs", "fn g() { one::f() }"), child]).as_deref(),
            Some("a, a::one")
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
