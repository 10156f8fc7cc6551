//! RDATA of HIP records: a host's public key and its rendezvous servers (RFC 8005 5 and 6).

use super::kind::{FieldError, FormatError, Input, Kind, invalid, take, take_array};
use super::names;
use super::numbers::number;
use data_encoding::{BASE64, HEXUPPER, HEXUPPER_PERMISSIVE};
use std::fmt::Write as _;

/// The RDATA of a HIP record, such as `2 200100107B1A74DF365639CC39F1D578 AwEAAbdxyhNuSutc rvs.example.com.`
pub(super) const HOST_IDENTITY: Kind = Kind { read, write };

fn read(input: &mut Input<'_, '_>, out: &mut Vec<u8>) -> Result<(), FieldError> {
    let algorithm = number(input, u8::MAX.into())?;
    let word = input.word()?;
    let tag = HEXUPPER_PERMISSIVE.decode(word.raw).ok().filter(|tag| !tag.is_empty());
    let tag = tag.and_then(|tag| Some((u8::try_from(tag.len()).ok()?, tag)));
    let (tag_length, tag) =
        tag.ok_or_else(|| invalid(word, "is not a tag in hexadecimal digits"))?;
    let word = input.word()?;
    let key = BASE64.decode(word.raw).ok().filter(|key| !key.is_empty());
    let key = key.and_then(|key| Some((u16::try_from(key.len()).ok()?, key)));
    let (key_length, key) = key.ok_or_else(|| invalid(word, "is not a key in base64"))?;
    out.extend([tag_length, algorithm as u8]);
    out.extend(key_length.to_be_bytes());
    out.extend(tag);
    out.extend(key);
    while !input.words.is_empty() {
        input.name(out)?;
    }
    Ok(())
}

fn write(rdata: &mut &[u8], text: &mut String) -> Result<(), FormatError> {
    let [tag_length, algorithm] = take_array(rdata)?;
    let key_length = u16::from_be_bytes(take_array(rdata)?);
    let (tag, key) = (take(rdata, tag_length.into())?, take(rdata, key_length.into())?);
    if tag.is_empty() || key.is_empty() {
        return Err(FormatError::Malformed);
    }
    let _ = write!(text, "{algorithm} {} {}", HEXUPPER.encode(tag), BASE64.encode(key));
    while !rdata.is_empty() {
        text.push(' ');
        names::write(rdata, text)?;
    }
    Ok(())
}
