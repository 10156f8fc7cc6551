//! Splits the text of a zone file into entries and words (RFC 1035 5.1).

use std::fmt::{self, Write as _};
use std::ops::Range;

/// One word of a zone file entry, as it appears in the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::zone) struct Word<'t> {
    /// The text without surrounding quotes. Escapes are not decoded yet.
    pub(in crate::zone) raw: &'t [u8],
    pub(in crate::zone) is_quoted: bool,
    /// Whether the word directly follows the previous word without whitespace, as in `alpn="h2"`.
    pub(in crate::zone) is_joined: bool,
}

/// Formats a word for error messages: quoted, truncated if long, and with control characters escaped.
impl fmt::Display for Word<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = String::from_utf8_lossy(self.raw);
        f.write_str("\"")?;
        for c in text.chars().take(SHOWN_MAX) {
            if c.is_control() { write!(f, "{}", c.escape_default())? } else { f.write_char(c)? }
        }
        f.write_str(if text.chars().nth(SHOWN_MAX).is_some() { "...\"" } else { "\"" })
    }
}

const SHOWN_MAX: usize = 60;

/// The start of a zone file entry. An entry is a directive or a record, on one line or on several lines in parentheses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::zone) struct Entry {
    pub(in crate::zone) line: u32,
    /// Whether the entry starts with whitespace, which means that it has the previous record's owner.
    pub(in crate::zone) continues_owner: bool,
}

/// An unclosed quote or parenthesis, and the line where it opens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::zone) struct Unclosed {
    pub(in crate::zone) line: u32,
    pub(in crate::zone) mark: char,
}

pub(in crate::zone) struct Lexer<'t> {
    text: &'t [u8],
    at: usize,
    line: u32,
}

/// Removes one entry from `rest`, and returns its words with their quotes and escapes. `alpn="h2"` is one word.
///
/// # Errors
/// Returns the quote or parenthesis that is not closed.
pub fn take_entry<'t>(rest: &mut &'t str) -> Result<Vec<&'t str>, char> {
    let text = *rest;
    let (mut lexer, mut words) = (Lexer::new(text.as_bytes()), Vec::new());
    lexer.entry(&mut words).map_err(|open| open.mark)?;
    let mut spans: Vec<Range<usize>> = Vec::new();
    let mut follows_unquoted = false;
    for word in words {
        // Each word is a slice of `text`, without its quotes.
        let start = word.raw.as_ptr().addr() - text.as_ptr().addr();
        let quote = usize::from(word.is_quoted);
        let end = start + word.raw.len() + quote;
        match spans.last_mut() {
            Some(span) if word.is_joined && follows_unquoted => span.end = end,
            _ => spans.push(start - quote..end),
        }
        follows_unquoted = !word.is_quoted;
    }
    *rest = text.get(lexer.at..).unwrap_or_default();
    Ok(spans.into_iter().filter_map(|span| text.get(span)).collect())
}

/// Returns whether a byte is a backslash or can end an unquoted word. This includes the three bytes that can start a
/// non-ASCII whitespace character in UTF-8.
fn is_special(byte: u8) -> bool {
    matches!(
        byte,
        b' ' | b'\t'
            | b'\r'
            | b'\n'
            | b'\x0b'
            | b'\x0c'
            | b';'
            | b'('
            | b')'
            | b'"'
            | b'\\'
            | 0xc2
            | 0xe2
            | 0xe3
    )
}

impl<'t> Lexer<'t> {
    pub(in crate::zone) fn new(text: &'t [u8]) -> Self {
        Self { text, at: 0, line: 1 }
    }

    /// Reads the words of the next entry into `words`, skipping blank lines and comment lines.
    pub(in crate::zone) fn next(
        &mut self,
        words: &mut Vec<Word<'t>>,
    ) -> Result<Option<Entry>, Unclosed> {
        words.clear();
        while let Some(first) = self.text.get(self.at) {
            let continues_owner = matches!(first, b' ' | b'\t');
            let entry = Entry { line: self.line, continues_owner };
            self.entry(words)?;
            if !words.is_empty() {
                return Ok(Some(entry));
            }
        }
        Ok(None)
    }

    /// Reads words up to the end of the line, or of the line that closes the last parenthesis.
    fn entry(&mut self, words: &mut Vec<Word<'t>>) -> Result<(), Unclosed> {
        let (mut depth, mut opened) = (0_u32, self.line);
        let mut is_joined = false;
        while let Some(byte) = self.text.get(self.at) {
            let was_joined = std::mem::replace(&mut is_joined, false);
            match byte {
                b'\n' => {
                    self.at += 1;
                    self.line += 1;
                    if depth == 0 {
                        return Ok(());
                    }
                }
                b' ' | b'\t' | b'\r' | b'\x0b' | b'\x0c' => self.at += 1,
                b';' => {
                    let rest = self.text.get(self.at..).unwrap_or_default();
                    self.at += rest.iter().position(|b| *b == b'\n').unwrap_or(rest.len());
                }
                b'(' => {
                    opened = if depth == 0 { self.line } else { opened };
                    depth += 1;
                    self.at += 1;
                }
                b')' => {
                    depth = depth.saturating_sub(1);
                    self.at += 1;
                }
                b'"' => {
                    let raw = self.quoted()?;
                    words.push(Word { raw, is_quoted: true, is_joined: was_joined });
                    is_joined = true;
                }
                _ => {
                    let space = self.wide_space();
                    if space > 0 {
                        self.at += space;
                        continue;
                    }
                    let raw = self.plain();
                    words.push(Word { raw, is_quoted: false, is_joined: was_joined });
                    is_joined = true;
                }
            }
        }
        if depth > 0 { Err(Unclosed { line: opened, mark: '(' }) } else { Ok(()) }
    }

