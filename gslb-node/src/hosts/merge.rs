//! Merges the lookup results of all nodes into the addresses that the whole cluster uses for a host name.
//!
//! Each address family gets its own [`Verdict`], which determines the addresses that join and those that stay.

use super::report::{FamilyResult, Outcome, of_family};
use super::results::ADDRESS_RETENTION;
use crate::config::Family;
use gslb_api::AnswerChange;
use gslb_data_path::compare::is_private;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Maximum number of addresses per host name. CDNs have thousands, far more than fit into an answer.
const MAX_ADDRESSES: usize = 32;

/// The conclusion from the results of all nodes for one address family.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// A majority of the members gets NXDOMAIN or NODATA. The old addresses may now belong to someone else.
    Absent,
    /// The addresses that two nodes get.
    Witnessed(Vec<IpAddr>),
    /// No address has two witnesses. These are the public addresses of the latest answers, from each node in turn.
    Union(Vec<IpAddr>),
    /// Lookups fail or have not finished, or the nodes get different private addresses.
    Undecided,
}

/// The results of all responding nodes for one address family, and the committed addresses of that family.
pub(super) struct FamilyLookups<'r> {
    pub(super) results: &'r [FamilyResult],
    pub(super) committed: Vec<IpAddr>,
    /// The number of live members.
    members: usize,
}

impl FamilyResult {
    fn has_addresses(&self) -> bool {
        self.outcome == Outcome::Addresses
    }

    /// Returns whether the node's lookups have failed for so long that its last answer no longer counts.
    fn is_stale(&self) -> bool {
        matches!(self.outcome, Outcome::Failed { duration, .. } if duration >= ADDRESS_RETENTION)
    }

    fn is_witness_of(&self, address: &IpAddr) -> bool {
        let is_absent = matches!(self.outcome, Outcome::Absent { .. });
        !is_absent && !self.is_stale() && self.now.contains(address)
    }

    fn has_seen(&self, address: &IpAddr) -> bool {
        !self.is_stale() && (self.now.contains(address) || self.lately.contains(address))
    }
}

impl<'r> FamilyLookups<'r> {
    /// Returns the lookups of IPv4 and of IPv6.
    pub(super) fn both(
        [v4, v6]: &'r [Vec<FamilyResult>; 2],
        committed: Option<&Vec<IpAddr>>,
        members: usize,
    ) -> [Self; 2] {
        [(Family::Ipv4, v4), (Family::Ipv6, v6)].map(|(family, results)| Self {
            results: results.as_slice(),
            committed: of_family(committed.into_iter().flatten(), family).collect(),
            members,
        })
    }

    /// Returns the number of nodes whose outcome matches a predicate.
    pub(super) fn count(&self, predicate: impl Fn(&Outcome) -> bool) -> usize {
        self.results.iter().filter(|result| predicate(&result.outcome)).count()
    }

    pub(super) fn is_pending(&self) -> bool {
        self.count(|outcome| *outcome == Outcome::Pending) > 0
    }

    /// Returns the number of nodes that must get an address.
    pub(super) fn witnesses(&self) -> usize {
        self.members.min(2)
    }

    pub(super) fn verdict(&self) -> Verdict {
        if self.count(|outcome| matches!(outcome, Outcome::Absent { .. })) * 2 > self.members {
            return Verdict::Absent;
        }
        let (witnessed, others): (Vec<IpAddr>, Vec<IpAddr>) =
            self.fresh_addresses().into_iter().partition(|address| {
                self.results.iter().filter(|it| it.is_witness_of(address)).count()
                    >= self.witnesses()
            });
        if !witnessed.is_empty() {
            return Verdict::Witnessed(witnessed);
        }
        // A filtering resolver answers with a private or unspecified address, which no client could reach.
        let is_public = |it: &IpAddr| !is_private(*it) && !AnswerChange::is_reserved_address(*it);
        let public: Vec<IpAddr> = others.into_iter().filter(is_public).collect();
        if public.is_empty() || !self.allows_union() {
            return Verdict::Undecided;
        }
        Verdict::Union(public)
    }

    /// Returns the addresses of the latest answers, from each node in turn, so that a limit affects all nodes alike.
    fn fresh_addresses(&self) -> Vec<IpAddr> {
        let answers = self.results.iter().filter(|result| result.has_addresses());
        let mut ranked: Vec<_> = answers.flat_map(|result| result.now.iter().enumerate()).collect();
        ranked.sort_unstable();
        let mut seen = BTreeSet::new();
        ranked.into_iter().map(|(_, address)| *address).filter(|it| seen.insert(*it)).collect()
    }

    /// Returns whether the nodes really get different answers. The answer of a single node counts only if the lookups of
    /// all others fail, and there are no committed addresses or the failures have outlasted their retention.
    fn allows_union(&self) -> bool {
        let answers = self.count(|outcome| *outcome == Outcome::Addresses);
        let is_lost = |result: &&FamilyResult| {
            let is_failing = matches!(result.outcome, Outcome::Failed { .. });
            result.is_stale() || (is_failing && self.committed.is_empty())
        };
        let lost = self.results.iter().filter(is_lost).count();
        !self.is_pending() && (answers >= 2 || (lost > 0 && answers + lost == self.results.len()))
    }

    /// Returns the addresses to use, with the committed ones first.
    fn addresses(&self, verdict: &Verdict, varies: bool) -> Vec<IpAddr> {
        let (joining, needed) = match verdict {
            Verdict::Absent => return Vec::new(),
            Verdict::Witnessed(addresses) if !varies => (addresses.as_slice(), self.witnesses()),
            Verdict::Witnessed(addresses) | Verdict::Union(addresses) => (addresses.as_slice(), 1),
            Verdict::Undecided => (&[][..], 1),
        };
        let stays = |address: &IpAddr| {
            self.results.iter().filter(|result| result.has_seen(address)).count() >= needed
        };
        let mut addresses: Vec<IpAddr> = self.committed.iter().copied().filter(stays).collect();
        addresses.extend(joining.iter().filter(|address| !self.committed.contains(address)));
        match addresses.is_empty() || !self.results.iter().any(FamilyResult::has_addresses) {
            true => self.committed.clone(),
            false => addresses,
        }
    }
}

/// Returns the sorted addresses to use for a host name, or `None` if the lookups have not provided any so far.
///
/// An address stays while two nodes have seen it in the last few minutes. One node is enough for a family whose
/// verdict is a union, and for a name whose answers have recently differed between the nodes (`varies`).
pub(super) fn merge_lookups(
    [v4, v6]: &[FamilyLookups<'_>; 2],
    verdicts: &[Verdict; 2],
    varies: bool,
) -> Option<Vec<IpAddr>> {
    let is_new = v4.committed.is_empty() && v6.committed.is_empty();
    let [v4_verdict, v6_verdict] = verdicts;
    let (mut all, mut v6) = (v4.addresses(v4_verdict, varies), v6.addresses(v6_verdict, varies));
    if all.is_empty() && v6.is_empty() && is_new && verdicts.contains(&Verdict::Undecided) {
        return None;
    }
    // Each family can have at least half of the limit.
    all.truncate(MAX_ADDRESSES - v6.len().min(MAX_ADDRESSES / 2));
    v6.truncate(MAX_ADDRESSES - all.len());
    all.append(&mut v6);
    all.sort_unstable();
    Some(all)
}
