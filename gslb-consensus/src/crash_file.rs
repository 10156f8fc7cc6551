//! A small file that records the work in progress, so that the next start can count a crash.
//!
//! The file has a fixed size and is overwritten in place, so a write is cheap and works on a full disk. It is not
//! synced, because it only has to survive a crash of the process, not of the machine.

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::{File, OpenOptions};
use std::io::Read as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

const FORMAT: u8 = 1;

/// A file of `BYTES` bytes. The default value stores nothing.
#[derive(Debug, Default)]
pub struct CrashFile<const BYTES: usize>(Option<File>);

impl<const BYTES: usize> CrashFile<BYTES> {
    /// Opens or creates the file, and returns its record. The record is the default if it is missing or damaged.
    pub fn open<T: DeserializeOwned + Default>(path: &Path) -> (Self, T) {
        let file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path);
        let mut file = file
            .inspect_err(|error| tracing::warn!(?path, %error, "cannot open a crash journal"))
            .ok();
        let mut bytes = Vec::new();
        file.iter_mut().for_each(|file| drop(file.read_to_end(&mut bytes)));
        let record = bytes.strip_prefix(&[FORMAT]).and_then(|body| postcard::from_bytes(body).ok());
        (Self(file), record.unwrap_or_default())
    }

    pub fn save(&self, record: &impl Serialize) {
        self.write(postcard::serialize_with_flavor(record, vec![FORMAT]).unwrap_or_default());
    }

    /// Empties the file, and stops writing to it.
    pub fn close(&mut self) {
        std::mem::take(self).write(Vec::new());
    }

    fn write(&self, mut bytes: Vec<u8>) {
        bytes.resize(BYTES, 0);
        if let Some(Err(error)) = self.0.as_ref().map(|file| file.write_all_at(&bytes, 0)) {
            tracing::debug!(%error, "cannot write a crash journal");
        }
    }
}
