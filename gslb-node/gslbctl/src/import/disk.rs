//! File system access for `gslbctl import`.

use crate::input::{read_file, read_stream};
use crate::{CtlError, Result};
use gslb_import::{Files, OutputFile};
use std::cell::Cell;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Maximum total size of all files that one import reads, in MiB. The limit also stops nested includes from causing an
/// exponential number of reads.
const READ_MIB_MAX: u64 = 256;

#[derive(Default)]
pub(super) struct Disk {
    bytes_read: Cell<u64>,
}

impl Files for Disk {
    fn read(&self, path: &str) -> std::result::Result<Vec<u8>, String> {
        let left = (READ_MIB_MAX << 20) - self.bytes_read.get();
        let read = match path {
            "-" => read_stream(std::io::stdin(), left),
            _ => read_file(Path::new(path), left),
        };
        let bytes = read.map_err(|error| match error.kind() {
            ErrorKind::FileTooLarge => {
                format!("an import reads at most {READ_MIB_MAX} MiB: do it zone by zone")
            }
            _ => error.to_string(),
        })?;
        self.bytes_read.set(self.bytes_read.get() + bytes.len() as u64);
        match bytes.as_slice() {
            [0x1f, 0x8b, ..] => Err("this file is compressed: unpack it first".to_owned()),
            // The first entry of a saved Terraform plan has this name. The Route 53 reader has advice for such a file.
            [b'P', b'K', 3, 4, ..] if bytes.get(30..36) == Some(b"tfplan".as_slice()) => Ok(bytes),
            [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => {
                Err("this is a workbook or an archive: save the sheet as CSV, or unpack it"
                    .to_owned())
            }
            _ => Ok(bytes),
        }
    }

    fn list(&self, dir: &str) -> Option<Vec<String>> {
        let names =
            fs::read_dir(dir).ok()?.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let path = |name: String| format!("{}/{name}", dir.trim_end_matches('/'));
        let mut paths: Vec<String> =
            names.filter(|name| !name.starts_with('.')).map(path).collect();
        paths.sort();
        Some(paths)
    }

    fn exists(&self, path: &str) -> bool {
        Path::new(path).exists()
    }

    fn canonical(&self, path: &str) -> PathBuf {
        fs::canonicalize(path).unwrap_or_else(|_| path.into())
    }
}

/// Writes `files` into `dir` and returns their paths. Writes nothing if any of them exists, unless `force` is set.
pub(crate) fn write_files(dir: &Path, files: &[OutputFile], force: bool) -> Result<Vec<PathBuf>> {
    let dir = if dir == Path::new(".") { Path::new("") } else { dir };
    let paths: Vec<PathBuf> = files.iter().map(|file| dir.join(&file.path)).collect();
    refuse_existing(&paths, force)?;
    for (path, file) in paths.iter().zip(files) {
        let created = path.parent().map_or(Ok(()), fs::create_dir_all);
        created
            .and_then(|()| fs::write(path, &file.text))
            .map_err(|error| CtlError::unwritable(path, error))?;
    }
    Ok(paths)
}

pub(crate) fn refuse_existing(paths: &[PathBuf], force: bool) -> Result<()> {
    if let Some(taken) = paths.iter().find(|path| !force && path.symlink_metadata().is_ok()) {
        return Err(CtlError::Usage(format!(
            "{} exists: choose another directory with --out, or replace it with --force",
            taken.display()
        )));
    }
    Ok(())
}
