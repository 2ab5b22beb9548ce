//! A campaign's results so far, by setting: the matrix of its runs, how likely each setting is to break a promise, what
//! changed since the previous campaign of the same name, how long the rest will take, and the conclusion.

mod conclusion;
mod markdown;

use crate::campaign::{Campaign, CampaignRun, RunState};
use crate::campaign_store::CampaignStore;
use chrono::{DateTime, Utc};
use perjury_checker::ledger::Tone;
use perjury_store::{
    Estimate, Index, IndexError, LedgerSum, Retest, RunLedger, RunRecord, RunSummary,
    verdict_in_words,
};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// What is known of a run in addition to what its campaign says.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RunFacts {
    /// Its results, its findings and its ledger.
    pub record: RunRecord,
    /// When it began.
    pub started: Option<DateTime<Utc>>,
    /// When it ended.
    pub finished: Option<DateTime<Utc>>,
}

impl From<&RunSummary> for RunFacts {
    fn from(run: &RunSummary) -> RunFacts {
        let time = |text: &Option<String>| {
            Some(DateTime::parse_from_rfc3339(text.as_ref()?).ok()?.with_timezone(&Utc))
        };
        RunFacts { record: run.into(), started: time(&run.started), finished: time(&run.finished) }
    }
}

impl From<&RunRecord> for RunFacts {
    fn from(run: &RunRecord) -> RunFacts {
        RunFacts { record: run.clone(), ..RunFacts::default() }
    }
}

impl RunFacts {
    fn took_ms(&self) -> Option<i64> {
        let took = self.finished? - self.started?;
        Some(took.num_milliseconds()).filter(|ms| *ms > 0)
    }
}

/// Facts by the run's identifier.
pub type Facts = BTreeMap<String, RunFacts>;

/// The runs of a campaign as a matrix.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "CampaignOverview")]
pub struct Overview {
    /// What its runs add up to so far, in one sentence.
    pub conclusion: String,
    /// How worried the reader of that sentence should be.
    pub tone: Tone,
    /// The ledgers of its runs together.
    pub ledger: LedgerSum,
    /// The columns.
    pub columns: Vec<Column>,
    /// The rows.
    pub settings: Vec<Setting>,
    /// The earlier campaign that it is compared with; absent when it is the first of its name.
    pub before: Option<Before>,
    /// How long the unfinished runs will take, estimated from the others; absent when there are none.
    pub remaining_ms: Option<u64>,
}

/// Runs with the same seed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[schemars(rename = "CampaignColumn")]
pub struct Column {
    /// Their seed.
    pub seed: u64,
    /// How many times the seed was used before, plus one.
    pub repeat: usize,
}

/// Runs that differ only in seed and repeat.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "CampaignSetting")]
pub struct Setting {
    /// Cluster, workload, and what distinguishes it from the others.
    pub name: String,
    /// The probability that a run has a violation.
    pub estimate: Estimate,
    /// The ledgers of its runs together.
    pub ledger: LedgerSum,
    /// A run for each column, where there is one.
    pub cells: Vec<Option<Cell>>,
    /// The changes since the previous campaign; absent if that lacked this setting or had no verdict for any of its runs.
    pub change: Option<SettingChange>,
}

/// One run in the matrix.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "CampaignCell")]
pub struct Cell {
    /// Its position among the campaign's runs.
    pub run: usize,
    /// Its verdict for a reader, such as `valid, with loss`; absent before it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verdict_in_words: Option<String>,
    /// Its worst violation.
    pub finding: Option<String>,
    /// Its acknowledged records by their fate.
    pub ledger: Option<RunLedger>,
}

/// The latest earlier campaign of the same name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "CampaignBefore")]
pub struct Before {
    /// Its identifier.
    pub id: String,
    /// When it was submitted, RFC 3339.
    pub created: String,
    /// Its settings that this campaign does not have.
    pub dropped: Vec<String>,
}

/// The changes from the same setting in the previous campaign.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct SettingChange {
    /// The probability of a violation in the previous campaign.
    pub before: Estimate,
    /// Runs that have a violation now and had none with the same seed before.
    pub worse: usize,
    /// Runs that have no violation now and had one with the same seed before.
    pub better: usize,
    /// Violations that were not found before.
    pub new: Vec<String>,
    /// Violations that were found before, while a run now kept the promises that they broke, under the same faults. Empty until all runs
    /// of the setting have ended.
    pub gone: Vec<String>,
    /// The other violations that were found before but not this time: no run has tested them. Empty until all runs have ended.
    pub not_tested: Vec<String>,
}

/// The runs of one setting, by column.
type Row<'a> = BTreeMap<Column, &'a CampaignRun>;

impl Overview {
    /// The overview of a campaign as the store has it now. It refreshes the index.
    ///
    /// # Errors
    /// [`IndexError`] when the index cannot be read.
    pub fn read(
        campaign: &Campaign,
        campaigns: &CampaignStore,
        index: &Index,
    ) -> Result<Overview, IndexError> {
        let before = campaigns.before(campaign);
        index.refresh()?;
        let facts = facts_of(before.iter().chain([campaign]), index)?;
        Ok(Overview::of(campaign, before.as_ref(), &facts, Utc::now()))
    }

