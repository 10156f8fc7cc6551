//! Applies the rules for degraded endpoints to single addresses. An endpoint is degraded if all its working addresses are.

use super::{AddressHealth, AddressVerdict, Exclusion, HostHealth, Subject};
use crate::schedule::Trigger;
use crate::{Degradation, OldFeature, State};
use gslb_model::{Endpoint, EndpointId, Monitor, Pool, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

pub type DegradedAddresses = BTreeMap<IpAddr, Degradation>;

impl State {
    /// Returns the committed degradation of an endpoint or address, regardless of overrides.
    pub fn degradation_of(&self, Subject { endpoint, address }: &Subject) -> Option<Degradation> {
        match address {
            None => Some(self.health.agreed.get(endpoint)?.degraded?.cause),
            Some(address) => self.degraded_addresses.get(endpoint)?.get(address).copied(),
        }
    }

    /// Returns the degradation of an entry of a pool from [`State::with_addresses`].
    pub fn degraded_entry(&self, pool: &Pool, entry: &Endpoint) -> Option<Degradation> {
        let own = match entry.target {
            Target::Address(address) if !self.is_forced_up(pool, entry) => {
                self.degradation_of(&Subject::at(&entry.id, address))
            }
            _ => None,
        };
        own.or_else(|| Some(self.degraded(pool, entry)?.cause))
    }

    /// Returns the mildest degradation among the working addresses of an endpoint, or `None` if it has none to judge by.
    pub(crate) fn shared_degradation(&self, id: &EndpointId) -> Option<Option<Degradation>> {
        let host =
            self.address_health.get(id).filter(|_| self.has(OldFeature::DegradedAddresses))?;
        let up = host.addresses.iter().filter(|(_, it)| it.verdict == AddressVerdict::Up);
        up.map(|(address, _)| self.degradation_of(&Subject::at(id, *address)))
            .min_by_key(|it| it.as_ref().map(Degradation::rank))
    }

    /// Returns the degradations that follow from the new votes and verdicts in `host`.
    pub(super) fn degraded_among(
        &self,
        id: &EndpointId,
        host: &HostHealth,
        monitor: &Monitor,
    ) -> DegradedAddresses {
        let is_out = !self.health.is_up(id)
            || self.degradation_of(&id.into()) == Some(Degradation::Cooldown);
        let degraded = |(address, health): (&IpAddr, &AddressHealth)| {
            let exclusion = self.excluded_addresses.get(id).and_then(|all| all.get(address));
            let was_healthy = !is_out
                && exclusion != Some(&Exclusion::Down)
                && self.degradation_of(&Subject::at(id, *address)).is_none();
            let votes = health.votes.iter().map(|(node, vote)| (*node, vote));
            Some((*address, self.degradation_by(id, monitor, votes, was_healthy)?))
        };
        host.addresses
            .iter()
            .filter(|(_, it)| it.verdict != AddressVerdict::Down)
            .filter_map(degraded)
            .collect()
    }

    pub(super) fn set_degraded_addresses(&mut self, id: &EndpointId, new: DegradedAddresses) {
        let old = self.degraded_addresses.get(id).cloned().unwrap_or_default();
        if new.len() > old.len() {
            self.start_settling(id);
        }
        if new != old {
            let all = Arc::make_mut(&mut self.degraded_addresses);
            _ = if new.is_empty() { all.remove(id) } else { all.insert(id.clone(), new) };
        }
    }

    pub(super) fn update_shared_degradations(&mut self, endpoints: &BTreeSet<EndpointId>) {
        let config = Arc::clone(&self.config);
        let pools = endpoints
            .iter()
            .filter(|id| {
                self.has(OldFeature::DegradedAddresses) && self.address_health.contains_key(*id)
            })
            .filter_map(|id| config.endpoint(id));
        let pools = BTreeMap::from_iter(pools.map(|(pool, _)| (&pool.id, pool)));
        self.settle(Trigger::AddressesDegraded, pools.into_values());
    }
}
