//! Finds the names whose answers come from given pools after a change, and the source of their answers before it.

use gslb_data_path::compile::Group;
use gslb_data_path::outlook::Outlook;
use gslb_model::all_down::families_of;
use gslb_model::record::rtype;
use gslb_model::{Config, DnsName, PolicyId, PoolId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of CNAME records that are followed.
const CHAIN_MAX: usize = 10;

/// The source of the addresses of a name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    Steered {
        pool: PoolId,
        policy: Option<PolicyId>,
        is_resolved: bool,
    },
    /// IPv4 and IPv6 records of a zone, or a CNAME to another operator's name. No monitor checks them, so they count as
    /// working.
    Fixed([bool; 2]),
}

impl Source {
    fn group(&self) -> Option<Group<'_>> {
        let Self::Steered { pool, policy, is_resolved } = self else { return None };
        Some(Group { pool, policy: policy.as_ref(), is_resolved: *is_resolved })
    }

    pub(super) fn outlook(&self, state: &State) -> Option<Outlook> {
        Outlook::eligible(state, self.group()?)
    }

    /// Returns the pool, followed by the fallback pool.
    pub(super) fn pools<'c>(&'c self, config: &'c Config) -> impl Iterator<Item = &'c PoolId> {
        let fallback =
            self.group().and_then(|group| config.policies.get(group.policy?)?.all_down.pool());
        self.group().map(|group| group.pool).into_iter().chain(fallback)
    }
}

/// Names that have addresses before a change, and that a steered name answers afterwards.
#[derive(Clone, Debug)]
pub(super) struct Dependent {
    pub(super) names: Vec<DnsName>,
    pub(super) old: Source,
    pub(super) new: Source,
}

/// Returns the existing names that depend on one of `pools` in `next`: steered names, and the owners of changed CNAME
/// records.
pub(super) fn dependents(old: &Config, next: &Config, pools: &BTreeSet<PoolId>) -> Vec<Dependent> {
    let mut names: Vec<DnsName> = next.names.keys().cloned().collect();
    for (apex, zone) in &next.zones {
        let Some(was) = old.zones.get(apex).filter(|was| *was != zone) else { continue };
        let added = zone.records.missing_in(&was.records);
        names.extend(added.filter(|it| it.rtype == rtype::CNAME).map(|it| it.owner_name()));
    }
    let [were_resolved, are_resolved] =
        [old, next].map(|it| it.resolved_names().into_iter().map(|it| &it.name).collect());
    let mut found: BTreeMap<_, Vec<DnsName>> = BTreeMap::new();
    for name in names {
        if let Some(new) = source(next, &are_resolved, &name)
            && new.pools(next).any(|pool| pools.contains(pool))
            && let Some(old) = source(old, &were_resolved, &name)
        {
            found.entry((old, new)).or_default().push(name);
        }
    }
    found.into_iter().map(|((old, new), names)| Dependent { names, old, new }).collect()
}

/// Returns the source of a name's addresses, or `None` if the name has none.
fn source(config: &Config, resolved: &BTreeSet<&DnsName>, name: &DnsName) -> Option<Source> {
    let mut name = name.clone();
    for followed in 0..CHAIN_MAX {
        if let Some(steered) = config.names.get(&name) {
            let (pool, policy) = (steered.pool.clone(), steered.policy.clone());
            return Some(Source::Steered { pool, policy, is_resolved: resolved.contains(&name) });
        }
        let Some(zone) = config.zone_of(&name) else {
            return (followed > 0).then_some(Source::Fixed([true; 2]));
        };
        let alias = zone.rrset(&name, rtype::CNAME).next();
        name = match alias.and_then(|record| DnsName::from_wire(record.rdata).ok()) {
            Some(target) => target,
            None if zone.records_of(&name).next().is_none() && !name.is_wildcard() => {
                name.parent()?.wildcard_below()?
            }
            None => {
                let has = families_of(&zone.addresses_of(&name));
                return (has.v4 || has.v6).then_some(Source::Fixed([has.v4, has.v6]));
            }
        };
    }
    None
}
