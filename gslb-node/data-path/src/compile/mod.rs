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
//! Nothing here reads a clock, a file or a random source.

mod aliases;
mod all_down_answer;
mod answer_bodies;
mod answer_source;
mod blended_rows;
pub mod bodies;
pub mod built_names;
mod chain;
mod changed_pools;
mod changes;
mod compiler;
mod cost;
mod decisions;
mod declared_names;
mod denials;
pub mod explain;
mod inputs;
mod known_tables;
mod maps;
mod name_hash;
mod name_index;
pub mod names;
pub mod pending_change;
pub mod pool_view;
pub mod published;
pub mod ranked;
mod region_records;
mod sample;
mod shares;
pub mod shortage;
mod signed_answers;
mod signed_names;
pub mod signing;
mod stand_ins;
mod steered_ids;
mod steered_records;
pub mod sticky;
pub mod subtract;
mod table;
mod tree;
mod zone;
mod zone_answer;
mod zone_compiler;
mod zone_copy;

pub use all_down_answer::AllDownAnswer;
pub use answer_bodies::{AnswerBodies, AnswerBodiesBuilder, AnswerId};
pub use answer_source::{AnswerSource, Decider, Group, Outcome, names_by_group};
pub use bodies::BodyId;
pub use compiler::{CompileFault, Compiler};
pub use maps::{Map, MissingMap};
pub use names::{Names, NamesBuilder, SteeredId};
pub use published::{Published, Steered};
pub use signed_names::{SigningBacklog, SigningLimit};
pub use signing::{Sign, Signing, ZoneKey, ZoneKeys};
pub use steered_records::SteeredRecords;
pub use subtract::OwnVerdicts;
pub use table::{Answers, Drawn, Table, TableBuilder, WeightedAnswer};
pub use zone::{SteeredSource, ZoneFault, ZoneSource};

#[cfg(test)]
mod compiler_tests;
#[cfg(test)]
mod latency_tests;
pub use zone_copy::ZoneCopy;
