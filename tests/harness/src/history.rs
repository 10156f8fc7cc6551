//! Checks whether the history of concurrent operations on one register is linearizable.
//!
//! ```text
//! operations (start, end, result) -> search for an order in which each operation takes effect at one instant
//!                                    between its start and end -> linearizable, or the operation that cannot fit
//! ```
//!
//! The search is the algorithm of Wing and Gong with Lowe's cache ("Testing for linearizability", 2016). It builds an
//! order step by step, backtracks when a step does not fit, and never retries a set of steps that led to the same
//! value.
//!
//! An operation with an unknown outcome may take effect at any time after its start, or never. Trying all its positions
//! would take too long, so it is placed only directly before an operation whose result requires it. No other position
//! needs to be tried: if no client observed its effect, it can be treated as never having happened.

use std::collections::HashSet;

/// The value of a register. `None` if it was never set.
pub type RegisterValue = Option<u64>;

/// A client's request to a register, together with its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegisterOp {
    Read(RegisterValue),
    /// An unconditional write of this value.
    Write(RegisterValue),
    /// A compare-and-swap that writes `new` if the register holds `seen`.
    Swap {
        /// The value that the client expected the register to hold.
        seen: RegisterValue,
        new: RegisterValue,
        /// Whether the swap succeeded. `None` if the client got no reply.
        succeeded: Option<bool>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    pub client: usize,
    /// The start time, on the clock that the whole history shares.
    pub from: u64,
    /// The time of the reply. `None` if no reply came, in which case the operation may take effect later or never.
    pub to: Option<u64>,
    pub action: RegisterOp,
}

impl RegisterOp {
    /// Applies this operation to a register that holds `value`, and returns the new value. Returns `None` if the
    /// operation's recorded result is impossible for that `value`.
    fn step(self, value: RegisterValue) -> Option<RegisterValue> {
        match self {
            Self::Read(seen) => (seen == value).then_some(value),
            Self::Write(new) => Some(new),
            Self::Swap { seen, new, succeeded: Some(true) | None } => {
                (seen == value).then_some(new)
            }
            Self::Swap { seen, succeeded: Some(false), .. } => (seen != value).then_some(value),
        }
    }
}

