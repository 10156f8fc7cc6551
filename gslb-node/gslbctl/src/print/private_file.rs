//! Protects a secret that the shell redirects into a new file.

use std::fs::{File, Permissions};
use std::io;
use std::os::fd::BorrowedFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt};

/// Gives `output` the mode 0600 if it is an empty regular file. Returns whether it is such a file.
///
/// A file that has other content, such as a log, keeps its readers.
pub(super) fn make_private(output: BorrowedFd<'_>) -> io::Result<bool> {
    let file = File::from(output.try_clone_to_owned()?);
    let metadata = file.metadata()?;
    if !metadata.is_file() || metadata.len() > 0 {
        return Ok(false);
    }
    file.set_permissions(Permissions::from_mode(0o600))?;
    Ok(true)
}

pub(super) fn is_same_file(one: BorrowedFd<'_>, other: BorrowedFd<'_>) -> io::Result<bool> {
    let one = File::from(one.try_clone_to_owned()?).metadata()?;
    let other = File::from(other.try_clone_to_owned()?).metadata()?;
    Ok(one.dev() == other.dev() && one.ino() == other.ino())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::os::fd::AsFd;

    #[test]
    fn only_an_empty_regular_file_becomes_private() {
        for (content, mode) in [("", 0o600), ("earlier output\n", 0o644)] {
            let mut file = tempfile::tempfile().unwrap();
            file.set_permissions(Permissions::from_mode(0o644)).unwrap();
            file.write_all(content.as_bytes()).unwrap();
            assert_eq!(make_private(file.as_fd()).unwrap(), content.is_empty());
            assert_eq!(file.metadata().unwrap().mode() & 0o777, mode);
        }
        let (_reader, writer) = io::pipe().unwrap();
        assert!(!make_private(writer.as_fd()).unwrap());
    }
}
