//! Decision tables, which map each client class to weighted answers.
//!
//! `answer_source` runs a policy over the view of a pool. `decisions` turns the chosen regions into the rows of a
//! `table`, and `answer_bodies` holds the encoded answers that the rows refer to. `known_tables` shares one table
//! between pools that have the same decisions. `pool_choice` combines the tables of a name with several pools.
//! `answer_builder` encodes the answers of a region, and `sample` divides the region's addresses among them.
//! `destinations` marks the answers that lead through a nested name, so that they count in their final region.

pub(super) mod all_down_answer;
pub(super) mod answer_bodies;
mod answer_builder;
pub(super) mod answer_source;
mod blended_rows;
pub(super) mod class_answers;
pub mod client_hash;
pub(super) mod decisions;
pub(super) mod destinations;
pub(super) mod groups;
pub(super) mod known_tables;
pub mod pool_choice;
pub(super) mod region_records;
pub(super) mod sample;
pub mod sticky;
pub(super) mod table;

#[cfg(test)]
mod latency_tests;
