//! Columns in memory, as they are written and read: levels, and the values that are present.
//!
//! A definition level counts the fields that are present on the path to a value. In a column of `item`, 0 is a row without items, 1
//! an item without this field, and 2 an item with it. A repetition level of 0 begins a row.

use std::borrow::Cow;

/// A key or a value as it is stored in a file.
#[derive(Clone)]
pub(crate) enum Spelled<T> {
    Int(i64),
    Text(T),
}

/// One column of a row group or of a batch.
#[derive(Debug, Default)]
pub(crate) struct Column<T> {
    pub(crate) values: Vec<T>,
    pub(crate) def: Vec<i16>,
    pub(crate) rep: Vec<i16>,
}

impl<T> Column<T> {
    /// Appends an optional field of a row.
    pub(crate) fn optional(&mut self, value: Option<T>) {
        self.def.push(i16::from(value.is_some()));
        self.values.extend(value);
    }

    /// Appends a required field of a row.
    pub(crate) fn required(&mut self, value: T) {
        self.values.push(value);
    }

    /// Appends a field of an item.
    pub(crate) fn item(&mut self, rep: i16, value: Option<T>) {
        self.rep.push(rep);
        self.def.push(1 + i16::from(value.is_some()));
        self.values.extend(value);
    }

    /// Appends a row without items.
    pub(crate) fn no_item(&mut self) {
        self.rep.push(0);
        self.def.push(0);
    }

    /// The rows that have a value, in a column with one level for each row.
    pub(crate) fn present(&self) -> impl Iterator<Item = usize> {
        self.def.iter().enumerate().filter(|(_, def)| **def == 1).map(|(row, _)| row)
    }

    /// One entry for each row of such a column: the next of `values` if the row has a value, otherwise `absent`.
    pub(crate) fn spread<'a, U: Copy>(&self, values: &'a [U], absent: U) -> Cow<'a, [U]> {
        if values.len() == self.def.len() {
            return Cow::Borrowed(values);
        }
        let mut all = vec![absent; self.def.len()];
        self.present().zip(values).for_each(|(row, value)| all[row] = *value);
        Cow::Owned(all)
    }

    /// Empties the column and keeps its memory.
    pub(crate) fn clear(&mut self) {
        self.values.clear();
        self.def.clear();
        self.rep.clear();
    }
}

/// Converts every value, or reports the first that cannot be converted.
#[inline]
pub(crate) fn try_map<'a, T, U: Copy>(
    values: &'a [T],
    mut convert: impl FnMut(&'a T) -> Option<U>,
) -> Result<Vec<U>, usize> {
    let Some(first) = values.first() else { return Ok(Vec::new()) };
    let mut all = vec![convert(first).ok_or(0usize)?; values.len()];
    for (at, (place, value)) in all.iter_mut().zip(values).enumerate() {
        *place = convert(value).ok_or(at)?;
    }
    Ok(all)
}
