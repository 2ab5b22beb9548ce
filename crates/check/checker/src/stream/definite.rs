//! Runs the final check on a window, and keeps the violations that neither a later nor a forgotten event can undo.

use super::carried::is_routine;
use super::live::LiveViolation;
use super::tally::Tally;
use super::window::Window;
use crate::check::with_judged_cases;
use crate::examples;
use crate::options::{Contract, Model, Options};
use crate::report::Judgement;
use crate::subject::Subject;
use perjury_history::{
    Acks, Claim, ClaimSource, Claims, Configuration, Header, HistoryBuilder, Process, Scalar,
    SubVia,
};
use perjury_model::cold::Order;
use perjury_model::rows::Op;
use perjury_rules::case::Description;
use perjury_rules::names;
use perjury_rules::rule::Definite;
use perjury_rules::rule::Definite::{
    AllSends, Has, Keeps, KnownProducers, NoGroups, NothingRemoved, OneCopy, OwnValue, States,
};
use perjury_rules::table::RULES;
use std::collections::BTreeMap;

/// The anomalies that can be definite, and what that takes.
fn definite() -> impl Iterator<Item = (&'static str, &'static [Definite])> {
    RULES.iter().filter_map(|rule| Some((rule.entry.name, rule.definite?)))
}

/// The options with which windows of this history are checked.
pub(super) fn options(header: &Header, asked: &Options) -> Options {
    /// More than a window has: every case is counted.
    const CASES_MAX: usize = 1 << 24;
    let rules = asked.rules.among(|name| definite().any(|(definite, _)| definite == name));
    let model = Some(Model::Kafka);
    let mut options =
        Options { model, rules, examples_max: CASES_MAX, threads: 1, ..asked.clone() };
    // Jepsen counts steps in a version order that later events change. What offsets prove is among its cases in the end.
    if asked.contract == Contract::Jepsen {
        let rules =
            Subject::read(&HistoryBuilder::new(header.clone()).finish(), &options).rules(false);
        let prohibited = || rules.iter().filter(|rule| rule.judgement == Judgement::Violation);
        options.rules = options.rules.among(|name| prohibited().any(|rule| rule.anomaly == name));
        options.contract = Contract::Kafka;
    }
    options
}

/// The definite violations in a window, in order.
pub(super) fn violations(window: &Window, options: &Options, tally: &Tally) -> Vec<LiveViolation> {
    let history = window.history();
    let mut options = options.clone();
    let lost: BTreeMap<Claim, bool> = window.lost().iter().map(|claim| (*claim, false)).collect();
    let claims = Claims::of(&history.header).assuming(&options.assumed).assuming(&lost);
    // A later part of a history lacks `started-empty` by itself, and only for what came before its first event.
    let lost = lost.into_iter().filter(|(claim, _)| *claim != Claim::StartedEmpty);
    options = lost.fold(options, |options, (claim, holds)| options.assuming(claim, holds));
    // Each record of a forgotten send would be a case.
    options.rules = options.rules.among(|name| name != names::PHANTOM_READ || window.is_whole());
    let all = with_judged_cases(history, &options, |ctx, all| {
        let grounds = Grounds { window, options: &options, claims, config: &ctx.promises.config };
        let mut definite = Vec::new();
        for judged in all.iter().filter(|judged| judged.is_violated()) {
            let needs =
                judged.rule.definite.filter(|needs| needs.iter().all(|need| grounds.meet(*need)));
            let Some(needs) = needs else { continue };
            let is_by_value = needs.iter().any(|need| matches!(need, OwnValue));
            let mut cases = judged.whole.worst_listed().to_vec();
            cases.retain(|one| !is_by_value || grounds.has_own_value(&one.description, tally));
            for (one, sentence) in cases.iter().zip(examples::sentences(ctx, judged, &cases)) {
                definite.extend(violation(window, judged.name(), &one.description, sentence));
            }
        }
        definite
    });
    let mut all = all.unwrap_or_default();
    all.order_by_key(|violation| violation.event);
    all
}

