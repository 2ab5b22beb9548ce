//! Converts the items of a batch of rows to micro-operations.

use crate::parquet::columns::{Spelled, try_map};
use crate::parquet::read::Group;
use crate::parquet::schema::what;
use parquet::data_type::ByteArray;
use perjury_history::{HistoryBuilder, KeyId, RecordMeta, ValueId};

// The fields that are present at a level, one bit per field.
const KEY: u8 = 1;
const KEY_TEXT: u8 = 1 << 1;
const OFFSET: u8 = 1 << 2;
const VALUE: u8 = 1 << 3;
const VALUE_TEXT: u8 = 1 << 4;
const META: u8 = 1 << 5;
const FIELDS: u8 = ITEM - 1;
/// A row without items has one level, at which no item is present.
const ITEM: u8 = 1 << 6;
const ENDS_ROW: u8 = 1 << 7;

const ANY_KEY: u8 = KEY | KEY_TEXT;
const ANY_VALUE: u8 = VALUE | VALUE_TEXT;

/// What is wrong with an item.
type Flaw = &'static str;

/// Why an item of the kind `what` cannot have these fields; `None` if it can.
const fn misfit(what: i32, has: u8) -> Option<Flaw> {
    let allowed = match what {
        what::SEND => ANY_KEY | ANY_VALUE,
        what::SENT => ANY_KEY | ANY_VALUE | OFFSET,
        what::POLL | what::POLLED => 0,
        what::KEY => ANY_KEY,
        what::RECORD => ANY_VALUE | OFFSET | META,
        what::AGAIN => ANY_KEY | OFFSET | VALUE,
        _ => return Some("the kind of an item must be 0 to 6"),
    };
    if has & !allowed != 0 {
        Some("an item has a field that does not belong to it")
    } else if allowed & KEY != 0 && (has & ANY_KEY).count_ones() != 1 {
        Some("an item needs one of key and key_text")
    } else if allowed & VALUE != 0 && (has & ANY_VALUE).count_ones() != 1 {
        Some("an item needs one of value and value_text")
    } else if what == what::AGAIN && has & OFFSET == 0 {
        Some("an item that repeats records needs their offset")
    } else {
        None
    }
}

/// The same as a table: for each kind of item, one bit for each valid set of fields.
const FITS: [u64; 7] = {
    let (mut fits, mut what) = ([0; 7], 0i32);
    while what <= what::AGAIN {
        let mut has = 0;
        while has <= FIELDS {
            fits[what as usize] |= (misfit(what, has).is_none() as u64) << has;
            has += 1;
        }
        what += 1;
    }
    fits
};

/// The position within the micro-operations of a row.
#[derive(PartialEq, Eq)]
enum Place {
    Between,
    InPoll,
    InGroup,
}

/// Appends the micro-operations of the current batch, and subtracts the cost of repeated records from the budget `left`.
///
/// # Errors
/// The row, counted from 0, the item in it, counted from 1, and what is wrong.
pub(crate) fn append(
    group: &Group,
    builder: &mut HistoryBuilder,
    left: &mut u64,
) -> Result<(), (u64, u64, Flaw)> {
    let levels = levels(group);
    let appended = Fields::of(group, &levels, builder)
        .and_then(|fields| fields.append(&levels, builder, left));
    appended.map_err(|(at, flaw)| {
        let rows = levels[..at].split(|has| has & ENDS_ROW != 0);
        let item = rows.clone().next_back().map_or(0, <[u8]>::len) + 1;
        (rows.count() as u64 - 1, item as u64, flaw)
    })
}

/// The fields that are present at each level.
fn levels(group: &Group) -> Vec<u8> {
    let what = group.what.rows();
    let mut levels = vec![0; what.rep.len()];
    for (of_field, when, bit) in [
        (&group.key.rows().def[..], 2, KEY),
        (&group.key_text.rows().def, 2, KEY_TEXT),
        (&group.offset.rows().def, 2, OFFSET),
        (&group.value.rows().def, 2, VALUE),
        (&group.value_text.rows().def, 2, VALUE_TEXT),
        (&group.meta.rows().def, 2, META),
        (&what.def, 1, ITEM),
        (what.rep.get(1..).unwrap_or_default(), 0, ENDS_ROW),
    ] {
        for (has, level) in levels.iter_mut().zip(of_field) {
            *has |= u8::from(*level == when) * bit;
        }
    }
    levels.last_mut().into_iter().for_each(|has| *has |= ENDS_ROW);
    levels
}

/// The fields of the items that have them, in order. Keys and values are interned column by column, before any item is read.
struct Fields<'a> {
    what: &'a [i32],
    keys: Vec<KeyId>,
    values: Vec<ValueId>,
    offsets: &'a [i64],
    metas: &'a [ByteArray],
}

