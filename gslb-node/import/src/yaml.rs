//! Parses YAML and JSON into a tree with line numbers. Scalars are kept as text. In DNS data, values such as `no`,
//! `010` and `12e3` are host names or fingerprints, and must not become booleans or numbers.

use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle, ScanError};
use std::collections::{HashMap, HashSet};
use std::rc::Rc;

const DEPTH_MAX: usize = 64;
/// Maximum number of values that aliases and includes may repeat. Without this limit, a few lines could expand to
/// billions of values.
const REPEATED_MAX: usize = 10_000_000;

#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) line: usize,
    /// Number of values in this node, with aliases expanded.
    size: usize,
    depth: usize,
    value: Value,
    /// Whether the node is a scalar without quotes.
    is_plain: bool,
    /// Whether the node is the value of a key without quotes.
    pub(crate) has_plain_key: bool,
}

#[derive(Clone, Debug)]
enum Value {
    Null,
    Text(Rc<str>),
    List(Rc<[Node]>),
    Map(Rc<[(Rc<str>, Node)]>),
}

#[derive(Debug)]
pub(crate) struct YamlError {
    pub(crate) line: usize,
    pub(crate) message: String,
}

/// A callback that resolves `!include PATH`. It returns the included YAML node, or an error message.
pub(crate) type Include<'i> = &'i mut dyn FnMut(&str) -> Result<Node, String>;

/// Parses all YAML documents in `text`.
pub(crate) fn parse(text: &str, include: Include<'_>) -> Result<Vec<Node>, YamlError> {
    let (mut documents, mut anchors, mut repeated) = (Vec::new(), HashMap::new(), 0_usize);
    let mut open: Vec<OpenCollection> = Vec::new();
    for event in Parser::new_from_str(text) {
        let (event, span) = event.map_err(syntax)?;
        let line = span.start.line();
        let error = |message: String| YamlError { line, message };
        let is_included = event.tag().is_some_and(|tag| tag.suffix() == "include");
        let is_repeated = is_included || event.is_alias();
        let (node, anchor) = match event {
            Event::SequenceStart { .. } | Event::MappingStart { .. } if is_included => {
                return Err(error("!include takes the name of one file".into()));
            }
            Event::SequenceStart { anchor_id, .. } | Event::MappingStart { anchor_id, .. } => {
                let is_map = matches!(event, Event::MappingStart { .. });
                open.push(OpenCollection { line, anchor: anchor_id, is_map, nodes: Vec::new() });
                continue;
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                let Some(last) = open.pop() else { continue };
                let anchor = last.anchor;
                (last.close()?, anchor)
            }
            Event::Scalar { value, anchor_id, .. } if is_included => {
                (Node { line, ..include(&value).map_err(error)? }, anchor_id)
            }
            Event::Scalar { value, style, anchor_id, .. } => {
                let is_plain = matches!(style, ScalarStyle::Plain { .. });
                let is_null = is_plain && matches!(&*value, "" | "~" | "null");
                let value = if is_null { Value::Null } else { Value::Text(value.into()) };
                (Node { line, value, is_plain, ..Node::NULL }, anchor_id)
            }
            Event::Alias { anchor_id, .. } => {
                let node: &Node = (anchors.get(&anchor_id))
                    .ok_or_else(|| error("this alias refers to a node that contains it".into()))?;
                (Node { line, ..node.clone() }, 0)
            }
            _ => continue,
        };
        repeated += if is_repeated { node.size } else { 0 };
        if repeated > REPEATED_MAX {
            return Err(error(format!(
                "aliases and includes repeat more than {REPEATED_MAX} values"
            )));
        }
        if anchor != 0 {
            anchors.insert(anchor, node.clone());
        }
        open.last_mut().map_or(&mut documents, |last| &mut last.nodes).push(node);
    }
    Ok(documents)
}

fn syntax(error: ScanError) -> YamlError {
    YamlError { line: error.marker().line(), message: format!("not YAML: {}", error.info()) }
}

/// A list or map that is being read.
struct OpenCollection {
    line: usize,
    anchor: usize,
    is_map: bool,
    nodes: Vec<Node>,
}

