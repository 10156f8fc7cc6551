//! A child cgroup of the current process, which confines a second systemd to its own subtree.

use crate::wait;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;

/// A new cgroup in the unified hierarchy. Dropping this value removes the cgroup and its descendants, as soon as their
/// processes have exited.
#[derive(Debug)]
pub(crate) struct Cgroup(PathBuf);

impl Cgroup {
    pub(crate) fn create() -> Result<Self, String> {
        let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
        let own = own_directory(&read("/proc/self/mountinfo"), &read("/proc/self/cgroup"));
        let own = own.ok_or("the unified cgroup hierarchy is not mounted")?;
        let path = own.join(format!("gslb-test-{}", std::process::id()));
        match std::fs::create_dir_all(&path) {
            Ok(()) => Ok(Self(path)),
            Err(error) => Err(format!("cannot create the cgroup {}: {error}", path.display())),
        }
    }

    /// Returns the file to which a process writes its ID to join the cgroup.
    pub(crate) fn processes(&self) -> PathBuf {
        self.0.join("cgroup.procs")
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        let start = Instant::now();
        // Give up before the wait panics if the test has already failed, because a second panic would abort.
        let gives_up = || std::thread::panicking() && start.elapsed() > wait::DEFAULT_TIMEOUT / 2;
        wait::until("the removal of the test's cgroup", || {
            remove(&self.0).or_else(|error| if gives_up() { Ok(()) } else { Err(error) })
        });
    }
}

/// Removes a cgroup and its descendants. The kernel removes their files with the directories.
fn remove(cgroup: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(cgroup)? {
        let path = entry?.path();
        if path.is_dir() {
            remove(&path)?;
        }
    }
    std::fs::remove_dir(cgroup)
}

/// Returns the directory of a process's cgroup, given its files `mountinfo` and `cgroup` in `/proc`.
fn own_directory(mounts: &str, cgroups: &str) -> Option<PathBuf> {
    let own = Path::new(cgroups.lines().find_map(|line| line.strip_prefix("0::"))?);
    mounts.lines().filter(|line| line.contains(" - cgroup2 ")).find_map(|line| {
        let mut fields = line.split(' ').skip(3);
        let (root, mount_point) = (fields.next()?, fields.next()?);
        Some(Path::new(mount_point).join(own.strip_prefix(root).ok()?))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_is_relative_to_the_root_of_the_mount() {
        let mount = |root: &str, at: &str| format!("30 24 0:26 {root} {at} rw - cgroup2 none rw\n");
        for (mounts, cgroups, expected) in [
            (mount("/", "/cg"), "0::/ci/job\n", Some("/cg/ci/job")),
            (mount("/", "/cg/unified"), "4:memory:/ci\n0::/\n", Some("/cg/unified")),
            (mount("/other", "/mnt") + &mount("/ci", "/cg"), "0::/ci/job\n", Some("/cg/job")),
            (String::new(), "0::/\n", None),
        ] {
            assert_eq!(own_directory(&mounts, cgroups), expected.map(PathBuf::from));
        }
    }
}
