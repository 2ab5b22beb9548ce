//! Columns in memory, as they are written and read: levels beside the values that are there.
//!
//! Definition levels count what is there on the way to a value: for a column of `item` 0 is a row without items, 1 an
//! item without this field, 2 an item with it. A repetition level of 0 begins a row.

/// One column of a row group or of a batch.
#[derive(Debug, Default)]
pub(crate) struct Column<T> {
    pub(crate) values: Vec<T>,
    pub(crate) def: Vec<i16>,
    pub(crate) rep: Vec<i16>,
}

impl<T> Column<T> {
    /// Appends a field of a row that may be absent.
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

    /// What each level has: a value where its definition level is `full`.
    pub(crate) fn levels(&self, full: i16) -> impl Iterator<Item = Option<&T>> {
        let mut values = self.values.iter();
        self.def.iter().map(move |def| if *def == full { values.next() } else { None })
    }

    /// Forgets everything, keeping the memory.
    pub(crate) fn clear(&mut self) {
        self.values.clear();
        self.def.clear();
        self.rep.clear();
    }
}
