//! The first stage of a check: a history, what it is held to, and what can be said of it before any rule runs.

use crate::catalogue::{self, Entry};
use crate::figures::counts;
use crate::figures::survey::Survey;
use crate::general;
use crate::options::{Budgets, Model, Options};
use crate::report::{Counts, ReasonDetail, RuleReport};
use crate::verdict::coverage::{self, CoverageCheck};
use crate::verdict::values;
use perjury_history::History;
use perjury_model::cold::Order;
use perjury_model::logs::terms::Terms;
use perjury_model::par::{self, attempt};
use perjury_model::rows::{self, FaultTimeline, Recording};
use perjury_model::settings::promises::Promises;
use perjury_rules::context::Context;
use perjury_rules::judgement::contract::Judge;
use perjury_rules::names;
use perjury_rules::table::RULES;

/// A history, and what it is held to.
pub(crate) struct Subject<'h> {
    /// The rows themselves, for the checkers of other systems.
    pub(crate) raw: &'h History,
    pub(crate) history: Recording<'h>,
    pub(crate) around: FaultTimeline,
    pub(crate) promises: Promises,
    pub(crate) options: Options,
    of_rules: perjury_rules::options::Options,
    of_model: perjury_model::options::Options,
}

/// How a history fits its model.
pub(crate) struct Fit {
    pub(crate) model: Model,
    /// Whether anything can be checked.
    pub(crate) is_judged: bool,
    /// What the model cannot check.
    pub(crate) unknown: Option<ReasonDetail>,
}

impl Fit {
    pub(crate) fn is_kafka(&self) -> bool {
        self.is_judged && self.model == Model::Kafka
    }
}

impl<'h> Subject<'h> {
    pub(crate) fn read(raw: &'h History, asked: &Options) -> Self {
        let of_model = asked.of_model();
        let (history, around) = rows::read(raw, &of_model);
        // Removing operations creates anomalies, so a shrunk history is checked only for those of the whole.
        let is_shown = |name: &str| match around.watched.lost_topic {
            // The offsets of a topic and its successor cannot be compared.
            Some(_) => name == names::LOST_TOPIC,
            None => history.may_show(name),
        };
        let options = Options { rules: asked.rules.among(is_shown), ..asked.clone() };
        let promises = Promises::new(&history, &around, &of_model).strongest();
        Subject { raw, history, around, promises, of_rules: options.of_rules(), options, of_model }
    }

    pub(crate) fn facts(&self) -> Context<'_> {
        let Subject { history, around, promises, of_rules, of_model, .. } = self;
        Context::new(perjury_model::Model::new(history, around, promises, of_model), of_rules)
    }

    pub(crate) fn contract(&self) -> Judge<'_> {
        Judge { promises: &self.promises, options: &self.of_rules }
    }

    /// `doubt` says why nothing can be judged, if the caller knows that.
    pub(crate) fn fit(&self, doubt: Option<&ReasonDetail>) -> Fit {
        let Subject { raw, history, around, options, .. } = self;
        let model = general::model_of(raw, options);
        let unfollowed = general::unfollowed(history, around).filter(|_| model == Model::Kafka);
        // Sends and polls are checked regardless; nothing else can be checked if an unknown operation may have had an effect.
        let is_apart = model == Model::Kafka && history.mops_len() > 0 && unfollowed.is_none();
        let unknown = unfollowed.or_else(|| general::unknown_functions(raw, history, model));
        let is_judged = unknown.is_none() || (is_apart && !general::reconfigures(history, around));
        Fit { model, is_judged: is_judged && doubt.is_none(), unknown: doubt.cloned().or(unknown) }
    }

    /// What the contract says of each anomaly that is looked for. A fault that suspended a promise shows there, unless that would
    /// contradict a violation beyond its reach.
    pub(crate) fn rules(&self, is_violated: bool) -> Vec<RuleReport> {
        let promises = self.promises.under(if is_violated {
            Terms::default()
        } else {
            self.promises.worst_faults()
        });
        let is_left_out = |entry: &Entry| {
            RULES
                .iter()
                .any(|rule| rule.entry.name == entry.name && !(rule.applies_to)(&self.history))
        };
        let possible =
            catalogue::all().filter(|entry| entry.clause.is_of_clusters() && !is_left_out(entry));
        let mut rules = Vec::from_iter(
            possible.filter(|entry| self.options.rules.looks_for(entry.name)).map(|entry| {
                let ruling = Judge { promises: &promises, ..self.contract() }.rule(entry);
                RuleReport {
                    anomaly: entry.name.into(),
                    judgement: ruling.judgement,
                    rule: ruling.rule,
                }
            }),
        );
        rules.order_by(|a, b| a.anomaly.cmp(&b.anomaly));
        rules
    }
}

/// What a history shows without its model, and whether that is enough for a verdict.
pub(crate) struct Overview {
    pub(crate) counts: Counts,
    pub(crate) coverage: CoverageCheck,
}

impl Subject<'_> {
    /// The model, if this is a history of Kafka that rules can run on, and the overview. The two are built side by side.
    pub(crate) fn reconstruct(
        &self,
        fit: &Fit,
        asked: &Options,
    ) -> (Option<Context<'_>>, Overview) {
        let (facts, mut overview) = par::join(
            asked.threads,
            || fit.is_kafka().then(|| attempt(|| self.facts())),
            || self.overview(fit, asked),
        );
        let Overview { counts, coverage } = &mut overview;
        let ctx = facts.and_then(|facts| {
            let ctx = coverage.noted("index", facts)?;
            coverage.guarded("counts", || counts::values(&ctx, counts));
            values::are_comparable(&ctx, coverage).then_some(ctx)
        });
        (ctx, overview)
    }

    fn overview(&self, fit: &Fit, asked: &Options) -> Overview {
        let Subject { raw, history, around, promises, options, .. } = self;
        let surveyed = attempt(|| Survey::of(history, around));
        let (panic, survey) =
            (surveyed.as_ref().map(drop).map_err(Clone::clone), surveyed.unwrap_or_default());
        let mut coverage = coverage::gate(history, &survey, around, options, fit.is_kafka());
        coverage.noted("counts", panic);
        if let Some(reason) = &fit.unknown {
            coverage.reason(&reason.code, &reason.message);
        }
        let is_untimed =
            || !history.is_timed() && (0..history.len()).all(|row| history.time(row).is_none());
        let is_told = coverage.reasons.iter().any(|reason| reason.code == "missing-times");
        if fit.is_kafka() && asked.budgets != Budgets::default() && !is_told && is_untimed() {
            coverage
                .reason("missing-times", "The events have no times, so no budget can be checked.");
        }
        if fit.model == Model::Kafka && promises.shares {
            let message = "The consumers belong to share groups, whose members take turns on a partition, so delivery of every record is \
                           not checked. Read the topic with a consumer group as well.";
            coverage.reason("share-group", message);
        }
        coverage.notes.extend(asked.rules.note());
        coverage.notes.splice(..0, around.watched.notes.iter().cloned());
        if coverage.time_reversed {
            coverage
                .notes
                .push("Time goes backwards in this history, so no durations were measured.".into());
        }
        if fit.model != Model::Kafka && fit.is_judged {
            coverage.notes.extend(general::numbers_as_text(raw));
            coverage.notes.extend(general::failed_unanswered(raw));
        }
        Overview { counts: survey.counts, coverage }
    }
}
