//! Encodes the per-region records that a steered name has in addition to its addresses. Records that request address
//! hints get the addresses of their region.

use crate::compile::pool::pool_view::{Kind, PoolView};
use crate::steer::Basis;
use crate::wire::name;
use gslb_model::region_records::{Record, RecordData};
use gslb_model::{Endpoint, Target};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The SvcParam keys for address hints (RFC 9460 7.3).
const IPV4HINT: u16 = 4;
const IPV6HINT: u16 = 6;

/// The per-region records of one type.
#[derive(Clone, Copy, Debug)]
pub(in crate::compile) struct RegionRecordSet<'s> {
    pub(in crate::compile) rtype: u16,
    pub(in crate::compile) data: &'s RecordData,
}

impl RegionRecordSet<'_> {
    /// Returns the RDATA for clients that are steered to `region`. `basis` determines whether endpoints that are down
    /// may appear in address hints.
    pub(in crate::compile) fn rdatas(
        &self,
        view: &PoolView,
        region: usize,
        basis: Basis,
    ) -> Vec<Vec<u8>> {
        let Some(id) = view.regions.get(region).map(|region| &region.id) else { return Vec::new() };
        let addresses = |has_hint: bool, kind| -> Vec<u8> {
            // If the family has failed in this region, its address answers come from other regions or are denied.
            let is_dropped = basis == Basis::Up && !view.has_healthy(region, kind);
            let has_hint = has_hint && !is_dropped;
            let endpoints =
                if has_hint { view.served_endpoints(region, basis, kind) } else { Vec::new() };
            endpoints.into_iter().flat_map(octets).collect()
        };
        let rdata = |record: Record| {
            let v4 = addresses(record.has_v4_hint, Kind::V4);
            let v6 = addresses(record.has_v6_hint, Kind::V6);
            with_parameter(with_parameter(record.rdata, IPV4HINT, &v4), IPV6HINT, &v6)
        };
        let own = self.data.for_region(self.rtype, id);
        // The regions of a fallback pool have no records of their own, so use the records of all regions.
        let records = if own.is_empty() { self.data.for_all_regions(self.rtype) } else { own };
        records.into_iter().map(rdata).collect()
    }

    /// Returns the RDATA of all regions, without address hints.
    pub(in crate::compile) fn all_rdatas(&self) -> BTreeSet<Vec<u8>> {
        self.data.for_all_regions(self.rtype).into_iter().map(|record| record.rdata).collect()
    }
}

fn octets(endpoint: &Endpoint) -> Vec<u8> {
    match endpoint.target {
        Target::Address(IpAddr::V4(v4)) => v4.octets().to_vec(),
        Target::Address(IpAddr::V6(v6)) => v6.octets().to_vec(),
        Target::Alias(_) => Vec::new(),
    }
}

/// Inserts a parameter into the RDATA of an SVCB or HTTPS record, keeping the parameters sorted by key (RFC 9460 2.2).
fn with_parameter(mut rdata: Vec<u8>, key: u16, value: &[u8]) -> Vec<u8> {
    let Ok(length) = u16::try_from(value.len()) else { return rdata };
    if value.is_empty() {
        return rdata;
    }
    // The parameters start after the priority and the target name.
    let mut at = 2 + rdata.get(2..).and_then(name::encoded_length).unwrap_or(0);
    while let Some([k0, k1, l0, l1]) = rdata.get(at..).and_then(<[u8]>::first_chunk)
        && u16::from_be_bytes([*k0, *k1]) < key
    {
        at += 4 + usize::from(u16::from_be_bytes([*l0, *l1]));
    }
    let at = at.min(rdata.len());
    let parameter = [&key.to_be_bytes()[..], &length.to_be_bytes(), value].concat();
    rdata.splice(at..at, parameter);
    rdata
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_stay_sorted_by_key() {
        // The record is `1 . alpn=h2 port=443 ech=x`, which has the keys 1, 3 and 5.
        let rdata = b"\0\x01\0\0\x01\0\x03\x02h2\0\x03\0\x02\x01\xbb\0\x05\0\x01x".to_vec();
        let with_v6 = with_parameter(rdata, IPV6HINT, &[6; 16]);
        let both = with_parameter(with_v6, IPV4HINT, &[4; 4]);
        let expected = [
            &b"\0\x01\0\0\x01\0\x03\x02h2\0\x03\0\x02\x01\xbb\0\x04\0\x04"[..],
            &[4; 4],
            b"\0\x05\0\x01x\0\x06\0\x10",
            &[6; 16],
        ];
        assert_eq!(both, expected.concat());
        assert_eq!(with_parameter(vec![0, 1, 0], IPV4HINT, &[]), [0, 1, 0]);
    }
}
