//! Warnings about resolvers whose answers are rate limited.

use crate::context::reports::reachable_reports;
use gslb_api::{CutNetworkLine, NodeStatus};
use std::collections::BTreeMap;

const NETWORKS_LISTED_MAX: usize = 3;

pub(crate) fn rate_limit_warnings(nodes: &[NodeStatus]) -> Vec<String> {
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
        return Vec::new();
    }
    let warning = format!(
        "the rate limit drops or truncates answers to {}. If these are resolvers, raise rate_limit in [dns] of \
         node.toml; if they sent no queries, their addresses are being spoofed",
        named.join(", ")
    );
    vec![warning]
}
