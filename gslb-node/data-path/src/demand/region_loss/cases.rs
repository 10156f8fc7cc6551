//! Steers the current demand without each region, and finds the names that would have no healthy endpoint.

use super::survivors::Survivors;
use crate::compile::pool_view::PoolView;
use crate::compile::{Group, names_by_group};
use crate::demand::Cells;
use crate::outlook::ClientClass;
use crate::outlook::{Outlook, Outlooks, Shares, baseline_state};
use gslb_api::{AddressFamily, SingleRegionPool, UnservedName};
use gslb_model::{Endpoint, RegionId, SteeredName, Target};
use gslb_state::{EndpointState, Override, OverrideKind, OverrideTarget, State};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of unserved names that a case lists.
pub(super) const LISTED_NAMES_MAX: usize = 20;

/// The index of a home region, or `None` for clients that are spread over regions regardless of their location.
pub(super) type Home = Option<usize>;

/// Answers per second, by the home of the clients and the index of the region that they get.
pub(super) type LoadsByHome = BTreeMap<Home, Vec<f64>>;

/// The effect of losing one region at the current demand.
#[derive(Default)]
pub(super) struct Case {
    /// Whether the region has an endpoint that is up, or a standby that can become the leader.
    pub(super) is_in_service: bool,
    /// The load that each region gains or loses.
    pub(super) moved: LoadsByHome,
    pub(super) unserved: Vec<UnservedName>,
    pub(super) unserved_names: usize,
}

pub(super) struct Cases<'s> {
    /// All regions, sorted by ID. A region's index is its position in this list.
    pub(super) regions: Vec<&'s RegionId>,
    /// The load without any loss.
    pub(super) loads: LoadsByHome,
    /// The case of each region that physically has an endpoint of a steered name.
    pub(super) by_region: BTreeMap<usize, Case>,
    pub(super) single_region_pools: Vec<SingleRegionPool>,
}

/// The queries of one client class.
struct Class<'c> {
    ranks: &'c ClientClass,
    rate: f64,
    home: Home,
    /// The current share of each region, by index.
    shares: Vec<f64>,
}

/// The names of one pool and policy, with their demand.
struct Service<'s> {
    group: Group<'s>,
    names: Vec<&'s SteeredName>,
    outlook: &'s Outlook,
    classes: Vec<Class<'s>>,
}

impl<'s> Cases<'s> {
    pub(super) fn new(state: &'s State, cells: &Cells) -> Self {
        let mut cases = Self {
            regions: state.config.regions.keys().collect(),
            loads: LoadsByHome::new(),
            by_region: BTreeMap::new(),
            single_region_pools: Vec::new(),
        };
        let after: Vec<State> = cases.regions.iter().map(|id| without_region(state, id)).collect();
        let baseline = baseline_state(state);
        let (mut current, mut usual) = (Outlooks::for_load(state), Outlooks::for_load(&baseline));
        let mut after = Vec::from_iter(after.iter().map(Outlooks::for_load));
        // Start with the busiest names, because a case lists only its first unserved names.
        let mut groups = Vec::from_iter(names_by_group(&state.config));
        groups.sort_by_cached_key(|(group, _)| {
            let rates = cells.classes_of(*group).iter().map(|(_, rate)| rate);
            Reverse((rates.sum::<f64>() * 1_000.0) as u64)
        });
        for (group, names) in groups {
            let Some(outlook) = current.get(group) else { continue };
            let (cells, mut classes) = (cells.classes_of(group), Vec::new());
            if !cells.is_empty()
                && let Some(usual) = usual.get(group)
            {
                classes.extend(cells.iter().map(|(ranks, rate)| Class {
                    ranks,
                    rate: *rate,
                    home: home_of(ranks, &usual.shares(ranks)).and_then(|id| cases.index(id)),
                    shares: cases.indexed(&outlook.shares(ranks)),
                }));
            }
            cases.register_standbys(state, outlook);
            cases.add(&Service { group, names, outlook, classes }, &mut after);
        }
        cases.single_region_pools.sort_by(|a, b| a.pool.cmp(&b.pool));
        cases.single_region_pools.dedup();
        cases
    }

