//! Turns a query into its response, without sockets, clocks or allocation.
//!
//! ```text
//! header -> question (lower + hash) -> OPT -> names.find -> static body ---------.
//!    |           |                                 |                              copy body,
//!    |           `- FORMERR                        `-> steered: class of the      then OPT,
//!    `- Slow (unusual) / Drop (no query)                client -> row -> draw --' then header
//! ```
//!
//! The diagram shows two phases. The first parses the query and looks up its name. The second writes a pre-encoded
//! response body, which for a steered name is drawn from the weighted answers for the client's class.
//!
//! TCP, the slow path, tests and fuzzers call [`answer()`], which runs both phases. UDP first parses a whole
//! [batch](parse_batch) and then writes each [answer](answer_parsed). All mutable state is in the [`Worker`], and all
//! DNS data is in the [`Published`](crate::compile::Published) serving set.
//!
//! # Adding features
//!
//! New features must not change the flow above. `benches/answer` limits the instructions that each feature costs, both
//! for queries that use it and for queries that do not.
//!
//! | what | where | may cost |
//! |---|---|---|
//! | more filters | in `steer` and `compile`: rows and classes, never here | 0 |

mod alias;
mod cookies;
pub mod counters;
mod cut_short;
mod draws;
mod dry_run;
mod engine;
mod identity;
mod no_records;
pub mod parsed_query;
mod question_ring;
mod redirect;
mod reply;
mod sampled_queries;
mod serial;
mod signed;
mod steered;
mod worker;

pub use counters::Counters;
pub use cut_short::truncate_response;
pub use draws::SharedSequences;
pub use dry_run::{DryRun, Response};
pub use engine::{Disposition, Meta, Staleness, answer, answer_parsed, servfail_after_panic};
pub use identity::Identity;
pub use parsed_query::{Incoming, ParsedQuery, parse_batch};
pub use question_ring::QuestionRing;
pub use sampled_queries::SampleRing;
pub use worker::Worker;
