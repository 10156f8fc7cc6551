//! A zone file tokenizer (RFC 1035 5.1) that covers only what the server-specific extensions need.

use gslb_model::DnsName;
use gslb_model::zone::read::take_entry;

/// Maximum length of one string in a TXT record, in bytes.
const STRING_MAX: usize = 255;

/// Removes the tokens of one entry from `rest` and returns them with quotes and escapes intact. Parentheses let an
/// entry span several lines.
pub(crate) fn take_tokens<'t>(rest: &mut &'t str) -> Result<Vec<&'t str>, &'static str> {
    take_entry(rest).map_err(|mark| match mark {
        '(' => "a '(' is not closed",
        _ => "a '\"' is not closed",
    })
}

/// Returns the bytes of `text` with the `\X` and `\DDD` escapes decoded.
fn unescape_bytes(text: &str) -> Vec<u8> {
    let (mut bytes, mut rest) = (Vec::with_capacity(text.len()), text.as_bytes());
    loop {
        let number = |digits: &[u8]| str::from_utf8(digits).ok()?.parse::<u8>().ok();
        let (byte, length) = match rest {
            [] => return bytes,
            [b'\\', next, ..] => {
                rest.get(1..4).and_then(number).map_or((*next, 2), |decoded| (decoded, 4))
            }
            [byte, ..] => (*byte, 1),
        };
        bytes.push(byte);
        rest = rest.get(length..).unwrap_or_default();
    }
}

pub(crate) fn unescaped(text: &str) -> String {
    String::from_utf8_lossy(&unescape_bytes(text)).into_owned()
}

/// Formats a TXT token as quoted strings. A token that is too long for one string is split, as gdnsd and PowerDNS do
/// automatically.
pub(crate) fn txt_strings(word: &str) -> String {
    let bare = word.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(word);
    let escaped = |byte: &u8| match byte {
        b' '..=b'~' if !b"\"\\".contains(byte) => char::from(*byte).to_string(),
        _ => format!("\\{byte:03}"),
    };
    let bytes = unescape_bytes(bare);
    let parts: Vec<String> =
        bytes.chunks(STRING_MAX).map(|part| part.iter().map(escaped).collect()).collect();
    format!("\"{}\"", parts.join("\" \""))
}

pub(crate) fn absolute(word: &str, origin: &DnsName) -> Result<DnsName, String> {
    let name = match word {
        "@" => return Ok(origin.clone()),
        _ if word.ends_with('.') || origin.depth() == 0 => word.parse(),
        _ => format!("{word}.{origin}").parse(),
    };
    name.map_err(|error| format!("{word:?}: {error}"))
}

/// Parses a duration in seconds, written as `90` or with units as `1h30m`.
pub(crate) fn parse_seconds(word: &str) -> Option<u32> {
    let units = [('s', 1), ('m', 60), ('h', 3600), ('d', 86_400), ('w', 604_800)];
    let word = word.to_ascii_lowercase();
    let mut parts = word.split_inclusive(|c: char| !c.is_ascii_digit());
    let total = parts.try_fold(0_u32, |total, part| {
        let with_unit =
            units.iter().find_map(|(unit, factor)| Some((part.strip_suffix(*unit)?, *factor)));
        let (number, unit) = with_unit.unwrap_or((part, 1));
        total.checked_add(number.parse::<u32>().ok()?.checked_mul(unit)?)
    });
    total.filter(|_| !word.is_empty())
}
