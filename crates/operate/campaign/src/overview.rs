//! A campaign's results so far, by setting: the matrix of its runs, how likely each setting is to break a promise, what
//! changed since the previous campaign of the same name, how long the rest will take, and the conclusion.

mod conclusion;
mod markdown;

use crate::campaign::{Campaign, CampaignRun, RunState};
use crate::campaign_store::CampaignStore;
use chrono::{DateTime, Utc};
use perjury_checker::ledger::Tone;
use perjury_store::{Estimate, Index, IndexError, LedgerSum, RunLedger, RunRecord, RunSummary};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// What is known of a run in addition to what its campaign says.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RunFacts {
    /// The violations that were found, the worst first.
    pub findings: Vec<String>,
    /// When it began.
    pub started: Option<DateTime<Utc>>,
    /// When it ended.
    pub finished: Option<DateTime<Utc>>,
    /// Its acknowledged records by their fate.
    pub ledger: Option<RunLedger>,
    /// Whether it ended before its first operation.
    pub could_not_start: bool,
}

impl From<&RunSummary> for RunFacts {
    fn from(run: &RunSummary) -> RunFacts {
        let time = |text: &Option<String>| {
            Some(DateTime::parse_from_rfc3339(text.as_ref()?).ok()?.with_timezone(&Utc))
        };
        let violations = run.findings.iter().filter(|finding| finding.is_violation());
        RunFacts {
            findings: violations.map(|f| f.signature.clone()).collect(),
            started: time(&run.started),
            finished: time(&run.finished),
            ledger: run.ledger,
            could_not_start: RunRecord::from(run).problem.is_some(),
        }
    }
}

