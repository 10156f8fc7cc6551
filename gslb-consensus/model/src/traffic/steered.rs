//! Steered names: owner names whose answer is chosen for each client.

use super::pool_entry::PoolEntry;
use super::region_records::RegionRecords;
use crate::dns::name::DnsName;
use crate::id::{PolicyId, PoolId};
use crate::limits::TTL_FLOOR_DEFAULT;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SteeredName {
    /// The owner name. Its first label may be `*`.
    pub name: DnsName,
    /// The only pool, or the main pool of `pools`. [`Self::pool_ids`] returns all pools.
    pub pool: PoolId,
    /// The policy that chooses a region. If `None`, regions are chosen by weight.
    pub policy: Option<PolicyId>,
    /// The TTL of answers, in seconds.
    pub ttl: u32,
    /// The TTL used while the answer may change soon, in seconds, at most `ttl`. `None` means the lower of 10 and
    /// `ttl`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_min: Option<u32>,
    /// Records other than addresses, which can depend on the region that a client is steered to.
    #[serde(default, skip_serializing_if = "RegionRecords::is_empty")]
    pub records: RegionRecords,
    /// The pools among which the source of a query and the weights choose. Empty if all clients get `pool`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pools: Vec<PoolEntry>,
    /// Whether all clients get the active site, which only a failure or an explicit switch changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub single_site: bool,
}

impl SteeredName {
    /// Creates a name that has one pool and no per-region records.
    pub fn new(name: DnsName, pool: PoolId, policy: Option<PolicyId>, ttl: u32) -> Self {
        let (records, pools) = (RegionRecords::new(), Vec::new());
        Self { name, pool, policy, ttl, ttl_min: None, records, pools, single_site: false }
    }

    /// Returns the TTL to use while the answer may change soon, in seconds.
    pub fn ttl_min(&self) -> u32 {
        self.ttl_min.unwrap_or(TTL_FLOOR_DEFAULT).min(self.ttl)
    }
}
