//! Steers the demand of one group without each of its regions, and finds out whether its names would stay served.

use super::survivors::Survivors;
use crate::compile::Group;
use crate::compile::pool_view::PoolView;
use crate::demand::Cells;
use crate::outlook::{ClientClass, Lineups, Outlook, Outlooks, Shares, ipv6_denial};
use gslb_api::AddressFamily;
use gslb_model::{Endpoint, RegionId, Target};
use gslb_state::{EndpointState, Override, OverrideKind, OverrideTarget, State};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The index of a home region, or `None` for clients that are spread over regions regardless of their location.
pub(super) type Home = Option<usize>;

/// Answers per second, by the home of the clients and the index of the region that they get.
#[derive(Default)]
pub(super) struct GroupLoads(pub(super) BTreeMap<(Home, usize), f64>);

impl GroupLoads {
    fn add(&mut self, home: Home, shares: &[f64], rate: f64) {
        for (region, share) in shares.iter().enumerate() {
            if *share != 0.0 {
                *self.0.entry((home, region)).or_default() += share * rate;
            }
        }
    }
}

/// The effect on one group of losing each of its regions.
#[derive(Default)]
pub(super) struct Exposure {
    /// The load without any loss.
    pub(super) loads: GroupLoads,
    /// The region in which all endpoints physically are, if there is one.
    pub(super) only_region: Option<RegionId>,
    /// The loss of each region that physically has an endpoint, by index.
    pub(super) losses: BTreeMap<usize, Loss>,
}

/// The effect of losing one region on one group.
#[derive(Default)]
pub(super) struct Loss {
    /// Whether the region has an endpoint that is up, or a standby that can become the leader.
    pub(super) is_in_service: bool,
    /// The load that each region gains or loses.
    pub(super) moved: GroupLoads,
    pub(super) unserved: Option<Unserved>,
}

impl Loss {
    fn move_class(&mut self, class: &Class<'_>, new_shares: &[f64]) {
        self.moved.add(class.home, &class.shares, -class.rate);
        self.moved.add(class.home, new_shares, class.rate);
    }
}

/// The clients of a group that would have no healthy endpoint.
pub(super) enum Unserved {
    All,
    /// The clients in these locations.
    Fenced(String),
    Family(AddressFamily),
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
    outlook: &'s Outlook,
    classes: Vec<Class<'s>>,
}

/// A state, and its variants without one region. A variant is built when the first group needs it.
pub(super) struct Variants<'s> {
    state: &'s State,
    /// All regions, sorted by ID. A region's index is its position in this list.
    regions: Vec<&'s RegionId>,
    without_region: Vec<OnceCell<State>>,
}

impl<'s> Variants<'s> {
    pub(super) fn new(state: &'s State) -> Self {
        let regions: Vec<&RegionId> = state.config.regions.keys().collect();
        let without_region = regions.iter().map(|_| OnceCell::new()).collect();
        Self { state, regions, without_region }
    }

    fn without(&self, lost: usize) -> Option<&State> {
        let region = self.regions.get(lost)?;
        Some(self.without_region.get(lost)?.get_or_init(|| without_region(self.state, region)))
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

/// Computes the exposures of the groups in one state.
pub(super) struct Exposures<'s> {
    cells: &'s Cells,
    current: Outlooks<'s>,
    usual: Outlooks<'s>,
    losses: Losses<'s>,
}

impl<'s> Exposures<'s> {
    pub(super) fn new(variants: &'s Variants<'s>, baseline: &'s State, cells: &'s Cells) -> Self {
        Self {
            cells,
            current: Outlooks::for_load(variants.state),
            usual: Outlooks::for_load(baseline),
            losses: Losses {
                variants,
                lineups: Lineups::new(variants.state),
                after: BTreeMap::new(),
            },
        }
    }

    /// Returns the exposure of a group, or `None` if one of its pools does not exist.
    pub(super) fn of(&mut self, group: Group<'_>) -> Option<Exposure> {
        let variants = self.losses.variants;
        let outlook = self.current.get(group)?;
        let cells = self.cells.classes_of(group);

        let mut classes = Vec::new();
        if !cells.is_empty()
            && let Some(usual) = self.usual.get(group)
        {
            classes.extend(cells.iter().map(|(ranks, rate)| Class {
                ranks,
                rate: *rate,
                home: home_of(ranks, &usual.shares(ranks)).and_then(|id| variants.index(id)),
                shares: variants.indexed(&outlook.shares(ranks)),
            }));
        }

        let mut loads = GroupLoads::default();
        for class in &classes {
            loads.add(class.home, &class.shares, class.rate);
        }
        Some(Exposure {
            loads,
            only_region: only_region(endpoints_of(outlook)).cloned(),
            losses: self.losses.of(&Service { group, outlook, classes }),
        })
    }
}

/// Computes the losses of single regions.
struct Losses<'s> {
    variants: &'s Variants<'s>,
    /// The decisions without any loss.
    lineups: Lineups<'s>,
    /// The outlooks after the loss of a region, by its index.
    after: BTreeMap<usize, Outlooks<'s>>,
}

