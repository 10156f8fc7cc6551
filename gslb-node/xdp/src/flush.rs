//! Decides how many system calls are needed to empty a transmit ring.

use std::io::{self, ErrorKind};

/// Maximum number of repeated calls. In copy mode, a call may send only 32 frames, so this allows a batch and a part of
/// the backlog. The limit matters for a congested device, which causes the same error.
const RETRIES_MAX: u32 = 4;

/// Calls `wake` until the kernel has taken the `waiting` frames. Returns the number of frames that the device dropped.
///
/// Only the errors show the progress, because older kernels update the ring's position late.
pub(crate) fn flush(waiting: u32, mut wake: impl FnMut() -> io::Result<()>) -> u32 {
    if waiting == 0 {
        return 0;
    }
    let (mut dropped, mut retries) = (0, 0);
    loop {
        match wake().map_err(|error| error.kind()) {
            // The kernel stops after each dropped frame.
            Err(ErrorKind::ResourceBusy) if dropped < waiting => dropped += 1,
            Err(ErrorKind::WouldBlock) if retries < RETRIES_MAX => retries += 1,
            _ => return dropped,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use libc::{EAGAIN, EBUSY, ENETDOWN};

    #[test]
    fn calls_continue_after_partial_sends_and_drops() {
        for (waiting, errors, expected_calls, expected_drops) in [
            (0, &[][..], 0, 0),
            (64, &[EAGAIN], 2, 0),
            (64, &[EBUSY, EAGAIN, EBUSY], 4, 2),
            (2, &[EBUSY; 9], 3, 2),
            (64, &[EAGAIN; 9], 5, 0),
            (64, &[ENETDOWN], 1, 0),
        ] {
            let mut calls = 0;
            let dropped = flush(waiting, || {
                calls += 1;
                errors
                    .get(calls - 1)
                    .map_or(Ok(()), |code| Err(io::Error::from_raw_os_error(*code)))
            });
            assert_eq!((calls, dropped), (expected_calls, expected_drops), "{errors:?}");
        }
    }
}
