//! Checks the references between objects of different owners.
//!
//! An app may use the monitors and policies of the main file, and nothing else that it does not own. A name affects the
//! failback of its pools and publishes their addresses, so pools are never shared.

use super::{Owners, describe_owner};
use crate::document::has_secrets;
use crate::monitor::Check;
use crate::{AppId, Config, Faults, MonitorId, PoolId};

/// Checks the references of the objects in `users`, which are part of `config`.
pub(super) fn check(owners: &Owners, users: &Config, config: &Config) -> Faults {
    let mut errors = Faults::default();
    let monitor = |user, id: &MonitorId| monitor_error(owners, config, user, id);
    let pool = |user, id: &PoolId| {
        let owner = owners.pools.get(id);
        (owner != user && config.pools.contains_key(id)).then(|| foreign("pool", id, user, owner))
    };
    for (id, declared) in &users.monitors {
        let Check::Calculated(calculated) = &declared.check else { continue };
        for error in calculated.of.iter().filter_map(|it| monitor(owners.monitors.get(id), it)) {
            errors.add(format!("monitors[{id}].of"), error);
        }
    }
    for (id, declared) in users.pools.iter() {
        let mut used = declared.monitors();
        used.extend(&declared.monitor);
        for error in used.into_iter().filter_map(|it| monitor(owners.pools.get(id), it)) {
            errors.add(format!("pools[{id}].monitor"), error);
        }
    }
    for (id, declared) in &users.policies {
        if let Some(error) =
            declared.all_down.pool().and_then(|it| pool(owners.policies.get(id), it))
        {
            errors.add(format!("policies[{id}].fallback_pool"), error);
        }
    }
    for (name, declared) in users.names.iter() {
        let user = owners.names.get(name);
        for error in declared.pool_ids().filter_map(|it| pool(user, it)) {
            errors.add(format!("names[{name}].pool"), error);
        }
        if let Some(id) = &declared.policy
            && let Some(owner) = owners.policies.get(id).filter(|owner| Some(*owner) != user)
        {
            errors.add(format!("names[{name}].policy"), foreign("policy", id, user, Some(owner)));
        }
    }
    errors
}

fn foreign(
    kind: &str,
    id: &dyn std::fmt::Display,
    user: Option<&AppId>,
    owner: Option<&AppId>,
) -> String {
    let (user, owner) = (describe_owner(user), describe_owner(owner));
    format!("{user} cannot use {kind} {id}, which belongs to {owner}")
}

/// Returns why `user` may not use a monitor, or `None` if it may.
fn monitor_error(
    owners: &Owners,
    config: &Config,
    user: Option<&AppId>,
    id: &MonitorId,
) -> Option<String> {
    match owners.monitors.get(id) {
        owner if owner == user => return None,
        Some(owner) => return Some(foreign("monitor", id, user, Some(owner))),
        None => {}
    }
    let (app, leaves) = (user?, config.leaves(config.monitors.get(id)?));
    let closed = leaves
        .into_iter()
        .find(|leaf| (has_secrets(leaf) || !leaf.allow.is_empty()) && !leaf.apps.contains(app))?;
    Some(format!(
        "monitor {} has secret headers or `allow`, so app {app} can use it only if the main file lists the app there: \
         apps = [\"{app}\"]",
        closed.id
    ))
}
