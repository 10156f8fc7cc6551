//! Errors and warnings about a configuration, with their positions.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// An error or warning about a configuration, with its position.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Fault {
    /// The name of the file, if known.
    pub file: Option<String>,
    /// The line number, starting at 1.
    pub line: Option<u32>,
    /// The path inside the document, such as `pools[web].endpoints[web-fra-1].region`.
    pub path: String,
    /// One sentence that describes the problem and how to fix it.
    pub message: String,
    /// The kind and ID of the object that the configuration refers to but lacks.
    #[serde(skip)]
    pub missing: Option<Box<(ObjectKind, String)>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectKind {
    Region,
    Monitor,
    Pool,
    Policy,
}

impl Fault {
    pub fn new(path: impl Into<String>, message: impl Into<String>) -> Self {
        Self { file: None, line: None, path: path.into(), message: message.into(), missing: None }
    }

    pub(crate) fn missing(path: impl Into<String>, kind: ObjectKind, id: &str) -> Self {
        let noun = match kind {
            ObjectKind::Region => "region",
            ObjectKind::Monitor => "monitor",
            ObjectKind::Pool => "pool",
            ObjectKind::Policy => "policy",
        };
        Self {
            missing: Some(Box::new((kind, id.to_owned()))),
            ..Self::new(path, format!("there is no {noun} {id}"))
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(file) = &self.file {
            write!(f, "{file}:")?;
        }
        match (self.line, &self.file) {
            (Some(line), Some(_)) => write!(f, "{line}: ")?,
            (Some(line), None) => write!(f, "line {line}: ")?,
            (None, Some(_)) => f.write_str(" ")?,
            (None, None) => {}
        }
        if self.path.is_empty() {
            f.write_str(&self.message)
        } else {
            write!(f, "{}: {}", self.path, self.message)
        }
    }
}

/// A list of diagnostics for a document. It is never empty when returned as an error.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Faults(pub Vec<Fault>);

impl Faults {
    pub fn add(&mut self, path: impl Into<String>, message: impl Into<String>) {
        self.0.push(Fault::new(path, message));
    }

    /// Returns `Ok(value)` if the list is empty, and the list as the error otherwise.
    pub fn or<T>(self, value: T) -> Result<T, Self> {
        if self.0.is_empty() { Ok(value) } else { Err(self) }
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, diagnostic) in self.0.iter().enumerate() {
            if index > 0 {
                f.write_str("\n")?;
            }
            write!(f, "{diagnostic}")?;
        }
        Ok(())
    }
}

impl std::error::Error for Faults {}

/// Maximum number of diagnostics that are displayed individually.
pub(super) const SHOWN_MAX: usize = 50;
/// Maximum number of message kinds in the summary of omitted diagnostics. The summary shows one count per kind.
const KINDS_MAX: usize = 10;

/// Formats diagnostics for display, one per line. Beyond the first `SHOWN_MAX`, only a count for each kind is shown.
pub fn lines(diagnostics: &[Fault]) -> Vec<String> {
    let (first, others) = diagnostics.split_at(diagnostics.len().min(SHOWN_MAX));
    let mut lines: Vec<String> = first.iter().map(Fault::to_string).collect();
    let mut kinds: BTreeMap<String, usize> = BTreeMap::new();
    others.iter().for_each(|diagnostic| *kinds.entry(kind(&diagnostic.message)).or_default() += 1);
    let mut kinds: Vec<(String, usize)> = kinds.into_iter().collect();
    kinds.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    if !others.is_empty() {
        lines.push(format!("and {} more:", others.len()));
    }
    let (listed, rest) = kinds.split_at(kinds.len().min(KINDS_MAX));
    lines.extend(listed.iter().map(|(kind, count)| format!("  {count} times: {kind}")));
    let count: usize = rest.iter().map(|(_, count)| count).sum();
    lines.extend((count > 0).then(|| format!("  {count} others")));
    lines
}

/// Returns whether `line` is part of the summary of omitted diagnostics that [`lines`] appends.
pub fn is_summary_line(line: &str) -> bool {
    line.starts_with("  ") || (line.starts_with("and ") && line.ends_with(" more:"))
}

/// Returns a message with its quoted parts replaced by `...`. Diagnostics of the same kind differ only in those parts.
fn kind(message: &str) -> String {
    let (mut kind, mut in_quotes, mut is_escaped) = (String::new(), false, false);
    for c in message.chars() {
        let was_escaped = is_escaped;
        is_escaped = c == '\\' && !was_escaped;
        let is_quote = c == '"' && !was_escaped;
        if is_quote && in_quotes {
            kind.push_str("...");
        }
        if is_quote || !in_quotes {
            kind.push(c);
        }
        in_quotes ^= is_quote;
    }
    kind
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excess_diagnostics_are_summarized_by_kind() {
        let diagnostic = |n: usize, message: &str| Fault::new("", format!("\"{n}\\\"\" {message}"));
        let mut diagnostics: Vec<Fault> = (0..60).map(|n| diagnostic(n, "is no address")).collect();
        assert_eq!(lines(&diagnostics[..50]).len(), 50);
        diagnostics.extend((0..3).map(|n| diagnostic(n, "is no type")));
        let lines = lines(&diagnostics);
        assert_eq!(lines[49], "\"49\\\"\" is no address");
        let others =
            ["and 13 more:", "  10 times: \"...\" is no address", "  3 times: \"...\" is no type"];
        assert_eq!(lines[50..], others);
        let many: Vec<Fault> = (0..75).map(|n| Fault::new("", format!("kind {n}"))).collect();
        assert_eq!(super::lines(&many).last().unwrap(), "  15 others");
    }
}
