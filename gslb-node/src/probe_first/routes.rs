//! Decides whether a missing route to a new address is a failure of that address.
//!
//! Regular probes abstain without a route, so they would never take a mistyped address out of the answers.

use super::changed::Subject;
use super::round::{Probed, Round};
use crate::probe::{Job, Outcome};
use gslb_model::Target;
use gslb_state::State;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Counts missing routes as failures, for each new address that no node has reached. A node that passes no probe in the
/// family of the address still abstains.
pub(super) fn count_missing_routes(before: &State, round: &mut Round) {
    let is_unreached = |Probed { votes, .. }: &Probed| {
        !votes.without_route.is_empty()
            && votes.passed.nodes.is_empty()
            && votes.failed.nodes.is_empty()
    };
    if !round.probed.iter().any(is_unreached) {
        return;
    }
    let (in_service, reached) = (addresses_in_service(before), reached_families(before, round));
    for Probed { subject, votes } in round.probed.iter_mut().filter(|it| is_unreached(it)) {
        let addresses = addresses(&subject.job);
        if addresses.iter().any(|address| in_service.contains(address)) {
            continue;
        }
        for node in std::mem::take(&mut votes.without_route) {
            if addresses.iter().any(|address| reached.contains(&(node, address.is_ipv4()))) {
                let reason = votes.inconclusive.clone();
                votes.add(node, Outcome::Failed(reason));
                votes.is_unroutable = true;
            }
        }
    }
}

/// Returns the probe addresses of the endpoints that are up. Clients may reach them although no node does.
fn addresses_in_service(state: &State) -> BTreeSet<IpAddr> {
    let mut found = BTreeSet::new();
    for (_, endpoint) in state.config.endpoints().filter(|(_, it)| state.health.is_up(&it.id)) {
        match state.followed(endpoint).probe_target() {
            Target::Address(address) => found.extend([address]),
            Target::Alias(host) => found.extend(state.addresses_of(&host).unwrap_or_default()),
        }
    }
    found
}

/// Returns each node with the address families in which it passes a probe. The family is `true` for IPv4.
fn reached_families(before: &State, round: &Round) -> BTreeSet<(u64, bool)> {
    let mut reached = BTreeSet::new();
    for (pool, endpoint) in before.config.endpoints() {
        let subject = Subject::for_endpoint(before, pool, endpoint);
        let Some(family) = subject.and_then(|it| proven_family(&it.job)) else { continue };
        let passed = before.live_votes(&endpoint.id).filter(|(_, vote)| vote.up);
        reached.extend(passed.map(|(node, _)| (node, family)));
    }
    for Probed { subject, votes } in &round.probed {
        let Some(family) = proven_family(&subject.job) else { continue };
        reached.extend(votes.passed.nodes.iter().map(|node| (*node, family)));
    }
    reached
}

/// Returns the address family that a node has routes for if it passes a job, or `None` if the job does not show that.
fn proven_family(job: &Job) -> Option<bool> {
    let is_inverted = job.monitor.invert || job.targets.iter().any(|it| it.monitor.invert);
    let addresses = addresses(job);
    let is_ipv4 = addresses.first()?.is_ipv4();
    let proves = |address: &IpAddr| match address {
        IpAddr::V4(_) => is_ipv4,
        // Machines without IPv6 routes still reach these addresses.
        IpAddr::V6(ip) => !(is_ipv4 || ip.is_loopback() || ip.is_unicast_link_local()),
    };
    (!is_inverted && addresses.iter().all(proves)).then_some(is_ipv4)
}

/// Returns the addresses that a job probes. All of its targets have the same addresses.
fn addresses(job: &Job) -> Vec<IpAddr> {
    let Some(target) = job.targets.first() else { return Vec::new() };
    target.host.as_ref().map_or_else(|| vec![target.address.ip()], |(_, all)| all.clone())
}
