//! System calls that the standard library does not provide. This is the only module of the crate that uses `unsafe`.

mod batch;
mod options;
mod poll;
mod process;

pub(crate) use batch::{BUFFER_SIZE, Batch, Control, Datagram, WIDTH, send_one};
pub use options::set_option;
pub(crate) use options::{drops, enable_packet_info, steer_by_cpu, tune};
pub(crate) use poll::{PollSet, is_readable, register};
pub use process::{leave_real_time_class, limit_malloc_thresholds, release_free_memory};
pub(crate) use process::{pin_to_cpu, raise_priority};
