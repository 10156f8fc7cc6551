//! Finds risky changes to steered names.

use super::pools::{has_failover, lost_protection};
use crate::config::Config;
use crate::differing::differing;
use crate::dns::name::DnsName;
use crate::document::units::format_ms;
use crate::error::Fault;
use crate::filter::Filter;
use crate::id::PoolId;
use crate::traffic::all_down::AllDown;
use crate::traffic::steered::SteeredName;
use crate::{Pool, Target};
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The shortest TTL that is reported for a name that fails over, in seconds.
const LONG_TTL_S: u32 = 3_600;

/// The steered names that move from one pool to another, by old and new pool.
type Moves<'c> = BTreeMap<(&'c PoolId, &'c PoolId), Vec<&'c SteeredName>>;

/// Returns the risks of the names that change. With `checks_all_ttls`, also checks the TTLs of the other names.
pub(super) fn risks(old: &Config, new: &Config, checks_all_ttls: bool) -> Vec<Fault> {
    let changed = differing(&old.names, &new.names);
    let (mut moves, mut risks) = (Moves::new(), Vec::new());
    for name in &changed {
        let (Some(was), Some(name)) = (old.names.get(*name), new.names.get(*name)) else {
            continue;
        };
        if !name.uses_pool(&was.pool) {
            moves.entry((&was.pool, &name.pool)).or_default().push(name);
        }
        risks.extend(lost_policy((old, was), (new, name)));
    }
    let zones = differing(&old.zones, &new.zones);
    let owners = if zones.is_empty() { changed.clone() } else { new.names.keys().collect() };
    risks.extend(owners.into_iter().filter_map(|name| hidden_address(old, new, name)));
    let candidates = if checks_all_ttls { new.names.keys().collect() } else { changed };
    let candidates = candidates.into_iter().filter_map(|name| new.names.get(name));
    risks.extend(candidates.filter_map(|name| long_ttl(old, new, name)));
    [swapped_pools(&moves), weaker_pools(old, new, &moves), opened_pools(old, new), risks].concat()
}

/// Reports the names that gain a CNAME to a name with `sources`. This is no part of `risks`, because files that passed
/// `validate --strict` must keep passing.
pub fn aliases_to_sources(old: &Config, new: &Config) -> Vec<Fault> {
    let known = cnames_to_sources(old);
    let note = |(name, target): &(&DnsName, &DnsName)| {
        let message = format!(
            "its CNAME to {target} follows only the health of the public pools, so clients in the `sources` of that \
             name stay there if their own pool fails. To let them fail over, give this name a pool with `sources`"
        );
        Fault::new(format!("names[{name}]"), message)
    };
    cnames_to_sources(new).difference(&known).map(note).collect()
}

fn cnames_to_sources(config: &Config) -> BTreeSet<(&DnsName, &DnsName)> {
    let has_sources = |name: &SteeredName| name.pools.iter().any(|it| !it.sources.is_empty());
    let targets =
        BTreeMap::from_iter(config.endpoints_with_host_names().filter_map(|(pool, it)| {
            let Target::Alias(host) = &it.target else { return None };
            Some((&pool.id, &config.names.get(host).filter(|it| has_sources(it))?.name))
        }));
    let names = config.names.values().take_while(|_| !targets.is_empty());
    names
        .filter_map(|name| {
            let target = name.pool_ids().find_map(|id| targets.get(id))?;
            (!has_sources(name) && !config.resolves_aliases(name)).then_some((&name.name, *target))
        })
        .collect()
}

fn risk(name: &SteeredName, message: String) -> Fault {
    Fault::new(format!("names[{}]", name.name), message)
}

/// Formats the first of `names`, and the number of the others.
fn first_and_more(names: &[&SteeredName]) -> String {
    match names {
        [] => String::new(),
        [only] => only.name.to_string(),
        [first, others @ ..] => format!("{} (and {} more)", first.name, others.len()),
    }
}

/// Reports each pair of pools between which names move in both directions.
fn swapped_pools(moves: &Moves<'_>) -> Vec<Fault> {
    let mut risks = Vec::new();
    for (&(from, to), names) in moves.iter().filter(|((from, to), _)| from < to) {
        let (Some(first), Some(others)) = (names.first(), moves.get(&(to, from))) else { continue };
        let (names, others) = (first_and_more(names), first_and_more(others));
        let message = format!(
            "{names} and {others} swap their pools {from} and {to}, so the clients of each name reach the servers of \
             the other"
        );
        risks.push(risk(first, message));
    }
    risks
}

/// Reports the names that move to a pool with less protection against failures.
fn weaker_pools(old: &Config, new: &Config, moves: &Moves<'_>) -> Vec<Fault> {
    let mut risks = Vec::new();
    for (&(from, to), names) in moves {
        let (Some(first), Some(was), Some(pool)) =
            (names.first(), old.pools.get(from), new.pools.get(to))
        else {
            continue;
        };
        let names = first_and_more(names);
        for loss in lost_protection((old, was), (new, pool)) {
            risks.push(risk(first, format!("{names} moves from pool {from} to {to} and {loss}")));
        }
    }
    risks
}

