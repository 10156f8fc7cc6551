//! Reads source files that include each other, and tracks positions in those files.

use crate::input::{error_in, sibling_path};
use crate::{Input, Origin};
use gslb_model::Fault;
use gslb_model::document::input::decode_text;
use gslb_model::limits::INCLUDES_MAX;
use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;

/// Maximum total size of all source files, in bytes. A file counts once for each time it is included.
const BYTES_MAX: usize = 256 << 20;
/// Minimum size that each file counts towards the total. This also limits the number of includes.
const FILE_BYTES_MIN: usize = 4 << 10;

#[derive(Clone, Debug)]
pub(crate) struct Position {
    pub(crate) file: Rc<str>,
    pub(crate) line: usize,
}

impl Position {
    pub(crate) fn start_of(file: &str) -> Self {
        Self { file: file.into(), line: 1 }
    }

    pub(crate) fn error(&self, message: impl Into<String>) -> Fault {
        error_in(&self.file, Some(self.line), message)
    }

    pub(crate) fn origin(&self, object: impl fmt::Display) -> Origin {
        Origin::new(&self.file, Some(self.line), object)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

pub(crate) struct Sources<'s> {
    input: &'s Input<'s>,
    /// The main file of the configuration.
    main: &'s str,
    open: RefCell<Vec<String>>,
    bytes: Cell<usize>,
}

impl<'s> Sources<'s> {
    pub(crate) fn new(input: &'s Input<'s>, main: &'s str) -> Self {
        Self { input, main, open: RefCell::default(), bytes: Cell::new(0) }
    }

    /// Reads the file at `path` and passes its text to `read`, which may include other files. `from` is the position of
    /// the line that refers to the file.
    pub(crate) fn with_file<T>(
        &self,
        path: &str,
        from: Option<&Position>,
        read: impl FnOnce(&str) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let to_error = |reason: String| match from {
            Some(at) => at.error(format!("{path}: {reason}")),
            None => error_in(path, None, reason),
        };
        if self.open.borrow().iter().any(|open| open == path) {
            return Err(to_error("this file includes itself".to_owned()));
        }
        if self.open.borrow().len() > INCLUDES_MAX {
            return Err(to_error(format!("includes can be nested at most {INCLUDES_MAX} deep")));
        }
        let bytes = self.input.files.read(path).map_err(to_error)?;
        self.bytes.set(self.bytes.get() + bytes.len().max(FILE_BYTES_MIN));
        if self.bytes.get() > BYTES_MAX {
            return Err(to_error(format!(
                "the total size of all files exceeds {} MiB",
                BYTES_MAX >> 20
            )));
        }
        self.open.borrow_mut().push(path.to_owned());
        let result = read(&decode_text(bytes));
        self.open.borrow_mut().pop();
        result
    }

    pub(crate) fn exists(&self, path: &str) -> bool {
        self.input.files.list(path).is_some() || self.input.files.read(path).is_ok()
    }

    /// Resolves the path `named`, which appears in `file`. An absolute path may not exist if the configuration was
    /// copied from its server. In that case, removes the leading directories one by one, and looks for the remaining
    /// path next to the main file.
    pub(crate) fn locate(&self, file: &str, named: &str) -> String {
        let path = sibling_path(file, named);
        let is_present = |path: &String| match is_pattern(path) {
            true => !self.matching(path).is_empty(),
            false => self.exists(path),
        };
        if !path.starts_with('/') || is_present(&path) {
            return path;
        }
        let suffixes = path.match_indices('/').filter_map(|(at, _)| path.get(at + 1..));
        suffixes.map(|suffix| sibling_path(self.main, suffix)).find(is_present).unwrap_or(path)
    }

    /// Expands `path` to a list of files: the file itself, the files in a directory, or the files that match `*` and
    /// `?` in the last path component.
    pub(crate) fn matching(&self, path: &str) -> Vec<String> {
        let files = self.input.files;
        let (directory, pattern) = match is_pattern(path) {
            true => path.rsplit_once('/').unwrap_or((".", path)),
            false => (path, "*"),
        };
        let Some(entries) = files.list(directory) else {
            return if is_pattern(path) { Vec::new() } else { vec![path.to_owned()] };
        };
        let is_matching_file = |path: &String| {
            matches(pattern, path.rsplit('/').next().unwrap_or(path)) && files.list(path).is_none()
        };
        entries.into_iter().filter(is_matching_file).collect()
    }
}

fn is_pattern(path: &str) -> bool {
    path.contains(['*', '?'])
}

fn matches(pattern: &str, name: &str) -> bool {
    let name: Vec<char> = name.chars().collect();
    // Lengths of the prefixes of `name` that match the pattern read so far, in ascending order.
    let mut lengths = vec![0];
    for symbol in pattern.chars() {
        let fits = |at: &usize| name.get(*at).is_some_and(|c| symbol == '?' || symbol == *c);
        lengths = match (symbol, lengths.first()) {
            ('*', Some(shortest)) => (*shortest..=name.len()).collect(),
            _ => lengths.into_iter().filter(fits).map(|at| at + 1).collect(),
        };
    }
    lengths.contains(&name.len())
}
