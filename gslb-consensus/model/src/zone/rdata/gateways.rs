//! RDATA of IPSECKEY (RFC 4025) and AMTRELAY (RFC 8777), where a type field selects between an address and a name.

use super::addresses::{IPV4, IPV6};
use super::encoded::BASE_64;
use super::kind::{FieldError, FormatError, Input, Kind, invalid, take_array};
use super::names::NAME;
use super::numbers::number;
use std::fmt::Write as _;

/// The RDATA of an IPSECKEY record, such as `10 1 2 192.0.2.38 AQNRU3mG7TVTO2BkR47usntb102uFJtugbo6BSGvgqt4AQ==`.
pub(super) const IPSEC_KEY: Kind = Kind {
    read: |input, out| {
        let precedence = number(input, u8::MAX.into())?;
        let kind = number(input, 3)?;
        let algorithm = number(input, u8::MAX.into())?;
        out.extend([precedence, kind, algorithm].map(|value| value as u8));
        gateway(input, kind as u8, out)?;
        if input.words.is_empty() { Ok(()) } else { (BASE_64.read)(input, out) }
    },
    write: |rdata, text| {
        let [precedence, kind, algorithm] = take_array(rdata)?;
        let _ = write!(text, "{precedence} {kind} {algorithm} ");
        write_gateway(kind, rdata, text)?;
        if rdata.is_empty() {
            return Ok(());
        }
        text.push(' ');
        (BASE_64.write)(rdata, text)
    },
};

/// The RDATA of an AMTRELAY record, such as `10 0 1 203.0.113.15`.
pub(super) const AMT_RELAY: Kind = Kind {
    read: |input, out| {
        let precedence = number(input, u8::MAX.into())?;
        let is_optional = number(input, 1)?;
        let kind = number(input, 3)?;
        out.extend([precedence as u8, (is_optional << 7 | kind) as u8]);
        gateway(input, kind as u8, out)
    },
    write: |rdata, text| {
        let [precedence, kind] = take_array(rdata)?;
        let _ = write!(text, "{precedence} {} {} ", kind >> 7, kind & 0x7f);
        write_gateway(kind & 0x7f, rdata, text)
    },
};

fn gateway(input: &mut Input<'_, '_>, kind: u8, out: &mut Vec<u8>) -> Result<(), FieldError> {
    match kind {
        0 => match input.word()? {
            word if word.raw == b"." => Ok(()),
            word => Err(invalid(word, "is not '.', which means no gateway")),
        },
        1 => (IPV4.read)(input, out),
        2 => (IPV6.read)(input, out),
        _ => (NAME.read)(input, out),
    }
}

fn write_gateway(kind: u8, rdata: &mut &[u8], text: &mut String) -> Result<(), FormatError> {
    match kind {
        0 => {
            text.push('.');
            Ok(())
        }
        1 => (IPV4.write)(rdata, text),
        2 => (IPV6.write)(rdata, text),
        3 => (NAME.write)(rdata, text),
        _ => Err(FormatError::Unrepresentable),
    }
}
