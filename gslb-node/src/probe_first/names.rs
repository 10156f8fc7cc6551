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
        /// See [`Group::split`].
        split: Option<(DnsName, usize)>,
    },
    /// IPv4 and IPv6 records of a zone, or a CNAME to another operator's name. No monitor checks them, so they count as
    /// working.
    Fixed([bool; 2]),
}

impl Source {
    pub(super) fn group(&self) -> Option<Group<'_>> {
        let Self::Steered { pool, policy, is_resolved, split } = self else { return None };
        let split = split.as_ref().map(|(name, at)| (name, *at));
        Some(Group { pool, policy: policy.as_ref(), is_resolved: *is_resolved, split })
    }

    pub(super) fn outlook(&self, state: &State) -> Option<Outlook> {
        Outlook::eligible(state, self.group()?)
    }

    /// Returns the pools, followed by the fallback pool.
    pub(super) fn pools<'c>(&'c self, config: &'c Config) -> impl Iterator<Item = &'c PoolId> {
        let fallback =
            self.group().and_then(|group| config.policies.get(group.policy?)?.all_down.pool());
        self.group().into_iter().flat_map(|group| group.pools_in(config)).chain(fallback)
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
        for (at, new) in sources(next, &are_resolved, &name).into_iter().flatten().enumerate() {
            if new.pools(next).any(|pool| pools.contains(pool))
                && let Some(old) = sources(old, &were_resolved, &name)
                && let Some(old) = old.get(at).or(old.first())
            {
                found.entry((old.clone(), new)).or_default().push(name.clone());
            }
        }
    }
    found.into_iter().map(|((old, new), names)| Dependent { names, old, new }).collect()
}

/// Returns the source of a name's addresses for each of its groups, or `None` if the name has none.
fn sources(config: &Config, resolved: &BTreeSet<&DnsName>, name: &DnsName) -> Option<Vec<Source>> {
    let mut name = name.clone();
    for followed in 0..CHAIN_MAX {
        if let Some(steered) = config.names.get(&name) {
            let source = |Group { pool, policy, is_resolved, split }: Group<'_>| Source::Steered {
                pool: pool.clone(),
                policy: policy.cloned(),
                is_resolved,
                split: split.map(|(name, at)| (name.clone(), at)),
            };
            return Some(Group::all_of(steered, resolved.contains(&name)).map(source).collect());
        }
        let Some(zone) = config.zone_of(&name) else {
            return (followed > 0).then(|| vec![Source::Fixed([true; 2])]);
        };
        let alias = zone.rrset(&name, rtype::CNAME).next();
        name = match alias.and_then(|record| DnsName::from_wire(record.rdata).ok()) {
            Some(target) => target,
            None if zone.records_of(&name).next().is_none() && !name.is_wildcard() => {
                name.parent()?.wildcard_below()?
            }
            None => {
                let has = families_of(&zone.addresses_of(&name));
                return (has.v4 || has.v6).then(|| vec![Source::Fixed([has.v4, has.v6])]);
            }
        };
    }
    None
}
