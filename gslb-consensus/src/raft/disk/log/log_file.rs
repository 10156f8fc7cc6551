//! The storage behind the Raft log, which is either a file or a simulated disk.

use std::io::{self, Read as _};
use std::path::PathBuf;
use std::sync::Arc;

use redb::Builder;

use crate::raft::simulation::{Backend, Disk};

pub(in crate::raft) enum LogFile {
    File(PathBuf),
    Simulated(Arc<dyn Disk>),
}

impl LogFile {
    /// Returns up to `max_len` bytes from the start of the log, or `None` if there is no log.
    pub(in crate::raft) fn head(&self, max_len: usize) -> io::Result<Option<Vec<u8>>> {
        match self {
            Self::File(path) if std::fs::metadata(path).is_ok_and(|meta| meta.len() > 0) => {
                let mut head = Vec::with_capacity(max_len);
                std::fs::File::open(path)?.take(max_len as u64).read_to_end(&mut head)?;
                Ok(Some(head))
            }
            Self::File(_) => Ok(None),
            Self::Simulated(disk) => {
                let len = usize::try_from(disk.len()?).unwrap_or(usize::MAX);
                let mut head = vec![0; len.min(max_len)];
                disk.read(0, &mut head)?;
                Ok((len > 0).then_some(head))
            }
        }
    }

    pub(in crate::raft) fn open(
        &self,
        builder: &Builder,
    ) -> Result<redb::Database, redb::DatabaseError> {
        match self {
            Self::File(path) => builder.create(path),
            Self::Simulated(disk) => builder.create_with_backend(Backend(Arc::clone(disk))),
        }
    }
}
