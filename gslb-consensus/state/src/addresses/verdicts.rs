//! The votes on addresses, and the verdicts and exclusions that follow from them.

use super::{Exclusion, Exclusions};
use crate::health::ProbedTarget;
use crate::schedule::Trigger;
use crate::{OldFeature, ProbingNodes, State, Vote, VoteCause};
use gslb_model::{EndpointId, Monitor};
use serde::{Deserialize, Serialize};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// The health of all addresses of one endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostHealth {
    /// The host name, port and monitor that the votes refer to.
    pub target: ProbedTarget,
    pub addresses: BTreeMap<IpAddr, AddressHealth>,
    /// Whether the host name has lost all its addresses, and no address has passed since. Its clients have moved, and
    /// do not return before an address passes.
    #[serde(with = "crate::formats::optional")]
    pub was_emptied: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressHealth {
    pub verdict: AddressVerdict,
    /// Time of the last change of the verdict, in ms of cluster time.
    pub since_ms: u64,
    /// The votes by node. A node without a route to the address has no vote.
    pub votes: BTreeMap<u64, Vote>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AddressVerdict {
    /// The address has no verdict, and stays in the answers.
    Unknown,
    /// The address is new. It stays out of the answers while another address of its family is up, or while
    /// [`HostHealth::was_emptied`] is set.
    Waiting,
    Up,
    Down,
}

/// One node's changed verdict on an address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressReport {
    pub endpoint: EndpointId,
    pub address: IpAddr,
    pub up: bool,
    pub reason: String,
    #[serde(with = "crate::formats::optional")]
    pub degraded: Option<VoteCause>,
}

impl AddressHealth {
    /// Returns whether the verdict and all votes are `up`, with the same degradation.
    pub(crate) fn is_unanimous(&self, up: bool, degraded: Option<VoteCause>) -> bool {
        let verdict = if up { AddressVerdict::Up } else { AddressVerdict::Down };
        self.verdict == verdict
            && self.votes.values().all(|vote| (vote.up, vote.degraded) == (up, degraded))
    }

    pub(super) fn new(verdict: AddressVerdict, since_ms: u64) -> Self {
        Self { verdict, since_ms, votes: BTreeMap::new() }
    }
}

impl HostHealth {
    pub(super) fn has_passing_address(&self) -> bool {
        self.addresses.values().any(|health| health.verdict == AddressVerdict::Up)
    }

    fn exclusions(&self) -> Exclusions {
        let up = self.addresses.iter().filter(|(_, health)| health.verdict == AddressVerdict::Up);
        let families_up: BTreeSet<bool> = up.map(|(address, _)| address.is_ipv4()).collect();
        let exclusion = |(address, health): (&IpAddr, &AddressHealth)| match health.verdict {
            AddressVerdict::Down if self.was_emptied || !families_up.is_empty() => {
                Some((*address, Exclusion::Down))
            }
            AddressVerdict::Waiting
                if self.was_emptied || families_up.contains(&address.is_ipv4()) =>
            {
                Some((*address, Exclusion::Waiting))
            }
            _ => None,
        };
        self.addresses.iter().filter_map(exclusion).collect()
    }
}

impl State {
    /// Records a node's votes on addresses. Skips the addresses that are no longer probed.
    pub(crate) fn report_addresses(&mut self, node: u64, reports: &[&AddressReport]) {
        let touched: BTreeSet<EndpointId> = reports.iter().map(|it| it.endpoint.clone()).collect();
        self.track_addresses(&touched);
        let now_ms = self.time_ms;
        for AddressReport { endpoint, address, up, reason, degraded } in reports.iter().copied() {
            let host = Arc::make_mut(&mut self.address_health).get_mut(endpoint);
            let Some(health) = host.and_then(|host| host.addresses.get_mut(address)) else {
                continue;
            };
            let unchanged = health.votes.get(&node).filter(|vote| vote.up == *up);
            let since_ms = unchanged.map_or(now_ms, |vote| vote.since_ms);
            let vote = Vote {
                up: *up,
                since_ms,
                reason: reason.clone(),
                is_confirmed: false,
                is_old: false,
                degraded: degraded.filter(|it| it.fits(*up)),
                has_reply: false,
            };
            health.votes.insert(node, vote);
        }
        self.recompute_addresses(&touched);
    }

    /// Gives addresses that were served in `before` the verdict `Up`, until their own probes decide. Returns those of
    /// `addresses` that are probed individually.
    pub(crate) fn presume_up(
        &mut self,
        before: &Self,
        mut addresses: Vec<(EndpointId, IpAddr)>,
    ) -> Vec<(EndpointId, IpAddr)> {
        let (endpoints, mut tracked) =
            (addresses.iter().map(|(id, _)| id.clone()).collect(), before.clone());
        tracked.track_addresses(&endpoints);
        self.address_health = tracked.address_health;
        addresses.retain(|(id, address)| {
            let host = Arc::make_mut(&mut self.address_health).get_mut(id);
            let health = host.and_then(|host| host.addresses.get_mut(address));
            health.map(|health| health.verdict = AddressVerdict::Up).is_some()
        });
        endpoints.iter().for_each(|id| self.update_exclusions(id));
        addresses
    }

