//! The pins of each kind of public item.

use super::syntax::{Exported, Syntax, angled, definition, list, text, variant};
use anyhow::{Context, Result};
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};

/// Traits that the compiler implements and that no program should rely on.
const INCIDENTAL: [&str; 7] = [
    "Freeze",
    "RefUnwindSafe",
    "StructuralPartialEq",
    "TrivialClone",
    "Unpin",
    "UnsafeUnpin",
    "UnwindSafe",
];

/// An item, by its number in the description of a crate.
type Located<'a> = (&'a Value, &'a Value);

/// The pins of these libraries: every path, and under its shortest path what each item consists of. `crates` are the libraries,
/// followed by the crates whose items they export or mention.
pub(super) fn pins(libraries: &[Value], crates: &[Value]) -> Result<Vec<String>> {
    let mut exported = Exported::new();
    for krate in crates {
        for (path, (owner, id)) in paths(krate, crates) {
            exported.entry(definition(owner, id)).or_insert(path);
        }
    }
    let mut pins = Vec::new();
    for library in libraries {
        let mut paths = paths(library, crates);
        paths.sort_by(|a, b| a.0.cmp(&b.0));
        for (path, (krate, id)) in paths {
            pins.push(format!("use {path} as _;"));
            if exported.get(&definition(krate, id)) == Some(&path) {
                let syntax = Syntax { krate, exported: &exported, this: "Self" };
                let uses = uses(syntax, &path, item(krate, id)).with_context(|| path.clone())?;
                pins.extend(uses.iter().map(|code| format!("const _: () = {{ {code} }};")));
            }
        }
    }
    Ok(pins)
}

fn item<'a>(krate: &'a Value, id: &Value) -> &'a Value {
    &krate["index"][id.to_string()]
}

/// The item in the crate that defines it, if that is among these. A crate describes only its own items.
fn at_home<'a>((krate, id): Located<'a>, crates: &'a [Value]) -> Located<'a> {
    if !item(krate, id).is_null() {
        return (krate, id);
    }
    let wanted = &krate["paths"][id.to_string()];
    let find = |home: &'a Value| {
        let mut ids = home["index"].as_object()?.values().map(|item| &item["id"]);
        let is_it = |id: &&Value| {
            let own = &home["paths"][id.to_string()];
            !own.is_null() && own["path"] == wanted["path"] && own["kind"] == wanted["kind"]
        };
        Some((home, ids.find(is_it)?))
    };
    crates.iter().find_map(find).unwrap_or((krate, id))
}

/// The public paths of a crate with their items, shortest first. What is deprecated was pinned by an earlier release.
fn paths<'a>(library: &'a Value, crates: &'a [Value]) -> Vec<(String, Located<'a>)> {
    let root = &library["root"];
    let name = text(&item(library, root)["name"]).to_owned();
    let mut open = VecDeque::from([(name, (library, root))]);
    let mut found = Vec::new();
    while let Some((path, located)) = open.pop_front() {
        let (krate, id) = at_home(located, crates);
        if !item(krate, id)["deprecation"].is_null() {
            continue;
        }
        for member in list(&item(krate, id)["inner"]["module"]["items"]) {
            let named = item(krate, member);
            let (path, id) = match named["inner"].get("use") {
                Some(import) if import["is_glob"] == true => (path.clone(), &import["id"]),
                Some(import) => (format!("{path}::{}", text(&import["name"])), &import["id"]),
                None => (format!("{path}::{}", text(&named["name"])), member),
            };
            open.push_back((path, (krate, id)));
        }
        found.push((path, (krate, id)));
    }
    found
}

/// Code that compiles only while an item keeps its signature, fields, variants, methods and traits.
fn uses(syntax: Syntax, path: &str, public: &Value) -> Result<Vec<String>> {
    let (kind, inner) = variant(&public["inner"]);
    let mut uses = match kind {
        "function" => vec![call(syntax, path, &Value::Null, inner)?],
        "constant" => vec![format!("const _: {} = {path};", syntax.ty(&inner["type"])?)],
        "struct" | "enum" => shape(syntax, path, public)?,
        "trait" if !list(&inner["items"]).is_empty() => {
            vec![implement(syntax, path, inner, false)?, implement(syntax, path, inner, true)?]
        }
        _ => Vec::new(),
    };
    let blocks = list(&inner["impls"]).iter().chain(list(&inner["implementations"]));
    uses.extend(impls(syntax, blocks.map(|id| &item(syntax.krate, id)["inner"]["impl"]))?);
    Ok(uses)
}

