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
mod listeners;
mod loopback;
mod proxy;
mod rfc7766;
mod rfc7828;
mod rfc7858;
mod rfc8467;
mod rfc9103;
mod rfc9660;
mod taps;
#[path = "../../../data-path/tests/data_path/world.rs"]
#[allow(dead_code, reason = "shared with the tests of the data path")]
mod world;
