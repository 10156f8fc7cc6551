//! Refuses a change after which the writers of a database would get a server that is not at its active site.
//!
//! Writers use a name with `single_site`, or a CNAME that leads to it. The check resolves these names in the new state,
//! so it does not matter whether they are still steered.

use super::Case;
use super::answers::undone_newest_apply;
use crate::context::Result;
use crate::context::text::{first_and_more, without_dot};
use gslb_model::host_name::{CHAIN_MAX, HostName};
use gslb_model::record::rtype;
use gslb_model::{Config, DnsName, Endpoint, PoolId, RegionId, SteeredName, Target, differing};
use gslb_state::State;
use gslb_state::safety::{Risk, Rule};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// Number of earlier configurations that are searched for a server which no pool has now. Each has to be reconstructed.
const EARLIER_CONFIGS_MAX: usize = 5;

/// The regions in which each server is declared.
type Regions = BTreeMap<Target, BTreeSet<RegionId>>;

/// A wrong place to which writers would go.
enum Destination {
    /// A server of this site, which is not the active one.
    Site(RegionId),
    /// A pool that belongs to other names.
    Pool(PoolId),
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Site(region) => write!(f, "a server of {region}, which is not the active site"),
            Self::Pool(pool) => write!(f, "pool {pool}, which serves names without single_site"),
        }
    }
}

/// Checks an apply or a record command. `switching` has the names whose switch is already reported.
pub(super) async fn check(case: &mut Case, switching: BTreeSet<DnsName>) -> Result<()> {
    let is_checked = case.put().is_some() || (case.edits_risky_records() && !case.is_revert());
    if !is_checked || case.before.config.names.index().single_site.is_empty() {
        return Ok(());
    }
    let Some([old, new]) = case.settled() else { return Ok(()) };
    let undone_ms = undone_newest_apply(case);

    let found =
        case.compute(move || Change::new(&old, &new).wrong_moves(&switching, undone_ms)).await?;
    if !found.is_empty() {
        let problem = format!("this sends the writers of {}", first_and_more(found.iter()));
        case.flag_by_rule(&Rule::ProtectAnswers, Risk::SwitchesSite, problem, "");
    }
    Ok(())
}

struct Change<'s> {
    old: &'s State,
    new: &'s State,
    /// The servers of all pools before the change.
    current_servers: OnceCell<Regions>,
    /// The servers of earlier configurations, each with its most recent regions.
    earlier_servers: OnceCell<Regions>,
}

impl<'s> Change<'s> {
    fn new(old: &'s State, new: &'s State) -> Self {
        Self { old, new, current_servers: OnceCell::new(), earlier_servers: OnceCell::new() }
    }

    /// Describes the names whose writers would go to a wrong place. `undone_ms` is the time of the apply that the
    /// change undoes, if that apply is the newest.
    fn wrong_moves(&self, switching: &BTreeSet<DnsName>, undone_ms: Option<u64>) -> Vec<String> {
        let mut found = Vec::new();
        for (name, database) in self.writer_names() {
            if !switching.contains(&name)
                && let Some(to) = self.wrong_destination(&name, database)
                && undone_ms.is_none_or(|at_ms| self.is_unsafe_undo(&name, database, &to, at_ms))
            {
                found.push(format!("{} to {to}", without_dot(&name)));
            }
        }
        found
    }

    /// Returns the names of writers that the change may affect, each with its database in the old configuration.
    fn writer_names(&self) -> BTreeMap<DnsName, &'s SteeredName> {
        let (old, new) = (self.old, self.new);
        let mut names = BTreeMap::new();
        let mut aliases = self.changed_cnames();

        if !(Arc::ptr_eq(&old.config, &new.config) && old.has_same_hosts(new)) {
            for database in old.config.names.values().filter(|name| name.single_site) {
                names.insert(database.name.clone(), &**database);
                // A record in the traffic file hides a dynamic CNAME.
                aliases.extend(old.dynamic_records.pointers().leading_to(&database.name));
            }
            let inheritances = old.inheritances(&new.config);
            for steered in new.config.names.values().filter(|name| name.single_site) {
                let origin =
                    inheritances.get(&steered.name).map_or(&steered.name, |heir| &heir.origin);
                if let Some(database) = old.config.names.get(origin) {
                    names.insert(steered.name.clone(), &**database);
                }
            }
        }

