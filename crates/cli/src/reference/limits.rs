//! The page of limits. In `limits.txt`, `{FILE CONSTANT}` stands for a constant's value in the unit that follows it.

use perjury_report::words;
use regex::{Captures, Regex};
use std::path::Path;

/// The first whole number in a text.
fn number(text: &str) -> u64 {
    let from = text.find(|c: char| c.is_ascii_digit()).unwrap();
    let figure = text[from..].chars().take_while(|c| c.is_ascii_digit() || *c == '_');
    figure.filter(char::is_ascii_digit).collect::<String>().parse().unwrap()
}

/// Most constants are private, so they are read from the source.
fn constant(file: &str, name: &str) -> u64 {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(file);
    let source = std::fs::read_to_string(path).expect(file);
    let (_, rest) = source.split_once(&format!("const {name}:")).expect(name);
    let value = rest.split(['=', ';']).nth(1).unwrap();
    match value.split_once("<<") {
        Some((base, shift)) => number(base) << number(shift),
        None => value.split('*').map(number).product(),
    }
}

pub(super) fn page() -> String {
    let placeholder = Regex::new(r"\{(\S+) (\w+)\}( [KMG]iB| h\b)?").unwrap();
    let figure = |found: &Captures<'_>| {
        let unit = found.get(3).map_or("", |unit| unit.as_str());
        let size = match unit {
            " KiB" => 1 << 10,
            " MiB" => 1 << 20,
            " GiB" => 1 << 30,
            " h" => 3600,
            _ => 1,
        };
        let value = constant(&found[1], &found[2]);
        assert!(value.is_multiple_of(size), "{} needs another unit", &found[0]);
        format!("{}{unit}", words::count(value / size))
    };
    placeholder.replace_all(include_str!("limits.txt"), figure).into_owned()
}
