//! Buffers and error handling for batched UDP I/O with `recvmmsg` and `sendmmsg`.

use nix::errno::Errno;
use std::io::IoSliceMut;

pub(crate) const BATCH: usize = 32;
pub(crate) const DATAGRAM_BYTES_MAX: usize = 2048;

pub(crate) type Inbox = Box<[[u8; DATAGRAM_BYTES_MAX]; BATCH]>;

pub(crate) fn inbox() -> Inbox {
    Box::new([[0; DATAGRAM_BYTES_MAX]; BATCH])
}

/// Returns the buffers as the I/O vectors that `recvmmsg` expects.
pub(crate) fn slices(inbox: &mut Inbox) -> [[IoSliceMut<'_>; 1]; BATCH] {
    inbox.each_mut().map(|buffer| [IoSliceMut::new(buffer.as_mut_slice())])
}

/// Returns whether a socket error is transient: the call would block, was interrupted, ran out of buffers, or reported
/// an ICMP error.
pub(crate) fn is_transient(error: Errno) -> bool {
    matches!(error, Errno::EAGAIN | Errno::EINTR | Errno::ECONNREFUSED | Errno::ENOBUFS)
}