    /// Only the conclusion and its tone, for a list of campaigns. It does not refresh the index.
    ///
    /// # Errors
    /// As [`Overview::read`].
    pub fn conclude(campaign: &Campaign, index: &Index) -> Result<(String, Tone), IndexError> {
        let facts = facts_of([campaign].into_iter(), index)?;
        Ok(conclusion::of(campaign, &facts, &ledgers(campaign, &facts)))
    }

    /// The overview of a campaign, compared with the one `before` it.
    pub fn of(
        campaign: &Campaign,
        before: Option<&Campaign>,
        facts: &Facts,
        now: DateTime<Utc>,
    ) -> Overview {
        let rows = rows(campaign);
        let earlier = before.map(rows_of_names).unwrap_or_default();
        let seen: BTreeSet<Column> = rows.iter().flat_map(|(_, row)| row.keys().copied()).collect();
        let mut columns: Vec<Column> = seen.into_iter().collect();
        // Seeds in the order of the plan, the repeats of one seed side by side.
        columns.sort_by_cached_key(|c| campaign.runs.iter().position(|run| run.seed == c.seed));
        let settings = rows.iter().map(|(name, row)| Setting {
            name: (*name).to_owned(),
            estimate: judged(row),
            ledger: row.values().filter_map(|run| ledger(run, facts)).collect(),
            cells: columns.iter().map(|c| row.get(c).map(|run| cell(run, facts))).collect(),
            change: earlier.get(name).and_then(|old| change(old, row, facts)),
        });
        let names: BTreeSet<&str> = rows.iter().map(|(name, _)| *name).collect();
        let dropped = earlier.keys().filter(|name| !names.contains(*name));
        let dropped = dropped.map(|name| (*name).to_owned()).collect();
        let ledger = ledgers(campaign, facts);
        let (conclusion, tone) = conclusion::of(campaign, facts, &ledger);
        Overview {
            conclusion,
            tone,
            ledger,
            settings: settings.collect(),
            before: before.map(|c| Before {
                id: c.id.clone(),
                created: c.created.to_rfc3339_opts(chrono::SecondsFormat::Millis, true),
                dropped,
            }),
            remaining_ms: remaining_ms(campaign, before, facts, now),
            columns,
        }
    }
}

fn facts_of<'a>(
    campaigns: impl Iterator<Item = &'a Campaign>,
    index: &Index,
) -> Result<Facts, IndexError> {
    let ids: Vec<&str> = campaigns.flat_map(|c| &c.runs).filter_map(|r| r.run.as_deref()).collect();
    let mut facts: Facts =
        index.of_ids(&ids)?.iter().map(|run| (run.id.clone(), run.into())).collect();
    let deleted = BTreeSet::from_iter(ids.into_iter().filter(|id| !facts.contains_key(*id)));
    if !deleted.is_empty() {
        let history = index.history()?;
        let records = history.records.iter().filter(|run| deleted.contains(run.id.as_str()));
        facts.extend(records.map(|run| (run.id.clone(), RunFacts::from(&**run))));
    }
    Ok(facts)
}

fn ledgers(campaign: &Campaign, facts: &Facts) -> LedgerSum {
    campaign.runs.iter().filter_map(|run| ledger(run, facts)).collect()
}

/// The settings with their runs, in the order in which they are first run.
fn rows(campaign: &Campaign) -> Vec<(&str, Row<'_>)> {
    let mut rows: Vec<(&str, Row<'_>)> = Vec::new();
    let mut places: BTreeMap<&str, usize> = BTreeMap::new();
    let mut repeats: BTreeMap<(&str, u64), usize> = BTreeMap::new();
    for run in &campaign.runs {
        let (name, seed) = (run.setting(), run.seed);
        let repeat = repeats.entry((name, seed)).or_default();
        *repeat += 1;
        let place = *places.entry(name).or_insert_with(|| {
            rows.push((name, Row::new()));
            rows.len() - 1
        });
        rows[place].1.insert(Column { seed, repeat: *repeat }, run);
    }
    rows
}

fn rows_of_names(campaign: &Campaign) -> BTreeMap<&str, Row<'_>> {
    rows(campaign).into_iter().collect()
}

fn cell(run: &CampaignRun, facts: &Facts) -> Cell {
    let ledger = ledger(run, facts);
    Cell {
        run: run.index,
        verdict_in_words: run.verdict.as_deref().map(|verdict| verdict_in_words(verdict, ledger)),
        finding: findings(run, facts).first().map(|signature| (*signature).to_owned()),
        ledger,
    }
}

/// A report counts once the campaign has taken its verdict.
fn record<'a>(run: &CampaignRun, facts: &'a Facts) -> Option<&'a RunRecord> {
    Some(&facts.get(run.run.as_ref().filter(|_| run.verdict.is_some())?)?.record)
}

