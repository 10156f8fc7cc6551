//! The libFuzzer binary for all fuzz targets. `tests/fuzz/run` builds and starts it.
//!
//! `FUZZ_TARGET` selects the target. If `FUZZ_SEEDS` names a directory, the target's seeds are
//! written there before fuzzing starts.

#![no_main]

mod targets;

use std::path::Path;
use std::sync::LazyLock;
use std::{env, fs};
use targets::{TARGETS, Target};

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let name = env::var("FUZZ_TARGET").unwrap_or_default();
    let target = TARGETS.into_iter().find(|target| target.name == name);
    target.unwrap_or_else(|| panic!("set FUZZ_TARGET to one of {:?}", TARGETS.map(|t| t.name)))
});

fn write_seeds() {
    let Some(directory) = env::var_os("FUZZ_SEEDS") else { return };
    for (index, seed) in (TARGET.seeds)().into_iter().enumerate() {
        let path = Path::new(&directory).join(format!("seed-{index}"));
        fs::write(&path, seed).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }
}

libfuzzer_sys::fuzz_target!(init: write_seeds(), |input: &[u8]| {
    (TARGET.run)(input);
});
