//! One query in, one answer out: the whole data path, without a socket, a clock or an allocation.
//!
//! ```text
//! header -> question (lower + hash) -> OPT -> names.find -> static body ---------.
//!    |           |                                 |                              copy body,
//!    |           `- FORMERR                        `-> steered: class of the      then OPT,
//!    `- Slow (odd) / Drop (no query)                    client -> row -> draw --' then header
//! ```
//!
//! [`answer()`] is what TCP, the slow path, tests and fuzzers call; UDP takes the same two halves, a
//! look at a whole [batch](look_at_all) and then each [answer](answer_parsed). All that it may
//! remember is in its [`Worker`]; all that it may know is in the
//! [`Published`](crate::compile::Published) set.
//!
//! # Where later work goes
//!
//! None of it changes the shape above; `benches/answer` holds each to its price (instructions a
//! query that does not use it, and one that does).
//!
//! | what | where | may cost |
//! |---|---|---|
//! | more filters | in `steer` and `compile`: rows and classes, never here | 0 |

mod alias;
mod cookies;
pub mod counters;
mod cut_short;
mod draws;
mod engine;
mod identity;
mod no_records;
pub mod parsed_query;
mod redirect;
mod reply;
mod sampled_queries;
mod serial;
mod signed;
mod worker;

pub use counters::Counters;
pub use cut_short::cut_short;
pub use draws::SharedSequences;
pub use engine::{Meta, Staleness, Verdict, answer, answer_parsed, refuse_by_panic};
pub use identity::Identity;
pub use parsed_query::{Incoming, ParsedQuery, look_at_all};
pub use sampled_queries::SampleRing;
pub use worker::Worker;
