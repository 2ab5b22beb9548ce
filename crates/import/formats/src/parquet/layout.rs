//! Where a file has the columns of a history, and how it nests them.
//!
//! Programs that rewrite a file keep the names of its columns. But many declare every field optional, and earlier releases
//! wrote `item` as a bare repeated group. That changes the definition levels, which are translated to those of [`crate::parquet::columns`].

use crate::parquet::columns::Column;
use parquet::schema::types::{ColumnDescPtr, ColumnDescriptor, SchemaDescriptor};

/// One column of a history in a file.
#[derive(Clone)]
pub(crate) struct Layout {
    /// Its position among the columns of the file.
    pub(crate) at: usize,
    /// How the file describes it.
    pub(crate) found: ColumnDescPtr,
    /// Our definition level for each of the file's; `None` for a null where something is required. Empty if they are the same.
    levels: Vec<Option<i16>>,
}

/// The name of a column without the groups that a list adds.
fn name(column: &ColumnDescriptor) -> String {
    match column.path().parts() {
        [list, .., field] => format!("{list}.{field}"),
        _ => column.name().to_owned(),
    }
}

/// Finds each of `ours` in a file. Its other columns are not read.
///
/// # Errors
/// Which column is missing or different.
pub(crate) fn find(ours: &[ColumnDescPtr], file: &SchemaDescriptor) -> Result<Vec<Layout>, String> {
    let one = |ours: &ColumnDescPtr| {
        let wanted = name(ours);
        let at = file.columns().iter().position(|column| name(column) == wanted);
        let at = at.ok_or_else(|| format!("it has no column {wanted}"))?;
        let found = file.column(at);
        let (is, should) = (found.physical_type(), ours.physical_type());
        if is != should {
            return Err(format!("its column {wanted} holds {is} instead of {should}"));
        }
        if found.max_rep_level() != ours.max_rep_level() {
            return Err(format!("its column {wanted} is nested differently"));
        }
        Ok(Layout { at, levels: levels(ours, &found), found })
    };
    ours.iter().map(one).collect()
}

fn levels(ours: &ColumnDescriptor, found: &ColumnDescriptor) -> Vec<Option<i16>> {
    let (present, our_present) = (found.max_def_level(), ours.max_def_level());
    let is_optional = |column: &ColumnDescriptor| column.self_type().is_optional();
    let levels: Vec<_> = (0..=present)
        .map(|level| match level {
            _ if level == present => Some(our_present),
            // The list of items is empty or null.
            _ if level < found.repeated_ancestor_def_level() => Some(0),
            _ if level + 1 == present && is_optional(found) && is_optional(ours) => {
                Some(our_present - 1)
            }
            _ => None,
        })
        .collect();
    if levels.iter().copied().eq((0..=our_present).map(Some)) { Vec::new() } else { levels }
}

impl Layout {
    /// Translates the definition levels of a batch.
    ///
    /// # Errors
    /// When something that every row or item has is null.
    pub(crate) fn translate<T>(&self, batch: &mut Column<T>) -> Result<(), String> {
        if self.levels.is_empty() {
            return Ok(());
        }
        if self.found.max_def_level() == 0 {
            // A required column stores no levels.
            batch.def.resize(batch.values.len(), 0);
        }
        for level in &mut batch.def {
            let ours = usize::try_from(*level).ok().and_then(|level| *self.levels.get(level)?);
            *level = ours.ok_or_else(|| format!("its column {} has a null", name(&self.found)))?;
        }
        Ok(())
    }
}
