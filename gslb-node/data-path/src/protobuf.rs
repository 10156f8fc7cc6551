//! The parts of the Protocol Buffers wire format that dnstap and gRPC health checks use.

/// One field of a message.
#[derive(Debug, PartialEq, Eq)]
pub struct Field<'b> {
    pub number: u64,
    /// The value, if the wire type is VARINT.
    pub varint: Option<u64>,
    /// The value of any other wire type.
    pub bytes: &'b [u8],
}

/// Returns the fields of a message, up to the first malformed field.
pub fn fields(mut message: &[u8]) -> impl Iterator<Item = Field<'_>> {
    std::iter::from_fn(move || take_field(&mut message))
}

/// Removes the first field from `message`. Returns `None` if the field is missing or malformed.
pub fn take_field<'b>(message: &mut &'b [u8]) -> Option<Field<'b>> {
    let key = take_varint(message)?;
    let (varint, length) = match key & 7 {
        0 => (Some(take_varint(message)?), 0),
        1 => (None, 8),
        2 => (None, usize::try_from(take_varint(message)?).ok()?),
        5 => (None, 4),
        _ => return None,
    };
    Some(Field { number: key >> 3, varint, bytes: message.split_off(..length)? })
}

fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first()?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

/// Appends `value` as a varint.
#[inline]
pub fn put_varint(mut value: u64, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn varints_round_trip() {
        for (value, length) in [(0, 1), (127, 1), (128, 2), (u64::MAX, 10)] {
            let mut bytes = Vec::new();
            put_varint(value, &mut bytes);
            assert_eq!(bytes.len(), length);
            assert_eq!(take_varint(&mut bytes.as_slice()), Some(value));
        }
        assert_eq!(take_varint(&mut [0x80_u8; 11].as_slice()), None);
    }

    #[test]
    fn fields_end_at_a_truncated_field() {
        let found: Vec<Field<'_>> = fields(&[0x08, 5, 0x12, 1, 9, 0x12, 2, 9]).collect();
        let first = Field { number: 1, varint: Some(5), bytes: &[] };
        assert_eq!(found, [first, Field { number: 2, varint: None, bytes: &[9] }]);
    }
}
