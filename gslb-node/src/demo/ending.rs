//! The events that end the demo: a signal, or a closed standard output.

use crate::node::Signals;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;
use std::fs;
use std::io::{self, stdout};
use tokio::signal::unix::SignalKind;

/// Listens for SIGINT (Ctrl-C), SIGTERM, SIGHUP (closed terminal) and a closed standard output. SIGHUP stays ignored if
/// the demo runs under `nohup`.
pub(super) fn shutdown_signals() -> io::Result<Signals> {
    let signals = Signals::new()?;
    if !ignores_hangup(&fs::read_to_string("/proc/self/status").unwrap_or_default()) {
        signals.listen_for("SIGHUP", SignalKind::hangup())?;
    }
    signals.watch("standard output closed", output_closes)?;
    Ok(signals)
}

/// Returns whether the process ignores SIGHUP, as under `nohup`. `status` is the content of `/proc/self/status`.
fn ignores_hangup(status: &str) -> bool {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let signals = ignored.and_then(|hex| u64::from_str_radix(hex.trim(), 16).ok());
    // SIGHUP is signal 1, which is the lowest bit of the mask.
    signals.is_some_and(|signals| signals & 1 == 1)
}

/// Blocks until standard output has no reader left. This never happens if the output is a file.
fn output_closes() -> bool {
    let output = stdout();
    // `poll` reports errors and hang-ups even if no events are requested.
    let mut watched = [PollFd::new(&output, PollFlags::empty())];
    loop {
        let polled = poll(&mut watched, None);
        if polled != Err(Errno::INTR) {
            return polled.is_ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_ignored_sighup() {
        let status = |mask: &str| {
            format!("Name:\tgslb-node\nSigBlk:\t0001\nSigIgn:\t{mask}\nSigCgt:\t0001\n")
        };
        assert!(ignores_hangup(&status("0000000000001001")));
        assert!(!ignores_hangup(&status("0000000000001000")));
        assert!(!ignores_hangup(""));
    }
}
