//! The answers of a single client class, for explanations. They come from a decision table like those that answer
//! queries, so an explanation cannot differ from the real answer.

use super::answer_bodies::AnswerBodies;
use super::answer_source::AnswerSource;
use super::client_hash::StickyClient;
use super::decisions;
use super::known_tables::KnownTables;
use super::table::{Answers, Table, WeightedAnswer};
use crate::compile::maps::Classes;
use crate::compile::pool::pool_view::{Kind, PoolView};
use crate::steer::{Basis, Ranks};
use crate::wire::code::rtype;
use gslb_model::{Endpoint, RegionId, Target};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// A decision table with one row. Its region indexes are positions in the pool.
#[derive(Default)]
pub(in crate::compile) struct ClassAnswers {
    table: Arc<Table>,
    bodies: Arc<AnswerBodies>,
}

impl ClassAnswers {
    /// Builds the answers for the clients that rank the regions as in `ranks`.
    pub(in crate::compile) fn new(source: &AnswerSource, ranks: &Ranks) -> Self {
        let classes =
            Classes::Listed { map: None, classes: Arc::from([ranks.clone()]), ranker: None };
        let index = |id: &RegionId| {
            let mut regions = source.view.regions.iter().zip(0..);
            let found = regions.find(|(region, _)| region.id == *id);
            found.map_or(WeightedAnswer::NO_REGION, |(_, index)| index)
        };
        let built = decisions::table(source, 0, &classes, index, &mut KnownTables::default(), None);
        built.map_or_else(|_| Self::default(), |(table, bodies)| Self { table, bodies })
    }

    /// Returns whether the answer depends on the network of a sticky client.
    pub(in crate::compile) fn depends_on_network(&self) -> bool {
        self.table.is_weighted(0) && self.table.sticky(0).is_some()
    }

    /// Returns whether two queries of one client for this address family can get different records.
    pub(in crate::compile) fn varies(&self, kind: Kind) -> bool {
        let ids = self.table.drawable(0).filter_map(|answers| answers.for_qtype(qtype(kind)));
        let contents = ids.filter_map(|id| self.bodies.rrset(id));
        let sets = contents.map(|(_, _, rdatas)| rdatas.into_iter().collect::<BTreeSet<_>>());
        self.table.sticky(0).is_none() && sets.collect::<BTreeSet<_>>().len() > 1
    }

    /// Returns whether the chosen regions have addresses, but none of this family.
    pub(in crate::compile) fn lacks(&self, kind: Kind) -> bool {
        self.table.drawable(0).all(|answers| {
            matches!(answers, Answers::Addresses { .. }) && answers.for_qtype(qtype(kind)).is_none()
        })
    }

    /// Returns the endpoint of `view` that a sticky client gets, or `None` if the answer is not sticky. `basis` is the
    /// health of the chosen regions.
    pub(in crate::compile) fn sticky_endpoint<'v>(
        &self,
        view: &'v PoolView,
        client: StickyClient,
        kind: Kind,
        basis: Basis,
    ) -> Option<&'v Endpoint> {
        let drawn = self.table.sticky(0)?.draw(client, qtype(kind))?;
        let (_, _, rdatas) = self.bodies.rrset(drawn.answers.for_qtype(qtype(kind))?)?;
        let rdata: &[u8] = rdatas.first()?;
        let served = |kind| view.possible_endpoints(drawn.region.into(), basis, kind);
        [Kind::Alias, kind].into_iter().flat_map(served).find(|endpoint| match &endpoint.target {
            Target::Address(IpAddr::V4(v4)) => v4.octets().as_slice() == rdata,
            Target::Address(IpAddr::V6(v6)) => v6.octets().as_slice() == rdata,
            Target::Alias(alias) => alias.wire() == rdata,
        })
    }
}

fn qtype(kind: Kind) -> u16 {
    if kind == Kind::V6 { rtype::AAAA } else { rtype::A }
}

#[cfg(test)]
impl ClassAnswers {
    /// Returns the share of each IPv4 address, if clients use the addresses of an answer equally.
    pub(in crate::compile) fn address_shares(&self) -> std::collections::BTreeMap<Vec<u8>, f64> {
        let mut shares = std::collections::BTreeMap::new();
        let draws: u32 = 1 << 14;
        for draw in (0..draws).map(|n| u64::from(n) << 50) {
            let drawn = self.table.draw(0, draw).unwrap();
            let (_, _, rdatas) =
                self.bodies.rrset(drawn.answers.for_qtype(rtype::A).unwrap()).unwrap();
            for rdata in &rdatas {
                *shares.entry(rdata.to_vec()).or_default() +=
                    1.0 / f64::from(draws) / rdatas.len() as f64;
            }
        }
        shares
    }
}
