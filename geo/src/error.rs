//! Errors from loading GeoIP databases.

use std::fmt;
use std::io;

/// An error from loading a GeoIP database, with the file name and the cause.
#[derive(Debug)]
pub struct LoadError {
    /// The file name as passed by the caller.
    pub file: String,
    /// The cause of the error.
    pub fault: LoadFault,
}

/// The reason why a GeoIP database file cannot be loaded.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LoadFault {
    /// The file cannot be read.
    #[error("cannot be read: {0}")]
    Read(io::Error),
    /// The file exceeds the size limit, given in bytes.
    #[error("is larger than {} MiB", *.0 >> 20)]
    TooLarge(u64),
    /// The file is not a MaxMind DB file, or is truncated.
    #[error("is not a valid MaxMind DB file: {0}")]
    Format(String),
    /// The search tree is corrupt: it yields more networks than its node count allows.
    #[error("is corrupt: the search tree contains too many networks")]
    Tree,
    /// The record of a network cannot be decoded.
    #[error("is corrupt: cannot decode the record of {address}: {reason}")]
    Record {
        /// The first address of the network.
        address: std::net::IpAddr,
        /// The decoder's error message.
        reason: String,
    },
    /// The file is valid but contains no locations. The string lists the database type and its field names.
    #[error(
        "has no known field for continent, country, location or ASN (its type is {0}). Known fields are \
         country_code, region_code, city, latitude, longitude, asn and those of MaxMind"
    )]
    NoPlaces(String),
}

impl fmt::Display for LoadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.file, self.fault)
    }
}

impl std::error::Error for LoadError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match &self.fault {
            LoadFault::Read(error) => Some(error),
            _ => None,
        }
    }
}
