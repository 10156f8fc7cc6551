//! Summarises what the clients of a steered name get.

use crate::health::degraded::DegradedGroups;
use crate::health::degraded::ailing_pools;
use gslb_api::AnswerState;
use gslb_data_path::demand::{Cells, possible_answers};
use gslb_data_path::outlook::AnswerQuality;
use gslb_model::EndpointId;
use gslb_model::host_name::HostName;
use gslb_model::{AppId, Config, DnsName, Endpoint, Pool, PoolId, RegionId, SteeredName};
use gslb_state::OverrideTarget;
use gslb_state::{CheckResult, Checks, State, StateSource};
use gslb_state::{OverrideKind, ServedState};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(crate) type Conditions = BTreeMap<DnsName, Condition>;

/// The answers of one steered name. The history stores this type.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Condition {
    /// The worst answer. It is `Degraded` if all clients get working endpoints although a region has failed.
    pub(crate) state: AnswerState,
    /// The regions that some client gets. For an alias to a steered name, these are the regions of that name.
    pub(crate) regions: BTreeSet<RegionId>,
    pub(crate) pools: BTreeSet<PoolId>,
    /// The pools that no client gets.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) idle: BTreeSet<PoolId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) app: Option<AppId>,
    /// The degraded endpoints whose clients have moved to other regions or pools.
    #[serde(skip)]
    pub(crate) abandoned: BTreeSet<EndpointId>,
    /// Like `regions`, but with the region in which each alias is declared.
    #[serde(skip)]
    pub(crate) own_regions: BTreeSet<RegionId>,
    /// The steered names that some client reaches through aliases, at any depth.
    #[serde(skip)]
    pub(crate) nested: BTreeSet<DnsName>,
}

/// Returns whether an endpoint fails its health checks, or the uplink of its site has failed.
pub(super) fn is_failing(state: &State, checks: &Checks, pool: &Pool, endpoint: &Endpoint) -> bool {
    checks.result(pool, endpoint) == CheckResult::Failing
        || (!state.offline_regions.is_empty()
            && state.endpoint_state(pool, endpoint).1 == StateSource::Uplink)
}

/// Returns the start of the oldest drain or forced-down state of an endpoint, or `None` if it has none.
pub(crate) fn taken_out_since(state: &State, pool: &Pool, endpoint: &Endpoint) -> Option<u64> {
    state.override_for(pool, endpoint)?;
    let stacks =
        OverrideTarget::covering(pool, endpoint).filter_map(|(it, _)| state.overrides.get(&it));
    let all = stacks.flat_map(|top| top.all()).filter(|it| it.kind != OverrideKind::ForceUp);
    all.map(|it| it.since_ms).min()
}

/// Returns the regions of a pool in which too few endpoints work.
pub(super) fn failed_regions<'p>(
    state: &State,
    checks: &Checks,
    pool: &'p Pool,
) -> Vec<&'p RegionId> {
    let works = |endpoint: &Endpoint| !is_failing(state, checks, pool, endpoint);
    if pool.endpoints.iter().all(works) {
        return Vec::new();
    }
    let regions = state.regions_if(pool, works).into_iter();
    regions.filter(|(_, counts)| !counts.is_up()).map(|(region, _)| region).collect()
}

/// Returns the pools of a name, followed by its fallback pool.
pub(super) fn pools_of<'c>(
    config: &'c Config,
    name: &'c SteeredName,
) -> impl Iterator<Item = &'c PoolId> {
    let policy = name.policy.as_ref().and_then(|id| config.policies.get(id));
    name.pool_ids().chain(policy.and_then(|policy| policy.all_down.pool()))
}

/// Returns a state that has only `names`, and the pools and nested names on which their answers depend.
pub(crate) fn with_only<'n>(
    state: &ServedState,
    names: impl IntoIterator<Item = &'n DnsName>,
) -> ServedState {
    let Config { zones, regions, monitors, policies, places, .. } = &*state.config;
    let mut wanted = Vec::from_iter(names.into_iter().cloned());
    let (mut names, mut pools) = (BTreeMap::new(), BTreeMap::new());
    while let Some(name) = wanted.pop() {
        let Some(steered) = state.config.names.get(&name) else { continue };
        names.insert(name, Arc::clone(steered));
        for pool in pools_of(&state.config, steered).filter_map(|id| state.config.pools.get(id)) {
            if pools.insert(pool.id.clone(), Arc::clone(pool)).is_some() {
                continue;
            }
            for host in pool.endpoints.iter().filter_map(|endpoint| state.alias_of(endpoint)) {
                if let HostName::Steered(nested) = state.host_name(host) {
                    wanted.push(nested);
                }
            }
        }
    }
    let config = Config {
        zones: zones.clone(),
        regions: regions.clone(),
        monitors: monitors.clone(),
        policies: policies.clone(),
        places: Arc::clone(places),
        names: names.into(),
        pools: pools.into(),
    };
    state.derive(|state| State { config: Arc::new(config), ..State::clone(state) })
}

