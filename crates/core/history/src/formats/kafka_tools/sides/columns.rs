//! Files that do not say which column is the id. The ways of reading them that fit the other side must agree on the verdict.

use super::spelling::plain;
use super::{Basis, Item, Side};
use crate::event::Kind;
use crate::formats::kafka_tools::ids::Id;
use crate::formats::kafka_tools::json;
use crate::formats::kafka_tools::table::normal;
use crate::printed::Sides;
use crate::read_error::ReadErrorKind;
use rustc_hash::{FxHashMap, FxHashSet};
use std::borrow::Cow;
use std::cmp::Reverse;
use std::rc::Rc;

/// How many received records show whether a way fits.
const SAMPLE: usize = 10_000;
/// The field that identifies a JSON object unless the user names another.
const ID: &str = "id";

/// A way for each side.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    /// How many received records were sent.
    matched: usize,
    /// How many different ids were sent.
    distinct: usize,
    ways: Reverse<[usize; 2]>,
}

impl Item {
    fn id_in(&self, way: usize) -> &str {
        self.others()[..way.min(self.others().len())].last().unwrap_or(&self.id)
    }
}

impl Side {
    fn ways(&self) -> &[String] {
        self.accounts
            .iter()
            .map(|(_, ways)| &ways[..])
            .max_by_key(|ways| ways.len())
            .unwrap_or_default()
    }

    /// Commas and semicolons are common within values too.
    fn may_split_text(&self) -> bool {
        matches!(self.separator, Some(',' | ';'))
    }

    /// Whether its ids are whole values, and its first record is an object with a field `id`.
    fn has_id_field(&self) -> bool {
        let first = self.items.iter().find(|item| !item.is_empty);
        self.basis == Basis::Value
            && self.ways().len() == 1
            && first.is_some_and(|item| json::field(&item.id, ID).is_some())
    }

    /// A record without the field keeps its whole value as its id.
    fn read_by_id_field(&mut self) {
        let mut names = FxHashMap::<String, Rc<str>>::default();
        for item in &mut self.items {
            let Some(mut members) = json::members(&item.id) else { continue };
            let Some(id) = members.remove(ID) else { continue };
            item.id = id.into();
            item.details().fields.extend(members.into_iter().map(|(name, text)| {
                let name = names.entry(name).or_insert_with_key(|name| normal(name).into());
                (Rc::clone(name), text.into())
            }));
        }
        self.basis = Basis::IdColumn;
        let ways = self.accounts.iter_mut().flat_map(|(_, ways)| ways);
        ways.for_each(|way| *way = format!("the field {ID}"));
    }

    fn read_in(&mut self, way: usize) {
        let names = Vec::from_iter(self.ways().iter().skip(1).map(|name| Rc::from(name.as_str())));
        let is_column = way > 0 && self.separator.is_some();
        let is_text = self.may_split_text();
        if is_column {
            self.basis = Basis::FittingColumn;
        }
        for Item { id, details, .. } in &mut self.items {
            let Some(details) = details else { continue };
            if is_column {
                details.fields.extend(names.iter().cloned().zip(details.others.iter().cloned()));
            } else if is_text {
                details.others.clear();
            }
            let own = way.min(details.others.len());
            details.others[..own]
                .last_mut()
                .into_iter()
                .for_each(|other| std::mem::swap(other, id));
        }
        for (account, ways) in &mut self.accounts {
            account
                .taken_for
                .extend(ways.get(way).or(ways.last()).map(|way| format!(", compared by {way}")));
        }
    }

    fn ids(&self, way: usize, step: usize) -> impl Iterator<Item = Cow<'_, str>> {
        self.items
            .iter()
            .step_by(step)
            .filter(|item| item.kind == Kind::Ok && !item.is_empty)
            .map(move |item| plain(item.id_in(way)))
    }
}

