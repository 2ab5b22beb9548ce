//! Where in a graph cycles can be.

use crate::graph::{Options, Source, Span};

/// The phases within which a graph can have cycles.
#[derive(Debug, Default)]
pub(crate) struct Trim {
    /// What the edges against the phases span: disjoint, ascending, and with both ends.
    pub(crate) phases: Vec<(u64, u64)>,
    has_dependencies: bool,
    first_return: Option<u64>,
    last_invoke: Option<u64>,
}

impl Trim {
    /// Visits each edge once.
    pub(crate) fn of(source: &dyn Source, options: &Options) -> Self {
        let mut trim = Trim::default();
        for to in source.vertices() {
            let phase = source.phase(to);
            source.each_edge_into(to, &mut |from, _| {
                trim.has_dependencies |= from != to;
                let earlier = source.phase(from);
                if earlier >= phase && from != to {
                    trim.phases.push((phase, earlier));
                }
            });
            if options.realtime && !trim.has_edges() {
                let Span { invoke, ret } = source.span(to);
                trim.first_return = trim.first_return.into_iter().chain(ret).min();
                trim.last_invoke = trim.last_invoke.max(invoke);
            }
        }
        trim.phases.sort_unstable();
        trim.phases.dedup_by(|next, last| {
            let overlaps = next.0 <= last.1;
            if overlaps {
                last.1 = last.1.max(next.1);
            }
            overlaps
        });
        trim
    }

    /// Whether the graph has any edge.
    pub(crate) fn has_edges(&self) -> bool {
        self.has_dependencies || self.first_return.zip(self.last_invoke).is_some_and(|(r, i)| r < i)
    }
}

/// The position of the range that has this phase.
pub(crate) fn place(phases: &[(u64, u64)], phase: u64) -> Option<usize> {
    let at = phases.partition_point(|(_, to)| *to < phase);
    phases.get(at).filter(|(from, _)| *from <= phase).map(|_| at)
}
