//! The layout of the help: examples first, then the options that most users need. `-h` ends there; `--help` goes on with the
//! rare ones, by topic.

use clap::builder::StyledStr;
use clap::{Arg, Command, CommandFactory};
use std::fmt::Write;

const TEMPLATE: &str =
    "{about-with-newline}\n{before-help}{usage-heading} {usage}\n\n{all-args}{after-help}";

const JOBS: [(&str, &[&str]); 6] = [
    ("Test", &["demo", "audit", "run", "watch", "app", "check", "campaign", "doctor"]),
    ("Read the results", &["open", "serve", "runs", "findings", "explain", "workloads"]),
    ("Report a bug", &["replay", "shrink", "evidence", "verify", "ticket", "keygen"]),
    ("Look after a store", &["prune", "reindex", "token"]),
    ("Develop clients and recorders", &["testbed", "generate", "convert", "schema", "calibrate"]),
    ("Set up", &["examples", "completions", "man"]),
];

/// The help of one command.
struct Page {
    /// The words after `perjury`.
    command: &'static [&'static str],
    /// Command lines, each with what it does.
    examples: &'static [(&'static str, &'static str)],
    /// The options that `-h` shows, by their fields' names; all if there is none.
    common: &'static [&'static str],
}

const PAGES: &[Page] = &[
    Page {
        command: &[],
        examples: &[
            ("demo", "a correct cluster, then one with a bug"),
            ("run --cluster kafka", "test Apache Kafka for 30 s"),
            ("open", "the latest report, in a browser"),
            ("check history.edn", "check a history from elsewhere"),
        ],
        common: &[],
    },
    Page {
        command: &["run"],
        examples: &[
            ("run", "test the embedded cluster"),
            ("run --bug torn-end-txn -w txn", "see how a known bug is reported"),
            ("run --cluster kafka", "test Apache Kafka"),
            ("run -b localhost:9092", "test a running cluster, without faults"),
        ],
        common: &[
            "cluster",
            "bugs",
            "workload",
            "nemesis",
            "time_limit",
            "acks",
            "schedule",
            "fail_on",
        ],
    },
    Page {
        command: &["watch"],
        examples: &[
            ("watch -b kafka:9092 -- ./roll.sh", "until your command ends"),
            ("watch -b kafka:9092 --time-limit 1h", "for an hour, or until Ctrl-C"),
            ("watch -b kafka:9092 --metrics [::]:9404", "as a canary"),
        ],
        common: &[
            "bootstrap_server",
            "command_config",
            "properties",
            "time_limit",
            "topic",
            "metrics",
            "rate",
        ],
    },
    Page {
        command: &["audit"],
        examples: &[
            ("audit --cluster kafka", "six minutes against Apache Kafka"),
            ("audit --bug torn-end-txn --fail-fast", "find a bug without knowing where"),
            ("audit -b localhost:9092", "a running cluster, through the proxy"),
            ("audit --show old new", "two scorecards side by side"),
        ],
        common: &[
            "cluster",
            "bootstrap_server",
            "properties",
            "bugs",
            "time_limit",
            "fail_fast",
            "cluster_version",
            "client",
            "accept_published",
            "upgrade_to",
            "show",
            "name",
            "output",
        ],
    },
    Page {
        command: &["app"],
        examples: &[("app --run ./bill --input in --effects topic:out", "at least once?")],
        common: &[
            "run",
            "input",
            "effects",
            "promise",
            "value",
            "reset",
            "instances",
            "cluster",
            "output",
        ],
    },
    Page {
        command: &["check"],
        examples: &[
            ("check store/latest --explain", "a run again, event by event"),
            ("check history.edn --keep NAME", "a history, kept as a run"),
            ("check producer.log consumer.log", "logs of Kafka's verifiable clients"),
            ("check history.jsonl -o junit", "for continuous integration"),
        ],
        common: &["config", "assume", "fail_on", "output", "explain", "keep"],
    },
    Page {
        command: &["doctor"],
        examples: &[
            ("doctor --cluster kafka", "whether Apache Kafka starts here"),
            ("doctor -b localhost:9092", "whether a running cluster responds"),
            ("doctor --compare run-a run-b", "two configurations side by side"),
        ],
        common: &["cluster", "bootstrap_server", "properties", "no_start", "compare", "output"],
    },
    Page {
        command: &["campaign"],
        examples: &[
            ("campaign plans", "list the example plans"),
            ("campaign run first-look", "execute one of them"),
            ("campaign show ID", "what its runs have found"),
        ],
        common: &[],
    },
    Page {
        command: &["open"],
        examples: &[
            ("open", "the latest run"),
            ("open testbed-queue", "the latest run of this name"),
            ("open audit", "the scorecard of an audit"),
        ],
        common: &[],
    },
    Page {
        command: &["explain"],
        examples: &[
            ("explain lost-write", "an anomaly"),
            ("explain not-on-disk", "a cause"),
            ("explain faults", "all faults"),
        ],
        common: &[],
    },
    Page {
        command: &["evidence"],
        examples: &[
            ("evidence", "the latest run, as a zip"),
            ("evidence audit", "the worst finding of an audit"),
            ("evidence NAME --include-private", "without pseudonyms"),
        ],
        common: &[],
    },
    Page {
        command: &["verify"],
        examples: &[("verify evidence.zip --key team.pub", "require this signature")],
        common: &[],
    },
    Page {
        command: &["ticket"],
        examples: &[("ticket latest --tracker jira --url URL --project KEY", "file it")],
        common: &[],
    },
    Page {
        command: &["completions"],
        examples: &[
            ("completions bash >> ~/.bash_completion", "for Bash"),
            ("completions zsh > ~/.zfunc/_perjury", "for Zsh"),
        ],
        common: &[],
    },
    Page {
        command: &["man"],
        examples: &[
            ("man run | man -l -", "read the page of a command"),
            ("man --dir ~/.local/share/man/man1", "install all pages"),
        ],
        common: &[],
    },
];

