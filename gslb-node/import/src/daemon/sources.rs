//! Reads source files that include each other, and tracks positions in those files.

use crate::input::{beside, fault_in};
use crate::{Input, Origin};
use gslb_model::Fault;
use gslb_model::document::input::text_of;
use gslb_model::limits::INCLUDES_MAX;
use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;

/// Maximum total size of all source files, in bytes. A file counts once for each time it is included.
const BYTES_MAX: usize = 256 << 20;
/// Minimum size that each file counts towards the total. This also limits the number of includes.
const FILE_BYTES_MIN: usize = 4 << 10;

#[derive(Clone, Debug)]
pub(crate) struct At {
    pub(crate) file: Rc<str>,
    pub(crate) line: usize,
}

impl At {
    pub(crate) fn start_of(file: &str) -> Self {
        Self { file: file.into(), line: 1 }
    }

    pub(crate) fn fault(&self, message: impl Into<String>) -> Fault {
        fault_in(&self.file, Some(self.line), message)
    }

    pub(crate) fn origin(&self, object: impl fmt::Display) -> Origin {
        Origin::new(&self.file, Some(self.line), object)
    }
}

impl fmt::Display for At {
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
    pub(crate) fn within<T>(
        &self,
        path: &str,
        from: Option<&At>,
        read: impl FnOnce(&str) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let fault = |why: String| match from {
            Some(at) => at.fault(format!("{path}: {why}")),
            None => fault_in(path, None, why),
        };
        if self.open.borrow().iter().any(|open| open == path) {
            return Err(fault("this file includes itself".to_owned()));
        }
        if self.open.borrow().len() > INCLUDES_MAX {
            return Err(fault(format!("includes can be nested at most {INCLUDES_MAX} deep")));
        }
        let bytes = self.input.files.read(path).map_err(fault)?;
        self.bytes.set(self.bytes.get() + bytes.len().max(FILE_BYTES_MIN));
        if self.bytes.get() > BYTES_MAX {
            return Err(fault(format!(
                "the total size of all files exceeds {} MiB",
                BYTES_MAX >> 20
            )));
        }
        self.open.borrow_mut().push(path.to_owned());
        let read = read(&text_of(bytes));
        self.open.borrow_mut().pop();
        read
    }

    pub(crate) fn exists(&self, path: &str) -> bool {
        self.input.files.list(path).is_some() || self.input.files.read(path).is_ok()
    }

    /// Resolves the path `named`, which appears in `file`. If an absolute path does not exist, as in a configuration
    /// that was copied from its server, its trailing components are looked up relative to the main file.
    pub(crate) fn locate(&self, file: &str, named: &str) -> String {
        let path = beside(file, named);
        let is_there = |path: &String| match is_pattern(path) {
            true => !self.matching(path).is_empty(),
            false => self.exists(path),
        };
        if !path.starts_with('/') || is_there(&path) {
            return path;
        }
        let ends = path.match_indices('/').filter_map(|(at, _)| path.get(at + 1..));
        ends.map(|end| beside(self.main, end)).find(is_there).unwrap_or(path)
    }

    /// Expands `path` to a list of files: the file itself, the files in a directory, or the files that match `*` and
    /// `?` in the last path component.
    pub(crate) fn matching(&self, path: &str) -> Vec<String> {
        let files = self.input.files;
        let (folder, pattern) = match is_pattern(path) {
            true => path.rsplit_once('/').unwrap_or((".", path)),
            false => (path, "*"),
        };
        let Some(inside) = files.list(folder) else {
            return if is_pattern(path) { Vec::new() } else { vec![path.to_owned()] };
        };
        let is_meant = |path: &String| {
            matches(pattern, path.rsplit('/').next().unwrap_or(path)) && files.list(path).is_none()
        };
        inside.into_iter().filter(is_meant).collect()
    }
}

fn is_pattern(path: &str) -> bool {
    path.contains(['*', '?'])
}

fn matches(pattern: &str, name: &str) -> bool {
    let name: Vec<char> = name.chars().collect();
    // Lengths of the prefixes of `name` that match the pattern read so far, in ascending order.
    let mut lengths = vec![0];
    for sign in pattern.chars() {
        let fits = |at: &usize| name.get(*at).is_some_and(|c| sign == '?' || sign == *c);
        lengths = match (sign, lengths.first()) {
            ('*', Some(least)) => (*least..=name.len()).collect(),
            _ => lengths.into_iter().filter(fits).map(|at| at + 1).collect(),
        };
    }
    lengths.contains(&name.len())
}
