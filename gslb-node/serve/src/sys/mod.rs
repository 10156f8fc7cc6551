//! System calls that the standard library does not provide. This is the only module on the query path that uses
//! `unsafe`.

mod batch;
mod options;
mod process;

pub(crate) use batch::{BUFFER_SIZE, Batch, Control, WIDTH, send_one, wait_readable};
pub use options::set_option;
pub(crate) use options::{drops, enable_packet_info, steer_by_cpu, tune};
pub use process::{limit_malloc_thresholds, release_free_memory};
pub(crate) use process::{pin_to_cpu, raise_priority};
