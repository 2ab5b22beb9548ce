//! What is tested: the options of `perjury app`, and a table of `applications.toml` with the same names.

use crate::text;
use perjury_app_checker::{Action, Application, Point, Promise, Source};
use perjury_secrets::Private;
use perjury_worker::schedule;
use regex::bytes::Regex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

const INPUT: &str = "Input";
const TRIALS: &str = "Trials";

const RECORDS: u32 = 200;
const RECORDS_MAX: u32 = 10_000;
const PARTITIONS: u32 = 2;
const KEYS: u32 = 8;
const PLACEHOLDERS: [&str; 6] = ["bootstrap", "dir", "instance", "registry", "id", "key"];
const PROGRAM_LINES_MAX: usize = 30;

/// An application, and how it is tested.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, clap::Args)]
#[serde(deny_unknown_fields, default)]
pub struct AppPlan {
    /// Shell command that runs the application in the foreground. A job that ends with 0 is run again and again.
    ///
    /// The command receives the cluster's address as {bootstrap} and KAFKA_BOOTSTRAP_SERVERS, an empty directory that lasts for one trial as
    /// {dir} and PERJURY_DIR, and its instance number, from 0, as {instance} and PERJURY_INSTANCE.
    #[arg(long, value_name = "CMD")]
    #[serde(serialize_with = "Private::in_plan")]
    pub run: Private,
    /// Topics that the application reads. Perjury creates and feeds them.
    #[arg(long, value_name = "TOPIC", required_unless_present = "feed", value_delimiter = ',')]
    pub input: Vec<String>,
    /// Where the application's effects are: topic:NAME, file:PATH or command:CMD. Repeatable.
    ///
    /// An effect is a committed record, a line of the file, or a line that the command prints. It must contain the id of its input.
    #[arg(long, value_name = "SOURCE", required_unless_present = "state")]
    pub effects: Vec<Source>,
    /// Where the application's sums or tables are, in the same forms. They must end as they do without faults. Repeatable.
    ///
    /// The state is the lines in any order, or each key's last value in the topic. It needs no ids.
    #[arg(long, value_name = "SOURCE")]
    pub state: Vec<Source>,
    /// How many effects each record must have [default: as many as without faults].
    #[arg(long, value_name = "N")]
    pub each: Option<u32>,
    /// A database or an HTTP service that the application calls, which Perjury breaks too. Repeatable.
    ///
    /// The command must reach it through {NAME}, which becomes 127.0.0.1:PORT, or through {NAME.port}.
    #[arg(long, value_name = "NAME=HOST:PORT")]
    pub downstream: Vec<String>,
    /// Port of the broker on localhost, for an application with a fixed address. Trials then run one after the other.
    #[arg(long)]
    pub port: Option<u16>,
    /// at-least-once, at-most-once or exactly-once, and order (per key) [default: at-least-once].
    #[arg(long, value_delimiter = ',', value_parser = promise)]
    pub promise: Vec<Promise>,
    /// Shell command that clears the application's own state before each trial.
    #[arg(long, value_name = "CMD")]
    #[serde(serialize_with = "Private::optional_in_plan")]
    pub reset: Option<Private>,
    /// Regular expression whose first group finds the id in an effect [default: any number that is an id].
    #[arg(long, value_name = "REGEX")]
    pub pattern: Option<String>,
    /// How many instances run at once. From two on, rebalances and zombies are tried [default: 1].
    #[arg(long, value_name = "N")]
    pub instances: Option<u32>,
    /// Assume that a supervisor restarts the application when it hangs. A hang is then no violation if a restart helps.
    #[arg(long)]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub liveness_probe: bool,
    /// Source file of at most 30 lines that tickets show, so that others can repeat the trial.
    #[arg(long, value_name = "FILE")]
    pub attach: Option<PathBuf>,

