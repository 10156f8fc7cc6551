//! The licences of the program, of the data in it, and of every library in it.

use crate::run;
use gslb_tests::{programs, tree};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

/// How the files begin that hold licences and notices.
const NAMES: [&str; 6] = ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE", "UNLICENSE"];

/// Stands in the full text of the Apache licence, which is told once, by its name.
const APACHE: &str = "TERMS AND CONDITIONS FOR USE, REPRODUCTION, AND DISTRIBUTION";

/// Bytes of a file that holds the Apache licence alone, at most; others hold more licences.
const APACHE_MAX: usize = 12_500;

const HEAD: &str = "gslb may be used under the MIT licence, which follows, or the Apache licence 2.0, as you like. The text of \
the\nApache licence is in LICENSE-APACHE of the source, and in /usr/share/common-licenses/Apache-2.0 on Debian.\n";

const LIBRARIES: &str = "The program contains the standard library of Rust (Copyright (c) The Rust Project Contributors, \
MIT OR\nApache-2.0) and these libraries:\n";

pub(crate) fn text() -> Result<String, String> {
    let read = |name: &str| {
        let path = tree::root().join(name);
        std::fs::read_to_string(&path).map_err(|error| crate::fault(&path, &error))
    };
    let rule = "-".repeat(80);
    let (own, notice) = (read("LICENSE-MIT")?, read("NOTICE")?);
    let mut text = format!("{HEAD}\n{own}\n{rule}\n{notice}\n{rule}\n{LIBRARIES}\n");
    // Libraries by the licences that they bring: many bring the same.
    let mut texts: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let folders = folders()?;
    for (library, licence) in libraries()? {
        let _ = writeln!(text, "  {library}: {licence}");
        let Some(folder) = folders.get(&library) else { continue };
        for licence in licences(Path::new(folder)) {
            texts.entry(licence).or_default().push(library.clone());
        }
    }
    for (licence, libraries) in texts {
        let _ = write!(text, "\n{rule}\n{}:\n\n{}\n", libraries.join(", "), licence.trim_end());
    }
    Ok(text)
}

/// What the program is linked from, as `NAME vVERSION`, with its licence.
///
/// By `cargo tree`, since the graph of the metadata also holds what only a disabled feature would pull in.
fn libraries() -> Result<BTreeMap<String, String>, String> {
    let mut cargo = programs::cargo();
    cargo.args(["tree", "--locked", "--package", "gslb-node", "--edges", "normal"]);
    let told = run(cargo.args(["--prefix", "none", "--format", "{p}|{l}"]))?;
    // A library that was shown already has a star.
    let lines = told.lines().filter_map(|line| line.trim_end_matches(" (*)").split_once('|'));
    // Our own have their folder behind the version.
    let others = lines.filter(|(library, _)| !library.contains("(/"));
    let words = |library: &str| library.split(' ').take(2).collect::<Vec<_>>().join(" ");
    Ok(others.map(|(library, licence)| (words(library), licence.to_owned())).collect())
}

/// Where the source of each library lies.
fn folders() -> Result<BTreeMap<String, String>, String> {
    let mut cargo = programs::cargo();
    // What other systems need was perhaps never fetched.
    cargo.args(["metadata", "--locked", "--filter-platform", &programs::platform()]);
    let told = run(cargo.args(["--format-version", "1"]))?;
    let told: Value = serde_json::from_str(&told).map_err(|error| error.to_string())?;
    let packages = told.get("packages").and_then(Value::as_array).into_iter().flatten();
    let folder = |package: &Value| {
        let text = |key: &str| package.get(key)?.as_str();
        let library = format!("{} v{}", text("name")?, text("version")?);
        Some((library, text("manifest_path")?.strip_suffix("Cargo.toml")?.to_owned()))
    };
    Ok(packages.filter_map(folder).collect())
}

/// The texts in a folder, but that of the Apache licence.
fn licences(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let named = entries.filter(|entry| {
        let name = entry.file_name().to_string_lossy().to_uppercase();
        NAMES.iter().any(|known| name.starts_with(known))
    });
    let mut texts: Vec<String> =
        named.filter_map(|entry| std::fs::read_to_string(entry.path()).ok()).collect();
    texts.retain(|text| !text.contains(APACHE) || text.len() > APACHE_MAX);
    texts.sort();
    texts
}
