//! Integration tests of the data path, covering RFC conformance and robustness without sockets.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a test that meets the unexpected must fail"
)]

mod all_down;
mod ask;
mod changes;
mod compared_answers;
mod conformance;
mod edns;
mod families;
mod filters;
mod live_zone;
mod pools;
mod previews;
mod ranked;
mod ranked_world;
mod region_records;
mod rfc6672;
mod rfc8482;
mod robustness;
mod signed;
mod signed_failover;
mod signed_world;
mod splits;
mod steering;
mod sticky;
mod transfers;
mod weights;
#[allow(dead_code, reason = "shared with the tests of sockets")]
mod world;
