//! Text on a terminal: its width, line breaks and control characters.

use std::borrow::Cow;
use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

/// Returns the display width of a text in terminal columns, ignoring colour codes.
pub(crate) fn width(text: &str) -> usize {
    textwrap::core::display_width(text)
}

pub(crate) fn word_width(text: &str) -> usize {
    text.split(' ').map(width).max().unwrap_or(0)
}

/// Wraps a text into lines of at most `width` columns, and prefixes all lines but the first with `indent`. Longer words
/// are broken.
pub(crate) fn wrap<'t>(text: &'t str, width: usize, indent: &str) -> Vec<Cow<'t, str>> {
    let options = Options::new(width.max(1))
        .subsequent_indent(indent)
        .word_separator(WordSeparator::AsciiSpace)
        .word_splitter(WordSplitter::NoHyphenation)
        .wrap_algorithm(WrapAlgorithm::FirstFit);
    textwrap::wrap(text, options)
}

/// Returns whether `c` is a control character or a bidirectional formatting character, which a terminal would interpret
/// instead of displaying.
fn is_control_or_bidi(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Escapes the characters that a terminal would interpret, except for those in `breaks`. Reasons, names and endpoint
/// responses are untrusted input.
pub(crate) fn sanitize<'t>(text: &'t str, breaks: &[char]) -> Cow<'t, str> {
    if !text.chars().any(|c| is_control_or_bidi(c) && !breaks.contains(&c)) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        match c {
            c if breaks.contains(&c) || !is_control_or_bidi(c) => out.push(c),
            '\n' | '\t' | '\r' => out.push(' '),
            c => out.extend(c.escape_unicode()),
        }
    }
    Cow::Owned(out)
}

/// Formats a number with thousands separators.
pub(crate) fn count(number: usize) -> String {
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

/// Formats a count with a noun, and appends an `s` to the noun unless the count is 1.
pub(crate) fn plural(number: usize, noun: &str) -> String {
    format!("{} {noun}{}", count(number), if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_and_bidi_characters_are_escaped() {
        assert_eq!(sanitize("zürich 日本", &[]), "zürich 日本");
        assert_eq!(sanitize("a\x1b[2Jb\x07\nc", &[]), "a\\u{1b}[2Jb\\u{7} c");
        assert_eq!(sanitize("a\nb\u{9b}1m", &['\n']), "a\nb\\u{9b}1m");
        assert_eq!(sanitize("fra\u{202e}gro", &[]), "fra\\u{202e}gro");
        assert_eq!(sanitize("\x1b[31mred\x1b[0m", &[]), "\\u{1b}[31mred\\u{1b}[0m");
    }

    #[test]
    fn wraps_at_spaces_by_display_width() {
        assert_eq!(
            wrap("connection refused by peer", 12, ""),
            ["connection", "refused by", "peer"]
        );
        assert_eq!(wrap("ab cd", 4, "  "), ["ab", "  cd"]);
        assert_eq!(wrap("abcdefgh", 3, ""), ["abc", "def", "gh"]);
        assert_eq!((width("日本"), width("zürich"), word_width("a bcd ef")), (4, 6, 3));
    }

    #[test]
    fn numbers_have_thousands_separators() {
        let formatted = [0, 999, 1_000, 20_000, 1_234_567].map(count);
        assert_eq!(formatted, ["0", "999", "1,000", "20,000", "1,234,567"]);
        assert_eq!(
            (plural(1, "endpoint"), plural(2_500, "pool")),
            ("1 endpoint".into(), "2,500 pools".into())
        );
    }
}
