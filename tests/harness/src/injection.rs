//! Injects system call faults into a running process with strace, to simulate a failing or slow disk.

use crate::process::Process;
use std::path::Path;
use std::process::Command;

const SYNCS: &str = "fsync,fdatasync,sync_file_range,msync";

/// An injected fault, which lasts until this value is dropped.
#[derive(Debug)]
pub struct Injection(Process);

impl Injection {
    /// Makes every sync call of a process fail with `EIO`.
    pub fn failing_disk(process: u32, log: &Path) -> Self {
        Self::start(process, "error=EIO", log)
    }

    /// Delays every sync call of a process by `ms` milliseconds.
    pub fn slow_disk(process: u32, ms: u32, log: &Path) -> Self {
        Self::start(process, &format!("delay_enter={}", ms * 1_000), log)
    }

    /// Attaches strace to all threads of a process, and returns once the fault is active.
    fn start(process: u32, action: &str, log: &Path) -> Self {
        let mut command = Command::new("strace");
        command.args(["-f", "-o", "/dev/null", "-e", &format!("trace={SYNCS}")]);
        command.args(["-e", &format!("inject={SYNCS}:{action}"), "-p", &process.to_string()]);
        let mut strace = Process::start("strace", &mut command, log);
        strace.wait_for("attached");
        Self(strace)
    }
}

impl Drop for Injection {
    /// Detaches strace from the process, which keeps running.
    fn drop(&mut self) {
        // Use SIGTERM so that strace detaches. With SIGKILL it might leave threads stopped.
        let _ = self.0.stop();
    }
}
