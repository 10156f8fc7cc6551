//! Notes about objects that an import approximated or left out, with their position in the source.

use serde::Serialize;
use std::collections::HashMap;
use std::fmt;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub struct Origin {
    pub file: Option<String>,
    /// Line number in the file, starting at 1.
    pub line: Option<usize>,
    /// Name of the object in the terminology of the source, such as `wide IP www.example.com`.
    pub object: String,
}

impl Origin {
    pub fn new(file: &str, line: Option<usize>, object: impl fmt::Display) -> Self {
        Self { file: Some(file.to_owned()), line, object: object.to_string() }
    }

    /// Builds an origin for an object that has no position in a file.
    pub fn without_file(object: impl fmt::Display) -> Self {
        Self { object: object.to_string(), ..Self::default() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum NoteKind {
    /// The object is missing from the result.
    LeftOut,
    /// The object is in the result, but may behave differently.
    Guess,
}

/// What a difference between the source and the result means for clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// Some clients get, or may get, other answers than from the source, now or when a server fails.
    ChangesAnswers,
    /// Clients get the same answers as from the source.
    Harmless,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct Note {
    pub kind: NoteKind,
    pub effect: Effect,
    #[serde(flatten)]
    pub origin: Origin,
    /// Description of the problem and its cause. Notes with the same text are shown together, so the text does not
    /// repeat the object's name.
    pub text: String,
}

impl Effect {
    /// The effects in the order in which reports list them.
    pub const ALL: [Self; 2] = [Self::ChangesAnswers, Self::Harmless];

    pub fn heading(self) -> &'static str {
        match self {
            Self::ChangesAnswers => "Differences that change what clients get",
            Self::Harmless => "Harmless differences",
        }
    }
}

impl Note {
    /// Returns the kind and the effect, such as `LEFT OUT (changes answers)`.
    pub(crate) fn label(&self) -> String {
        format!("{} ({})", self.kind, self.effect)
    }
}

/// Groups the notes that have the same kind and the same `part` of their text, in the order of each group's first note.
pub fn grouped<'n>(
    notes: impl Iterator<Item = &'n Note>,
    part: fn(&str) -> &str,
) -> Vec<Vec<&'n Note>> {
    let mut groups: HashMap<(NoteKind, &str), (usize, Vec<&Note>)> = HashMap::new();
    for (at, note) in notes.enumerate() {
        groups.entry((note.kind, part(&note.text))).or_insert((at, Vec::new())).1.push(note);
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_unstable_by_key(|(at, _)| *at);
    groups.into_iter().map(|(_, group)| group).collect()
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ChangesAnswers => "changes answers",
            Self::Harmless => "harmless",
        })
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.file, self.line) {
            (Some(file), Some(line)) => write!(f, "{} ({file}:{line})", self.object),
            (Some(file), None) => write!(f, "{} ({file})", self.object),
            (None, _) => f.write_str(&self.object),
        }
    }
}

impl fmt::Display for NoteKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::LeftOut => "LEFT OUT",
            Self::Guess => "GUESS",
        })
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}: {}", self.label(), self.origin, self.text)
    }
}
