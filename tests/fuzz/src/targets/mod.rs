//! The fuzz targets, as plain functions that do not depend on libFuzzer.
//!
//! This module is compiled twice: into the fuzzer, and into `tests/properties/fuzz_seeds.rs`, which
//! runs every target on its seeds. `tests/fuzz/run` takes the target names from the file names.

mod bgp;
mod fixtures;
mod proxy;
mod query;
mod transfer;
mod update;
mod zone_file;

#[derive(Clone, Copy)]
pub(crate) struct Target {
    pub(crate) name: &'static str,
    /// Processes one input, and panics if an invariant is violated. Returns whether the parser
    /// accepted the input.
    pub(crate) run: fn(&[u8]) -> bool,
    /// Generates valid inputs for the initial corpus.
    pub(crate) seeds: fn() -> Vec<Vec<u8>>,
}

pub(crate) const TARGETS: [Target; 6] = [
    Target { name: "bgp", run: bgp::run, seeds: bgp::seeds },
    Target { name: "proxy", run: proxy::run, seeds: proxy::seeds },
    Target { name: "query", run: query::run, seeds: query::seeds },
    Target { name: "transfer", run: transfer::run, seeds: transfer::seeds },
    Target { name: "update", run: update::run, seeds: update::seeds },
    Target { name: "zone_file", run: zone_file::run, seeds: zone_file::seeds },
];
