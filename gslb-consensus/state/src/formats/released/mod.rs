//! The frozen layouts of releases 0.1 to 0.4, with conversions from and to the live types. Never change their bytes.
//!
//! The layouts store fields by position, with postcard. They share a live type if its required fields are those of the
//! release. Fields that a release stored elsewhere are moved there by the conversions in this directory.

pub(crate) mod codec;
pub(crate) mod commands;
pub(crate) mod envelope;
pub(super) mod snapshot;

mod format_3;
mod layout_1;

#[cfg(test)]
mod command_tests;
#[cfg(test)]
mod golden_tests;

use crate::UnknownFormat;
use serde::Deserialize;

/// Decodes one value from the start of `bytes`, and advances `bytes` past it.
pub(super) fn take<'de, T: Deserialize<'de>>(bytes: &mut &'de [u8]) -> Result<T, UnknownFormat> {
    let (value, rest) = postcard::take_from_bytes(bytes)
        .map_err(|error| UnknownFormat { message: error.to_string() })?;
    *bytes = rest;
    Ok(value)
}
