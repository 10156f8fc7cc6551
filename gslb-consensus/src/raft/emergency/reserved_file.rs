//! Writes a JSON file that keeps spare space, so that it can be changed on a full disk. The spare space consists of
//! trailing blanks, which JSON readers ignore.

use gslb_identity::write_atomic;
use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

/// Replaces the file atomically, and pads it to at least `reserved_bytes`. This needs free space.
pub(super) fn replace(path: &Path, json: &[u8], reserved_bytes: usize) -> io::Result<()> {
    write_atomic(path, &padded(json, reserved_bytes), 0o600)
}

/// Overwrites the file in place. Fails without a change if the content exceeds the file's length.
pub(super) fn overwrite(path: &Path, json: &[u8]) -> io::Result<()> {
    let file = OpenOptions::new().write(true).open(path)?;
    let len = usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?;
    if json.len() > len {
        return Err(io::ErrorKind::StorageFull.into());
    }
    file.write_all_at(&padded(json, len), 0)?;
    file.sync_data()
}

fn padded(json: &[u8], len: usize) -> Vec<u8> {
    let mut bytes = json.to_vec();
    bytes.resize(len.max(json.len()), b' ');
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_overwritten_up_to_its_reserved_length() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let content = || std::fs::read_to_string(&path).unwrap();
        replace(&path, b"[]", 5).unwrap();
        assert_eq!(content(), "[]   ");

        overwrite(&path, b"[1,2]").unwrap();
        overwrite(&path, b"[1,23]").unwrap_err();
        assert_eq!(content(), "[1,2]");
        overwrite(&path, b"[1]").unwrap();
        assert_eq!(content(), "[1]  ");
    }
}
