//! Phenomena staged by dedicated clients on dedicated keys.

use super::store::{Mop, Simulation};
use super::transactions::Phenomenon;
use perjury_history::Kind;

fn read(key: usize, seen: &[i64]) -> Mop {
    Mop::Read { key, seen: Some(seen.to_vec()) }
}

fn write(key: usize, value: i64) -> Mop {
    Mop::Write { key, value }
}

/// Plays the scene. Everything that is written persists, so that the last reads see it.
pub(super) fn play(sim: &mut Simulation<'_>, phenomenon: Phenomenon) {
    let (x, y) = (sim.new_key(), sim.new_key());
    let [x1, x2] = [sim.fresh_value(x), sim.fresh_value(x)];
    let [y1, y2] = [sim.fresh_value(y), sim.fresh_value(y)];
    match phenomenon {
        Phenomenon::DirtyWrite => {
            let (one, two) = ([write(x, x1), write(y, y1)], [write(x, x2), write(y, y2)]);
            sim.write_all(&[write(x, x1), write(x, x2), write(y, y2), write(y, y1)]);
            together(sim, &one, &two);
        }
        Phenomenon::AbortedRead => {
            let failed = [write(x, x1)];
            alone(sim, Kind::Fail, &failed);
            alone(sim, Kind::Ok, &[read(x, &[x1])]);
            // It stays there for all to see.
            sim.write_all(&failed);
        }
        Phenomenon::IntermediateRead => {
            let (one, two) = ([write(x, x1), write(x, x2)], [read(x, &[x1])]);
            sim.write_all(&one);
            together(sim, &one, &two);
        }
        Phenomenon::CircularRead => {
            let (one, two) = ([write(x, x1), read(y, &[y1])], [write(y, y1), read(x, &[x1])]);
            sim.write_all(&[write(x, x1), write(y, y1)]);
            together(sim, &one, &two);
        }
        Phenomenon::ReadSkew => {
            let (one, two) = ([write(x, x1), write(y, y1)], [read(x, &[x1]), read(y, &[])]);
            sim.write_all(&one);
            together(sim, &one, &two);
        }
        Phenomenon::WriteSkew => {
            let (one, two) = ([read(x, &[]), write(y, y1)], [read(y, &[]), write(x, x1)]);
            sim.write_all(&[write(y, y1), write(x, x1)]);
            together(sim, &one, &two);
        }
        Phenomenon::Internal => {
            let one = [write(x, x1), read(x, &[])];
            sim.write_all(&one);
            alone(sim, Kind::Ok, &one);
        }
        Phenomenon::StaleRead => {
            let one = [write(x, x1)];
            sim.write_all(&one);
            alone(sim, Kind::Ok, &one);
            alone(sim, Kind::Ok, &[read(x, &[])]);
        }
        Phenomenon::DuplicateElement => {
            let one = [write(x, x1)];
            sim.write_all(&one);
            sim.write_all(&one);
            alone(sim, Kind::Ok, &one);
            alone(sim, Kind::Ok, &[read(x, &[x1, x1])]);
        }
        Phenomenon::IncompatibleOrder => {
            let (one, two) = ([write(x, x1)], [write(x, x2)]);
            together(sim, &one, &two);
            let (first, second) = ([read(x, &[x1, x2])], [read(x, &[x2, x1])]);
            sim.write_all(&[write(x, x1), write(x, x2)]);
            together(sim, &first, &second);
        }
    }
}

/// Two transactions at the same time.
fn together(sim: &mut Simulation<'_>, one: &[Mop], two: &[Mop]) {
    sim.invoked_by(1, one);
    sim.invoked_by(2, two);
    sim.completed_by(1, Kind::Ok, one);
    sim.completed_by(2, Kind::Ok, two);
}

/// A transaction of its own.
fn alone(sim: &mut Simulation<'_>, kind: Kind, mops: &[Mop]) {
    sim.invoked_by(1, mops);
    sim.completed_by(1, kind, mops);
}
