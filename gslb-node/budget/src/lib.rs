//! Runs work within memory and CPU time limits, and aborts the work when it exceeds a limit.
//!
//! The work runs on its own thread and calls `geo::checkpoint` regularly. If a limit is exceeded at a checkpoint, the
//! thread unwinds, which frees the work's memory.
//!
//! ```text
//! sys     the global allocator counts the bytes of each thread
//! meter   run(limits, work): own thread -> geo::checkpoint -> over a limit? -> unwind, which frees everything
//! cost    memory and time used, in total and by object
//! memory  the limits of this process (RAM, cgroups, rlimits) and its distance from them
//! ```
//!
//! The work runs in this process, so it shares the active state and its results can be reused. Linking this crate
//! installs the counting global allocator.

#![cfg(target_os = "linux")]

mod cost;
mod memory;
mod meter;
mod sys;

pub use cost::{Cost, Share};
pub use memory::{MemoryHeadroom, memory_headroom, memory_limit};
pub use meter::{Limits, Measured, Stop, is_measuring, memory_in_use, run};
