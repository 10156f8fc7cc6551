//! The information about a client that filters use.

use crate::latency::Measured;
use geo::{Place, Prefix};

/// A client's location and network, as input to filters.
#[derive(Clone, Copy, Debug)]
pub struct Client<'a> {
    pub place: &'a Place,
    /// The longest of the policy's prefixes that contains the client's address.
    pub network: Option<Prefix>,
    /// The RTTs measured by load balancers, if the policy uses them.
    pub measured: Option<&'a Measured>,
}

impl<'a> From<&'a Place> for Client<'a> {
    fn from(place: &'a Place) -> Self {
        Self { place, network: None, measured: None }
    }
}

impl Client<'_> {
    /// Returns every prefix that contains the client's network, most specific first.
    pub(crate) fn prefixes(&self) -> impl Iterator<Item = Prefix> {
        let all = self.network.map(|own| {
            (0..=own.length())
                .rev()
                .filter_map(move |length| Prefix::containing(own.address(), length))
        });
        all.into_iter().flatten()
    }
}

/// Converts an IPv4-mapped prefix such as `::ffff:192.0.2.0/120` to IPv4. Other prefixes are returned unchanged.
pub fn as_ipv4(prefix: Prefix) -> Prefix {
    let length = prefix.length().checked_sub(96);
    let address = prefix.address().to_canonical();
    length
        .filter(|_| address != prefix.address())
        .and_then(|length| Prefix::containing(address, length))
        .unwrap_or(prefix)
}
