//! Where the cases of an anomaly are: all of them, however few are listed as examples.

use crate::ledger::{Place, Spans};
use crate::report::Example;
use crate::rules::Found;
use crate::words;
use perjury_history::History;
use std::collections::BTreeMap;

/// The places of the violations among these cases, or else of all cases; those with the most cases first. There are none if
/// they are not known for every case.
pub(super) fn of(history: &History, found: &Found, only_sound: bool) -> Vec<Place> {
    let wanted = if only_sound { found.sound } else { found.count };
    let listed = usize::try_from(wanted).ok().and_then(|wanted| found.cases.get(..wanted));
    let mut places: Vec<Place> = match listed {
        Some(all) => of_examples(all.iter().map(|case| &case.example)),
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
    if places.iter().map(|place| place.count).sum::<u64>() != wanted {
        return Vec::new();
    }
    places.sort_by_cached_key(|place| (std::cmp::Reverse(place.count), words::natural(&place.key)));
    places
}

/// The places of these cases.
pub(crate) fn of_examples<'a>(examples: impl Iterator<Item = &'a Example>) -> Vec<Place> {
    let mut by_key: BTreeMap<&str, (u64, Spans)> = BTreeMap::new();
    for example in examples {
        let Some(key) = &example.key else { continue };
        let (count, offsets) = by_key.entry(key).or_default();
        *count += 1;
        example.offset.into_iter().for_each(|offset| offsets.add(offset));
    }
    let place = |(key, (count, offsets)): (&str, (u64, Spans))| Place {
        key: key.to_owned(),
        count,
        offsets: offsets.into(),
    };
    by_key.into_iter().map(place).collect()
}