impl From<&RunRecord> for RunFacts {
    fn from(run: &RunRecord) -> RunFacts {
        let violations = run.findings.iter().filter(|finding| finding.is_violation);
        RunFacts {
            findings: violations.map(|f| f.signature.clone()).collect(),
            ledger: run.ledger,
            could_not_start: run.problem.is_some(),
            ..RunFacts::default()
        }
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
    /// Violations that were found before but not this time. Empty until all runs of the setting have ended.
    pub gone: Vec<String>,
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
    let finding = findings(run, facts).first().cloned();
    Cell { run: run.index, finding, ledger: ledger(run, facts) }
}

/// A report counts once the campaign has taken its verdict.
fn ledger(run: &CampaignRun, facts: &Facts) -> Option<RunLedger> {
    facts.get(run.run.as_ref().filter(|_| run.verdict.is_some())?)?.ledger
}

/// The violations of a run. Other findings in a run that broke no promise do not count.
fn findings<'a>(run: &CampaignRun, facts: &'a Facts) -> &'a [String] {
    let broke = run.verdict.as_deref() == Some("invalid");
    let facts = run.run.as_ref().filter(|_| broke).and_then(|id| facts.get(id));
    facts.map_or(&[], |facts| &facts.findings)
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
        row.values().flat_map(|run| findings(run, facts).iter().cloned()).collect()
    };
    let (found_before, found) = (all(old), all(new));
    let is_over = new.values().all(|r| !matches!(r.state, RunState::Queued | RunState::Running));
    let gone = found_before.difference(&found).filter(|_| is_over).cloned().collect();
    Some(SettingChange {
        before,
        worse: became("valid", "invalid"),
        better: became("invalid", "valid"),
        new: found.difference(&found_before).cloned().collect(),
        gone,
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
mod tests {
    use super::*;
    use crate::campaign::CampaignState;

    fn at(ms: i64) -> DateTime<Utc> {
        DateTime::from_timestamp_millis(1_700_000_000_000 + ms).unwrap()
    }

    /// Each run as setting, seed, state and verdict; it is called after its campaign and place.
    fn campaign(id: &str, runs: &[(&str, u64, RunState, &str)]) -> Campaign {
        let runs =
            runs.iter().enumerate().map(|(index, (setting, seed, state, verdict))| CampaignRun {
                index,
                state: *state,
                run: (*state != RunState::Queued).then(|| format!("{id}/{index}")),
                verdict: (!verdict.is_empty()).then(|| (*verdict).to_owned()),
                seed: *seed,
                summary: format!("{setting} · seed {seed}"),
                name: "c".into(),
                expected_ms: 10_000,
                earlier: Vec::new(),
                problem: None,
                replay_of: None,
                sought: Vec::new(),
                place: None,
            });
        Campaign {
            id: id.into(),
            state: CampaignState::Running,
            runs: runs.collect(),
            ..Campaign::new("c", &[], at(0))
        }
    }

    fn facts(of: &[(&str, &[&str], i64)]) -> Facts {
        let fact = |(id, findings, took): &(&str, &[&str], i64)| {
            let findings = findings.iter().map(|f| (*f).to_owned()).collect();
            let finished = (*took > 0).then(|| at(*took));
            (
                (*id).to_owned(),
                RunFacts { findings, started: Some(at(0)), finished, ..RunFacts::default() },
            )
        };
        of.iter().map(fact).collect()
    }

    use RunState::{Done, Queued, Running};

    #[test]
    fn runs_stand_by_setting_seed_and_repeat() {
        let c = campaign(
            "b",
            &[
                ("x", 9, Done, "invalid"),
                ("y", 9, Done, "valid"),
                ("x", 2, Done, "valid"),
                ("y", 2, Running, ""),
                ("x", 9, Queued, ""),
                ("y", 9, Queued, ""),
            ],
        );
        let overview = Overview::of(
            &c,
            None,
            &facts(&[("b/0", &["lost-write"], 1), ("b/2", &["stale"], 1)]),
            at(0),
        );
        let columns: Vec<_> = overview.columns.iter().map(|c| (c.seed, c.repeat)).collect();
        assert_eq!(columns, [(9, 1), (9, 2), (2, 1)]);
        let [x, y] = &overview.settings[..] else { panic!("{overview:?}") };
        let runs =
            |s: &Setting| s.cells.iter().map(|c| c.as_ref().map(|c| c.run)).collect::<Vec<_>>();
        assert_eq!(
            (runs(x), runs(y)),
            (vec![Some(0), Some(4), Some(2)], vec![Some(1), Some(5), Some(3)])
        );
        assert_eq!(x.cells[0].as_ref().unwrap().finding.as_deref(), Some("lost-write"));
        assert_eq!(x.cells[2].as_ref().unwrap().finding, None, "it broke no promise");
        assert_eq!((x.estimate.violations, x.estimate.judged, y.estimate.judged), (1, 2, 1));
        assert_eq!((x.change.as_ref(), overview.before.as_ref()), (None, None));
    }

    #[test]
    fn a_setting_is_compared_with_itself_in_the_campaign_before() {
        let old = campaign(
            "a",
            &[
                ("x", 1, Done, "valid"),
                ("x", 2, Done, "invalid"),
                ("y", 1, Done, "valid"),
                ("z", 1, Done, "unknown"),
            ],
        );
        let new = campaign(
            "b",
            &[
                ("x", 1, Done, "invalid"),
                ("x", 2, Done, "valid"),
                ("x", 3, Done, "invalid"),
                ("z", 1, Done, "valid"),
            ],
        );
        let known =
            facts(&[("a/1", &["stale"], 1), ("b/0", &["lost"], 1), ("b/2", &["lost", "twice"], 1)]);
        let overview = Overview::of(&new, Some(&old), &known, at(0));
        let change = overview.settings[0].change.clone().unwrap();
        assert_eq!((change.worse, change.better, change.before.violations), (1, 1, 1));
        assert_eq!(
            (change.new, change.gone),
            (vec!["lost".into(), "twice".into()], vec!["stale".into()])
        );
        assert_eq!(overview.settings[1].change, None, "nothing was judged before");
        assert_eq!(overview.before.unwrap().dropped, ["y"]);
        let mut going_on = new;
        going_on.runs[2].state = Running;
        let overview = Overview::of(&going_on, Some(&old), &known, at(0));
        assert!(
            overview.settings[0].change.as_ref().unwrap().gone.is_empty(),
            "it may still be found"
        );
    }

    /// The conclusion of runs of 10,000 records, each as setting, verdict and the number of lost records if it has a ledger.
    fn concluded(runs: &[(&str, &str, Option<u64>)]) -> (String, Tone) {
        let state = |verdict: &str| if verdict.is_empty() { Queued } else { Done };
        let planned: Vec<_> = runs.iter().map(|r| (r.0, 1, state(r.1), r.1)).collect();
        let known = runs.iter().enumerate().map(|(index, run)| {
            let of = |lost| RunLedger { acknowledged: 10_000, lost, ..RunLedger::default() };
            let (findings, ledger) = (vec!["acknowledged-early".to_owned()], run.2.map(of));
            (format!("b/{index}"), RunFacts { findings, ledger, ..RunFacts::default() })
        });
        let overview = Overview::of(&campaign("b", &planned), None, &known.collect(), at(0));
        (overview.conclusion, overview.tone)
    }

    #[test]
    fn the_conclusion_says_what_was_broken_and_lost_and_claims_no_more_than_is_known() {
        let clean = ("x", "valid", Some(0));
        for (other, sentence, tone) in [
            (
                clean,
                "No promise was broken in 2 runs, and nothing was lost or duplicated among 20,000 acknowledged records.",
                Tone::Good,
            ),
            (("x", "valid", None), "No promise was broken in 2 runs.", Tone::Good),
            (
                ("y", "valid", Some(3512)),
                "No promise was broken in 2 runs, but 1 run lost 3,512 acknowledged records.",
                Tone::Warning,
            ),
            (
                ("y", "invalid", Some(1005)),
                "1 of 2 runs broke a promise (acknowledged-early), only with y; 1 run lost 1,005 acknowledged records.",
                Tone::Bad,
            ),
            (
                ("x", "invalid", None),
                "1 of 2 runs broke a promise (acknowledged-early).",
                Tone::Bad,
            ),
            (
                ("x", "unknown", None),
                "No promise was broken in 1 run; 1 run was inconclusive.",
                Tone::Unknown,
            ),
        ] {
            assert_eq!(concluded(&[clean, other]), (sentence.to_owned(), tone));
        }
        let waiting = "No run has been conclusive yet; 1 run is still to come.";
        assert_eq!(concluded(&[("x", "", None)]), (waiting.to_owned(), Tone::Unknown));
    }

    #[test]
    fn the_rest_takes_what_its_like_took() {
        let runs = [
            ("x", 1, Done, "valid"),
            ("x", 2, Running, ""),
            ("x", 3, Queued, ""),
            ("y", 1, Queued, ""),
        ];
        let c = campaign("b", &runs);
        let known = facts(&[("b/0", &[], 14_000), ("b/1", &[], 0)]);
        // 14 s less the 4 s that are over, 14 s, and the plan's 10 s with the 4 s that the other's was off.
        let left = |before, known| Overview::of(&c, before, known, at(4_000)).remaining_ms;
        assert_eq!(left(None, &known), Some(10_000 + 14_000 + 14_000));
        let old = campaign("a", &[("y", 7, Done, "valid")]);
        let both = facts(&[("b/0", &[], 14_000), ("b/1", &[], 0), ("a/0", &[], 30_000)]);
        assert_eq!(left(Some(&old), &both), Some(10_000 + 14_000 + 30_000));
        let over = campaign("b", &runs[..1]);
        assert_eq!(Overview::of(&over, None, &known, at(0)).remaining_ms, None);
    }
}
