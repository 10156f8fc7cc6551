//! Warnings about resolvers whose answers are rate limited.

use crate::context::reports::heard_reports;
use gslb_api::{CutNetworkLine, NodeStatus};
use std::collections::BTreeMap;

const NAMED: usize = 3;

pub(crate) fn rate_limit_warnings(nodes: &[NodeStatus]) -> Vec<String> {
    let mut networks: BTreeMap<&str, u8> = BTreeMap::new();
    for CutNetworkLine { network, percent } in heard_reports(nodes).flat_map(|of| &of.cut_networks)
    {
        let most = networks.entry(network).or_default();
        *most = (*most).max(*percent);
    }
    let mut networks: Vec<(&str, u8)> = networks.into_iter().collect();
    networks.sort_by_key(|(_, percent)| std::cmp::Reverse(*percent));
    let named = networks
        .iter()
        .take(NAMED)
        .map(|(network, percent)| format!("{network} loses {percent} %"));
    let mut named: Vec<String> = named.collect();
    if networks.len() > NAMED {
        named.push(format!("{} more networks", networks.len() - NAMED));
    }
    let told = (!named.is_empty()).then(|| {
        format!(
            "the rate limit cuts the answers to {}. If these are resolvers, raise rate_limit in [dns] of \
             node.toml; if they sent no queries, their addresses are being spoofed",
            named.join(", ")
        )
    });
    told.into_iter().collect()
}
