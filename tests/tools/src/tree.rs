//! Locates the source tree and the files in it.

use std::path::{Path, PathBuf};

pub fn root() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
    root.expect("this crate is tests/tools").to_owned()
}

pub fn data(path: &str) -> PathBuf {
    root().join("tests/data").join(path)
}

/// Returns all files below `directory` (relative to the root) whose name ends in `suffix`, sorted. Build output is
/// excluded.
pub fn files(directory: &str, suffix: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    collect(&root().join(directory), suffix, &mut found);
    found.sort();
    found
}

fn collect(directory: &Path, suffix: &str, found: &mut Vec<PathBuf>) {
    let Ok(entries) = std::fs::read_dir(directory) else { return };
    for entry in entries.flatten() {
        let path = entry.path();
        let name = entry.file_name();
        if path.is_dir() {
            if name != "target" && name != ".git" {
                collect(&path, suffix, found);
            }
        } else if name.to_string_lossy().ends_with(suffix) {
            found.push(path);
        }
    }
}

/// Formats a path relative to the workspace root, for messages.
pub fn relative_path(path: &Path) -> String {
    path.strip_prefix(root()).unwrap_or(path).display().to_string()
}
