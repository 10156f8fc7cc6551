//! Writes the OPT record of a response, for all transports (RFC 6891).

use super::code::{option, rcode, rtype};
use super::cookie;
use super::ede::Ede;
use super::subnet::ClientSubnet;

/// The advertised UDP payload size, which is also the largest UDP response that is sent (DNS Flag Day 2020).
pub const PAYLOAD: u16 = 1232;

/// The UDP payload size that marks a query as one of the product's own checks. Query statistics omit such queries. The
/// size is above [`PAYLOAD`], so the mark does not change a response.
pub const SELF_CHECK_PAYLOAD: u16 = PAYLOAD + 1;

/// The largest UDP response to a client without EDNS (RFC 1035 4.2.1).
pub const PLAIN_UDP: u16 = 512;

#[derive(Clone, Copy, Debug)]
pub struct OptReply<'a> {
    /// The full response code. Its upper bits are stored in the OPT record.
    pub rcode: u16,
    /// The DO bit, copied from the query (RFC 3225 3).
    pub dnssec_ok: bool,
    /// The EDNS options. Most responses have none.
    pub options: Option<Options<'a>>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Options<'a> {
    /// The query's client subnet and the scope of the answer. Present if and only if the query had ECS.
    pub subnet: Option<(&'a ClientSubnet, u8)>,
    /// The Extended DNS Error that explains the response (RFC 8914).
    pub ede: Option<&'static Ede>,
    /// Whether to add a "Stale Answer" EDE as well. A response may carry several EDE options (RFC 8914 2).
    pub stale: bool,
    /// The cookie for the client to send back (RFC 7873). Present if the query had a cookie.
    pub cookie: Option<&'a [u8; cookie::LENGTH]>,
    /// The name server identifier, if the query requested it and the operator configured one (RFC 5001).
    pub nsid: Option<&'a [u8]>,
}

impl Options<'_> {
    #[inline]
    fn length(&self) -> usize {
        let subnet = self.subnet.map_or(0, |(subnet, _)| 4 + subnet.length());
        let ede = self.ede.map_or(0, Ede::length);
        let stale = if self.stale { Ede::STALE.length() } else { 0 };
        let nsid = self.nsid.map_or(0, |nsid| 4 + nsid.len());
        let cookie = self.cookie.map_or(0, |cookie| 4 + cookie.len());
        subnet + ede + stale + nsid + cookie
    }

    #[inline]
    fn write(&self, mut rest: &mut [u8]) -> Option<()> {
        if let Some((subnet, scope)) = &self.subnet {
            rest = put_subnet(rest, subnet, *scope)?;
        }
        if let Some(cookie) = self.cookie {
            rest = put(rest, option::COOKIE, cookie)?;
        }
        if let Some(ede) = self.ede {
            rest = put_ede(rest, ede)?;
        }
        if self.stale {
            rest = put_ede(rest, &Ede::STALE)?;
        }
        if let Some(nsid) = self.nsid {
            put(rest, option::NSID, nsid)?;
        }
        Some(())
    }
}

/// Length of an OPT record without its options.
const FIXED_LENGTH: usize = 11;

impl OptReply<'_> {
    /// Returns the number of bytes that [`write`](Self::write) needs.
    #[inline]
    pub fn length(&self) -> usize {
        FIXED_LENGTH + self.options.as_ref().map_or(0, Options::length)
    }

    /// Writes the record to the start of `out` and returns its length, or `None` if it does not fit.
    ///
    /// A few bytes of `out` beyond the returned length may be overwritten.
    #[inline]
    pub fn write(&self, out: &mut [u8]) -> Option<usize> {
        let (fixed, rest) = out.split_first_chunk_mut::<FIXED_LENGTH>()?;
        let [t0, t1] = rtype::OPT.to_be_bytes();
        let [p0, p1] = PAYLOAD.to_be_bytes();
        let high = (self.rcode >> 4) as u8;
        let dnssec_ok = if self.dnssec_ok { 0x80 } else { 0 };
        *fixed = [0, t0, t1, p0, p1, high, 0, dnssec_ok, 0, 0, 0];
        let Some(options) = &self.options else { return Some(FIXED_LENGTH) };
        let length = options.length();
        if rest.len() < length {
            return None;
        }
        let [.., l0, l1] = fixed;
        [*l0, *l1] = u16::try_from(length).ok()?.to_be_bytes();
        options.write(rest)?;
        Some(FIXED_LENGTH + length)
    }

    /// Creates an OPT record without flags or options, for errors found before the options could be parsed.
    pub fn bare(rcode: u16) -> Self {
        debug_assert!(rcode <= rcode::BADCOOKIE, "no RCODE above BADCOOKIE is expected");
        Self { rcode, dnssec_ok: false, options: None }
    }
}

