//! Domain names in RDATA. They may be relative to the origin and may contain any octet (RFC 2181 11).

use super::kind::{FormatError, Kind, take};
use crate::dns::name::{LABEL_MAX, NAME_WIRE_MAX};
use crate::dns::wire_name;

pub(super) const NAME: Kind = Kind { read: |input, out| input.name(out), write };

/// Consumes a name from the start of the RDATA and appends its text.
pub(super) fn write(rdata: &mut &[u8], text: &mut String) -> Result<(), FormatError> {
    let name = take_name(rdata)?;
    wire_name::write(name, text).map_err(|_| FormatError::Malformed)
}

/// Consumes an uncompressed name from the start of the RDATA.
pub(super) fn take_name<'r>(rdata: &mut &'r [u8]) -> Result<&'r [u8], FormatError> {
    let mut length = 0;
    loop {
        let label = usize::from(*rdata.get(length).ok_or(FormatError::Malformed)?);
        length += 1 + label;
        if label > LABEL_MAX || length > NAME_WIRE_MAX {
            return Err(FormatError::Malformed);
        }
        if label == 0 {
            return take(rdata, length);
        }
    }
}