/// Computes the conditions of `names`, and of the names that are nested in them.
pub(super) fn conditions<'n>(
    whole: &ServedState,
    checks: &Checks,
    names: impl IntoIterator<Item = &'n DnsName>,
) -> Conditions {
    let (state, mut all) = (with_only(whole, names), Conditions::new());
    let abandoned = ailing_pools(&state).next().map(|_| DegradedGroups::new(&state).abandoned());
    let abandoned = abandoned.unwrap_or_default();
    for group in possible_answers(&state, checks, &Cells::uniform(&state), &Cells::default()) {
        let pools = group
            .pools
            .iter()
            .filter_map(|(id, share)| Some((state.config.pools.get(*id)?, *share)));
        let endpoints = pools.clone().flat_map(|(pool, _)| &pool.endpoints).map(|it| &it.id);
        let left = Vec::from_iter(endpoints.filter(|id| abandoned.contains(id)).cloned());
        let (mut used, mut has_failure) = (BTreeSet::new(), !left.is_empty());
        for (pool, share) in pools {
            let endpoints = &state.with_addresses(pool).endpoints;
            let is_used = endpoints.iter().any(|it| group.targets.contains(&it.target));
            used.extend((is_used || group.pools.len() == 1).then_some(&pool.id));
            has_failure |=
                (is_used || share > 0.0) && !failed_regions(&state, checks, pool).is_empty();
        }
        let answer = match group.worst {
            AnswerQuality::Healthy | AnswerQuality::Unchecked if has_failure => {
                AnswerState::Degraded
            }
            AnswerQuality::Healthy | AnswerQuality::Unchecked => AnswerState::Ok,
            AnswerQuality::Fallback => AnswerState::Fallback,
            AnswerQuality::Failing => AnswerState::Failing,
            AnswerQuality::Nodata => AnswerState::Nodata,
            AnswerQuality::Servfail => AnswerState::Servfail,
        };
        let (mut regions, mut nested) = (BTreeSet::new(), BTreeSet::new());
        for (_, endpoint) in group.endpoints.iter().filter_map(|id| whole.config.endpoint(id)) {
            match state.steered_target(endpoint) {
                Some(name) => nested.insert(name),
                None => regions.insert(&endpoint.region),
            };
        }
        // A name with `sources` is in several groups.
        for name in &group.names {
            let condition = all.entry(name.name.clone()).or_insert_with(|| {
                let pools = BTreeSet::from_iter(name.pool_ids().cloned());
                let app = state.apps.owners.names.get(&name.name).cloned();
                let idle = pools.clone();
                Condition { state: AnswerState::Ok, pools, idle, app, ..Condition::default() }
            });
            if answer.rank() < condition.state.rank() {
                condition.state = answer.clone();
            }
            condition.regions.extend(regions.iter().copied().cloned());
            condition.own_regions.extend(group.regions.iter().cloned());
            condition.nested.extend(nested.iter().copied().cloned());
            condition.abandoned.extend(left.iter().cloned());
            condition.idle.retain(|pool| !used.contains(pool));
        }
    }
    let outer = all.iter().filter(|(_, it)| !it.nested.is_empty());
    all.extend(Vec::from_iter(outer.map(|(name, it)| (name.clone(), it.with_nested(&all)))));
    all
}

/// Computes the conditions of the names that use one of `pools`, directly or through aliases.
pub(super) fn conditions_with_pools(
    state: &ServedState,
    checks: &Checks,
    mut pools: BTreeSet<PoolId>,
) -> Conditions {
    state.add_outer_pools(&mut pools);
    let names = state.config.names.values().take_while(|_| !pools.is_empty());
    let names = names.filter(|name| name.pool_ids().any(|pool| pools.contains(pool)));
    conditions(state, checks, names.map(|name| &name.name))
}

/// Returns the names whose clients reach one of `inner` through aliases.
pub(crate) fn outer_names(
    state: &ServedState,
    checks: &Checks,
    inner: &BTreeSet<&DnsName>,
) -> Vec<DnsName> {
    let targets = state.config.endpoints().take_while(|_| !inner.is_empty());
    let direct =
        targets.filter(|(_, it)| state.steered_target(it).is_some_and(|it| inner.contains(it)));
    let all =
        conditions_with_pools(state, checks, direct.map(|(pool, _)| pool.id.clone()).collect());
    let outer = all.into_iter().filter(|(_, it)| it.nested.iter().any(|it| inner.contains(it)));
    outer.map(|(name, _)| name).collect()
}

impl Condition {
    /// Adds the regions and the failures of the names behind the aliases.
    fn with_nested(&self, all: &Conditions) -> Self {
        let (mut outer, mut pending) = (self.clone(), Vec::from_iter(&self.nested));
        while let Some(name) = pending.pop() {
            let Some(inner) = all.get(name) else { continue };
            outer.regions.extend(inner.regions.iter().cloned());
            if outer.state == AnswerState::Ok && inner.state != AnswerState::Ok {
                outer.state = AnswerState::Degraded;
            }
            pending.extend(inner.nested.iter().filter(|it| outer.nested.insert((*it).clone())));
        }
        outer
    }
}
