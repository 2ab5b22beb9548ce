//! The options of a check.

use crate::catalogue::Rules;
use perjury_history::{Claim, Configuration, SubVia, UnknownClaim};
use perjury_objects::elle::{Workload, consistency_models};
use perjury_objects::linearizable::ModelName;
use std::collections::BTreeMap;

pub use perjury_model::options::{Budgets, Contract};

/// What a history is checked against.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Model {
    /// Partitioned logs: the whole catalogue of Kafka anomalies.
    Kafka,
    /// Transactions over lists or registers, by consistency models.
    Transactions(Workload),
    /// A sequential object, key by key.
    Linearizable(ModelName),
}

impl Model {
    /// The name used in reports and on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Model::Kafka => "kafka",
            Model::Transactions(workload) => workload.as_str(),
            Model::Linearizable(name) => name.as_str(),
        }
    }
}

impl Model {
    /// The names of all models.
    pub fn names() -> Vec<&'static str> {
        let objects = ModelName::ALL.into_iter().map(ModelName::as_str);
        let workloads = Workload::ALL.into_iter().map(Workload::as_str);
        std::iter::once("kafka").chain(workloads).chain(objects).collect()
    }
}

impl std::str::FromStr for Model {
    type Err = String;
    fn from_str(s: &str) -> Result<Self, Self::Err> {
        let workload = || s.parse().map(Model::Transactions);
        let object = || s.parse().map(Model::Linearizable);
        match s {
            "kafka" => Ok(Model::Kafka),
            _ => workload().or_else(|_: String| object()).map_err(|_: String| {
                format!("no model is called {s:?}; there are {}", Model::names().join(", "))
            }),
        }
    }
}

/// The budgets that a caller may declare, by their names.
fn named(budgets: &mut Budgets) -> [(&'static str, &mut Option<u64>); 5] {
    [
        ("gap_ms", &mut budgets.gap_ms),
        ("election_ms", &mut budgets.election_ms),
        ("recovery_ms", &mut budgets.recovery_ms),
        ("stuck_ms", &mut budgets.stuck_ms),
        ("delivery_ms", &mut budgets.delivery_ms),
    ]
}

/// The options of a check. The defaults are right for a native history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// The model to check against; detected from the operations if absent.
    pub model: Option<Model>,
    /// The consistency models that transactional histories must satisfy, by any of their names.
    pub consistency_models: Vec<String>,
    /// How many configurations a search for a linearization may visit.
    pub search_steps: u64,
    /// How many bytes a search for a linearization may use.
    pub search_bytes: u64,
    /// Which promises to judge by.
    pub contract: Contract,
    /// The number of threads. The report does not depend on it.
    pub threads: usize,
    /// How many examples to list for each anomaly.
    pub examples_max: usize,
    /// How consumers got their partitions, if the history does not say. Under the Jepsen contract `subscribe` allows
    /// `poll-skip` and `nonmonotonic-poll`.
    pub sub_via: Vec<SubVia>,
    /// Whether write-write edges are drawn in the dependency graph; under the Jepsen contract this allows G1c.
    pub ww_deps: bool,
    /// The availability budgets. The plan in the history's header may declare them as well.
    pub budgets: Budgets,
    /// Client, topic and broker settings that were in force, by their Kafka names, for histories that do not record them.
    /// They override the history's own settings.
    pub config: BTreeMap<String, String>,
    /// The claims that are assumed to hold, or not to hold, whatever the history says.
    pub assumed: BTreeMap<Claim, bool>,
    /// Which anomalies to check.
    pub rules: Rules,
}

impl Options {
    /// Adds a setting that was in force, as `NAME=VALUE` with its Kafka name.
    ///
    /// # Errors
    /// A message, if no promise depends on this setting or the value is invalid.
    pub fn with_setting(mut self, pair: &str) -> Result<Self, String> {
        let (name, value) = pair
            .split_once('=')
            .ok_or_else(|| format!("{pair:?} is not NAME=VALUE, such as retention.ms=4000"))?;
        let mut tried = Configuration::default();
        tried.set(name.trim(), value.trim(), "option").map_err(|error| error.to_string())?;
        self.config.insert(name.trim().to_owned(), value.trim().to_owned());
        Ok(self)
    }

    /// Adds a budget, as `NAME=MS`.
    ///
    /// # Errors
    /// A message, if there is no such budget or its time is not a number.
    pub fn with_budget(mut self, pair: &str) -> Result<Self, String> {
        let (name, ms) = pair.split_once('=').unwrap_or((pair, ""));
        let names = named(&mut self.budgets).map(|(name, _)| name).join(", ");
        let found = named(&mut self.budgets).into_iter().find(|(known, _)| *known == name);
        let (_, budget) =
            found.ok_or_else(|| format!("there is no budget {name:?}; they are: {names}"))?;
        *budget = Some(ms.parse().map_err(|_| format!("{ms:?} is not a number of milliseconds"))?);
        Ok(self)
    }

