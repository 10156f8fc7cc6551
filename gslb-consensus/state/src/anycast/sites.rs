//! Anycast sites. The route of each site is derived from its nodes, its override and `min_sites`.

use crate::audit::own_act;
use crate::expiry::Ended;
use crate::{AuditEntry, State};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Anycast {
    /// The nodes that announce routes, by node ID.
    pub announcers: BTreeMap<u64, Announcer>,
    pub overrides: BTreeMap<String, SiteOverride>,
    /// Minimum number of announced sites. `None` means half of the sites, rounded up.
    pub min_sites: Option<u16>,
    pub sites: BTreeMap<String, Site>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Announcer {
    pub site: String,
    pub condition: Condition,
    pub since_ms: u64,
    /// Whether an operator has drained the node for maintenance.
    pub is_drained: bool,
}

/// Whether a node answers at the anycast addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// The node answers over IPv4 or IPv6.
    Well,
    /// The node's self-checks fail for the given reason.
    Failing(String),
    /// The node has no routes: it is unreachable from the leader, has no BGP session, or has not answered yet.
    Gone,
}

/// An operator's override of a site's route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteOverride {
    pub kind: SiteOverrideKind,
    pub reason: String,
    pub owner: String,
    pub since_ms: u64,
    /// Expiry in ms of cluster time. `None` if the override lasts until it is cleared.
    pub expires_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteOverrideKind {
    /// The site's routes are made less preferred, then withdrawn once queries have moved away.
    Drain,
    Withdraw,
}

impl fmt::Display for SiteOverrideKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Drain => "drain",
            Self::Withdraw => "withdraw",
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    pub route: Route,
    pub since_ms: u64,
}

/// The announcement state of the anycast routes of a node or site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Route {
    Announced,
    /// The routes should be withdrawn but stay announced, because too few sites would remain.
    Kept,
    /// The routes are made less preferred, then withdrawn once queries have moved away.
    Drained,
    Withdrawn,
    /// There are no routes, because no node of the site is reachable, answering and connected to a router.
    Gone,
}

impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Announced => "announced",
            Self::Kept => "kept",
            Self::Drained => "drained",
            Self::Withdrawn => "withdrawn",
            Self::Gone => "gone",
        })
    }
}

impl Route {
    /// Describes the route for the audit trail.
    pub(super) fn in_words(self) -> String {
        match self {
            Self::Kept => "announced despite its failure: too few other sites are".to_owned(),
            _ => self.to_string(),
        }
    }

    pub fn is_announced(self) -> bool {
        matches!(self, Self::Announced | Self::Kept)
    }
}

impl Announcer {
    fn is_well(&self) -> bool {
        self.condition == Condition::Well
    }
}

#[derive(Clone, Copy, Default)]
struct Nodes {
    answer: bool,
    /// Whether at least one node of the site answers and is not drained.
    stays: bool,
}

impl Anycast {
    /// Returns how many sites must stay announced. The default counts unreachable sites too, so that losing sites does
    /// not lower the minimum.
    pub fn least(&self) -> usize {
        let all: BTreeSet<&str> = self.announcers.values().map(|of| of.site.as_str()).collect();
        let least = self.min_sites.map_or(all.len().div_ceil(2), usize::from);
        least.min(self.by_site().len())
    }

    /// Returns the route state of a node, or `None` if the node has not reported yet or is gone.
    pub fn route_of(&self, node: u64) -> Option<Route> {
        let own = self.announcers.get(&node).filter(|own| own.condition != Condition::Gone)?;
        let site = self.sites.get(&own.site)?.route;
        let there = self.by_site().get(own.site.as_str()).copied().unwrap_or_default();
        Some(match site {
            // Other nodes at the site still answer, so only this node withdraws.
            _ if there.answer && !own.is_well() => Route::Withdrawn,
            Route::Announced | Route::Kept if there.stays && own.is_drained => Route::Drained,
            site => site,
        })
    }

    /// Returns a copy without owners and reasons, for sending to observers.
    pub fn without_reasons(&self) -> Self {
        let mut bare = self.clone();
        for of in bare.announcers.values_mut() {
            if let Condition::Failing(why) = &mut of.condition {
                why.clear();
            }
        }
        for of in bare.overrides.values_mut() {
            of.reason.clear();
            of.owner.clear();
        }
        bare
    }

