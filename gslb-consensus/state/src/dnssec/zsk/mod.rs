//! The optional zone-signing key (ZSK), whose rollovers do not involve the parent zone.
//!
//! `set_zone_signing` adds, replaces or removes the key. The leader completes the change with `step_zone_signing` as
//! cached records expire. `zone_signing` holds the state.

pub(super) mod set_zone_signing;
pub(super) mod step_zone_signing;
pub(super) mod zone_signing;
