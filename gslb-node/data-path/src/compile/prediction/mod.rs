//! Predicts the answers of a group without compiling it. The reports in `outlook` and aliases to steered names use it.
//!
//! `pool` runs the steering code for one pool, and `groups` combines the pools into an `answer` for one client.
//! `nested` follows the CNAMEs in these answers to other steered names. `sample_clients` invents the clients for
//! predictions that have no measured ones.

mod answer;
mod groups;
mod nested;
mod pool;
mod sample_clients;

pub use answer::{Answer, AnswerQuality};
pub use groups::{ClientClass, Outlook};
pub(crate) use groups::{Outlooks, join_ranks};
pub(crate) use nested::{RESOLVER_CNAMES_MAX, nested_groups};
pub use pool::Shares;
pub(crate) use pool::share_of;
pub use sample_clients::SampleClient;
