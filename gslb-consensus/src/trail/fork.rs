//! Sets the audit files aside when a node joins another side after a takeover, and so continues another hash chain.
//!
//! ```text
//!  audit/00000001.jsonl ..  -->  audit/replaced-1/00000001.jsonl ..   kept until an operator deletes them
//!  audit/lineage                 the side to which the files in audit/ belong; absent before the first takeover
//! ```
//!
//! The new trail starts with the records in the state. The earlier records are a gap, which the other nodes fill.

use super::read;
use super::writer::Writer;
use gslb_identity::{create_private_dir, write_atomic};
use gslb_state::Audit;
use gslb_state::takeover::Lineage;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::Arc;

const LINEAGE_FILE: &str = "lineage";

/// The hash chain of one side.
pub(super) struct Chain {
    pub(super) lineage: Lineage,
    pub(super) audit: Arc<Audit>,
}

impl Writer {
    /// Prepares the files for the records of `chain`. Files of another side stay only if `chain` continues them.
    pub(super) fn switch_to(&mut self, chain: &Chain) -> io::Result<()> {
        let path = self.dir().join(LINEAGE_FILE);
        let lineage = chain.lineage.to_string();
        let stored = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            stored => stored?,
        };
        if stored == lineage.as_bytes() {
            return Ok(());
        }
        let is_continued = self.last_hash().is_none_or(|last| {
            chain.audit.after(0).any(|entry| entry.hash == last || entry.previous == last)
        });
        if !is_continued {
            set_aside(self.dir())?;
            self.on_emptied();
        }
        write_atomic(&path, lineage.as_bytes(), 0o600)
    }
}

/// Moves all audit files into a new subdirectory. The newest file moves first, so that a crash leaves a valid chain.
fn set_aside(dir: &Path) -> io::Result<()> {
    let mut number = 1;
    while dir.join(format!("replaced-{number}")).exists() {
        number += 1;
    }
    let target = dir.join(format!("replaced-{number}"));
    create_private_dir(&target)?;
    for (file, path) in read::files(dir)?.into_iter().rev() {
        fs::rename(path, read::path(&target, file))?;
    }
    File::open(&target)?.sync_all()?;
    File::open(dir)?.sync_all()?;
    tracing::warn!(path = %target.display(), "moved aside the audit files of this node's previous history");
    Ok(())
}
