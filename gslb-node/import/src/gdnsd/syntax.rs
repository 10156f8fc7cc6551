//! Parses the gdnsd configuration syntax: scalars, arrays and hashes, with `$include{}`.

use crate::daemon::{Position, Sources, unescaped};
use gslb_model::Fault;
use std::collections::HashSet;

/// Maximum nesting depth of hashes and arrays, counted across included files.
const DEPTH_MAX: usize = 32;

#[derive(Debug)]
pub(super) struct Node {
    pub(super) at: Position,
    pub(super) value: Value,
}

#[derive(Debug)]
pub(super) enum Value {
    Text(String),
    List(Vec<Node>),
    Table(Vec<(String, Node)>),
}

impl Node {
    pub(super) fn text(&self) -> Option<&str> {
        if let Value::Text(text) = &self.value { Some(text) } else { None }
    }

    /// Returns the items of a list. A single value is treated as a list with one item.
    pub(super) fn list(&self) -> &[Self] {
        if let Value::List(list) = &self.value { list } else { std::slice::from_ref(self) }
    }

    pub(super) fn texts(&self) -> impl Iterator<Item = &str> {
        self.list().iter().filter_map(Self::text)
    }

    pub(super) fn is_table(&self) -> bool {
        matches!(self.value, Value::Table(_))
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = (&str, &Self)> {
        let entries = if let Value::Table(entries) = &self.value { &entries[..] } else { &[] };
        entries.iter().map(|(key, node)| (key.as_str(), node))
    }

    pub(super) fn get(&self, key: &str) -> Option<&Self> {
        self.entries().find(|(name, _)| *name == key).map(|(_, node)| node)
    }

    pub(super) fn is_true(&self) -> bool {
        self.text().is_some_and(|text| text.eq_ignore_ascii_case("true"))
    }

    pub(super) fn number<N: std::str::FromStr>(&self) -> Result<N, String> {
        let number = self.text().and_then(|text| text.parse().ok());
        number.ok_or_else(|| {
            format!("{}: expected a number within the range of this setting", self.at)
        })
    }
}

pub(super) fn read(path: &str, sources: &Sources<'_>) -> Result<Node, Fault> {
    file(path, None, sources, 0)
}

fn file(
    path: &str,
    from: Option<&Position>,
    sources: &Sources<'_>,
    depth: usize,
) -> Result<Node, Fault> {
    sources.with_file(path, from, |text| {
        let mut parser = Parser { rest: text, at: Position::start_of(path), sources, depth };
        parser.skip();
        let node = match parser.rest.starts_with('[') {
            true => parser.value()?,
            false => Node { at: parser.at.clone(), value: parser.table(None)? },
        };
        parser.skip();
        if parser.rest.is_empty() { Ok(node) } else { Err(parser.expected("the end of the file")) }
    })
}

struct Parser<'p> {
    rest: &'p str,
    at: Position,
    sources: &'p Sources<'p>,
    depth: usize,
}

impl<'p> Parser<'p> {
    fn advance(&mut self, length: usize) -> &'p str {
        let (passed, rest) = self.rest.split_at(length);
        self.at.line += passed.matches('\n').count();
        self.rest = rest;
        passed
    }

    /// Skips whitespace, comments and commas, which are not significant.
    fn skip(&mut self) {
        loop {
            let after = self.rest.trim_start_matches(|c: char| c.is_whitespace() || c == ',');
            self.advance(self.rest.len() - after.len());
            if !self.rest.starts_with(['#', ';']) {
                return;
            }
            self.advance(self.rest.find('\n').unwrap_or(self.rest.len()));
        }
    }

    fn eat(&mut self, token: &str) -> bool {
        self.skip();
        self.rest.starts_with(token) && !self.advance(token.len()).is_empty()
    }

    fn expected(&self, expected: &str) -> Fault {
        match self.rest.chars().next() {
            Some(found) => self.at.error(format!("expected {expected}, not {found:?}")),
            None => self.at.error(format!("expected {expected}, but the file ends")),
        }
    }

    fn text(&mut self, description: &str) -> Result<String, Fault> {
        let is_quoted = self.eat("\"");
        let mut is_escaped = false;
        let ends = |c: char| {
            let was_escaped = std::mem::take(&mut is_escaped);
            is_escaped = c == '\\' && !was_escaped;
            let is_delimiter = c.is_whitespace() || "][}{;#,=".contains(c);
            !was_escaped && (c == '"' || is_delimiter && !is_quoted)
        };
        let length = match self.rest.find(ends) {
            None if is_quoted => return Err(self.at.error("a '\"' is not closed")),
            length => length.unwrap_or(self.rest.len()),
        };
        if length == 0 && !is_quoted {
            return Err(self.expected(description));
        }
        let text = unescaped(self.advance(length));
        self.advance(usize::from(is_quoted));
        Ok(text)
    }

    fn value(&mut self) -> Result<Node, Fault> {
        self.skip();
        let at = self.at.clone();
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(
                at.error(format!("hashes and arrays can be nested at most {DEPTH_MAX} deep"))
            );
        }
        let node = if self.eat("{") {
            Node { value: self.table(Some(&at))?, at }
        } else if self.eat("[") {
            let mut list = Vec::new();
            while !self.eat("]") {
                list.push(self.value()?);
            }
            Node { at, value: Value::List(list) }
        } else if self.eat("$include{") {
            let only = <[Node; 1]>::try_from(self.included()?);
            let [node] =
                only.map_err(|_| at.error("as a value, $include needs exactly one file"))?;
            node
        } else {
            Node { at, value: Value::Text(self.text("a value")?) }
        };
        self.depth -= 1;
        Ok(node)
    }

    /// Parses the entries of a hash up to its closing brace. `opened` is the position of the opening brace. If `opened`
    /// is `None`, parses to the end of the file.
    fn table(&mut self, opened: Option<&Position>) -> Result<Value, Fault> {
        let mut entries = Vec::new();
        while !(opened.is_some() && self.eat("}")) {
            if self.eat("$include{") {
                for node in self.included()? {
                    let Value::Table(more) = node.value else {
                        return Err(node
                            .at
                            .error("this file is included in a hash, but holds an array"));
                    };
                    entries.extend(more);
                }
            } else if self.rest.is_empty() {
                match opened {
                    Some(at) => return Err(at.error("a '{' is not closed")),
                    None => break,
                }
            } else {
                let key = self.text("a key")?;
                if !(self.eat("=>") || self.eat("=")) {
                    return Err(self.expected(&format!("`=>` after {key:?}")));
                }
                entries.push((key, self.value()?));
            }
        }
        let mut keys = HashSet::new();
        if let Some((key, node)) = entries.iter().find(|(key, _)| !keys.insert(key)) {
            return Err(node.at.error(format!("{key:?} appears twice in this hash")));
        }
        Ok(Value::Table(entries))
    }

    fn included(&mut self) -> Result<Vec<Node>, Fault> {
        let pattern = self.text("the name of a file")?;
        if !self.eat("}") {
            return Err(self.expected("`}`"));
        }
        let paths = self.sources.included(&self.at, &pattern);
        paths.iter().map(|path| file(path, Some(&self.at), self.sources, self.depth)).collect()
    }
}
