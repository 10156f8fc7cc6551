//! Decodes a text file regardless of the encoding and line endings that its editor used.

use crate::encoding::decode;

/// Base code point for bytes that are not valid UTF-8: byte `b` is decoded as this value plus `b`. Parsers can then
/// ignore such bytes in comments and report them elsewhere. The range is the end of Unicode's private use area.
const INVALID_BYTE_BASE: u32 = 0x0010_FF00;

/// Decodes a file in UTF-8 or UTF-16, with or without a byte order mark, and normalizes its line endings. Removes the
/// Markdown code fence around text copied from a chat.
pub fn decode_text(bytes: Vec<u8>) -> String {
    let (text, _) = decode(&bytes);
    let text = utf8(text.into_owned());
    without_fence(if text.contains('\r') { text.replace("\r\n", "\n") } else { text })
}

fn utf8(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).unwrap_or_else(|error| {
        let mut text = String::with_capacity(error.as_bytes().len() + 64);
        for chunk in error.as_bytes().utf8_chunks() {
            text.push_str(chunk.valid());
            let strays = chunk.invalid().iter().map(|byte| INVALID_BYTE_BASE + u32::from(*byte));
            text.extend(strays.filter_map(char::from_u32));
        }
        text
    })
}

/// Blanks the first and last line if they are a Markdown code fence. Line numbers are preserved.
fn without_fence(text: String) -> String {
    const FENCE: &str = "```";
    let start = text.len() - text.trim_start().len();
    let Some(inside) = text.get(start..).filter(|rest| rest.starts_with(FENCE)) else {
        return text;
    };
    let Some((_, inside)) = inside.split_once('\n') else { return text };
    let before = text.get(..start).unwrap_or_default();
    let end = inside.trim_end();
    let inside = end.strip_suffix(FENCE).filter(|rest| rest.ends_with('\n')).unwrap_or(inside);
    format!("{before}\n{inside}")
}

/// Returns the offset and value of the first byte that was not valid UTF-8 in the original file.
pub(super) fn first_invalid_byte(text: &str) -> Option<(usize, u8)> {
    // Fast path: every placeholder for an invalid byte starts with 0xF4, which is rare otherwise.
    if !text.as_bytes().contains(&0xf4) {
        return None;
    }
    text.char_indices().find_map(|(at, c)| invalid_byte(c).map(|byte| (at, byte)))
}

/// Returns the original byte if `c` is the placeholder that [`decode_text`] uses for a byte that is not valid UTF-8.
pub fn invalid_byte(c: char) -> Option<u8> {
    u32::from(c).checked_sub(INVALID_BYTE_BASE).and_then(|byte| u8::try_from(byte).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAN: &str = "# Büro\nid = \"fra\"\n";

    #[test]
    fn all_encodings_decode_to_same_text() {
        let le = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
        let be = |text: &str| text.encode_utf16().flat_map(u16::to_be_bytes).collect::<Vec<u8>>();
        let windows = CLEAN.replace('\n', "\r\n");
        for (how, bytes) in [
            ("as it is", CLEAN.as_bytes().to_vec()),
            ("with a mark", [b"\xef\xbb\xbf", CLEAN.as_bytes()].concat()),
            ("CRLF", windows.clone().into_bytes()),
            ("CR alone", CLEAN.replace('\n', "\r").into_bytes()),
            ("UTF-16LE, CRLF", [b"\xff\xfe".to_vec(), le(&windows)].concat()),
            ("UTF-16BE", [b"\xfe\xff".to_vec(), be(CLEAN)].concat()),
            ("UTF-16LE without a mark", le(CLEAN)),
            ("UTF-16BE without a mark", be(CLEAN)),
        ] {
            assert_eq!(decode_text(bytes), CLEAN, "{how}");
        }
        assert_eq!(decode_text(Vec::new()), "");
    }

    #[test]
    fn invalid_utf8_bytes_are_reported() {
        let text = decode_text(b"a \xe4\xfcb \xf4".to_vec());
        assert_eq!(first_invalid_byte(&text), Some((2, 0xe4)));
        assert_eq!(first_invalid_byte("Büro \u{10abcd}"), None);
    }

    #[test]
    fn markdown_code_fence_is_removed() {
        assert_eq!(decode_text(b"```toml\na = 1\n```\n".to_vec()), "\na = 1\n");
        assert_eq!(decode_text(b"\n```\na = 1\n".to_vec()), "\n\na = 1\n");
        assert_eq!(decode_text(b"a = '''\n```\n'''\n".to_vec()), "a = '''\n```\n'''\n");
    }
}
