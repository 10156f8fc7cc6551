//! File permissions. Unix uses permission bits; on other systems, new files inherit the permissions of their directory.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::path::Path;

use super::files::SECRET;

/// Creates a new file with the given permission bits, and fails if it exists. The umask is not applied to an owner-only
/// mode.
pub fn create_new(path: &Path, mode: u32) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, mode);
    #[cfg(not(unix))]
    let _ = mode;
    let file = options.open(path)?;
    if mode & 0o077 == 0 {
        set_mode(path, mode)?;
    }
    Ok(file)
}

/// Restricts a file with secrets to its owner, regardless of the mode that it was created with.
pub fn make_private(path: &Path) -> io::Result<()> {
    if is_open_to_others(path)? { set_mode(path, SECRET) } else { Ok(()) }
}

fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    #[cfg(unix)]
    fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(mode))?;
    #[cfg(not(unix))]
    let _ = (path, mode);
    Ok(())
}

/// Creates `name` as a symbolic link to `file` in the same directory, or as a copy on systems other than Unix.
pub(crate) fn link_or_copy(file: &str, name: &Path) -> io::Result<()> {
    #[cfg(unix)]
    std::os::unix::fs::symlink(file, name)?;
    #[cfg(not(unix))]
    fs::copy(name.with_file_name(file), name)?;
    Ok(())
}

/// Creates a directory that only its owner can access, unless it already exists.
pub fn create_private_dir(dir: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(dir)
}

pub(crate) fn is_open_to_others(path: &Path) -> io::Result<bool> {
    let meta = fs::metadata(path)?;
    #[cfg(unix)]
    let open = std::os::unix::fs::PermissionsExt::mode(&meta.permissions()) & 0o077 != 0;
    #[cfg(not(unix))]
    let open = !meta.is_file();
    Ok(open)
}

/// Syncs the entries of a directory to disk. Does nothing outside Unix, where a directory cannot be opened.
pub(crate) fn sync_dir(dir: &Path) -> io::Result<()> {
    if cfg!(unix) { File::open(dir)?.sync_all() } else { Ok(()) }
}
