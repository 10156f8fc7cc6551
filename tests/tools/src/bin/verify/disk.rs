//! Checks the free disk space for the build and for the tests' temporary directories.

use std::path::Path;
use std::process::Command;

/// Disk space that all steps need together when nothing is built yet, in GiB.
const BUILD_GIB: f64 = 15.0;

/// Free space required in `/dev/shm`, in GiB. It is several times the tests' peak usage.
const TESTS_GIB: f64 = 8.0;

const SHARED_MEMORY: &str = "/dev/shm";

/// Prints the free disk space, because a full disk causes errors that do not mention the cause.
pub(crate) fn print_free_space() {
    let Some(free) = free_gib(&gslb_tools::tree::root()) else { return };
    println!("{free:.1} GiB of disk are free");
    if free < BUILD_GIB {
        println!("  a clean build needs about {BUILD_GIB} GiB, so the disk may fill up");
    }
}

/// Returns a RAM-backed directory for the tests' temporary files, or `None` if `TMPDIR` is set or `/dev/shm` is
/// unsuitable. Nodes sync every change, which is slow on a real disk. The tests do not need these syncs, because they
/// kill processes rather than the machine.
pub(crate) fn in_memory() -> Option<&'static str> {
    let mounts = std::fs::read_to_string("/proc/self/mounts").ok()?;
    let mount = mounts.lines().rfind(|line| line.split(' ').nth(1) == Some(SHARED_MEMORY))?;
    // The mount must allow execution, because tests write scripts and run them.
    let is_usable = !mount.contains("noexec") && free_gib(Path::new(SHARED_MEMORY))? >= TESTS_GIB;
    (is_usable && std::env::var_os("TMPDIR").is_none()).then_some(SHARED_MEMORY)
}

fn free_gib(directory: &Path) -> Option<f64> {
    let output = Command::new("df").args(["-P", "-k"]).arg(directory).output().ok()?;
    // `df` prints a header line, and then the file system, its size, and the used and available space.
    let output = String::from_utf8_lossy(&output.stdout).into_owned();
    let kib: f64 = output.lines().nth(1)?.split_whitespace().nth(3)?.parse().ok()?;
    Some(kib / f64::from(1 << 20))
}
