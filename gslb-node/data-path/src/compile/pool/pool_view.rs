//! The view of a pool at one revision: the effective weights of its regions and the states of its endpoints.

use super::addresses::{address_states, address_weights, endpoint_states, with_split_weights};
use super::degraded::group_avoidance;
use super::families::Ipv6Rule;
use super::partial_weight::Capacity;
use super::rulings::{Grade, Rulings, Service};
use crate::compile::candidates::rulings_of_pool;
use crate::steer::blend::WHOLE;
use crate::steer::classifier::regions_of;
use crate::steer::{Avoidance, Basis, RegionStatus};
use gslb_model::{Endpoint, EndpointMonitor, Pool, Region, RegionId, Target};
use gslb_state::{Dial, EndpointState, RegionInPool, State};
use std::sync::Arc;

/// The steering-relevant state of a pool at one revision. Equal views give equal decisions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PoolView {
    pub pool: Arc<Pool>,
    pub regions: Vec<Arc<Region>>,
    pub status: Vec<RegionStatus>,
    /// The state of each endpoint, in the pool's order.
    pub states: Vec<EndpointState>,
    pub(crate) rulings: Rulings,
    /// For each of `regions`, the indexes of its endpoints in the pool.
    members: Vec<Vec<usize>>,
    /// Whether alias endpoints are resolved to addresses, so that the answer is never a CNAME.
    pub(super) is_resolved: bool,
    /// Whether the answers may change soon, in which case they get the minimum TTL.
    pub is_unsettled: bool,
    pub(super) sheds_errors: bool,
    /// The view of the pool from the last time that any of its regions was up. It is set only while no region is up,
    /// and no nested name returns a working address.
    pub last_good: Option<Arc<Self>>,
    /// Whether only the chosen region serves clients.
    pub is_single_site: bool,
    pub(in crate::compile) ipv6: Ipv6Rule,
}

impl PoolView {
    /// Returns the view of a name that has only this pool, and no policy.
    pub fn new(state: &State, pool: &Arc<Pool>) -> Self {
        Self::with_resolution(state, pool, false)
    }

    /// Like `new`, but replaces alias endpoints with their addresses if `is_resolved` is set.
    pub fn with_resolution(state: &State, pool: &Arc<Pool>, is_resolved: bool) -> Self {
        Self::with_rulings(state, pool, is_resolved, &rulings_of_pool(state, pool, is_resolved))
    }

    pub(in crate::compile) fn with_rulings(
        state: &State,
        pool: &Arc<Pool>,
        is_resolved: bool,
        rulings: &Rulings,
    ) -> Self {
        let pool = &rulings.with_weights(&state.followed_pool(pool));
        let with_states = |states| {
            let view = Self::with_states(state, pool, states, rulings.clone());
            if is_resolved { view.resolved(state) } else { view }
        };
        let view = with_states(match rulings.0.is_empty() {
            true => state.endpoint_states(pool),
            false => pool.endpoints.iter().map(|it| rulings.grade(it).state).collect(),
        });
        // A working address of a nested name, such as its fallback, is better than the last endpoints that failed.
        let has_reserve = rulings.0.values().any(|ruling| ruling.whole.is_reserve);
        let last = if view.is_up() || has_reserve { None } else { state.last_good(pool) };
        let last_good = last.map(|states| Arc::new(with_states(states)));
        Self { last_good, ..view }
    }

