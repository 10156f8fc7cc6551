//! Waits for sockets with `poll`.

#![expect(unsafe_code, reason = "poll takes a raw pointer")]

use std::os::fd::{AsRawFd, BorrowedFd};
use std::time::Duration;

/// A list of sockets to wait for. It does not keep the sockets open, so replace it when one of them closes.
pub(crate) struct PollSet(Vec<libc::pollfd>);

impl PollSet {
    pub(crate) fn new<'s>(sockets: impl Iterator<Item = BorrowedFd<'s>>) -> Self {
        Self(sockets.map(|socket| entry(socket, libc::POLLIN)).collect())
    }

    /// Waits until a socket is readable or the timeout expires. Returns whether each socket is readable.
    pub(crate) fn wait(&mut self, timeout: Duration) -> impl Iterator<Item = bool> {
        let has_events = poll(&mut self.0, timeout);
        self.0.iter().map(move |entry| has_events && entry.revents != 0)
    }
}

pub(super) fn wait_writable(socket: BorrowedFd<'_>, timeout: Duration) {
    poll(&mut [entry(socket, libc::POLLOUT)], timeout);
}

fn entry(socket: BorrowedFd<'_>, events: i16) -> libc::pollfd {
    libc::pollfd { fd: socket.as_raw_fd(), events, revents: 0 }
}

/// Returns whether any entry has an event.
fn poll(entries: &mut [libc::pollfd], timeout: Duration) -> bool {
    // SAFETY: the pointer and the length describe one slice.
    unsafe { libc::poll(entries.as_mut_ptr(), entries.len() as _, timeout.as_millis() as i32) > 0 }
}
