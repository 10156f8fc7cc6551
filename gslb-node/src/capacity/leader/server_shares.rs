//! Commits the percentage of servers that are up behind each load balancer, as measured by probes. Pools with
//! `partial_weight` scale the weights of their endpoints by this percentage.

use crate::capacity::Capacity;
use crate::capacity::balancers::ProbeResult;
use gslb_model::{Check, EndpointId};
use gslb_state::health::PutServerShares;
use gslb_state::{Command, State};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Smallest change that is committed, in percentage points. Single servers come and go all the time.
const CHANGE_MIN_PERCENT: u8 = 10;
const ALL_UP_PERCENT: u8 = 100;

/// Commits the percentages that have changed, for as long as this node is the leader.
pub(crate) async fn reconcile(capacity: &Capacity) {
    loop {
        sleep(POLL_INTERVAL).await;
        let state = capacity.context.cluster.state();
        if state.server_shares.is_empty() && !uses_server_shares(&state) {
            continue;
        }

        let shares = changed_shares(&state.server_shares, &capacity.cluster_probes().await);
        if !shares.is_empty() {
            let command = Command::PutServerShares(PutServerShares { shares });
            capacity.context.propose_automatic(command).await;
        }
    }
}

/// Returns whether a pool with `partial_weight` has a monitor that can report the percentage of servers that are up.
fn uses_server_shares(state: &State) -> bool {
    let config = &state.config;
    config
        .pools
        .values()
        .filter(|pool| pool.partial_weight)
        .flat_map(|pool| config.monitors_in(pool))
        .flat_map(|monitor| config.leaves(monitor))
        .any(|monitor| matches!(monitor.check, Check::Balancer(_) | Check::Agent(_)))
}

/// Returns the endpoints whose percentage of working servers must be committed, each with the median of the nodes'
/// measurements. A change counts if it reaches `CHANGE_MIN_PERCENT`, or is a full recovery.
///
/// A value of `None` restores the full weight. It means that all servers are up, or that no node measures the endpoint
/// any longer.
fn changed_shares(
    committed: &BTreeMap<EndpointId, u8>,
    probes: &[ProbeResult],
) -> BTreeMap<EndpointId, Option<u8>> {
    let mut measured: BTreeMap<EndpointId, Vec<u8>> = BTreeMap::new();
    for probe in probes {
        if let Some(share) = probe.servers_up {
            measured.entry(probe.endpoint.clone()).or_default().push(share);
        }
    }

    // An endpoint that no node measures gets its full weight back.
    let mut changed = BTreeMap::new();
    for endpoint in committed.keys() {
        if !measured.contains_key(endpoint) {
            changed.insert(endpoint.clone(), None);
        }
    }

    // A full recovery counts even if it is a small change.
    for (endpoint, mut shares) in measured {
        shares.sort_unstable();
        let median = shares.get(shares.len() / 2).copied().unwrap_or(ALL_UP_PERCENT);
        let before = committed.get(&endpoint).copied().unwrap_or(ALL_UP_PERCENT);
        let has_recovered = median == ALL_UP_PERCENT && before < ALL_UP_PERCENT;
        if before.abs_diff(median) >= CHANGE_MIN_PERCENT || has_recovered {
            changed.insert(endpoint, (median < ALL_UP_PERCENT).then_some(median));
        }
    }
    changed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_follow_median_and_ignore_small_changes() {
        let committed = BTreeMap::from([("a".parse().unwrap(), 50), ("gone".parse().unwrap(), 30)]);
        let line = |endpoint: &str, share| ProbeResult {
            node: 1,
            endpoint: endpoint.parse().unwrap(),
            monitor: "lb".parse().unwrap(),
            is_down: false,
            servers_up: Some(share),
            load: None,
        };
        let changes = |probes: &[ProbeResult]| -> Vec<(String, Option<u8>)> {
            changed_shares(&committed, probes)
                .into_iter()
                .map(|(id, share)| (id.to_string(), share))
                .collect()
        };
        let gone = ("gone".to_owned(), None);
        assert_eq!(changes(&[line("a", 45), line("b", 95)]), std::slice::from_ref(&gone));
        let lines = [line("a", 33), line("a", 33), line("a", 100), line("b", 60)];
        let expected = [("a".to_owned(), Some(33)), ("b".to_owned(), Some(60)), gone.clone()];
        assert_eq!(changes(&lines), expected);
        assert_eq!(changes(&[line("a", 100)]), [("a".to_owned(), None), gone]);
    }
}
