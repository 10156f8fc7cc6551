//! Decodes the tables that a node caches across restarts.
//!
//! Generic code is compiled with the settings of the crate that calls it, and this crate is fully optimised.

use super::Map;
use geo::PlaceTable;

pub fn geoip(bytes: &[u8]) -> Option<PlaceTable> {
    postcard::from_bytes(bytes).ok()
}

pub fn maps(bytes: &[u8]) -> Option<Vec<Map>> {
    postcard::from_bytes(bytes).ok()
}
