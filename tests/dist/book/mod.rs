//! Builds the manual as HTML with mdBook.
//!
//! The source of the book is the package's whole documentation directory. Links from the manual to the README, the
//! changelog and the sample files therefore stay inside the book. `book.toml` has the settings, and
//! `theme/head.hbs` extends the search.

use crate::layout::write;
use crate::{io_error, read, run};
use gslb_tests::{programs, tree};
use std::path::Path;
use std::process::Command;

const NO_MDBOOK: &str = "warning: mdbook is not installed, so the manual is included only as Markdown\n  \
                         for the HTML manual: cargo install --locked mdbook@0.5.2";

/// Adds `html/` to a documentation directory. Prints a warning instead if mdBook is not installed.
pub(crate) fn add(documentation: &Path) -> Result<(), String> {
    let Some(mdbook) = programs::find(&programs::from_conda("mdbook")).or(programs::find("mdbook"))
    else {
        eprintln!("{NO_MDBOOK}");
        return Ok(());
    };
    let book = tempfile::tempdir().map_err(|error| io_error(&std::env::temp_dir(), &error))?;
    let source = book.path().join("src");
    run(Command::new("cp").arg("-r").arg(tree::root().join("tests/dist/book/.")).arg(book.path()))?;
    run(Command::new("cp").arg("-r").arg(documentation).arg(&source))?;
    // mdBook reads the list of pages from the root of the source, one level above the manual.
    let summary = read(&source.join("docs/SUMMARY.md"))?;
    let summary = summary.replace("](", "](docs/").replace("](docs/../", "](");
    write(&source.join("SUMMARY.md"), summary.as_bytes())?;
    let mut build = Command::new(mdbook);
    build.arg("build").arg(book.path()).arg("--dest-dir").arg(documentation.join("html"));
    run(&mut build).map(drop)
}
