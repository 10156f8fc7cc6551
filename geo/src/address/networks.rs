//! Longest-prefix matching over a set of client networks.

use crate::address::prefix::Prefix;
use crate::address::runs::Runs;
use crate::overlay::{OverlayError, flatten_prefixes, v6_key};
use std::net::IpAddr;

/// An immutable set of client networks, which may be nested.
#[derive(Clone, Debug)]
pub struct NetworkTable {
    prefixes: Vec<Prefix>,
    /// Maps each address to the longest prefix that contains it. The value is the prefix's position in `prefixes`,
    /// counted from 1, or 0 if no prefix contains the address.
    pub(crate) v4: Runs<u32, u32>,
    pub(crate) v6: Runs<u64, u32>,
}

impl NetworkTable {
    /// Builds the table, skipping unsupported prefixes (see [`OverlayError::of`]).
    #[must_use]
    pub fn new(prefixes: impl IntoIterator<Item = Prefix>) -> Self {
        let is_supported = |prefix: &Prefix| OverlayError::of(*prefix).is_none();
        let mut prefixes: Vec<Prefix> = prefixes.into_iter().filter(is_supported).collect();
        // Sort so that a wider prefix comes before the prefixes that it contains.
        prefixes.sort_by_key(|prefix| (prefix.address(), prefix.length()));
        prefixes.dedup();
        let (mut v4, mut v6) = (Vec::new(), Vec::new());
        for (prefix, number) in prefixes.iter().zip(1..) {
            match prefix.address() {
                IpAddr::V4(address) => v4.push((address.to_bits(), prefix.length(), number)),
                IpAddr::V6(address) => v6.push((v6_key(address), prefix.length(), number)),
            }
        }
        let narrowest = |_, number: u32| number;
        Self {
            v4: flatten_prefixes(&v4, narrowest),
            v6: flatten_prefixes(&v6, narrowest),
            prefixes,
        }
    }

    /// Returns the networks in address order.
    #[must_use]
    pub fn prefixes(&self) -> &[Prefix] {
        &self.prefixes
    }

    pub(crate) fn prefix(&self, number: u32) -> Option<Prefix> {
        self.prefixes.get((number as usize).checked_sub(1)?).copied()
    }
}
