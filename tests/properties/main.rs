//! Property tests that hold for every configuration and every sequence of commands.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, reason = "tests")]

mod agreement;
mod answers;
mod chunks;
mod configs;
mod drills;
mod export;
mod feed;
mod fuzz_seeds;
mod health;
mod history;
mod overrides;
mod retries;
mod serials;
mod shares;
mod status;
mod tape;
mod weights;
mod zone_files;
