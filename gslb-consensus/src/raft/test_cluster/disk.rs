//! The simulated disk of a test node.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

use crate::raft::simulation::Disk;

/// A disk that keeps the log at its usual path, so that a test can verify, restore or delete the whole data directory.
#[derive(Debug)]
pub(super) struct FileDisk(File);

impl FileDisk {
    pub(super) fn open(data_dir: &Path) -> Self {
        fs::create_dir_all(data_dir).unwrap();
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(false);
        Self(options.open(data_dir.join("log.redb")).unwrap())
    }
}

impl Disk for FileDisk {
    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.0.read_exact_at(out, offset)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    /// Does nothing, because this disk never loses power.
    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn delay(&self) -> Duration {
        Duration::from_millis(1)
    }
}
