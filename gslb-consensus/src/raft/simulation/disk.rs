//! A simulated disk.

use std::fmt::Debug;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use redb::{BackendError, StorageBackend};

/// A simulated disk that stores a node's log instead of a file.
pub trait Disk: Debug + Send + Sync {
    fn len(&self) -> io::Result<u64>;

    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }

    /// Fills `out` with the bytes at `offset`. The whole range must exist.
    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()>;

    /// Resizes the disk to `len` bytes. New bytes are zero.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// Makes all previous writes survive a power loss.
    fn sync(&self) -> io::Result<()>;

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Returns the simulated duration of the next commit.
    fn delay(&self) -> Duration;
}

#[derive(Debug)]
pub(crate) struct Backend(pub(crate) Arc<dyn Disk>);

impl StorageBackend for Backend {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.len()?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        Ok(self.0.read(offset, out)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.0.set_len(len)?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(self.0.sync()?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.0.write(offset, data)?)
    }
}