/// A function that passes its parameters on to this one, and returns its result.
fn call(syntax: Syntax, path: &str, block: &Value, function: &Value) -> Result<String> {
    let signature = &function["sig"];
    let mut generics = syntax.generics(&[block, function])?;
    let (mut inputs, mut output) = (syntax.inputs(signature)?, syntax.output(signature)?);
    let receiver = &signature["inputs"][0];
    let lends = receiver[1].get("borrowed_ref").is_some_and(|to| to["lifetime"].is_null());
    // Only a method may leave out that its result borrows from `self`.
    if receiver[0] == "self" && lends && with_lifetime(&output, "'this") != output {
        generics.lifetimes.push("'this".into());
        inputs[0] = inputs[0].replacen('&', "&'this ", 1);
        output = with_lifetime(&output, "'this");
    }
    let names: Vec<String> = (0..inputs.len()).map(|i| format!("a{i}")).collect();
    let inputs: Vec<String> =
        names.iter().zip(inputs).map(|(a, ty)| format!("{a}: {ty}")).collect();
    let constant = if function["header"]["is_const"] == true { "const " } else { "" };
    let own = angled(&syntax.generics(&[function])?.types).replacen('<', "::<", 1);
    let head = generics.function("pin", &inputs.join(", "), &output);
    Ok(format!("{constant}{head} {{ {path}{own}({}) }}", names.join(", ")))
}

/// A type with this lifetime wherever it has left one out.
fn with_lifetime(ty: &str, name: &str) -> String {
    ty.replace('&', &format!("&{name} ")).replace(&format!("&{name} '"), "&'").replace("'_", name)
}

/// The fields or variants of a type, and that there are no others where a program can rely on that.
fn shape(syntax: Syntax, path: &str, public: &Value) -> Result<Vec<String>> {
    let (kind, inner) = variant(&public["inner"]);
    let generics = syntax.generics(&[inner])?;
    let this = format!("{path}{}", generics.names());
    let syntax = Syntax { this: &this, ..syntax };
    let head = generics.function("pin", &format!("x: &{this}"), "");
    let mut bodies = Vec::new();
    let mut cases = vec![(path.to_owned(), public)];
    if kind == "enum" {
        let variants = list(&inner["variants"]).iter().map(|id| item(syntax.krate, id));
        cases = variants.map(|one| (format!("{path}::{}", text(&one["name"])), one)).collect();
        if !is_open(public) {
            let all: Vec<String> =
                cases.iter().map(|(path, _)| format!("{path} {{ .. }}")).collect();
            bodies.push(format!("match x {{ {} => {{}} }}", all.join(" | ")));
        }
    }
    for (path, case) in cases {
        let (form, content) = variant(&variant(&case["inner"]).1["kind"]);
        let ids = list(content.get("fields").unwrap_or(content));
        let fields: Vec<&Value> = ids.iter().map(|id| item(syntax.krate, id)).collect();
        let is_partial = content["has_stripped_fields"] == true || ids.contains(&Value::Null);
        if !is_partial && !is_open(case) {
            let names: Vec<&str> = fields.iter().map(|field| text(&field["name"])).collect();
            let pattern = match form {
                "tuple" => format!("({})", vec!["_"; names.len()].join(", ")),
                _ if content.is_string() => String::new(),
                _ => format!(" {{ {} }}", names.join(", ")),
            };
            bodies.push(format!("if let {path}{pattern} = x {{}}"));
        }
        for field in fields.iter().filter(|field| !field.is_null()) {
            let (name, ty) = (text(&field["name"]), syntax.ty(&field["inner"]["struct_field"])?);
            // A pointer, because a reference would be coerced to whatever the field dereferences to.
            bodies.push(match kind {
                "struct" => format!("let _: *const {ty} = &x.{name};"),
                _ => format!("if let {path} {{ {name}: f, .. }} = x {{ let _: *const {ty} = f; }}"),
            });
        }
    }
    Ok(bodies.iter().map(|body| format!("{head} {{ {body} }}")).collect())
}

fn is_open(item: &Value) -> bool {
    list(&item["attrs"]).iter().any(|attribute| attribute == "non_exhaustive")
}

