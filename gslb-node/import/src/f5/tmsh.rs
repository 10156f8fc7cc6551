//! Parses tmsh syntax: objects such as `gtm pool a NAME { key value ... }`, on one line or on several.

use std::iter::Peekable;
use std::str::Chars;

/// Maximum nesting depth of braces. The deepest BIG-IP DNS object has six levels.
const DEPTH_MAX: usize = 32;

/// Object kinds whose body is a Tcl script, in which quotes need not be balanced.
const SCRIPT_KINDS: [&str; 3] = ["rule", "script", "template"];

const TYPES: [&str; 8] = ["a", "aaaa", "cname", "mx", "srv", "naptr", "svcb", "https"];

/// Fields that can follow `last-resort-pool` in a listing, which sorts the fields by name.
const AFTER_LAST_RESORT: [&str; 5] =
    ["load-balancing-decision-log-verbosity", "metadata", "minimal-response", "partition", "pools"];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Object {
    /// The words that precede the opening brace of the object.
    pub(super) head: Vec<String>,
    pub(super) line: usize,
    pub(super) body: Block,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Block(Vec<Item>);

#[derive(Debug, PartialEq, Eq)]
enum Item {
    Word { text: String, line: usize },
    Block(Block),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct SyntaxError {
    pub(super) line: usize,
    pub(super) message: &'static str,
}

/// Parses the objects in `text`. Between objects, lines that have no opening brace are skipped, because a terminal log
/// contains prompts and questions there.
pub(super) fn parse(text: &str) -> Result<Vec<Object>, SyntaxError> {
    let mut reader = Reader { rest: text.chars().peekable(), line: 1 };
    let mut objects = Vec::new();
    while reader.skip_space() {
        let line = reader.line;
        let mut ahead = reader.rest.clone().take_while(|c| *c != '\n');
        if !ahead.next().is_some_and(|c| c.is_ascii_lowercase()) || !ahead.any(|c| c == '{') {
            reader.skip_line();
            continue;
        }
        let mut head = Vec::new();
        while reader.skip_space() && reader.rest.next_if_eq(&'{').is_none() {
            head.push(reader.word()?);
        }
        let is_script =
            head.iter().rev().nth(1).is_some_and(|kind| SCRIPT_KINDS.contains(&&**kind));
        let body = if is_script
            && head.len() <= 4
            && head.get(1).is_none_or(|kind_word| kind_word != "pool")
        {
            reader.skip_script()?
        } else {
            reader.block(1)?
        };
        objects.push(Object { head, line, body });
    }
    Ok(objects)
}

struct Reader<'t> {
    rest: Peekable<Chars<'t>>,
    line: usize,
}

impl Reader<'_> {
    fn next(&mut self) -> Option<char> {
        let next = self.rest.next();
        self.line += usize::from(next == Some('\n'));
        next
    }

    /// Skips whitespace. Returns `false` at the end of the text.
    fn skip_space(&mut self) -> bool {
        while self.rest.peek().is_some_and(|c| c.is_whitespace()) {
            self.next();
        }
        self.rest.peek().is_some()
    }

    fn skip_line(&mut self) {
        while self.next().is_some_and(|c| c != '\n') {}
    }

    fn unclosed(line: usize) -> SyntaxError {
        SyntaxError { line, message: "this { is never closed: is the file truncated?" }
    }

    fn skip_script(&mut self) -> Result<Block, SyntaxError> {
        let (line, mut depth) = (self.line, 1_usize);
        while depth > 0 {
            match self.next().ok_or(Self::unclosed(line))? {
                '\\' => drop(self.next()),
                '{' => depth += 1,
                '}' => depth -= 1,
                _ => {}
            }
        }
        Ok(Block::default())
    }

    fn block(&mut self, depth: usize) -> Result<Block, SyntaxError> {
        let (opened, mut items) = (self.line, Vec::new());
        if depth > DEPTH_MAX {
            return Err(SyntaxError {
                line: opened,
                message: "braces are nested more than 32 deep",
            });
        }
        while self.skip_space() {
            if self.rest.next_if_eq(&'}').is_some() {
                return Ok(Block(items));
            } else if self.rest.next_if_eq(&'{').is_some() {
                items.push(Item::Block(self.block(depth + 1)?));
            } else if self.rest.peek() == Some(&'#') {
                self.skip_line();
            } else {
                items.push(Item::Word { line: self.line, text: self.word()? });
            }
        }
        Err(Self::unclosed(opened))
    }

    /// Reads one word. A backslash is kept where it may be significant later, such as `\r` in a send string or `\.` in
    /// a regular expression.
    fn word(&mut self) -> Result<String, SyntaxError> {
        let (line, mut word, mut is_quoted) = (self.line, String::new(), false);
        if self.rest.next_if_eq(&'}').is_some() {
            return Err(SyntaxError { line, message: "this } has no matching {" });
        }
        while self
            .rest
            .peek()
            .is_some_and(|c| is_quoted || !(c.is_whitespace() || "{}".contains(*c)))
        {
            match self.next() {
                Some('"') => is_quoted = !is_quoted,
                Some('\\') => {
                    word.push(self.rest.next_if(|c| "\\\"?*#{} ".contains(*c)).unwrap_or('\\'));
                }
                other => word.extend(other),
            }
        }
        if is_quoted {
            return Err(SyntaxError { line, message: "this quote is never closed" });
        }
        Ok(word)
    }
}