    /// Returns whether a node must keep announcing when it cannot reach a leader. This applies to the first announced
    /// node, ordered by site.
    pub fn is_last_resort(&self, node: u64) -> bool {
        let is_announced = |id: &u64| self.route_of(*id).is_some_and(Route::is_announced);
        let announced = self.announcers.iter().filter(|(id, _)| is_announced(id));
        let first = announced.min_by_key(|(id, of)| (of.site.as_str(), **id));
        first.is_none_or(|(first, _)| *first == node)
    }

    /// Summarizes the nodes of each site, ignoring nodes that are gone.
    fn by_site(&self) -> BTreeMap<&str, Nodes> {
        let mut sites = BTreeMap::<&str, Nodes>::new();
        for of in self.announcers.values().filter(|of| of.condition != Condition::Gone) {
            let there = sites.entry(of.site.as_str()).or_default();
            there.answer |= of.is_well();
            there.stays |= of.is_well() && !of.is_drained;
        }
        sites
    }

    /// Recomputes which sites are announced.
    ///
    /// Sites that should be withdrawn stay announced as far as needed to reach `min_sites`. Sites that still answer are
    /// preferred, then sites that are currently announced.
    pub(crate) fn decide(&mut self, now_ms: u64) {
        let (sites, least) = (self.by_site(), self.least());
        let is_out = |site: &str| self.sites.get(site).is_some_and(|of| !of.route.is_announced());
        let has_override = |site: &str| self.overrides.contains_key(site);
        let leaving = sites.iter().filter(|(site, there)| !there.stays || has_override(site));
        let mut leaving: Vec<(bool, bool, &str)> =
            leaving.map(|(site, there)| (!there.answer, is_out(site), *site)).collect();
        leaving.sort_unstable();
        let kept = (least + leaving.len()).saturating_sub(sites.len());
        let all = self.announcers.values().map(|of| of.site.as_str());
        let route = |site| if sites.contains_key(site) { Route::Announced } else { Route::Gone };
        let mut routes: BTreeMap<String, Route> =
            all.map(|site| (site.to_owned(), route(site))).collect();
        for (place, (fails, _, site)) in leaving.into_iter().enumerate() {
            let set = self.overrides.get(site);
            let drains = set.is_none_or(|of| of.kind == SiteOverrideKind::Drain);
            let route = match () {
                () if place < kept => Route::Kept,
                () if drains && !fails => Route::Drained,
                () => Route::Withdrawn,
            };
            routes.insert(site.to_owned(), route);
        }
        let site = |(name, route): (String, Route)| {
            let before = self.sites.get(&name).filter(|before| before.route == route);
            let since_ms = before.map_or(now_ms, |before| before.since_ms);
            (name, Site { route, since_ms })
        };
        self.sites = routes.into_iter().map(site).collect();
    }
}

impl State {
    /// Applies `change` to the anycast state and recomputes which sites are announced.
    pub(crate) fn change_anycast<T>(&mut self, change: impl FnOnce(&mut Anycast) -> T) -> T {
        let anycast = Arc::make_mut(&mut self.anycast);
        let done = change(anycast);
        for (id, announcer) in &mut anycast.announcers {
            announcer.is_drained = self.desired_roles.role(*id).drained;
        }
        anycast.decide(self.time_ms);
        done
    }

    /// Adds an audit record for each site whose route changed automatically since `before`.
    pub(crate) fn record_routes(&mut self, before: &Anycast, reason: &str) {
        let now = Arc::clone(&self.anycast);
        for (site, of) in &now.sites {
            let was = before.sites.get(site).map(|of| of.route);
            let Some(was) = was.filter(|was| *was != of.route) else { continue };
            let [was, after] = [was, of.route].map(|route| route.in_words());
            let act = own_act(format!("anycast site {site} is {after}"), was);
            self.tell_act(AuditEntry { reason: reason.to_owned(), after, ..act });
        }
    }

    pub(crate) fn first_site_override_end(&self) -> Option<u64> {
        self.anycast.overrides.values().filter_map(|of| of.expires_ms).min()
    }

    pub(crate) fn end_site_overrides(&mut self) -> Vec<Ended> {
        let now = self.time_ms;
        let has_ended = |of: &SiteOverride| of.expires_ms.is_some_and(|at| at <= now);
        let ended = self.anycast.overrides.iter().filter(|(_, of)| has_ended(of));
        let told = |(site, of): (&String, &SiteOverride)| {
            (format!("{} of site {site}", of.kind), format!("by {}: {}", of.owner, of.reason))
        };
        let ended: Vec<Ended> = ended.map(told).collect();
        if !ended.is_empty() {
            self.change_anycast(|anycast| anycast.overrides.retain(|_, of| !has_ended(of)));
        }
        ended
    }
}
