//! Limits on the time and memory that a check may use.
//!
//! The checker reads no clock: the caller decides what a step costs. A search calls [`Budget::step`] from its inner
//! loops for every unit of work, with the bytes that it has allocated or freed since the last call.

/// The resource that ran out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Exhausted {
    /// The time limit was reached.
    Time,
    /// The memory limit was reached.
    Memory,
}

impl Exhausted {
    /// The reason code of an unknown verdict: `budget-time` or `budget-memory`.
    pub fn code(self) -> &'static str {
        match self {
            Exhausted::Time => "budget-time",
            Exhausted::Memory => "budget-memory",
        }
    }
}

/// The time and memory that a check may use. Any closure `FnMut(i64) -> Result<(), Exhausted>` is a budget.
pub trait Budget {
    /// Accounts for one unit of work that changed memory use by `bytes_delta`. A search calls it once per
    /// configuration, which takes a few microseconds at most; the near-linear monitors call it once per pass.
    ///
    /// # Errors
    /// The resource that ran out. The algorithm stops and its verdict is *unknown*.
    fn step(&mut self, bytes_delta: i64) -> Result<(), Exhausted>;
}

impl<F: FnMut(i64) -> Result<(), Exhausted>> Budget for F {
    fn step(&mut self, bytes_delta: i64) -> Result<(), Exhausted> {
        self(bytes_delta)
    }
}

/// A budget without limits. Use it only for histories that are known to be small.
#[derive(Debug, Clone, Copy, Default)]
pub struct Unlimited;

impl Budget for Unlimited {
    fn step(&mut self, _bytes_delta: i64) -> Result<(), Exhausted> {
        Ok(())
    }
}

/// A limit in steps and in bytes. The same history under the same limits always gets the same answer.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    steps_left: u64,
    bytes: i64,
    bytes_max: i64,
}

impl Limits {
    /// At most `steps` units of work and `bytes` of memory at any moment.
    pub fn new(steps: u64, bytes: u64) -> Self {
        Limits { steps_left: steps, bytes: 0, bytes_max: i64::try_from(bytes).unwrap_or(i64::MAX) }
    }
}

impl Budget for Limits {
    fn step(&mut self, bytes_delta: i64) -> Result<(), Exhausted> {
        self.bytes = self.bytes.saturating_add(bytes_delta);
        if self.bytes > self.bytes_max {
            return Err(Exhausted::Memory);
        }
        self.steps_left = self.steps_left.checked_sub(1).ok_or(Exhausted::Time)?;
        Ok(())
    }
}
