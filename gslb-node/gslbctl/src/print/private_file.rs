//! Protects a secret that the shell redirects into a new file.

#[cfg(unix)]
use std::fs::{File, Permissions};
#[cfg(unix)]
use std::io;
#[cfg(unix)]
use std::os::fd::{AsFd, BorrowedFd};
#[cfg(unix)]
use std::os::unix::fs::{MetadataExt, PermissionsExt};

/// Makes standard output private if it is an empty regular file. Returns a message for standard error, if any.
#[cfg(unix)]
pub(super) fn protect_stdout() -> Option<String> {
    let stdout = io::stdout();
    let message = match make_private(stdout.as_fd()) {
        Ok(false) => return None,
        Ok(true) => "note: the output file is now private (mode 0600)".to_owned(),
        Err(error) => format!("warning: cannot make the output file private: {error}"),
    };
    // After `2>&1`, the message would damage the key file or the JSON.
    let is_shared = is_same_file(stdout.as_fd(), io::stderr().as_fd()).unwrap_or(false);
    (!is_shared).then_some(message)
}

/// Does nothing, because files have no mode on other systems.
#[cfg(not(unix))]
pub(super) fn protect_stdout() -> Option<String> {
    None
}

/// Gives `output` the mode 0600 if it is an empty regular file. Returns whether it is such a file.
///
/// A file that has other content, such as a log, keeps its readers.
#[cfg(unix)]
fn make_private(output: BorrowedFd<'_>) -> io::Result<bool> {
    let file = File::from(output.try_clone_to_owned()?);
    let metadata = file.metadata()?;
    if !metadata.is_file() || metadata.len() > 0 {
        return Ok(false);
    }
    file.set_permissions(Permissions::from_mode(0o600))?;
    Ok(true)
}

#[cfg(unix)]
fn is_same_file(one: BorrowedFd<'_>, other: BorrowedFd<'_>) -> io::Result<bool> {
    let one = File::from(one.try_clone_to_owned()?).metadata()?;
    let other = File::from(other.try_clone_to_owned()?).metadata()?;
    Ok(one.dev() == other.dev() && one.ino() == other.ino())
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;
    use std::io::Write;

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