    fn plain(&mut self) -> &'t [u8] {
        let start = self.at;
        while let Some(byte) = self.text.get(self.at) {
            if !is_special(*byte) {
                self.at += 1;
            } else if *byte == b'\\' {
                // An escaped character does not end the word, unless it is a line ending.
                let next = self.text.get(self.at + 1);
                self.at += if next.is_some_and(|b| !b"\r\n".contains(b)) { 2 } else { 1 };
            } else if byte.is_ascii() || self.wide_space() > 0 {
                break;
            } else {
                self.at += 1;
            }
        }
        self.text.get(start..self.at).unwrap_or_default()
    }

    /// Reads a quoted string, which may span several lines.
    fn quoted(&mut self) -> Result<&'t [u8], Unclosed> {
        let open = Unclosed { line: self.line, mark: '"' };
        let start = self.at + 1;
        self.at = start;
        loop {
            match self.text.get(self.at).ok_or(open)? {
                b'"' => break,
                b'\\' if self.text.get(self.at + 1) != Some(&b'\n') => self.at += 2,
                b'\n' => {
                    self.line += 1;
                    self.at += 1;
                }
                _ => self.at += 1,
            }
        }
        let raw = self.text.get(start..self.at).unwrap_or_default();
        self.at += 1;
        Ok(raw)
    }

    /// Returns the length in bytes of the non-ASCII whitespace at the current position, or 0. Such whitespace occurs in
    /// text copied from web pages.
    fn wide_space(&self) -> usize {
        match self.text.get(self.at..).unwrap_or_default() {
            [0xc2, 0xa0, ..] => 2,
            [0xe2, 0x80, 0x80..=0x8a, ..] | [0xe3, 0x80, 0x80, ..] => 3,
            _ => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lex(text: &str) -> Result<Vec<(u32, bool, Vec<String>)>, Unclosed> {
        let (mut lexer, mut words, mut all) = (Lexer::new(text.as_bytes()), Vec::new(), Vec::new());
        while let Some(entry) = lexer.next(&mut words)? {
            let shown = |word: &Word<'_>| {
                let mark = if word.is_quoted { "\"" } else { "" };
                let join = if word.is_joined { "+" } else { "" };
                format!("{join}{mark}{}", String::from_utf8_lossy(word.raw))
            };
            all.push((entry.line, entry.continues_owner, words.iter().map(shown).collect()));
        }
        Ok(all)
    }

    #[test]
    fn entries_keep_their_line_numbers() {
        let text = "; head\n@ SOA a b (\n 1 ; x ) \n 2 )\r\n\n t TXT \"a;(b\"\"\"c\nx A 1.2.3.4";
        let words = |words: &[&str]| words.iter().map(|w| (*w).to_owned()).collect::<Vec<_>>();
        let expected = [
            (2, false, words(&["@", "SOA", "a", "b", "1", "2"])),
            (6, true, words(&["t", "TXT", "\"a;(b", "+\"", "+c"])),
            (7, false, words(&["x", "A", "1.2.3.4"])),
        ];
        assert_eq!(lex(text).unwrap(), expected);
    }

    #[test]
    fn escapes_join_and_unicode_spaces_split_words() {
        let found = lex("a\\ b\\;c \"x\\\"y\" k=\"v\"\u{a0}é\u{2009}e\n").unwrap();
        assert_eq!(found[0].2, ["a\\ b\\;c", "\"x\\\"y", "k=", "+\"v", "é", "e"]);
    }

    #[test]
    fn unclosed_delimiter_reports_its_line() {
        let open = |line, mark| Err(Unclosed { line, mark });
        assert_eq!(lex("a A 1.2.3.4\nb TXT ( x\n"), open(2, '('));
        assert_eq!(lex("b TXT \"x\n"), open(1, '"'));
        assert_eq!(lex("b TXT \"x\\"), open(1, '"'));
    }

    #[test]
    fn take_entry_keeps_quotes_and_joins_parameters() {
        let mut rest = "a ( alpn=\"h2\" ; comment\n \"x y\"\"\" )\nb";
        assert_eq!(take_entry(&mut rest).unwrap(), ["a", "alpn=\"h2\"", "\"x y\"", "\"\""]);
        assert_eq!(rest, "b");
        assert_eq!(take_entry(&mut "a ( b"), Err('('));
        assert_eq!(take_entry(&mut "a \"b"), Err('"'));
    }
}
