//! Reads source files without their comments and tests.

use gslb_tests::tree;
use std::path::Path;

pub(crate) struct Source {
    /// The file's path relative to the workspace root, with forward slashes.
    pub path: String,
    pub lines: Vec<String>,
}

impl Source {
    /// Reads the code before the inline test module, and strips the comments.
    fn read(path: &Path) -> Self {
        let text = std::fs::read_to_string(path).unwrap();
        let is_last = |line: &str, next: &str| {
            line == "#[cfg(test)]" && next.contains("mod ") && next.ends_with('{')
        };
        let all: Vec<&str> = text.lines().collect();
        let end = all.windows(2).position(|two| is_last(two[0], two[1])).unwrap_or(all.len());
        let code = |line: &&str| line.split("//").next().unwrap_or_default().to_owned();
        Self { path: tree::relative_path(path), lines: all[..end].iter().map(code).collect() }
    }

    /// Returns all source files of the product, except for files that contain only tests or benchmarks.
    pub(crate) fn all() -> Vec<Self> {
        let files =
            ["geo", "gslb-consensus", "gslb-node"].map(|directory| tree::files(directory, ".rs"));
        let files = files.iter().flatten().filter(|path| !declared_for_tests(path));
        let sources = files.map(|path| Self::read(path));
        let is_product = |source: &Self| {
            !["/tests/", "/live/", "/benches/"].iter().any(|name| source.path.contains(name))
        };
        sources.filter(is_product).collect()
    }
}

/// Returns whether the parent module declares this file's module with `#[cfg(test)]`.
fn declared_for_tests(path: &Path) -> bool {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let directory = path.parent().unwrap();
    let forms = ["", "pub ", "pub(crate) "].map(|v| format!("#[cfg(test)]\n{v}mod {stem};"));
    let parents =
        [directory.join("mod.rs"), directory.join("lib.rs"), directory.with_extension("rs")];
    let declares = |text: String| forms.iter().any(|form| text.contains(form));
    parents.iter().any(|parent| std::fs::read_to_string(parent).is_ok_and(declares))
}
