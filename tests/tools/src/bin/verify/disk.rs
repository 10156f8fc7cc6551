//! Room for the build, and for the folders of tests.

use std::path::Path;
use std::process::Command;

/// Free disk that all steps together take if nothing is built yet, GiB.
const BUILD_GIB: f64 = 5.0;

/// Several times what the tests write at once, GiB.
const TESTS_GIB: f64 = 8.0;

const SHARED_MEMORY: &str = "/dev/shm";

/// Tells how much disk is free: what runs out of it fails with errors that do not say so.
pub(crate) fn tell_room() {
    let Some(free) = free_gib(&gslb_tools::tree::root()) else { return };
    println!("{free:.1} GiB of disk are free");
    if free < BUILD_GIB {
        println!("  a build from nothing takes about {BUILD_GIB} GiB: it may run out");
    }
}

/// A folder in memory for the tests, unless `TMPDIR` names one. Nodes sync each change to disk, which costs time and
/// shows nothing here: tests end processes, not the machine.
pub(crate) fn in_memory() -> Option<&'static str> {
    let mounts = std::fs::read_to_string("/proc/self/mounts").ok()?;
    let mount = mounts.lines().rfind(|line| line.split(' ').nth(1) == Some(SHARED_MEMORY))?;
    // Tests write scripts and run them.
    let is_usable = !mount.contains("noexec") && free_gib(Path::new(SHARED_MEMORY))? >= TESTS_GIB;
    (is_usable && std::env::var_os("TMPDIR").is_none()).then_some(SHARED_MEMORY)
}

fn free_gib(folder: &Path) -> Option<f64> {
    let told = Command::new("df").args(["-P", "-k"]).arg(folder).output().ok()?;
    // A heading, then: file system, size, used, available.
    let told = String::from_utf8_lossy(&told.stdout).into_owned();
    let kib: f64 = told.lines().nth(1)?.split_whitespace().nth(3)?.parse().ok()?;
    Some(kib / f64::from(1 << 20))
}
