//! Pairs completions with their invocations while a history is built.

use super::{History, NO_PAIR, PROCESS_MAX, PROCESS_NONE};
use crate::event::Kind;
use rustc_hash::FxHashMap;
use serde_json::Value;
use std::mem::take;

/// The rows of one client.
#[derive(Debug, Clone, Copy)]
pub(super) struct Client {
    pub(super) process: u32,
    pub(super) first: u32,
    pub(super) last: u32,
    /// Its open invocation, or [`NO_PAIR`].
    open: u32,
    /// The function of that invocation.
    f: u8,
    /// Whether its last row is of unknown outcome.
    is_retired: bool,
}

impl Client {
    /// A client whose only row is this one.
    #[inline]
    fn at(process: u32, row: u32, kind: Kind, f: u8) -> Self {
        let open = if kind == Kind::Invoke { row } else { NO_PAIR };
        Client { process, first: row, last: row, open, f, is_retired: kind == Kind::Info }
    }
}

/// The pairing state, apart from the one open invocation of each client.
#[derive(Debug, Default)]
pub(super) struct Pairing {
    /// By process, the drain during which it invoked another operation.
    drains: FxHashMap<u32, u32>,
    /// Open invocations of rows that name no process.
    unnamed: Vec<u32>,
    /// The position of each process among the clients, or [`NO_PLACE`]. Most harnesses count their processes from 0.
    places: Vec<u32>,
    /// The same for processes whose numbers were far above all others when they began.
    far_places: FxHashMap<u32, u32>,
}

const NO_PLACE: u32 = u32::MAX;
/// The array of places grows as long as one in this many of its entries is used.
const PLACES_PER_CLIENT_MAX: usize = 16;

impl Pairing {
    /// Pairs the completions from row `first` on with their invocations.
    pub(super) fn pair(&mut self, h: &mut History, first: usize) {
        // Taken out, so that the loop can write to them while it reads the rest.
        let (mut pairs, mut clients) = (take(&mut h.pairs), take(&mut h.clients));
        let heads = h.processes[first..].iter().zip(&h.kinds[first..]).zip(&h.fs[first..]);
        let mut is_irregular = false;
        for (at, ((process, kind), f)) in (first..).zip(heads) {
            let Ok(row) = u32::try_from(at) else { break };
            let pair = if *process <= PROCESS_MAX {
                let now = Client::at(*process, row, *kind, *f);
                self.of_client(h, &mut clients, now, &mut is_irregular)
            } else if *process == PROCESS_NONE {
                self.of_nobody(h, row)
            } else {
                NO_PAIR
            };
            // Avoids an unpredictable branch: a row without an invocation is briefly paired with itself.
            pairs[(pair as usize).min(at)] = row;
            pairs[at] = pair;
        }
        (h.pairs, h.clients) = (pairs, clients);
        h.is_irregular |= is_irregular;
    }

    /// Processes the next row, after which its client is in the state `now`. Returns the invocation that it answers, or [`NO_PAIR`].
    ///
    /// While a client drains a queue it may dequeue, with or without an invocation. The drain stays open until its own completion,
    /// as in Jepsen's tests of RabbitMQ and Disque.
    #[inline]
    fn of_client(
        &mut self,
        h: &History,
        clients: &mut Vec<Client>,
        now: Client,
        is_irregular: &mut bool,
    ) -> u32 {
        let place = match self.places.get(now.process as usize) {
            Some(place) if *place != NO_PLACE => *place,
            _ => self.place(clients, now.process, now.last),
        };
        let client = &mut clients[place as usize];
        let (before, invokes) = (*client, now.open != NO_PAIR);
        *client = Client { process: before.process, first: before.first, ..now };
        let is_regular = (invokes == (before.open == NO_PAIR))
            & (invokes | (before.f == now.f))
            & !before.is_retired;
        if is_regular & self.drains.is_empty() {
            return before.open;
        }
        *is_irregular |= !is_regular;
        self.of_irregular(h, client, (before.open, before.f), invokes)
    }

