//! Records how a history was checked, so that the check can be repeated.

use crate::check::check;
use crate::options::Options;
use crate::report::Report;
use perjury_history::{Header, History};
use perjury_report::words::quoted;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The arguments needed to reproduce a report.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CheckArguments {
    /// The contract: `kafka` or `jepsen`; `consistency` for histories that are not Kafka's.
    pub contract: String,
    /// The requested consistency models.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub models: Vec<String>,
    /// All other choices, as options of `perjury check`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub options: Vec<String>,
}

impl CheckArguments {
    /// Reads the arguments from the `contract` of a report of any version.
    pub fn of(contract: &Value) -> CheckArguments {
        let texts = |name: &str| Vec::deserialize(&contract[name]).unwrap_or_default();
        CheckArguments {
            contract: contract["name"].as_str().unwrap_or("kafka").to_owned(),
            models: texts("models"),
            options: texts("options"),
        }
    }

    /// Reads the arguments from the header of a history.
    pub fn of_header(header: &Header) -> CheckArguments {
        let options = Options::default().with_arguments(&header.check_options);
        let contract = options.contract.as_str().to_owned();
        CheckArguments { contract, models: Vec::new(), options: options.words() }
    }

    /// The checker options for these arguments.
    pub fn options(&self) -> Options {
        let mut options = Options::default();
        if let Ok(contract) = self.contract.parse() {
            options.contract = contract;
        }
        if let Some(models) = self.asked_models() {
            options.consistency_models = models.to_vec();
        }
        options.with_arguments(&self.options)
    }

    /// The arguments as the end of a command line.
    pub fn arguments(&self) -> String {
        let mut words = self.options.clone();
        words.extend((self.contract == "jepsen").then(|| "--contract=jepsen".to_owned()));
        words.extend(self.asked_models().map(|m| format!("--consistency-model={}", m.join(","))));
        words.iter().map(|word| format!(" {}", quoted(word))).collect()
    }

    /// The consistency models, where they were asked for and the options do not name them.
    fn asked_models(&self) -> Option<&[String]> {
        let is_named = self.options.iter().any(|word| word.starts_with("--consistency-model="));
        let is_own = self.models.is_empty() || self.models == ["linearizable"];
        (self.contract == "consistency" && !is_named && !is_own).then_some(&self.models)
    }

    /// Checks the history with these arguments.
    pub fn check(&self, history: &History) -> Report {
        check(history, &Options { threads: 2, ..self.options() })
    }
}