    fn with_states(
        state: &State,
        pool: &Arc<Pool>,
        states: Vec<EndpointState>,
        rulings: Rulings,
    ) -> Self {
        let regions: Vec<Arc<Region>> =
            regions_of(&state.config, pool).into_iter().cloned().collect();
        let mut next_states = states.iter();
        let summaries = state.regions_if(pool, |_| next_states.next() == Some(&EndpointState::Up));
        let members = members(pool, &regions);
        // Degraded endpoints must not make a name spill over to a maintenance page, or to a standby with manual failback.
        let counts_degraded = rulings.0.values().all(|it| it.whole.avoidance == Avoidance::None)
            || pool.endpoints.iter().any(|it| it.monitor == EndpointMonitor::Off)
            || rulings.0.values().any(|ruling| ruling.has_manual_failback);
        let status = |(region, members): (&Arc<Region>, &Vec<usize>)| {
            let here = endpoints_at(pool, &states, members);
            Some(region_status(
                state,
                (pool, &rulings),
                summaries.get(&region.id)?,
                here,
                counts_degraded,
            ))
        };
        // `filter_map` drops no region here, because each region has an endpoint in this pool.
        let status = regions.iter().zip(&members).filter_map(status).collect();
        let (pool, is_unsettled) = (Arc::clone(pool), state.unsettled(pool).is_some());
        Self {
            sheds_errors: regions.iter().any(|it| state.error_share(&pool.id, &it.id).is_some()),
            pool,
            regions,
            status,
            states,
            rulings,
            members,
            is_resolved: false,
            is_unsettled,
            last_good: None,
            is_single_site: false,
            ipv6: Ipv6Rule::Separate,
        }
    }

    /// Fails open to these regions only if a client may get no other one.
    pub(in crate::compile) fn ranking_last(mut self, regions: &[RegionId]) -> Self {
        for (region, it) in self.regions.iter().zip(&mut self.status) {
            it.servable &= !regions.contains(&region.id);
        }
        self
    }

    /// Lets some regions keep at least a share of their traffic, in per mille, despite their slow start.
    pub(in crate::compile) fn keeping(mut self, shares: &[(RegionId, u16)]) -> Self {
        for (region, status) in self.regions.iter().zip(&mut self.status) {
            if let Some((_, share)) = shares.iter().find(|(id, _)| *id == region.id) {
                status.kept_per_mille = status.kept_per_mille.max(*share);
            }
        }
        self
    }

    /// Puts the `chosen` regions first. A single site keeps all its traffic, and the other regions count as down.
    pub(in crate::compile) fn preferring(mut self, state: &State, chosen: &[RegionId]) -> Self {
        self.is_single_site =
            !chosen.is_empty() && (self.pool.expects_one() || state.is_single_site(&self.pool.id));
        for (region, it) in self.regions.iter().zip(&mut self.status) {
            it.is_chosen = chosen.contains(&region.id);
            if self.is_single_site {
                (it.up, it.passes, it.servable) =
                    (it.up && it.is_chosen, it.passes && it.is_chosen, it.is_chosen);
                (it.dial, it.capacity, it.kept_per_mille, it.is_turned_off) =
                    (Dial::WHOLE, Dial::WHOLE, WHOLE, false);
            }
            it.weight = it.weight.max((it.is_chosen && !it.is_turned_off).into());
        }
        self.last_good =
            self.last_good.map(|it| Arc::new(Arc::unwrap_or_clone(it).preferring(state, chosen)));
        self
    }

    /// Returns whether `single_site` keeps all clients from the region at this index.
    pub(crate) fn is_standby(&self, region: usize) -> bool {
        self.is_single_site && !self.status.get(region).is_some_and(|it| it.is_chosen)
    }

    /// Replaces the alias endpoints with their addresses. The status of the regions still counts whole endpoints,
    /// unless the pool keeps the old way of counting.
    fn resolved(self, state: &State) -> Self {
        let pool = self
            .rulings
            .with_addresses(&self.pool)
            .unwrap_or_else(|| state.with_addresses(&self.pool));
        let states = address_states(state, &self, &pool);
        if state.counts_each_address(&pool.id) {
            // Count an address in the state of its endpoint, as releases without a health per address did.
            let whole = endpoint_states((&self.pool, &self.states), &pool);
            let counted = Self::with_states(state, &with_split_weights(&pool), whole, self.rulings);
            return Self { pool, states, is_resolved: true, ..counted };
        }
        let members = members(&pool, &self.regions);
        Self { pool, states, members, is_resolved: true, ..self }
    }

    /// Returns the relative weights of entries that `served_endpoints` returned.
    pub(crate) fn weights_of(&self, served: &[&Endpoint]) -> Vec<u16> {
        address_weights(served, &self.rulings)
    }

