//! Formats lists and numbers for messages. Escapes the characters of untrusted text that would affect a terminal, or
//! break a line of a log or file.

use std::borrow::Cow;
use std::fmt::{Display, Write as _};

/// Joins the first `listed_max` items with commas, and counts the others, as in `a, b and 3 more`.
pub fn abbreviated_list(items: impl IntoIterator<Item: Display>, listed_max: usize) -> String {
    let mut items = items.into_iter();
    let listed = Vec::from_iter(items.by_ref().take(listed_max).map(|item| item.to_string()));
    match items.count() {
        0 => listed.join(", "),
        more => format!("{} and {} more", listed.join(", "), count(more)),
    }
}

/// Formats a number with thousands separators.
pub fn count(number: usize) -> String {
    let digits = number.to_string();
    let mut out = String::with_capacity(digits.len() + digits.len() / 3);
    for (position, digit) in digits.chars().enumerate() {
        if position > 0 && (digits.len() - position).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// Returns whether `c` is a control character, a line separator or a bidirectional formatting character. Terminals and
/// editors interpret these characters instead of displaying them.
pub fn is_interpreted(c: char) -> bool {
    c.is_control()
        || matches!(
            c,
            '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
        )
}

/// Makes the interpreted characters of a text visible, except for those in `breaks`. Line breaks and tabs become
/// spaces. The result is for people, and cannot be converted back.
pub fn sanitize<'t>(text: &'t str, breaks: &[char]) -> Cow<'t, str> {
    if !text.chars().any(|c| is_interpreted(c) && !breaks.contains(&c)) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        match c {
            c if breaks.contains(&c) || !is_interpreted(c) => out.push(c),
            '\n' | '\t' | '\r' => out.push(' '),
            c => out.extend(c.escape_unicode()),
        }
    }
    Cow::Owned(out)
}

/// Escapes the interpreted characters that a JSON serializer leaves in strings. The result has the same value.
pub fn escape_json(json: &str) -> String {
    let mut out = String::with_capacity(json.len());
    for c in json.chars() {
        // A literal line break in JSON is indentation, because strings cannot contain one.
        if is_interpreted(c) && c != '\n' {
            let _ = write!(out, "\\u{:04x}", u32::from(c));
        } else {
            out.push(c);
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_is_abbreviated_past_its_limit() {
        let lists = [0, 2, 3, 1_002].map(|length| abbreviated_list(0..length, 2));
        assert_eq!(lists, ["", "0, 1", "0, 1 and 1 more", "0, 1 and 1,000 more"]);
    }

    #[test]
    fn control_and_bidi_characters_are_escaped() {
        assert_eq!(sanitize("zürich 日本", &[]), "zürich 日本");
        assert_eq!(sanitize("a\x1b[2Jb\x07\nc", &[]), "a\\u{1b}[2Jb\\u{7} c");
        assert_eq!(sanitize("a\nb\u{9b}1m", &['\n']), "a\nb\\u{9b}1m");
        assert_eq!(sanitize("fra\u{202e}gro\u{2028}", &[]), "fra\\u{202e}gro\\u{2028}");
    }

    #[test]
    fn escaped_json_keeps_its_value() {
        let value = serde_json::json!({ "reason": "a\n\\\u{85}\u{200f}\u{7f}ü" });
        let json = escape_json(&serde_json::to_string_pretty(&value).unwrap());
        assert_eq!(sanitize(&json, &['\n']), json);
        assert_eq!(serde_json::from_str::<serde_json::Value>(&json).unwrap(), value);
    }
}
