//! RDATA fields in hexadecimal or base64, which may be split over several words.

use super::kind::{FieldError, FormatError, Input, Kind, invalid};
use data_encoding::{BASE64, Encoding, HEXUPPER, HEXUPPER_PERMISSIVE};

/// A field of hexadecimal digits that extends to the end of the record.
pub(super) const HEX: Kind = Kind {
    read: |input, out| {
        decode(input, &HEXUPPER_PERMISSIVE, "is not an even number of hexadecimal digits", out)
    },
    write: |rdata, text| encode(rdata, &HEXUPPER, text),
};

/// A base64 field that extends to the end of the record.
pub(super) const BASE_64: Kind = Kind {
    read: |input, out| decode(input, &BASE64, "is not valid base64", out),
    write: |rdata, text| encode(rdata, &BASE64, text),
};

/// An NSAP address: `0x` followed by hexadecimal digits, optionally separated by dots (RFC 1706 5).
pub(super) const NSAP: Kind = Kind {
    read: |input, out| {
        let word = input.word()?;
        let digits = word.raw.strip_prefix(b"0x").or_else(|| word.raw.strip_prefix(b"0X"));
        let digits: Vec<u8> =
            digits.unwrap_or_default().iter().copied().filter(|byte| *byte != b'.').collect();
        let octets = HEXUPPER_PERMISSIVE.decode(&digits).ok().filter(|octets| !octets.is_empty());
        out.extend(octets.ok_or_else(|| invalid(word, "is not an address such as 0x47.0005"))?);
        Ok(())
    },
    write: |rdata, text| {
        text.push_str("0x");
        encode(rdata, &HEXUPPER, text)
    },
};

/// Concatenates the remaining words, decodes them, and appends the result to `out`.
pub(super) fn decode(
    input: &mut Input<'_, '_>,
    encoding: &Encoding,
    error_text: &str,
    out: &mut Vec<u8>,
) -> Result<(), FieldError> {
    let words = input.rest();
    let first = words.first().ok_or(FieldError::Missing)?;
    let joined: Vec<u8> = words.iter().flat_map(|word| word.raw).copied().collect();
    let octets = encoding.decode(&joined).map_err(|_| {
        let all = crate::zone::read::Word { raw: &joined, ..*first };
        invalid(&all, error_text)
    })?;
    out.extend(octets);
    Ok(())
}

fn encode(rdata: &mut &[u8], encoding: &Encoding, text: &mut String) -> Result<(), FormatError> {
    let octets = std::mem::take(rdata);
    if octets.is_empty() {
        return Err(FormatError::Unrepresentable);
    }
    encoding.encode_append(octets, text);
    Ok(())
}
