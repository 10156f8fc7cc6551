//! The serving set: one immutable value from which every query of a moment is answered.

use super::decision::answer_bodies::AnswerBodies;
use super::decision::table::Table;
use super::dnssec::signed_answers::SignedAnswers;
use super::names::Names;
use crate::wire::name;
use geo::ClassTable;
pub use gslb_state::Revision;
use std::sync::Arc;

/// How a steered name is answered; its [`SteeredId`](super::SteeredId) is its index.
#[derive(Clone, Debug)]
pub struct Steered {
    /// The index of the map in [`Published::maps`] that classifies clients. With `None`, all clients are in
    /// class 0 and the scope is 0, unless the table [ranks regions for each query](Table::ranked).
    pub map: Option<u16>,
    pub table: Arc<Table>,
    /// What the rows lead to, encoded.
    pub bodies: Arc<AnswerBodies>,
    /// Stands for the name where queries are counted, equal on every node: see [`Steered::key_of`].
    pub key: u64,
    pub signed: Option<Arc<SignedAnswers>>,
}

impl Steered {
    /// The key of a name in lower-cased wire form.
    pub fn key_of(owner: &[u8]) -> u64 {
        name::hash(owner, name::STABLE_SEED)
    }
}

/// The serving set. Its parts are shared with the set before it where they did not change.
#[derive(Clone, Debug)]
pub struct Published {
    /// The agreed state that it was built from.
    pub revision: Revision,
    /// Names, static bodies, and which names are steered.
    pub names: Arc<Names>,
    pub steered: Vec<Steered>,
    /// Address to class and scope, one for each set of names that tell clients apart alike.
    pub maps: Vec<Arc<ClassTable>>,
    /// What the region indexes of the rows mean, for the counters. An index must go on meaning the
    /// same region for as long as the process runs; add new ones at the end.
    pub regions: Arc<[Box<str>]>,
    /// The agreed key of the weighted draw.
    pub draw_key: u64,
}
