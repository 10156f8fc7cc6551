//! Waits for sockets with `poll`, or with the event loop.

#![expect(unsafe_code, reason = "poll takes a raw pointer, and the event loop a raw descriptor")]

use std::io;
use std::net::TcpListener;
use std::os::fd::{AsRawFd, BorrowedFd};
use std::time::Duration;
use tokio::io::unix::AsyncFd;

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

/// Returns whether a socket is readable now. It also returns `true` if `poll` fails.
pub(crate) fn is_readable(socket: BorrowedFd<'_>) -> bool {
    // SAFETY: the pointer refers to one entry.
    unsafe { libc::poll(&mut entry(socket, libc::POLLIN), 1, 0) != 0 }
}

/// Registers a listener with the event loop of the current runtime.
pub(crate) fn register(listener: TcpListener) -> io::Result<AsyncFd<TcpListener>> {
    // SAFETY: the listener owns its descriptor, and no caller replaces the listener.
    Ok(unsafe { AsyncFd::register(listener) }?)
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
