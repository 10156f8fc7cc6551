//! The demo's temporary directory. It holds keys, so it is removed when the demo ends, or else before the next demo
//! starts.

use std::fs::{self, DirEntry, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;
use tempfile::{Builder, TempDir};

/// The name prefix of all demo directories.
const NAME: &str = "gslb-demo";
/// The lock file that a running demo holds in its directory. A directory created with `--keep` has no lock file.
const LOCK: &str = "lock";

/// The log file in a node's directory. It is locked while the node runs.
pub(super) const NODE_LOG: &str = "log";
/// Number of times to check whether the nodes of a killed demo have exited.
const EXIT_CHECKS: usize = 200;
const RETRY_DELAY: Duration = Duration::from_millis(50);

pub(super) struct DemoDir {
    dir: TempDir,
    keep: bool,
    /// The lock file, which stays locked as long as this process runs.
    _lock: Option<File>,
}

impl DemoDir {
    /// Creates the demo's directory in `parent`, after removing the directories that killed demos left there.
    pub(super) fn create(parent: &Path, keep: bool) -> Result<Self, String> {
        let failed = |error| format!("cannot create a temporary directory: {error}");
        remove_abandoned(parent);
        // Use a short name that is easy to type, unless another demo already has it.
        let make = |prefix: &str, random| {
            let mut builder = Builder::new();
            builder.prefix(prefix).rand_bytes(random).permissions(Permissions::from_mode(0o700));
            builder.tempdir_in(parent)
        };
        let dir = make(NAME, 0).or_else(|_| make(&format!("{NAME}-"), 6));
        let mut dir = dir.map_err(failed)?;
        dir.disable_cleanup(keep);
        let lock = if keep { None } else { Some(lock(dir.path()).map_err(failed)?) };
        Ok(Self { dir, keep, _lock: lock })
    }

    pub(super) fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Removes the directory. If it is to be kept, returns its path instead.
    pub(super) fn close(self) -> Result<Option<PathBuf>, String> {
        let path = self.path().to_owned();
        if self.keep {
            return Ok(Some(path));
        }
        self.dir.close().map(|()| None).map_err(|error| format!("{}: {error}", path.display()))
    }
}

/// Creates and locks the lock file. The file gets its final name only after it is locked. Otherwise another demo could
/// find the file unlocked and remove this directory as abandoned.
fn lock(dir: &Path) -> io::Result<File> {
    let unnamed = dir.join("lock.new");
    let file = File::create(&unnamed)?;
    file.lock()?;
    fs::rename(unnamed, dir.join(LOCK))?;
    Ok(file)
}

/// Removes the directories of this user's demos that are no longer running.
fn remove_abandoned(parent: &Path) {
    let entries = fs::read_dir(parent).into_iter().flatten().flatten();
    for entry in entries.filter(is_abandoned) {
        // Wait for the nodes to exit, because a node that is still starting would create its directory again.
        for _ in (0..EXIT_CHECKS).take_while(|_| has_running_node(&entry.path())) {
            thread::park_timeout(RETRY_DELAY);
        }
        // A directory that remains does not stop this demo, which then takes another name.
        let _ = fs::remove_dir_all(entry.path());
    }
}

fn has_running_node(dir: &Path) -> bool {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut logs = entries.filter_map(|entry| File::open(entry.path().join(NODE_LOG)).ok());
    logs.any(|log| log.try_lock().is_err())
}

/// Returns whether `entry` is the directory of a demo that was killed.
fn is_abandoned(entry: &DirEntry) -> bool {
    let named = entry.file_name().to_string_lossy().starts_with(NAME);
    // Do not follow symlinks, because any user can create one in the shared temporary directory.
    let own = rustix::process::geteuid().as_raw();
    let ours = || entry.metadata().is_ok_and(|meta| meta.is_dir() && meta.uid() == own);
    named && ours() && File::open(entry.path().join(LOCK)).is_ok_and(|lock| lock.try_lock().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn locked_log_shows_a_running_node() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("n1")).unwrap();
        let log = File::create(dir.path().join("n1").join(NODE_LOG)).unwrap();
        log.lock_shared().unwrap();
        assert!(has_running_node(dir.path()));
        log.unlock().unwrap();
        assert!(!has_running_node(dir.path()));
    }

    #[test]
    fn removes_only_abandoned_directories() {
        let parent = tempfile::tempdir().unwrap();
        let parent = parent.path();
        let other = parent.join("gslb-demo-notes");
        fs::create_dir(&other).unwrap();
        let (running, kept) =
            (DemoDir::create(parent, false).unwrap(), DemoDir::create(parent, true).unwrap());
        assert_eq!(running.path(), parent.join(NAME), "a name that can be typed");
        assert_eq!(fs::metadata(running.path()).unwrap().mode() & 0o777, 0o700);
        // Simulate a killed demo: its lock is released, but its directory remains.
        let mut killed = DemoDir::create(parent, false).unwrap();
        killed.dir.disable_cleanup(true);
        let left = killed.path().to_owned();
        fs::write(left.join("ca.key"), "secret").unwrap();
        drop(killed);
        assert!(left.join("ca.key").exists());
        let next = DemoDir::create(parent, false).unwrap();
        assert!(!left.exists());
        assert!(running.path().exists() && kept.path().exists() && other.exists());
        let kept = kept.close().unwrap().unwrap();
        assert_eq!((running.close().unwrap(), next.close().unwrap()), (None, None));
        assert_eq!(fs::read_dir(parent).unwrap().count(), 2);
        assert!(kept.exists());
    }
}
