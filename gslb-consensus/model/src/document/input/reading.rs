//! The state of parsing one text, including the errors found so far.

use super::fields::Fields;
use super::json;
use super::lines::Lines;
use crate::encoding::{NOT_TEXT, UNDECODABLE};
use crate::error::{Fault, Faults};
use crate::limits::DIAGNOSTICS_MAX;
use std::cell::{OnceCell, RefCell};
use toml::Spanned;
use toml::de::DeTable;

/// Characters that resemble ASCII or are invisible, often pasted from a web page or a word processor.
const LOOK_ALIKES: [(char, &str); 9] = [
    ('\u{a0}', "a no-break space"),
    ('\u{202f}', "a narrow no-break space"),
    ('\u{200b}', "an invisible zero-width space"),
    ('\u{feff}', "an invisible byte order mark"),
    ('\u{201c}', "a curly quote"),
    ('\u{201d}', "a curly quote"),
    ('\u{201e}', "a curly quote"),
    ('\u{2018}', "a curly quote"),
    ('\u{2019}', "a curly quote"),
];

pub struct DocumentParser<'t> {
    text: &'t str,
    file: Option<String>,
    errors: RefCell<Vec<Fault>>,
    strict_errors: RefCell<Vec<Fault>>,
    /// Advice about nested texts, with its position in them.
    pub(in crate::document) notes: RefCell<Vec<Fault>>,
    lines: OnceCell<Lines>,
}

impl<'t> DocumentParser<'t> {
    /// Creates a parser for `text`. `file` is the file name for error messages, if known.
    pub fn new(text: &'t str, file: Option<&str>) -> Self {
        let file = file.map(str::to_owned);
        let (errors, strict_errors, notes, lines) = Default::default();
        Self { text, file, errors, strict_errors, notes, lines }
    }

    /// Parses the text as TOML or JSON and returns the root table. Syntax errors are recorded, and parsing continues
    /// where possible.
    pub fn parse(&self) -> Spanned<DeTable<'t>> {
        geo::checkpoint::reserve(super::parse_memory::estimate(self.text));
        let empty_table = || Spanned::new(0..0, DeTable::new());
        let table = if self.text.trim_start().starts_with('{') {
            json::table(self.text).unwrap_or_else(|(at, message)| {
                self.error(Some(at), "", message);
                empty_table()
            })
        } else {
            let (table, errors) = DeTable::parse_recoverable(self.text);
            if !errors.is_empty()
                && let Some((at, message)) = detect_other_format(self.text)
            {
                self.error(Some(at), "", message);
                return empty_table();
            }
            errors.iter().for_each(|error| self.syntax_error(error));
            table
        };
        let invalid_offsets = invalid_byte_offsets(self.text, table.get_ref());
        if invalid_offsets.is_empty() {
            return table;
        }
        for at in invalid_offsets {
            self.error(
                Some(at),
                "",
                "this line has bytes that are not UTF-8: save the file as UTF-8",
            );
        }
        empty_table()
    }

    /// Records a TOML syntax error, unless the intended value is unambiguous.
    fn syntax_error(&self, error: &toml::de::Error) {
        let at = error.span().map(|span| span.start);
        let (before, after) = self.text.split_at_checked(at.unwrap_or(0)).unwrap_or_default();
        let word = after.split(|c: char| !c.is_ascii_alphanumeric()).next().unwrap_or_default();
        // The parser recovers from `True` or `FALSE` and still produces a boolean.
        if ["true", "false"].iter().any(|known| word.eq_ignore_ascii_case(known)) {
            return;
        }
        let line_start = before.rfind('\n').map_or(0, |at| at + 1);
        let line = self.text.get(line_start..).and_then(|rest| rest.lines().next());
        let mut message = error.message().to_owned();
        let chars = line.into_iter().flat_map(str::chars);
        let known = |c: char| LOOK_ALIKES.iter().find(|(known, _)| *known == c);
        if let Some((c, name)) = chars.filter_map(known).next() {
            message +=
                &format!("; the line contains {name} (U+{:04X}): type it again", u32::from(*c));
        }
        self.error(at, "", message);
    }

    pub fn fields<'a>(&'a self, table: &'a Spanned<DeTable<'t>>) -> Fields<'a, 't> {
        Fields::new(self, table.get_ref(), None, String::new())
    }

    /// Records an error at byte offset `at`.
    pub fn error(&self, at: Option<usize>, path: &str, message: impl Into<String>) {
        if self.errors.borrow().len() < DIAGNOSTICS_MAX {
            self.errors.borrow_mut().push(self.diagnostic_at(at, path, message.into()));
        }
    }

    /// Records an error for a value that is rejected only in new traffic files. The same value stays acceptable in a
    /// configuration that is already committed.
    pub(super) fn strict_error(&self, at: Option<usize>, path: &str, message: String) {
        self.strict_errors.borrow_mut().push(self.diagnostic_at(at, path, message));
    }

    fn diagnostic_at(&self, at: Option<usize>, path: &str, message: String) -> Fault {
        let (file, line) = (self.file.clone(), at.map(|at| self.line(at)));
        Fault { missing: None, file, line, path: path.to_owned(), message }
    }

    /// Records an error that already has its position in another text, such as a zone file.
    pub fn nested_error(&self, error: Fault) {
        if self.errors.borrow().len() < DIAGNOSTICS_MAX {
            self.errors.borrow_mut().push(error);
        }
    }

    /// Returns all errors, sorted by line.
    pub fn finish(self) -> Faults {
        self.finish_both().0
    }

    /// Returns the errors, and separately the errors that apply only to new traffic files. Both lists are sorted by
    /// line.
    pub(in crate::document) fn finish_both(&self) -> (Faults, Vec<Fault>) {
        let sorted = |errors: &RefCell<Vec<Fault>>| {
            let mut errors = errors.take();
            errors.sort();
            errors.dedup();
            errors
        };
        (Faults(sorted(&self.errors)), sorted(&self.strict_errors))
    }

    pub(super) fn file(&self) -> Option<String> {
        self.file.clone()
    }

    pub(super) fn rest(&self, at: usize) -> &str {
        self.text.get(at..).unwrap_or_default()
    }

    /// Returns the 1-based line number of byte offset `at`.
    pub(super) fn line(&self, at: usize) -> u32 {
        self.lines.get_or_init(|| Lines::new(self.text)).number(at)
    }
}

