//! The transport of a message.

use hickory_net::xfer;

/// hickory's enum of this name has TLS only together with its own TLS client, which nothing here uses.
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
