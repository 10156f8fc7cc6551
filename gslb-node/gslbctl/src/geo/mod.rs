//! `gslbctl geo`: the GeoIP files that all nodes answer by.

mod diff;
mod lookup;
mod rollback;
mod rollout;
mod status;
mod tables;

use diff::Diff;
use lookup::Lookup;
use rollback::Rollback;
use rollout::Rollout;
use status::Status;
pub(crate) use tables::{known_prefixes, place_table};

commands! {
    /// Look places up, and roll GeoIP files out to all nodes.
    pub enum GeoCommand {
        Lookup(Lookup),
        Diff(Diff),
        Rollout(Rollout),
        Status(Status),
        Rollback(Rollback),
    }
}
