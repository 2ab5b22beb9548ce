//! The command line that repeats a run.

use crate::clusters::{Author, Clusters};
use crate::plan::RunPlan;
use crate::round::InRound;
use crate::settings::{Network, Settings};
use crate::values::text;
use clap::{Args as _, Command};
use perjury_report::words::quoted;
use perjury_worker::plan::Inherited;
use serde_json::{Value, json};

/// The options that are always shown.
const ALWAYS_SAID: [&str; 3] = ["cluster", "workload", "nemesis"];

/// The arguments of `perjury run` that resolve to this plan on a machine like this one, quoted for a shell. `None` if options
/// cannot express all of it, or would contain a secret: then only the plan file can repeat the run.
#[must_use]
pub fn command_line(plan: &RunPlan, clusters: &Clusters) -> Option<String> {
    let as_json = json!(plan);
    if perjury_secrets::clean(as_json.clone()) != as_json {
        return None;
    }
    let plan = &alone(plan);
    let wanted = portable(plan);
    let makes_it = |settings: &Settings| {
        let again =
            settings.settled(Some(&plan.name), plan.worker.seed, clusters.for_author(Author::User));
        again.is_ok_and(|(again, _)| portable(&again) == wanted)
    };
    let mut settings = with_faults(plan.settings(), plan);
    if !makes_it(&settings) {
        return None;
    }
    // Options that follow from the others can be omitted.
    for name in settings.names().iter().filter(|name| !ALWAYS_SAID.contains(&name.as_str())) {
        let fewer = settings.without(name);
        if makes_it(&fewer) {
            settings = fewer;
        }
    }
    // Without the proxy, the new run would have no capture of its requests.
    let (had, needed) =
        (plan.cluster.placement, crate::defaults::placement(&plan.cluster, &plan.worker));
    if needed.proxy && !had.proxy {
        settings.network =
            Some(if needed.namespaces { Network::Namespaces } else { Network::Direct });
    } else if had.has_proxy_between_nodes() && !needed.proxy {
        // Namespaces need root, so the command asks for them only if its faults do.
        settings.network = Some(if needed.namespaces { Network::Both } else { Network::Proxy });
    }
    let mut words = vec!["perjury".to_owned(), "run".to_owned()];
    words.extend(settings.words());
    words.extend([
        "--name".into(),
        plan.name.clone(),
        "--seed".into(),
        plan.worker.seed.to_string(),
    ]);
    words.extend(plan.check_options.iter().cloned());
    Some(words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" "))
}

/// The plan of a run of an audit as that run would be on a new cluster, without the other runs of its round.
fn alone(plan: &RunPlan) -> RunPlan {
    let mut alone = plan.clone();
    if alone.round.is_some() {
        // In a round, a run requires only the faults that are sure to come. A schedule in options requires all that it has.
        alone.worker.follow(plan.worker.schedule.clone());
        let topic = &mut alone.worker.topic.topic;
        topic.truncate(topic.rfind(InRound::TOPIC_SUFFIX).unwrap_or(topic.len()));
    }
    alone
}

/// The plan without what each run has for itself, and without where nodes live, which depends on the machine.
fn portable(plan: &RunPlan) -> RunPlan {
    let mut plan = plan.clone();
    plan.cluster.placement = perjury_cluster::Placement::default();
    plan.name_topic("");
    if plan.worker.schedule.is_empty() {
        plan.worker.targets.clear();
    }
    // These are no settings.
    plan.worker.schedule.iter_mut().for_each(|one| one.fault = 0);
    plan.check_options.clear();
    plan.survey = false;
    plan.round = None;
    plan.sources.clear();
    plan.without_effect.clear();
    plan.provenance = perjury_store::Provenance::default();
    plan.worker.client.skipped.clear();
    if plan.worker.topic.like.is_some() {
        plan.worker.topic.configs.clear();
    }
    // Until the cluster has decided, it follows from the replication factor.
    if !plan.worker.topic.sets(Inherited::MinInsyncReplicas) {
        plan.worker.topic.min_insync_replicas = 0;
    }
    plan
}

fn with_faults(mut settings: Settings, RunPlan { cluster, worker, .. }: &RunPlan) -> Settings {
    let mut seeded = worker.clone();
    seeded.schedule_faults();
    if seeded.schedule == worker.schedule && cluster.upgrade_to.is_none() {
        let nemesis: Vec<String> = worker.nemesis.iter().map(|f| f.as_str().to_owned()).collect();
        settings.nemesis = Some(if nemesis.is_empty() { vec!["none".into()] } else { nemesis });
        settings.target = Some(worker.targets.clone());
    } else {
        settings.schedule = Some(worker.schedule.iter().map(ToString::to_string).collect());
    }
    settings
}

impl Settings {
    /// These settings as options of `perjury run`.
    fn words(&self) -> Vec<String> {
        let (given, command) = (self.given(), Settings::augment_args(Command::new("run")));
        let mut words = Vec::new();
        for option in command.get_arguments() {
            let Some(value) = given.get(option.get_id().as_str()) else { continue };
            let name = match (option.get_long(), option.get_short()) {
                (Some(long), _) => format!("--{long}"),
                (None, short) => format!("-{}", short.unwrap_or_default()),
            };
            let values: Vec<String> = match value {
                Value::Object(table) => {
                    table.iter().map(|(k, v)| format!("{k}={}", text(v))).collect()
                }
                Value::Array(list) if option.get_value_delimiter().is_some() => {
                    vec![list.iter().map(text).collect::<Vec<_>>().join(",")]
                }
                Value::Array(list) => list.iter().map(text).collect(),
                other => vec![text(other)],
            };
            for value in values {
                words.push(name.clone());
                // A flag that is on needs no value.
                if !(value == "true" && option.get_num_args().is_some_and(|n| n.min_values() == 0))
                {
                    words.push(value);
                }
            }
        }
        words
    }
}