/// The texts with which each option of `perjury run -h` fits on one line of 80 columns.
const ONE_LINE_OF_RUN: [(&str, &str); 8] = [
    ("cluster", "The cluster to test [default: the embedded one]"),
    ("bugs", "Switch on a bug in the embedded cluster"),
    ("workload", "What the clients do [default: queue]"),
    ("nemesis", "Faults to inject, such as pause [default: kill]"),
    ("schedule", "One fault, as in 'kill leader at 2s for 3s'"),
    ("time_limit", "How long the clients work [default: 30s]"),
    ("acks", "0, 1 or all [default: all]"),
    ("fail_on", "Also fail on allowed loss or duplicates"),
];

/// The command line of `perjury`.
pub(crate) fn command() -> Command {
    let command = with_pages(crate::Args::command().max_term_width(100), &[], for_terminal);
    by_job(
        command
            .mut_subcommands(|one| if one.get_name() == "run" { on_one_screen(one) } else { one }),
    )
}

/// Shortens `perjury run -h` to 24 rows. `--help` keeps the whole texts.
fn on_one_screen(run: Command) -> Command {
    let shortened = |arg: Arg| {
        let Some((_, line)) = ONE_LINE_OF_RUN.iter().find(|(name, _)| arg.get_id() == name) else {
            return arg;
        };
        let mut whole = arg.get_long_help().or(arg.get_help()).cloned().unwrap_or_default();
        // clap would add the aliases and the values to the short text too.
        let aliases = arg.get_all_aliases().into_iter().flatten();
        // clap takes only static names, and a process builds its command line once.
        let aliases = Vec::from_iter(aliases.map(|alias| &*alias.to_owned().leak()));
        let visible = arg.get_visible_aliases().into_iter().flatten();
        visible.for_each(|alias| _ = write!(whole, "\n\n[alias: --{alias}]"));
        let values = arg.get_possible_values();
        if !arg.is_hide_possible_values_set() && !values.is_empty() {
            let names = Vec::from_iter(values.iter().map(clap::builder::PossibleValue::get_name));
            let _ = write!(whole, "\n\n[possible values: {}]", names.join(", "));
        }
        arg.help(*line).long_help(whole).hide_possible_values(true).alias(None).aliases(aliases)
    };
    let about = "Inject faults while clients write and read, then check the history";
    run.mut_args(shortened).about(about).after_help(None)
}

