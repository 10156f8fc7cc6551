//! Predicts the answers of a group without compiling it. The reports in `outlook` and aliases to steered names use it.
//!
//! `pool` runs the steering code for one pool, and `groups` combines the pools into an `answer` for one client.

mod answer;
mod groups;
mod pool;
mod sample_clients;

pub use answer::{Answer, AnswerQuality};
pub use groups::{ClientClass, Outlook};
pub(crate) use groups::{Outlooks, join_ranks};
pub use pool::Shares;
pub(crate) use pool::share_of;
pub use sample_clients::SampleClient;
