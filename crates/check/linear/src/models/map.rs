use super::{Codes, Value};
use crate::budget::Budget;
use crate::model::{CallOf, Model, by_search, part};
use crate::op::Op;
use crate::outcome::Answer;
use crate::register::{self, RegisterCall};
use crate::search::Role;
use std::collections::BTreeMap;
use std::marker::PhantomData;

/// A map, initially empty. Outputs match those of `HashMap`. Each key is checked separately.
#[derive(Debug, Clone)]
pub struct Map<K, V>(PhantomData<(K, V)>);

impl<K, V> Map<K, V> {
    /// An empty map.
    pub fn new() -> Self {
        Map(PhantomData)
    }
}

impl<K, V> Default for Map<K, V> {
    fn default() -> Self {
        Map::new()
    }
}

/// An operation on a [`Map`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum MapInput<K, V> {
    /// Returns the key's value.
    Get(K),
    /// Sets the key's value and returns the previous one.
    Insert(K, V),
    /// Sets the key's value and returns `None`: for stores that do not report the previous value.
    Put(K, V),
    /// Removes the key and returns its value.
    Remove(K),
}

impl<K, V> MapInput<K, V> {
    fn key(&self) -> &K {
        match self {
            MapInput::Get(k)
            | MapInput::Insert(k, _)
            | MapInput::Put(k, _)
            | MapInput::Remove(k) => k,
        }
    }
}

impl<K: Value + Ord, V: Value> Model for Map<K, V> {
    type State = BTreeMap<K, V>;
    type Input = MapInput<K, V>;
    type Output = Option<V>;

    fn initial(&self) -> BTreeMap<K, V> {
        BTreeMap::new()
    }

    fn apply(&self, map: &mut BTreeMap<K, V>, input: &MapInput<K, V>) -> Option<V> {
        match input {
            MapInput::Get(k) => map.get(k).cloned(),
            MapInput::Insert(k, v) => map.insert(k.clone(), v.clone()),
            MapInput::Put(k, v) => {
                map.insert(k.clone(), v.clone());
                None
            }
            MapInput::Remove(k) => map.remove(k),
        }
    }

    fn role(&self, input: &MapInput<K, V>) -> Role {
        if matches!(input, MapInput::Get(_)) { Role::Observer } else { Role::Update }
    }

    fn part(&self, input: &MapInput<K, V>) -> Option<u64> {
        Some(part(input.key()))
    }

    /// One key is a register: an insertion that returns the previous value is a compare-and-set.
    fn decide(&self, ops: &[Op<CallOf<Self>>], budget: &mut dyn Budget) -> Answer {
        let key = ops.first().map(|op| op.call.input.key());
        let mut codes: Codes<Option<V>> = Codes::new();
        let nothing = codes.code(&None);
        let known = ops.iter().map(|op| {
            if Some(op.call.input.key()) != key {
                return None;
            }
            let call = match (&op.call.input, &op.call.output) {
                (MapInput::Get(_), Some(found)) => RegisterCall::Read(codes.code(found)),
                (MapInput::Insert(_, v), Some(before)) => {
                    let before = codes.code(before);
                    RegisterCall::Cas(before, codes.code(&Some(v.clone())))
                }
                (MapInput::Insert(_, v) | MapInput::Put(_, v), None)
                | (MapInput::Put(_, v), Some(None)) => {
                    RegisterCall::Write(codes.code(&Some(v.clone())))
                }
                (MapInput::Remove(_), Some(None)) => RegisterCall::Read(nothing),
                (MapInput::Remove(_), Some(before)) => {
                    RegisterCall::Cas(codes.code(before), nothing)
                }
                (MapInput::Remove(_), None) => RegisterCall::Write(nothing),
                _ => return None,
            };
            Some(Op { process: op.process, invoke: op.invoke, ret: op.ret, call })
        });
        let Some(known) = known.collect::<Option<Vec<_>>>() else {
            return by_search(self, ops, budget);
        };
        let register = register::Register { ops: known, initial: nothing, aborted: Vec::new() };
        register::decide(&register, true, budget, &|code| codes.name(code)).1
    }
}
