//! `gslbctl geo`: the GeoIP files that all nodes answer by.

mod rollback;
mod rollout;
mod status;
mod tables;

use rollback::Rollback;
use rollout::Rollout;
use status::Status;
pub(crate) use tables::{known_prefixes, place_table};

commands! {
    /// Roll GeoIP files out to all nodes.
    pub enum GeoCommand {
        Rollout(Rollout),
        Status(Status),
        Rollback(Rollback),
    }
}