impl<'a> Fields<'a> {
    /// The fields of the current batch. An error names a level.
    fn of(
        group: &'a Group,
        levels: &[u8],
        builder: &mut HistoryBuilder,
    ) -> Result<Self, (usize, Flaw)> {
        let (ints, texts) = (&group.key.rows().values, &group.key_text.rows().values);
        let keys = merged(levels, (KEY, ints), (KEY_TEXT, texts), |key| match key {
            Spelled::Int(key) => Some(builder.int_key(key)),
            Spelled::Text(n) => group.key_text.meaning(*n)?.id(|text| builder.str_key(text)),
        })?;
        let (ints, texts) = (&group.value.rows().values, &group.value_text.rows().values);
        let values = merged(levels, (VALUE, ints), (VALUE_TEXT, texts), |value| match value {
            Spelled::Int(value) => Some(builder.int_value(value)),
            Spelled::Text(text) => Some(builder.str_value(text.as_utf8().ok()?)),
        })?;
        let (offsets, metas) = (&group.offset.rows().values, &group.meta.rows().values);
        Ok(Fields { what: &group.what.rows().values, keys, values, offsets, metas })
    }

    /// Appends the items. An error names a level.
    #[inline(never)]
    fn append(
        &self,
        levels: &[u8],
        builder: &mut HistoryBuilder,
        left: &mut u64,
    ) -> Result<(), (usize, Flaw)> {
        let (mut whats, mut keys) = (self.what.iter(), self.keys.iter());
        let (mut values, mut offsets) = (self.values.iter(), self.offsets.iter());
        let (mut metas, mut place) = (self.metas.iter(), Place::Between);
        // The decoder returns as many values as the levels declare.
        let mut key = || keys.next().copied().unwrap_or(KeyId(0));
        let mut value = || values.next().copied().unwrap_or(ValueId(0));
        for (at, has) in levels.iter().copied().enumerate() {
            if has & !ENDS_ROW != 0 {
                let what = whats.next().copied().filter(|_| has & ITEM != 0).unwrap_or(-1);
                let fits = FITS.get(what.cast_unsigned() as usize).unwrap_or(&0);
                if fits >> (has & FIELDS) & 1 == 0 {
                    return Err((at, misfit(what, has & FIELDS).unwrap_or_default()));
                }
                let mut offset = || if has & OFFSET == 0 { None } else { offsets.next().copied() };
                if what < what::KEY && place != Place::Between {
                    builder.end_poll();
                    place = Place::Between;
                }
                match what {
                    what::SEND => builder.mop_send_open(key(), value()),
                    what::SENT => builder.mop_send_done(key(), value(), offset()),
                    what::POLL => builder.mop_poll_open(),
                    what::POLLED => {
                        builder.begin_poll();
                        place = Place::InPoll;
                    }
                    what::RECORD if place == Place::InGroup => {
                        let meta = if has & META == 0 { None } else { metas.next() };
                        record(builder, offset(), value(), meta).map_err(|flaw| (at, flaw))?;
                    }
                    what::RECORD => return Err((at, "a record is outside a key")),
                    _ if place == Place::Between => return Err((at, "a key is outside a poll")),
                    what::KEY => {
                        builder.begin_group(key());
                        place = Place::InGroup;
                    }
                    _ => {
                        let (key, known) = (key(), offset().zip(usize::try_from(value().0).ok()));
                        let again =
                            |(first, len)| builder.begin_group_again(key, first, len, *left);
                        *left -= known.and_then(again).ok_or((at, UNKNOWN_RECORDS))?;
                        place = Place::InGroup;
                    }
                }
            }
            if has & ENDS_ROW != 0 {
                if std::mem::replace(&mut place, Place::Between) != Place::Between {
                    builder.end_poll();
                }
                builder.end_mops();
            }
        }
        Ok(())
    }
}

const UNKNOWN_RECORDS: Flaw = "it repeats records that no earlier item has, or more than its file size allows. A run's segments cannot be filtered";

/// The ids of the keys or values in an integer column and a text column, in the order of their items. `number` fails on text that
/// is not UTF-8.
#[inline]
fn merged<'a, T, Id: Copy>(
    levels: &[u8],
    (int, ints): (u8, &[i64]),
    (text, texts): (u8, &'a [T]),
    mut number: impl FnMut(Spelled<&'a T>) -> Option<Id>,
) -> Result<Vec<Id>, (usize, Flaw)> {
    // Most histories have only one of the two.
    let alike = match (ints, texts) {
        (_, []) => try_map(ints, |int| number(Spelled::Int(*int))).ok(),
        ([], _) => try_map(texts, |text| number(Spelled::Text(text))).ok(),
        _ => None,
    };
    if let Some(all) = alike {
        return Ok(all);
    }
    let (mut ints, mut texts) = (ints.iter(), texts.iter());
    let spelled = levels.iter().enumerate().filter_map(|(at, has)| match has & (int | text) {
        0 => None,
        has if has == int => Some((at, Spelled::Int(*ints.next()?))),
        _ => Some((at, Spelled::Text(texts.next()?))),
    });
    spelled.map(|(at, one)| number(one).ok_or((at, "a text is not UTF-8"))).collect()
}

#[inline(never)]
fn record(
    builder: &mut HistoryBuilder,
    offset: Option<i64>,
    value: ValueId,
    meta: Option<&ByteArray>,
) -> Result<(), Flaw> {
    let Some(meta) = meta else {
        builder.record(offset, value, None);
        return Ok(());
    };
    let meta: RecordMeta = serde_json::from_slice(meta.data())
        .map_err(|_| "meta is not a JSON object with ts, key, epoch or corrupt")?;
    builder.record(offset, value, Some(&meta));
    Ok(())
}