/// The methods, constants and traits of these `impl` blocks.
fn impls<'a>(syntax: Syntax, blocks: impl Iterator<Item = &'a Value>) -> Result<Vec<String>> {
    let mut uses = Vec::new();
    // The traits that hold under the same bounds share a pin, whose head has a gap for them.
    let mut traits: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for block in blocks.filter(|b| b["blanket_impl"].is_null() && b["is_negative"] == false) {
        // A private type may implement a public trait.
        let Ok(this) = syntax.ty(&block["for"]) else { continue };
        let syntax = Syntax { this: &this, ..syntax };
        let mut associated = Vec::new();
        for member in list(&block["items"]).iter().map(|id| item(syntax.krate, id)) {
            let name = text(&member["name"]);
            let path = format!("<{this}>::{name}");
            match (variant(&member["inner"]), block["trait"].is_null()) {
                (("function", function), true) => uses.push(call(syntax, &path, block, function)?),
                (("assoc_const", constant), true) => {
                    uses.push(format!("const _: {} = {path};", syntax.ty(&constant["type"])?));
                }
                (("assoc_type", ty), _) => {
                    associated.push(format!("{name} = {}", syntax.ty(&ty["type"])?));
                }
                _ => {}
            }
        }
        let of = &block["trait"];
        if !of.is_null() && !INCIDENTAL.contains(&text(&of["path"])) {
            let head =
                syntax.generics(&[block])?.function("pin", &format!("x: {this}"), " -> impl #");
            traits.entry(head).or_default().extend(syntax.path(of, &associated));
        }
    }
    for (head, mut names) in traits.into_iter().filter(|(_, names)| !names.is_empty()) {
        names.sort();
        let bounds = with_lifetime(&names.join(" + "), "'static");
        uses.push(format!("{} {{ x }}", head.replace('#', &bounds)));
    }
    Ok(uses)
}

/// An implementation of a trait: of the methods that it requires, or of all.
fn implement(syntax: Syntax, path: &str, of: &Value, all: bool) -> Result<String> {
    let mut members = Vec::new();
    for member in list(&of["items"]).iter().map(|id| item(syntax.krate, id)) {
        let name = text(&member["name"]);
        match variant(&member["inner"]) {
            ("assoc_type", _) => members.push(format!("type {name} = Like::{name};")),
            ("function", function) if all || function["has_body"] == false => {
                let signature = &function["sig"];
                let names = list(&signature["inputs"]).iter().map(|input| text(&input[0]));
                let inputs = names
                    .zip(syntax.inputs(signature)?)
                    .map(|(name, ty)| format!("{}: {ty}", if name == "self" { name } else { "_" }));
                let (inputs, output) = (inputs.collect::<Vec<_>>(), syntax.output(signature)?);
                let head =
                    syntax.generics(&[function])?.function(name, &inputs.join(", "), &output);
                members.push(format!("{head} {{ panic!() }}"));
            }
            _ => {}
        }
    }
    let members = members.join(" ");
    Ok(format!("struct Pin<Like>(Like); impl<Like: {path}> {path} for Pin<Like> {{ {members} }}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn what_a_library_exports_from_another_crate_is_pinned_under_the_librarys_path() {
        let module = |id, name, items: &[u8]| json!({"id": id, "name": name, "inner": {"module": {"items": items}}});
        let at = |kind, path: &[&str]| json!({"kind": kind, "path": path});
        let export = json!({"id": 1, "inner": {"use": {"name": "report", "id": 7}}});
        let library = json!({
            "root": 0,
            "index": {"0": module(0, "library", &[1]), "1": export},
            "paths": {"0": at("module", &["library"]), "7": at("module", &["part", "report"])},
        });
        let constant =
            json!({"id": 2, "name": "MAX", "inner": {"constant": {"type": {"primitive": "u8"}}}});
        let part = json!({
            "root": 0,
            "index": {"0": module(0, "part", &[1]), "1": module(1, "report", &[2]), "2": constant},
            "paths": {
                "0": at("module", &["part"]),
                "1": at("module", &["part", "report"]),
                "2": at("constant", &["part", "report", "MAX"]),
            },
        });
        let crates = [library, part];
        assert_eq!(
            super::pins(&crates[..1], &crates).unwrap(),
            [
                "use library as _;",
                "use library::report as _;",
                "use library::report::MAX as _;",
                "const _: () = { const _: u8 = library::report::MAX; };",
            ]
        );
    }
}
