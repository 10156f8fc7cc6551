//! Accepts the next TCP connection, retrying after any error.

use super::limits::StreamCounters;
use crate::sys;
use socket2::SockRef;
use std::future::poll_fn;
use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::time::Duration;
use tokio::io::unix::AsyncFd;

/// Delay before the next `accept` when the process is out of file descriptors or memory.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Waits for a connection, and accepts it in non-blocking mode.
pub(super) async fn one(listener: &AsyncFd<TcpListener>) -> io::Result<(TcpStream, SocketAddr)> {
    loop {
        let mut ready = poll_fn(|context| listener.poll_read_ready(context)).await?;
        let flags = libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;
        let Ok(accepted) = ready.try_io(|it| SockRef::from(it.get_ref()).accept4(flags)) else {
            continue;
        };
        // An `accept` that finds no connection costs far more than a `poll`, because it first allocates a socket.
        if !sys::is_readable(listener.get_ref().as_fd()) {
            ready.clear_ready();
        }
        let (socket, peer) = accepted?;
        return Ok((socket.into(), peer.as_socket().ok_or(io::ErrorKind::ConnectionAborted)?));
    }
}

/// Repeats `accept` until it succeeds.
pub(super) async fn next<T>(
    accept: impl AsyncFn() -> io::Result<T>,
    counters: &StreamCounters,
) -> T {
    let mut is_logged = false;
    loop {
        match accept().await {
            Ok(accepted) => return accepted,
            // The client disconnected before it was accepted. Retry immediately, since another client may be waiting.
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
            Err(error) => {
                counters.accept_failed.add();
                if !std::mem::replace(&mut is_logged, true) {
                    tracing::warn!(%error, "cannot accept DNS connections; retrying");
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use tokio::time::Instant;

    /// Accepts a connection after twenty errors with `code`. Returns the elapsed time and the number of counted errors.
    async fn accept_after_errors(code: i32) -> (Duration, u64) {
        let (start, calls, counters) = (Instant::now(), Cell::new(0), StreamCounters::default());
        let accept = async || match calls.replace(calls.get() + 1) {
            ..20 => Err(io::Error::from_raw_os_error(code)),
            _ => Ok("connection"),
        };
        assert_eq!(next(accept, &counters).await, "connection");
        (start.elapsed(), counters.accept_failed.get())
    }

    #[tokio::test(start_paused = true)]
    async fn aborted_connection_causes_no_delay() {
        assert_eq!(accept_after_errors(libc::ECONNABORTED).await, (Duration::ZERO, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn resource_errors_delay_the_retry() {
        for code in [libc::EMFILE, libc::ENFILE, libc::ENOMEM, libc::ENOBUFS] {
            assert_eq!(accept_after_errors(code).await, (20 * RETRY_DELAY, 20), "{code}");
        }
    }
}
