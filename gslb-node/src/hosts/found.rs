//! This node's lookup results for the host names of endpoints.

use gslb_model::DnsName;
use gslb_state::Hosts;
use gslb_sync::IgnorePoison;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;
use tokio::time::Instant;

/// How long an address is kept after it disappears from answers. Many host names rotate through their addresses.
const KEPT: Duration = Duration::from_secs(300);

#[derive(Default)]
pub struct HostNames(Mutex<BTreeMap<DnsName, Seen>>);

#[derive(Default)]
struct Seen {
    /// Each known address, with the time since which it has been missing from answers. `None` if the latest answer
    /// contained it.
    addresses: BTreeMap<IpAddr, Option<Instant>>,
    is_gone: bool,
    /// The time since which lookups have been failing, and the latest error.
    failing: Option<(Instant, String)>,
}

/// One node's lookup result for a host name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    /// Whether the latest answer was NXDOMAIN.
    pub is_gone: bool,
    /// The addresses in the latest answer that contained any.
    pub now: BTreeSet<IpAddr>,
    /// Other addresses that answers contained in the last few minutes.
    pub lately: BTreeSet<IpAddr>,
}

impl HostNames {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<DnsName, Seen>> {
        self.0.lock().ignore_poison()
    }

    /// Sets the names to track and drops all others. A new name starts with its committed addresses, so that a freshly
    /// started node does not cause their removal.
    pub(super) fn begin(&self, names: &BTreeSet<DnsName>, agreed: &Hosts) {
        let mut all = self.lock();
        all.retain(|name, _| names.contains(name));
        for name in names {
            all.entry(name.clone()).or_insert_with(|| {
                let known = agreed.get(name).into_iter().flatten();
                let addresses = known.map(|address| (*address, Some(Instant::now()))).collect();
                Seen { addresses, ..Seen::default() }
            });
        }
    }

    /// Records the answer to a lookup. `None` means NXDOMAIN.
    pub(super) fn note(&self, name: &DnsName, answer: Option<BTreeSet<IpAddr>>) {
        let mut all = self.lock();
        let Some(seen) = all.get_mut(name) else { return };
        (seen.is_gone, seen.failing) = (answer.is_none(), None);
        let Some(answer) = answer else { return };
        for (address, missing) in &mut seen.addresses {
            *missing = (!answer.contains(address)).then(|| missing.unwrap_or_else(Instant::now));
        }
        seen.addresses.retain(|_, missing| missing.is_none_or(|since| since.elapsed() < KEPT));
        seen.addresses.extend(answer.into_iter().map(|address| (address, None)));
    }

    /// Records a failed lookup. The previously resolved addresses are kept.
    pub(super) fn fail(&self, name: &DnsName, why: String) {
        if let Some(seen) = self.lock().get_mut(name) {
            let since = seen.failing.as_ref().map_or_else(Instant::now, |(since, _)| *since);
            seen.failing = Some((since, why));
        }
    }

    /// Returns the names whose lookups are failing, each with the duration of the failure and the latest error.
    pub(crate) fn failing(&self) -> Vec<(DnsName, Duration, String)> {
        let of = |(name, seen): (&DnsName, &Seen)| {
            let (since, why) = seen.failing.clone()?;
            Some((name.clone(), since.elapsed(), why))
        };
        self.lock().iter().filter_map(of).collect()
    }

    pub fn found(&self) -> BTreeMap<DnsName, Found> {
        let found = |seen: &Seen| {
            let of = |is_missing: bool| {
                let of = seen.addresses.iter().filter(|(_, since)| since.is_some() == is_missing);
                of.map(|(address, _)| *address).collect()
            };
            Found { is_gone: seen.is_gone, now: of(false), lately: of(true) }
        };
        self.lock().iter().map(|(name, seen)| (name.clone(), found(seen))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_address_stays_for_minutes_after_the_last_answer_with_it() {
        let name: DnsName = "lb.example.net".parse().unwrap();
        let [a, b, c]: [IpAddr; 3] =
            ["192.0.2.1", "192.0.2.2", "192.0.2.3"].map(|of| of.parse().unwrap());
        let names = HostNames::default();
        let agreed = Hosts::from([(name.clone(), vec![a])]);
        names.begin(&BTreeSet::from([name.clone()]), &agreed);
        let told = || names.found().remove(&name).unwrap();
        let sets = |now: &[IpAddr], lately: &[IpAddr], is_gone| Found {
            is_gone,
            now: now.iter().copied().collect(),
            lately: lately.iter().copied().collect(),
        };
        assert_eq!(told(), sets(&[], &[a], false));
        names.note(&name, Some([b].into()));
        assert_eq!(told(), sets(&[b], &[a], false));
        tokio::time::advance(KEPT / 2).await;
        names.note(&name, Some([c].into()));
        assert_eq!(told(), sets(&[c], &[a, b], false));
        tokio::time::advance(KEPT / 2).await;
        names.note(&name, Some([c].into()));
        assert_eq!(told(), sets(&[c], &[b], false));
        names.note(&name, None);
        assert_eq!(told(), sets(&[c], &[b], true));
        names.begin(&BTreeSet::new(), &agreed);
        assert!(names.found().is_empty());
    }
}