/// Reports a static address at a steered name. The pool answers both A and AAAA queries, even if it has one family.
fn hidden_address(old: &Config, new: &Config, name: &DnsName) -> Option<Fault> {
    let first = |config: &Config| config.zone_of(name)?.addresses_of(name).into_iter().next();
    let (address, steered) = (first(new)?, new.names.get(name)?);
    let is_known = old.names.contains_key(name) && first(old) == Some(address);
    (!is_known).then(|| {
        let pool = &steered.pool;
        risk(
            steered,
            format!(
                "the steered name hides the static address {address}: move it into pool {pool}"
            ),
        )
    })
}

/// Returns the pools of a name that every client can get. A prefix of length 0 restricts nobody.
fn open_pools<'c>(
    config: &'c Config,
    name: &'c SteeredName,
) -> impl Iterator<Item = &'c Arc<Pool>> {
    let for_all =
        name.pools.iter().filter(|it| it.sources.iter().any(|prefix| prefix.length() == 0));
    name.public_pools().chain(for_all.map(|it| &it.pool)).filter_map(|id| config.pools.get(id))
}

/// Returns the targets that `names` give only to some sources.
fn private_targets<'c>(config: &'c Config, names: &[&'c Arc<SteeredName>]) -> BTreeSet<&'c Target> {
    let limited = names.iter().flat_map(|name| &name.pools).filter(|it| !it.sources.is_empty());
    let limited = BTreeSet::from_iter(limited.map(|it| &it.pool));
    let pools = limited.iter().filter_map(|id| config.pools.get(*id));
    let mut targets =
        BTreeSet::from_iter(pools.flat_map(|pool| &pool.endpoints).map(|it| &it.target));
    let mut seen = BTreeSet::new();
    let open =
        names.iter().take_while(|_| !limited.is_empty()).flat_map(|name| open_pools(config, name));
    for endpoint in open.filter(|pool| seen.insert(&pool.id)).flat_map(|pool| &pool.endpoints) {
        targets.remove(&endpoint.target);
    }
    targets
}

/// Reports each name that gives everybody the addresses that it limited with `sources`, also if the name or its pool is
/// renamed. Other names may share those addresses, as services behind one ingress do.
pub fn opened_pools(old: &Config, new: &Config) -> Vec<Fault> {
    let changed = differing(&old.names, &new.names);
    let removed = changed
        .iter()
        .filter(|it| !new.names.contains_key(**it))
        .filter_map(|it| old.names.get(*it));
    let mut released = private_targets(old, &Vec::from_iter(removed));
    if !released.is_empty() {
        released = &released & &private_targets(old, &Vec::from_iter(old.names.values()));
        let added = changed.iter().filter(|it| !old.names.contains_key(**it));
        for target in added.flat_map(|it| private_targets(new, new.names.get(*it).as_slice())) {
            released.remove(target);
        }
    }
    let mut risks = Vec::new();
    for name in changed.into_iter().filter_map(|it| new.names.get(it)) {
        let here = private_targets(old, old.names.get(&name.name).as_slice());
        let is_opened = |pool: &&Arc<Pool>| {
            [&here, &released].iter().any(|private| {
                !private.is_empty() && pool.endpoints.iter().any(|it| private.contains(&it.target))
            })
        };
        let message =
            |id| format!("pool {id} loses its `sources`, so every client can get its addresses");
        risks.extend(
            open_pools(new, name).filter(is_opened).map(|pool| risk(name, message(&pool.id))),
        );
    }
    risks
}

/// Reports a name that loses a policy which prefers some regions to others.
fn lost_policy(
    (old, was): (&Config, &SteeredName),
    (new, name): (&Config, &SteeredName),
) -> Option<Fault> {
    let policy = old.policies.get(was.policy.as_ref().filter(|_| name.policy.is_none())?)?;
    let has_preference = policy.filters.iter().any(|filter| *filter != Filter::Weighted);
    if !has_preference || new.pools.get(&name.pool)?.regions().len() <= 1 {
        return None;
    }
    let id = &policy.id;
    let message = format!(
        "the name loses its policy {id}, so its clients are spread over all regions by weight"
    );
    Some(risk(name, message))
}

/// Reports a name that fails over and has a long TTL, unless the name already failed over with a TTL at least as long.
fn long_ttl(old: &Config, new: &Config, name: &SteeredName) -> Option<Fault> {
    let is_known = |was: &SteeredName| was.ttl >= name.ttl && fails_over(old, was);
    let is_introduced = name.ttl >= LONG_TTL_S
        && fails_over(new, name)
        && !old.names.get(&name.name).is_some_and(|was| is_known(was));
    if !is_introduced {
        return None;
    }
    let ttl = name.ttl;
    let duration = format_ms(u64::from(ttl) * 1_000);
    let message = format!(
        "the name fails over, but with a TTL of {ttl} resolvers keep a failed endpoint for up to {duration}"
    );
    Some(risk(name, message))
}

/// Returns whether a name is set up to move its clients away from a failed endpoint.
fn fails_over(config: &Config, name: &SteeredName) -> bool {
    let policy = name.policy.as_ref().and_then(|id| config.policies.get(id));
    config.pools_of(name).any(|pool| has_failover(pool))
        || name.groups().iter().any(|group| group.entries.len() > 1)
        || policy.is_some_and(|policy| {
            policy.failover().is_some() || matches!(policy.all_down, AllDown::Fallback(_))
        })
}