/// Lists the commands under their jobs, for which clap has no headings.
fn by_job(command: Command) -> Command {
    const NAME: usize = 15;
    let (header, literal) = (command.get_styles().get_header(), command.get_styles().get_literal());
    let mut text = String::new();
    for (job, names) in JOBS {
        let _ = writeln!(text, "{header}{job}:{header:#}");
        for one in names.iter().filter_map(|name| command.find_subcommand(name)) {
            let about = one.get_about().map(ToString::to_string).unwrap_or_default();
            let about = crate::style::wrapped(&about, crate::style::COLUMNS - NAME)
                .join(&format!("\n{:NAME$}", ""));
            let _ = writeln!(text, "  {literal}{:1$}{literal:#}{about}", one.get_name(), NAME - 2);
        }
        text.push('\n');
    }
    let template =
        TEMPLATE.replace("{all-args}", &format!("{text}{header}Options:{header:#}\n{{options}}"));
    command.help_template(template)
}

/// The same for manual pages, which hide no option and take examples only at their end.
pub(crate) fn manual() -> Command {
    with_pages(crate::Args::command(), &[], |command, page| {
        let example = |(line, what): &(&str, &str)| format!("\n\n{what}:\n    perjury {line}");
        command.after_long_help(format!(
            "Examples{}",
            page.examples.iter().map(example).collect::<String>()
        ))
    })
}

/// Applies each page to its command. `words` lead to this one.
fn with_pages(command: Command, words: &[&str], apply: fn(Command, &Page) -> Command) -> Command {
    let command = command.mut_subcommands(|sub| {
        let name = sub.get_name().to_owned();
        with_pages(sub, &[words, &[name.as_str()]].concat(), apply)
    });
    PAGES.iter().filter(|page| page.command == words).fold(command, apply)
}

fn for_terminal(command: Command, page: &Page) -> Command {
    let examples = examples(page, &command);
    let command = command.help_template(TEMPLATE).before_help(examples);
    if page.common.is_empty() {
        return command;
    }
    let sorted = |arg: Arg| {
        // A switch that also takes true or false need not say so.
        let is_switch = arg.get_num_args().is_some_and(|values| values.min_values() == 0);
        let arg = arg.hide_possible_values(is_switch);
        if arg.is_positional() || page.common.contains(&arg.get_id().as_str()) {
            arg.help_heading(None)
        } else if arg.get_help_heading().is_none() {
            arg.help_heading("Other options").hide_short_help(true)
        } else {
            arg.hide_short_help(true)
        }
    };
    command.mut_args(sorted).after_help("--help also lists the rare options.").after_long_help("")
}

fn examples(page: &Page, command: &Command) -> StyledStr {
    let (header, literal) = (command.get_styles().get_header(), command.get_styles().get_literal());
    let width = page.examples.iter().map(|(line, _)| line.len()).max().unwrap_or_default();
    let mut text = StyledStr::new();
    let _ = write!(text, "{header}Examples:{header:#}");
    for (line, what) in page.examples {
        let _ = write!(text, "\n  {literal}perjury {line:width$}{literal:#}  {what}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_has_a_job() {
        for one in command().get_subcommands().filter(|one| !one.is_hide_set()) {
            assert!(JOBS.iter().any(|(_, names)| names.contains(&one.get_name())), "{one}");
        }
    }

    #[test]
    fn every_example_is_a_command_and_every_common_option_exists() {
        command().debug_assert();
        let all = command();
        for page in PAGES {
            for (line, _) in page.examples {
                let words = line.split(' ').take_while(|word| !["|", ">", ">>"].contains(word));
                let parsed = command().try_get_matches_from(["perjury"].into_iter().chain(words));
                assert!(parsed.is_ok(), "{line}: {}", parsed.unwrap_err());
            }
            let of_page =
                page.command.iter().fold(&all, |at, name| at.find_subcommand(name).unwrap());
            for name in page.common {
                assert!(of_page.get_arguments().any(|arg| arg.get_id() == name), "{name}");
            }
        }
    }
}