impl Item {
    fn word(&self) -> Option<&str> {
        match self {
            Self::Word { text, .. } => Some(text),
            Self::Block(_) => None,
        }
    }

    fn block(&self) -> Option<&Block> {
        match self {
            Self::Word { .. } => None,
            Self::Block(block) => Some(block),
        }
    }
}

static EMPTY: Block = Block(Vec::new());

impl Block {
    /// Returns each key of the block with the items that form its value.
    fn fields(&self) -> impl Iterator<Item = (&str, &[Item])> {
        let mut rest = self.0.as_slice();
        std::iter::from_fn(move || {
            loop {
                let (first, after) = rest.split_first()?;
                rest = after;
                if let Item::Word { text, line } = first {
                    let (value, after) = rest.split_at_checked(value_length(text, *line, rest))?;
                    rest = after;
                    return Some((text.as_str(), value));
                }
            }
        })
    }

    fn field(&self, key: &str) -> Option<&[Item]> {
        self.fields().find(|(name, _)| *name == key).map(|(_, value)| value)
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        self.fields().map(|(key, _)| key)
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.field(key).is_some()
    }

    /// Returns the first word of the value of `key` verbatim, even if that word is `none`.
    pub(super) fn word(&self, key: &str) -> Option<&str> {
        self.field(key)?.first()?.word()
    }

    pub(super) fn text(&self, key: &str) -> Option<&str> {
        self.word(key).filter(|text| !text.is_empty() && *text != "none")
    }

    pub(super) fn number(&self, key: &str) -> Option<u32> {
        self.word(key)?.parse().ok()
    }

    pub(super) fn is_on(&self, key: &str) -> bool {
        matches!(self.word(key), Some("enabled" | "yes" | "true"))
    }

    /// Returns the words of the value of `key`, including words inside braces.
    pub(super) fn words(&self, key: &str) -> Vec<&str> {
        let mut words = Vec::new();
        for item in self.field(key).unwrap_or_default() {
            words.extend(item.word());
            words.extend(item.block().iter().flat_map(|block| &block.0).filter_map(Item::word));
        }
        words.retain(|word| !word.is_empty() && *word != "none");
        words
    }

    pub(super) fn block(&self, key: &str) -> &Self {
        self.field(key).and_then(|value| value.first()?.block()).unwrap_or(&EMPTY)
    }

    /// Returns the names and bodies in a list such as `one { ... } two { ... } three`.
    pub(super) fn entries(&self) -> impl Iterator<Item = (&str, &Self)> {
        self.0.iter().enumerate().filter_map(|(at, item)| {
            Some((item.word()?, self.0.get(at + 1).and_then(Item::block).unwrap_or(&EMPTY)))
        })
    }

    /// Returns the entries of a list in which each entry has several words, such as `not country DE { }`.
    pub(super) fn phrases(&self) -> impl Iterator<Item = Vec<&str>> {
        let phrases = self.0.split(|item| item.block().is_some()).filter(|words| !words.is_empty());
        phrases.map(|words| words.iter().filter_map(Item::word).collect())
    }
}

/// Returns the number of items that form the value of `key`. When an object is written on one line, no delimiter ends a
/// value, so the length depends on the key.
fn value_length(key: &str, line: usize, rest: &[Item]) -> usize {
    let word = |at: usize| match rest.get(at) {
        Some(Item::Word { text, line: word_line }) if *word_line == line => Some(text.as_str()),
        _ => None,
    };
    let length = match (key, word(0)) {
        ("enabled" | "disabled", _) => 0,
        (_, None) => usize::from(rest.first().is_some_and(|item| item.block().is_some())),
        // These monitor rules end with a block, as in `min 1 of { a b }` and `require 1 from 2 { a }`.
        ("monitor", Some("min" | "require")) => {
            rest.iter().take(5).position(|item| item.block().is_some()).map_or(1, |at| at + 1)
        }
        ("monitor", _) => 1 + 2 * (0..).take_while(|at| word(1 + 2 * at) == Some("and")).count(),
        ("last-resort-pool", Some(first)) if TYPES.contains(&first) => {
            1 + usize::from(word(1).is_some_and(|next| !AFTER_LAST_RESORT.contains(&next)))
        }
        _ => 1,
    };
    length.min(rest.len())
}

pub(super) fn is_type(word: &str) -> bool {
    TYPES.contains(&word)
}
