//! Place data on this machine.

use crate::{CtlError, Result};
use geo::{Place, PlaceTable, Prefix};
use std::iter::successors;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;

/// What a node makes of these files: without any, the built-in table.
pub(crate) fn place_table(files: &[PathBuf]) -> Result<PlaceTable> {
    if files.is_empty() {
        return Ok(PlaceTable::builtin());
    }
    PlaceTable::load(files).map_err(|error| CtlError::File(error.to_string()))
}

/// Every prefix that has a place, in order.
pub(crate) fn known_prefixes(table: &PlaceTable) -> impl Iterator<Item = (&Place, Prefix)> {
    let from = |first: IpAddr| {
        let next = |(_, prefix): &(&Place, Prefix)| Some(table.place_of(behind(*prefix)?));
        successors(Some(table.place_of(first)), next)
    };
    // Behind Teredo.
    let v6 = from(Ipv6Addr::new(0x2001, 1, 0, 0, 0, 0, 0, 0).into());
    let all = from(Ipv4Addr::UNSPECIFIED.into()).chain(v6);
    all.filter(|(place, _)| place.country.is_some() || place.asn.is_some())
}

/// The first address behind a prefix.
fn behind(prefix: Prefix) -> Option<IpAddr> {
    let length = u32::from(prefix.length());
    Some(match prefix.address() {
        IpAddr::V4(v4) => {
            Ipv4Addr::from_bits(v4.to_bits().checked_add(1_u32.checked_shl(32 - length)?)?).into()
        }
        IpAddr::V6(v6) => {
            let next = v6.to_bits().checked_add(1_u128.checked_shl(128 - length)?)?;
            // 6to4 is all of IPv4 again.
            Ipv6Addr::from_bits(if next >> 112 == 0x2002 { 0x2003 << 112 } else { next }).into()
        }
    })
}
