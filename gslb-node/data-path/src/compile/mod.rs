//! Turns the agreed state into what a query is answered from.
//!
//! ```text
//! zones + steered names -> zone (RFC 1034, 4592) -> names: hash of wire names -> slots
//!                             chain (CNAMEs)          |            |
//!                                              static body    steered id
//!                                              (bodies)            |
//!                      map: address -> class --> table[class] -> row -> drawn answer -> body
//! ```
//!
//! Region sets beyond the limits in `maps` have no map and no rows: `ranked` decides for each of their queries.
//!
//! **Body**: everything of an answer after the question, encoded here and copied by a query.
//! **Table**: one row per class of a map; names with equal policy and pool share one. **Row**: the weighted answers of
//! one class, drawn exactly; what these are stands apart, in [`AnswerBodies`]. [`Published`] is the whole, swapped at once.
//!
//! When only records differ, the names that they touch are compiled again and laid over the others: see `changes`.
//!
//! `zone` compiles the names, `pool` derives the state of each pool, `decision` builds the tables, and `dnssec` signs.
//!
//! Nothing here reads a clock, a file or a random source.

pub mod bodies;
mod compiler;
mod cost;
mod decision;
mod dnssec;
pub mod explain;
mod maps;
pub mod names;
pub mod pending_change;
mod pool;
pub mod published;
pub mod ranked;
mod zone;

pub use decision::sticky;
pub use dnssec::signing;
pub use pool::{pool_view, shortage, subtract};
pub use zone::built_names;

pub use bodies::BodyId;
pub use compiler::{CompileFault, Compiler};
pub use decision::all_down_answer::AllDownAnswer;
pub use decision::answer_bodies::{AnswerBodies, AnswerBodiesBuilder, AnswerId};
pub use decision::answer_source::{AnswerSource, Decider, Group, Outcome, names_by_group};
pub use decision::table::{Answers, Drawn, Table, TableBuilder, WeightedAnswer};
pub use dnssec::signed_names::{SigningBacklog, SigningLimit};
pub use maps::{Map, MissingMap};
pub use names::{Names, NamesBuilder, SteeredId};
pub use pool::steered_records::SteeredRecords;
pub use published::{Published, Steered};
pub use signing::{Sign, Signing, ZoneKey, ZoneKeys};
pub use subtract::OwnVerdicts;
pub use zone::build::{SteeredSource, ZoneFault, ZoneSource};

#[cfg(test)]
mod compiler_tests;
pub use zone::zone_copy::ZoneCopy;