    /// Value of each record, with {id} for its number [default: {id}].
    #[arg(long, value_name = "TEMPLATE", help_heading = INPUT)]
    pub value: Option<String>,
    /// File of such values, one a line, which are used in turn.
    #[arg(long, value_name = "FILE", conflicts_with = "value", help_heading = INPUT)]
    pub samples: Option<PathBuf>,
    /// Value of the records of one topic, where it differs. Repeatable.
    #[arg(long, value_name = "TOPIC=TEMPLATE", help_heading = INPUT)]
    pub value_of: Vec<String>,
    /// Header of each record, with {id} and {key} as in --key. Repeatable.
    ///
    /// If a header or the key has {id}, the value needs none.
    #[arg(long, value_name = "NAME=TEMPLATE", help_heading = INPUT)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub header: Vec<String>,
    /// Write every seventh record without a value, except among the last ones.
    #[arg(long, help_heading = INPUT)]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tombstones: bool,
    /// Avro, JSON or Protobuf schema of a topic's values: FILE.avsc, FILE.json, FILE.proto or FILE.proto#MESSAGE. Repeatable.
    ///
    /// Values are given as JSON. If the command has {registry}, that is the URL of a schema registry, and values get Confluent's prefix.
    /// The registry has each schema as TOPIC-value; a JSON Schema is only registered. Effects in Avro or JSON whose schemas the application
    /// registers need no --schema, and may name theirs in a header. Imports of a .proto are looked for beside it and in the folders above;
    /// google/protobuf and google/type are built in. For Avro, give a decimal as 12.5 or "12.50"; one that would be rounded is refused. A date
    /// or a time is a number in the schema's unit, or text as in RFC 3339. A union is its bare value, or names its type.
    #[arg(long, value_name = "TOPIC=FILE", help_heading = INPUT)]
    pub schema: Vec<String>,
    /// Write each id and key to every topic of the input, for an application that joins them.
    ///
    /// The topics get it in the order of --input, with one timestamp. For a third of the ids, the last topic's record comes after the fault.
    #[arg(long, help_heading = INPUT)]
    pub joined: bool,
    /// Also write records in transactions that are aborted. They must have no effect.
    #[arg(long, help_heading = INPUT)]
    pub aborted: bool,
    /// Shell command that hands the application the record {id}, in place of --input: for producers and outbox relays.
    ///
    /// Exit code 0 acknowledges the record. After any other, the command is repeated, and the record may then have several effects. {key} is
    /// the number of its key.
    #[arg(long, value_name = "CMD", help_heading = INPUT)]
    #[serde(serialize_with = "Private::optional_in_plan")]
    pub feed: Option<Private>,
    /// Key of each record, with {key} for the number of its key, or with {id} [default: key-{key}].
    #[arg(long, value_name = "TEMPLATE", help_heading = INPUT)]
    pub key: Option<String>,
    /// Number of different keys [default: 8, or one for each partition].
    #[arg(long, value_name = "N", help_heading = INPUT)]
    pub keys: Option<u32>,
    /// Number of records in a trial [default: 200].
    #[arg(long, value_name = "N", help_heading = INPUT)]
    pub records: Option<u32>,
    /// Partitions of each topic [default: 2].
    #[arg(long, value_name = "N", help_heading = INPUT)]
    pub partitions: Option<u32>,
    /// Further topics that must exist when the application starts.
    #[arg(long, value_name = "TOPIC", value_delimiter = ',', help_heading = INPUT)]
    pub topic: Vec<String>,

    /// Try only this crash point, such as kill-after-commit@80. Repeatable.
    #[arg(long, value_name = "POINT", help_heading = TRIALS)]
    pub at: Vec<Point>,
    /// Also kill the application at this many random times.
    #[arg(long, value_name = "N", help_heading = TRIALS)]
    pub random_kills: Option<u32>,
    /// Most trials at once [default: as many as keep the cores busy].
    ///
    /// Trials run one after the other if --reset, or a file or command of --effects or --state, does not use {dir}.
    #[arg(short, long, value_name = "N", help_heading = TRIALS)]
    pub jobs: Option<u32>,
    /// How long to wait before the application counts as stuck, and before a result counts as lost [default: 60s and 30s; 6s before it connects].
    #[arg(long, value_name = "DURATION", help_heading = TRIALS)]
    pub patience: Option<String>,
    /// Start no further trial after the first violation.
    #[arg(long, help_heading = TRIALS)]
    pub fail_fast: bool,
    /// Do not repeat the first violation with the real session and transaction timeouts.
    #[arg(long, help_heading = TRIALS)]
    pub no_confirm: bool,

