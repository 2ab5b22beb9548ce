//! Puts the rows of a task together: its slices, and what its messages cite.

use super::project::operation;
use super::rounds::Cited;
use super::runs::Runs;
use super::slices::{Reader, Rows, Source, Writer, text_of};
use super::{Holding, Joined, Plan, StageError, Summary, Task};
use crate::facts::survey::Survey;
use crate::observations;
use crate::options::Options;
use perjury_history::{History, HistoryBuilder};
use perjury_linear::Budget;
use std::collections::{BTreeMap, BTreeSet};

/// The slices of one shard, or of the join, in the order of their pieces.
pub type Slices<'a> = &'a mut dyn Iterator<Item = std::io::Result<Vec<u8>>>;

/// What a task has loaded.
struct Loaded {
    history: History,
    /// For each row, its row in the whole history.
    numbers: Vec<u32>,
    /// Only the join has one.
    survey: Survey,
}

impl Plan {
    /// Checks the topic-partitions of one shard.
    ///
    /// # Errors
    /// When these are not all the slices of the task's shard.
    pub fn examine(
        &self,
        task: &Task,
        slices: Slices<'_>,
        options: &Options,
    ) -> Result<Summary, StageError> {
        let Loaded { history, numbers, .. } =
            &self.load(task.shard, slices, task.rows.iter().collect())?;
        let holding = Holding { division: &self.division, history, numbers };
        let mut summary = holding.examine(task, options);
        summary.rows = excerpts(holding, [summary.cited().collect()]).pop().unwrap_or_default();
        Ok(summary)
    }

    /// Judges the summaries of all rounds so far.
    ///
    /// # Errors
    /// When these are not all the slices of the join, or a shard has no summary.
    pub fn join(
        &self,
        summaries: &[Summary],
        slices: Slices<'_>,
        options: &Options,
        budget: &mut dyn Budget,
    ) -> Result<Joined, StageError> {
        let cited = summaries.iter().flat_map(|summary| &summary.rows).collect();
        let Loaded { history, numbers, survey } = self.load(self.shards(), slices, cited)?;
        let holding = Holding { division: &self.division, history: &history, numbers: &numbers };
        let mut joined = holding.join((summaries, &survey), options, budget)?;
        if let Joined::Tasks(tasks) = &mut joined {
            let rows = excerpts(holding, tasks.iter().map(|task| task.cited().collect()));
            tasks.iter_mut().zip(rows).for_each(|(task, rows)| task.rows = rows);
        }
        Ok(joined)
    }

    fn load(
        &self,
        shard: u32,
        slices: Slices<'_>,
        cited: BTreeMap<&usize, &Vec<u8>>,
    ) -> Result<Loaded, StageError> {
        let mut builder = HistoryBuilder::new(self.header.clone());
        self.torn.into_iter().for_each(|bytes| builder.mark_torn(bytes));
        self.keys.iter().for_each(|key| _ = builder.key(key));
        let (mut rows, mut survey, mut events) = (Rows::new(builder), Survey::default(), 0);
        let mut cited = cited.into_iter().peekable();
        // A record that went missing here would count as lost.
        let mut read = |mut slice: Reader<'_>| {
            ([slice.count()?, slice.count()?] == [shard as usize, events]).then_some(())?;
            events = events.checked_add(slice.count()?)?;
            match slice.text()? {
                [] => {}
                text => survey.append(serde_json::from_slice(text).ok()?),
            }
            rows.read_runs(&mut slice)?;
            let mut last = None;
            while !slice.is_empty() {
                last = slice.next_number();
                while let Some((number, row)) = cited.next_if(|(number, _)| Some(**number) <= last)
                {
                    if Some(*number) < last {
                        rows.read(&mut Reader::new(row))?;
                    }
                }
                rows.read(&mut slice)?;
            }
            // Every shard has the last row of a piece.
            (last? + 1 == events).then_some(())
        };
        for slice in slices {
            let slice = slice?;
            if !slice.is_empty() {
                read(Reader::new(&slice)).ok_or(StageError::Incomplete(shard))?;
            }
        }
        if events != self.division.events {
            return Err(StageError::Incomplete(shard));
        }
        let (history, numbers) = rows.finish();
        Ok(Loaded { history, numbers, survey })
    }
}

/// For each set of rows of the whole history, the shapes of their operations.
fn excerpts(holding: Holding<'_>, sets: impl IntoIterator<Item = BTreeSet<usize>>) -> Vec<Cited> {
    let Holding { division, history, numbers } = holding;
    let (recording, _) = observations::read(history, &Options::default());
    let keys: Vec<(u32, u32)> = (0..).zip(division.owners.iter().copied()).collect();
    let from = Source { history: &recording, keys: &keys, runs: &Runs::default() };
    let written = |row: usize| {
        let (mut slice, number) = (Writer::default(), numbers[row] as usize);
        slice.row(
            &from,
            (row, number),
            &history.extra(row).map(text_of).unwrap_or_default(),
            division.shards,
        );
        (number, slice.bytes)
    };
    let rows =
        |number: usize| operation(history, numbers.partition_point(|one| (*one as usize) < number));
    let excerpt = |set: BTreeSet<usize>| set.into_iter().flat_map(rows).map(written).collect();
    sets.into_iter().map(excerpt).collect()
}
