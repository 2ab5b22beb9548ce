//! Where the cases of an anomaly are: all of them, however few are listed as examples.

use crate::ledger::Place;
use crate::phrases::{places_of, ranked};
use crate::rules::Found;
use perjury_history::History;

/// The places of the violations among these cases, or else of all cases; those with the most cases first. There are none if
/// they are not known for every case.
pub(super) fn of(history: &History, found: &Found, only_sound: bool) -> Vec<Place> {
    let wanted = if only_sound { found.sound } else { found.count };
    let listed = usize::try_from(wanted).ok().and_then(|wanted| found.cases.get(..wanted));
    let places: Vec<Place> = match listed {
        Some(all) => places_of(all.iter().map(|case| &case.example)),
        None => {
            let spots = found.spots.of(only_sound);
            spots
                .map(|(id, count, offsets)| Place {
                    key: history.key(id).to_string(),
                    count,
                    offsets,
                })
                .collect()
        }
    };
    ranked(places, wanted)
}
