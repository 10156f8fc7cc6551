//! The predicted answer for one client class and address family.

use crate::compile::AllDownAnswer;
use crate::compile::pool_view::Kind;
use gslb_model::{Endpoint, EndpointId, Pool, Target};
use gslb_state::{CheckResult, Checks};
use std::collections::BTreeMap;
use std::net::IpAddr;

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
        let (pools, endpoints, addresses) = (Vec::new(), Vec::new(), Vec::new());
        let mut all = Self {
            kind,
            pools,
            endpoints,
            addresses,
            all_down: None,
            is_servfail: false,
            rated: BTreeMap::new(),
        };
        let mut answered = 0.0;
        for (answer, part) in parts {
            answered += if answer.endpoints.is_empty() { 0.0 } else { part };
            all.pools.extend(answer.pools);
            all.rated.extend(answer.rated);
            all.endpoints
                .extend(answer.endpoints.into_iter().map(|(it, share)| (it, share * part)));
            all.all_down = all.all_down.or(answer.all_down);
            all.is_servfail |= answer.is_servfail;
            all.addresses = answer.addresses;
        }
        all.endpoints.iter_mut().for_each(|(_, share)| *share /= answered);
        all
    }

    /// Returns the endpoints with their pools.
    pub fn endpoints_in_pools(&self) -> impl Iterator<Item = (&'o Pool, &'o Endpoint, f64)> {
        self.endpoints.iter().filter_map(|&(endpoint, share)| {
            let has_it = |pool: &&&Pool| {
                pool.endpoints.as_ptr_range().contains(&std::ptr::from_ref(endpoint))
            };
            Some((*self.pools.iter().find(has_it)?, endpoint, share))
        })
    }

    /// Returns the addresses and CNAME targets that the clients can get.
    pub fn targets(&self) -> impl Iterator<Item = Target> {
        let own = self.endpoints.iter().map(|(endpoint, _)| endpoint.target.clone());
        own.chain(self.addresses.iter().copied().map(Target::Address))
    }

    /// Returns the quality and share of each endpoint, or else of the whole answer.
    pub fn qualities(&self, checks: &Checks) -> Vec<(AnswerQuality, f64)> {
        let rate = |(pool, endpoint, share): (_, &Endpoint, _)| match checks.result(pool, endpoint)
        {
            _ if let Some(known) = self.rated.get(&(&endpoint.id, &endpoint.target)) => {
                (*known, share)
            }
            CheckResult::Failing => (AnswerQuality::Failing, share),
            _ if self.all_down == Some(AllDownAnswer::Fallback) => (AnswerQuality::Fallback, share),
            CheckResult::Passing => (AnswerQuality::Healthy, share),
            CheckResult::NoResult | CheckResult::Unchecked => (AnswerQuality::Unchecked, share),
        };
        match () {
            _ if !self.endpoints.is_empty() => self.endpoints_in_pools().map(rate).collect(),
            _ if !self.addresses.is_empty() => vec![(AnswerQuality::Fallback, 1.0)],
            _ if self.is_servfail => vec![(AnswerQuality::Servfail, 1.0)],
            _ => vec![(AnswerQuality::Nodata, 1.0)],
        }
    }
}