    /// Creates the health of the endpoints whose addresses get their first vote.
    fn track_addresses(&mut self, endpoints: &BTreeSet<EndpointId>) {
        let new = {
            let probed = LazyCell::new(|| self.probed_addresses());
            let unknown = AddressHealth::new(AddressVerdict::Unknown, self.time_ms);
            let host = |id: &EndpointId| {
                let addresses: BTreeMap<_, _> =
                    probed.get(id)?.iter().map(|it| (*it, unknown.clone())).collect();
                let target = self.probed_target(id)?;
                Some((id.clone(), HostHealth { target, addresses, was_emptied: false }))
            };
            let untracked = endpoints.iter().filter(|id| !self.address_health.contains_key(*id));
            untracked.filter_map(host).collect::<Vec<_>>()
        };
        if !new.is_empty() {
            Arc::make_mut(&mut self.address_health).extend(new);
        }
    }

    /// Recomputes the verdicts on the addresses of the given endpoints, and drops the votes that no longer count.
    pub(crate) fn recompute_addresses(&mut self, touched: &BTreeSet<EndpointId>) {
        if self.address_health.is_empty() {
            return;
        }
        let among = ProbingNodes::from_state(self);
        for id in touched {
            let (Some(known), Some(monitor)) = (self.address_health.get(id), self.monitor_of(id))
            else {
                continue;
            };
            let host = self.recomputed(id, known.clone(), monitor, &among);
            let degraded = self.degraded_among(id, &host, monitor);
            if host != *known {
                Arc::make_mut(&mut self.address_health).insert(id.clone(), host);
                self.update_exclusions(id);
            }
            self.set_degraded_addresses(id, degraded);
        }
        self.update_shared_degradations(touched);
        self.settle_address_health(touched);
    }

    fn recomputed(
        &self,
        id: &EndpointId,
        mut host: HostHealth,
        monitor: &Monitor,
        among: &ProbingNodes,
    ) -> HostHealth {
        let assigned = among.assigned(id, monitor);
        let counts = |node: &u64| {
            self.health.probing_nodes.get(node).is_some_and(|it| it.live)
                && assigned.as_ref().is_none_or(|assigned| assigned.contains(node))
        };
        for health in host.addresses.values_mut() {
            health.votes.retain(|node, _| counts(node));
            let votes = health.votes.iter().map(|(node, vote)| (*node, vote));
            let verdict = match self.decide(id, monitor, votes) {
                Some(true) => AddressVerdict::Up,
                Some(false) => AddressVerdict::Down,
                None => health.verdict,
            };
            if verdict != health.verdict {
                (health.verdict, health.since_ms) = (verdict, self.time_ms);
            }
        }
        if host.has_passing_address() {
            host.was_emptied = false;
        }
        host
    }

    pub(crate) fn update_exclusions(&mut self, id: &EndpointId) {
        let exclusions = self.address_health.get(id).map(HostHealth::exclusions);
        let exclusions = exclusions.filter(|all| !all.is_empty());
        if exclusions.as_ref() == self.excluded_addresses.get(id) {
            return;
        }
        let down = |all: Option<&Exclusions>| {
            all.into_iter().flatten().filter(|(_, it)| **it == Exclusion::Down).count()
        };
        if self.has(OldFeature::DegradedAddresses)
            && down(exclusions.as_ref()) > down(self.excluded_addresses.get(id))
        {
            self.start_settling(id);
        }
        let all = Arc::make_mut(&mut self.excluded_addresses);
        match exclusions {
            Some(exclusions) => drop(all.insert(id.clone(), exclusions)),
            None => drop(all.remove(id)),
        }
    }

    /// Drops all votes on addresses, but keeps the verdicts.
    pub(crate) fn forget_address_votes(&mut self) {
        let hosts = Arc::make_mut(&mut self.address_health).values_mut();
        hosts.flat_map(|host| host.addresses.values_mut()).for_each(|health| health.votes.clear());
    }

    /// Settles the pools of some endpoints, after the health of their addresses has changed.
    pub(super) fn settle_address_health(&mut self, endpoints: &BTreeSet<EndpointId>) {
        // Before format generation 16, only whole regions fail over.
        if !self.has(OldFeature::FamilyFailover) {
            return;
        }
        let config = Arc::clone(&self.config);
        let pools = endpoints.iter().filter_map(|id| config.endpoint(id));
        let pools = BTreeMap::from_iter(pools.map(|(pool, _)| (&pool.id, pool)));
        self.settle(Trigger::AddressHealthChanged, pools.into_values());
    }
}
