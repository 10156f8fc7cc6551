//! Decides the state of the node's routes. The node follows the committed state, or decides locally if the cluster does
//! not respond.

use super::health::OwnHealth;
use super::levels::ByFamily;
use crate::config::Family;
use gslb_state::anycast::{Anycast, Condition, Route};

pub(super) fn is_condition_committed(node: u64, own: &Condition, committed: &Anycast) -> bool {
    let recorded = committed.announcers.get(&node).map(|announcer| &announcer.condition);
    match (recorded, own) {
        (Some(Condition::Well), Condition::Well) => true,
        (Some(Condition::Failing(_)), Condition::Failing(_)) => true,
        // Treat the condition `Gone` as committed. Such a node has not passed its self-checks and announces nothing, so
        // it need not wait for the cluster.
        (_, Condition::Gone) => true,
        _ => false,
    }
}

pub(super) struct RouteInputs<'s> {
    pub(super) node: u64,
    pub(super) own: &'s OwnHealth,
    pub(super) committed: &'s Anycast,
    /// Whether the node has given up waiting for the cluster to commit its anycast condition.
    pub(super) has_waited: bool,
    /// Whether this node may withdraw, because another site has promised to stay announced.
    pub(super) may_leave: ByFamily<bool>,
}

impl RouteInputs<'_> {
    /// Returns the route state for an address family, or `None` to keep the previous state.
    pub(super) fn route(&self, family: Family) -> Option<Route> {
        let (family_condition, node_condition) =
            (&self.own.families.get(family).condition, self.own.condition());
        if *family_condition == Condition::Gone {
            return Some(Route::Withdrawn);
        }
        let route = match () {
            () if is_condition_committed(self.node, &node_condition, self.committed) => {
                self.committed.route_of(self.node)?
            }
            () if self.has_waited => self.without_the_cluster(family),
            () => return None,
        };
        // The cluster tracks nodes, not address families. If only this family fails, the node decides locally whether
        // to withdraw it.
        let fails_alone = *family_condition != Condition::Well && node_condition == Condition::Well;
        let leaves = fails_alone && route.is_announced() && *self.may_leave.get(family);
        Some(if leaves { Route::Withdrawn } else { route })
    }

    fn without_the_cluster(&self, family: Family) -> Route {
        let recorded = self.committed.announcers.get(&self.node);
        let is_out = recorded.is_some_and(|announcer| {
            announcer.is_drained || self.committed.overrides.contains_key(&announcer.site)
        });
        match () {
            () if self.committed.is_last_resort(self.node) => Route::Kept,
            () if is_out || !self.is_needed(family) => Route::Withdrawn,
            () if self.own.families.get(family).condition == Condition::Well => Route::Announced,
            () => Route::Kept,
        }
    }

    /// Returns whether this site should keep announcing `family`, based on local information only. A healthy family
    /// stays announced. A failing family stays announced while it still answers some queries, unless another site's
    /// promise to stay announced allows this node to withdraw.
    pub(super) fn is_needed(&self, family: Family) -> bool {
        let health = self.own.families.get(family);
        match health.condition {
            Condition::Well => true,
            Condition::Failing(_) => health.answers && !self.may_leave.get(family),
            Condition::Gone => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::anycast::health::FamilyHealth;
    use gslb_state::anycast::{Announcer, Site};
    use std::collections::{BTreeMap, BTreeSet};

    /// Returns a state in which nodes 1 and 2, at sites `a` and `b`, are both announced.
    fn committed() -> Anycast {
        let announcer = |site: &str| Announcer {
            site: site.to_owned(),
            condition: Condition::Well,
            since_ms: 0,
            is_drained: false,
        };
        let site = Site { route: Route::Announced, since_ms: 0 };
        Anycast {
            announcers: BTreeMap::from([(1, announcer("a")), (2, announcer("b"))]),
            sites: BTreeMap::from([("a".to_owned(), site), ("b".to_owned(), site)]),
            ..Anycast::default()
        }
    }

    const WELL: FamilyHealth = FamilyHealth { condition: Condition::Well, answers: true };
    const NONE: FamilyHealth = FamilyHealth { condition: Condition::Gone, answers: false };

    fn failing(answers: bool) -> FamilyHealth {
        FamilyHealth { condition: Condition::Failing("no answer".to_owned()), answers }
    }

    fn own(v4: FamilyHealth, v6: FamilyHealth) -> OwnHealth {
        OwnHealth { families: ByFamily { v4, v6 }, absent: BTreeSet::new() }
    }

    /// Returns a node's IPv4 and IPv6 route states after the wait for the cluster has timed out.
    fn routes(
        node: u64,
        own: &OwnHealth,
        another_stays: bool,
        committed: &Anycast,
    ) -> [Option<Route>; 2] {
        let may_leave = ByFamily { v4: another_stays, v6: another_stays };
        let facts = RouteInputs { node, own, committed, has_waited: true, may_leave };
        Family::ALL.map(|family| facts.route(family))
    }

    #[test]
    fn partly_failing_node_needs_promise_to_withdraw() {
        let (agreed, silent, partly) = (committed(), failing(false), failing(true));
        for (node, health, another_stays, route) in [
            (2, &partly, false, Route::Kept),
            (2, &partly, true, Route::Withdrawn),
            (2, &silent, false, Route::Withdrawn),
            // Node 1 keeps its routes even if it fails. When the cluster does not respond, the first announced node in
            // site order stays announced as a last resort, and here that is node 1.
            (1, &partly, true, Route::Kept),
            (1, &silent, true, Route::Kept),
        ] {
            let own = own(health.clone(), NONE);
            let expected = [Some(route), Some(Route::Withdrawn)];
            let case = format!("node {node}, {health:?}, another one stays: {another_stays}");
            assert_eq!(routes(node, &own, another_stays, &agreed), expected, "{case}");
        }
        let (own, may_leave) = (own(partly, NONE), ByFamily::default());
        let facts =
            RouteInputs { node: 2, own: &own, committed: &agreed, has_waited: false, may_leave };
        assert_eq!(facts.route(Family::Ipv4), None, "the cluster may still respond");
        // If the committed state lists no announcing node, a partly failing node keeps its routes, because it may be
        // the only one.
        let empty = Anycast::default();
        assert_eq!(routes(9, &own, false, &empty)[0], Some(Route::Kept));
    }

    #[test]
    fn failing_family_withdraws_only_after_promise() {
        let (agreed, own) = (committed(), own(WELL, failing(false)));
        let announced = Some(Route::Announced);
        assert_eq!(routes(1, &own, true, &agreed), [announced, Some(Route::Withdrawn)]);
        assert_eq!(routes(1, &own, false, &agreed), [announced; 2]);
    }

    #[test]
    fn committed_route_applies_once_checks_pass() {
        let (mut agreed, none) = (committed(), Some(Route::Withdrawn));
        assert_eq!(routes(1, &own(WELL, NONE), false, &agreed), [Some(Route::Announced), none]);
        agreed.sites.get_mut("a").unwrap().route = Route::Drained;
        assert_eq!(routes(1, &own(WELL, NONE), false, &agreed), [Some(Route::Drained), none]);
        assert_eq!(routes(1, &own(NONE, NONE), false, &agreed), [none; 2]);
    }

    #[test]
    fn drained_node_marked_gone_stays_withdrawn() {
        let mut committed = committed();
        let second = committed.announcers.get_mut(&2).unwrap();
        (second.is_drained, second.condition) = (true, Condition::Gone);
        committed.sites.remove("b");
        assert_eq!(routes(2, &own(WELL, NONE), false, &committed)[0], Some(Route::Withdrawn));
    }
}