    /// Returns the endpoints of the region at this index of `regions`, with their states.
    pub(in crate::compile) fn endpoints_in(
        &self,
        region: usize,
    ) -> impl Iterator<Item = (&Endpoint, EndpointState)> {
        let members = self.members.get(region).map(Vec::as_slice).unwrap_or_default();
        endpoints_at(&self.pool, &self.states, members)
    }

    pub fn is_up(&self) -> bool {
        self.status.iter().any(|region| region.up) && !self.lacks_addresses()
    }

    /// Returns whether clients get failed endpoints that still reply, rather than the other failed ones.
    pub(crate) fn prefers_replies(&self) -> bool {
        let mut grades = self.rulings.0.values().map(|ruling| ruling.whole);
        grades.any(|grade| grade.is_reserve && grade.service == Service::Failing)
    }

    /// Returns whether the pool has nothing to fail open to. Either its aliases must be resolved but no address is known
    /// yet, or it has no leader to offer.
    pub fn lacks_addresses(&self) -> bool {
        let is_alias = |endpoint: &Endpoint| matches!(endpoint.target, Target::Alias(_));
        (self.is_resolved && self.pool.endpoints.iter().all(is_alias))
            || (self.pool.expects_one() && !self.states.contains(&EndpointState::Up))
    }

    /// Returns the kinds of endpoints that answers can contain.
    pub(crate) fn kinds(&self) -> Vec<Kind> {
        let has = self.pool.families(None);
        let alias = has.alias && !self.is_resolved;
        let kinds = [(Kind::V4, has.v4), (Kind::V6, has.v6), (Kind::Alias, alias)];
        kinds.into_iter().filter_map(|(kind, has)| has.then_some(kind)).collect()
    }

    /// Returns plain references to the regions, as the filters expect them.
    pub fn regions(&self) -> Vec<&Region> {
        self.regions.iter().map(AsRef::as_ref).collect()
    }

    /// Returns the endpoints of one kind (IPv4, IPv6 or alias) that a region serves. These are the endpoints in the
    /// best state: up, in reserve, failing their probes, and then taken out. With the basis `AllOut`, drained endpoints come
    /// before those that were forced down.
    ///
    /// Endpoints with weight 0 are returned only if there are no others.
    pub fn served_endpoints(&self, region: usize, basis: Basis, kind: Kind) -> Vec<&Endpoint> {
        if (kind == Kind::Alias && self.is_resolved) || (kind == Kind::V6 && self.denies_ipv6()) {
            return Vec::new();
        }
        let of_kind: Vec<(&Endpoint, EndpointState)> =
            self.endpoints_in(region).filter(|(e, _)| kind.matches(&e.target)).collect();
        let worst = if basis == Basis::AllOut { EndpointState::Drained } else { EndpointState::Up };
        if (basis, kind) == (Basis::Up, Kind::V6)
            && !self.has_healthy(region, Kind::V6)
            && self.has_healthy(region, Kind::V4)
        {
            return Vec::new();
        }
        // If no endpoint of this address family is healthy, use those in the next best state.
        for limit in [worst, EndpointState::Sick, EndpointState::ForcedDown] {
            let mut eligible: Vec<&Endpoint> =
                of_kind.iter().filter(|(_, s)| *s <= limit).map(|(e, _)| *e).collect();
            if limit == EndpointState::Up {
                self.drop_degraded(region, &mut eligible);
            } else if eligible.iter().any(|it| self.rulings.grade(it).is_reserve) {
                eligible.retain(|it| self.rulings.grade(it).is_reserve);
            }
            let weighted: Vec<&Endpoint> =
                eligible.iter().copied().filter(|e| e.weight > 0).collect();
            if !eligible.is_empty() {
                return if weighted.is_empty() { eligible } else { weighted };
            }
        }
        Vec::new()
    }
}

