//! A node of the demo, run as a child process that exits with this process.

use super::demo_dir::NODE_LOG;
use std::fs::OpenOptions;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, ChildStdin, Command};
use tokio::time::timeout;

/// Time that a node gets to exit before it is killed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of log lines that are shown when a node exits unexpectedly.
const LOG_LINES: usize = 8;

pub(super) struct Node {
    pub(super) name: String,
    dir: PathBuf,
    log: PathBuf,
    child: Child,
    /// The node's standard input. The node runs as long as this pipe is open. It is stored separately because
    /// `Child::wait` would close it.
    input: Option<ChildStdin>,
}

impl Node {
    /// Starts the current executable as a node, with the `node.toml` in `dir`.
    ///
    /// The child has its own process group, so that Ctrl-C only reaches this process. The child exits when its standard
    /// input closes, which happens even if this process is killed.
    pub(super) fn start(name: &str, dir: &Path) -> Result<Self, String> {
        let executable =
            std::env::current_exe().map_err(|error| format!("this executable: {error}"))?;
        let log = dir.join(NODE_LOG);
        let unwritable = |error| format!("{}: {error}", log.display());
        let file = OpenOptions::new().create(true).append(true).open(&log).map_err(unwritable)?;
        // The node inherits this lock, which shows the next demo that the node is still running.
        file.lock_shared().map_err(unwritable)?;
        let out = file.try_clone().map_err(unwritable)?;
        let mut child = Command::new(&executable)
            .arg("--config")
            .arg(dir.join("node.toml"))
            .arg("--end-with-stdin")
            .stdin(Stdio::piped())
            .stdout(out)
            .stderr(file)
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| format!("{}: {error}", executable.display()))?;
        let input = child.stdin.take();
        Ok(Self { name: name.to_owned(), dir: dir.to_owned(), log, child, input })
    }

    pub(super) fn id(&self) -> Option<u32> {
        self.child.id()
    }

    /// Waits until the node exits unexpectedly. Returns an error message with the end of its log.
    pub(super) async fn wait_for_exit(&mut self) -> String {
        let reason = match self.child.wait().await {
            Ok(status) => format!("ended: {status}"),
            Err(error) => format!("cannot be monitored: {error}"),
        };
        let text = std::fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        let last = lines.get(lines.len().saturating_sub(LOG_LINES)..).unwrap_or_default();
        format!("node {} {reason}; its log ends with:\n{}", self.name, last.join("\n"))
    }

    pub(super) fn restart(&mut self) -> Result<(), String> {
        *self = Self::start(&self.name, &self.dir)?;
        Ok(())
    }

    pub(super) async fn stop(mut self) {
        drop(self.input.take());
        if timeout(EXIT_TIMEOUT, self.child.wait()).await.is_err()
            && let Err(error) = self.child.kill().await
            && error.kind() != ErrorKind::InvalidInput
        {
            eprintln!("gslb-node: cannot stop node {}: {error}", self.name);
        }
    }
}
