//! What is answered when no region of a pool is up.

use super::pool::Families;
use crate::config::Config;
use crate::id::PoolId;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// What a name is answered with while no region of its pool is up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AllDown {
    /// The endpoints that no operator took out, sick or not, in policy order; without such, all.
    #[default]
    All,
    /// Those that were given out when a region was last up.
    LastGood,
    /// Something else that is declared.
    Fallback(Fallback),
    /// No records (NODATA, RFC 2308 2.2).
    Nodata,
    Servfail,
}

/// What is given out instead of a pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fallback {
    /// These addresses, probed by nobody.
    Addresses(Vec<IpAddr>),
    /// What another pool gives by region weight; all of it if nothing there is up.
    Pool(PoolId),
}

impl AllDown {
    /// Its word in files, warnings and explanations.
    pub fn word(&self) -> &'static str {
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
    /// Whether a name of this pool has a fallback, which clients get while no region of the pool is up.
    pub fn has_fallback(&self, pool: &PoolId) -> bool {
        let mut policies = self.names.index().of_pool(pool).filter_map(|id| self.policies.get(id));
        policies.any(|policy| matches!(policy.all_down, AllDown::Fallback(_)))
    }
}

/// The types that these addresses are answered with.
pub fn families_of(addresses: &[IpAddr]) -> Families {
    Families {
        v4: addresses.iter().any(IpAddr::is_ipv4),
        v6: addresses.iter().any(IpAddr::is_ipv6),
        alias: false,
    }
}
