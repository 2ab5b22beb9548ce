//! What the reader of printed files noted besides sends and polls.

use super::operation::Op;
use super::operations::Operations;
use super::recorder::Recorder;
use perjury_history::printed::{Batch, Remark};
use std::collections::BTreeMap;

/// The batches of one replica in the order of its log, each with its row.
pub type Dump = Vec<(usize, Batch)>;

/// The remarks of a history.
#[derive(Debug, Default)]
pub struct Printed {
    /// The dumps, in the order of their topic-partitions.
    pub dumps: Vec<Dump>,
    /// All other remarks with their rows.
    pub remarks: Vec<(usize, Remark)>,
    /// The first row that has the function of a remark and not its value.
    pub unreadable: Option<usize>,
}

impl Printed {
    pub(crate) fn has_aborted_reads(&self) -> bool {
        self.remarks.iter().any(|(_, remark)| matches!(remark, Remark::AbortedRead(_)))
    }

    /// The ranges of committed records that have no sends and polls, with their topic-partitions. No batch has more than 2³¹ records.
    pub fn omitted(&self) -> impl Iterator<Item = (&str, [i64; 2])> {
        let batches = self.dumps.iter().flatten().map(|(_, batch)| batch);
        let all = batches
            .flat_map(|batch| batch.omitted.iter().map(|range| (batch.key.as_str(), *range)));
        all.filter(|(_, [first, last])| i32::try_from(last.abs_diff(*first)).is_ok())
    }

    pub(super) fn read(history: &Operations<'_>) -> Printed {
        let mut printed = Printed::default();
        if !history.has_op(|op| op == Op::Remark) {
            return printed;
        }
        let mut dumps: BTreeMap<(String, usize), Dump> = BTreeMap::new();
        for row in history.rows_of_ops(|op| op == Op::Remark) {
            match Remark::of(history.history, row).filter(|_| history.recorder == Recorder::Printed)
            {
                Some(Remark::DumpedBatch(batch)) => {
                    dumps.entry((batch.key.clone(), batch.replica)).or_default().push((row, batch));
                }
                Some(remark) => printed.remarks.push((row, remark)),
                None => printed.unreadable = printed.unreadable.or(Some(row)),
            }
        }
        Printed { dumps: dumps.into_values().collect(), ..printed }
    }
}