    /// Assumes a claim by its name, or withdraws it as `no-NAME`.
    ///
    /// # Errors
    /// If there is no such claim.
    pub fn with_assumption(self, name: &str) -> Result<Self, UnknownClaim> {
        let withdrawn = name.strip_prefix("no-");
        Ok(self.assuming(withdrawn.unwrap_or(name).parse()?, withdrawn.is_none()))
    }

    /// Assumes that a claim holds, or that it does not, whatever the history says.
    #[must_use]
    pub fn assuming(mut self, claim: Claim, holds: bool) -> Self {
        self.assumed.insert(claim, holds);
        self
    }

    /// The options that bear on the rules.
    pub(crate) fn of_rules(&self) -> perjury_rules::options::Options {
        let &Options { contract, ww_deps, examples_max, threads, .. } = self;
        perjury_rules::options::Options {
            contract,
            rules: self.rules.clone(),
            ww_deps,
            examples_max,
            threads,
        }
    }

    /// The part that the model depends on.
    pub(crate) fn of_model(&self) -> perjury_model::options::Options {
        let Options {
            contract,
            threads,
            search_bytes,
            sub_via,
            ww_deps,
            budgets,
            config,
            assumed,
            ..
        } = self.clone();
        perjury_model::options::Options {
            contract,
            threads,
            search_bytes,
            sub_via,
            ww_deps,
            budgets,
            config,
            assumed,
        }
    }

    /// What a verdict depends on besides the contract, as options of `perjury check`.
    pub(crate) fn words(&self) -> Vec<String> {
        let via = |via: &SubVia| match via {
            SubVia::Assign => "assign",
            SubVia::Subscribe => "subscribe",
        };
        let mut words = Vec::from_iter(self.model.map(|m| format!("--model={}", m.as_str())));
        if self.consistency_models != Options::default().consistency_models {
            words.push(format!("--consistency-model={}", self.consistency_models.join(",")));
        }
        let via = self.sub_via.iter().map(via).collect::<Vec<_>>().join(",");
        words.extend((!via.is_empty()).then(|| format!("--sub-via={via}")));
        words.extend(self.config.iter().map(|(name, value)| format!("--config={name}={value}")));
        let assumed = |(claim, holds): (&Claim, &bool)| {
            format!("--assume={}{claim}", if *holds { "" } else { "no-" })
        };
        words.extend(self.assumed.iter().map(assumed));
        let mut budgets = self.budgets;
        let declared =
            |(name, ms): (&str, &mut Option<u64>)| Some(format!("--budget={name}={}", (*ms)?));
        words.extend(named(&mut budgets).into_iter().filter_map(declared));
        words.extend(self.ww_deps.then(|| "--ww-deps".to_owned()));
        let left_out = self.rules.left_out().join(",");
        words.extend((!left_out.is_empty()).then(|| format!("--ignore={left_out}")));
        words
    }

    /// Applies these options of `perjury check`; later ones override earlier ones. Unknown options, such as those of another
    /// version, are ignored.
    #[must_use]
    pub fn with_arguments<'a>(self, words: impl IntoIterator<Item = &'a String>) -> Self {
        let with =
            |so_far: Self, word: &String| so_far.clone().with_argument(word).unwrap_or(so_far);
        words.into_iter().fold(self, with)
    }

    /// Applies one option of `perjury check` that affects verdicts, such as `--ignore=unseen`.
    ///
    /// # Errors
    /// A message, if it is not such an option.
    pub fn with_argument(mut self, word: &str) -> Result<Self, String> {
        match word.split_once('=').unwrap_or((word, "")) {
            ("--config", pair) => return self.with_setting(pair),
            ("--budget", pair) => return self.with_budget(pair),
            ("--assume", names) => {
                let all = names.split(',').try_fold(self, Options::with_assumption);
                return all.map_err(|error| error.to_string());
            }
            ("--model", name) => self.model = Some(name.parse()?),
            ("--consistency-model", names) => {
                let names: Vec<String> = names.split(',').map(str::to_owned).collect();
                self.consistency_models = consistency_models(&names)?;
            }
            ("--contract", name) => self.contract = name.parse()?,
            ("--sub-via", ways) => {
                self.sub_via = ways.split(',').map(str::parse).collect::<Result<_, _>>()?
            }
            ("--ww-deps", "") => self.ww_deps = true,
            ("--ignore", names) => {
                let names = names.split(',').filter(|name| !name.is_empty());
                self.rules = Rules::without(names).map_err(|e| e.to_string())?;
            }
            ("--only", names) => {
                self.rules = Rules::only(names.split(',')).map_err(|e| e.to_string())?
            }
            _ => return Err(format!("no verdict depends on {word:?}")),
        }
        Ok(self)
    }
}

impl Default for Options {
    fn default() -> Self {
        Options {
            model: None,
            consistency_models: vec!["strict-serializable".into()],
            search_steps: 200_000_000,
            search_bytes: 2 << 30,
            contract: Contract::Kafka,
            threads: 1,
            examples_max: 32,
            sub_via: Vec::new(),
            ww_deps: false,
            budgets: Budgets::default(),
            config: BTreeMap::new(),
            assumed: BTreeMap::new(),
            rules: Rules::default(),
        }
    }
}