    /// Adds a service to the case of each of its regions. `after` has the outlooks after the loss of each region.
    fn add(&mut self, service: &Service<'_>, after: &mut [Outlooks<'_>]) {
        let (source, classes) = (&service.outlook.source, &service.classes);
        for class in classes {
            add_load(&mut self.loads, class.home, &class.shares, class.rate);
        }
        if let Some(region) = only_region(endpoints_of(service.outlook)) {
            let (pool, region) = (service.group.pool.to_string(), region.to_string());
            self.single_region_pools.push(SingleRegionPool { pool, region });
        }
        let is_alone = service.group.split.is_none()
            && !source.view.is_single_site
            && service.outlook.nested().next().is_none();
        let survivors = Survivors::new(source, &self.regions).filter(|_| is_alone);
        let last_regions = [AddressFamily::Ipv4, AddressFamily::Ipv6].map(|family| {
            (last_region_of(service.outlook, &family).and_then(|id| self.index(id)), family)
        });
        for lost in self.register_regions(service.outlook) {
            let family = last_regions
                .iter()
                .find(|(last, _)| *last == Some(lost))
                .map(|(_, family)| family.clone());
            if family.is_none()
                && let Some(remaining) = survivors.as_ref().and_then(|all| all.without(lost))
            {
                let case = self.by_region.entry(lost).or_default();
                for class in classes.iter().filter(|class| remaining.may_move(&class.shares)) {
                    case.move_class(class, &remaining.shares(&class.ranks.ranks));
                }
            } else if let Some(after) = after.get_mut(lost) {
                self.add_from_state(service, lost, after, family);
            }
        }
    }

    /// Creates the cases of the regions of a pool, its fallback pool and its nested names. Returns the regions with an
    /// endpoint that is up.
    fn register_regions(&mut self, outlook: &Outlook) -> BTreeSet<usize> {
        let mut serving = BTreeSet::new();
        let views = outlook
            .with_nested()
            .flat_map(|it| it.sources().map(|it| &it.view).chain(&it.source.fallback));
        for view in views {
            for (endpoint, state) in view.pool.endpoints.iter().zip(&view.states) {
                let Some(region) = self.index(endpoint.physical_region()) else { continue };
                let case = self.by_region.entry(region).or_default();
                if *state == EndpointState::Up {
                    case.is_in_service = true;
                    serving.insert(region);
                }
            }
        }
        serving
    }

    /// Marks the regions that have a working standby of an elected leader. Their loss moves no clients.
    fn register_standbys(&mut self, state: &State, outlook: &Outlook) {
        let pool = &outlook.source.view.pool;
        if !pool.expects_one() {
            return;
        }
        for endpoint in pool.endpoints.iter().filter(|endpoint| state.can_lead(endpoint)) {
            if let Some(region) = self.index(endpoint.physical_region()) {
                self.by_region.entry(region).or_default().is_in_service = true;
            }
        }
    }

    /// Adds a service to one case by evaluating its pool in `after`, the state without the region. `family` is an
    /// address family for which no other region has an endpoint that is up.
    fn add_from_state(
        &mut self,
        service: &Service<'_>,
        lost: usize,
        after: &mut Outlooks<'_>,
        family: Option<AddressFamily>,
    ) {
        let Some(outlook) = after.create(service.group) else { return };
        let mut case = self.by_region.remove(&lost).unwrap_or_default();
        let is_served = has_healthy_endpoint(&outlook);
        if only_region(endpoints_of(&outlook)).is_none() && has_healthy_endpoint(service.outlook) {
            let mut fenced = cut_off_clients(&outlook);
            let already = cut_off_clients(service.outlook);
            fenced.retain(|clients| !already.contains(clients));
            if !(is_served && fenced.is_empty()) {
                case.add_unserved(&service.names, is_served.then(|| fenced.join(", ")), None);
            } else if family.is_some() && outlook.is_up() {
                case.add_unserved(&service.names, None, family);
            }
        }
        // An alias that is served as the last resort still leads to the regions of its nested name.
        let has_load = outlook.with_nested().any(has_healthy_endpoint);
        for class in &service.classes {
            let shares = if has_load { outlook.shares(class.ranks) } else { Shares::default() };
            case.move_class(class, &self.indexed(&shares));
        }
        self.by_region.insert(lost, case);
    }

    fn index(&self, region: &RegionId) -> Option<usize> {
        self.regions.binary_search(&region).ok()
    }

    fn indexed(&self, shares: &Shares) -> Vec<f64> {
        let mut all = vec![0.0; self.regions.len()];
        for (region, share) in shares.iter() {
            if let Some(slot) = self.index(region).and_then(|index| all.get_mut(index)) {
                *slot = *share;
            }
        }
        all
    }
}

