//! Predicts the answers of a group without compiling it. The reports in `outlook` and aliases to steered names use it.
//!
//! `pool` runs the steering code for one pool, and `groups` combines the pools into an `answer` for one client.
//! `nested` follows the CNAMEs in these answers to other steered names. `sample_clients` invents the clients for
//! predictions that have no measured ones. `lineups` shares the decisions between predictions, through `reuse`.
//! `mix` weighs the answers to A and AAAA queries.

mod answer;
mod groups;
mod lineups;
mod mix;
mod nested;
mod pool;
mod reuse;
mod sample_clients;

pub use answer::{Answer, AnswerQuality};
pub use groups::{ClientClass, Outlook};
pub(crate) use groups::{Outlooks, join_ranks};
pub(crate) use lineups::{Lineups, baseline_state};
pub use lineups::{remember_lineups, with_own_lineups};
pub(crate) use mix::MixedRate;
pub use mix::QueryMix;
pub(crate) use nested::{RESOLVER_CNAMES_MAX, nested_groups};
pub use pool::Shares;
pub(crate) use pool::share_of;
pub(crate) use reuse::{KnownResults, Reuse};
pub use sample_clients::SampleClient;
