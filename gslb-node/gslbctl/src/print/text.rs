//! Text on a terminal: its width and line breaks.

use gslb_model::text::count;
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

/// Formats a count with a noun, and appends an `s` to the noun unless the count is 1.
pub(crate) fn plural(number: usize, noun: &str) -> String {
    format!("{} {noun}{}", count(number), if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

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
