//! Reads input files that have a size limit.

use crate::CtlError;
use gslb_model::encoding::decode_text;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

/// Reads a file of at most `max_bytes`. A larger regular file is not read at all.
///
/// # Errors
/// Returns [`ErrorKind::FileTooLarge`] if the file exceeds the limit.
pub(crate) fn read_file(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    if file.metadata()?.len() > max_bytes {
        return Err(too_large(max_bytes));
    }
    read_stream(file, max_bytes)
}

/// Reads a stream, and stops as soon as it exceeds `max_bytes`.
pub(crate) fn read_stream(stream: impl Read, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    stream.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > max_bytes { Err(too_large(max_bytes)) } else { Ok(bytes) }
}

fn too_large(max_bytes: u64) -> io::Error {
    let message = format!("it is larger than the limit of {} MiB", max_bytes >> 20);
    io::Error::new(ErrorKind::FileTooLarge, message)
}

/// Reads a small text, such as a secret, from a file or from standard input for `-`. Removes surrounding white space.
pub(crate) fn read_text(path: &Path) -> crate::Result<String> {
    const FILE_BYTES_MAX: u64 = 1 << 20;
    let bytes = match path == Path::new("-") {
        true => read_stream(std::io::stdin(), FILE_BYTES_MAX),
        false => read_file(path, FILE_BYTES_MAX),
    };
    let bytes = bytes
        .map_err(|error| CtlError::File(format!("cannot read {}: {error}", path.display())))?;
    Ok(decode_text(&bytes).trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_is_read_up_to_the_limit() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "abc").unwrap();
        assert_eq!(read_file(file.path(), 3).unwrap(), b"abc");
        assert_eq!(read_file(file.path(), 2).unwrap_err().kind(), ErrorKind::FileTooLarge);
        assert_eq!(read_stream(io::repeat(0), 3).unwrap_err().kind(), ErrorKind::FileTooLarge);
    }
}
