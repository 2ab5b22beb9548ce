//! Types, bounds and signatures of rustdoc's JSON, written as Rust that compiles in another crate.

use anyhow::{Context, Result, bail};
use serde_json::Value;
use std::collections::BTreeMap;

/// The public path of each item of the libraries, by the path of its definition.
pub(super) type Exported = BTreeMap<String, String>;

/// Writes the syntax of one crate.
#[derive(Clone, Copy)]
pub(super) struct Syntax<'a> {
    pub(super) krate: &'a Value,
    pub(super) exported: &'a Exported,
    /// What to write for `Self`.
    pub(super) this: &'a str,
}

/// The elements of an array; none for anything else.
pub(super) fn list(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}

/// The text of a string; none for anything else.
pub(super) fn text(string: &Value) -> &str {
    string.as_str().unwrap_or_default()
}

/// The name and the content of an enum's variant.
pub(super) fn variant(value: &Value) -> (&str, &Value) {
    let entry = value.as_object().and_then(|object| object.iter().next());
    entry.map_or((text(value), value), |(name, content)| (name, content))
}

/// Where an item is defined, which may be a private module.
pub(super) fn definition(krate: &Value, id: &Value) -> String {
    let parts: Vec<&str> = list(&krate["paths"][id.to_string()]["path"]).iter().map(text).collect();
    parts.join("::")
}

/// `<a, b>`, or nothing.
pub(super) fn angled(parts: &[String]) -> String {
    if parts.is_empty() { String::new() } else { format!("<{}>", parts.join(", ")) }
}

fn each(array: &Value, write: impl Fn(&Value) -> Result<String>) -> Result<Vec<String>> {
    list(array).iter().map(write).collect()
}

