//! The consistency models that a Jepsen test was run for, as its `jepsen.log` states them.

use crate::header::Header;

/// The keys of the test's map, which the log prints before the first operation. Elle takes the first; tests of databases fill it from
/// the second.
const KEYS: [&str; 2] = [":consistency-models", ":expected-consistency-model"];
/// The options of the command line, which the log has too.
const OPTIONS: [&str; 2] = ["--consistency-models", "--expected-consistency-model"];

/// Makes the models that the beginning of a log states the default for the history of its run.
pub(super) fn adopt(log: &[u8], header: &mut Header) {
    let log = String::from_utf8_lossy(log);
    let preamble = log.split(":invoke").next().unwrap_or_default();
    let stated = |name: &&str| {
        let rest = preamble
            .split_once(name)?
            .1
            .trim_start_matches(|c: char| c.is_whitespace() || "=#\"".contains(c));
        let list = match rest.strip_prefix(['(', '[', '{']) {
            Some(list) => list.split([')', ']', '}']).next()?,
            None => rest.split_whitespace().next()?,
        };
        let names = list.split(|c: char| !c.is_ascii_alphanumeric() && !"-.+".contains(c));
        let names: Vec<&str> = names.filter(|name| !["", "nil"].contains(name)).collect();
        (!names.is_empty()).then(|| format!("--consistency-model={}", names.join(",")))
    };
    header.check_options.splice(..0, KEYS.iter().chain(&OPTIONS).find_map(stated));
}
