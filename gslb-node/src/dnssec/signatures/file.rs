//! Stores signatures in the data directory. Members can then start without signing again, and observers can answer
//! before they reach an upstream node.
//!
//! ```text
//! signatures    format (1), length of the zone list (4 bytes, big-endian), zone list, signatures
//! ```

use bytes::Bytes;
use gslb_consensus::follow::SignatureStore;
use gslb_identity::write_atomic;
use std::path::{Path, PathBuf};
use std::{fs, io};

const FORMAT: u8 = 1;

pub(crate) fn path(data: &Path) -> PathBuf {
    data.join("signatures")
}

/// Loads the file into `store`. Ignores a file that is missing or has another format.
pub(crate) fn load(path: &Path, store: &SignatureStore) {
    let Ok(bytes) = fs::read(path) else { return };
    let parts = bytes.split_first().filter(|(format, _)| **format == FORMAT);
    let parts = parts.and_then(|(_, rest)| rest.split_first_chunk());
    let Some((length, rest)) = parts else { return };
    if let Some((zones, signatures)) = rest.split_at_checked(u32::from_be_bytes(*length) as usize) {
        store.set_needed(signatures.len() / 96);
        store.import(signatures);
        store.set_zones(Bytes::copy_from_slice(zones));
    }
}

pub(crate) fn save(path: &Path, store: &SignatureStore) -> io::Result<()> {
    let zones = store.zones().borrow().clone();
    let length = u32::try_from(zones.len()).map_err(io::Error::other)?;
    let bytes = [&[FORMAT], &length.to_be_bytes()[..], &zones, &store.all()].concat();
    write_atomic(path, &bytes, 0o644)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_survive_restart() {
        let dir = tempfile::tempdir().unwrap();
        let (path, store) = (path(dir.path()), SignatureStore::default());
        store.set_zones(Bytes::from_static(b"zones"));
        let name = SignatureStore::hash_of(b"records");
        store.put(name, &[7; 64].as_slice().into());
        save(&path, &store).unwrap();
        let other = SignatureStore::default();
        load(&path, &other);
        assert_eq!(other.get(&name).unwrap()[..], [7; 64]);
        assert_eq!(&other.zones().borrow()[..], b"zones");
        for bytes in [&b"\x02"[..], b"\x01\0\0", b"\x01\xff\xff\xff\xff", b""] {
            fs::write(&path, bytes).unwrap();
            load(&path, &SignatureStore::default());
        }
    }
}