fn ledger(run: &CampaignRun, facts: &Facts) -> Option<RunLedger> {
    record(run, facts)?.ledger
}

/// The violations of a run, the worst first. Other findings in a run that broke no promise do not count.
fn findings<'a>(run: &CampaignRun, facts: &'a Facts) -> Vec<&'a str> {
    let broke = record(run, facts).filter(|_| run.verdict.as_deref() == Some("invalid"));
    let all = broke.into_iter().flat_map(|run| &run.findings);
    all.filter(|one| one.is_violation).map(|one| one.signature.as_str()).collect()
}

fn judged(row: &Row<'_>) -> Estimate {
    let count =
        |verdict: &str| row.values().filter(|r| r.verdict.as_deref() == Some(verdict)).count();
    let (invalid, valid) = (count("invalid") as u64, count("valid") as u64);
    Estimate::of(invalid, invalid + valid)
}

fn change(old: &Row<'_>, new: &Row<'_>, facts: &Facts) -> Option<SettingChange> {
    let before = judged(old);
    if before.judged == 0 {
        return None;
    }
    let became = |from: &str, to: &str| {
        let is = |run: &CampaignRun, verdict: &str| run.verdict.as_deref() == Some(verdict);
        new.iter()
            .filter(|(at, run)| is(run, to) && old.get(at).is_some_and(|r| is(r, from)))
            .count()
    };
    let all = |row: &Row<'_>| -> BTreeSet<String> {
        row.values().flat_map(|run| findings(run, facts)).map(str::to_owned).collect()
    };
    let (found_before, found) = (all(old), all(new));
    let is_over = new.values().all(|r| !matches!(r.state, RunState::Queued | RunState::Running));
    let absent = found_before.difference(&found).filter(|_| is_over).cloned();
    let (gone, not_tested) = absent.partition(|signature: &String| {
        let retest = Retest::of(signature, old.values().filter_map(|run| record(run, facts)));
        new.values().filter_map(|run| record(run, facts)).any(|run| retest.is_passed_by(run))
    });
    Some(SettingChange {
        before,
        worse: became("valid", "invalid"),
        better: became("invalid", "valid"),
        new: found.difference(&found_before).cloned().collect(),
        gone,
        not_tested,
    })
}

/// What runs took: those of each setting, and all of them beyond what their plans say.
#[derive(Default)]
struct Durations<'a> {
    of_setting: BTreeMap<&'a str, Vec<i64>>,
    beyond_plan: Vec<i64>,
}

impl<'a> Durations<'a> {
    fn of(campaign: &'a Campaign, facts: &Facts) -> Durations<'a> {
        let mut durations = Durations::default();
        for run in campaign.runs.iter().filter(|r| r.state == RunState::Done) {
            let took = run.run.as_ref().and_then(|id| facts.get(id)?.took_ms());
            let Some(took) = took else { continue };
            durations.of_setting.entry(run.setting()).or_default().push(took);
            durations.beyond_plan.push(took - run.expected_ms.cast_signed());
        }
        durations
    }

    fn of_run(&self, run: &CampaignRun) -> Option<i64> {
        mean(self.of_setting.get(run.setting())?)
    }
}

fn mean(all: &[i64]) -> Option<i64> {
    let count = i64::try_from(all.len()).ok().filter(|n| *n > 0)?;
    Some(all.iter().sum::<i64>() / count)
}

/// A run takes what others of its setting took, here or in the campaign before; else what its plan says, corrected by how
/// far the plans of other runs were off.
fn remaining_ms(
    campaign: &Campaign,
    before: Option<&Campaign>,
    facts: &Facts,
    now: DateTime<Utc>,
) -> Option<u64> {
    let open = |r: &&CampaignRun| matches!(r.state, RunState::Queued | RunState::Running);
    campaign.runs.iter().find(open)?;
    if let Some(audit) = &campaign.search.audit {
        return Some(audit.time_limit_ms().saturating_sub(audit.spent_ms()));
    }
    // A shrink queues one trial at a time, so its queue says nothing about its length.
    if let Some(shrink) = &campaign.search.shrink {
        return Some(shrink.left_ms());
    }
    let here = Durations::of(campaign, facts);
    let there = before.map(|c| Durations::of(c, facts)).unwrap_or_default();
    let off = mean(&here.beyond_plan).unwrap_or_default();
    let left = campaign.runs.iter().filter(open).map(|run| {
        let known = here.of_run(run).or_else(|| there.of_run(run));
        let takes = known.unwrap_or(run.expected_ms.cast_signed() + off);
        let begun = run.run.as_ref().and_then(|id| facts.get(id)?.started);
        let since = begun.map_or(0, |at| (now - at).num_milliseconds());
        (takes - since.max(0)).max(0)
    });
    u64::try_from(left.sum::<i64>()).ok()
}

#[cfg(test)]
mod tests;
