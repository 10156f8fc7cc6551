//! Selects a bounded sample of the endpoints that a large change adds.

use super::changed::Subject;
use gslb_model::{PoolId, RegionId, Target};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Maximum number of probed endpoints per pool, region and address family.
pub(super) const PER_GROUP_MAX: usize = 32;
/// Maximum number of probes of one address. At the rate limit per address, they start within a second.
pub(super) const PER_ADDRESS_MAX: usize = 64;
/// Maximum number of probes per node and change.
pub(super) const PROBES_MAX: usize = 1_024;

/// The endpoints that stand in for each other in a sample.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Group {
    /// Sorts the pools that working names depend on first.
    is_brief: bool,
    pool: PoolId,
    /// `None` for fallback addresses.
    region: Option<RegionId>,
    /// `None` for host names.
    is_ipv4: Option<bool>,
}

impl Group {
    pub(super) fn of(subject: &Subject) -> Self {
        Self {
            is_brief: subject.job.is_brief,
            pool: subject.pool.clone(),
            region: (!subject.is_fallback).then(|| subject.endpoint.region.clone()),
            is_ipv4: match subject.endpoint.target {
                Target::Address(address) => Some(address.is_ipv4()),
                Target::Alias(_) => None,
            },
        }
    }
}

/// Splits the subjects into the sample and the rest. Every group gets a first probe before any group gets a second.
pub(super) fn split(subjects: Vec<Subject>) -> (Vec<Subject>, Vec<Subject>) {
    let mut sizes: BTreeMap<Group, usize> = BTreeMap::new();
    let mut ranked: Vec<(usize, Group, Subject)> = Vec::with_capacity(subjects.len());
    for subject in subjects {
        let group = Group::of(&subject);
        let size = sizes.entry(group.clone()).or_default();
        ranked.push((*size, group, subject));
        *size += 1;
    }
    ranked.sort_by(|one, other| (one.0, &one.1).cmp(&(other.0, &other.1)));
    let (mut sample, mut rest) = (Vec::new(), Vec::new());
    let (mut total, mut by_address) = (0, BTreeMap::<IpAddr, usize>::new());
    for (rank, _, subject) in ranked {
        let targets = &subject.job.targets;
        // All targets of an endpoint have the same address.
        let Some(first) = targets.first() else { continue };
        let (count, used) = (targets.len(), by_address.entry(first.address.ip()).or_default());
        if rank < PER_GROUP_MAX && total + count <= PROBES_MAX && *used + count <= PER_ADDRESS_MAX {
            total += count;
            *used += count;
            sample.push(subject);
        } else {
            rest.push(subject);
        }
    }
    (sample, rest)
}
