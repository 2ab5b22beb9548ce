//! Keys and values as small integers.

use crate::event::Scalar;
use hashbrown::HashTable;
use rustc_hash::{FxBuildHasher, FxHashMap};
use std::hash::BuildHasher;

/// A key of one history: an index into its key table, dense from 0 in order of first appearance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct KeyId(pub u32);

impl KeyId {
    /// The index into per-key tables.
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

/// A value of one history. Integers stand for themselves; other scalars are numbered upwards from `i64::MIN`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ValueId(pub i64);

impl ValueId {
    /// The code of the scalar with this number in the table of values.
    pub(crate) fn numbered(number: u32) -> ValueId {
        ValueId(i64::MIN + i64::from(number))
    }
}

/// Integers below this bound are interned as text, so that the codes under it are free for interned scalars.
const FIRST_PLAIN: i64 = i64::MIN + (1 << 32);

/// A table from scalars to dense numbers and back.
#[derive(Debug, Clone, Default)]
pub struct Interner {
    // Two maps, so that text is looked up by `&str` without building a scalar.
    ints: FxHashMap<i64, u32>,
    strs: HashTable<Slot>,
    scalars: Vec<Scalar>,
}

/// The number of a text. With its hash beside it, the table grows without reading the texts again.
#[derive(Debug, Clone, Copy)]
struct Slot {
    hash: u32,
    id: u32,
}

fn hash_of(text: &str) -> u32 {
    (FxBuildHasher.hash_one(text) & u64::from(u32::MAX)).try_into().unwrap_or_default()
}

/// The table uses both ends of a hash.
fn widened(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

impl Interner {
    /// An empty table with room for this many texts.
    pub(crate) fn for_texts(count: usize) -> Self {
        Interner {
            strs: HashTable::with_capacity(count),
            scalars: Vec::with_capacity(count),
            ..Interner::default()
        }
    }

    /// The number of this text, if it was seen.
    pub(crate) fn get_str(&self, text: &str) -> Option<u32> {
        let hash = hash_of(text);
        let is_it = |slot: &Slot| {
            slot.hash == hash && matches!(self.resolve(slot.id), Scalar::Str(own) if **own == *text)
        };
        self.strs.find(widened(hash), is_it).map(|slot| slot.id)
    }

    /// Returns the id of this scalar, and assigns one if it is new. There must be no more than 2³² scalars.
    pub fn intern(&mut self, scalar: &Scalar) -> u32 {
        match scalar {
            Scalar::Int(i) => self.intern_int(*i),
            Scalar::Str(s) => self.intern_str(s),
        }
    }

    /// The number of this integer; allocates only when it is new.
    pub fn intern_int(&mut self, int: i64) -> u32 {
        if let Some(id) = self.ints.get(&int) {
            return *id;
        }
        let id = self.next_id();
        self.ints.insert(int, id);
        self.scalars.push(Scalar::Int(int));
        id
    }

    /// The number of this text; allocates only when it is new.
    pub fn intern_str(&mut self, text: &str) -> u32 {
        if let Some(id) = self.get_str(text) {
            return id;
        }
        let (id, hash) = (self.next_id(), hash_of(text));
        self.strs.insert_unique(widened(hash), Slot { hash, id }, |slot| widened(slot.hash));
        self.scalars.push(Scalar::Str(text.into()));
        id
    }

    /// Forgets every scalar from this number on.
    pub(crate) fn truncate(&mut self, len: usize) {
        while self.scalars.len() > len {
            match self.scalars.pop() {
                Some(Scalar::Int(i)) => self.ints.remove(&i),
                Some(Scalar::Str(s)) => {
                    let id = self.next_id();
                    let slot = self.strs.find_entry(widened(hash_of(&s)), |slot| slot.id == id);
                    slot.ok().map(|slot| slot.remove().0.id)
                }
                None => None,
            };
        }
    }

    fn next_id(&self) -> u32 {
        #[expect(clippy::expect_used, reason = "memory ends before 2^32 distinct scalars")]
        let id = u32::try_from(self.scalars.len()).expect("fewer than 2^32 scalars");
        id
    }

    /// The number of this scalar, if it was seen.
    pub fn get(&self, scalar: &Scalar) -> Option<u32> {
        match scalar {
            Scalar::Int(i) => self.ints.get(i).copied(),
            Scalar::Str(s) => self.get_str(s),
        }
    }

    /// The scalar with this id. Panics on an id from another table.
    pub fn resolve(&self, id: u32) -> &Scalar {
        &self.scalars[id as usize]
    }

    /// How many scalars there are.
    pub fn len(&self) -> usize {
        self.scalars.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.scalars.is_empty()
    }
}

/// A table of values in which integers cost nothing.
#[derive(Debug, Clone, Default)]
pub struct ValueTable {
    pub(crate) others: Interner,
}

impl ValueTable {
    /// The code of this value.
    pub fn intern(&mut self, value: &Scalar) -> ValueId {
        match value {
            Scalar::Int(i) if *i >= FIRST_PLAIN => ValueId(*i),
            other => ValueId::numbered(self.others.intern(other)),
        }
    }

    /// The code of this value, if it stands for itself or was seen.
    pub(crate) fn get(&self, value: &Scalar) -> Option<ValueId> {
        match value {
            Scalar::Int(i) if Self::is_plain(*i) => Some(ValueId(*i)),
            other => Some(ValueId::numbered(self.others.get(other)?)),
        }
    }

    /// Whether this integer stands for itself.
    pub(crate) fn is_plain(int: i64) -> bool {
        int >= FIRST_PLAIN
    }

    /// The code of this integer.
    #[inline]
    pub fn intern_int(&mut self, int: i64) -> ValueId {
        if Self::is_plain(int) {
            return ValueId(int);
        }
        ValueId::numbered(self.others.intern_int(int))
    }

    /// The code of this text.
    pub fn intern_str(&mut self, text: &str) -> ValueId {
        ValueId::numbered(self.others.intern_str(text))
    }

    /// How many values are numbered, that is, do not stand for themselves.
    pub(crate) fn len(&self) -> usize {
        self.others.len()
    }

    /// Forgets every numbered value from this number on.
    pub(crate) fn truncate(&mut self, len: usize) {
        self.others.truncate(len);
    }

    /// The value with this code. Panics on a code from another table.
    pub fn resolve(&self, id: ValueId) -> Scalar {
        if id.0 >= FIRST_PLAIN {
            return Scalar::Int(id.0);
        }
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "codes under FIRST_PLAIN are u32 + i64::MIN"
        )]
        self.others.resolve((id.0 - i64::MIN) as u32).clone()
    }
}
