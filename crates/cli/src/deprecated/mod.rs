//! Deprecated options. An option's former name is its hidden `alias`; a `visible_alias` is a name that stays.

use crate::output;
use clap::{ArgMatches, Command};
use std::ffi::OsString;

/// Says that something is deprecated, even with `--quiet`: scripts are what will break.
pub(crate) fn say(line: &str) {
    output::to_stderr(&format!("note    {line}"));
}

/// One line for each former name among the words of a command line, which names its successor. The parser does not tell by which
/// name an option was given.
pub(crate) fn options(command: &Command, found: &ArgMatches, words: &[OsString]) -> Vec<String> {
    let is_given = |name: &str| {
        let mut words = words.iter().take_while(|word| *word != "--").map(|w| w.to_string_lossy());
        words.any(|word| word.split('=').next().and_then(|w| w.strip_prefix("--")) == Some(name))
    };
    let mut lines = Vec::new();
    for option in command.get_arguments() {
        let successor = option.get_long().unwrap_or_default();
        let former = option.get_aliases().into_iter().flatten().filter(|name| is_given(name));
        lines.extend(former.map(|name| format!("--{name} is deprecated; use --{successor}")));
    }
    if let Some((name, found)) = found.subcommand()
        && let Some(command) = command.find_subcommand(name)
    {
        lines.extend(options(command, found, words));
    }
    lines
}
