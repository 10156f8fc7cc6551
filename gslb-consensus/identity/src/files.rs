//! Atomic file writes.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::IdentityError;
use super::permissions::{create_new, create_private_dir, sync_dir};

/// Permission bits of private key files and of world-readable files.
pub(crate) const SECRET: u32 = 0o600;
pub(crate) const PUBLIC: u32 = 0o644;

/// Replaces a file atomically: a crash leaves the old or the new content, never a partial file.
pub fn write_atomic(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    let mut pending = PendingFile::create(path, mode)?;
    pending.write_all(content)?;
    pending.commit()
}

/// A temporary file that replaces its target on [`Self::commit`]. It is removed if dropped without a commit.
#[derive(Debug)]
pub struct PendingFile {
    file: File,
    temporary: PathBuf,
    target: PathBuf,
    is_committed: bool,
}

impl PendingFile {
    /// Creates the temporary file in the directory of `target`.
    pub fn create(target: &Path, mode: u32) -> io::Result<Self> {
        let mut temporary = target.as_os_str().to_os_string();
        temporary.push(".tmp");
        let temporary = PathBuf::from(temporary);
        let file = recreate_file(&temporary, mode)?;
        Ok(Self { file, temporary, target: target.to_path_buf(), is_committed: false })
    }

    /// Returns the path of the temporary file.
    pub fn path(&self) -> &Path {
        &self.temporary
    }

    /// Syncs the file, renames it to its target, and syncs the directory.
    pub fn commit(mut self) -> io::Result<()> {
        self.file.sync_all()?;
        fs::rename(&self.temporary, &self.target)?;
        self.is_committed = true;
        let directory = self.target.parent().filter(|parent| !parent.as_os_str().is_empty());
        sync_dir(directory.unwrap_or(Path::new(".")))
    }
}

impl Write for PendingFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for PendingFile {
    fn drop(&mut self) {
        // Remove the partial file, which would otherwise waste space on a full disk.
        if !self.is_committed {
            let _ = fs::remove_file(&self.temporary);
        }
    }
}

/// Creates a file with the given permission bits. First removes any file left by a crash, which may have other
/// permissions.
pub fn recreate_file(path: &Path, mode: u32) -> io::Result<File> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => create_new(path, mode),
    }
}

/// File name suffix of a staged replacement file.
const NEXT_SUFFIX: &str = ".next";

/// Replaces a certificate and its key atomically: a crash leaves the old pair or the new pair. Each argument is a file
/// name and PEM text.
///
/// Both files are staged next to the old files. [`finish_pair`] then renames the key, followed by the certificate.
pub(super) fn replace_pair(
    dir: &Path,
    cert: &str,
    cert_pem: &str,
    key: &str,
    key_pem: &str,
) -> Result<(), IdentityError> {
    write(dir, &format!("{key}{NEXT_SUFFIX}"), key_pem, SECRET)?;
    write(dir, &format!("{cert}{NEXT_SUFFIX}"), cert_pem, PUBLIC)?;
    finish_pair(dir, cert, key)
}

/// Completes a pending [`replace_pair`], including one that a crash interrupted.
pub(super) fn finish_pair(dir: &Path, cert: &str, key: &str) -> Result<(), IdentityError> {
    // Do nothing unless a staged certificate exists. The certificate is staged after its key and renamed after its key,
    // so a staged certificate proves that the key was written completely.
    if !dir.join(format!("{cert}{NEXT_SUFFIX}")).exists() {
        return Ok(());
    }
    for name in [key, cert] {
        let (from, to) = (dir.join(format!("{name}{NEXT_SUFFIX}")), dir.join(name));
        match fs::rename(&from, &to) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(IdentityError::file(&from, error));
            }
            _ => {}
        }
    }
    sync_dir(dir).map_err(|e| IdentityError::file(dir, e))
}

pub(super) fn make_dir(dir: &Path) -> Result<(), IdentityError> {
    create_private_dir(dir).map_err(|error| IdentityError::file(dir, error))
}

pub(super) fn write(dir: &Path, name: &str, content: &str, mode: u32) -> Result<(), IdentityError> {
    let path = dir.join(name);
    write_atomic(&path, content.as_bytes(), mode).map_err(|error| IdentityError::file(&path, error))
}

/// Writes a world-readable file that consists of a comment header and `value` as TOML.
pub(super) fn write_toml(
    dir: &Path,
    name: &str,
    header: &str,
    value: &impl Serialize,
) -> Result<(), IdentityError> {
    let text = toml::to_string(value);
    let text = text.map_err(|error| IdentityError::broken(&dir.join(name), error))?;
    write(dir, name, &format!("{header}{text}"), PUBLIC)
}

pub(super) fn read_toml<T: DeserializeOwned>(dir: &Path, name: &str) -> Result<T, IdentityError> {
    toml::from_str(&read(dir, name)?)
        .map_err(|error| IdentityError::broken(&dir.join(name), error.message()))
}

pub(super) fn read(dir: &Path, name: &str) -> Result<String, IdentityError> {
    let path = dir.join(name);
    fs::read_to_string(&path).map_err(|error| IdentityError::file(&path, error))
}
