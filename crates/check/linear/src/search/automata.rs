//! The sequential objects that histories are checked against.

use crate::op::Op;
use crate::queue::{Discipline, QueueCall};
use crate::register::RegisterCall;
use crate::search::{Automaton, Role};
use std::collections::VecDeque;

/// A register with read, write and compare-and-set. Values are codes; `name` formats them.
pub struct CasRegister<'a> {
    /// The initial value.
    pub initial: u32,
    /// Formats a value code.
    pub name: &'a dyn Fn(u32) -> String,
}

impl Automaton for CasRegister<'_> {
    type State = u32;
    type Call = RegisterCall;

    fn initial(&self) -> u32 {
        self.initial
    }

    fn apply(&self, state: &u32, call: &RegisterCall) -> Option<u32> {
        match *call {
            RegisterCall::Read(v) => (*state == v).then_some(v),
            RegisterCall::Write(v) => Some(v),
            RegisterCall::Cas(from, to) => (*state == from).then_some(to),
            RegisterCall::Differs(v) => (*state != v).then_some(*state),
        }
    }

    fn role(&self, call: &RegisterCall) -> Role {
        match call {
            RegisterCall::Read(_) | RegisterCall::Differs(_) => Role::Observer,
            RegisterCall::Write(_) => Role::Overwrite,
            RegisterCall::Cas(_, _) => Role::Update,
        }
    }

    fn show_state(&self, state: &u32) -> String {
        (self.name)(*state)
    }

    fn show_call(&self, call: &RegisterCall) -> String {
        let name = self.name;
        match *call {
            RegisterCall::Read(v) => format!("read {}", name(v)),
            RegisterCall::Write(v) => format!("wrote {}", name(v)),
            RegisterCall::Cas(a, b) => format!("replaced {} by {}", name(a), name(b)),
            RegisterCall::Differs(v) => format!("found a value other than {}", name(v)),
        }
    }
}

/// An operation on one key of a string store.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum KvCall {
    /// A read that returned this string.
    Get(Box<str>),
    /// A write of this string.
    Put(Box<str>),
    /// This string is appended.
    Append(Box<str>),
}

/// One key of a string store with get, put and append; initially empty.
#[derive(Debug, Clone, Copy, Default)]
pub struct Kv;

impl Automaton for Kv {
    type State = Box<str>;
    type Call = KvCall;

    fn initial(&self) -> Box<str> {
        Box::default()
    }

    fn apply(&self, state: &Box<str>, call: &KvCall) -> Option<Box<str>> {
        match call {
            KvCall::Get(v) => (state == v).then(|| state.clone()),
            KvCall::Put(v) => Some(v.clone()),
            KvCall::Append(v) => Some(format!("{state}{v}").into_boxed_str()),
        }
    }

    fn role(&self, call: &KvCall) -> Role {
        match call {
            KvCall::Get(_) => Role::Observer,
            KvCall::Put(_) => Role::Overwrite,
            KvCall::Append(_) => Role::Update,
        }
    }

    fn weight(&self, state: &Box<str>) -> usize {
        state.len() + 16
    }

    fn show_state(&self, state: &Box<str>) -> String {
        shorten(state)
    }

    fn show_call(&self, call: &KvCall) -> String {
        match call {
            KvCall::Get(v) => format!("got {}", shorten(v)),
            KvCall::Put(v) => format!("put {}", shorten(v)),
            KvCall::Append(v) => format!("appended {}", shorten(v)),
        }
    }
}

/// A [`Kv`] that uses the strings read in a history to reduce the number of states.
///
/// A state that is not a prefix of any string that was read cannot be observed before the next put, whatever is appended to it.
/// All such states are merged into one. The others are prefixes of strings that were read.
#[derive(Debug, Clone, Default)]
pub struct ReadKv {
    /// The strings that were read, in order.
    read: Vec<Box<str>>,
    /// The key's initial value.
    initial: Box<str>,
}

/// A state of [`ReadKv`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum KvState {
    /// A prefix: the first `len` bytes of the first string, in sorted order, that was read and starts with them.
    Beginning {
        /// Its position among the strings that were read.
        first: u32,
        /// The length in bytes.
        len: u32,
    },
    /// A string that is not a prefix of any that was read.
    Other,
}

impl ReadKv {
    /// The model for these operations.
    pub fn new(ops: &[Op<KvCall>]) -> Self {
        let read = ops.iter().filter_map(|op| match &op.call {
            KvCall::Get(v) => Some(v.clone()),
            _ => None,
        });
        let mut read: Vec<Box<str>> = read.collect();
        read.sort_unstable();
        read.dedup();
        ReadKv { read, initial: Box::default() }
    }

    /// Sets the key's initial value.
    #[must_use]
    pub fn beginning_with(mut self, initial: &str) -> Self {
        self.initial = initial.into();
        self
    }

