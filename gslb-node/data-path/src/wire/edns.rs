//! The OPT record of a query (RFC 6891).

use super::code::{option, rtype};
use super::last_opt;
use super::subnet::ClientSubnet;
use std::net::IpAddr;
use std::num::NonZero;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Edns {
    /// The largest UDP response that the client accepts, in bytes.
    pub payload: u16,
    /// The EDNS version. Options are parsed only for version 0.
    pub version: u8,
    pub dnssec_ok: bool,
    /// Whether the record has any options, including unknown ones.
    pub has_options: bool,
    pub nsid: bool,
    pub subnet: Option<ClientSubnet>,
    /// Offset of the cookie option's data within the additional section. Its length is in the two preceding bytes.
    pub cookie: Option<NonZero<u16>>,
    /// Whether an option is malformed, in which case the response is FORMERR with an OPT record.
    pub malformed: bool,
}

/// The reason why the fast path cannot parse the additional section of a query as a single OPT record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotEdns {
    /// The section starts with another record, such as TSIG, or has an option that only the slow path handles.
    OtherRecord,
    /// The record is truncated or is followed by trailing bytes.
    Malformed,
}

/// Length of an OPT record without its options.
const FIXED_LENGTH: usize = 11;

impl Edns {
    /// Parses an additional section that consists of a single OPT record.
    #[inline]
    pub fn read(additional: &[u8]) -> Result<Self, NotEdns> {
        let mut edns = Self::default();
        edns.read_in_place(additional).map(|()| edns)
    }

    /// Like [`Self::read`], but fills in a default value. Copying the result would stall the CPU, because its fields
    /// have just been written one by one.
    #[inline(always)]
    pub(crate) fn read_in_place(&mut self, additional: &[u8]) -> Result<(), NotEdns> {
        let (fixed, options) =
            additional.split_first_chunk::<FIXED_LENGTH>().ok_or(NotEdns::Malformed)?;
        let [owner, t0, t1, p0, p1, _, version, flags, _, l0, l1] = *fixed;
        if owner != 0 || u16::from_be_bytes([t0, t1]) != rtype::OPT {
            return Err(NotEdns::OtherRecord);
        }
        if options.len() != usize::from(u16::from_be_bytes([l0, l1])) {
            return Err(NotEdns::Malformed);
        }
        self.payload = u16::from_be_bytes([p0, p1]);
        self.version = version;
        self.dnssec_ok = flags & 0x80 != 0;
        self.has_options = !options.is_empty();
        if version == 0 && !options.is_empty() && self.read_options(options).is_none() {
            if has_zone_version(options) {
                return Err(NotEdns::OtherRecord);
            }
            self.malformed = true;
            (self.subnet, self.cookie) = (None, None);
        }
        Ok(())
    }

    /// Returns the address and prefix length of the client subnet, unless the query has none or hides its address.
    #[inline(always)]
    pub(crate) fn client_prefix(&self) -> Option<(IpAddr, u8)> {
        self.subnet.as_ref()?.prefix()
    }

    /// Parses the supported options and ignores unknown ones (RFC 6891 6.1.2). Returns `None` if an option is
    /// malformed, or for a ZONEVERSION option, which only the slow path handles.
    fn read_options(&mut self, options: &[u8]) -> Option<()> {
        let mut rest = options;
        while !rest.is_empty() {
            let (fixed, after) = rest.split_first_chunk::<4>()?;
            let [c0, c1, l0, l1] = *fixed;
            let (data, after) =
                after.split_at_checked(usize::from(u16::from_be_bytes([l0, l1])))?;
            match u16::from_be_bytes([c0, c1]) {
                option::SUBNET if self.subnet.is_some() => return None,
                option::SUBNET => self.subnet = Some(ClientSubnet::read(data)?),
                option::NSID => self.nsid = true,
                option::ZONE_VERSION => return None,
                // Only the first cookie option is used (RFC 7873 5.2).
                option::COOKIE if self.cookie.is_none() => {
                    let at = FIXED_LENGTH + options.len() - after.len() - data.len();
                    let is_valid_length = matches!(data.len(), 8 | 16..=40);
                    self.cookie = Some(
                        u16::try_from(at)
                            .ok()
                            .and_then(NonZero::new)
                            .filter(|_| is_valid_length)?,
                    );
                }
                _ => {}
            }
            rest = after;
        }
        Some(())
    }
}

#[cold]
fn has_zone_version(options: &[u8]) -> bool {
    last_opt::each_option(options).any(|(code, _)| code == option::ZONE_VERSION)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn opt(version: u8, flags: u8, options: &[u8]) -> Vec<u8> {
        let mut bytes = vec![0, 0, 41, 0x04, 0xd0, 0, version, flags, 0, 0, options.len() as u8];
        bytes.extend(options);
        bytes
    }

    #[test]
    fn size_version_and_flags_are_read() {
        let edns = Edns::read(&opt(0, 0x80, &[])).unwrap();
        assert_eq!((edns.payload, edns.version, edns.dnssec_ok), (1232, 0, true));
        assert!(!Edns::read(&opt(0, 0x7f, &[])).unwrap().dnssec_ok);
    }

    #[test]
    fn unknown_options_are_ignored() {
        let edns = Edns::read(&opt(0, 0, &[0xff, 0xfe, 0, 2, 1, 2, 0, 3, 0, 0])).unwrap();
        assert!(edns.nsid && !edns.malformed);
    }

    #[test]
    fn cookie_is_found_after_other_options() {
        let cookie = |length: u8| [vec![0, 10, 0, length], vec![7; length.into()]].concat();
        let with = |length| Edns::read(&opt(0, 0, &[&[0, 3, 0, 0], &cookie(length)[..]].concat()));
        for length in [8, 16, 24, 40] {
            assert_eq!(with(length).unwrap().cookie.unwrap().get(), 19);
        }
        for length in [0, 7, 9, 15, 41] {
            let edns = with(length).unwrap();
            assert!(edns.malformed && edns.cookie.is_none(), "{length}");
        }
        let two = [cookie(8), cookie(3)].concat();
        assert_eq!(Edns::read(&opt(0, 0, &two)).unwrap().cookie.unwrap().get(), 15);
    }

    #[test]
    fn malformed_option_discards_subnet() {
        let subnet = [0, 8, 0, 7, 0, 1, 24, 0, 192, 0, 2];
        let twice = [subnet, subnet].concat();
        let cut = [&subnet[..], &[0, 9, 0, 200]].concat();
        for options in [&twice[..], &cut, &[0, 8, 0, 1, 0], &[0]] {
            let edns = Edns::read(&opt(0, 0, options)).unwrap();
            assert!(edns.malformed && edns.subnet.is_none(), "{options:?}");
        }
    }

    #[test]
    fn options_of_later_versions_are_ignored() {
        let edns = Edns::read(&opt(1, 0, &[9])).unwrap();
        assert_eq!((edns.version, edns.malformed), (1, false));
    }

    #[test]
    fn other_records_differ_from_malformed_opt() {
        let mut tsig = opt(0, 0, &[]);
        tsig[2] = 250;
        assert_eq!(Edns::read(&tsig), Err(NotEdns::OtherRecord));
        let mut trailing = opt(0, 0, &[]);
        trailing.push(0);
        assert_eq!(Edns::read(&trailing), Err(NotEdns::Malformed));
        assert_eq!(Edns::read(&[0, 0, 41]), Err(NotEdns::Malformed));
    }
}