/// Writes one option and returns the remainder of `out`.
#[inline(never)]
fn put<'o>(out: &'o mut [u8], code: u16, data: &[u8]) -> Option<&'o mut [u8]> {
    let (head, rest) = out.split_first_chunk_mut::<4>()?;
    let ([c0, c1], [l0, l1]) = (code.to_be_bytes(), u16::try_from(data.len()).ok()?.to_be_bytes());
    *head = [c0, c1, l0, l1];
    let (to, rest) = rest.split_at_mut_checked(data.len())?;
    to.copy_from_slice(data);
    Some(rest)
}

/// Writes an Extended DNS Error option and returns the remainder of `out`.
#[cold]
fn put_ede<'o>(out: &'o mut [u8], ede: &Ede) -> Option<&'o mut [u8]> {
    let (head, rest) = out.split_first_chunk_mut::<6>()?;
    let ([c0, c1], [i0, i1]) = (option::EDE.to_be_bytes(), ede.code.to_be_bytes());
    let [l0, l1] = u16::try_from(2 + ede.text.len()).ok()?.to_be_bytes();
    *head = [c0, c1, l0, l1, i0, i1];
    let (to, rest) = rest.split_at_mut_checked(ede.text.len())?;
    to.copy_from_slice(ede.text.as_bytes());
    Some(rest)
}

/// Writes the ECS option of a response and returns the remainder of `out`.
#[inline]
fn put_subnet<'o>(out: &'o mut [u8], subnet: &ClientSubnet, scope: u8) -> Option<&'o mut [u8]> {
    let length = subnet.length();
    let (head, rest) = out.split_first_chunk_mut::<8>()?;
    let ([c0, c1], [l0, l1]) = (option::SUBNET.to_be_bytes(), (length as u16).to_be_bytes());
    let [f0, f1, source, scope] = subnet.echo(scope);
    *head = [c0, c1, l0, l1, f0, f1, source, scope];
    match rest.first_chunk_mut::<16>() {
        // Copy all 16 bytes, because a fixed-size copy is faster. Later options overwrite the padding.
        Some(to) => *to = *subnet.padded_address(),
        None => rest.get_mut(..length - 4)?.copy_from_slice(subnet.address_bytes()),
    }
    rest.get_mut(length - 4..)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_written_completely_or_fail() {
        let subnet = ClientSubnet::read(&[0, 1, 24, 0, 192, 0, 2]).unwrap();
        let options = Options {
            subnet: Some((&subnet, 16)),
            ede: Some(&Ede::NOT_AUTHORITATIVE),
            stale: true,
            nsid: Some(b"n1"),
            cookie: Some(&[7; 24]),
        };
        let reply = OptReply { rcode: rcode::BADVERS, dnssec_ok: true, options: Some(options) };
        let mut out = [0xee; 96];
        let length = reply.write(&mut out).unwrap();
        assert_eq!(length, reply.length());
        let expected: &[u8] = &[
            0, 0, 41, 0x04, 0xd0, 1, 0, 0x80, 0, 0, 57, 0, 8, 0, 7, 0, 1, 24, 16, 192, 0, 2, 0, 10,
            0, 24, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 0, 15,
            0, 2, 0, 20, 0, 15, 0, 2, 0, 3, 0, 3, 0, 2, b'n', b'1',
        ];
        assert_eq!(&out[..length], expected);
        let mut tight = [0xee; 96];
        assert_eq!(reply.write(&mut tight[..length]), Some(length));
        assert_eq!(&tight[..length], expected);
        assert_eq!(reply.write(&mut tight[..length - 1]), None);
    }

    #[test]
    fn ede_text_follows_its_code() {
        let options = Options { ede: Some(&Ede::SERVING_ALL), ..Options::default() };
        let reply = OptReply { options: Some(options), ..OptReply::bare(rcode::NOERROR) };
        let mut out = [0xee; 64];
        let length = reply.write(&mut out).unwrap();
        assert_eq!(length, reply.length());
        assert_eq!(&out[9..17], [0, 37, 0, 15, 0, 33, 0, 0]);
        assert_eq!(&out[17..length], b"all endpoints down: serving all");
    }
}
