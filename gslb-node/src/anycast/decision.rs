//! Decides the state of the node's routes. The node follows the committed state, or decides locally if the cluster does
//! not respond.

use super::health::OwnHealth;
use super::levels::ByFamily;
use crate::config::Family;
use gslb_state::anycast::{Anycast, Condition, Route};

pub(super) fn is_answered(node: u64, own: &Condition, agreed: &Anycast) -> bool {
    let told = agreed.announcers.get(&node).map(|of| &of.condition);
    match (told, own) {
        (Some(Condition::Well), Condition::Well) => true,
        (Some(Condition::Failing(_)), Condition::Failing(_)) => true,
        // A node that has not passed its checks yet announces nothing, regardless of the committed state.
        (_, Condition::Gone) => true,
        _ => false,
    }
}

pub(super) struct Facts<'s> {
    pub(super) node: u64,
    pub(super) own: &'s OwnHealth,
    pub(super) agreed: &'s Anycast,
    /// Whether the timeout for the cluster to commit the node's condition has expired.
    pub(super) has_waited: bool,
    /// Whether this node may withdraw, because another site has promised to stay announced.
    pub(super) may_leave: ByFamily<bool>,
}

impl Facts<'_> {
    /// Returns the route state for an address family, or `None` to keep the previous state.
    pub(super) fn route(&self, family: Family) -> Option<Route> {
        let (here, whole) = (&self.own.by.of(family).condition, self.own.condition());
        if *here == Condition::Gone {
            return Some(Route::Withdrawn);
        }
        let route = match () {
            () if is_answered(self.node, &whole, self.agreed) => self.agreed.route_of(self.node)?,
            () if self.has_waited => self.without_the_cluster(family),
            () => return None,
        };
        // The cluster tracks nodes, not address families. If only this family fails, the node decides locally whether
        // to withdraw it.
        let fails_alone = *here != Condition::Well && whole == Condition::Well;
        let leaves = fails_alone && route.is_announced() && *self.may_leave.of(family);
        Some(if leaves { Route::Withdrawn } else { route })
    }

    fn without_the_cluster(&self, family: Family) -> Route {
        let told = self.agreed.announcers.get(&self.node);
        let is_out =
            told.is_some_and(|of| of.is_drained || self.agreed.overrides.contains_key(&of.site));
        match () {
            () if self.agreed.is_last_resort(self.node) => Route::Kept,
            () if is_out || !self.is_needed(family) => Route::Withdrawn,
            () if self.own.by.of(family).condition == Condition::Well => Route::Announced,
            () => Route::Kept,
        }
    }

    /// Returns whether this site may be the best one left for clients of `family`, based on local information only.
    pub(super) fn is_needed(&self, family: Family) -> bool {
        let here = self.own.by.of(family);
        match here.condition {
            Condition::Well => true,
            Condition::Failing(_) => here.answers && !self.may_leave.of(family),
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
    fn agreed() -> Anycast {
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
        OwnHealth { by: ByFamily { v4, v6 }, absent: BTreeSet::new() }
    }

    /// Returns a node's IPv4 and IPv6 route states after the wait for the cluster has timed out.
    fn routes(
        node: u64,
        own: &OwnHealth,
        another_stays: bool,
        agreed: &Anycast,
    ) -> [Option<Route>; 2] {
        let may_leave = ByFamily { v4: another_stays, v6: another_stays };
        let facts = Facts { node, own, agreed, has_waited: true, may_leave };
        Family::ALL.map(|family| facts.route(family))
    }

    #[test]
    fn without_the_cluster_one_that_answers_in_part_leaves_only_for_another() {
        let (agreed, silent, partly) = (agreed(), failing(false), failing(true));
        for (node, health, another_stays, route) in [
            (2, &partly, false, Route::Kept),
            (2, &partly, true, Route::Withdrawn),
            (2, &silent, false, Route::Withdrawn),
            // The first announced node always stays announced.
            (1, &partly, true, Route::Kept),
            (1, &silent, true, Route::Kept),
        ] {
            let own = own(health.clone(), NONE);
            let expected = [Some(route), Some(Route::Withdrawn)];
            let what = format!("node {node}, {health:?}, another one stays: {another_stays}");
            assert_eq!(routes(node, &own, another_stays, &agreed), expected, "{what}");
        }
        let (own, may_leave) = (own(partly, NONE), ByFamily::default());
        let facts = Facts { node: 2, own: &own, agreed: &agreed, has_waited: false, may_leave };
        assert_eq!(facts.route(Family::Ipv4), None, "the cluster may still respond");
        // With no announcers in the committed state, this node may be the only one.
        let nobody = Anycast::default();
        assert_eq!(routes(9, &own, false, &nobody)[0], Some(Route::Kept));
    }

    #[test]
    fn a_family_that_fails_alone_leaves_alone_and_only_for_another() {
        let (agreed, own) = (agreed(), own(WELL, failing(false)));
        let announced = Some(Route::Announced);
        assert_eq!(routes(1, &own, true, &agreed), [announced, Some(Route::Withdrawn)]);
        assert_eq!(routes(1, &own, false, &agreed), [announced; 2]);
    }

    #[test]
    fn what_is_agreed_counts_and_one_that_never_answered_announces_nothing() {
        let (mut agreed, none) = (agreed(), Some(Route::Withdrawn));
        assert_eq!(routes(1, &own(WELL, NONE), false, &agreed), [Some(Route::Announced), none]);
        agreed.sites.get_mut("a").unwrap().route = Route::Drained;
        assert_eq!(routes(1, &own(WELL, NONE), false, &agreed), [Some(Route::Drained), none]);
        assert_eq!(routes(1, &own(NONE, NONE), false, &agreed), [none; 2]);
    }

    #[test]
    fn a_drained_node_that_was_not_heard_for_a_while_stays_out() {
        let mut agreed = agreed();
        let second = agreed.announcers.get_mut(&2).unwrap();
        (second.is_drained, second.condition) = (true, Condition::Gone);
        agreed.sites.remove("b");
        assert_eq!(routes(2, &own(WELL, NONE), false, &agreed)[0], Some(Route::Withdrawn));
    }
}