        for alias in aliases {
            // If the alias still leads to the same name, the verdict on that name covers it.
            if let HostName::Steered(target) = old.host_name(&alias)
                && let Some(database) =
                    old.config.names.get(&target).filter(|name| name.single_site)
                && new.host_name(&alias) != HostName::Steered(target)
                && !self.moves_to_added_name(&alias, database)
            {
                names.insert(alias, &**database);
            }
        }
        names
    }

    /// Returns whether an alias moves to a name without `single_site` that the change adds beside the `database`. A
    /// CNAME does not show whether its clients write, but a name that was declared for them is no mix-up of names.
    fn moves_to_added_name(&self, alias: &DnsName, database: &SteeredName) -> bool {
        let HostName::Steered(target) = self.new.host_name(alias) else { return false };
        let names = &self.new.config.names;
        !self.old.config.names.contains_key(&target)
            && names.get(&target).is_some_and(|added| !added.single_site)
            && names.get(&database.name).is_some_and(|kept| kept.single_site)
    }

    /// Returns the owners of the static and dynamic CNAME records that the change removes or replaces.
    fn changed_cnames(&self) -> Vec<DnsName> {
        let (old, new) = (self.old, self.new);
        let mut records = Vec::new();
        for apex in differing(&old.config.zones, &new.config.zones) {
            if let Some(before) = old.config.zones.get(apex)
                && let Some(after) = new.config.zones.get(apex)
            {
                records.extend(before.records.missing_in(&after.records));
            }
        }
        for entry in old.dynamic_records.differing(&new.dynamic_records) {
            records.extend(entry.old.into_iter().flat_map(|before| before.iter()));
        }
        records
            .iter()
            .filter(|record| record.rtype == rtype::CNAME)
            .map(|record| record.owner_name())
            .collect()
    }

    /// Returns where the writers that use `name` would go, unless they stay at the active site of their `database`.
    fn wrong_destination(&self, name: &DnsName, database: &SteeredName) -> Option<Destination> {
        let (old, new) = (self.old, self.new);
        // The removal of `single_site` has its own finding.
        if database.name == *name
            && new.config.names.get(name).is_some_and(|name| !name.single_site)
        {
            return None;
        }
        let active = old.active_regions_of(database)?;
        let endpoints = old.config.pools_of(database).flat_map(|pool| pool.declared());
        let own = regions_of_servers(old, endpoints);
        let served = served_by(new, name);

        for server in &served {
            // A replica can also be known only from the pool of the readers.
            let known = own.get(server).or_else(|| self.regions_in_any_pool(server));
            if let Some(regions) = known
                && !active.iter().any(|site| regions.contains(*site))
                && let Some(region) = regions.first()
            {
                return Some(Destination::Site(region.clone()));
            }
        }
        if served.iter().any(|server| own.contains_key(server)) {
            return None;
        }
        self.pool_of_other_names(name).filter(|pool| *pool != database.pool).map(Destination::Pool)
    }

    /// Returns the regions that have a server now, or else those that had it last.
    fn regions_in_any_pool(&self, server: &Target) -> Option<&BTreeSet<RegionId>> {
        let current =
            self.current_servers.get_or_init(|| regions_in_config(self.old, &self.old.config));
        if let Some(regions) = current.get(server) {
            return Some(regions);
        }
        self.earlier_servers.get_or_init(|| earlier_servers(self.old)).get(server)
    }

    /// Returns the pool that a name gets, if only names without `single_site` have used that pool so far.
    fn pool_of_other_names(&self, name: &DnsName) -> Option<PoolId> {
        let HostName::Steered(target) = self.new.host_name(name) else { return None };
        let pool = &self.new.config.names.get(&target)?.pool;
        if self.old.is_single_site(pool) {
            return None;
        }
        let is_used = self.old.config.names.values().any(|other| other.pool == *pool);
        is_used.then(|| pool.clone())
    }

    /// Returns whether a finding also applies to the undo of the newest apply, which was made at `applied_ms`.
    fn is_unsafe_undo(
        &self,
        name: &DnsName,
        database: &SteeredName,
        destination: &Destination,
        applied_ms: u64,
    ) -> bool {
        // As for a switch, the site to which a name with `single_site` returns may have missed writes.
        let is_single_site = self.new.config.names.get(name).is_some_and(|name| name.single_site);
        matches!(destination, Destination::Site(_))
            && (is_single_site || self.old.has_switched_since(database, applied_ms))
    }
}

