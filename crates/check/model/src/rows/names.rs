//! The form in which tables have the names that recorders use.

/// A name as the tables have it: in lower case, without a leading colon, `_` and `-`.
pub(super) fn normal(name: &str) -> String {
    let letters = name.trim_start_matches(':').chars().filter(|c| !matches!(c, '_' | '-'));
    letters.map(|letter| letter.to_ascii_lowercase()).collect()
}

/// What a table says of a name. Each of its entries lists names between spaces.
pub(super) fn named<T: Copy>(table: &[(T, &str)], name: &str) -> Option<T> {
    let has = |names: &str| names.split(' ').any(|one| one == name);
    table.iter().find(|(_, names)| has(names)).map(|(meaning, _)| *meaning)
}