impl Operation {
    fn is_lost(&self) -> bool {
        self.to.is_none()
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Bits(Vec<u64>);

impl Bits {
    fn zeros(count: usize) -> Self {
        Self(vec![0; count.div_ceil(64)])
    }

    fn flip(&mut self, at: usize) {
        self.0[at / 64] ^= 1 << (at % 64);
    }
}

/// The start or the end of an operation. These events form a doubly linked list, from which an operation's events are
/// removed when it is placed in the order.
struct Event {
    operation: usize,
    begins: bool,
    before: usize,
    after: usize,
}

/// The events in time order, between two sentinels that mark the ends of the list.
struct Events {
    all: Vec<Event>,
    /// For each operation, the index of its start event, and of its end event if it has one.
    positions: Vec<(usize, Option<usize>)>,
}

const HEAD: usize = 0;

impl Events {
    fn new(operations: &[Operation]) -> Self {
        let mut order: Vec<(u64, bool, usize)> = Vec::new();
        for (number, operation) in operations.iter().enumerate() {
            order.push((operation.from, false, number));
            order.extend(operation.to.map(|to| (to, true, number)));
        }
        // Starts sort before ends, so an operation that starts at the instant when another ends is concurrent with it.
        order.sort_unstable();
        let mut all = vec![Event { operation: 0, begins: false, before: HEAD, after: 1 }];
        let mut positions = vec![(0, None); operations.len()];
        for (index, (_, ends, operation)) in order.iter().enumerate() {
            let at = index + 1;
            match ends {
                true => positions[*operation].1 = Some(at),
                false => positions[*operation].0 = at,
            }
            all.push(Event { operation: *operation, begins: !ends, before: at - 1, after: at + 1 });
        }
        let last = all.len();
        all.push(Event { operation: 0, begins: false, before: last - 1, after: last });
        Self { all, positions }
    }

    fn first(&self) -> usize {
        self.all[HEAD].after
    }

    fn take(&mut self, operation: usize) {
        let (begins, ends) = self.positions[operation];
        for at in [Some(begins), ends].into_iter().flatten() {
            let (before, after) = (self.all[at].before, self.all[at].after);
            self.all[before].after = after;
            self.all[after].before = before;
        }
    }

    /// Reinserts an operation's events. Operations must be reinserted in the reverse order of their removal.
    fn put_back(&mut self, operation: usize) {
        let (begins, ends) = self.positions[operation];
        for at in [ends, Some(begins)].into_iter().flatten() {
            let (before, after) = (self.all[at].before, self.all[at].after);
            self.all[before].after = at;
            self.all[after].before = at;
        }
    }
}

/// Searches for a linearization of the operations on one initially empty register.
///
/// # Errors
/// If no linearization exists, describes the operation that cannot follow the longest valid prefix.
pub fn check(operations: &[Operation]) -> Result<(), String> {
    let mut events = Events::new(operations);
    let mut remaining = operations.iter().filter(|operation| !operation.is_lost()).count();
    let mut placed = Bits::zeros(operations.len());
    let mut tried = HashSet::new();
    let mut value: RegisterValue = None;
    // The order being tried, with the register's value before each operation.
    let mut order: Vec<(usize, RegisterValue)> = Vec::new();
    let mut longest: (usize, usize) = (0, 0);
    let mut at = events.first();
    while remaining > 0 {
        let event = &events.all[at];
        let operation = event.operation;
        if event.begins {
            let (action, lost) = (operations[operation].action, operations[operation].is_lost());
            // If the last placed operation has an unknown outcome, the next operation must depend on it. Skip this
            // operation if its result would also have been possible before that last operation.
            let preceding_lost = order.last().filter(|(last, _)| operations[*last].is_lost());
            let is_needed = preceding_lost.is_none_or(|(_, before)| action.step(*before).is_none());
            let next = action.step(value).filter(|_| is_needed).filter(|next| {
                placed.flip(operation);
                // If this operation has an unknown outcome, add the register's previous value to the cache key. That
                // value determines which operations may follow.
                let key = (placed.clone(), *next, lost.then_some(value));
                placed.flip(operation);
                tried.insert(key)
            });
            at = event.after;
            if let Some(next) = next {
                placed.flip(operation);
                order.push((operation, value));
                remaining -= usize::from(!lost);
                value = next;
                events.take(operation);
                at = events.first();
            }
            continue;
        }
        // This event is the end of an operation that has not been placed, so the current order is invalid. Backtrack.
        if order.len() >= longest.0 {
            longest = (order.len(), operation);
        }
        let Some((last, before)) = order.pop() else {
            return Err(explain(operations, longest));
        };
        placed.flip(last);
        remaining += usize::from(!operations[last].is_lost());
        value = before;
        events.put_back(last);
        at = events.all[events.positions[last].0].after;
    }
    Ok(())
}

fn explain(operations: &[Operation], (count, stuck): (usize, usize)) -> String {
    let stuck = &operations[stuck];
    let mut near: Vec<&Operation> = operations
        .iter()
        .filter(|other| {
            other.from <= stuck.to.unwrap_or(u64::MAX) && other.to.is_none_or(|to| to >= stuck.from)
        })
        .collect();
    near.sort_by_key(|operation| operation.from);
    let near: String = near.iter().map(|operation| format!("\n  {operation:?}")).collect();
    format!(
        "no order of these {} operations is possible: {count} fit, and {stuck:?} does not.\n\
         concurrent operations:{near}",
        operations.len()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn done(client: usize, from: u64, to: u64, action: RegisterOp) -> Operation {
        Operation { client, from, to: Some(to), action }
    }

    fn lost(client: usize, from: u64, action: RegisterOp) -> Operation {
        Operation { client, from, to: None, action }
    }

    fn swap(seen: RegisterValue, new: u64, succeeded: impl Into<Option<bool>>) -> RegisterOp {
        RegisterOp::Swap { seen, new: Some(new), succeeded: succeeded.into() }
    }

    use RegisterOp::{Read, Write};

    #[test]
    fn linearizable_histories_are_accepted() {
        let histories: [&[Operation]; 6] = [
            &[],
            &[
                done(0, 1, 2, Read(None)),
                done(0, 3, 4, Write(Some(1))),
                done(1, 5, 6, Read(Some(1))),
            ],
            // Reads that overlap a write may see the old or the new value, but never the old one after the new one.
            &[
                done(0, 1, 10, Write(Some(1))),
                done(1, 2, 3, Read(None)),
                done(1, 4, 5, Read(Some(1))),
                done(2, 6, 7, Read(Some(1))),
            ],
            // Only one of two swaps from the same value succeeds.
            &[done(0, 1, 5, swap(None, 1, true)), done(1, 1, 5, swap(None, 2, false))],
            // A write without a reply takes effect much later.
            &[
                lost(0, 1, Write(Some(1))),
                done(1, 2, 3, Write(Some(2))),
                done(1, 4, 5, Read(Some(2))),
                done(1, 6, 7, Read(Some(1))),
            ],
            // A swap without a reply takes effect, and makes a later swap fail.
            &[lost(0, 1, swap(None, 1, None)), done(1, 3, 4, swap(None, 2, false))],
        ];
        for history in histories {
            assert_eq!(check(history), Ok(()), "{history:?}");
        }
    }

    #[test]
    fn non_linearizable_histories_are_rejected() {
        let histories: [&[Operation]; 6] = [
            &[done(0, 1, 2, Write(Some(1))), done(1, 3, 4, Read(None))],
            // One reader sees the write, but a later reader does not.
            &[
                done(0, 1, 20, Write(Some(1))),
                done(1, 2, 3, Read(Some(1))),
                done(2, 4, 5, Read(None)),
            ],
            &[
                done(0, 1, 2, Write(Some(1))),
                done(0, 3, 4, Write(Some(2))),
                done(1, 5, 6, Read(Some(1))),
            ],
            &[done(0, 1, 2, swap(None, 1, true)), done(1, 3, 4, swap(None, 2, true))],
            // A swap fails although the register has the expected value.
            &[done(0, 1, 2, swap(None, 1, false)), done(0, 3, 4, Read(None))],
            // A write without a reply cannot take effect before it started.
            &[done(1, 1, 2, Read(Some(1))), lost(0, 3, Write(Some(1)))],
        ];
        for history in histories {
            let reason = check(history).expect_err(&format!("{history:?}"));
            assert!(reason.contains("does not"), "{reason}");
        }
    }

    /// Generates a long history from a correct register. The history must be linearizable, and must stop being so when
    /// one read is made stale.
    #[test]
    fn long_history_is_checked_correctly() {
        let mut random = crate::load::random::Random::new(7);
        let mut history = Vec::new();
        let (mut value, mut fresh, mut clock) = (None, 1, 0);
        for step in 0..2000 {
            // Each operation takes effect at `clock`, and starts and ends at random times around it.
            clock += 10;
            let (from, to) =
                (clock - (random.below(60) as u64).min(clock), clock + random.below(60) as u64);
            let action = match random.below(3) {
                0 => Read(value),
                1 => Write(Some(fresh)),
                _ => {
                    let seen = if random.below(2) == 0 { value } else { Some(fresh + 1_000_000) };
                    swap(seen, fresh, seen == value)
                }
            };
            value = action.step(value).unwrap();
            fresh += 1;
            let lost = random.below(40) == 0 && !matches!(action, Read(_));
            let action = match action {
                RegisterOp::Swap { seen, new, .. } if lost => {
                    RegisterOp::Swap { seen, new, succeeded: None }
                }
                action => action,
            };
            // The check ignores the client number, so any value works.
            let to = (!lost).then_some(to);
            history.push(Operation { client: step % 8, from, to, action });
        }
        assert_eq!(check(&history), Ok(()));
        let early = history.iter().position(|o| matches!(o.action, Read(Some(_)))).unwrap();
        let old = history[early].action;
        let late =
            history.iter().rposition(|o| matches!(o.action, Read(_)) && o.action != old).unwrap();
        history[late].action = old;
        assert!(check(&history).is_err());
    }
}