fn fitting(sent: &Side, received: &Side) -> Vec<Fit> {
    let mut all = Vec::new();
    for one in 0..sent.ways().len() {
        let ids = FxHashSet::from_iter(sent.ids(one, 1));
        for other in 0..received.ways().len() {
            let matched = received
                .ids(other, 1 + received.items.len() / SAMPLE)
                .filter(|id| ids.contains(id))
                .count();
            all.push(Fit { matched, distinct: ids.len(), ways: Reverse([one, other]) });
        }
    }
    all.retain(|fit| fit.matched > 0);
    // Text is split only if nothing else fits, and its parts tell the records apart.
    let splits_text = |fit: &Fit| {
        [sent, received].iter().zip(fit.ways.0).any(|(side, way)| way > 0 && side.may_split_text())
    };
    let fits_whole = !all.iter().all(splits_text);
    all.retain(|fit| !splits_text(fit) || (!fits_whole && 2 * fit.distinct > sent.items.len()));
    // A state or an amount matches well, and tells few records apart.
    for measure in [|fit: &Fit| fit.distinct, |fit: &Fit| fit.matched] {
        let most = all.iter().map(measure).max().unwrap_or_default();
        all.retain(|fit| 2 * measure(fit) > most);
    }
    all.sort_by_key(|fit| Reverse((fit.distinct, *fit)));
    all
}

fn is_kept(sent: &Side, received: &Side, [one, other]: [usize; 2], promised: Sides) -> bool {
    let mut owed = FxHashMap::<_, i64>::default();
    sent.ids(one, 1).for_each(|id| *owed.entry(id).or_default() += 1);
    received.ids(other, 1).for_each(|id| drop(owed.entry(id).and_modify(|n| *n -= 1)));
    !owed.values().any(|n| (promised.at_least_once && *n > 0) || (promised.at_most_once && *n < 0))
}

/// Where the sides have no whole value in common, JSON objects are known by their field `id`, as the rows of a table are by that column.
pub(super) fn fall_back_to_id_field(sides: [(&mut Side, &Id); 2]) {
    let is_open = |side: &Side, id: &Id| *id == Id::Usual && side.has_id_field();
    if !sides.iter().any(|(side, id)| is_open(side, id)) {
        return;
    }
    let [(sent, _), (received, _)] = &sides;
    // Most comparisons end here, without a look into each value.
    let first = FxHashSet::from_iter(received.items.iter().take(SAMPLE).map(|item| &item.id));
    if sent.items.iter().any(|item| first.contains(&item.id)) || !fitting(sent, received).is_empty()
    {
        return;
    }
    for (side, id) in sides {
        if is_open(side, id) {
            side.read_by_id_field();
        }
    }
}

/// Gives each record its id, and says in the accounts which.
pub(super) fn choose(
    [sent, received]: [&mut Side; 2],
    promised: Sides,
) -> Result<(), ReadErrorKind> {
    let all = if sent.ways().len().max(received.ways().len()) > 1 {
        fitting(sent, received)
    } else {
        Vec::new()
    };
    let best = all.first().map_or([0; 2], |fit| fit.ways.0);
    let verdict = (all.len() > 1).then(|| is_kept(sent, received, best, promised));
    if let Some(rival) = all
        .iter()
        .skip(1)
        .find(|fit| Some(is_kept(sent, received, fit.ways.0, promised)) != verdict)
    {
        let [best, rival] = [best, rival.ways.0]
            .map(|[one, other]| format!("{} with {}", sent.ways()[one], received.ways()[other]));
        let advice = "Say which is the id, with --id NAME, --id key, --id line or the number of a column, or with a group (?<id>…) in --pattern";
        return Err(ReadErrorKind::open(
            format!("comparing {best} gives another verdict than comparing {rival}"),
            advice,
        ));
    }
    sent.read_in(best[0]);
    received.read_in(best[1]);
    if sent.basis == Basis::FittingColumn
        && sent.may_split_text()
        && let Some(first) = sent.items.first_mut()
        && !first.fields().iter().any(|(_, text)| text.contains(char::is_numeric))
    {
        first.details().doubt = Some("its line may be a header");
    }
    Ok(())
}