impl Losses<'_> {
    /// Returns the loss of each region of a pool, its fallback pool and its nested names.
    fn of(&mut self, service: &Service<'_>) -> BTreeMap<usize, Loss> {
        let (variants, outlook) = (self.variants, service.outlook);
        let is_alone = service.group.split.is_none()
            && !outlook.source.view.is_single_site
            && outlook.nested().next().is_none();
        let survivors =
            if is_alone { Survivors::new(&outlook.source, &variants.regions) } else { None };
        let last_regions = [AddressFamily::Ipv4, AddressFamily::Ipv6].map(|family| {
            let last = last_region_of(outlook, &family).and_then(|id| variants.index(id));
            (last.filter(|_| !self.withholds(service.group, &family)), family)
        });

        let (mut losses, serving) = self.regions_of(outlook);
        for lost in serving {
            let loss = losses.entry(lost).or_default();
            loss.is_in_service = true;

            let last = last_regions.iter().find(|(last, _)| *last == Some(lost));
            let family = last.map(|(_, family)| family.clone());
            if family.is_none()
                && let Some(remaining) = survivors.as_ref().and_then(|all| all.without(lost))
            {
                for class in service.classes.iter().filter(|it| remaining.may_move(&it.shares)) {
                    loss.move_class(class, &remaining.shares(class.ranks));
                }
            } else if let Some(after) = self.outlook_without(lost, service.group) {
                loss.unserved = unserved(outlook, &after, family);
                // An alias that is served as the last resort still leads to the regions of its nested name.
                let has_load = after.with_nested().any(has_healthy_endpoint);
                for class in &service.classes {
                    let shares =
                        if has_load { after.shares(class.ranks) } else { Shares::default() };
                    loss.move_class(class, &variants.indexed(&shares));
                }
            }
        }
        losses
    }

    /// Returns whether the clients of a family already get NODATA, so that they have nothing to lose.
    fn withholds(&self, group: Group<'_>, family: &AddressFamily) -> bool {
        *family == AddressFamily::Ipv6
            && ipv6_denial(self.variants.state, &self.lineups, group).is_some()
    }

    /// Returns a loss without any effect for each region of an outlook, and the regions with an endpoint that is up.
    fn regions_of(&self, outlook: &Outlook) -> (BTreeMap<usize, Loss>, BTreeSet<usize>) {
        let mut losses: BTreeMap<usize, Loss> = BTreeMap::new();
        let mut serving = BTreeSet::new();
        let views = outlook.with_nested().flat_map(|name| {
            name.sources().map(|source| &source.view).chain(&name.source.fallback)
        });
        for view in views {
            for (endpoint, state) in view.pool.endpoints.iter().zip(&view.states) {
                let Some(region) = self.variants.index(endpoint.physical_region()) else {
                    continue;
                };
                losses.entry(region).or_default();
                if *state == EndpointState::Up {
                    serving.insert(region);
                }
            }
        }

        // A working standby of an elected leader is in service, although its loss moves no clients.
        let pool = &outlook.source.view.pool;
        if pool.expects_one() {
            for standby in pool.endpoints.iter().filter(|it| self.variants.state.can_lead(it)) {
                if let Some(region) = self.variants.index(standby.physical_region()) {
                    losses.entry(region).or_default().is_in_service = true;
                }
            }
        }
        (losses, serving)
    }

    fn outlook_without(&mut self, lost: usize, group: Group<'_>) -> Option<Outlook> {
        let state = self.variants.without(lost)?;
        self.after.entry(lost).or_insert_with(|| Outlooks::for_load(state)).create(group)
    }
}

/// Returns the clients that have a healthy endpoint `now`, but none `after` a loss. `family` is an address family for
/// which no other region has an endpoint that is up. A pool in a single region is reported as such instead.
fn unserved(now: &Outlook, after: &Outlook, family: Option<AddressFamily>) -> Option<Unserved> {
    if only_region(endpoints_of(after)).is_some() || !has_healthy_endpoint(now) {
        return None;
    }
    if !has_healthy_endpoint(after) {
        return Some(Unserved::All);
    }

    let already = cut_off_clients(now);
    let mut fenced = cut_off_clients(after);
    fenced.retain(|clients| !already.contains(clients));
    if !fenced.is_empty() {
        return Some(Unserved::Fenced(fenced.join(", ")));
    }
    if after.is_up() { family.map(Unserved::Family) } else { None }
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
