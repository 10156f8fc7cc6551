//! Finds the pools of addresses that are set up to fail over, but have no monitor to detect a failure.
//!
//! Such a pool is valid, because an operator can drain its regions. Beside a monitor that nothing uses, it is almost
//! certainly a forgotten `monitor` line.

use crate::config::Config;
use crate::error::Fault;
use crate::id::{MonitorId, PoolId};
use crate::monitor::Check;
use crate::traffic::all_down::AllDown;
use crate::traffic::endpoint::{EndpointMonitor, Target};
use crate::traffic::pool::Pool;
use crate::traffic::steered::SteeredName;
use std::collections::BTreeSet;

/// Returns an error for each new or changed failover pool of `file` that has no monitor, if `file` also declares a
/// monitor that nothing uses. `new` is the whole configuration with `file` applied to `old`.
pub fn forgotten_monitors(old: &Config, new: &Config, file: &Config) -> Vec<Fault> {
    let mut pools = introduced(old, new);
    pools.retain(|id| file.pools.contains_key(*id));
    if pools.is_empty() {
        return Vec::new();
    }

    let used = used_monitors(new);
    let Some(unused) = file.monitors.keys().find(|id| !used.contains(id)) else {
        return Vec::new();
    };
    let message = format!(
        "the pool cannot fail over without a monitor, and nothing uses the monitor {unused}: add `monitor = \
         \"{unused}\"` to the pool, or `monitor = false` to its endpoints if only an operator should fail it over"
    );
    pools.into_iter().map(|id| Fault::new(format!("pools[{id}]"), message.as_str())).collect()
}

/// Returns a note for each new or changed failover pool that has no monitor.
pub fn unmonitored_failovers(old: &Config, new: &Config) -> Vec<Fault> {
    let message = "the pool has no monitor, so only an operator can fail it over";
    let pools = introduced(old, new).into_iter();
    pools.map(|id| Fault::new(format!("pools[{id}]"), message)).collect()
}

/// Returns the unmonitored failover pools of `new`, except those that `old` has in the same form and role.
fn introduced<'c>(old: &Config, new: &'c Config) -> BTreeSet<&'c PoolId> {
    let mut pools = unmonitored_failover_pools(new);
    if !pools.is_empty() {
        let known = unmonitored_failover_pools(old);
        pools.retain(|id| !known.contains(*id) || old.pools.get(*id) != new.pools.get(*id));
    }
    pools
}

fn unmonitored_failover_pools(config: &Config) -> BTreeSet<&PoolId> {
    let mut found = BTreeSet::new();
    for name in config.names.values() {
        for pool in config.pools_of(name) {
            if lacks_monitor(pool) && fails_over(config, name, pool) {
                found.insert(&pool.id);
            }
        }
    }
    found
}

/// Returns whether a pool has an address that nothing checks. `monitor = false` in an endpoint states that on purpose.
fn lacks_monitor(pool: &Pool) -> bool {
    pool.monitor.is_none()
        && pool.endpoints.iter().any(|endpoint| {
            matches!(endpoint.target, Target::Address(_))
                && endpoint.monitor == EndpointMonitor::Inherited
        })
}

/// Returns whether a name declares where the clients of a pool go after a failure: to the next region of a `failover`
/// filter, to a standby pool or to a fallback.
fn fails_over(config: &Config, name: &SteeredName, pool: &Pool) -> bool {
    let is_standby = name.entry_of(&pool.id).is_some_and(|entry| entry.weight == 0);
    if !is_standby && name.pools.iter().any(|entry| entry.weight == 0) {
        return true;
    }

    let Some(policy) = name.policy.as_ref().and_then(|id| config.policies.get(id)) else {
        return false;
    };
    matches!(policy.all_down, AllDown::Fallback(_))
        || (policy.failover().is_some() && pool.regions().len() > 1)
}