    /// The state whose string is the first `len` bytes of `head` and then `tail`. The strings that begin with `head` are adjacent
    /// from position `from` on.
    fn find(&self, from: u32, len: u32, tail: &str) -> KvState {
        let (from, at) = (from as usize, len as usize);
        let strings = &self.read[from..];
        let Some(head) = strings.first().map(|r| &r[..at]) else { return KvState::Other };
        let before = |r: &str| match r.get(..at) {
            Some(h) if h == head => &r[at..] < tail,
            Some(h) => h < head,
            None => r < head,
        };
        let skip = strings.partition_point(|r| before(r));
        let begins = |r: &str| r.starts_with(head) && r[at..].starts_with(tail);
        match strings.get(skip) {
            Some(found) if begins(found) => {
                let small = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
                KvState::Beginning { first: small(from + skip), len: small(at + tail.len()) }
            }
            _ => KvState::Other,
        }
    }
}

impl Automaton for ReadKv {
    type State = KvState;
    type Call = KvCall;

    fn initial(&self) -> KvState {
        self.find(0, 0, &self.initial)
    }

    fn apply(&self, state: &KvState, call: &KvCall) -> Option<KvState> {
        match (call, *state) {
            (KvCall::Get(v), KvState::Beginning { first, len }) => {
                (self.read[first as usize][..len as usize] == **v).then_some(*state)
            }
            (KvCall::Get(_), KvState::Other) => None,
            (KvCall::Put(v), _) => Some(self.find(0, 0, v)),
            (KvCall::Append(v), KvState::Beginning { first, len }) => {
                Some(self.find(first, len, v))
            }
            (KvCall::Append(_), KvState::Other) => Some(KvState::Other),
        }
    }

    fn role(&self, call: &KvCall) -> Role {
        Kv.role(call)
    }

    fn may_be_seen(&self, state: &KvState) -> bool {
        *state != KvState::Other
    }

    fn show_state(&self, state: &KvState) -> String {
        match *state {
            KvState::Beginning { first, len } => {
                shorten(&self.read[first as usize][..len as usize])
            }
            KvState::Other => "a string that no get returned".into(),
        }
    }

    fn show_state_after(&self, calls: &[&KvCall], _state: &KvState) -> String {
        let mut string = self.initial.clone();
        for call in calls {
            string = Kv.apply(&string, call).unwrap_or(string);
        }
        shorten(&string)
    }

    fn show_call(&self, call: &KvCall) -> String {
        Kv.show_call(call)
    }
}

/// A string in quotes, its middle left out when it is long.
fn shorten(s: &str) -> String {
    const ENDS: usize = 24;
    let chars: Vec<char> = s.chars().collect();
    if chars.len() <= 3 * ENDS {
        return format!("{s:?}");
    }
    let head: String = chars[..ENDS].iter().collect();
    let tail: String = chars[chars.len() - ENDS..].iter().collect();
    format!("{head:?} … {tail:?} ({} characters)", chars.len())
}

/// An operation on a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum MutexCall {
    /// The owner acquires the lock. The id distinguishes leases; the fencing token must increase from owner to owner.
    Acquire {
        /// The owner, if owners are checked.
        owner: Option<u32>,
        /// The id of this acquisition.
        id: u32,
        /// Its fencing token.
        token: Option<i64>,
    },
    /// The owner releases the lock.
    Release {
        /// The owner, if owners are checked.
        owner: Option<u32>,
    },
    /// The lease with this id expires.
    Expire(u32),
}

/// A lock, initially free.
#[derive(Debug, Clone, Copy, Default)]
pub struct Mutex {
    /// Whether the owner may acquire the lock again, and must then release it as many times.
    pub is_reentrant: bool,
    /// Whether the lock is a lease that expires. If so, a client may release a lock that it no longer holds.
    pub is_leased: bool,
}

/// The holder of a lock: the owner, the id of the acquisition, and the hold count.
pub type Held = (Option<u32>, u32, u32);

impl Automaton for Mutex {
    /// Who has the lock, and the greatest token so far.
    type State = (Option<Held>, i64);
    type Call = MutexCall;

    fn initial(&self) -> Self::State {
        (None, i64::MIN)
    }

    fn apply(&self, (held, last): &Self::State, call: &MutexCall) -> Option<Self::State> {
        match (*call, *held) {
            (MutexCall::Acquire { owner, id, token }, None) => {
                let is_new = token.is_none_or(|token| token > *last);
                is_new.then_some((Some((owner, id, 1)), token.unwrap_or(*last)))
            }
            (MutexCall::Acquire { owner, id, token }, Some((by, _, times))) => {
                let token = token.unwrap_or(*last);
                let is_again = self.is_reentrant && owner.is_some() && owner == by;
                (is_again && token >= *last).then_some((Some((by, id, times + 1)), token))
            }
            (MutexCall::Release { owner }, Some((by, id, times))) if owner == by => {
                Some(((times > 1).then(|| (by, id, times - 1)), *last))
            }
            (MutexCall::Release { .. }, _) => self.is_leased.then_some((*held, *last)),
            (MutexCall::Expire(over), Some((_, id, _))) => (over == id).then_some((None, *last)),
            (MutexCall::Expire(_), None) => None,
        }
    }

