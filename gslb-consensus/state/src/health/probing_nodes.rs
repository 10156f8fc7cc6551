//! Assigns probing nodes to endpoints.
//!
//! For each endpoint, the nodes are ranked by rendezvous hash. The sites then take turns to contribute their next-best
//! node, until the endpoint has enough probing nodes.
//!
//! ```text
//! reporting nodes --> rendezvous hash of (endpoint, node) --> the top-ranked node of each site
//!                 --> the second node of each site --> ... the first n nodes in this order
//! ```
//!
//! Every node computes the same assignment from the replicated state. When a node goes silent, only its endpoints are
//! reassigned. A node that starts or resumes reporting takes over a fair share.

use crate::{OldFeature, State};
use gslb_model::{EndpointId, Monitor};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The nodes that can probe, each with its site. Nodes that report no site share one unnamed site.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProbingNodes {
    sites: BTreeMap<u64, String>,
    /// The endpoints under manual failback. They are assigned by monitor, so that a node also probes the standbys.
    together: BTreeSet<EndpointId>,
}

/// A node in the order of assignment. The fields are compared from first to last.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RankedNode {
    /// The number of better nodes at the same site.
    rank_in_site: usize,
    score: Reverse<u64>,
    node: u64,
}

impl ProbingNodes {
    /// Returns the members that are reporting. A newly added member may not be running yet.
    pub fn from_state(state: &State) -> Self {
        Self::including(state, &[])
    }

    /// Returns the members that are reporting, and the members in `others`, which are about to report.
    pub fn including(state: &State, others: &[u64]) -> Self {
        let mut sites = BTreeMap::new();
        for (node, _) in state.serving_members() {
            if others.contains(&node) || state.health.is_live(node) {
                sites.insert(node, state.sites.get(&node).cloned().unwrap_or_default());
            }
        }

        // The ranking matters only if a monitor limits the number of its nodes.
        let is_limited = state.has(OldFeature::ActiveSites)
            && state.config.monitors.values().any(|monitor| monitor.vantages.is_some());
        let together =
            if is_limited { state.manual_sites().into_keys().collect() } else { BTreeSet::new() };
        Self { sites, together }
    }

    /// Returns the nodes assigned to an endpoint, or `None` if all nodes probe it.
    pub fn assigned(&self, endpoint: &EndpointId, monitor: &Monitor) -> Option<BTreeSet<u64>> {
        let wanted = monitor.vantages.map_or(usize::MAX, usize::from);
        if wanted >= self.sites.len() && monitor.sites.is_empty() {
            return None;
        }

        let key =
            if self.together.contains(endpoint) { monitor.id.as_str() } else { endpoint.as_str() };
        let mut scores_by_site: BTreeMap<&str, Vec<(u64, u64)>> = BTreeMap::new();
        for (node, site) in self.sites.iter().filter(|(_, site)| monitor.probes_from(site)) {
            scores_by_site.entry(site).or_default().push((score(key, *node), *node));
        }

        // The best node of every site comes before the second node of any site.
        let mut ranked = Vec::new();
        for mut scores in scores_by_site.into_values() {
            scores.sort_unstable();
            for (rank_in_site, (score, node)) in scores.into_iter().rev().enumerate() {
                ranked.push(RankedNode { rank_in_site, score: Reverse(score), node });
            }
        }
        ranked.sort_unstable();
        Some(ranked.into_iter().take(wanted).map(|ranked| ranked.node).collect())
    }

    pub fn probes(&self, node: u64, endpoint: &EndpointId, monitor: &Monitor) -> bool {
        self.assigned(endpoint, monitor).is_none_or(|assigned| assigned.contains(&node))
    }
}

/// Returns the rendezvous hash of a key and a node, which is the same on every node.
fn score(key: &str, node: u64) -> u64 {
    // Hash the key with FNV-1a, then mix that hash and the node ID with the finalizer of SplitMix64.
    let name = key.bytes().fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    mixed(name ^ mixed(node.wrapping_add(0x9e37_79b9_7f4a_7c15)))
}