impl OpenCollection {
    fn close(self) -> Result<Node, YamlError> {
        let line = self.line;
        let size = 1 + self.nodes.iter().map(|node| node.size).sum::<usize>();
        let depth = 1 + self.nodes.iter().map(|node| node.depth).max().unwrap_or(0);
        if depth > DEPTH_MAX {
            return Err(YamlError { line, message: format!("nested more than {DEPTH_MAX} deep") });
        }
        if !self.is_map {
            return Ok(Node {
                line,
                size,
                depth,
                value: Value::List(self.nodes.into()),
                ..Node::NULL
            });
        }
        let (mut entries, mut merged, mut keys) = (Vec::new(), Vec::new(), HashSet::new());
        let mut nodes = self.nodes.into_iter();
        while let (Some(key), Some(value)) = (nodes.next(), nodes.next()) {
            let error = |message: String| Err(YamlError { line: key.line, message });
            let value = Node { has_plain_key: key.is_plain, ..value };
            match &key.value {
                Value::Text(text) if &**text == "<<" => merged.push(value),
                Value::Text(text) if !keys.insert(Rc::clone(text)) => {
                    return error(format!("{text:?} appears twice: remove or merge one of them"));
                }
                Value::Text(text) => {
                    entries.push((Rc::clone(text), Node { line: key.line, ..value }))
                }
                Value::Null => entries.push(("null".into(), value)),
                _ => {
                    return error("a key must be a string: is this an unexpanded template?".into());
                }
            }
        }
        for other in merged.iter().flat_map(Node::list) {
            if let Value::Map(others) = &other.value {
                entries
                    .extend(others.iter().filter(|(key, _)| keys.insert(Rc::clone(key))).cloned());
            }
        }
        Ok(Node { line, size, depth, value: Value::Map(entries.into()), ..Node::NULL })
    }
}

impl Node {
    pub(crate) const NULL: Self = Self {
        line: 0,
        size: 1,
        depth: 0,
        value: Value::Null,
        is_plain: false,
        has_plain_key: false,
    };

    pub(crate) fn is_map(&self) -> bool {
        matches!(self.value, Value::Map(_))
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    pub(crate) fn as_text(&self) -> Option<&str> {
        match &self.value {
            Value::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Returns the items of a list. A single value is treated as a list with one item.
    pub(crate) fn list(&self) -> &[Self] {
        match &self.value {
            Value::Null => &[],
            Value::List(nodes) => nodes,
            _ => std::slice::from_ref(self),
        }
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (&str, &Self)> {
        let entries = match &self.value {
            Value::Map(entries) => &**entries,
            _ => &[],
        };
        entries.iter().map(|(key, value)| (&**key, value))
    }

    /// Returns the node at a dotted path such as `spec.strategy.type`. Returns `None` if the node is missing or null.
    pub(crate) fn get(&self, path: &str) -> Option<&Self> {
        path.split('.').try_fold(self, Self::entry)
    }

    /// Returns the value of one key, which may contain dots. Returns `None` if the value is missing or null.
    pub(crate) fn entry(&self, key: &str) -> Option<&Self> {
        self.entries()
            .find(|(name, value)| *name == key && !value.is_null())
            .map(|(_, value)| value)
    }

    pub(crate) fn text(&self, path: &str) -> Option<&str> {
        self.get(path)?.as_text()
    }

    pub(crate) fn is_true(&self, path: &str) -> bool {
        let is_truthy =
            |text: &str| ["true", "yes", "on"].iter().any(|word| text.eq_ignore_ascii_case(word));
        self.text(path).is_some_and(is_truthy)
    }

    pub(crate) fn items(&self, path: &str) -> &[Self] {
        self.get(path).map_or(&[], Self::list)
    }

    pub(crate) fn texts(&self, path: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.items(path).iter().filter_map(Self::as_text)
    }

    pub(crate) fn entries_of(&self, path: &str) -> impl Iterator<Item = (&str, &Self)> + use<'_> {
        self.get(path).into_iter().flat_map(Self::entries)
    }
}