/// Returns the servers that the clients of a name can get, without a switch of a name with `single_site`.
fn served_by(state: &State, name: &DnsName) -> BTreeSet<Target> {
    let mut servers = BTreeSet::new();
    let mut targets = BTreeSet::from([Target::Alias(name.clone())]);
    for _ in 0..CHAIN_MAX {
        for target in std::mem::take(&mut targets) {
            if let Target::Alias(host) = &target
                && let HostName::Steered(steered) = state.host_name(host)
            {
                let endpoints = possible_endpoints(state, &steered);
                targets.extend(endpoints.into_iter().map(|endpoint| endpoint.target.clone()));
            } else {
                servers.extend(servers_of(state, &target));
            }
        }
    }
    servers
}

/// Returns the endpoints of a steered name. With `single_site`, returns only those at the active site.
fn possible_endpoints<'s>(state: &'s State, name: &DnsName) -> Vec<&'s Endpoint> {
    let Some(steered) = state.config.names.get(name) else { return Vec::new() };
    let active = if steered.single_site { state.active_regions_of(steered) } else { None };

    let mut endpoints = Vec::new();
    for pool in state.config.pools_of(steered) {
        match &active {
            Some(sites) => {
                let all = pool.endpoints.iter();
                endpoints.extend(all.filter(|endpoint| sites.contains(&&endpoint.region)));
            }
            // The probes find the server that accepts writes.
            None if pool.expects_one() => {}
            None => endpoints.extend(&pool.endpoints),
        }
    }
    endpoints
}

/// Returns the servers behind a target: its addresses and, for an external alias, its host name. Returns nothing for an
/// alias to a steered name.
fn servers_of(state: &State, target: &Target) -> Vec<Target> {
    let Target::Alias(host) = target else { return vec![target.clone()] };
    match state.host_name(host) {
        HostName::Own(addresses) => addresses.into_iter().map(Target::Address).collect(),
        HostName::Foreign(name) => {
            let addresses = state.all_addresses_of(host).unwrap_or_default();
            addresses.into_iter().map(Target::Address).chain([Target::Alias(name)]).collect()
        }
        HostName::Steered(_) => Vec::new(),
    }
}

fn regions_of_servers<'c>(state: &State, endpoints: impl Iterator<Item = &'c Endpoint>) -> Regions {
    let mut regions = Regions::new();
    for endpoint in endpoints {
        for server in servers_of(state, &endpoint.target) {
            regions.entry(server).or_default().insert(endpoint.region.clone());
        }
    }
    regions
}

fn regions_in_config(state: &State, config: &Config) -> Regions {
    regions_of_servers(state, config.pools.values().flat_map(|pool| pool.declared()))
}

/// Returns the servers of the most recent earlier configurations, each with the regions that had it last.
fn earlier_servers(state: &State) -> Regions {
    let applied = state.applied.iter().rev().map(|applied| applied.revision);
    let revisions = applied.chain([state.applied.since()]).skip(1).take(EARLIER_CONFIGS_MAX);

    let mut servers = Regions::new();
    for config in revisions.map_while(|revision| state.config_at(revision).ok()) {
        for (server, regions) in regions_in_config(state, &config) {
            servers.entry(server).or_insert(regions);
        }
    }
    // A region that is gone may be the active site under its former ID.
    servers.retain(|_, regions| regions.iter().all(|id| state.config.regions.contains_key(id)));
    servers
}