    /// The directory in which commands run and relative paths begin. The current one if there is no such directory.
    #[arg(skip)]
    pub directory: Option<PathBuf>,
    /// Its name in this machine's `applications.toml`.
    #[arg(skip)]
    pub described_as: Option<String>,
}

/// The promise that an option names.
///
/// # Errors
/// A message that lists the promises.
pub fn promise(text: &str) -> Result<Promise, String> {
    let wrong = |_| "give at-least-once, at-most-once, exactly-once or order".to_owned();
    text.replace('_', "-").parse().map_err(wrong)
}

/// The values of an option that are written `NAME=VALUE`.
pub(crate) fn pairs(given: &[String]) -> BTreeMap<&str, &str> {
    given.iter().filter_map(|pair| pair.split_once('=')).collect()
}

impl AppPlan {
    /// What the header of its history says.
    #[must_use]
    pub fn application(&self) -> Application {
        let usual = self.promise.is_empty().then_some(Promise::AtLeastOnce);
        let promises = self.promise.iter().copied().chain(usual).collect();
        Application {
            promises,
            inputs: self.input.clone(),
            effects: self.effects.clone(),
            state: self.state.clone(),
            each: self.each,
            liveness_probe: self.liveness_probe,
            without_file_writes: perjury_platform::is_portable(),
            program: Vec::new(),
        }
    }

    /// The same with the source that is attached.
    ///
    /// # Errors
    /// Why that cannot be read, or would not fit a ticket.
    pub fn with_program(&self) -> Result<Application, String> {
        let Some(path) = &self.attach else { return Ok(self.application()) };
        let failed = |why: String| format!("{} cannot be attached: {why}", path.display());
        let lines = text::lines(&self.path(path)).map_err(failed)?;
        if lines.len() > PROGRAM_LINES_MAX || lines.iter().any(|(_, line)| line.len() > 200) {
            return Err(failed(format!(
                "a ticket has room for {PROGRAM_LINES_MAX} lines of 200 bytes"
            )));
        }
        let shown = |line: &str| perjury_cluster::inherited().mask(line).replace('\t', "    ");
        let program = lines.iter().map(|(_, line)| shown(line)).collect();
        Ok(Application { program, ..self.application() })
    }

    /// The partitions of each topic.
    #[must_use]
    pub fn partitions(&self) -> u32 {
        self.partitions.unwrap_or(PARTITIONS)
    }

    pub(crate) fn instances(&self) -> u32 {
        self.instances.unwrap_or(1)
    }

    pub(crate) fn records(&self) -> u32 {
        self.records.unwrap_or(RECORDS.max(self.keys().saturating_mul(2)))
    }

    fn input_partitions(&self) -> u32 {
        let topics = if self.joined { 1 } else { self.input.len().max(1) };
        self.partitions().saturating_mul(u32::try_from(topics).unwrap_or(u32::MAX))
    }

    pub(crate) fn keys(&self) -> u32 {
        let room = self.records.map_or(KEYS, |records| KEYS.min(records / 2));
        self.keys.unwrap_or(room.max(self.input_partitions()))
    }

    pub(crate) fn patience(&self) -> Option<Duration> {
        schedule::duration(self.patience.as_ref()?).ok()
    }

    /// The topics to create, each once.
    pub(crate) fn topics(&self) -> Vec<String> {
        let outputs: Vec<String> = self.application().outputs().map(str::to_owned).collect();
        let mut all = [&self.input[..], &outputs, &self.topic].concat();
        all.sort();
        all.dedup();
        all
    }

