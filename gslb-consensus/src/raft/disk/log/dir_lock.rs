//! The lock that restricts a data directory to one process at a time.

use std::fs::{self, File};
use std::path::Path;

use crate::raft::disk::log::OpenError;

/// Name of the empty lock file.
pub(super) const NAME: &str = "LOCK";

/// Locks a data directory for this process until the returned file is dropped.
pub(in crate::raft) fn lock(dir: &Path) -> Result<File, OpenError> {
    let path = dir.join(NAME);
    let open = File::options().create(true).truncate(false).write(true).open(&path);
    let lock = open.map_err(|source| OpenError::File { path: path.clone(), source })?;
    match lock.try_lock() {
        Ok(()) => Ok(lock),
        Err(fs::TryLockError::WouldBlock) => Err(OpenError::Locked { dir: dir.to_path_buf() }),
        Err(fs::TryLockError::Error(source)) => Err(OpenError::File { path, source }),
    }
}

pub fn is_in_use(dir: &Path) -> bool {
    File::open(dir.join(NAME)).is_ok_and(|lock| is_held(&lock))
}

/// Returns whether another process holds the lock. If the lock is free, takes it in shared mode, so that no node can
/// start until `lock` is dropped.
pub(super) fn is_held(lock: &File) -> bool {
    matches!(lock.try_lock_shared(), Err(fs::TryLockError::WouldBlock))
}
