//! The serving set: the immutable value from which all queries are answered until it is replaced.

use super::decision::answer_bodies::AnswerBodies;
use super::decision::client_hash::StickySalts;
use super::decision::table::Table;
use super::dnssec::signed_answers::SignedAnswers;
use super::names::Names;
use crate::wire::name;
use geo::ClassTable;
pub use gslb_state::Revision;
use std::net::IpAddr;
use std::sync::Arc;

/// The data for answering a steered name. Its [`SteeredId`](super::SteeredId) is its index in the serving set.
#[derive(Clone, Debug)]
pub struct Steered {
    /// The index of the map in [`Published::maps`] that classifies clients. With `None`, either the table [ranks
    /// regions for each query](Table::ranked), or all clients are in class 0 and get ECS scope 0.
    pub map: Option<u16>,
    pub table: Arc<Table>,
    /// The encoded answers that the table's rows refer to.
    pub bodies: Arc<AnswerBodies>,
    /// The key that identifies the name in query statistics. It is the same on every node: see [`Steered::key_of`].
    pub key: u64,
    pub signed: Option<Arc<SignedAnswers>>,
}

impl Steered {
    /// Returns the key that identifies the name `owner` in query statistics. `owner` must be in lowercase wire format.
    pub fn key_of(owner: &[u8]) -> u64 {
        name::hash(owner, name::STABLE_SEED)
    }

    /// Returns the key for the queries that one group of a name's pools answers. The first group has the name's key.
    pub fn key_of_group(name_key: u64, group: usize) -> u64 {
        name_key ^ (group as u64) << 16
    }
}

/// The serving set. Unchanged parts are shared with the previous serving set.
#[derive(Clone, Debug)]
pub struct Published {
    /// The revision of the committed state that the serving set was built from.
    pub revision: Revision,
    /// The name table, with the static answers and the IDs of steered names.
    pub names: Arc<Names>,
    pub steered: Vec<Steered>,
    /// The class maps, which map an address to a client class and ECS scope. Names that classify clients in the same
    /// way share a map.
    pub maps: Vec<Arc<ClassTable>>,
    /// Region IDs by the region index used in rows and counters. An index must refer to the same region for the
    /// lifetime of the process, so only append to this list.
    pub regions: Arc<[Box<str>]>,
    /// The key of the weighted draw, which is the same on all nodes.
    pub draw_key: u64,
    pub sticky_salts: StickySalts,
}

impl Published {
    /// Returns the class of a client in a map, and the ECS scope.
    #[inline(always)]
    pub(crate) fn classify(
        &self,
        map: Option<u16>,
        subnet: Option<(IpAddr, u8)>,
        source: IpAddr,
    ) -> (u16, u8) {
        match (map.and_then(|map| self.maps.get(usize::from(map))), subnet) {
            (Some(map), Some((address, length))) => map.class_of_client(address, length, source),
            (Some(map), None) => (map.class_of_source(source), 0),
            (None, _) => (0, 0),
        }
    }
}
