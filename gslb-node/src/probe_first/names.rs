//! Finds the names whose answers come from given pools after a change, and the source of their answers before it.

use gslb_model::all_down::families_of;
use gslb_model::pool::Families;
use gslb_model::record::rtype;
use gslb_model::{Config, DnsName, PoolId, SteeredName};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Maximum number of CNAME records that are followed.
const CHAIN_MAX: usize = 10;

/// The source of the addresses of a name.
#[derive(Clone, Debug)]
pub(super) enum Source {
    Steered(Arc<SteeredName>),
    /// Records of a zone, or a CNAME to another operator's name. No monitor checks them, so they count as working.
    Fixed(Families),
}

/// A name that has addresses before a change, and that a steered name answers afterwards.
#[derive(Clone, Debug)]
pub(super) struct Dependent {
    pub(super) name: DnsName,
    pub(super) old: Source,
    pub(super) new: Arc<SteeredName>,
}

/// Returns the pool of a steered name, followed by its fallback pool.
pub(super) fn pools_of<'c>(
    config: &'c Config,
    name: &'c SteeredName,
) -> impl Iterator<Item = &'c PoolId> {
    let policy = name.policy.as_ref().and_then(|id| config.policies.get(id));
    [&name.pool].into_iter().chain(policy.and_then(|policy| policy.all_down.pool()))
}

/// Returns the existing names that depend on one of `pools` in `next`: steered names, and the owners of changed CNAME
/// records.
pub(super) fn dependents(old: &Config, next: &Config, pools: &BTreeSet<PoolId>) -> Vec<Dependent> {
    let dependent = |name: DnsName| {
        let Source::Steered(new) = source(next, &name)? else { return None };
        if !pools_of(next, &new).any(|pool| pools.contains(pool)) {
            return None;
        }
        Some(Dependent { old: source(old, &name)?, name, new })
    };
    let mut names: Vec<DnsName> = next.names.keys().cloned().collect();
    for (apex, zone) in &next.zones {
        let Some(was) = old.zones.get(apex).filter(|was| *was != zone) else { continue };
        let added = zone.records.missing_in(&was.records);
        names.extend(added.filter(|it| it.rtype == rtype::CNAME).map(|it| it.owner_name()));
    }
    names.into_iter().filter_map(dependent).collect()
}

/// Returns the source of a name's addresses, or `None` if the name has none.
fn source(config: &Config, name: &DnsName) -> Option<Source> {
    let mut name = name.clone();
    for followed in 0..CHAIN_MAX {
        if let Some(steered) = config.names.get(&name) {
            return Some(Source::Steered(Arc::clone(steered)));
        }
        let Some(zone) = config.zone_of(&name) else {
            return (followed > 0).then_some(Source::Fixed(Families {
                v4: true,
                v6: true,
                alias: true,
            }));
        };
        let alias = zone.rrset(&name, rtype::CNAME).next();
        name = match alias.and_then(|record| DnsName::from_wire(record.rdata).ok()) {
            Some(target) => target,
            None if zone.records_of(&name).next().is_none() && !name.is_wildcard() => {
                name.parent()?.wildcard_below()?
            }
            None => {
                let addresses = zone.addresses_of(&name);
                return (!addresses.is_empty()).then(|| Source::Fixed(families_of(&addresses)));
            }
        };
    }
    None
}
