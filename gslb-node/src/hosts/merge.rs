//! Merges the lookup results of all nodes into the addresses that the whole cluster uses for a host name.

use super::results::LookupResult;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Maximum number of addresses per host name. CDNs have thousands, far more than fit into an answer.
const MAX_ADDRESSES: usize = 32;

/// Returns the addresses to use for a host name, or `None` if none are known yet. `found` holds the lookup results that
/// nodes reported, and `members` is the cluster size.
///
/// An address is added once two nodes resolve it, and removed once no node has seen it for several minutes. If a
/// majority of the members gets NXDOMAIN, the list becomes empty, because the old addresses may now belong to someone
/// else.
pub(crate) fn merge_lookups(
    before: Option<&Vec<IpAddr>>,
    found: &[&LookupResult],
    members: usize,
) -> Option<Vec<IpAddr>> {
    if found.iter().filter(|lookup| lookup.is_gone).count() * 2 > members {
        return Some(Vec::new());
    }
    let is_known = |address: &IpAddr| before.is_some_and(|before| before.contains(address));
    let has_joined = |address: &IpAddr| {
        found.iter().filter(|lookup| lookup.now.contains(address)).count() >= members.min(2)
    };
    let all: BTreeSet<IpAddr> =
        found.iter().flat_map(|lookup| lookup.now.union(&lookup.lately)).copied().collect();
    let (mut stay, join): (Vec<IpAddr>, Vec<IpAddr>) = all
        .into_iter()
        .filter(|address| is_known(address) || has_joined(address))
        .partition(is_known);
    stay.extend(join);
    stay.truncate(MAX_ADDRESSES);
    stay.sort_unstable();
    // An empty result means that no node has a working resolver, so keep the previous addresses.
    if stay.is_empty() { before.cloned() } else { Some(stay) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(now: &str, lately: &str) -> LookupResult {
        let all =
            |text: &str| text.split_whitespace().map(|address| address.parse().unwrap()).collect();
        LookupResult { is_gone: now == "-", now: all(now.trim_matches('-')), lately: all(lately) }
    }

    fn merged(before: Option<&str>, nodes: &[(&str, &str)], members: usize) -> Option<String> {
        let before: Option<Vec<IpAddr>> = before
            .map(|list| list.split_whitespace().map(|address| address.parse().unwrap()).collect());
        let found: Vec<LookupResult> =
            nodes.iter().map(|(now, lately)| found(now, lately)).collect();
        let addresses = merge_lookups(before.as_ref(), &found.iter().collect::<Vec<_>>(), members)?;
        Some(addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn address_needs_two_nodes_and_expires_when_unseen() {
        for (before, nodes, members, expected) in [
            (None, &[("::1", "")][..], 1, Some("::1")),
            (None, &[("::1", "")], 3, None),
            (None, &[("::1", ""), ("::1 ::2", "")], 3, Some("::1")),
            // Of three nodes, one resolves the committed address, one gets no answer, and one resolves a different
            // address. Only the committed address is used.
            (Some("::1"), &[("::1", ""), ("", ""), ("::9", "")], 3, Some("::1")),
            // The host name moves from `::1` to `::2`. The old address stays while some node has seen it recently.
            (Some("::1"), &[("::2", "::1"), ("::2", "::1"), ("::2", "")], 3, Some("::1 ::2")),
            (Some("::1 ::2"), &[("::2", ""), ("::2", ""), ("::2", "")], 3, Some("::2")),
            // The lookups fail on both reporting nodes, so the host name keeps its previously committed address `::1`.
            (Some("::1"), &[("", ""), ("", "")], 3, Some("::1")),
            (Some("::1"), &[("-", "::1"), ("-", "::1"), ("::1", "")], 3, Some("")),
            (Some("::1"), &[("-", "::1"), ("::1", "")], 3, Some("::1")),
            (Some(""), &[("::1", ""), ("::1", "")], 3, Some("::1")),
        ] {
            assert_eq!(merged(before, nodes, members).as_deref(), expected, "{before:?} {nodes:?}");
        }
    }
}
