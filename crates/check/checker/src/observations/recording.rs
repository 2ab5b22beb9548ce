//! A history together with what its names mean and what its recorder guarantees.

use super::deliveries::Deliveries;
use super::printed::Printed;
use super::{FaultTimeline, Op, Recorder};
use crate::options::Options;
use perjury_history::{Claims, History, Kind};

/// A history as the later layers see it. Its columns are those of the [`History`].
#[derive(Debug)]
pub(crate) struct Recording<'h> {
    history: &'h History,
    /// The operation of each function, by its id.
    ops: Vec<Op>,
    /// Who wrote it.
    pub(crate) recorder: Recorder,
    /// What the recorder guarantees, less what the rows refute.
    pub(crate) claims: Claims,
    /// The same for the time from the first row on.
    pub(super) amid: Claims,
    /// What printed files show besides sends and polls.
    pub(crate) printed: Printed,
    /// What the share group of the workload `share` received.
    pub(crate) deliveries: Deliveries,
}

/// Reads a history: its operations and claims, and what nemesis and cluster say.
pub(crate) fn read<'h>(history: &'h History, options: &Options) -> (Recording<'h>, FaultTimeline) {
    let functions = (0..=u8::MAX).map_while(|id| history.f_of(id));
    let claims = Claims::of(&history.header).assuming(&options.assumed);
    let recorder = Recorder::of(history);
    let ops = functions.map(|f| Op::recorded_by(recorder, f)).collect();
    let mut recording = Recording {
        history,
        ops,
        recorder,
        claims,
        amid: claims,
        printed: Printed::default(),
        deliveries: Deliveries::default(),
    };
    recording.deliveries = Deliveries::read(&recording);
    recording.printed = Printed::read(&recording);
    let mut model = perjury_model::Builder::default();
    let mut around = FaultTimeline::read(&recording, &mut model);
    recording.withdraw_refuted(&around);
    around.finish(&recording, model);
    (recording, around)
}

impl std::ops::Deref for Recording<'_> {
    type Target = History;

    #[inline]
    fn deref(&self) -> &History {
        self.history
    }
}

impl Recording<'_> {
    /// The operation of a row.
    #[inline]
    pub(crate) fn op(&self, row: usize) -> Op {
        self.ops[usize::from(self.f_id(row))]
    }

    /// The index of the event in this row, as sentences name it.
    #[inline]
    pub(crate) fn index(&self, row: usize) -> u64 {
        self.first() + row as u64
    }

    /// The row of the event with this index.
    pub(crate) fn row_at(&self, index: u64) -> Option<usize> {
        usize::try_from(index.checked_sub(self.first())?).ok()
    }

    /// The function of a row as the history spells it, for sentences.
    pub(crate) fn spelling(&self, row: usize) -> &str {
        self.f(row).as_str()
    }

    /// Whether any row has such an operation.
    pub(crate) fn has_op(&self, is_meant: impl Fn(Op) -> bool) -> bool {
        self.ops.iter().copied().any(is_meant)
    }

    /// The rows of such operations, whoever did them, in order.
    pub(crate) fn rows_of_ops(&self, is_meant: impl Fn(Op) -> bool) -> impl Iterator<Item = usize> {
        let recorder = self.recorder;
        self.rows_of(move |f| is_meant(Op::recorded_by(recorder, f)))
    }

    /// The rows of clients whose operation and kind match, in order.
    pub(crate) fn client_ops(
        &self,
        is_meant: impl Fn(Op) -> bool,
        kinds: impl Fn(Kind) -> bool,
    ) -> impl Iterator<Item = usize> {
        let recorder = self.recorder;
        self.client_rows(move |f| is_meant(Op::recorded_by(recorder, f)), kinds)
    }
}
