//! The query log and dnstap. Each has its own tap (a buffer of queries sampled by the DNS threads) and its own writer
//! thread, so neither log waits for the other.
//!
//! ```text
//! tap -> writer -> lines  -> files <- search <- GET /v1/queries
//! tap -> writer -> dnstap -> files | socket          (framed by frame_streams)
//! ```

mod dnstap;
mod files;
mod frame_streams;
mod lines;
pub(crate) mod routes;
mod search;
mod socket;
mod writer;

pub use search::{QueryLog, SearchFilter};
pub use writer::Log;

use crate::config::{DnstapTo, NodeConfig};
use dnstap::Dnstap;
use files::{Files, LogDirectory};
use gslb_serve::Tap;
use lines::Lines;
use socket::Socket;
use std::io;
use std::sync::Arc;

/// The enabled query logs.
#[derive(Default)]
pub struct QueryLogs {
    /// Each log with the name of its section in `node.toml`.
    pub all: Vec<(&'static str, Arc<Log>)>,
    pub searchable: Option<Arc<QueryLog>>,
}

impl QueryLogs {
    /// Starts the configured logs. Failed writes are counted and writing is retried, so a log never stops the node from
    /// answering.
    ///
    /// # Errors
    /// Fails if a writer thread cannot be started.
    pub fn start(config: &NodeConfig, node: &str) -> io::Result<Self> {
        let mut logs = Self::default();
        if let Some(config) = &config.query_log {
            let directory = LogDirectory::new(config.files.clone(), "queries", "jsonl");
            let files = Files::new(Arc::clone(&directory), Vec::new(), Vec::new());
            let log =
                Log::start("query_log", config.sample, Lines { sample: config.sample }, files)?;
            logs.searchable =
                Some(Arc::new(QueryLog::new(directory, Arc::clone(&log), config.sample)));
            logs.all.push(("query_log", log));
        }
        if let Some(config) = &config.dnstap {
            let (sample, format) = (config.sample, Dnstap { node: node.to_owned() });
            let log = match &config.to {
                DnstapTo::Socket(path) => Log::start("dnstap", sample, format, Socket::new(path))?,
                DnstapTo::Files(files) => {
                    let directory = LogDirectory::new(files.clone(), "dnstap", "fstrm");
                    let files =
                        Files::new(directory, frame_streams::start(), frame_streams::stop());
                    Log::start("dnstap", sample, format, files)?
                }
            };
            logs.all.push(("dnstap", log));
        }
        Ok(logs)
    }

    pub fn taps(&self) -> Vec<Arc<Tap>> {
        self.all.iter().map(|(_, log)| Arc::clone(&log.tap)).collect()
    }

    /// Writes the pending records, then closes the files and the dnstap connection.
    pub async fn close(&self) {
        futures::future::join_all(self.all.iter().map(|(_, log)| log.close())).await;
    }
}
