//! Extracts DNS messages from a captured frame. Ports are ignored, because servers are often tested on ports other than
//! 53.

use etherparse::{IpNumber, LaxIpSlice, LaxNetSlice, LaxSlicedPacket, TcpSlice, UdpSlice};
use pcap_parser::Linktype;
use std::net::IpAddr;

pub(super) struct Datagram<'f> {
    pub(super) source: IpAddr,
    pub(super) destination: IpAddr,
    is_tcp: bool,
    payload: &'f [u8],
}

/// Parses a frame down to its UDP or TCP payload, which the capture may have truncated.
pub(super) fn datagram(link: Linktype, frame: &[u8]) -> Option<Datagram<'_>> {
    let ip = ip_packet(link, frame)?;
    // The first fragment of a large response still has the question.
    let is_start = ip.ipv4().is_some_and(|ip| ip.header().fragments_offset().value() == 0);
    if ip.is_fragmenting_payload() && !is_start {
        return None;
    }

    let segment = ip.payload().payload;
    let (is_tcp, payload) = match ip.payload_ip_number() {
        IpNumber::UDP => (false, UdpSlice::from_slice_lax(segment).ok()?.payload()),
        IpNumber::TCP => (true, TcpSlice::from_slice(segment).ok()?.payload()),
        _ => return None,
    };
    Some(Datagram { source: ip.source_addr(), destination: ip.destination_addr(), is_tcp, payload })
}

fn ip_packet(link: Linktype, frame: &[u8]) -> Option<LaxIpSlice<'_>> {
    let after_header = |length: usize| LaxSlicedPacket::from_ip(frame.get(length..)?).ok();
    let packet = match link {
        Linktype::ETHERNET => LaxSlicedPacket::from_ethernet(frame).ok(),
        Linktype::NULL | Linktype::LOOP => after_header(4),
        // Older systems write 12 or 14 for raw IP.
        Linktype::RAW | Linktype::IPV4 | Linktype::IPV6 | Linktype(12 | 14) => after_header(0),
        Linktype::LINUX_SLL => after_header(16),
        Linktype::LINUX_SLL2 => after_header(20),
        _ => None,
    };
    match packet?.net? {
        LaxNetSlice::Ipv4(ip) => Some(LaxIpSlice::Ipv4(ip)),
        LaxNetSlice::Ipv6(ip) => Some(LaxIpSlice::Ipv6(ip)),
        LaxNetSlice::Arp(_) => None,
    }
}

impl Datagram<'_> {
    /// Iterates over the DNS messages in the payload. TCP streams are not reassembled: a segment must hold complete
    /// messages, or one message whose length prefix was in an earlier segment.
    pub(super) fn messages(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = self.payload;
        std::iter::from_fn(move || {
            let framed = || {
                let (length, after) = rest.split_first_chunk()?;
                after.split_at_checked(u16::from_be_bytes(*length).into())
            };
            let (message, remainder) = self.is_tcp.then(framed).flatten().unwrap_or((rest, &[]));
            rest = remainder;
            (message.len() > 2).then_some(message)
        })
    }
}
