//! The `gslbctl monitor import` command.

use super::blackbox::{self, Module};
use crate::input::{read_file, read_stream};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_model::encoding::decode_text;
use gslb_model::limits::DOCUMENT_BYTES_MAX;
use std::io::stdin;
use std::path::PathBuf;

/// Convert the modules of a Prometheus blackbox_exporter into monitors.
#[derive(Debug, Args)]
#[command(after_help = "\
The command prints `[[monitors]]` tables for the traffic file. Settings that it cannot convert are listed on \
standard error. It works offline.

Examples:
  gslbctl monitor import blackbox.yml > monitors.toml
  ssh monitoring cat /etc/prometheus/blackbox.yml | gslbctl monitor import")]
pub struct Import {
    /// The configuration file of the blackbox_exporter [default: standard input].
    file: Option<PathBuf>,
}

impl Import {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let max_bytes = DOCUMENT_BYTES_MAX as u64;
        let (name, read) = match &self.file {
            Some(path) => (path.display().to_string(), read_file(path, max_bytes)),
            None => ("standard input".to_owned(), read_stream(stdin(), max_bytes)),
        };
        let bytes = read.map_err(|error| CtlError::File(format!("{name}: {error}")))?;
        let modules = blackbox::read(&decode_text(&bytes))
            .map_err(|reason| CtlError::File(format!("{name}: {reason}")))?;
        session.output.show(&modules, |o| {
            for Module { monitor, .. } in &modules {
                o.file(&format!("{monitor}\n"));
            }
        })?;
        for Module { id, notes, .. } in &modules {
            notes.iter().for_each(|note| session.output.logged_progress(&format!("{id}: {note}")));
        }
        Ok(())
    }
}
