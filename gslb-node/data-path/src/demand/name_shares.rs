//! Computes how the queries for each steered name are divided among the regions.

use super::projector::Projector;
use super::tally::{Queries, Tally};
use crate::outlook::Shares;
use gslb_model::{DnsName, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, HashMap};

/// Each region's share of the queries, from 0 to 1. A region without queries has no entry.
pub type RegionShares = BTreeMap<RegionId, f64>;

/// The average of the shares of several clients, weighted by their query rates.
#[derive(Default)]
pub(super) struct ShareSum {
    queries: f64,
    by_region: BTreeMap<RegionId, f64>,
}

impl ShareSum {
    pub(super) fn add(&mut self, shares: &Shares, rate: f64) {
        self.queries += rate;
        for (region, share) in shares.iter().filter(|(_, share)| share * rate > 0.0) {
            *self.by_region.entry(region.clone()).or_default() += share * rate;
        }
    }

    pub(super) fn shares(mut self) -> RegionShares {
        self.by_region.values_mut().for_each(|rate| *rate /= self.queries);
        self.by_region
    }
}

/// Returns the shares in the answers that the clients in `tally` get in `state`. A name without sampled queries has no
/// entry.
pub fn measured_name_shares<'s>(
    tally: &Tally,
    state: &'s State,
) -> HashMap<&'s DnsName, RegionShares> {
    name_shares(tally, Projector::by_name(state))
}

/// Like [`measured_name_shares`], but follows CNAMEs to the regions in which the clients end up.
pub fn final_name_shares<'s>(
    tally: &Tally,
    state: &'s State,
) -> HashMap<&'s DnsName, RegionShares> {
    name_shares(tally, Projector::new(state))
}

fn name_shares<'s>(
    tally: &Tally,
    mut projector: Projector<'s>,
) -> HashMap<&'s DnsName, RegionShares> {
    let mut sums: HashMap<&DnsName, ShareSum> = HashMap::new();
    for Queries { name: key, client, mix, rate } in tally.lines().filter(|line| line.rate > 0.0) {
        if let Some((name, shares)) = projector.name(key).zip(projector.shares(key, client, mix)) {
            sums.entry(name).or_default().add(&shares, rate);
        }
    }
    sums.into_iter().map(|(name, sum)| (name, sum.shares())).collect()
}