    /// The texts into which the user's shell may have put a secret.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let sources =
            self.effects.iter_mut().chain(&mut self.state).filter_map(|source| match source {
                Source::Command(text) | Source::File(text) => Some(text),
                Source::Topic(_) => None,
            });
        let optional = [&mut self.value, &mut self.key, &mut self.pattern];
        sources
            .chain([&mut self.run])
            .chain(&mut self.reset)
            .chain(&mut self.feed)
            .map(Private::expose_mut)
            .chain(&mut self.value_of)
            .chain(&mut self.header)
            .chain(&mut self.downstream)
            .chain(optional.into_iter().flatten())
    }

    /// Whether nothing says that trials share state.
    pub(crate) fn is_isolated(&self) -> bool {
        let places = self.effects.iter().chain(&self.state).filter_map(|source| match source {
            Source::Topic(_) => None,
            Source::File(text) | Source::Command(text) => Some(text),
        });
        self.port.is_none()
            && places
                .chain(&self.reset)
                .chain(&self.feed)
                .map(Private::expose)
                .all(|text| text.contains("{dir}") || text.contains("PERJURY_DIR"))
    }

    /// Validates the plan. No file is read.
    ///
    /// # Errors
    /// A message with the invalid setting and its allowed values.
    pub fn validate(&self) -> Result<(), String> {
        if self.run.expose().trim().is_empty()
            || self.input.is_empty() && self.feed.is_none()
            || self.effects.len() + self.state.len() == 0
        {
            return Err(
                "an application needs --run, --input or --feed, and --effects or --state".into()
            );
        }
        self.validate_combination()?;
        self.validate_pairs()?;
        self.validate_topics()?;
        let bounds = [
            ("--instances", self.instances(), 1..=8),
            ("--partitions", self.partitions(), 1..=64),
            ("--keys", self.keys(), self.input_partitions()..=RECORDS_MAX / 2),
            ("--records", self.records(), self.keys().saturating_mul(2)..=RECORDS_MAX),
            ("--random-kills", self.random_kills.unwrap_or(0), 0..=500),
            ("--each", self.each.unwrap_or(1), 1..=100),
            ("--port", self.port.unwrap_or(1).into(), 1..=65_535),
            ("--jobs", self.jobs.unwrap_or(1), 1..=256),
        ];
        if let Some((option, n, range)) = bounds.iter().find(|(_, n, range)| !range.contains(n)) {
            return Err(format!(
                "{option} must be from {} to {} here, not {n}",
                range.start(),
                range.end()
            ));
        }
        let has =
            |template: &Option<String>, word| template.as_ref().map(|text| text.contains(word));
        if has(&self.value, "{id}") == Some(false) && self.needs_id_in_value() {
            return Err("--value needs {id}, by which effects are matched to their input".into());
        }
        if self.key.as_ref().is_some_and(|key| !key.contains("{key}") && !key.contains("{id}"))
            && self.keys() > 1
        {
            return Err("--key needs {key} or {id}: one key cannot be in several partitions".into());
        }
        let needs_two = |point: &&Point| point.action.is_some_and(Action::needs_two);
        if let Some(point) = self.at.iter().find(needs_two).filter(|_| self.instances() < 2) {
            return Err(format!("the crash point {point} needs --instances 2 or more"));
        }
        if let Some(patience) = &self.patience {
            schedule::duration(patience).map_err(|why| format!("--patience: {why}"))?;
        }
        self.id_pattern().map(drop)
    }

    pub(crate) fn id_pattern(&self) -> Result<Option<Regex>, String> {
        let pattern = self.pattern.as_deref().map(Regex::new).transpose();
        pattern.map_err(|error| format!("--pattern is no regular expression: {error}"))
    }

    pub(crate) fn working_directory(&self) -> Option<&Path> {
        self.directory.as_deref().filter(|directory| directory.is_dir())
    }

    /// A path of the plan, from this process's directory.
    pub(crate) fn path(&self, path: &Path) -> PathBuf {
        self.working_directory().map_or_else(|| path.to_owned(), |directory| directory.join(path))
    }

    fn validate_combination(&self) -> Result<(), String> {
        let has_records = !self.input.is_empty()
            || self.value.is_some()
            || self.samples.is_some()
            || !self.header.is_empty()
            || self.tombstones
            || self.aborted;
        let needs_effects =
            self.each.is_some() || self.aborted || self.promise.contains(&Promise::Order);
        let rules = [
            (
                self.feed.is_some() && has_records,
                "--feed takes the place of --input, --value, --samples, --header, --tombstones and --aborted",
            ),
            (
                self.feed.as_ref().is_some_and(|feed| !feed.expose().contains("{id}")),
                "--feed needs {id}, by which effects are matched to their input",
            ),
            (
                self.header
                    .iter()
                    .any(|pair| pair.split_once('=').is_none_or(|(name, _)| name.is_empty())),
                "give --header NAME=TEMPLATE",
            ),
            (
                self.tombstones && self.each.is_some() && self.needs_id_in_value(),
                "with --tombstones, --each needs {id} in --key or --header: a tombstone has no value",
            ),
            (self.joined && self.input.len() < 2, "--joined needs two or more topics in --input"),
            (
                needs_effects && self.effects.is_empty(),
                "--each, --aborted and --promise order need --effects: a state names no records",
            ),
            (
                self.port.is_some() && self.instances() > 1,
                "--port serves one instance: give {bootstrap} to several",
            ),
        ];
        rules
            .into_iter()
            .find(|(is_broken, _)| *is_broken)
            .map_or(Ok(()), |(_, why)| Err(why.into()))
    }

    fn validate_pairs(&self) -> Result<(), String> {
        let options = [
            ("--schema TOPIC=FILE", &self.schema),
            ("--value-of TOPIC=TEMPLATE", &self.value_of),
            ("--downstream NAME=HOST:PORT", &self.downstream),
        ];
        if let Some((form, _)) = options.iter().find(|(_, given)| pairs(given).len() < given.len())
        {
            return Err(format!("give {form}, once for each name"));
        }
        for (option, given, known) in [
            ("--schema", &self.schema, &self.topics()),
            ("--value-of", &self.value_of, &self.input),
        ] {
            if let Some(topic) =
                pairs(given).into_keys().find(|topic| !known.iter().any(|one| one == topic))
            {
                return Err(format!(
                    "{option} names the topic {topic}, which is none of {}",
                    known.join(", ")
                ));
            }
        }
        for (name, address) in pairs(&self.downstream) {
            let is_word = !name.is_empty()
                && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c));
            if !is_word || PLACEHOLDERS.contains(&name) {
                return Err(format!(
                    "the name in --downstream must be one word, and none of {}",
                    PLACEHOLDERS.join(", ")
                ));
            }
            if address.contains(['/', '@'])
                || address.rsplit_once(':').is_none_or(|(_, port)| port.parse::<u16>().is_err())
            {
                return Err(format!(
                    "--downstream {name} needs HOST:PORT, such as {name}=localhost:5432"
                ));
            }
            if !self.run.expose().contains(&format!("{{{name}}}"))
                && !self.run.expose().contains(&format!("{{{name}.port}}"))
            {
                return Err(format!(
                    "--run must have {{{name}}} in place of the service's address, or its calls bypass Perjury"
                ));
            }
        }
        Ok(())
    }

    pub(crate) fn needs_id_in_value(&self) -> bool {
        !self.effects.is_empty()
            && !self.key.iter().chain(&self.header).any(|text| text.contains("{id}"))
    }

    pub(crate) fn has_registry(&self) -> bool {
        self.run.expose().contains("{registry}")
    }

    fn validate_topics(&self) -> Result<(), String> {
        let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        let is_name = |name: &str| (1..250).contains(&name.len()) && name.chars().all(is_legal);
        if let Some(name) = self.topics().iter().find(|name| !is_name(name)) {
            return Err(format!(
                "{name:?} is no topic: a name has letters, digits, '.', '_' and '-'"
            ));
        }
        let app = self.application();
        let named: Vec<&str> = self.input.iter().map(String::as_str).chain(app.outputs()).collect();
        match (0..named.len()).find(|at| named[..*at].contains(&named[*at])) {
            Some(at) => Err(format!("{} is named twice among --input and --effects", named[at])),
            None => Ok(()),
        }
    }

    /// The options that make this plan, as words of a command line.
    #[must_use]
    pub fn words(&self) -> Vec<String> {
        let plan = AppPlan { attach: None, directory: None, described_as: None, ..self.clone() };
        let serde_json::Value::Object(fields) = serde_json::json!(plan) else { return Vec::new() };
        let mut words = Vec::new();
        for (name, value) in fields {
            let option = format!("--{}", name.replace('_', "-"));
            for one in value.as_array().cloned().unwrap_or_else(|| vec![value]) {
                match one {
                    serde_json::Value::Bool(true) => words.push(option.clone()),
                    serde_json::Value::Number(n) => words.extend([option.clone(), n.to_string()]),
                    serde_json::Value::String(text) if text.starts_with('-') => {
                        words.push(format!("{option}={text}"))
                    }
                    serde_json::Value::String(text) => words.extend([option.clone(), text]),
                    _ => {}
                }
            }
        }
        words
    }
}
