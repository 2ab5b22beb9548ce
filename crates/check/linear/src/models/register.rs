use super::{Codes, Value};
use crate::budget::Budget;
use crate::model::{CallOf, Model, by_search};
use crate::op::Op;
use crate::outcome::Answer;
use crate::register::{self, RegisterCall};
use crate::search::Role;

/// A register with read, write and compare-and-set.
#[derive(Debug, Clone, Default)]
pub struct Register<V> {
    initial: V,
}

impl<V> Register<V> {
    /// A register with the value `initial`.
    pub fn new(initial: V) -> Self {
        Register { initial }
    }
}

/// An operation on a [`Register`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum RegisterInput<V> {
    /// Returns [`RegisterOutput::Value`].
    Read,
    /// Returns [`RegisterOutput::Written`].
    Write(V),
    /// If the register holds the first value, writes the second and returns [`RegisterOutput::Written`]. Otherwise returns
    /// [`RegisterOutput::Kept`].
    CompareAndSet(V, V),
    /// A compare-and-set that returns the previous value as [`RegisterOutput::Value`], like an atomic's `compare_exchange`
    /// does in both `Ok` and `Err`.
    CompareExchange(V, V),
}

/// The output of an operation on a [`Register`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum RegisterOutput<V> {
    /// The value that was read.
    Value(V),
    /// The new value was written.
    Written,
    /// The register did not hold the expected value and is unchanged.
    Kept,
}

impl<V: Value> Model for Register<V> {
    type State = V;
    type Input = RegisterInput<V>;
    type Output = RegisterOutput<V>;

    fn initial(&self) -> V {
        self.initial.clone()
    }

    fn apply(&self, state: &mut V, input: &RegisterInput<V>) -> RegisterOutput<V> {
        match input {
            RegisterInput::Read => return RegisterOutput::Value(state.clone()),
            RegisterInput::CompareAndSet(from, _) if from != state => return RegisterOutput::Kept,
            RegisterInput::Write(to) | RegisterInput::CompareAndSet(_, to) => *state = to.clone(),
            RegisterInput::CompareExchange(from, to) => {
                let after = if from == state { to } else { &*state }.clone();
                return RegisterOutput::Value(std::mem::replace(state, after));
            }
        }
        RegisterOutput::Written
    }

    fn role(&self, input: &RegisterInput<V>) -> Role {
        match input {
            RegisterInput::Read => Role::Observer,
            RegisterInput::Write(_) => Role::Overwrite,
            RegisterInput::CompareAndSet(_, _) | RegisterInput::CompareExchange(_, _) => {
                Role::Update
            }
        }
    }

    fn decide(&self, ops: &[Op<CallOf<Self>>], budget: &mut dyn Budget) -> Answer {
        let mut codes = Codes::new();
        let initial = codes.code(&self.initial);
        let known = ops.iter().map(|op| {
            let call = match (&op.call.input, &op.call.output) {
                (RegisterInput::Read, Some(RegisterOutput::Value(v))) => {
                    RegisterCall::Read(codes.code(v))
                }
                (RegisterInput::Write(v), None | Some(RegisterOutput::Written)) => {
                    RegisterCall::Write(codes.code(v))
                }
                (RegisterInput::CompareAndSet(a, b), None | Some(RegisterOutput::Written))
                | (RegisterInput::CompareExchange(a, b), None) => {
                    RegisterCall::Cas(codes.code(a), codes.code(b))
                }
                (RegisterInput::CompareExchange(a, b), Some(RegisterOutput::Value(v)))
                    if a == v =>
                {
                    RegisterCall::Cas(codes.code(a), codes.code(b))
                }
                (RegisterInput::CompareExchange(_, _), Some(RegisterOutput::Value(v))) => {
                    RegisterCall::Read(codes.code(v))
                }
                (RegisterInput::CompareAndSet(a, _), Some(RegisterOutput::Kept)) => {
                    RegisterCall::Differs(codes.code(a))
                }
                _ => return None,
            };
            Some(Op { process: op.process, invoke: op.invoke, ret: op.ret, call })
        });
        let Some(known) = known.collect::<Option<Vec<_>>>() else {
            return by_search(self, ops, budget);
        };
        let register = register::Register { ops: known, initial, aborted: Vec::new() };
        register::decide(&register, true, budget, &|code| codes.name(code)).1
    }
}
