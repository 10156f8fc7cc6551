//! An owner name whose answer is decided per client.

use super::region_records::RegionRecords;
use crate::dns::name::DnsName;
use crate::id::{PolicyId, PoolId};
use crate::limits::TTL_FLOOR_DEFAULT;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SteeredName {
    /// The owner name; its first label may be `*`.
    pub name: DnsName,
    pub pool: PoolId,
    /// How a region is chosen; none: by region weight.
    pub policy: Option<PolicyId>,
    /// TTL of its answers, seconds.
    pub ttl: u32,
    /// TTL while what is answered may change soon, seconds, at most the usual one; none: 10 or the usual one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_min: Option<u32>,
    /// What it has beside addresses, by the region that a client is led to.
    #[serde(default, skip_serializing_if = "RegionRecords::is_empty")]
    pub records: RegionRecords,
}

impl SteeredName {
    /// TTL while what is answered may change soon, seconds.
    pub fn ttl_min(&self) -> u32 {
        self.ttl_min.unwrap_or(TTL_FLOOR_DEFAULT).min(self.ttl)
    }
}
