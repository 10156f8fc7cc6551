//! Finds code that rustfmt silently skips. If a line inside a method chain cannot fit the width, rustfmt leaves the
//! whole statement as it is, and `cargo fmt --check` passes.
//!
//! The test widens the space after each `let` in copies of the sources, and formats the copies. A wide space that
//! remains is in skipped code. The test therefore misses a skipped statement that contains no `let`.

use crate::source::Source;
use gslb_tests::tree;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

const WIDE_LET: &str = "let   ";

/// Macros whose bodies contain statements that rustfmt may not format. Files that use them are not checked.
const OPAQUE_MACROS: [&str; 3] = ["macro_rules!", "select!", "stream!"];

/// Returns the code before the inline tests, with a wide space after each `let` that starts a line.
fn widened(source: &Source) -> String {
    // `source.lines` is not valid Rust, because it also cuts string literals at `//`.
    let text = fs::read_to_string(tree::root().join(&source.path)).unwrap();
    let mut copy = String::new();
    for line in text.lines().take(source.lines.len()) {
        let code = line.trim_start();
        let declares_module = code.ends_with(';')
            && (code.starts_with("mod ") || code.starts_with("pub") && code.contains(" mod "));
        if code.starts_with("let ") {
            copy.push_str(&line.replacen("let ", WIDE_LET, 1));
        } else if declares_module {
            // Otherwise rustfmt would search for the module's file next to the copy.
            copy.push_str(&line.replace(';', " {}"));
        } else {
            copy.push_str(line);
        }
        copy.push('\n');
    }
    copy
}

fn format_in_place<'p>(files: impl Iterator<Item = &'p PathBuf>) {
    let mut rustfmt = Command::new("rustfmt");
    rustfmt.current_dir(tree::root()).args(["--edition", "2024", "--config-path", ".rustfmt.toml"]);
    let output = rustfmt.args(files).output().expect("rustfmt is installed");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn rustfmt_skips_no_let_statement() {
    let directory = tempfile::tempdir().unwrap();
    let mut copies = Vec::new();
    for (number, source) in Source::all().into_iter().enumerate() {
        let text = widened(&source);
        if text.contains(WIDE_LET) && !OPAQUE_MACROS.iter().any(|name| text.contains(name)) {
            let copy = directory.path().join(format!("{number}.rs"));
            fs::write(&copy, text).unwrap();
            copies.push((source.path, copy));
        }
    }
    assert!(copies.len() > 100, "the sources were read");

    format_in_place(copies.iter().map(|(_, copy)| copy));

    let mut skipped = Vec::new();
    for (path, copy) in &copies {
        let text = fs::read_to_string(copy).unwrap();
        if let Some(index) = text.lines().position(|line| line.trim_start().starts_with(WIDE_LET)) {
            skipped.push(format!("{path}:{}", index + 1));
        }
    }
    let advice = "move the long line out of the chain or closure, into a `let` or a function";
    assert!(
        skipped.is_empty(),
        "rustfmt skips these statements; {advice}:\n{}",
        skipped.join("\n")
    );
}
