//! Warnings about changes that are valid but risky, such as a pool that loses its monitor.
//!
//! Each check compares the old and the new configuration, so a risk is reported once, by the change that introduces it.

mod names;
mod pools;

#[cfg(test)]
mod tests;

use crate::config::Config;
use crate::error::Fault;

/// Returns a warning for each risk that `new` has and `old` does not. Each warning names the affected object.
///
/// To check a file on its own, pass an empty configuration as `old`.
pub fn risks(old: &Config, new: &Config) -> Vec<Fault> {
    let pools = pools::ChangedPools::new(old, new);
    [names::risks(old, new, pools.some_starts_failing_over()), pools.risks()].concat()
}
