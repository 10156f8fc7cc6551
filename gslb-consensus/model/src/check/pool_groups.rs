//! Checks the groups of a name with several pools.

use crate::config::Config;
use crate::error::Faults;
use crate::traffic::steered::SteeredName;
use std::collections::BTreeSet;

pub(super) fn check(config: &Config, name: &SteeredName, errors: &mut Faults) {
    let is_manual = config.manual_order(name).is_some();
    let mut messages = BTreeSet::new();
    for group in name.groups() {
        let clients = match group.sources.first() {
            Some(source) => format!("the source {source}"),
            None => "clients without `sources`".to_owned(),
        };
        let mut seen = BTreeSet::new();
        if let Some(pool) = group.pool_ids().find(|pool| !seen.insert(*pool)) {
            messages.insert(format!("pool {pool} is listed twice for {clients}"));
        }
        if is_manual && group.entries.len() > 1 {
            messages.insert(format!(
                "several pools serve {clients}, so the policy cannot use manual failback: traffic would return to a \
                 pool as soon as it recovers"
            ));
        }
        // A signed denial of A records would also deny AAAA.
        let own = config.targets_in(group.pool_ids(), None);
        if !(own.v4 || own.alias) && config.families_of(name).v4 {
            messages.insert(format!(
                "the name has IPv4 addresses, but no pool for {clients} has one: add an IPv4 endpoint"
            ));
        }
    }
    for message in messages {
        errors.add(format!("names[{}].pools", name.name), message);
    }
}