impl Syntax<'_> {
    /// The path by which a program names an item. Other crates export theirs at the root, and `std` in a module at its root.
    pub(super) fn name(self, id: &Value) -> Result<String> {
        let defined = definition(self.krate, id);
        if let Some(path) = self.exported.get(&defined) {
            return Ok(path.clone());
        }
        Ok(match defined.split("::").collect::<Vec<_>>()[..] {
            ["core" | "alloc" | "std", "sync", "atomic", name] => {
                format!("std::sync::atomic::{name}")
            }
            ["core" | "alloc" | "std", module, .., name] => format!("std::{module}::{name}"),
            ["serde_core", .., "DeserializeOwned"] => "serde::de::DeserializeOwned".into(),
            ["serde_core", .., name] => format!("serde::{name}"),
            [other, .., name] if !self.exported.contains_key(other) => format!("{other}::{name}"),
            _ => bail!("{defined} is part of a public item, but is not exported"),
        })
    }

    /// A type or a trait with its arguments, and `more` of them.
    pub(super) fn path(self, path: &Value, more: &[String]) -> Result<String> {
        let name = self.name(&path["id"])?;
        let (form, args) = variant(&path["args"]);
        if form == "parenthesized" {
            let inputs = each(&args["inputs"], |input| self.ty(input))?;
            return Ok(format!("{name}({}){}", inputs.join(", "), self.output(args)?));
        }
        let mut parts = each(&args["args"], |arg| match variant(arg) {
            ("type", ty) => self.ty(ty),
            ("const", constant) => Ok(text(&constant["expr"]).to_owned()),
            (_, lifetime) => Ok(text(lifetime).to_owned()),
        })?;
        parts.extend(each(&args["constraints"], |constraint| {
            let ty = self.ty(&constraint["binding"]["equality"]["type"])?;
            Ok(format!("{} = {ty}", text(&constraint["name"])))
        })?);
        parts.extend_from_slice(more);
        Ok(name + &angled(&parts))
    }

    pub(super) fn ty(self, ty: &Value) -> Result<String> {
        Ok(match variant(ty) {
            ("generic", name) if name == "Self" => self.this.to_owned(),
            ("generic" | "primitive", name) => text(name).to_owned(),
            ("resolved_path", path) => self.path(path, &[])?,
            ("slice", element) => format!("[{}]", self.ty(element)?),
            ("array", array) => format!("[{}; {}]", self.ty(&array["type"])?, text(&array["len"])),
            ("tuple", parts) => match &each(parts, |part| self.ty(part))?[..] {
                [only] => format!("({only},)"),
                parts => format!("({})", parts.join(", ")),
            },
            ("borrowed_ref", to) => {
                let lifetime = to["lifetime"].as_str().map(|name| format!("{name} "));
                let mutable = if to["is_mutable"] == true { "mut " } else { "" };
                let ty = self.ty(&to["type"])?;
                let ty = if ty.contains(" + ") { format!("({ty})") } else { ty };
                format!("&{}{mutable}{ty}", lifetime.unwrap_or_default())
            }
            ("impl_trait", bounds) => format!("impl {}", self.bounds(bounds)?),
            ("dyn_trait", object) => {
                let mut bounds = each(&object["traits"], |one| self.path(&one["trait"], &[]))?;
                bounds.extend(object["lifetime"].as_str().map(str::to_owned));
                format!("dyn {}", bounds.join(" + "))
            }
            ("function_pointer", pointer) => {
                let inputs = self.inputs(&pointer["sig"])?.join(", ");
                format!("fn({inputs}){}", self.output(&pointer["sig"])?)
            }
            ("qualified_path", path) => {
                let (ty, of) = (self.ty(&path["self_type"])?, self.path(&path["trait"], &[])?);
                format!("<{ty} as {of}>::{}", text(&path["name"]))
            }
            _ => bail!("cannot write the type {ty}"),
        })
    }

    /// The types of a function's parameters.
    pub(super) fn inputs(self, signature: &Value) -> Result<Vec<String>> {
        each(&signature["inputs"], |input| self.ty(&input[1]))
    }

    /// ` -> T`, or nothing.
    pub(super) fn output(self, signature: &Value) -> Result<String> {
        let output = &signature["output"];
        Ok(if output.is_null() { String::new() } else { format!(" -> {}", self.ty(output)?) })
    }

    fn bounds(self, bounds: &Value) -> Result<String> {
        let named: Value = list(bounds).iter().filter(|b| b["use"].is_null()).cloned().collect();
        let bounds = each(&named, |bound| match variant(bound) {
            ("trait_bound", bound) => {
                let maybe = if bound["modifier"] == "maybe" { "?" } else { "" };
                Ok(format!("{maybe}{}", self.path(&bound["trait"], &[])?))
            }
            (_, lifetime) => Ok(text(lifetime).to_owned()),
        })?;
        Ok(bounds.join(" + "))
    }

    /// The parameters and bounds of items that enclose one another, such as an `impl` and its method.
    pub(super) fn generics(self, scopes: &[&Value]) -> Result<Generics> {
        let mut generics = Generics::default();
        for scope in scopes.iter().map(|item| &item["generics"]) {
            for parameter in list(&scope["params"]) {
                let name = text(&parameter["name"]).to_owned();
                match variant(&parameter["kind"]) {
                    ("lifetime", _) => generics.lifetimes.push(name),
                    ("type", kind) if kind["is_synthetic"] == true => {}
                    ("type", kind) => {
                        let bounds = self.bounds(&kind["bounds"])?;
                        generics
                            .bounds
                            .extend((!bounds.is_empty()).then(|| format!("{name}: {bounds}")));
                        generics.types.push(name);
                    }
                    _ => bail!("cannot write the parameter {parameter}"),
                }
            }
            generics.bounds.extend(each(&scope["where_predicates"], |predicate| {
                let bound = predicate.get("bound_predicate").context("cannot write a predicate")?;
                Ok(format!("{}: {}", self.ty(&bound["type"])?, self.bounds(&bound["bounds"])?))
            })?);
        }
        Ok(generics)
    }
}

/// Generic parameters and their bounds.
#[derive(Default)]
pub(super) struct Generics {
    pub(super) lifetimes: Vec<String>,
    pub(super) types: Vec<String>,
    pub(super) bounds: Vec<String>,
}

impl Generics {
    /// `<'a, T>`, or nothing.
    pub(super) fn names(&self) -> String {
        angled(&[&self.lifetimes[..], &self.types].concat())
    }

    /// The head of a function with these parameters.
    pub(super) fn function(&self, name: &str, inputs: &str, output: &str) -> String {
        let clause = if self.bounds.is_empty() { "" } else { " where " };
        format!("fn {name}{}({inputs}){output}{clause}{}", self.names(), self.bounds.join(", "))
    }
}