    /// The position of a client that is not in the array, because it is new or its number is too high.
    #[inline(never)]
    fn place(&mut self, clients: &mut Vec<Client>, process: u32, row: u32) -> u32 {
        if let Some(place) = self.far_places.get(&process) {
            return *place;
        }
        // There are no more clients than rows.
        let place = u32::try_from(clients.len()).unwrap_or(NO_PLACE - 1);
        clients.push(Client::at(process, row, Kind::Ok, 0));
        let at = process as usize;
        if at < (clients.len() + 256) * PLACES_PER_CLIENT_MAX {
            self.places.resize(self.places.len().max(at + 1), NO_PLACE);
            self.places[at] = place;
        } else {
            self.far_places.insert(process, place);
        }
        place
    }

    /// The invocation that a row answers, for a client with several operations at a time. Before this row, the client had invoked
    /// the function `asked` at the row `open`.
    #[cold]
    fn of_irregular(
        &mut self,
        h: &History,
        client: &mut Client,
        (open, asked): (u32, u8),
        invokes: bool,
    ) -> u32 {
        if open == NO_PAIR {
            return NO_PAIR;
        }
        let was_draining =
            h.f_table[usize::from(asked)].as_str().trim_start_matches(':') == "drain";
        if invokes {
            self.drains.extend(was_draining.then_some((client.process, open)));
            return NO_PAIR;
        }
        if was_draining && asked != client.f {
            (client.open, client.f) = (open, asked);
            return NO_PAIR;
        }
        if let Some(drain) = self.drains.remove(&client.process) {
            (client.open, client.f) = (drain, h.fs[drain as usize]);
        }
        open
    }

    /// The same for a row that names no process.
    #[inline(never)]
    fn of_nobody(&mut self, h: &History, row: u32) -> u32 {
        if h.kind(row as usize) == Kind::Invoke {
            self.unnamed.push(row);
            return NO_PAIR;
        }
        self.invoked(h, row).unwrap_or(NO_PAIR)
    }

    /// The invocation of a completion that names no process: the only open one, else the only one that it can answer.
    fn invoked(&mut self, h: &History, completion: u32) -> Option<u32> {
        const OPEN_MAX: usize = 256;
        let value = |row: u32| h.json(row as usize).unwrap_or(&Value::Null);
        let (f, answered) = (h.fs[completion as usize], value(completion));
        let n = if self.unnamed.len() == 1 {
            0
        } else {
            let open = self.unnamed.iter().rev().take(OPEN_MAX).rev();
            let skipped = self.unnamed.len().saturating_sub(OPEN_MAX);
            let mut fits = open
                .enumerate()
                .filter(|(_, row)| h.fs[**row as usize] == f && is_answer(value(**row), answered));
            let (n, _) = fits.next()?;
            if fits.next().is_some() {
                return None;
            }
            skipped + n
        };
        Some(self.unnamed.remove(n))
    }
}

/// Whether `answered` can be the answer to `asked`: it is equal, except for values in place of nil.
pub(crate) fn is_answer(asked: &Value, answered: &Value) -> bool {
    match (asked, answered) {
        (Value::Null, _) => true,
        (Value::Array(asked), Value::Array(answered)) => {
            asked.len() == answered.len()
                && asked.iter().zip(answered).all(|(a, b)| is_answer(a, b))
        }
        _ => asked == answered,
    }
}

#[cfg(test)]
mod tests {
    use crate::{F, HistoryBuilder, Kind, Process};

    #[test]
    fn a_process_with_a_far_number_keeps_its_invocation_when_the_others_catch_up() {
        let mut builder = HistoryBuilder::default();
        let mut row = |process, kind| {
            builder.finish_row_shared(None, Some(Process::Client(process)), kind, &F::Poll, None)
        };
        let invoked = row(10_000, Kind::Invoke);
        (0..1_000).chain([10_001]).for_each(|process| _ = row(process, Kind::Invoke));
        let completed = row(10_000, Kind::Ok);
        let history = builder.finish();
        assert_eq!(history.pair(completed), Some(invoked));
        assert_eq!(history.lifetimes().count(), 1_002);
    }
}
