//! Warnings about queries that get SERVFAIL or are rate limited, and about the listeners.

use super::cluster_servfail::ClusterServfail;
use super::xdp;
use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use gslb_api::{CutNetworkLine, NodeStatus, WarningCode};
use gslb_state::ServedState;
use std::collections::BTreeMap;

const NETWORKS_LISTED_MAX: usize = 3;

pub(crate) fn findings(
    state: &ServedState,
    nodes: &[NodeStatus],
    servfail: &ClusterServfail,
) -> Vec<Finding> {
    let mut findings = servfail.warnings(state);
    findings.extend(rate_limit_warning(nodes));
    findings.extend(xdp::warnings(nodes));
    findings
}

fn rate_limit_warning(nodes: &[NodeStatus]) -> Option<Finding> {
    let mut networks: BTreeMap<&str, u8> = BTreeMap::new();
    for CutNetworkLine { network, percent } in
        reachable_reports(nodes).flat_map(|report| &report.cut_networks)
    {
        let highest = networks.entry(network).or_default();
        *highest = (*highest).max(*percent);
    }
    let mut networks: Vec<(&str, u8)> = networks.into_iter().collect();
    networks.sort_by_key(|(_, percent)| std::cmp::Reverse(*percent));
    let named = networks
        .iter()
        .take(NETWORKS_LISTED_MAX)
        .map(|(network, percent)| format!("{network} ({percent} %)"));
    let mut named: Vec<String> = named.collect();
    if networks.len() > NETWORKS_LISTED_MAX {
        named.push(format!("{} more networks", networks.len() - NETWORKS_LISTED_MAX));
    }
    if named.is_empty() {
        return None;
    }

    let problem = format!("the rate limit drops or truncates answers to {}", named.join(", "));
    let advice = "If these are resolvers, raise rate_limit in [dns] of node.toml; if they sent no queries, their \
                  addresses are being spoofed";
    Some(Finding::warning(WarningCode::RateLimited, "networks", problem).advice(advice))
}
