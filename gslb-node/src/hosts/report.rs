//! The lookup results that one node reports to another.
//!
//! A report has two parts: the addresses of all names, and then the outcome of each lookup.

use crate::config::Family;
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

/// One node's addresses for a host name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LookupResult {
    /// The addresses from the latest answer of each family. A failed lookup is not an answer.
    pub now: BTreeSet<IpAddr>,
    /// Other addresses that answers contained in the last few minutes.
    pub lately: BTreeSet<IpAddr>,
}

/// The outcome of a node's latest lookup of one address family.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Outcome {
    /// The first lookup has not finished.
    #[default]
    Pending,
    /// The first lookup takes so long that the leader decides without it. No node reports this outcome.
    Unknown,
    Addresses,
    /// NXDOMAIN or NODATA. `lost_for` is the time since the family lost its addresses, if it had any.
    Absent {
        is_nx_domain: bool,
        lost_for: Option<Duration>,
    },
    /// The time since which lookups have been failing, and the latest error.
    Failed {
        duration: Duration,
        reason: String,
    },
}

/// One node's result for one address family of a host name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct FamilyResult {
    pub(super) outcome: Outcome,
    pub(super) now: BTreeSet<IpAddr>,
    pub(super) lately: BTreeSet<IpAddr>,
}

/// One node's results for all host names, with the outcomes for IPv4 and IPv6.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Report(pub(super) BTreeMap<DnsName, (LookupResult, [Outcome; 2])>);

/// The reports of the members that responded, by node ID.
pub(crate) type Reports = BTreeMap<u64, Report>;

/// The wire layout of a report. The flag of each name is unused, but 0.9 expects it.
type Encoded = (BTreeMap<DnsName, (bool, LookupResult)>, Vec<[Outcome; 2]>);

impl Report {
    pub(super) fn encode(&self) -> Vec<u8> {
        let results: BTreeMap<_, _> =
            self.0.iter().map(|(name, (result, _))| (name, (false, result))).collect();
        let outcomes: Vec<_> = self.0.values().map(|(_, outcomes)| outcomes).collect();
        postcard::to_vec(&(results, outcomes)).unwrap_or_default()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (results, outcomes): Encoded = postcard::from_bytes(bytes).ok()?;
        let entries = results
            .into_iter()
            .zip(outcomes)
            .map(|((name, (_, result)), outcomes)| (name, (result, outcomes)));
        Some(Self(entries.collect()))
    }

    /// Returns the result for one family. A name that the node does not track yet is pending.
    pub(super) fn family(&self, name: &DnsName, family: Family) -> FamilyResult {
        let Some((result, [v4, v6])) = self.0.get(name) else { return FamilyResult::default() };
        FamilyResult {
            outcome: if family == Family::Ipv4 { v4.clone() } else { v6.clone() },
            now: of_family(&result.now, family).collect(),
            lately: of_family(&result.lately, family).collect(),
        }
    }
}

/// Returns the results of all nodes for IPv4 and for IPv6, in the order of the node IDs.
pub(super) fn results_for(reports: &Reports, name: &DnsName) -> [Vec<FamilyResult>; 2] {
    Family::ALL.map(|family| reports.values().map(|report| report.family(name, family)).collect())
}

pub(super) fn of_family<'a>(
    addresses: impl IntoIterator<Item = &'a IpAddr>,
    family: Family,
) -> impl Iterator<Item = IpAddr> {
    addresses.into_iter().copied().filter(move |address| Family::from_address(*address) == family)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn result(now: &str, lately: &str) -> LookupResult {
        let all = |text: &str| text.split_whitespace().map(|it| it.parse().unwrap()).collect();
        LookupResult { now: all(now), lately: all(lately) }
    }

    #[test]
    fn report_survives_encoding() {
        let name: DnsName = "lb.example.net".parse().unwrap();
        let failed = Outcome::Failed { duration: Duration::from_secs(9), reason: "no".to_owned() };
        let found = result("192.0.2.1 2001:db8::1", "192.0.2.2");
        let report = Report([(name, (found, [failed, Outcome::Addresses]))].into());
        assert_eq!(Report::decode(&report.encode()), Some(report));
    }
}
