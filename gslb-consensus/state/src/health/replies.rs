//! Distinguishes the failed endpoints that still reply from the others. If every check of a name fails, the former
//! probably still serve their clients.

use crate::schedule::Scheduled;
use crate::{Feature, State};
use gslb_model::{EndpointId, Pool};
use std::sync::Arc;

/// What the votes show about a failed endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// The endpoint replies, and a broken check could explain the reply, such as HTTP 404 or a wrong certificate.
    Reply,
    /// The failure is confirmed, or nothing shows that the endpoint serves clients, as in a planned stop.
    NoReply,
}

impl State {
    /// Returns the kind of an endpoint's committed or held failure, or `None` if it has no failure.
    pub fn failure_kind(&self, id: &EndpointId) -> Option<FailureKind> {
        let health = self.health.agreed.get(id)?;
        let held = self.held.get(id);
        if health.up && held.is_none() {
            return None;
        }

        let is_reply = health.has_reply && !held.is_some_and(|held| held.is_confirmed);
        Some(if is_reply { FailureKind::Reply } else { FailureKind::NoReply })
    }

    /// Returns whether a failed endpoint still replies.
    pub fn fails_with_reply(&self, id: &EndpointId) -> bool {
        self.health.agreed.get(id).is_some_and(|health| health.has_reply)
    }

    /// Records which failed endpoints of a pool still reply. Observers receive no votes, so the health has the result.
    pub(crate) fn update_replies(&mut self, _: Scheduled, pool: &Pool) {
        if !self.has(Feature::RepliesFirst) {
            return;
        }
        for endpoint in &pool.endpoints {
            let id = &endpoint.id;
            let has_failed = !self.health.is_up(id) || self.held.contains_key(id);
            let had_reply = self.fails_with_reply(id);
            let has_reply = has_failed && self.voted_reply(id).unwrap_or(had_reply);

            // Compare first, because a mutable access copies the shared table.
            if has_reply != had_reply
                && let Some(health) = Arc::make_mut(&mut self.health).agreed.get_mut(id)
            {
                health.has_reply = has_reply;
            }
        }
    }

    /// Returns whether some nodes get a reply from an endpoint, and no greater number confirms its failure. Returns
    /// `None` if its probes are paused, or no current vote finds it down.
    fn voted_reply(&self, id: &EndpointId) -> Option<bool> {
        let mut failures = 0;
        let mut replies = 0;
        let mut confirmations = 0;
        for (_, vote) in self.live_votes(id).filter(|(_, vote)| !vote.up && !vote.is_old) {
            failures += 1;
            replies += usize::from(vote.has_reply);
            confirmations += usize::from(vote.is_confirmed);
        }

        if failures == 0 || self.is_probe_paused(id) {
            return None;
        }
        Some(replies > 0 && replies >= confirmations)
    }
}

#[cfg(test)]
mod tests {
    use self::Reported::{Confirmed, Reply, Unclear};
    use super::*;
    use crate::bench::Bench;
    use crate::command::{AcceptBrake, ReportProbes};
    use crate::health::verdict_tests::{ALL, cluster};
    use crate::{Command, Report};
    use std::collections::BTreeSet;

    #[derive(Clone, Copy, PartialEq)]
    enum Reported {
        Reply,
        Unclear,
        Confirmed,
    }

    /// Returns a cluster with one node at each of three sites, in which all endpoints are up.
    fn healthy(pool: &str) -> Bench {
        let mut bench = cluster(3, "", pool);
        for (node, site) in (1..).zip(["fra", "iad", "sin"]) {
            bench.site(node, site);
            bench.vote(node, true, &ALL);
        }
        bench
    }

    fn fail(bench: &mut Bench, nodes: &[u64], kind: Reported, endpoints: &[&str]) {
        let ids: BTreeSet<EndpointId> = endpoints.iter().map(|id| id.parse().unwrap()).collect();
        let ids_if = |wanted| if kind == wanted { ids.clone() } else { BTreeSet::new() };
        for &node in nodes {
            let changes = ids.iter().map(|id| (id.clone(), false, String::new())).collect();
            let report = Report { node, incarnation: 1, seq: bench.state.index + 1, changes };
            let report = ReportProbes::new(&bench.state, report, ids_if(Confirmed), Vec::new());
            bench.done(Command::ReportProbes(ReportProbes { replied: ids_if(Reply), ..report }));
        }
    }

    fn kind(bench: &Bench) -> Option<FailureKind> {
        bench.state.failure_kind(&"fra-1".parse().unwrap())
    }

    #[test]
    fn kind_follows_the_votes_on_committed_and_held_failures() {
        for endpoints in [&ALL[..1], &ALL[..]] {
            let mut bench = healthy("");
            fail(&mut bench, &[1], Reply, endpoints);
            assert_eq!(kind(&bench), None, "the node is outvoted");

            for reported in [Reply, Unclear, Confirmed, Reply] {
                fail(&mut bench, &[1, 2, 3], reported, endpoints);
                let expected =
                    if reported == Reply { FailureKind::Reply } else { FailureKind::NoReply };
                assert_eq!(kind(&bench), Some(expected), "{endpoints:?}");
            }
            assert_eq!(bench.state.held.is_empty(), endpoints.len() == 1);
            assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);

            for node in 1..=3 {
                bench.vote(node, true, endpoints);
            }
            assert!(!bench.state.fails_with_reply(&"fra-1".parse().unwrap()));
        }
    }

    #[test]
    fn two_sites_confirm_a_failure_against_one_reply() {
        let mut bench = healthy("");
        fail(&mut bench, &[1, 2, 3], Reply, &["fra-1"]);
        fail(&mut bench, &[1], Confirmed, &["fra-1"]);
        assert_eq!(kind(&bench), Some(FailureKind::Reply));
        fail(&mut bench, &[2], Confirmed, &["fra-1"]);
        assert_eq!(kind(&bench), Some(FailureKind::NoReply));
    }

    #[test]
    fn reply_counts_without_a_brake_and_after_an_acceptance() {
        let mut bench = healthy("brake = \"off\"");
        fail(&mut bench, &[1, 2, 3], Reply, &ALL);
        assert_eq!(kind(&bench), Some(FailureKind::Reply));

        let mut bench = healthy("");
        fail(&mut bench, &[1, 2, 3], Reply, &ALL);
        let accept = AcceptBrake { pool: "web".parse().unwrap(), reason: "test".to_owned() };
        bench.done(Command::AcceptBrake(accept));
        assert_eq!(bench.down(), ALL);
        assert_eq!(kind(&bench), Some(FailureKind::Reply));
    }
}
