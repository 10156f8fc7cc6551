//! The transport protocol of a DNS message.

use hickory_net::xfer;

/// The transport of a DNS message. hickory's `Protocol` has a TLS variant only with hickory's TLS client enabled, which
/// this project does not use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Udp,
    Tcp,
    Tls,
}

impl From<Protocol> for xfer::Protocol {
    fn from(protocol: Protocol) -> Self {
        if protocol == Protocol::Udp { Self::Udp } else { Self::Tcp }
    }
}