/// Returns the status of the region with the endpoints `here`. With `counts_degraded`, avoided endpoints count as up for
/// the minimum of a tier and for `partial_weight`.
fn region_status<'p>(
    state: &State,
    (pool, rulings): (&Pool, &Rulings),
    summary: &RegionInPool,
    here: impl Iterator<Item = (&'p Endpoint, EndpointState)> + Clone,
    counts_degraded: bool,
) -> RegionStatus {
    let (avoidance, is_refuge) = group_avoidance(rulings, here.clone(), summary.needs);
    let counts_degraded = counts_degraded || avoidance != Avoidance::None;
    let in_use = here.clone().map(|(endpoint, state)| {
        let is_unused = !counts_degraded && rulings.grade(endpoint).avoidance != Avoidance::None;
        (endpoint, if is_unused { EndpointState::Sick } else { state })
    });
    let up = in_use.clone().filter(|(_, state)| *state == EndpointState::Up);
    let up = up.map(|(endpoint, _)| rulings.grade(endpoint));
    let capacity = pool.partial_weight.then(|| Capacity::new(state, in_use)).flatten();
    let (weight, capacity) = match capacity {
        None => (summary.weight, Dial::WHOLE),
        Some(capacity) if state.keeps_old_partial_weight(&pool.id) => {
            (capacity.rounded_weight(summary.weight), Dial::WHOLE)
        }
        Some(capacity) => (summary.weight, capacity.dial()),
    };
    // An alias is often in the same region as the endpoints behind it, so the lower share applies and not the product.
    let (kept, dial) = Grade::accepted(up.clone()).unwrap_or((summary.kept, summary.dial));
    let dial = dial.min(summary.dial);
    let lowered = Dial::from_fraction(dial.millionths().into(), summary.dial.millionths().into());
    let is_off = dial == Dial::ZERO;
    RegionStatus {
        up: summary.is_up(),
        passes: here
            .clone()
            .any(|(it, state)| state == EndpointState::Up || rulings.grade(it).is_reserve),
        servable: here.clone().any(|(_, state)| state <= EndpointState::Sick),
        endpoints: (up.count(), summary.declared),
        weight: if is_off { 0 } else { weight },
        dial: if is_off { dial } else { summary.dial },
        capacity: if is_off { capacity } else { capacity.times(lowered) },
        kept_per_mille: kept.min(summary.kept),
        awaits_failback: summary.awaits_failback,
        avoidance,
        is_refuge,
        is_chosen: false,
        is_turned_off: is_off,
    }
}

/// Returns the indexes of the pool's endpoints in each of `regions`, which are sorted by ID.
fn members(pool: &Pool, regions: &[Arc<Region>]) -> Vec<Vec<usize>> {
    let mut members = vec![Vec::new(); regions.len()];
    for (index, endpoint) in pool.endpoints.iter().enumerate() {
        let position = regions.binary_search_by(|region| region.id.cmp(&endpoint.region)).ok();
        if let Some(own) = position.and_then(|position| members.get_mut(position)) {
            own.push(index);
        }
    }
    members
}

/// Returns the endpoints at these indexes of a pool, with their states.
fn endpoints_at<'p>(
    pool: &'p Pool,
    states: &'p [EndpointState],
    indexes: &'p [usize],
) -> impl Iterator<Item = (&'p Endpoint, EndpointState)> + Clone {
    indexes
        .iter()
        .filter_map(move |index| Some((pool.endpoints.get(*index)?, *states.get(*index)?)))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    V4,
    V6,
    Alias,
}

