//! Builds the copyright file, with the licences of the binary, its embedded data and every linked library.

use crate::run;
use gslb_tests::{programs, tree};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

/// Name prefixes of the files that contain licences and notices.
const LICENCE_FILE_PREFIXES: [&str; 6] =
    ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE", "UNLICENSE"];

/// A phrase that identifies the full text of the Apache licence. The copyright file refers to that licence by name
/// instead of repeating it.
const APACHE: &str = "TERMS AND CONDITIONS FOR USE, REPRODUCTION, AND DISTRIBUTION";

/// Maximum size of a file that contains only the Apache licence, in bytes. Larger files contain other licences too.
const APACHE_MAX: usize = 12_500;

const HEAD: &str = "gslb may be used under the MIT licence, which follows, or the Apache licence 2.0, as you like. The text of \
the\nApache licence is in LICENSE-APACHE of the source, and in /usr/share/common-licenses/Apache-2.0 on Debian.\n";

const BOOK: &str = "The HTML manual, if included, contains scripts and styles of mdBook (MPL-2.0), in source form. It also \
contains\nhighlight.js (BSD-3-Clause), elasticlunr, mark.js and clipboard.js (MIT), icons of Font Awesome (CC BY 4.0), \
and\nthe fonts Open Sans (Apache-2.0) and Source Code Pro (OFL-1.1). Their notices are in their files and in html/fonts.\n";

const LIBRARIES: &str = "The program contains the standard library of Rust (Copyright (c) The Rust Project Contributors, \
MIT OR\nApache-2.0) and these libraries:\n";

pub(crate) fn text() -> Result<String, String> {
    let read = |name: &str| crate::read(&tree::root().join(name));
    let rule = "-".repeat(80);
    let (own, notice) = (read("LICENSE-MIT")?, read("NOTICE")?);
    let mut text =
        format!("{HEAD}\n{own}\n{rule}\n{notice}\n{rule}\n{BOOK}\n{rule}\n{LIBRARIES}\n");
    // Group the libraries by licence text, because many have the same text.
    let mut texts: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let source_dirs = source_directories()?;
    for (library, licence) in libraries()? {
        let _ = writeln!(text, "  {library}: {licence}");
        let Some(directory) = source_dirs.get(&library) else { continue };
        for licence in licences(Path::new(directory)) {
            texts.entry(licence).or_default().push(library.clone());
        }
    }
    for (licence, libraries) in texts {
        let _ = write!(text, "\n{rule}\n{}:\n\n{}\n", libraries.join(", "), licence.trim_end());
    }
    Ok(text)
}

/// Returns the libraries that are linked into the binary, as `NAME vVERSION`, each with its licence.
///
/// Uses `cargo tree`, because the graph from `cargo metadata` also contains the dependencies of disabled features.
fn libraries() -> Result<BTreeMap<String, String>, String> {
    let mut cargo = programs::cargo();
    cargo.args(["tree", "--locked", "--package", "gslb-node", "--edges", "normal"]);
    let output = run(cargo.args(["--prefix", "none", "--format", "{p}|{l}"]))?;
    // `cargo tree` marks a repeated library with `(*)`.
    let lines = output.lines().filter_map(|line| line.trim_end_matches(" (*)").split_once('|'));
    // Skip the workspace's own crates, which have their path after the version.
    let others = lines.filter(|(library, _)| !library.contains("(/"));
    let words = |library: &str| library.split(' ').take(2).collect::<Vec<_>>().join(" ");
    Ok(others.map(|(library, licence)| (words(library), licence.to_owned())).collect())
}

/// Returns the source directory of each library.
fn source_directories() -> Result<BTreeMap<String, String>, String> {
    let mut cargo = programs::cargo();
    // Filter by platform, because the dependencies of other platforms may not have been downloaded.
    cargo.args(["metadata", "--locked", "--filter-platform", &programs::platform()]);
    let output = run(cargo.args(["--format-version", "1"]))?;
    let output: Value = serde_json::from_str(&output).map_err(|error| error.to_string())?;
    let packages = output.get("packages").and_then(Value::as_array).into_iter().flatten();
    let directory = |package: &Value| {
        let text = |key: &str| package.get(key)?.as_str();
        let library = format!("{} v{}", text("name")?, text("version")?);
        Some((library, text("manifest_path")?.strip_suffix("Cargo.toml")?.to_owned()))
    };
    Ok(packages.filter_map(directory).collect())
}

/// Returns the licence texts in a directory, except for the Apache licence.
fn licences(directory: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let named = entries.filter(|entry| {
        let name = entry.file_name().to_string_lossy().to_uppercase();
        LICENCE_FILE_PREFIXES.iter().any(|known| name.starts_with(known))
    });
    let mut texts: Vec<String> =
        named.filter_map(|entry| std::fs::read_to_string(entry.path()).ok()).collect();
    texts.retain(|text| !text.contains(APACHE) || text.len() > APACHE_MAX);
    texts.sort();
    texts
}
