//! The predicted answer for one client class and address family.

use crate::compile::AllDownAnswer;
use crate::compile::pool_view::Kind;
use gslb_model::{Endpoint, EndpointId, Pool, Target};
use gslb_state::{CheckResult, Checks};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The records that the clients of one class can get for one kind of query.
#[derive(Clone, Debug)]
pub struct Answer<'o> {
    pub kind: Kind,
    /// The pools of `endpoints`, or the fallback pool.
    pub pools: Vec<&'o Pool>,
    /// The endpoints that the clients can get. Their shares add up to 1.
    pub endpoints: Vec<(&'o Endpoint, f64)>,
    /// The fallback addresses, if the clients get these instead of endpoints.
    pub addresses: Vec<IpAddr>,
    /// The behaviour that applies because no region is up for these clients.
    pub all_down: Option<AllDownAnswer>,
    /// Whether the query fails: by `all_down`, or because only regions outside the fence have this address family.
    pub is_servfail: bool,
    /// The quality of the endpoints whose own checks do not show it, such as aliases to steered names.
    pub(super) rated: BTreeMap<(&'o EndpointId, &'o Target), AnswerQuality>,
}

/// The kinds of answers, from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum AnswerQuality {
    #[default]
    Healthy,
    /// The endpoint has no monitor, or no result yet.
    Unchecked,
    Fallback,
    Failing,
    Nodata,
    Servfail,
}

impl<'o> Answer<'o> {
    /// Combines the answers of several pools, each with its fraction of the queries.
    pub(super) fn mixed(kind: Kind, parts: impl Iterator<Item = (Self, f64)>) -> Self {
        let mut mixed = Self {
            kind,
            pools: Vec::new(),
            endpoints: Vec::new(),
            addresses: Vec::new(),
            all_down: None,
            is_servfail: false,
            rated: BTreeMap::new(),
        };

        let mut part_with_endpoints = 0.0;
        for (answer, part) in parts {
            if !answer.endpoints.is_empty() {
                part_with_endpoints += part;
            }
            for (endpoint, share) in answer.endpoints {
                mixed.endpoints.push((endpoint, share * part));
            }
            mixed.pools.extend(answer.pools);
            mixed.rated.extend(answer.rated);
            mixed.all_down = mixed.all_down.or(answer.all_down);
            mixed.is_servfail |= answer.is_servfail;
            mixed.addresses = answer.addresses;
        }

        // The shares must add up to 1, even if some pools return no endpoints.
        for (_, share) in &mut mixed.endpoints {
            *share /= part_with_endpoints;
        }
        mixed
    }

    /// Returns the endpoints with their pools.
    pub fn endpoints_in_pools(&self) -> impl Iterator<Item = (&'o Pool, &'o Endpoint, f64)> {
        self.endpoints
            .iter()
            .filter_map(|&(endpoint, share)| Some((self.pool_of(endpoint)?, endpoint, share)))
    }

    /// Returns the pool from which one of `endpoints` is borrowed. Comparing pointers avoids a search in each pool.
    fn pool_of(&self, endpoint: &Endpoint) -> Option<&'o Pool> {
        let pointer = std::ptr::from_ref(endpoint);
        self.pools.iter().copied().find(|pool| pool.endpoints.as_ptr_range().contains(&pointer))
    }

    /// Returns the addresses and CNAME targets that the clients can get.
    pub fn targets(&self) -> impl Iterator<Item = Target> {
        let own = self.endpoints.iter().map(|(endpoint, _)| endpoint.target.clone());
        own.chain(self.addresses.iter().copied().map(Target::Address))
    }

    /// Returns the quality and share of each endpoint, or else of the whole answer.
    pub fn qualities(&self, checks: &Checks) -> Vec<(AnswerQuality, f64)> {
        if !self.endpoints.is_empty() {
            return self
                .endpoints_in_pools()
                .map(|(pool, endpoint, share)| (self.quality_of(checks, pool, endpoint), share))
                .collect();
        }

        let quality = if !self.addresses.is_empty() {
            AnswerQuality::Fallback
        } else if self.is_servfail {
            AnswerQuality::Servfail
        } else {
            AnswerQuality::Nodata
        };
        vec![(quality, 1.0)]
    }

    fn quality_of(&self, checks: &Checks, pool: &Pool, endpoint: &Endpoint) -> AnswerQuality {
        if let Some(quality) = self.rated.get(&(&endpoint.id, &endpoint.target)) {
            return *quality;
        }
        match checks.result(pool, endpoint) {
            CheckResult::Failing => AnswerQuality::Failing,
            _ if self.all_down == Some(AllDownAnswer::Fallback) => AnswerQuality::Fallback,
            CheckResult::Passing => AnswerQuality::Healthy,
            CheckResult::NoResult | CheckResult::Unchecked => AnswerQuality::Unchecked,
        }
    }
}
