//! Prefixes and ranges of IP addresses, independent of any location.
//!
//! `prefix` parses a network. `runs` stores address space as sorted ranges, which the tables of this crate merge
//! and search. `packed` stores such ranges compactly. The other modules find the network or the special-purpose range
//! that contains an address.

pub mod networks;
pub(crate) mod packed;
pub mod prefix;
pub(crate) mod runs;
pub(crate) mod special;
