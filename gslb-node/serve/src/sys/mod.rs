//! System calls that the standard library does not provide. This is the only module on the query path that uses
//! `unsafe`.

mod batch;
mod options;
mod process;

pub(crate) use batch::{Batch, Control, ROOM, WIDTH, send_one, wait_readable};
pub use options::set_option;
pub(crate) use options::{ask_local_address, drops, steer_by_cpu, tune};
pub use process::{give_back_memory, keep_no_large_blocks};
pub(crate) use process::{go_first, pin_to_cpu};
