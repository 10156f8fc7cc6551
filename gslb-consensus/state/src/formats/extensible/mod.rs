//! The extensible encoding: the wire format of postcard, with structs that can gain fields.
//!
//! ```text
//! struct, struct variant, tuple variant:  required fields | (position from 1, value) of each set optional field | 0
//! ```
//!
//! This costs one byte per struct. A self-describing format would repeat the field names in every vote and record.

mod read;
mod write;

pub(crate) use read::take;
pub(crate) use write::append;

use std::fmt;

/// Ends the fields of a struct.
const END: u8 = 0;

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Error(Box<str>);

type Result<T = ()> = std::result::Result<T, Error>;

impl Error {
    #[cold]
    fn new(reason: impl fmt::Display) -> Self {
        Self(reason.to_string().into())
    }
}

impl serde::ser::Error for Error {
    fn custom<T: fmt::Display>(reason: T) -> Self {
        Self::new(reason)
    }
}

impl serde::de::Error for Error {
    fn custom<T: fmt::Display>(reason: T) -> Self {
        Self::new(reason)
    }
}
