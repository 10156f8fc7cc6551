//! The parts of the load generator in `tests/bench` that do no I/O, and so can be unit-tested. The diagram shows the
//! four modules that each query passes through, and the list below it has the other modules.
//!
//! ```text
//! random     --->  template  --->  flight  --->  verdict     the life cycle of a query
//! (generated)      (written)       (tracked)     (checked)
//!
//! pacer      schedules queries at a fixed rate
//! histogram  response latencies
//! quartiles  median and quartiles over many time slices
//! question   end offset and fingerprint of a message's question
//! reply      the bare responder's minimal answer
//! ```

pub mod flight;
pub mod histogram;
pub mod pacer;
pub mod quartiles;
pub mod question;
pub mod reply;
pub mod template;
pub mod verdict;

pub use gslb_tools::random;
