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

    /// Makes the syncs, positioned writes and renames of a process hang. Its log and its sockets keep working.
    pub fn hanging_disk(process: u32, log: &Path) -> Self {
        let calls = format!("{SYNCS},pwrite64,/^rename");
        Self::attach(Command::new("strace"), process, &calls, "delay_enter=600000000", log)
    }

    /// Makes every write of a process to `file` hang.
    pub fn blocked_file(process: u32, file: &Path, log: &Path) -> Self {
        let mut command = Command::new("strace");
        command.arg("-P").arg(file);
        Self::attach(command, process, "write", "delay_enter=600000000", log)
    }

    fn start(process: u32, action: &str, log: &Path) -> Self {
        Self::attach(Command::new("strace"), process, SYNCS, action, log)
    }

    /// Attaches strace to all threads of a process, and returns once the fault is active.
    fn attach(mut command: Command, process: u32, calls: &str, action: &str, log: &Path) -> Self {
        command.args(["-f", "-o", "/dev/null", "-e", &format!("trace={calls}")]);
        command.args(["-e", &format!("inject={calls}:{action}"), "-p", &process.to_string()]);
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
