//! A child process of a test.

use crate::wait;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

/// A running child process whose output goes to a file. Dropping this value kills the process.
#[derive(Debug)]
pub struct Process {
    name: String,
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Starts `command`, and appends its stdout and stderr to `log`.
    pub fn start(name: &str, command: &mut Command, log: &Path) -> Self {
        let file = std::fs::OpenOptions::new().create(true).append(true).open(log);
        let file = file.unwrap_or_else(|e| panic!("{}: {e}", log.display()));
        let copy = file.try_clone().expect("a log can be opened twice");
        let child = command
            // Connect stdin to a pipe that stays open as long as this `Process` exists. A node that watches its stdin
            // then exits even if the test is killed.
            .stdin(Stdio::piped())
            .stdout(file)
            .stderr(copy)
            .spawn()
            .unwrap_or_else(|e| panic!("{name} cannot be started: {e}"));
        Self { name: name.to_owned(), child, log: log.to_owned() }
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Kills the process with SIGKILL, and waits for it to exit.
    pub fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Sends a signal by name, like `kill -s NAME`.
    pub fn signal(&self, name: &str) {
        let id = self.id().to_string();
        let status = Command::new("sh").args(["-c", &format!("kill -s {name} {id}")]).status();
        status.expect("sh can be started");
    }

    pub fn stop(&mut self) -> ExitStatus {
        self.signal("TERM");
        self.wait()
    }

    /// Waits until the process exits by itself.
    pub fn wait(&mut self) -> ExitStatus {
        let name = self.name.clone();
        wait::until(&format!("{name} to exit"), || self.exit_status().ok_or("still running"))
    }

    pub fn wait_for(&mut self, text: &str) {
        let name = self.name.clone();
        wait::until(&format!("{name} to print {text:?}"), || {
            if self.log().contains(text) {
                return Ok(());
            }
            if let Some(status) = self.exit_status() {
                panic!("{name} ended with {status} before it printed {text:?}:\n{}", self.log());
            }
            Err("not printed yet")
        });
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            let log = self.log();
            let from = log.len().saturating_sub(6_000);
            let tail = log.get(from..).unwrap_or(&log);
            eprintln!("----- {} (end of its output)\n{tail}", self.name);
        }
    }
}
