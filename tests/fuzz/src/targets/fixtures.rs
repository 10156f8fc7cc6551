//! The zones, the TSIG key and the time that several targets share.

use aws_lc_rs::hmac;
use gslb_data_path::wire::code::rtype;
use gslb_model::{DnsName, RecordRef, Zone, zone};
use std::sync::LazyLock;

/// The current time for all fuzz targets, in seconds. It is fixed, so that the signatures and cookies in the corpus
/// stay valid.
pub(super) const NOW_S: u64 = 1_800_000_000;
pub(super) const SECRET: &[u8] = b"the TSIG secret of the fuzz targets";

pub(super) fn apex() -> DnsName {
    "example.com.".parse().unwrap()
}

pub(super) fn key_name() -> DnsName {
    "key.example.com.".parse().unwrap()
}

/// Computes the HMAC-SHA256 of `bytes` with [`SECRET`].
pub(super) fn mac(bytes: &[u8]) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, SECRET), bytes).as_ref().to_vec()
}

/// Returns a minimal zone with the given serial.
pub(super) fn small_zone(serial: u32) -> Zone {
    let text = format!("$TTL 60\n@ SOA ns host {serial} 2 3 4 5\n@ NS ns\nns A 192.0.2.1\n");
    zone::read::read(&apex(), &text).unwrap()
}

/// Returns records of all supported types except SOA.
pub(super) fn sample_records() -> impl Iterator<Item = RecordRef<'static>> {
    static ZONE: LazyLock<Zone> = LazyLock::new(|| {
        zone::read::read(&apex(), include_str!("../../../data/zones/types.zone")).unwrap()
    });
    ZONE.records.iter().filter(|record| record.rtype != rtype::SOA)
}
