//! Detection and conversion of the character encodings of input files.

use std::borrow::Cow;

/// The encoding of the non-ASCII bytes of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// UTF-8, either originally or after conversion from UTF-16.
    Utf8,
    /// Not Unicode. The bytes are interpreted as Windows-1252, a superset of Latin-1.
    Windows1252,
}

/// The Windows-1252 characters for 0x80 to 0x9f. Unassigned bytes map as in Latin-1.
const WINDOWS_1252_FROM_0X80: [char; 32] = [
    '€', '\u{81}', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\u{8d}', 'Ž', '\u{8f}',
    '\u{90}', '‘', '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\u{9d}', 'ž', 'Ÿ',
];

/// Strips the byte order mark, converts UTF-16 to UTF-8, and converts CR-only line endings to LF. Also returns the
/// detected encoding.
pub fn decode(bytes: &[u8]) -> (Cow<'_, [u8]>, Encoding) {
    let text = match bytes {
        [0xef, 0xbb, 0xbf, text @ ..] => Cow::Borrowed(text),
        [0xff, 0xfe, text @ ..] => Cow::Owned(utf_16(text, u16::from_le_bytes)),
        [0xfe, 0xff, text @ ..] => Cow::Owned(utf_16(text, u16::from_be_bytes)),
        // Detect UTF-16 without a byte order mark by the zero bytes of its first two characters. This assumes that the
        // text starts with ASCII, and that text in other encodings has no zero bytes.
        [1..=0xff, 0, 1..=0xff, 0, ..] => Cow::Owned(utf_16(bytes, u16::from_le_bytes)),
        [0, 1..=0xff, 0, 1..=0xff, ..] => Cow::Owned(utf_16(bytes, u16::from_be_bytes)),
        text => Cow::Borrowed(text),
    };
    let is_unicode = std::str::from_utf8(&text).is_ok();
    let encoding = if is_unicode { Encoding::Utf8 } else { Encoding::Windows1252 };
    (normalize_line_endings(text), encoding)
}

/// Converts UTF-16 to UTF-8. Invalid sequences become U+FFFD.
fn utf_16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Vec<u8> {
    let (units, _) = bytes.as_chunks::<2>();
    let chars = char::decode_utf16(units.iter().map(|bytes| unit(*bytes)));
    let text: String = chars.map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER)).collect();
    text.into_bytes()
}

/// Replaces CR with LF if the text uses only CR as its line ending.
fn normalize_line_endings(text: Cow<'_, [u8]>) -> Cow<'_, [u8]> {
    if text.contains(&b'\n') || !text.contains(&b'\r') {
        return text;
    }
    Cow::Owned(text.iter().map(|byte| if *byte == b'\r' { b'\n' } else { *byte }).collect())
}

impl Encoding {
    /// Converts a piece of text in this encoding to UTF-8.
    pub fn convert_to_utf8(self, piece: &[u8]) -> Cow<'_, [u8]> {
        if self == Self::Utf8 || piece.is_ascii() {
            return Cow::Borrowed(piece);
        }
        let letter = |byte: &u8| match byte {
            0x80..=0x9f => {
                WINDOWS_1252_FROM_0X80.get(usize::from(byte - 0x80)).copied().unwrap_or_default()
            }
            _ => char::from(*byte),
        };
        Cow::Owned(piece.iter().map(letter).collect::<String>().into_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_encodings_decode_to_same_text() {
        let text = "ä €\n";
        let units = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
        let (little, big): (Vec<u8>, Vec<u8>) = (units(u16::to_le_bytes), units(u16::to_be_bytes));
        for bytes in [
            text.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            [&[0xff, 0xfe], &little[..]].concat(),
            [&[0xfe, 0xff], &big[..]].concat(),
            text.replace('\n', "\r").into_bytes(),
        ] {
            assert_eq!(decode(&bytes), (Cow::Borrowed(text.as_bytes()), Encoding::Utf8));
        }
        assert_eq!(decode(b"a\0 \0").0, &b"a "[..]);
        assert_eq!(decode(b"\0a\0 ").0, &b"a "[..]);
        let (bytes, encoding) = decode(b"\xe4 \x80\n");
        assert_eq!((&*bytes, encoding), (&b"\xe4 \x80\n"[..], Encoding::Windows1252));
        assert_eq!(encoding.convert_to_utf8(&bytes), text.as_bytes());
    }
}
