//! Warnings about changes that are valid but risky, such as a pool that loses its monitor.
//!
//! Each check compares the old and the new configuration, so a risk is reported once, by the change that introduces it.

mod names;
mod pools;

pub use names::{aliases_to_sources, opened_pools};

#[cfg(test)]
mod tests;

use crate::config::Config;
use crate::error::Fault;

/// Returns a warning for each risk that `new` has and `old` does not. Each warning names the affected object.
///
/// To check a file on its own, pass an empty configuration as `old`.
pub fn risks(old: &Config, new: &Config) -> Vec<Fault> {
    let pools = pools::ChangedPools::new(old, new);
    let names = names::risks(old, new, pools.some_starts_failing_over());
    [placeholder_servers(old, new), names, pools.risks()].concat()
}

/// Reports the zones that gain a placeholder as a name server, such as the one that an import writes.
fn placeholder_servers(old: &Config, new: &Config) -> Vec<Fault> {
    let mut introduced = Vec::new();
    for (apex, zone) in &new.zones {
        let Some(server) = zone.placeholder_server() else { continue };
        let is_old = old.zones.get(apex).is_some_and(|zone| zone.placeholder_server().is_some());
        if is_old {
            continue;
        }
        let message = format!(
            "the name server {server} is a placeholder that resolvers cannot reach: name your nodes in the NS records"
        );
        introduced.push(Fault::new(format!("zones[{apex}]"), message));
    }
    introduced
}
