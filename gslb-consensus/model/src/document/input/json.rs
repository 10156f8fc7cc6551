//! Parses JSON into the same tables, with source positions, that the TOML parser produces.

use serde::de::IgnoredAny;
use std::borrow::Cow;
use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

/// Maximum nesting depth. A valid traffic file needs less than half of this depth.
const DEPTH_MAX: usize = 16;

/// A JSON error: the byte offset and the message.
pub(super) type JsonError = (usize, String);

/// Parses a JSON text and returns its root table. A `null` value is treated as a missing field.
pub(super) fn table(text: &str) -> Result<Spanned<DeTable<'_>>, JsonError> {
    // `serde_json` validates the syntax first, so the code below can assume valid JSON.
    serde_json::from_str::<IgnoredAny>(text).map_err(|error| {
        let line: usize = text.split_inclusive('\n').take(error.line() - 1).map(str::len).sum();
        let message = error.to_string();
        let message = message.split(" at line ").next().unwrap_or_default();
        ((line + error.column()).saturating_sub(1), format!("this is not valid JSON: {message}"))
    })?;
    let mut cursor = Cursor { text, at: 0 };
    let start = cursor.skip_space();
    match cursor.value(0)?.map(Spanned::into_inner) {
        Some(DeValue::Table(table)) => Ok(Spanned::new(start..cursor.at, table)),
        _ => Err((start, "expected an object, { .. }".to_owned())),
    }
}

/// A position in a text that is known to be valid JSON.
struct Cursor<'t> {
    text: &'t str,
    at: usize,
}

impl<'t> Cursor<'t> {
    fn rest(&self) -> &'t str {
        self.text.get(self.at..).unwrap_or_default()
    }

    /// Skips whitespace and returns the new byte offset.
    fn skip_space(&mut self) -> usize {
        let rest = self.rest();
        self.at += rest.len() - rest.trim_ascii_start().len();
        self.at
    }

    /// Consumes `expected` if it is the next character after whitespace. Returns whether it was consumed.
    fn take(&mut self, expected: char) -> bool {
        self.skip_space();
        let is_next = self.rest().starts_with(expected);
        self.at += usize::from(is_next);
        is_next
    }

    fn value(&mut self, depth: usize) -> Result<Option<Spanned<DeValue<'t>>>, JsonError> {
        let start = self.skip_space();
        if depth > DEPTH_MAX {
            return Err((start, format!("nested more than {DEPTH_MAX} levels deep")));
        }
        let value = match self.rest().as_bytes().first() {
            Some(b'{') => DeValue::Table(self.members(depth)?),
            Some(b'[') => DeValue::Array(self.items(depth)?),
            Some(b'"') => DeValue::String(self.string()?),
            _ => {
                let rest = self.rest();
                let end = rest.find([',', ']', '}', ' ', '\t', '\r', '\n']).unwrap_or(rest.len());
                let word = rest.get(..end).unwrap_or_default();
                self.at += end;
                if word == "null" {
                    return Ok(None);
                }
                let value = DeValue::parse(word);
                value.map_err(|error| (start, error.message().to_owned()))?.into_inner()
            }
        };
        Ok(Some(Spanned::new(start..self.at, value)))
    }

    fn members(&mut self, depth: usize) -> Result<DeTable<'t>, JsonError> {
        let mut table = DeTable::new();
        self.take('{');
        while !self.take('}') {
            let start = self.skip_space();
            let key = self.string()?;
            let key = Spanned::new(start..self.at, key);
            self.take(':');
            let value = self.value(depth + 1)?;
            self.take(',');
            if table.contains_key(&key) {
                return Err((start, format!("{:?} is given twice", key.get_ref())));
            }
            if let Some(value) = value {
                table.insert(key, value);
            }
        }
        Ok(table)
    }

    fn items(&mut self, depth: usize) -> Result<DeArray<'t>, JsonError> {
        let mut array = DeArray::new();
        self.take('[');
        while !self.take(']') {
            let value = self.value(depth + 1)?;
            self.take(',');
            value.into_iter().for_each(|value| array.push(value));
        }
        Ok(array)
    }

    fn string(&mut self) -> Result<Cow<'t, str>, JsonError> {
        let (start, rest) = (self.at, self.rest());
        let mut escaped = false;
        let end = rest.bytes().skip(1).position(|byte| {
            let ends = byte == b'"' && !escaped;
            escaped = byte == b'\\' && !escaped;
            ends
        });
        let end = end.map_or(rest.len(), |end| end + 2);
        let quoted = rest.get(..end).unwrap_or_default();
        self.at += end;
        if !quoted.contains('\\') {
            return Ok(Cow::Borrowed(quoted.trim_matches('"')));
        }
        let text = serde_json::from_str(quoted).map_err(|error| (start, error.to_string()))?;
        Ok(Cow::Owned(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_types_and_spans() {
        let text = "{ \"a\" : [1, -2.5e1, true, null, \"x\"],\n \"b\\n\": {\"c\": \"\\ud83d\\ude00 \\/\"} }\n";
        let table = table(text).unwrap();
        let table = table.get_ref();
        let list = table["a"].get_ref().as_array().unwrap();
        let kinds: Vec<&str> = list.iter().map(|value| value.get_ref().type_str()).collect();
        assert_eq!(kinds, ["integer", "float", "boolean", "string"]);
        let word = &list[3];
        assert_eq!((word.get_ref().as_str(), &text[word.span()]), (Some("x"), "\"x\""));
        let inner = table["b\n"].get_ref().as_table().unwrap();
        assert_eq!(inner["c"].get_ref().as_str(), Some("\u{1f600} /"));
    }

    #[test]
    fn errors_report_byte_offset() {
        let deep = format!("{}1{}", "{\"a\":[".repeat(9), "]}".repeat(9));
        for (text, at, message) in [
            ("{\n \"a\": 1,\n}", 11, "this is not valid JSON: key must be a string"),
            ("{\"a\": 1, \"a\": 2}", 9, "\"a\" is given twice"),
            ("{\"a\": 1} x", 9, "trailing characters"),
            ("[1]", 0, "expected an object"),
            (deep.as_str(), 53, "more than 16"),
        ] {
            let (found, error) = table(text).unwrap_err();
            assert!(found == at && error.contains(message), "{text}: {found} {error}");
        }
        let very_deep = "{\"a\":".repeat(100_000);
        assert!(table(&very_deep).is_err());
    }
}
