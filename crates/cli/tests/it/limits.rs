//! The manual's page of limits against what the program refuses.

use crate::support::{HEADER, perjury, stderr};

/// The first whole number in a text, whatever separates its thousands.
fn number(text: &str) -> u64 {
    let from = text.find(|c: char| c.is_ascii_digit()).unwrap();
    let figure = text[from..].chars().take_while(|c| c.is_ascii_digit() || ",_".contains(*c));
    figure.filter(char::is_ascii_digit).collect::<String>().parse().unwrap()
}

/// The limit that the page states in this row.
fn stated(what: &str) -> u64 {
    let page = std::fs::read_to_string("../../web/manual/limits.md").unwrap();
    let row = page.lines().find_map(|line| line.strip_prefix(&format!("| {what} |")));
    number(row.expect(what))
}

#[test]
fn a_run_may_reach_each_limit_but_not_exceed_it() {
    for (what, option) in [
        ("nodes", "--nodes"),
        ("clients", "--concurrency"),
        ("operations per second", "--rate"),
        ("partitions", "--partitions"),
        ("bytes of a record", "--record-size"),
    ] {
        let code = |n: u64| perjury(&["run", "--dry-run", option, &n.to_string()]).status.code();
        assert_eq!([code(stated(what)), code(stated(what) + 1)], [Some(0), Some(254)], "{what}");
    }
}

#[test]
fn a_value_may_nest_as_deeply_as_the_manual_says() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("history.jsonl");
    let most = usize::try_from(stated("nesting of a value in JSON")).unwrap();
    for (levels, code) in [(most, 0), (most + 1, 254)] {
        let value = "[".repeat(levels) + &"]".repeat(levels);
        let event = format!(r#"{{"process":0,"type":"invoke","f":"write","value":{value}}}"#);
        std::fs::write(&path, format!("{HEADER}{event}\n")).unwrap();
        let output = perjury(&["convert", path.to_str().unwrap(), "-", "--to", "jsonl"]);
        assert_eq!(output.status.code(), Some(code), "{levels}: {}", stderr(&output));
    }
}