fn violation(
    window: &Window,
    anomaly: &'static str,
    case: &Description,
    sentence: String,
) -> Option<LiveViolation> {
    let mut ops: Vec<u64> =
        case.operations.iter().map(|row| window.event(*row as u64)).collect::<Option<_>>()?;
    ops.sort_unstable();
    ops.dedup();
    Some(LiveViolation {
        anomaly,
        event: *ops.last()?,
        ops,
        key: case.partition.clone()?,
        offset: case.offset,
        value: case.value.clone(),
        sentence,
    })
}

/// What is known of the history when a window is checked.
struct Grounds<'a> {
    window: &'a Window,
    options: &'a Options,
    claims: Claims,
    /// The configuration by which the window was judged.
    config: &'a Configuration,
}

impl Grounds<'_> {
    fn meet(&self, need: Definite) -> bool {
        let (history, config) = (self.window.history(), self.config);
        match need {
            Keeps(claim) => {
                self.claims.has(claim) || self.claims.source(claim) == ClaimSource::Format
            }
            Has(claim) => self.claims.has(claim),
            States(claim) => self.claims.states(claim),
            AllSends => self.window.is_whole() && history.has_invocations(),
            // It is decided for each case.
            OwnValue => true,
            OneCopy => {
                config.idempotence != Some(false)
                    && config.acks.is_none_or(|acks| acks == Acks::All)
                    && config.unclean_leader_election != Some(true)
            }
            KnownProducers => {
                /// The default of `delivery.timeout.ms`.
                const SENDING_MS: u64 = 120_000;
                let sending = config.delivery_timeout_ms.unwrap_or(SENDING_MS);
                config.producer_id_expiration_ms.is_none_or(|remembered| remembered >= sending)
            }
            NothingRemoved => self.keeps_records(),
            NoGroups => {
                let stated = &history.header.config.sub_via;
                let ways = if stated.is_empty() { &self.options.sub_via } else { stated };
                !ways.is_empty() && !ways.contains(&SubVia::Subscribe)
            }
        }
    }

    fn keeps_records(&self) -> bool {
        /// Longer than any fault moves a clock.
        const MARGIN_MS: i64 = 2 * 24 * 3_600_000;
        let (history, config) = (self.window.history(), self.config);
        let age_ms = history.latest().unwrap_or_default() / 1_000_000;
        let may_expire = config.retention_bytes.is_some_and(|bytes| bytes >= 0)
            || config.retention_ms.is_some_and(|ms| (0..age_ms + MARGIN_MS).contains(&ms));
        // If nobody says how topics are cleaned, record keys and log start offsets may show it.
        let may_show = || {
            history.has_field("record_key")
                || history.record_metas().any(|meta| meta.key.is_some())
                || (!self.window.is_whole() && history.has(|f| Op::of(f) == Op::ListOffsets))
        };
        let mut unusual = history.rows_of(|f| !is_routine(f));
        let may_remove = config.compacted == Some(true)
            || (may_expire && config.expires != Some(false))
            || (config.compacted.or(config.expires).is_none() && may_show())
            || unusual.any(|row| history.process(row).is_none_or(Process::is_client));
        !may_remove
    }

    /// Whether the value of a case identifies its record.
    fn has_own_value(&self, case: &Description, tally: &Tally) -> bool {
        let key = case.partition.as_deref().unwrap_or_default();
        let is_tombstone =
            matches!(&case.value, Some(Scalar::Str(text)) if &**text == Scalar::TOMBSTONE);
        let may_be_older = !self.claims.states(Claim::StartedEmpty)
            && case.offset.zip(tally.lowest(key)).is_some_and(|(offset, lowest)| offset < lowest);
        let may_be_repeated = !(self.window.is_whole() || self.claims.has(Claim::UniqueValues));
        !(is_tombstone || may_be_older || may_be_repeated)
    }
}