impl Case {
    fn move_class(&mut self, class: &Class<'_>, new_shares: &[f64]) {
        add_load(&mut self.moved, class.home, &class.shares, -class.rate);
        add_load(&mut self.moved, class.home, new_shares, class.rate);
    }

    fn add_unserved(
        &mut self,
        names: &[&SteeredName],
        fenced: Option<String>,
        family: Option<AddressFamily>,
    ) {
        self.unserved_names += names.len();
        let listed = names.iter().take(LISTED_NAMES_MAX - self.unserved.len());
        self.unserved.extend(listed.map(|name| UnservedName {
            name: name.name.to_string(),
            pool: name.pool.to_string(),
            fenced_clients: fenced.clone(),
            family: family.clone(),
        }));
    }
}

fn add_load(loads: &mut LoadsByHome, home: Home, shares: &[f64], rate: f64) {
    add_scaled(loads.entry(home).or_insert_with(|| vec![0.0; shares.len()]), shares, rate);
}

pub(super) fn add_scaled(sums: &mut [f64], values: &[f64], factor: f64) {
    sums.iter_mut().zip(values).for_each(|(sum, value)| *sum += value * factor);
}

/// Returns the state with a region forced down. A drill would not do, because drills skip single-region pools.
fn without_region(state: &State, region: &RegionId) -> State {
    let down = Override::anonymous(OverrideKind::ForceDown);
    let mut state = state.clone();
    Arc::make_mut(&mut state.overrides).insert(OverrideTarget::Region(region.clone()), down);
    state.update_single_sites();
    state.assume_leaders(Some(region));
    state
}

fn home_of<'s>(
    ClientClass { ranks, nested, .. }: &ClientClass,
    usual: &'s Shares,
) -> Option<&'s RegionId> {
    let (region, share) = usual.iter().max_by(|a, b| a.1.total_cmp(&b.1))?;
    let depends_on_location =
        ranks.iter().chain(nested.iter().flatten()).any(|row| !row.is_empty());
    (depends_on_location || *share > 0.5).then_some(region)
}

/// Returns the region in which all `endpoints` physically are, if there is one.
fn only_region<'e>(endpoints: impl Iterator<Item = &'e Endpoint>) -> Option<&'e RegionId> {
    let mut regions = endpoints.map(Endpoint::physical_region);
    regions.next().filter(|first| regions.all(|region| region == *first))
}

/// Returns the region that has all of a pool's healthy endpoints for one address family, if there is one.
fn last_region_of<'v>(outlook: &'v Outlook, family: &AddressFamily) -> Option<&'v RegionId> {
    // Only an elected leader is up, but its standbys have the same address family.
    if outlook.source.view.pool.expects_one() {
        return None;
    }

    let serves = |endpoint: &Endpoint| match &endpoint.target {
        Target::Address(address) => address.is_ipv4() == (*family == AddressFamily::Ipv4),
        Target::Alias(_) => true,
    };
    let endpoints =
        outlook.sources().flat_map(|it| it.view.pool.endpoints.iter().zip(&it.view.states));
    let up = endpoints.filter(|(endpoint, state)| **state == EndpointState::Up && serves(endpoint));
    only_region(up.map(|(endpoint, _)| endpoint))
}

fn endpoints_of(outlook: &Outlook) -> impl Iterator<Item = &Endpoint> {
    outlook.sources().flat_map(|source| &source.view.pool.endpoints)
}

fn has_healthy_endpoint(outlook: &Outlook) -> bool {
    outlook.is_up() || outlook.source.fallback.as_deref().is_some_and(PoolView::is_up)
}

/// Returns the locations of the clients whose fence has no region up.
fn cut_off_clients(outlook: &Outlook) -> Vec<String> {
    outlook.cut_off().iter().map(|(places, ..)| places.to_string()).collect()
}
