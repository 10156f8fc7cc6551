//! Tests the data path over real sockets.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a test that meets the unexpected must fail"
)]

#[path = "../../../data-path/tests/data_path/ask.rs"]
#[allow(dead_code, reason = "shared with the tests of the data path")]
mod ask;
mod client;
mod live;
#[path = "../../../data-path/tests/data_path/world.rs"]
#[allow(dead_code, reason = "shared with the tests of the data path")]
mod world;
