//! Receives DNS queries and sends their answers with AF_XDP, which bypasses the kernel's IP stack.
//!
//! ```text
//! device -> program -> a plain query for a served address -> queue: check the frame, answer in place -> device
//!                 |--> a response, or less than a DNS header -> dropped
//!                 `--> anything else -> the kernel and its sockets
//! ```
//!
//! An [`Attachment`] holds the program of one [`Device`], and opens a [`Queue`] for each receive queue. The caller
//! provides the threads and the answers. File descriptors own all kernel objects, so nothing outlives the process.

#![cfg(target_os = "linux")]

pub mod assembler;
mod attachment;
mod device;
mod error;
mod flush;
mod frame;
mod program;
mod queue;
mod sys;
mod watchdog;

pub use attachment::{ADDRESSES_MAX, Attachment, Mode, Totals};
pub use device::{Device, interface_addresses};
pub use error::XdpError;
pub use frame::Packet;
pub use queue::Queue;
pub use sys::bpf;
pub use sys::socket::frame_bytes;
