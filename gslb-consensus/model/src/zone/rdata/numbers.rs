//! Numeric RDATA fields, including durations.

use super::kind::{FieldError, FormatError, Input, Kind, invalid, take_array};
use crate::zone::read::seconds;
use std::fmt::Write as _;

pub(super) const U8: Kind = Kind {
    read: |input, out| {
        out.push(number(input, u8::MAX.into())? as u8);
        Ok(())
    },
    write: |rdata, text| decimal(u8::from_be_bytes(take_array(rdata)?).into(), text),
};

pub(super) const U16: Kind = Kind {
    read: |input, out| {
        out.extend((number(input, u16::MAX.into())? as u16).to_be_bytes());
        Ok(())
    },
    write: |rdata, text| decimal(u16::from_be_bytes(take_array(rdata)?).into(), text),
};

pub(super) const U32: Kind = Kind {
    read: |input, out| {
        out.extend(number(input, u32::MAX)?.to_be_bytes());
        Ok(())
    },
    write: |rdata, text| decimal(u32::from_be_bytes(take_array(rdata)?), text),
};

/// A 32-bit duration in seconds. The text may use units, such as `1h30m`.
pub(super) const SECONDS: Kind = Kind {
    read: |input, out| {
        let word = input.word()?;
        let value = seconds(word.raw).ok_or_else(|| invalid(word, "is not a time in seconds"))?;
        out.extend(value.to_be_bytes());
        Ok(())
    },
    write: U32.write,
};

fn decimal(value: u32, text: &mut String) -> Result<(), FormatError> {
    let _ = write!(text, "{value}");
    Ok(())
}

/// Parses the next word as a decimal number up to `max`.
pub(super) fn number(input: &mut Input<'_, '_>, max: u32) -> Result<u32, FieldError> {
    let word = input.word()?;
    let digit = |byte: &u8| byte.is_ascii_digit().then(|| u64::from(*byte - b'0'));
    let add = |value: u64, byte| Some(value * 10 + digit(byte)?).filter(|v| *v <= max.into());
    let value = word.raw.iter().try_fold(0, add).filter(|_| !word.raw.is_empty());
    value
        .and_then(|value| u32::try_from(value).ok())
        .ok_or_else(|| invalid(word, &format!("is not a number from 0 to {max}")))
}

/// Parses the next word as a number or as its mnemonic, such as the name of a DNSSEC algorithm.
pub(super) fn named(
    input: &mut Input<'_, '_>,
    names: &[(&str, u16)],
    max: u16,
) -> Result<u16, FieldError> {
    let by_name = input.words.first().and_then(|word| {
        let same = |(name, _): &&(&str, u16)| name.as_bytes().eq_ignore_ascii_case(word.raw);
        names.iter().find(same)
    });
    match by_name {
        Some((_, value)) => input.word().map(|_| *value),
        None => number(input, max.into()).map(|value| value as u16),
    }
}

/// Mnemonics of the DNSSEC algorithms (RFC 4034 A.1 and the IANA registry).
const ALGORITHMS: [(&str, u16); 19] = [
    ("RSAMD5", 1),
    ("DH", 2),
    ("DSA", 3),
    ("RSASHA1", 5),
    ("DSA-NSEC3-SHA1", 6),
    ("NSEC3DSA", 6),
    ("RSASHA1-NSEC3-SHA1", 7),
    ("NSEC3RSASHA1", 7),
    ("RSASHA256", 8),
    ("RSASHA512", 10),
    ("ECC-GOST", 12),
    ("ECCGOST", 12),
    ("ECDSAP256SHA256", 13),
    ("ECDSAP384SHA384", 14),
    ("ED25519", 15),
    ("ED448", 16),
    ("INDIRECT", 252),
    ("PRIVATEDNS", 253),
    ("PRIVATEOID", 254),
];

pub(super) const ALGORITHM: Kind = Kind {
    read: |input, out| {
        out.push(named(input, &ALGORITHMS, u8::MAX.into())? as u8);
        Ok(())
    },
    write: U8.write,
};

/// Mnemonics of the certificate types in CERT records (RFC 4398 2.1).
const CERTIFICATES: [(&str, u16); 10] = [
    ("PKIX", 1),
    ("SPKI", 2),
    ("PGP", 3),
    ("IPKIX", 4),
    ("ISPKI", 5),
    ("IPGP", 6),
    ("ACPKIX", 7),
    ("IACPKIX", 8),
    ("URI", 253),
    ("OID", 254),
];

pub(super) const CERTIFICATE: Kind = Kind {
    read: |input, out| {
        out.extend(named(input, &CERTIFICATES, u16::MAX)?.to_be_bytes());
        Ok(())
    },
    write: |rdata, text| {
        let value = u16::from_be_bytes(take_array(rdata)?);
        match CERTIFICATES.iter().find(|(_, number)| *number == value) {
            Some((name, _)) => {
                text.push_str(name);
                Ok(())
            }
            None => decimal(value.into(), text),
        }
    },
};
