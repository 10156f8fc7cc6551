//! RDATA fields that contain a record type or a type bitmap (RFC 4034 4.1.2).

use super::kind::{FieldError, FormatError, Kind, invalid, take, take_array};
use super::types::{mnemonic_of, number_of};
use std::collections::BTreeSet;

pub(super) const TYPE: Kind = Kind {
    read: |input, out| {
        let word = input.word()?;
        let number = number_of(word.raw).ok_or_else(|| invalid(word, "is not a record type"))?;
        out.extend(number.to_be_bytes());
        Ok(())
    },
    write: |rdata, text| {
        text.push_str(&mnemonic_of(u16::from_be_bytes(take_array(rdata)?)));
        Ok(())
    },
};

/// Any number of record types, encoded as a type bitmap.
pub(super) const TYPES: Kind = Kind {
    read: |input, out| {
        let mut numbers = BTreeSet::new();
        for word in input.rest() {
            numbers
                .insert(number_of(word.raw).ok_or_else(|| invalid(word, "is not a record type"))?);
        }
        let numbers: Vec<u16> = numbers.into_iter().collect();
        for window in numbers.chunk_by(|a, b| a >> 8 == b >> 8) {
            let mut bits = Vec::new();
            for low in window.iter().map(|number| number.to_be_bytes()[1]) {
                let at = usize::from(low / 8);
                bits.resize(bits.len().max(at + 1), 0_u8);
                bits.get_mut(at).into_iter().for_each(|byte| *byte |= 0x80 >> (low % 8));
            }
            let high = window.first().map_or(0, |number| number.to_be_bytes()[0]);
            out.extend([high, bits.len() as u8]);
            out.extend(bits);
        }
        Ok::<(), FieldError>(())
    },
    write: |rdata, text| {
        let (mut gap, mut last) = ("", None);
        while !rdata.is_empty() {
            let [high, length] = take_array(rdata)?;
            let bits = take(rdata, length.into())?;
            if last.is_some_and(|last| last >= high) || bits.last().is_none_or(|byte| *byte == 0) {
                return Err(FormatError::Unrepresentable);
            }
            last = Some(high);
            for low in 0..=u8::MAX {
                let byte = bits.get(usize::from(low / 8)).copied().unwrap_or_default();
                if byte & (0x80 >> (low % 8)) > 0 {
                    text.push_str(std::mem::replace(&mut gap, " "));
                    text.push_str(&mnemonic_of(u16::from_be_bytes([high, low])));
                }
            }
        }
        Ok(())
    },
};
