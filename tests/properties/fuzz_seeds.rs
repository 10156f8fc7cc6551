//! Runs the fuzz targets without libFuzzer, so that they keep compiling and their seeds stay valid.

#[path = "../fuzz/src/targets/mod.rs"]
mod targets;

use targets::TARGETS;

#[test]
fn fuzz_targets_accept_their_seeds() {
    for target in TARGETS {
        let seeds = (target.seeds)();
        assert!(!seeds.is_empty(), "{} has no seeds", target.name);
        for (index, seed) in seeds.iter().enumerate() {
            assert!((target.run)(seed), "{} rejects seed {index}: {seed:02x?}", target.name);
        }
    }
}

#[test]
fn fuzz_targets_reject_some_truncated_seeds() {
    for target in TARGETS {
        let seed = &(target.seeds)()[0];
        let rejected = (1..seed.len()).filter(|&length| !(target.run)(&seed[..length])).count();
        assert!(rejected > 0, "{} accepts every prefix of its first seed", target.name);
    }
}
