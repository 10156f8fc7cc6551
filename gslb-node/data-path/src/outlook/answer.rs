//! The predicted answer for one client class and address family.

use crate::compile::AllDownAnswer;
use crate::compile::pool_view::Kind;
use gslb_model::{Endpoint, Pool, Target};
use gslb_state::{CheckResult, Checks};
use std::net::IpAddr;

#[derive(Clone, Debug)]
pub struct Answer<'o> {
    pub kind: Kind,
    /// The pool of `endpoints`, which may be the fallback pool.
    pub pool: &'o Pool,
    /// The endpoints that the clients can get. Their shares add up to 1.
    pub endpoints: Vec<(&'o Endpoint, f64)>,
    /// The fallback addresses, if the clients get these instead of endpoints.
    pub addresses: Vec<IpAddr>,
    /// The behaviour that applies because no region is up for these clients.
    pub all_down: Option<AllDownAnswer>,
    /// Whether the query fails: by `all_down`, or because only regions outside the fence have this address family.
    pub is_servfail: bool,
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

impl Answer<'_> {
    /// Returns the addresses and CNAME targets that the clients can get.
    pub fn targets(&self) -> impl Iterator<Item = Target> {
        let own = self.endpoints.iter().map(|(endpoint, _)| endpoint.target.clone());
        own.chain(self.addresses.iter().copied().map(Target::Address))
    }

    /// Returns the quality and share of each endpoint, or else of the whole answer.
    pub fn qualities(&self, checks: &Checks) -> Vec<(AnswerQuality, f64)> {
        let rate = |(endpoint, share): &(&Endpoint, f64)| match checks.result(self.pool, endpoint) {
            CheckResult::Failing => (AnswerQuality::Failing, *share),
            _ if self.all_down == Some(AllDownAnswer::Fallback) => {
                (AnswerQuality::Fallback, *share)
            }
            CheckResult::Passing => (AnswerQuality::Healthy, *share),
            CheckResult::NoResult | CheckResult::Unchecked => (AnswerQuality::Unchecked, *share),
        };
        match () {
            _ if !self.endpoints.is_empty() => self.endpoints.iter().map(rate).collect(),
            _ if !self.addresses.is_empty() => vec![(AnswerQuality::Fallback, 1.0)],
            _ if self.is_servfail => vec![(AnswerQuality::Servfail, 1.0)],
            _ => vec![(AnswerQuality::Nodata, 1.0)],
        }
    }
}
