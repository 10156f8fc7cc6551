//! Compiles the committed state into the serving set, from which queries are answered.
//!
//! ```text
//! zones + steered names -> zone (RFC 1034, 4592) -> names: hash of wire names -> slots
//!                             chain (CNAMEs)          |            |
//!                                              static body    steered id
//!                                              (bodies)            |
//!                      map: address -> class --> table[class] -> row -> drawn answer -> body
//! ```
//!
//! A static name resolves directly to its response body. For a steered name, the class map assigns the client's address
//! to a client class, and an answer is drawn from the row of that class. Region sets that exceed the limits in module
//! `maps` have no class map and no rows. Module `ranked` chooses their regions at query time.
//!
//! A **body** is the part of a response after the question. It is encoded at compile time and copied for each query. A
//! **table** has one row for each client class, and names with the same policy and pool share a table. A **row** lists
//! the weighted answers of one class, and draws follow the weights exactly. The encoded answers are stored separately,
//! in [`AnswerBodies`]. [`Published`] is the complete serving set, which is swapped atomically.
//!
//! When only records change, the affected names are recompiled into an overlay, a small table that takes precedence
//! over the main name table. See `changes`.
//!
//! `zone` compiles the names, `pool` derives the state of each pool, `decision` builds the tables, and `dnssec` signs.
//! `fences` tightens the fences for servers that cannot locate a client.
//!
//! This module reads no clock, file or random source.

pub mod bodies;
pub mod cached;
mod candidates;
mod compiler;
mod cost;
mod decision;
mod dnssec;
pub mod explain;
pub mod fences;
mod maps;
pub mod names;
pub mod pending_change;
mod pool;
pub(crate) mod prediction;
pub mod published;
pub mod ranked;
mod zone;

pub use decision::{client_hash, pool_choice, sticky};
pub use dnssec::signing;
pub use pool::pool_view;
pub use zone::built_names;

pub use bodies::BodyId;
pub use candidates::{Cause, Causes, Contender, Lineup, Reason};
pub(crate) use compiler::overlay;
pub use compiler::{CompileError, Compiler};
pub use decision::all_down_answer::AllDownAnswer;
pub use decision::answer_bodies::{AnswerBodies, AnswerBodiesBuilder, AnswerId};
pub use decision::answer_source::{AnswerSource, Decider, Outcome};
pub(crate) use decision::destinations::Destination;
pub(crate) use decision::groups::GroupKey;
pub use decision::groups::{Group, names_by_group, names_with_groups, pool_shares};
pub use decision::table::{Answers, Drawn, Table, TableBuilder, WeightedAnswer};
pub use dnssec::signed_names::{SigningBacklog, SigningLimit};
pub use maps::{Map, MissingMap};
pub use names::{Names, NamesBuilder, SteeredId};
pub use pool::changed_pools::changed_pools;
pub(crate) use pool::rulings::Service;
pub use pool::steered_records::SteeredRecords;
pub use published::{Published, Steered};
pub use signing::{Sign, Signing, ZoneKey, ZoneKeys};
pub use zone::build::{SteeredSource, ZoneError, ZoneSource};

#[cfg(test)]
mod compiler_tests;
pub use zone::zone_copy::ZoneCopy;
