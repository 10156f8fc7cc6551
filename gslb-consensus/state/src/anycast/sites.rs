//! Anycast sites. The route of each site is derived from its nodes, its override and `min_sites`.

use crate::audit::cluster_action;
use crate::expiry::Expired;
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
    pub(super) fn describe(self) -> String {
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
    fn is_healthy(&self) -> bool {
        self.condition == Condition::Well
    }
}

#[derive(Clone, Copy, Default)]
struct SiteNodes {
    any_healthy: bool,
    /// Whether at least one node of the site answers and is not drained.
    any_in_service: bool,
}

impl Anycast {
    /// Returns how many sites must stay announced. The default counts unreachable sites too, so that losing sites does
    /// not lower the minimum.
    pub fn required_sites(&self) -> usize {
        let all: BTreeSet<&str> =
            self.announcers.values().map(|announcer| announcer.site.as_str()).collect();
        let required = self.min_sites.map_or(all.len().div_ceil(2), usize::from);
        required.min(self.by_site().len())
    }

    /// Returns the route state of a node, or `None` if the node has not reported yet or is gone.
    pub fn route_of(&self, node: u64) -> Option<Route> {
        let own = self.announcers.get(&node).filter(|own| own.condition != Condition::Gone)?;
        let site = self.sites.get(&own.site)?.route;
        let nodes = self.by_site().get(own.site.as_str()).copied().unwrap_or_default();
        Some(match site {
            // This node is unhealthy but another node at the site still answers, so only this node withdraws its
            // routes.
            _ if nodes.any_healthy && !own.is_healthy() => Route::Withdrawn,
            Route::Announced | Route::Kept if nodes.any_in_service && own.is_drained => {
                Route::Drained
            }
            site => site,
        })
    }

    /// Returns a copy without owners and reasons, for sending to observers.
    pub fn without_reasons(&self) -> Self {
        let mut bare = self.clone();
        for announcer in bare.announcers.values_mut() {
            if let Condition::Failing(reason) = &mut announcer.condition {
                reason.clear();
            }
        }
        for site_override in bare.overrides.values_mut() {
            site_override.reason.clear();
            site_override.owner.clear();
        }
        bare
    }

    /// Returns whether a node is the last resort, which must keep announcing even when it cannot reach a leader. The
    /// last resort is the first announcing node, sorted by site name and then by node ID. If no node announces, returns
    /// `true` for every node.
    pub fn is_last_resort(&self, node: u64) -> bool {
        let is_announced = |id: &u64| self.route_of(*id).is_some_and(Route::is_announced);
        let announced = self.announcers.iter().filter(|(id, _)| is_announced(id));
        let first = announced.min_by_key(|(id, announcer)| (announcer.site.as_str(), **id));
        first.is_none_or(|(first, _)| *first == node)
    }

    /// Summarizes the nodes of each site, ignoring nodes that are gone.
    fn by_site(&self) -> BTreeMap<&str, SiteNodes> {
        let mut sites = BTreeMap::<&str, SiteNodes>::new();
        for announcer in
            self.announcers.values().filter(|announcer| announcer.condition != Condition::Gone)
        {
            let nodes = sites.entry(announcer.site.as_str()).or_default();
            nodes.any_healthy |= announcer.is_healthy();
            nodes.any_in_service |= announcer.is_healthy() && !announcer.is_drained;
        }
        sites
    }

    /// Recomputes which sites are announced.
    ///
    /// If fewer than `min_sites` sites would remain announced, some failing or overridden sites stay announced too.
    /// Sites that still answer queries are chosen first, then sites that are currently announced.
    pub(crate) fn update_routes(&mut self, now_ms: u64) {
        let (sites, required) = (self.by_site(), self.required_sites());
        let is_out =
            |site: &str| self.sites.get(site).is_some_and(|status| !status.route.is_announced());
        let has_override = |site: &str| self.overrides.contains_key(site);
        let leaving =
            sites.iter().filter(|(site, nodes)| !nodes.any_in_service || has_override(site));
        let mut leaving: Vec<(bool, bool, &str)> =
            leaving.map(|(site, nodes)| (!nodes.any_healthy, is_out(site), *site)).collect();
        leaving.sort_unstable();
        let keep_count = (required + leaving.len()).saturating_sub(sites.len());
        let all = self.announcers.values().map(|announcer| announcer.site.as_str());
        let route = |site| if sites.contains_key(site) { Route::Announced } else { Route::Gone };
        let mut routes: BTreeMap<String, Route> =
            all.map(|site| (site.to_owned(), route(site))).collect();
        for (position, (fails, _, site)) in leaving.into_iter().enumerate() {
            let set = self.overrides.get(site);
            let drains =
                set.is_none_or(|site_override| site_override.kind == SiteOverrideKind::Drain);
            let route = match () {
                () if position < keep_count => Route::Kept,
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
        let result = change(anycast);
        for (id, announcer) in &mut anycast.announcers {
            announcer.is_drained = self.desired_roles.role(*id).drained;
        }
        anycast.update_routes(self.time_ms);
        result
    }

    /// Adds an audit record for each site whose route changed automatically since `before`.
    pub(crate) fn record_routes(&mut self, before: &Anycast, reason: &str) {
        let now = Arc::clone(&self.anycast);
        for (site, status) in &now.sites {
            let was = before.sites.get(site).map(|old| old.route);
            let Some(was) = was.filter(|was| *was != status.route) else { continue };
            let [was, after] = [was, status.route].map(|route| route.describe());
            let act = cluster_action(format!("anycast site {site} is {after}"), was);
            self.audit_action(AuditEntry { reason: reason.to_owned(), after, ..act });
        }
    }

    pub(crate) fn next_site_override_expiry(&self) -> Option<u64> {
        self.anycast.overrides.values().filter_map(|site_override| site_override.expires_ms).min()
    }

    pub(crate) fn expire_site_overrides(&mut self) -> Vec<Expired> {
        let now = self.time_ms;
        let has_ended =
            |site_override: &SiteOverride| site_override.expires_ms.is_some_and(|at| at <= now);
        let ended =
            self.anycast.overrides.iter().filter(|(_, site_override)| has_ended(site_override));
        let describe = |(site, site_override): (&String, &SiteOverride)| {
            Expired::removed(
                format!("{} of site {site}", site_override.kind),
                format!("by {}: {}", site_override.owner, site_override.reason),
            )
        };
        let ended: Vec<Expired> = ended.map(describe).collect();
        if !ended.is_empty() {
            self.change_anycast(|anycast| {
                anycast.overrides.retain(|_, site_override| !has_ended(site_override))
            });
        }
        ended
    }
}
