//! The answer to give when no region of a pool is up.

use super::pool::Families;
use super::share::Share;
use crate::config::Config;
use crate::id::PoolId;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The answer for a steered name while no region of its pool is up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AllDown {
    /// All endpoints in policy order, regardless of their health. Endpoints that an operator has taken out of service
    /// are omitted, unless that would leave no endpoint.
    #[default]
    All,
    /// The endpoints that were returned when a region was last up.
    LastGood,
    /// A configured fallback: fixed addresses or another pool.
    Fallback(Fallback),
    /// No records (NODATA, RFC 2308 2.2).
    Nodata,
    Servfail,
}

/// The fallback that is returned instead of a pool's endpoints.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fallback {
    /// Fixed addresses, which are not probed.
    Addresses(Vec<IpAddr>),
    /// The endpoints of another pool, chosen by region weight. If that pool is down too, all of its endpoints are used.
    Pool(PoolId),
}

impl AllDown {
    /// Returns whether clients get something other than the failed endpoints.
    pub fn is_declared(&self) -> bool {
        !matches!(self, Self::All | Self::LastGood)
    }

    /// Returns the keyword for this setting, as used in traffic files, warnings and explanations.
    pub fn keyword(&self) -> &'static str {
        match self {
            Self::All => "all",
            Self::LastGood => "last_good",
            Self::Fallback(_) => "fallback",
            Self::Nodata => "nodata",
            Self::Servfail => "servfail",
        }
    }

    pub fn pool(&self) -> Option<&PoolId> {
        match self {
            Self::Fallback(Fallback::Pool(pool)) => Some(pool),
            _ => None,
        }
    }

    pub(crate) fn is_usual(&self) -> bool {
        *self == Self::All
    }
}

impl Config {
    /// Returns whether any name of the pool has a fallback, which clients get while no region of the pool is up.
    pub fn has_fallback(&self, pool: &PoolId) -> bool {
        let mut policies = self.names.index().for_pool(pool).filter_map(|id| self.policies.get(id));
        policies.any(|policy| matches!(policy.all_down, AllDown::Fallback(_)))
    }

    /// Returns the pools whose mass-failure brake can keep clients from the fallback if all regions fail at once.
    pub fn pools_with_brake_and_fallback(&self) -> Vec<&PoolId> {
        let pools = self.pools.values().filter(|pool| {
            pool.monitor.is_some()
                && pool.brake < Share::WHOLE
                && pool.regions().len() > 1
                && self.has_fallback(&pool.id)
        });
        pools.map(|pool| &pool.id).collect()
    }
}

/// Returns the address families that occur in `addresses`.
pub fn families_of(addresses: &[IpAddr]) -> Families {
    Families {
        v4: addresses.iter().any(IpAddr::is_ipv4),
        v6: addresses.iter().any(IpAddr::is_ipv6),
        alias: false,
    }
}
