//! Requests that start, change or stop the signing of a zone.
//!
//! Each file validates the fields of a request and converts them into a command for the replicated state.

pub(super) mod disable_zone;
pub(super) mod hide_names;
pub(super) mod rollover;
pub(super) mod sign_zone;
pub(super) mod zone_signing;
