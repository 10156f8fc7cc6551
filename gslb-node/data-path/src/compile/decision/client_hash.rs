//! The hashes that identify a client in weighted draws and sticky assignments. Any change to these hashes moves sticky
//! clients, and makes the nodes of a mixed cluster disagree.

use crate::compile::published::Steered;
use crate::wire::name::fold;
use geo::Prefix;
use gslb_model::zone::type_number;
use gslb_state::State;
use std::net::IpAddr;
use std::sync::Arc;

/// Returns the key of all draws, which is the same on all nodes.
pub(in crate::compile) fn draw_key(state: &State) -> u64 {
    u64::from(state.draw_history()).wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

#[inline(always)]
pub(crate) fn client(address: IpAddr, length: u8) -> u64 {
    let bits = match address {
        IpAddr::V4(v4) => u128::from(v4.to_bits()) | 1 << 64,
        IpAddr::V6(v6) => v6.to_bits(),
    };
    mix(mix(bits as u64, (bits >> 64) as u64), length.into())
}

#[inline]
pub(crate) fn mix(a: u64, b: u64) -> u64 {
    fold(a ^ 0xa076_1d64_78bd_642f, b ^ 0xe703_7ed1_a0b4_28db)
}

/// Returns the network that counts as one sticky client: the ECS prefix or else the source address, shortened to at
/// most a /24 (IPv4) or /48 (IPv6).
#[inline]
pub fn sticky_network(subnet: Option<(IpAddr, u8)>, source: IpAddr) -> (IpAddr, u8) {
    let (address, length) = subnet.unwrap_or((source, u8::MAX));
    let length = length.min(if address.is_ipv4() { 24 } else { 48 });
    (Prefix::containing(address, length).map_or(address, Prefix::address), length)
}

/// The uniformly distributed hashes that select a sticky client's region, and its endpoint in that region.
#[derive(Clone, Copy, Debug)]
pub struct StickyClient {
    pub(in crate::compile) region: u64,
    pub(in crate::compile) endpoint: u64,
}

impl StickyClient {
    /// Hashes a [`sticky_network`] for a name with this `salt`. The salt affects only the region, because names in a
    /// chain have no endpoint in common.
    #[inline]
    pub(crate) fn new(draw_key: u64, salt: u8, (address, length): (IpAddr, u8)) -> Self {
        let hash = mix(client(address, length), draw_key);
        Self { region: if salt == 0 { hash } else { mix(hash, salt.into()) }, endpoint: hash }
    }

    /// Returns the hash that selects the client's pool, independently of its region.
    pub(crate) fn pool(self) -> u64 {
        mix(mix(self.region, 0x706f_6f6c), self.region)
    }
}

impl From<u64> for StickyClient {
    fn from(hash: u64) -> Self {
        Self { region: hash, endpoint: hash }
    }
}

/// The nonzero [salts](gslb_state::sticky) of sticky names, sorted by [`Steered::key`].
#[derive(Clone, Debug, Default)]
pub struct StickySalts(Arc<[(u64, u8)]>);

impl StickySalts {
    pub(in crate::compile) fn new(state: &State) -> Self {
        let mut salts = Vec::new();
        for (name, &salt) in &state.sticky.salts {
            let Some(steered) = state.config.names.get(name) else { continue };
            // Per-region records have keys of their own, and must come from the same region as the addresses.
            let types = steered.records.keys().filter_map(|type_name| type_number(type_name));
            let key = Steered::key_of(name.wire());
            for rtype in types.chain([0]) {
                let groups = 0..steered.groups().len().max(1);
                salts.extend(
                    groups.map(|at| (Steered::key_of_group(key ^ u64::from(rtype), at), salt)),
                );
            }
        }
        salts.sort_unstable();
        Self(salts.into())
    }

    /// Returns the salt of the steered name with this key.
    #[inline]
    pub(crate) fn get(&self, key: u64) -> u8 {
        let position = self.0.binary_search_by_key(&key, |(key, _)| *key).ok();
        position.and_then(|position| self.0.get(position)).map_or(0, |(_, salt)| *salt)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_prefixes_hash_differently() {
        let v4 = IpAddr::from([192, 0, 2, 0]);
        let v6 = IpAddr::from([0, 0, 0, 0, 0, 0, 0xc000, 0x200]);
        let all = [client(v4, 24), client(v4, 25), client(v6, 24)];
        assert!(all[0] != all[1] && all[0] != all[2]);
    }
}
