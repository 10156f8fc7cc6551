//! Checks that the servers of a signed zone answer with unexpired signatures from the zone's keys.

use super::evidence::{ChildView, Evidence};
use super::findings::Check;
use crate::print::utc;
use gslb_api::{SIGNATURES_LOW_S, ZoneKeyLine};
use hickory_proto::rr::{RData, Record};
use std::collections::BTreeSet;
use std::net::SocketAddr;

const RRSIG: u16 = 46;

/// The key tag and validity period of an RRSIG record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Signature {
    pub(super) key: u16,
    /// The signature inception, in seconds since the Unix epoch.
    pub(super) begins_s: u32,
    /// The signature expiration, in seconds since the Unix epoch.
    pub(super) ends_s: u32,
}

impl Signature {
    /// Parses an RRSIG record (RFC 4034 3.1). Returns `None` for other record types.
    pub(super) fn read(record: &Record) -> Option<Self> {
        let RData::Unknown { code, rdata } = &record.data else { return None };
        let rdata = &rdata.anything;
        let ends_s = u32::from_be_bytes(rdata.get(8..12)?.try_into().ok()?);
        let begins_s = u32::from_be_bytes(rdata.get(12..16)?.try_into().ok()?);
        let key = u16::from_be_bytes(rdata.get(16..18)?.try_into().ok()?);
        (u16::from(*code) == RRSIG).then_some(Self { key, begins_s, ends_s })
    }
}

/// Returns the tags of all keys that may sign the zone.
fn keys(key: &ZoneKeyLine) -> BTreeSet<u16> {
    let others = key.rollover.iter().map(|rollover| rollover.tag);
    let zsk_tags = key.zone_key.iter().flat_map(|zsk| [zsk.tag, zsk.next, zsk.previous]);
    others.chain(zsk_tags.flatten()).chain([key.tag]).collect()
}

/// Checks the signature that each server returned with the SOA record.
pub(super) fn check_signatures(evidence: &Evidence, mut check: Check<'_>) {
    let Some(key) = &evidence.key else { return };
    let keys = keys(key);
    let nodes = evidence.nodes.values().flatten();
    let queried: BTreeSet<(&SocketAddr, &ChildView)> =
        evidence.servers.iter().chain(nodes).collect();
    let mut earliest_expiry = u32::MAX;
    let mut is_right = true;
    for (server, view) in queried.into_iter().filter(|(_, view)| view.serial.is_some()) {
        let problem = match view.signature {
            None => format!("{server} answers without signatures"),
            Some(signature) if !keys.contains(&signature.key) => {
                format!("{server} signs with key {}, which the zone does not have", signature.key)
            }
            Some(signature) if u64::from(signature.ends_s) <= evidence.now_s => {
                format!(
                    "the signatures of {server} expired {}",
                    utc(u64::from(signature.ends_s) * 1_000)
                )
            }
            Some(signature) if u64::from(signature.begins_s) > evidence.now_s => {
                let from = utc(u64::from(signature.begins_s) * 1_000);
                format!("the signatures of {server} are not valid before {from}")
            }
            Some(signature) => {
                earliest_expiry = earliest_expiry.min(signature.ends_s);
                continue;
            }
        };
        is_right = false;
        check.fault(problem, "validating resolvers reject its answers: see gslbctl status");
    }
    let until = utc(u64::from(earliest_expiry) * 1_000);
    if earliest_expiry != u32::MAX && u64::from(earliest_expiry) < evidence.now_s + SIGNATURES_LOW_S
    {
        let advice = "they were not renewed: see gslbctl status";
        check.warn(format!("signatures expire {until}"), advice);
    } else if earliest_expiry != u32::MAX && is_right {
        check.ok(format!("every server answers with signatures, which are valid until {until}"));
    }
}