    fn role(&self, _call: &MutexCall) -> Role {
        Role::Update
    }

    fn show_state(&self, (held, last): &Self::State) -> String {
        let state = if held.is_some() { "the lock held" } else { "the lock free" };
        match *last {
            i64::MIN => state.into(),
            last => format!("{state}, last with token {last}"),
        }
    }

    fn show_call(&self, call: &MutexCall) -> String {
        match call {
            MutexCall::Acquire { token: Some(token), .. } => {
                format!("acquired the lock with token {token}")
            }
            MutexCall::Acquire { .. } => "acquired the lock".into(),
            MutexCall::Release { .. } => "released the lock".into(),
            MutexCall::Expire(_) => "lost the lock when it expired".into(),
        }
    }
}

/// One access of a transaction: a register's number and a value's code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Access {
    /// A read that returned this value.
    Read(u32, u32),
    /// A write of this value.
    Write(u32, u32),
}

/// Several registers, which each transaction reads and writes atomically.
pub struct MultiRegister<'a> {
    /// The initial value of each register.
    pub initial: Vec<u32>,
    /// Formats a register's number.
    pub key: &'a dyn Fn(u32) -> String,
    /// Formats a value code.
    pub name: &'a dyn Fn(u32) -> String,
}

impl Automaton for MultiRegister<'_> {
    type State = Box<[u32]>;
    type Call = Box<[Access]>;

    fn initial(&self) -> Box<[u32]> {
        self.initial.clone().into()
    }

    fn apply(&self, state: &Box<[u32]>, call: &Box<[Access]>) -> Option<Box<[u32]>> {
        let mut after = state.clone();
        for access in call {
            match *access {
                Access::Read(k, v) => (after[k as usize] == v).then_some(())?,
                Access::Write(k, v) => after[k as usize] = v,
            }
        }
        Some(after)
    }

    fn role(&self, call: &Box<[Access]>) -> Role {
        let reads = call.iter().all(|a| matches!(a, Access::Read(_, _)));
        if reads { Role::Observer } else { Role::Update }
    }

    fn weight(&self, state: &Box<[u32]>) -> usize {
        4 * state.len() + 16
    }

    fn show_state(&self, state: &Box<[u32]>) -> String {
        let pairs: Vec<String> = (0u32..)
            .zip(state)
            .map(|(k, v)| format!("{} = {}", (self.key)(k), (self.name)(*v)))
            .collect();
        pairs.join(", ")
    }

    fn show_call(&self, call: &Box<[Access]>) -> String {
        let parts: Vec<String> = call
            .iter()
            .map(|a| match *a {
                Access::Read(k, v) => format!("read {} = {}", (self.key)(k), (self.name)(v)),
                Access::Write(k, v) => format!("wrote {} = {}", (self.key)(k), (self.name)(v)),
            })
            .collect();
        parts.join(" and ")
    }
}

/// A queue, stack or priority queue, initially empty.
pub struct Buffer<'a> {
    /// The order in which values are removed.
    pub discipline: Discipline,
    /// Formats a value code.
    pub name: &'a dyn Fn(u32) -> String,
}

impl Automaton for Buffer<'_> {
    type State = VecDeque<u32>;
    type Call = QueueCall;

    fn initial(&self) -> VecDeque<u32> {
        VecDeque::new()
    }

    fn apply(&self, state: &VecDeque<u32>, call: &QueueCall) -> Option<VecDeque<u32>> {
        let mut after = state.clone();
        match *call {
            QueueCall::Enqueue(v) => {
                // Values that leave first are at the front.
                let at = match self.discipline {
                    Discipline::Fifo => after.len(),
                    Discipline::Lifo => 0,
                    Discipline::Priority => after.partition_point(|other| *other > v),
                };
                after.insert(at, v);
            }
            QueueCall::Dequeue(v) => (after.pop_front() == Some(v)).then_some(())?,
            QueueCall::Empty => after.is_empty().then_some(())?,
            QueueCall::Take => {
                after.pop_front();
            }
        }
        Some(after)
    }

    fn role(&self, call: &QueueCall) -> Role {
        if *call == QueueCall::Empty { Role::Observer } else { Role::Update }
    }

    fn weight(&self, state: &VecDeque<u32>) -> usize {
        4 * state.len() + 32
    }

    fn show_state(&self, state: &VecDeque<u32>) -> String {
        match state.front() {
            None => "the queue empty".into(),
            Some(v) => format!("{} at the front of {}", (self.name)(*v), state.len()),
        }
    }

    fn show_call(&self, call: &QueueCall) -> String {
        match *call {
            QueueCall::Enqueue(v) => format!("enqueued {}", (self.name)(v)),
            QueueCall::Dequeue(v) => format!("dequeued {}", (self.name)(v)),
            QueueCall::Empty => "found the queue empty".into(),
            QueueCall::Take => "dequeued something".into(),
        }
    }
}