impl Kind {
    pub(crate) fn matches(self, target: &Target) -> bool {
        match target {
            Target::Address(address) => {
                address.is_ipv4() == (self == Self::V4) && self != Self::Alias
            }
            Target::Alias(_) => self == Self::Alias,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{set_health, state};
    use gslb_test_traffic::TrafficFile;

    /// Returns a traffic file whose pool has the additional lines in `settings`.
    fn traffic_file(settings: &str) -> String {
        let mut file = TrafficFile::default();
        file.region("fra").weight(10);
        file.region("iad");
        file.monitor("m", "icmp");
        file.pool("web").monitor("m").raw(settings);
        file.endpoint("f1", "fra").address("192.0.2.1").weight(100);
        file.endpoint("f2", "fra").address("192.0.2.2").weight(100);
        file.endpoint("f3", "fra").address("192.0.2.3").weight(150);
        file.endpoint("f4", "fra").address("192.0.2.4").weight(50);
        file.endpoint("i1", "iad").address("192.0.2.9").weight(0);
        file.finish()
    }

    /// Returns the state of a cluster from 0.1, whose pool keeps the old meaning of its settings.
    fn upgraded(pool: &str) -> State {
        Arc::unwrap_or_clone(Arc::new(state(&traffic_file(pool))).raised_copy())
    }

    /// Marks the endpoints in `down` as down. Returns whether region `fra` is then up, and its weight.
    fn fra_status(pool: &str, down: &[&str]) -> (bool, u16) {
        let mut state = upgraded(pool);
        set_health(&mut state, down, false);
        let view = PoolView::new(&state, &state.config.pools["web"]);
        (view.status[0].up, view.status[0].weight)
    }

    #[test]
    fn min_healthy_accepts_count_or_percentage() {
        for (pool, down, up) in [
            ("", &["f1", "f2", "f3"][..], true),
            ("", &["f1", "f2", "f3", "f4"], false),
            ("min_healthy = 1", &["f1", "f2", "f3"], true),
            ("min_healthy = \"50%\"", &["f1", "f2"], true),
            ("min_healthy = \"50%\"", &["f1", "f2", "f3"], false),
            ("min_healthy = \"51%\"", &["f1", "f2"], false),
            ("min_healthy = \"100%\"", &["f1"], false),
        ] {
            assert_eq!(fra_status(pool, down), (up, 10), "{pool} {down:?}");
        }
    }

    #[test]
    fn endpoints_are_grouped_by_region() {
        let mut file = TrafficFile::default();
        file.region("sin");
        file.region("fra");
        file.region("ams");
        file.monitor("m", "icmp");
        file.pool("web").monitor("m");
        file.endpoint("e1", "sin").address("192.0.2.1");
        file.endpoint("e2", "fra").address("192.0.2.2");
        file.endpoint("e3", "sin").address("192.0.2.3");
        file.endpoint("e4", "fra").address("192.0.2.4");
        file.endpoint("e5", "sin").address("192.0.2.5");
        let mut state = state(&file.finish());
        set_health(&mut state, &["e3"], false);
        let view = PoolView::new(&state, &state.config.pools["web"]);
        let served = |region| -> Vec<&str> {
            view.served_endpoints(region, Basis::Up, Kind::V4)
                .into_iter()
                .map(|e| e.id.as_str())
                .collect()
        };
        assert_eq!(served(0), ["e2", "e4"]);
        assert_eq!(served(1), ["e1", "e5"]);
        assert!(served(2).is_empty(), "the pool has two regions");
    }

    #[test]
    fn old_partial_weight_follows_server_shares() {
        let mut state = upgraded("partial_weight = true");
        let weight =
            |state: &State| PoolView::new(state, &state.config.pools["web"]).status[0].weight;
        let shares = Arc::make_mut(&mut state.server_shares);
        shares.extend(["f1", "f2", "f3", "f4"].map(|id| (id.parse().unwrap(), 33)));
        assert_eq!(weight(&state), 4);
        Arc::make_mut(&mut state.server_shares).remove("f3");
        assert_eq!(weight(&state), 6);
    }

    #[test]
    fn old_partial_weight_follows_healthy_endpoints() {
        let partial = "partial_weight = true";
        for (down, weight) in [
            (&[][..], 10),
            (&["f3"], 7),
            (&["f1", "f2"], 5),
            (&["f1", "f2", "f3"], 2),
            // With no endpoint up, the region keeps its declared weight, which matters only if all regions are down.
            (&["f1", "f2", "f3", "f4"], 10),
        ] {
            assert_eq!(fra_status(partial, down).1, weight, "{down:?}");
            assert_eq!(fra_status("", down).1, 10);
        }
    }
}
