//! Runs the [stages](perjury_checker::stages) of a check on this machine, with the slices of the shards on disk.

use crate::progress;
use anyhow::{Result, anyhow};
use parking_lot::Mutex;
use perjury_checker::Report;
use perjury_checker::stages::{
    Joined, Outline, Plan, Planner, Shards, StageError, Summary, Task, Undivided,
};
use perjury_formats::Pieces;
use perjury_history::{Header, History};
use perjury_run::CheckConfig;
use std::fs::File;
use std::io;
use std::num::NonZeroU32;
use std::os::unix::fs::FileExt;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicU64, Ordering};

/// What one thread takes to read and project pieces, with room to spare.
const THREAD_BYTES: u64 = 128 << 20;
/// Histories in files that are smaller than the limit by this factor mostly fit.
const EXPANSION: u64 = 12;

/// What a check may use.
#[derive(Clone, Copy)]
pub(crate) struct Means {
    /// In bytes.
    pub(crate) memory: Option<u64>,
    pub(crate) shards: Option<NonZeroU32>,
    pub(crate) threads: usize,
}

impl Means {
    /// Whether it is worth trying to divide this history.
    pub(crate) fn call_for_shards(self, pieces: &Pieces) -> bool {
        let is_large = |limit: u64| limit >= THREAD_BYTES && pieces.bytes > limit / EXPANSION;
        self.shards.is_some() || self.memory.is_some_and(is_large)
    }

    /// The shards of which this many can be checked at a time, unless their number is given. Half of the memory is for what their
    /// estimates leave out.
    pub(crate) fn shards_for(self, at_a_time: usize, of_size: fn(u64) -> Shards) -> Shards {
        let bytes = self.memory.unwrap_or(u64::MAX) / 2 / at_a_time as u64;
        self.shards.map_or(of_size(bytes), Shards::UpTo)
    }

    fn workers(self) -> usize {
        let fit = self.memory.and_then(|limit| usize::try_from(limit / 2 / THREAD_BYTES).ok());
        self.threads.min(fit.unwrap_or(usize::MAX)).max(1)
    }
}

/// Where a slice is in the file, and its length.
type Place = (u64, usize);

/// The slices of all shards, in a file without a name: the system removes it however the process ends.
struct Shelf {
    file: File,
    end: AtomicU64,
}

impl Shelf {
    fn put(&self, slice: &[u8]) -> Result<Place> {
        let at = self.end.fetch_add(slice.len() as u64, Ordering::Relaxed);
        let full = |why| {
            anyhow!(
                "no room on disk for the shards of the history, in {} ({why}); set TMPDIR to use another folder",
                perjury_platform::spill::folder().display()
            )
        };
        self.file.write_all_at(slice, at).map_err(full)?;
        Ok((at, slice.len()))
    }

    fn get(&self, (at, len): Place) -> io::Result<Vec<u8>> {
        let mut slice = vec![0; len];
        self.file.read_exact_at(&mut slice, at).map(|()| slice)
    }
}

/// A history that has been projected.
pub(crate) struct Projected {
    plan: Plan,
    shelf: Shelf,
    /// By piece and shard.
    places: Vec<Vec<Place>>,
    /// How many shards are checked at a time.
    workers: usize,
}

/// Says why a history is checked whole.
fn note(why: &dyn std::error::Error, quiet: bool) {
    if !quiet {
        crate::output::to_stderr(&format!("note    {why}"));
    }
}

/// Projects a history into this file. Returns nothing if it has to be checked whole, which also reports what is wrong with its files.
pub(crate) fn project(
    pieces: &Pieces,
    file: File,
    (config, means): (&CheckConfig, Means),
    quiet: bool,
) -> Result<Option<Projected>> {
    let (plan, workers) = match progress::during("reading", quiet, || plan(pieces, config, means)) {
        Ok(planned) => planned,
        Err(why) => {
            why.downcast_ref::<Undivided>().into_iter().for_each(|why| note(why, quiet));
            return Ok(None);
        }
    };
    let (shelf, mut places) = (Shelf { file, end: AtomicU64::new(0) }, Vec::new());
    let store =
        |piece: &History| plan.project(piece, |_, slice| shelf.put(&slice))?.into_iter().collect();
    let stored =
        progress::during(&format!("dividing into {} shards", plan.shards()), quiet, || {
            pieces.each(means.workers(), store, |own: Result<Vec<Place>>| {
                own.map(|own| places.push(own))
            })
        });
    match stored {
        // A run that is in progress has gone on meanwhile.
        Err(why) if why.is::<StageError>() || why.is::<perjury_formats::IntakeError>() => {
            return Ok(None);
        }
        other => other?,
    }
    tracing::info!(
        shards = plan.shards(),
        bytes = shelf.end.load(Ordering::Relaxed),
        "projected the history"
    );
    Ok(Some(Projected { plan, shelf, places, workers }))
}

/// The plan, and how many of its shards fit into memory at a time.
fn plan(pieces: &Pieces, config: &CheckConfig, means: Means) -> Result<(Plan, usize)> {
    let (mut planner, mut workers) = (Planner::default(), means.workers());
    pieces.each(workers, Outline::of, |outline| anyhow::Ok(planner.add(outline)?))?;
    let options = config.options_for(planner.header().unwrap_or(&Header::default()));
    loop {
        match planner.plan(&options, means.shards_for(workers, Shards::Within)) {
            Err(_) if workers > 1 => workers /= 2,
            planned => return Ok((planned?, workers)),
        }
    }
}

impl Projected {
    pub(crate) fn header(&self) -> &Header {
        self.plan.header()
    }

    fn slices(&self, shard: u32) -> impl Iterator<Item = io::Result<Vec<u8>>> {
        self.places.iter().map(move |piece| self.shelf.get(piece[shard as usize]))
    }

    /// Checks the shards and joins them, round after round.
    pub(crate) fn check(&self, config: &CheckConfig, quiet: bool) -> Result<Report> {
        let (plan, options) = (
            &self.plan,
            perjury_checker::Options { threads: 1, ..config.options_for(self.header()) },
        );
        let (mut tasks, mut summaries) =
            (Vec::from_iter((0..plan.shards()).map(Task::first)), Vec::new());
        loop {
            tracing::info!(shards = tasks.len(), "checking a round");
            let doing = format!("checking {} of {} shards", tasks.len(), plan.shards());
            let joined = progress::during(&doing, quiet, || {
                summaries.extend(self.round(tasks, |task| {
                    plan.examine(&task, &mut self.slices(task.shard), &options)
                })?);
                plan.join(
                    &summaries,
                    &mut self.slices(plan.shards()),
                    &options,
                    &mut config.budget(),
                )
            });
            match joined? {
                Joined::Report(report) => return Ok(*report),
                Joined::Tasks(next) => tasks = next,
            }
        }
    }

    fn round(
        &self,
        tasks: Vec<Task>,
        examine: impl Fn(Task) -> Result<Summary, StageError> + Sync,
    ) -> Result<Vec<Summary>, StageError> {
        let tasks = Mutex::new(tasks.into_iter());
        let work = || Vec::from_iter(std::iter::from_fn(|| tasks.lock().next()).map(&examine));
        std::thread::scope(|scope| {
            let workers = Vec::from_iter((0..self.workers).map(|_| scope.spawn(work)));
            workers
                .into_iter()
                .flat_map(|worker| worker.join().unwrap_or_else(|panic| resume_unwind(panic)))
                .collect()
        })
    }
}
