//! The commands and their options, from clap's description.

use super::{prose, table};
use clap::{Arg, Command};

pub(super) fn page() -> String {
    let mut all = crate::help::manual().disable_help_subcommand(true);
    all.build();
    section(&all, "perjury", &mut Vec::new())
}

fn anchor(name: &str) -> String {
    format!("#{}", name.replace(' ', "-"))
}

/// A command and those below it. `seen` has the tables so far, each with its command: one that comes again becomes a link.
fn section(command: &Command, name: &str, seen: &mut Vec<(String, String)>) -> String {
    let depth = name.split(' ').count();
    let mut text =
        if depth > 1 { format!("{} {name}\n\n", "#".repeat(depth)) } else { String::new() };
    let about = command.get_long_about().or(command.get_about()).map(ToString::to_string);
    text.extend(about.unwrap_or_default().split("\n\n").map(|part| sentence(part) + "\n\n"));
    let usage = command.clone().render_usage().to_string();
    let examples = command.get_after_long_help().map(|more| format!("\n\n{more}"));
    text += &format!("```text\n{usage}{}\n```\n\n", examples.unwrap_or_default());
    let below: Vec<(&Command, String)> = command
        .get_subcommands()
        .filter(|sub| !sub.is_hide_set())
        .map(|sub| (sub, format!("{name} {}", sub.get_name())))
        .collect();
    if depth == 1 {
        let row = |(sub, name): &(&Command, String)| {
            let about = sub.get_about().map(ToString::to_string).unwrap_or_default();
            [format!("[`{}`]({})", sub.get_name(), anchor(name)), sentence(&about)]
        };
        text += &table(["command", "what it does"], below.iter().map(row));
    }
    let is_own = |arg: &&Arg| depth == 1 || !(arg.is_global_set() || arg.get_id() == "help");
    let mut args: Vec<&Arg> =
        command.get_arguments().filter(|arg| !arg.is_hide_set()).filter(is_own).collect();
    args.sort_by_key(|arg| arg.get_help_heading().is_some());
    while let Some(topic) = args.first().map(|arg| arg.get_help_heading()) {
        let rows = args.extract_if(.., |arg| arg.get_help_heading() == topic).map(row);
        let options = table([topic.unwrap_or("option"), "meaning"], rows);
        match (topic, seen.iter().find(|(known, _)| *known == options)) {
            (Some(topic), Some((_, first))) => {
                text += &format!("**{topic}:** as for [`{first}`]({}).\n\n", anchor(first));
            }
            _ => text += &options,
        }
        seen.push((options, name.to_owned()));
    }
    text.extend(below.iter().map(|(sub, name)| section(sub, name, seen)));
    text
}

fn row(arg: &Arg) -> [String; 2] {
    let code = |text: &str| format!("`{text}`");
    // A switch that also takes true or false need not say so.
    let is_switch = arg.get_possible_values().iter().map(|v| v.get_name()).eq(["true", "false"])
        && arg.get_num_args().is_some_and(|values| values.min_values() == 0);
    let usage = arg.to_string();
    let usage = usage.split(' ').next().filter(|_| is_switch).unwrap_or(&usage).to_owned();
    let short =
        arg.get_short().filter(|_| arg.get_long().is_some()).map(|short| format!("-{short}"));
    let aliases =
        arg.get_visible_aliases().unwrap_or_default().into_iter().map(|a| format!("--{a}"));
    let names = short.into_iter().chain([usage]).chain(aliases).map(|name| code(&name));
    let help = arg.get_long_help().or(arg.get_help()).map(ToString::to_string);
    let mut meaning = sentence(&help.unwrap_or_default());
    let mut add = |what: &str, values: Vec<String>| {
        if !values.is_empty() && arg.get_action().takes_values() && !is_switch {
            meaning += &format!(" {what}: {}.", values.join(", "));
        }
    };
    let values = arg.get_possible_values().into_iter().filter(|value| !value.is_hide_set());
    let values = values.map(|value| {
        let help = value.get_help().map(|help| format!(" ({})", prose(&help.to_string())));
        code(value.get_name()) + &help.unwrap_or_default()
    });
    add("One of", values.collect());
    add("Default", arg.get_default_values().iter().map(|v| code(&v.to_string_lossy())).collect());
    add("Variable", arg.get_env().iter().map(|name| code(&name.to_string_lossy())).collect());
    [names.collect::<Vec<_>>().join(", "), meaning]
}

/// Clap drops the full stop of a short help.
fn sentence(text: &str) -> String {
    let text = prose(text);
    if text.ends_with(['.', '…']) { text } else { text + "." }
}
