//! The health of each address behind the host name of an endpoint.
//!
//! ```text
//! ReportProbes --> votes --quorum of the monitor--> verdict on the address --> excluded addresses --> answers, feed
//!                                                        ^
//! new addresses or configuration --> reconcile ----------+
//! ```
//!
//! The endpoint keeps its own health, which decides whether its region is up and is subject to the mass-failure brake.
//! The health of addresses only selects among the addresses of one endpoint. No address is excluded unless another one
//! passes its probes, so a broken monitor cannot remove an endpoint past the brake. The exception is a host name that
//! has lost all its addresses, because its clients have already moved.

mod degraded;
mod probed;
#[cfg(test)]
mod tests;
mod verdicts;

pub use degraded::DegradedAddresses;
pub(crate) use probed::AddressInputs;
pub use verdicts::{AddressHealth, AddressReport, AddressVerdict, HostHealth};

use crate::{EndpointState, State, Vote};
use gslb_model::{Endpoint, EndpointId, Pool, Target};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

/// The reason why answers omit an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Exclusion {
    Down,
    /// The address is new and has no verdict yet.
    Waiting,
}

/// The addresses of one endpoint that answers omit.
pub type Exclusions = BTreeMap<IpAddr, Exclusion>;

/// The subject of a verdict: an endpoint, or one address behind its host name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Subject {
    pub endpoint: EndpointId,
    pub address: Option<IpAddr>,
}

impl Subject {
    pub fn at(endpoint: &EndpointId, address: IpAddr) -> Self {
        Self { endpoint: endpoint.clone(), address: Some(address) }
    }
}

impl From<EndpointId> for Subject {
    fn from(endpoint: EndpointId) -> Self {
        Self { endpoint, address: None }
    }
}

impl From<&EndpointId> for Subject {
    fn from(endpoint: &EndpointId) -> Self {
        endpoint.clone().into()
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.address {
            None => write!(f, "{}", self.endpoint),
            Some(address) => write!(f, "{} at {address}", self.endpoint),
        }
    }
}

impl State {
    /// Returns why answers omit an address, or `None` if the address shares the state of its endpoint. `endpoint` is an
    /// entry of a pool from [`State::with_addresses`]. An endpoint that is forced up keeps all its addresses.
    pub fn exclusion(&self, pool: &Pool, endpoint: &Endpoint) -> Option<Exclusion> {
        let Target::Address(address) = &endpoint.target else { return None };
        let exclusion = *self.excluded_addresses.get(&endpoint.id)?.get(address)?;
        (!self.is_forced_up(pool, endpoint)).then_some(exclusion)
    }

    /// Returns whether all IPv4 addresses behind an endpoint's host name have failed their own probes, and no override
    /// keeps the endpoint up.
    pub fn has_lost_ipv4(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        let Some(excluded) = self.excluded_addresses.get(&endpoint.id) else { return false };
        let mut ipv4 = self.current_addresses(endpoint).unwrap_or_default();
        ipv4.retain(IpAddr::is_ipv4);

        !ipv4.is_empty()
            && ipv4.iter().all(|address| excluded.get(address) == Some(&Exclusion::Down))
            && !self.is_forced_up(pool, endpoint)
    }

    /// Returns whether an override keeps an endpoint up regardless of its probes.
    pub fn is_forced_up(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        let (state, source) = self.endpoint_state(pool, endpoint);
        state == EndpointState::Up && source.is_override()
    }

    /// Returns whether the committed health of an endpoint or address is down.
    pub fn is_committed_down(&self, subject: &Subject) -> bool {
        match subject.address {
            None => !self.health.is_up(&subject.endpoint),
            Some(address) => self
                .health_of_address(&subject.endpoint, address)
                .is_some_and(|health| health.verdict == AddressVerdict::Down),
        }
    }

    /// Returns the committed vote of a node on an endpoint or address.
    pub fn vote_on(&self, subject: &Subject, node: u64) -> Option<&Vote> {
        match subject.address {
            None => self.health.votes.get(&subject.endpoint)?.get(&node),
            Some(address) => self.health_of_address(&subject.endpoint, address)?.votes.get(&node),
        }
    }

    pub fn health_of_address(
        &self,
        endpoint: &EndpointId,
        address: IpAddr,
    ) -> Option<&AddressHealth> {
        self.address_health.get(endpoint)?.addresses.get(&address)
    }
}