/// Detects YAML, a zone file, CSV or binary data from the first line with content. Returns the line's offset and an
/// error message.
fn detect_other_format(text: &str) -> Option<(usize, &'static str)> {
    let mut lines = text.split_inclusive('\n').scan(0, |next, line| {
        let at = *next;
        *next += line.len();
        Some((at, line.trim()))
    });
    let (at, line) = lines.find(|(_, line)| !line.is_empty() && !line.starts_with(['#', ';']))?;
    let is_key = |key: &str| {
        let key = key.trim_start_matches("- ").trim_matches('"');
        !key.is_empty() && key.bytes().all(|b| b.is_ascii_alphanumeric() || b"_-".contains(&b))
    };
    let pair = line.split_once(':');
    let is_yaml = line == "---"
        || pair
            .is_some_and(|(key, rest)| is_key(key) && (rest.is_empty() || rest.starts_with(' ')));
    let is_zone = line.starts_with("$ORIGIN") || line.starts_with("$TTL") || line.contains(" SOA ");
    if line.contains('\0') {
        Some((at, NOT_TEXT))
    } else if is_yaml {
        Some((
            at,
            "this is YAML; expected TOML or JSON: convert it, for example with `yq -o json FILE`",
        ))
    } else if is_zone {
        let message =
            "this is a zone file: declare it in a TOML file, as [[zones]] with `name` and `file`";
        Some((at, message))
    } else if !line.contains('=') && !line.starts_with('[') && line.contains([',', ';', '\t']) {
        let message = "this is a CSV table; expected TOML or JSON: write each row as a table, such as \
                    [[regions]], with `key = value` lines";
        Some((at, message))
    } else {
        None
    }
}

/// Returns the offsets of invalid UTF-8 bytes in keys and values. Invalid bytes in comments are harmless.
fn invalid_byte_offsets(text: &str, table: &DeTable<'_>) -> Vec<usize> {
    if !text.contains(UNDECODABLE) {
        return Vec::new();
    }
    let mut found = Vec::new();
    let mut scan = |span: std::ops::Range<usize>| {
        let stray = text.get(span.clone()).and_then(|part| part.find(UNDECODABLE));
        found.extend(stray.map(|at| span.start + at));
    };
    for (key, value) in table {
        scan(key.span());
        // Visit the entries of nested tables individually, because the source span of a table with a `[header]` covers
        // only that header.
        let mut open = vec![value];
        while let Some(value) = open.pop() {
            match value.get_ref() {
                toml::de::DeValue::Table(table) => {
                    table.keys().for_each(|key| scan(key.span()));
                    open.extend(table.values());
                }
                toml::de::DeValue::Array(array) => open.extend(array.iter()),
                _ => scan(value.span()),
            }
        }
    }
    found
}
