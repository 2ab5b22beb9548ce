//! A graph whose edges are in several shards. Each says where cycles can be ([`Trim`]), and then hands in its edges there ([`Excerpt`]).

use crate::graph::{Options, Reason, Rel, Source, Span};
use serde::{Deserialize, Serialize};

/// The phases within which a graph can have cycles.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Trim {
    /// What the edges against the phases span: disjoint, ascending, and with both ends.
    pub phases: Vec<(u64, u64)>,
    has_dependencies: bool,
    first_return: Option<u64>,
    last_invoke: Option<u64>,
}

impl Trim {
    /// Visits each edge once.
    pub fn of(source: &dyn Source, options: &Options) -> Self {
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
        Trim::merged([trim])
    }

    /// That of the graph with the vertices and edges of all these.
    pub fn merged(parts: impl IntoIterator<Item = Trim>) -> Self {
        let mut all = Trim::default();
        for part in parts {
            all.phases.extend(part.phases);
            all.has_dependencies |= part.has_dependencies;
            all.first_return = all.first_return.into_iter().chain(part.first_return).min();
            all.last_invoke = all.last_invoke.max(part.last_invoke);
        }
        all.phases.sort_unstable();
        all.phases.dedup_by(|next, last| {
            let overlaps = next.0 <= last.1;
            if overlaps {
                last.1 = last.1.max(next.1);
            }
            overlaps
        });
        all
    }

    /// Whether the graph has any edge.
    pub fn has_edges(&self) -> bool {
        self.has_dependencies || self.first_return.zip(self.last_invoke).is_some_and(|(r, i)| r < i)
    }
}

/// The position of the range that has this phase.
pub(crate) fn place(phases: &[(u64, u64)], phase: u64) -> Option<usize> {
    let at = phases.partition_point(|(_, to)| *to < phase);
    phases.get(at).filter(|(from, _)| *from <= phase).map(|_| at)
}

/// A part of a graph, by events. It cannot explain its edges.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Excerpt {
    /// The event, the phase, the invocation and the return of each vertex, ascending.
    vertices: Vec<(u64, u64, Option<u64>, Option<u64>)>,
    /// The end and the start of each edge, ascending.
    edges: Vec<(u64, u64, Rel)>,
}

impl Excerpt {
    /// The vertices within these [phases](Trim::phases), and the edges that stay within one range of them.
    pub fn of(source: &dyn Source, phases: &[(u64, u64)]) -> Self {
        let mut part = Excerpt::default();
        for to in source.vertices() {
            let Some(at) = place(phases, source.phase(to)) else { continue };
            let (event, Span { invoke, ret }) = (source.event(to), source.span(to));
            part.vertices.push((event, source.phase(to), invoke, ret));
            source.each_edge_into(to, &mut |from, rel| {
                if (phases[at].0..=phases[at].1).contains(&source.phase(from)) {
                    part.edges.push((event, source.event(from), rel));
                }
            });
        }
        Excerpt::merged([part])
    }

    /// The vertices and edges of all these.
    pub fn merged(parts: impl IntoIterator<Item = Excerpt>) -> Self {
        let mut all = Excerpt::default();
        for part in parts {
            all.vertices.extend(part.vertices);
            all.edges.extend(part.edges);
        }
        all.vertices.sort_unstable();
        all.vertices.dedup();
        all.edges.sort_unstable();
        all.edges.dedup();
        all
    }
}

impl Source for Excerpt {
    fn vertices(&self) -> Box<dyn Iterator<Item = u32> + '_> {
        Box::new((0..).take(self.vertices.len()))
    }

    fn event(&self, vertex: u32) -> u64 {
        self.vertices[vertex as usize].0
    }

    fn span(&self, vertex: u32) -> Span {
        let (_, _, invoke, ret) = self.vertices[vertex as usize];
        Span { invoke, ret }
    }

    fn phase(&self, vertex: u32) -> u64 {
        self.vertices[vertex as usize].1
    }

    fn each_edge_into(&self, vertex: u32, each: &mut dyn FnMut(u32, Rel)) {
        let event = self.event(vertex);
        let later = &self.edges[self.edges.partition_point(|(to, ..)| *to < event)..];
        for (_, from, rel) in later.iter().take_while(|(to, ..)| *to == event) {
            let from = self.vertices.partition_point(|(event, ..)| event < from);
            each(u32::try_from(from).unwrap_or(u32::MAX), *rel);
        }
    }

    fn explain(&self, _: u32, _: u32, _: Rel, _: &str, _: &str) -> Reason {
        Reason::default()
    }
}
