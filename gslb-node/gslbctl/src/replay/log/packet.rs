//! Extracts DNS messages from a captured frame. Ports are ignored, because servers are often tested on ports other than
//! 53.

use std::net::IpAddr;

const TCP: u8 = 6;
const UDP: u8 = 17;

pub(super) struct Datagram<'f> {
    pub(super) source: IpAddr,
    pub(super) destination: IpAddr,
    is_tcp: bool,
    payload: &'f [u8],
}

fn number(bytes: &[u8], at: usize) -> Option<usize> {
    Some(u16::from_be_bytes(*bytes.get(at..)?.first_chunk()?).into())
}

/// Parses a frame down to its UDP or TCP payload. `link` is the LINKTYPE number of the capture.
pub(super) fn datagram(link: u32, frame: &[u8]) -> Option<Datagram<'_>> {
    let start = match link {
        // Ethernet: skip any VLAN tags.
        1 => (12..).step_by(4).find(|at| !matches!(number(frame, *at), Some(0x8100 | 0x88a8)))? + 2,
        // BSD loopback.
        0 | 108 => 4,
        // Raw IP.
        12 | 14 | 101 | 228 | 229 => 0,
        // Linux cooked capture (`tcpdump -i any`), versions 1 and 2.
        113 => 16,
        276 => 20,
        _ => return None,
    };
    let ip = frame.get(start..)?;
    let first = *ip.first()?;
    // Use the length in the IP header, which excludes the padding of short frames.
    let (source, destination, protocol, segment) = match first >> 4 {
        4 if number(ip, 6)? & 0x1fff == 0 => {
            let address = |at| Some(IpAddr::from(*ip.get(at..)?.first_chunk::<4>()?));
            let end = number(ip, 2).filter(|length| *length > 0).unwrap_or(ip.len()).min(ip.len());
            (address(12)?, address(16)?, *ip.get(9)?, ip.get(usize::from(first & 0x0f) * 4..end)?)
        }
        6 => {
            let address = |at| Some(IpAddr::from(*ip.get(at..)?.first_chunk::<16>()?));
            let end = (40 + number(ip, 4)?).min(ip.len());
            (address(8)?, address(24)?, *ip.get(6)?, ip.get(40..end)?)
        }
        _ => return None,
    };
    let payload = match protocol {
        UDP => segment.get(8..)?,
        TCP => segment.get(usize::from(segment.get(12)? >> 4) * 4..)?,
        _ => return None,
    };
    Some(Datagram { source, destination, is_tcp: protocol == TCP, payload })
}

impl Datagram<'_> {
    /// Iterates over the DNS messages in the payload. TCP streams are not reassembled: a segment must hold complete
    /// messages, or one message whose length prefix was in an earlier segment.
    pub(super) fn messages(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = self.payload;
        std::iter::from_fn(move || {
            let framed = || rest.get(2..)?.split_at_checked(number(rest, 0)?);
            let (message, remainder) = self.is_tcp.then(framed).flatten().unwrap_or((rest, &[]));
            rest = remainder;
            (message.len() > 2).then_some(message)
        })
    }
}
