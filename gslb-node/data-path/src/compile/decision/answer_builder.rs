//! Encodes addresses, aliases and other records as the weighted answers of one decision table.

use super::answer_bodies::{AnswerBodiesBuilder, AnswerId};
use super::answer_source::Outcome;
use super::decisions::{RegionAnswers, TableAndBodies};
use super::region_records::RegionRecordSet;
use super::sample::{AnswerSize, SHARE_SCALE, paired, subsets};
use super::table::{Answers, TableBuilder, TableError, WeightedAnswer};
use crate::compile::maps::Classes;
use crate::compile::ranked::Ranked;
use crate::wire::code::rtype;
use gslb_model::{Endpoint, Target};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// The IPv4 and the IPv6 addresses of an answer, with their weights.
type ByFamily = [Vec<(IpAddr, u16)>; 2];

/// Splits addresses by family and gives them equal weights.
fn equally_weighted(addresses: &[IpAddr]) -> ByFamily {
    let (v4, v6) = addresses.iter().map(|address| (*address, 1)).partition(|(a, _)| a.is_ipv4());
    [v4, v6]
}

pub(super) struct AnswerBuilder {
    pub(super) rows: TableBuilder,
    pub(super) bodies: AnswerBodiesBuilder,
    pub(super) ttl: u32,
    pub(super) size: AnswerSize,
}

impl AnswerBuilder {
    pub(super) fn new(ttl: u32, size: AnswerSize) -> Self {
        Self { rows: TableBuilder::default(), bodies: AnswerBodiesBuilder::default(), ttl, size }
    }

    /// Encodes an answer with records of a type other than A and AAAA.
    pub(super) fn records(
        &mut self,
        rtype: u16,
        rdatas: &BTreeSet<Vec<u8>>,
    ) -> Result<RegionAnswers, TableError> {
        if rdatas.is_empty() {
            return Ok(vec![(Answers::Nodata { ttl_s: self.ttl }, SHARE_SCALE)]);
        }
        let rdatas: Vec<&Vec<u8>> = rdatas.iter().collect();
        // Use `Answers::Alias`, because that variant is returned for every query type.
        Ok(vec![(Answers::Alias(self.bodies.add(rtype, self.ttl, &rdatas)?), SHARE_SCALE)])
    }

    /// Encodes the address answers of a region: one answer with all addresses, or several answers with a subset each.
    pub(super) fn addresses(
        &mut self,
        region: u16,
        [v4, v6]: &ByFamily,
    ) -> Result<RegionAnswers, TableError> {
        let v4 = self.family(region, v4, rtype::A)?;
        let v6 = self.family(region, v6, rtype::AAAA)?;
        let answer = |((a, aaaa), share)| (Answers::Addresses { a, aaaa }, share);
        Ok(paired(&v4, &v6).into_iter().map(answer).collect())
    }

    /// Encodes the answers for one address family, each with its share. Without addresses, the only answer is `None`.
    fn family(
        &mut self,
        region: u16,
        addresses: &[(IpAddr, u16)],
        rtype: u16,
    ) -> Result<Vec<(Option<AnswerId>, u32)>, TableError> {
        if addresses.is_empty() {
            return Ok(vec![(None, SHARE_SCALE)]);
        }
        let weights: Vec<u16> = addresses.iter().map(|(_, weight)| *weight).collect();
        let for_secondaries: Option<Arc<[Vec<u8>]>> = self
            .size
            .for_secondaries(&weights)
            .map(|indexes| distinct_rdatas(addresses, &indexes).into());

        let mut ids = Vec::new();
        for (subset, share) in subsets(&weights, self.size.for_weights(&weights)) {
            let id = self.bodies.add(rtype, self.ttl, &distinct_rdatas(addresses, &subset))?;
            if let Some(rdatas) = &for_secondaries {
                self.bodies.replace_for_secondaries(id, region, Arc::clone(rdatas));
            }
            ids.push((Some(id), share));
        }
        Ok(ids)
    }

    /// Encodes one CNAME answer for each alias endpoint, with shares proportional to the endpoint weights.
    pub(super) fn aliases(&mut self, endpoints: &[&Endpoint]) -> Result<RegionAnswers, TableError> {
        let sum: u32 = endpoints.iter().map(|e| u32::from(e.weight)).sum();
        let mut answers = Vec::new();
        for endpoint in endpoints {
            let Target::Alias(target) = &endpoint.target else { continue };
            let id = self.bodies.add(rtype::CNAME, self.ttl, &[target.wire()])?;
            let parts = (SHARE_SCALE * u32::from(endpoint.weight))
                .checked_div(sum)
                .unwrap_or(SHARE_SCALE / endpoints.len() as u32);
            answers.push((Answers::Alias(id), parts.max(1)));
        }
        Ok(answers)
    }

    /// Encodes answers that come from no region of the pool, such as fallback addresses, NODATA or SERVFAIL.
    pub(super) fn fixed(
        &mut self,
        outcome: &Outcome<'_>,
        records: Option<RegionRecordSet<'_>>,
    ) -> Result<RegionAnswers, TableError> {
        Ok(match (outcome, records) {
            // Fallback addresses replace only A and AAAA records. Other types get the records of all regions.
            (Outcome::Addresses(_), Some(records)) => {
                self.records(records.rtype, &records.all_rdatas())?
            }
            (Outcome::Addresses(addresses), None) => {
                self.addresses(WeightedAnswer::NO_REGION, &equally_weighted(addresses))?
            }
            (Outcome::Servfail, _) => vec![(Answers::Servfail, 1)],
            (Outcome::Nodata | Outcome::Regions(_), _) => {
                vec![(Answers::Nodata { ttl_s: self.ttl }, 1)]
            }
        })
    }

    /// Builds a table that gives every client class the same answers, none of which belongs to a region.
    pub(super) fn for_all(
        mut self,
        answers: &[(Answers, u32)],
        classes: &Classes,
    ) -> Result<TableAndBodies, TableError> {
        self.rows.push_row(&without_region(answers))?;
        if let Classes::Listed { classes, .. } = classes {
            (1..classes.len()).for_each(|_| self.rows.repeat(0));
        }
        Ok(self.finish(None))
    }

    pub(super) fn finish(self, ranked: Option<Ranked>) -> TableAndBodies {
        (Arc::new(self.rows.finish().with_ranked(ranked)), Arc::new(self.bodies.finish()))
    }
}

pub(super) fn without_region(answers: &[(Answers, u32)]) -> Vec<WeightedAnswer> {
    let region = WeightedAnswer::NO_REGION;
    let answer = |(answers, weight): &(Answers, u32)| WeightedAnswer {
        region,
        aaaa_region: region,
        weight: *weight,
        answers: *answers,
    };
    answers.iter().map(answer).collect()
}

/// Returns the RDATA of the addresses at `indexes`. Endpoints may share an address, but an RRset must not contain
/// duplicates (RFC 2181 5).
fn distinct_rdatas(addresses: &[(IpAddr, u16)], indexes: &[usize]) -> Vec<Vec<u8>> {
    let mut seen = BTreeSet::new();
    let chosen = indexes.iter().filter_map(|index| addresses.get(*index));
    chosen
        .filter(|(address, _)| seen.insert(*address))
        .map(|(address, _)| rdata(*address))
        .collect()
}

pub(super) fn rdata(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(v4) => v4.octets().to_vec(),
        IpAddr::V6(v6) => v6.octets().to_vec(),
    }
}
