//! This node's lookup results for the host names of endpoints, by address family.

use super::report::{LookupResult, Outcome, Report, of_family};
use super::resolver::{FamilyAnswer, Resolver};
use crate::config::Family;
use gslb_dns_client::stub::Answer;
use gslb_model::DnsName;
use gslb_state::Hosts;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::Instant;

/// How long an address is kept after it disappears from answers. Many host names rotate through their addresses.
pub(super) const ADDRESS_RETENTION: Duration = Duration::from_secs(300);
/// Lower and upper bound on the time between two lookups of a name, regardless of its TTL.
const MIN_INTERVAL: Duration = Duration::from_secs(5);
const MAX_INTERVAL: Duration = Duration::from_secs(300);
/// The timeout of a single lookup, for which an apply may wait.
const SINGLE_LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct HostNames {
    /// The state of IPv4 and of IPv6, by name.
    lookups: Mutex<BTreeMap<DnsName, [FamilyState; 2]>>,
    /// Set once the periodic lookups have started. Observers look up no names.
    pub(super) resolver: OnceLock<Arc<Resolver>>,
}

#[derive(Default)]
struct FamilyState {
    /// Each known address, with the time since which it has been missing from answers. `None` if the latest answer
    /// contained it.
    addresses: BTreeMap<IpAddr, Option<Instant>>,
    latest: Latest,
    /// The time of the negative answer that followed the last addresses.
    lost: Option<Instant>,
}

/// The latest lookup. `since` is the time of the first of a series of such outcomes.
#[derive(Default)]
enum Latest {
    #[default]
    Pending,
    Addresses {
        interval: Duration,
    },
    Absent {
        since: Instant,
        is_nx_domain: bool,
    },
    Failed {
        since: Instant,
        reason: String,
    },
}

impl FamilyState {
    fn record(&mut self, answer: FamilyAnswer) {
        let now = Instant::now();
        self.latest = match (answer, std::mem::take(&mut self.latest)) {
            (Err(error), Latest::Failed { since, .. }) => {
                Latest::Failed { since, reason: error.to_string() }
            }
            (Err(error), _) => Latest::Failed { since: now, reason: error.to_string() },
            (Ok((Answer::Addresses(addresses), ttl)), _) => {
                self.lost = None;
                self.replace_addresses(addresses);
                Latest::Addresses { interval: ttl.clamp(MIN_INTERVAL, MAX_INTERVAL) }
            }
            (Ok((negative, _)), before) => {
                self.lost = self.lost.or((!self.addresses.is_empty()).then_some(now));
                self.replace_addresses(BTreeSet::new());
                let since = if let Latest::Absent { since, .. } = before { since } else { now };
                Latest::Absent { since, is_nx_domain: negative == Answer::NxDomain }
            }
        };
    }

    fn replace_addresses(&mut self, answer: BTreeSet<IpAddr>) {
        self.addresses.retain(|_, missing| {
            missing.get_or_insert_with(Instant::now).elapsed() < ADDRESS_RETENTION
        });
        self.addresses.extend(answer.into_iter().map(|address| (address, None)));
    }

    fn outcome(&self) -> Outcome {
        match &self.latest {
            Latest::Pending => Outcome::Pending,
            Latest::Addresses { .. } => Outcome::Addresses,
            Latest::Absent { is_nx_domain, .. } => Outcome::Absent {
                is_nx_domain: *is_nx_domain,
                lost_for: self.lost.map(|since| since.elapsed()),
            },
            Latest::Failed { since, reason } => {
                Outcome::Failed { duration: since.elapsed(), reason: reason.clone() }
            }
        }
    }
}

impl HostNames {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<DnsName, [FamilyState; 2]>> {
        self.lookups.lock()
    }

    /// Sets the names to track and drops all others. A new name starts with its committed addresses, so that a freshly
    /// started node does not cause their removal.
    pub(super) fn set_names(&self, names: &BTreeSet<DnsName>, committed: &Hosts) {
        let mut all = self.lock();
        all.retain(|name, _| names.contains(name));
        for name in names {
            let seeded = |family: Family| {
                let known = of_family(committed.get(name).into_iter().flatten(), family);
                let addresses: BTreeMap<_, _> =
                    known.map(|address| (address, Some(Instant::now()))).collect();
                FamilyState { addresses, ..FamilyState::default() }
            };
            all.entry(name.clone()).or_insert_with(|| Family::ALL.map(seeded));
        }
    }

    /// Records the outcome of a lookup, and returns the time until the next lookup of that family.
    pub(super) fn record(&self, name: &DnsName, family: Family, answer: FamilyAnswer) -> Duration {
        let mut all = self.lock();
        let Some([v4, v6]) = all.get_mut(name) else { return MIN_INTERVAL };
        let (own, other) = if family == Family::Ipv4 { (v4, v6) } else { (v6, v4) };
        own.record(answer);
        match (&own.latest, &other.latest) {
            (Latest::Addresses { interval }, _) => *interval,
            // Many names have only one family. The lookups of the other family slow down to the same pace.
            (Latest::Absent { since, .. }, Latest::Addresses { interval }) => {
                since.elapsed().clamp(MIN_INTERVAL, *interval)
            }
            _ => MIN_INTERVAL,
        }
    }