fn mixed(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

impl State {
    /// Drops the votes of nodes that are no longer assigned to an endpoint, because those votes would become stale.
    /// `lost` lists further endpoints to recompute, such as those that have already lost a vote.
    ///
    /// Returns the endpoints whose health must be recomputed now. These are the endpoints in `lost` and the endpoints
    /// that lost a vote in this call. If its monitor sets `vantages`, an endpoint is left out until all its assigned
    /// nodes have voted, because a single remaining vote must not change the committed health.
    pub(crate) fn drop_unassigned(
        &mut self,
        mut lost: BTreeSet<EndpointId>,
    ) -> BTreeSet<EndpointId> {
        let config = Arc::clone(&self.config);
        if !config.monitors.values().any(|monitor| monitor.limits_probers()) {
            return lost;
        }

        let probing_nodes = ProbingNodes::from_state(self);
        let health = Arc::make_mut(&mut self.health);
        for (pool, endpoint) in config.endpoints() {
            let Some(monitor) = config.monitor_of(pool, endpoint) else { continue };
            let Some(assigned) = probing_nodes.assigned(&endpoint.id, monitor) else { continue };
            let Some(votes) = health.votes.get_mut(&endpoint.id) else { continue };

            // Check first, because a mutable access copies shared votes.
            let loses_votes = votes.keys().any(|node| !assigned.contains(node));
            if loses_votes {
                votes.retain(|node, _| assigned.contains(node));
            }

            let awaits_votes = monitor.vantages.is_some() && votes.len() < assigned.len();
            if awaits_votes {
                lost.remove(&endpoint.id);
            } else if loses_votes {
                lost.insert(endpoint.id.clone());
            }
        }
        lost
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_model::Check;

    fn monitor(probing_nodes: Option<u16>) -> Monitor {
        Monitor { vantages: probing_nodes, ..Monitor::new("m".parse().unwrap(), Check::Icmp) }
    }

    fn probing_nodes(sites: &[(u64, &str)]) -> ProbingNodes {
        ProbingNodes {
            sites: sites.iter().map(|(node, site)| (*node, (*site).to_owned())).collect(),
            together: BTreeSet::new(),
        }
    }

    fn endpoint(number: usize) -> EndpointId {
        format!("e{number}").parse().unwrap()
    }

    #[test]
    fn all_nodes_probe_unless_vantages_is_lower() {
        let three = probing_nodes(&[(1, ""), (2, ""), (3, "")]);
        assert_eq!(three.assigned(&endpoint(1), &monitor(None)), None);
        assert_eq!(three.assigned(&endpoint(1), &monitor(Some(3))), None);
        assert_eq!(three.assigned(&endpoint(1), &monitor(Some(2))).unwrap().len(), 2);
    }

    #[test]
    fn assignment_covers_all_sites_first() {
        let spread = probing_nodes(&[(1, "a"), (2, "a"), (3, "a"), (4, "b"), (5, "c")]);
        for number in 0..200 {
            let three = spread.assigned(&endpoint(number), &monitor(Some(3))).unwrap();
            assert!(three.contains(&4) && three.contains(&5), "{three:?}");
            let four = spread.assigned(&endpoint(number), &monitor(Some(4))).unwrap();
            assert!(four.is_superset(&three), "{four:?} {three:?}");
        }
    }

    #[test]
    fn assignment_is_balanced_and_stable_on_node_loss() {
        let all: Vec<(u64, &str)> = (1..=5).map(|node| (node, "")).collect();
        let (five, four) = (probing_nodes(&all), probing_nodes(&all[..4]));
        let two = monitor(Some(2));
        let mut count = BTreeMap::<u64, usize>::new();
        for number in 0..1_000 {
            let before = five.assigned(&endpoint(number), &two).unwrap();
            before.iter().for_each(|node| *count.entry(*node).or_default() += 1);
            let after = four.assigned(&endpoint(number), &two).unwrap();
            let kept = before.iter().filter(|node| after.contains(node)).count();
            assert_eq!(kept, if before.contains(&5) { 1 } else { 2 }, "{before:?} {after:?}");
        }
        assert!(count.values().all(|share| (320..=480).contains(share)), "{count:?}");
    }
}
