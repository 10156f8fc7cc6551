//! The narrowest of a set of prefixes around each address.

use crate::address::prefix::Prefix;
use crate::address::runs::Runs;
use crate::overlay::{OverlayError, stack, v6_key};
use std::net::IpAddr;

/// A set of client networks, which may be nested; immutable.
#[derive(Clone, Debug)]
pub struct NetworkTable {
    prefixes: Vec<Prefix>,
    /// Numbers of prefixes, from 1; 0 is outside all of them.
    pub(crate) v4: Runs<u32, u32>,
    pub(crate) v6: Runs<u64, u32>,
}

impl NetworkTable {
    /// Builds the table. Leaves out prefixes that no table can hold ([`OverlayError::of`]).
    #[must_use]
    pub fn new(prefixes: impl IntoIterator<Item = Prefix>) -> Self {
        let can_be_held = |prefix: &Prefix| OverlayError::of(*prefix).is_none();
        let mut prefixes: Vec<Prefix> = prefixes.into_iter().filter(can_be_held).collect();
        // Wider prefixes sort before those inside them.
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
        Self { v4: stack(&v4, narrowest), v6: stack(&v6, narrowest), prefixes }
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