    pub(super) fn report(&self) -> Report {
        let entry = |(name, families): (&DnsName, &[FamilyState; 2])| {
            let mut result = LookupResult::default();
            for (address, missing) in families.iter().flat_map(|family| &family.addresses) {
                match missing {
                    None => _ = result.now.insert(*address),
                    Some(since) if since.elapsed() < ADDRESS_RETENTION => {
                        result.lately.insert(*address);
                    }
                    Some(_) => {}
                }
            }
            (name.clone(), (result, families.each_ref().map(FamilyState::outcome)))
        };
        Report(self.lock().iter().map(entry).collect())
    }

    /// Looks up the addresses of a name once.
    pub(crate) async fn addresses_now(&self, name: &DnsName) -> Vec<IpAddr> {
        let Some(resolver) = self.resolver.get() else { return Vec::new() };
        let deadline = Instant::now() + SINGLE_LOOKUP_TIMEOUT;
        let lookups = Family::ALL.map(|family| resolver.look_up_family(name, family, deadline));

        let mut found = Vec::new();
        for answer in futures::future::join_all(lookups).await {
            if let Ok((Answer::Addresses(addresses), _)) = answer {
                found.extend(addresses);
            }
        }
        found
    }

    pub fn found(&self) -> BTreeMap<DnsName, LookupResult> {
        self.report().0.into_iter().map(|(name, (result, _))| (name, result)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_dns_client::stub::LookupError;
    use tokio::time::advance;

    fn tracking(committed: &[IpAddr]) -> (HostNames, DnsName) {
        let (names, name) = (HostNames::default(), "lb.example.net".parse::<DnsName>().unwrap());
        let committed = Hosts::from([(name.clone(), committed.to_vec())]);
        names.set_names(&BTreeSet::from([name.clone()]), &committed);
        (names, name)
    }

    fn found(address: IpAddr, ttl_s: u64) -> FamilyAnswer {
        Ok((Answer::Addresses([address].into()), Duration::from_secs(ttl_s)))
    }

    fn sets(now: &[IpAddr], lately: &[IpAddr]) -> LookupResult {
        let (now, lately) = (now.iter().copied().collect(), lately.iter().copied().collect());
        LookupResult { now, lately }
    }

    #[tokio::test(start_paused = true)]
    async fn address_is_retained_after_leaving_answers() {
        let [a, b, c] = [1, 2, 3].map(|last| IpAddr::from([192, 0, 2, last]));
        let (names, name) = tracking(&[a]);
        let result = || names.found().remove(&name).unwrap();
        assert_eq!(result(), sets(&[], &[a]));
        names.record(&name, Family::Ipv4, found(b, 5));
        advance(ADDRESS_RETENTION / 2).await;
        names.record(&name, Family::Ipv4, found(c, 5));
        assert_eq!(result(), sets(&[c], &[a, b]));
        advance(ADDRESS_RETENTION / 2).await;
        assert_eq!(result(), sets(&[c], &[b]));
        for family in Family::ALL {
            names.record(&name, family, Ok((Answer::NoData, Duration::ZERO)));
        }
        assert_eq!(result(), sets(&[], &[b, c]));
        let lost = |lost_for| Outcome::Absent { is_nx_domain: false, lost_for };
        assert_eq!(names.report().0[&name].1, [lost(Some(Duration::ZERO)), lost(None)]);
        names.set_names(&BTreeSet::new(), &Hosts::new());
        assert!(names.found().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn failed_family_keeps_its_addresses_and_is_retried_soon() {
        let [v4, v6]: [IpAddr; 2] = ["192.0.2.1", "2001:db8::1"].map(|it| it.parse().unwrap());
        let (names, name) = tracking(&[]);
        assert_eq!(names.record(&name, Family::Ipv4, found(v4, 4)), MIN_INTERVAL);
        for _ in 0..3 {
            assert_eq!(names.record(&name, Family::Ipv6, found(v6, 301)), MAX_INTERVAL);
            assert_eq!(names.record(&name, Family::Ipv4, Err(LookupError::Timeout)), MIN_INTERVAL);
            advance(MAX_INTERVAL).await;
        }
        let reason = LookupError::Timeout.to_string();
        let outcomes = [Outcome::Failed { duration: MAX_INTERVAL * 3, reason }, Outcome::Addresses];
        assert_eq!(names.report().0[&name], (sets(&[v4, v6], &[]), outcomes));
    }

    #[tokio::test(start_paused = true)]
    async fn lookups_of_a_missing_family_slow_down() {
        let (names, name) = tracking(&[]);
        names.record(&name, Family::Ipv4, found([192, 0, 2, 1].into(), 30));
        for expected_s in [5, 5, 10, 20, 30, 30] {
            let pause = names.record(&name, Family::Ipv6, Ok((Answer::NoData, Duration::ZERO)));
            assert_eq!(pause.as_secs(), expected_s);
            advance(pause).await;
        }
    }
}
