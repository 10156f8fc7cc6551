//! The `gslbctl snapshot list` and `cat` commands, which fetch backups from a container that has no shell.

use super::contents::open;
use crate::print::{Table, utc};
use crate::{CtlError, Result, Session};
use clap::Args;
use serde::Serialize;
use std::fs::{self, File};
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

/// List the backups in a directory, oldest first.
#[derive(Debug, Args)]
#[command(after_help = "\
The command works offline, and lists the files that end in .gslb. To verify one, use `snapshot inspect`.

Examples:
  gslbctl snapshot list /var/lib/gslb/backups")]
pub struct List {
    /// The directory, such as `dir` under [backup] in node.toml.
    dir: PathBuf,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct Listed {
    modified_ms: u64,
    file: PathBuf,
    bytes: u64,
}

impl Listed {
    /// Returns `None` if `file` is not a backup, or if the node has just removed it.
    fn read(file: PathBuf) -> Option<Self> {
        file.extension().filter(|extension| *extension == "gslb")?;
        let metadata = file.metadata().ok()?;
        let modified = metadata.modified().ok()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        Some(Self { modified_ms: modified.as_millis() as u64, file, bytes: metadata.len() })
    }
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let entries = fs::read_dir(&self.dir).map_err(|error| file_error(&self.dir, &error))?;
        let mut backups =
            Vec::from_iter(entries.flatten().filter_map(|it| Listed::read(it.path())));
        backups.sort_unstable();
        session.output.show(&serde_json::json!({ "backups": backups }), |o| {
            let mut table = Table::new(&["FILE", "MODIFIED", "BYTES"]).if_empty("no backups");
            for Listed { modified_ms, file, bytes } in &backups {
                table.row(&[&file.display().to_string(), &utc(*modified_ms), &bytes.to_string()]);
            }
            o.table(&table);
        })
    }
}

/// Verify a backup and write it to standard output.
#[derive(Debug, Args)]
#[command(after_help = "\
The command works offline. Run it with `kubectl exec` or `docker exec`, without -t, to fetch a backup from a container.

Examples:
  gslbctl snapshot cat /var/lib/gslb/backups/prod.gslb > prod.gslb")]
pub struct Cat {
    /// The backup file.
    file: PathBuf,
}

impl Cat {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let mut out = io::stdout().lock();
        if out.is_terminal() {
            let message = "a terminal would damage the backup: redirect the output to a file, and run \
                           `kubectl exec` or `docker exec` without -t";
            return Err(CtlError::Usage(message.to_owned()));
        }
        open(&self.file)?;
        let mut file = File::open(&self.file).map_err(|error| file_error(&self.file, &error))?;
        session.output.protect_secret();
        let copied = io::copy(&mut file, &mut out).and_then(|_| out.flush());
        copied.map_err(|error| CtlError::File(format!("cannot copy the backup: {error}")))
    }
}

fn file_error(path: &Path, error: &io::Error) -> CtlError {
    CtlError::File(format!("{}: {error}", path.display()))
}