/// Returns the monitors that a pool, an endpoint or a calculated monitor refers to.
fn used_monitors(config: &Config) -> BTreeSet<&MonitorId> {
    let mut used = BTreeSet::new();
    for pool in config.pools.values() {
        used.extend(&pool.monitor);
        let endpoints = pool.endpoints.iter().chain(&pool.disabled);
        used.extend(endpoints.filter_map(|endpoint| pool.monitor_of(endpoint)));
    }
    for monitor in config.monitors.values() {
        if let Check::Calculated(calculated) = &monitor.check {
            used.extend(&calculated.of);
        }
    }
    used
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file whose pool `web` lacks the line that names its monitor.
    const FORGOTTEN: &str = r#"
regions = [{ id = "fra" }, { id = "iad" }]
monitors = [{ id = "check", kind = "icmp" }]
policies = [{ id = "first", filters = [{ kind = "failover", order = ["fra", "iad"] }] }]
names = [{ name = "www.a.example", pool = "web", policy = "first" }]
[[zones]]
name = "a.example"
records = """
@ 60 SOA ns1 host 1 2 3 4 5
@ 60 NS ns1
ns1 60 A 192.0.2.53
"""
[[pools]]
id = "web"
endpoints = [
  { id = "f1", region = "fra", address = "192.0.2.1" },
  { id = "i1", region = "iad", address = "192.0.2.2" },
]
[[pools]]
id = "spare"
endpoints = [{ id = "s1", region = "fra", address = "192.0.2.3" }]
"#;

    fn config(text: &str) -> Config {
        crate::document::read(text, None, &|_| Err(String::new())).unwrap()
    }

    /// Returns the numbers of errors and of notes for a change from `old` to the file `text`.
    fn counts(old: &Config, text: &str) -> [usize; 2] {
        let new = config(text);
        [forgotten_monitors(old, &new, &new).len(), unmonitored_failovers(old, &new).len()]
    }

    #[test]
    fn failover_pool_without_a_monitor_is_refused_only_beside_an_unused_monitor() {
        let policy = r#"pool = "web", policy = "first""#;
        let standby = r#"pools = [{ pool = "web" }, { pool = "spare", weight = 0 }]"#;
        for (from, to, expected) in [
            ("", "", [1, 1]),
            (policy, standby, [1, 1]),
            (r#"monitors = [{ id = "check", kind = "icmp" }]"#, "", [0, 1]),
            (r#"id = "spare""#, "id = \"spare\"\nmonitor = \"check\"", [0, 1]),
            (r#"id = "web""#, "id = \"web\"\nmonitor = \"check\"", [0, 0]),
            (policy, r#"pool = "web""#, [0, 0]),
            (policy, r#"pool = "spare", policy = "first""#, [0, 0]),
            (", address", ", monitor = false, address", [0, 0]),
            (r#"address = "192.0.2."#, r#"alias = "example.net.lb"#, [0, 0]),
        ] {
            assert_eq!(counts(&Config::default(), &FORGOTTEN.replace(from, to)), expected, "{to}");
        }
    }

    #[test]
    fn stored_pool_counts_only_if_it_changes_or_starts_to_fail_over() {
        let stored = config(FORGOTTEN);
        assert_eq!(counts(&stored, &FORGOTTEN.replace("192.0.2.3", "192.0.2.4")), [0, 0]);
        assert_eq!(counts(&stored, &FORGOTTEN.replace("192.0.2.1", "192.0.2.4")), [1, 1]);

        let without_policy = config(&FORGOTTEN.replace(r#", policy = "first""#, ""));
        assert_eq!(counts(&without_policy, FORGOTTEN), [1, 1]);
    }

    #[test]
    fn unused_monitor_of_another_file_refuses_nothing() {
        let whole = config(FORGOTTEN);
        let mut app = whole.clone();
        app.monitors.clear();
        assert!(forgotten_monitors(&Config::default(), &whole, &app).is_empty());
    }
}
