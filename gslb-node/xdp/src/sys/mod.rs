//! System calls, and the memory that is shared with the kernel. These modules contain all `unsafe` code of the crate.

#![expect(unsafe_code, reason = "system calls and shared rings need raw pointers")]

pub mod bpf;
pub(crate) mod ioctl;
mod ring;
pub(crate) mod socket;

use std::io;

/// Converts the return value of a system call, which is negative after an error.
fn checked<T: Default + PartialOrd>(result: T) -> io::Result<T> {
    if result < T::default() { Err(io::Error::last_os_error()) } else { Ok(result) }
}
