//! This node's lookup results for the host names of endpoints.

use super::resolver::Resolver;
use gslb_model::DnsName;
use gslb_state::Hosts;
use gslb_sync::IgnorePoison;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;
use tokio::time::Instant;

/// How long an address is kept after it disappears from answers. Many host names rotate through their addresses.
const ADDRESS_RETENTION: Duration = Duration::from_secs(300);

#[derive(Default)]
pub struct HostNames {
    lookups: Mutex<BTreeMap<DnsName, LookupState>>,
    /// Set once the periodic lookups have started. Observers look up no names.
    pub(super) resolver: OnceLock<Arc<Resolver>>,
}

#[derive(Default)]
struct LookupState {
    /// Each known address, with the time since which it has been missing from answers. `None` if the latest answer
    /// contained it.
    addresses: BTreeMap<IpAddr, Option<Instant>>,
    is_gone: bool,
    /// The time since which lookups have been failing, and the latest error.
    failing: Option<(Instant, String)>,
}

/// One node's lookup result for a host name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LookupResult {
    /// Whether the latest answer was NXDOMAIN.
    pub is_gone: bool,
    /// The addresses from the latest non-empty answer.
    pub now: BTreeSet<IpAddr>,
    /// Other addresses that answers contained in the last few minutes.
    pub lately: BTreeSet<IpAddr>,
}

impl HostNames {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<DnsName, LookupState>> {
        self.lookups.lock().ignore_poison()
    }

    /// Sets the names to track and drops all others. A new name starts with its committed addresses, so that a freshly
    /// started node does not cause their removal.
    pub(super) fn set_names(&self, names: &BTreeSet<DnsName>, committed: &Hosts) {
        let mut all = self.lock();
        all.retain(|name, _| names.contains(name));
        for name in names {
            all.entry(name.clone()).or_insert_with(|| {
                let known = committed.get(name).into_iter().flatten();
                let addresses = known.map(|address| (*address, Some(Instant::now()))).collect();
                LookupState { addresses, ..LookupState::default() }
            });
        }
    }

    /// Records the answer to a lookup. `None` means NXDOMAIN.
    pub(super) fn record_answer(&self, name: &DnsName, answer: Option<BTreeSet<IpAddr>>) {
        let mut all = self.lock();
        let Some(state) = all.get_mut(name) else { return };
        (state.is_gone, state.failing) = (answer.is_none(), None);
        let Some(answer) = answer else { return };
        for (address, missing) in &mut state.addresses {
            *missing = (!answer.contains(address)).then(|| missing.unwrap_or_else(Instant::now));
        }
        state
            .addresses
            .retain(|_, missing| missing.is_none_or(|since| since.elapsed() < ADDRESS_RETENTION));
        state.addresses.extend(answer.into_iter().map(|address| (address, None)));
    }

    /// Records a failed lookup. The previously resolved addresses are kept.
    pub(super) fn record_failure(&self, name: &DnsName, reason: String) {
        if let Some(state) = self.lock().get_mut(name) {
            let since = state.failing.as_ref().map_or_else(Instant::now, |(since, _)| *since);
            state.failing = Some((since, reason));
        }
    }

    /// Returns the names whose lookups are failing, each with the duration of the failure and the latest error.
    pub(crate) fn failing(&self) -> Vec<(DnsName, Duration, String)> {
        let failure = |(name, state): (&DnsName, &LookupState)| {
            let (since, reason) = state.failing.clone()?;
            Some((name.clone(), since.elapsed(), reason))
        };
        self.lock().iter().filter_map(failure).collect()
    }

    pub fn found(&self) -> BTreeMap<DnsName, LookupResult> {
        let found = |state: &LookupState| {
            let addresses = |is_missing: bool| {
                let matching =
                    state.addresses.iter().filter(|(_, since)| since.is_some() == is_missing);
                matching.map(|(address, _)| *address).collect()
            };
            LookupResult { is_gone: state.is_gone, now: addresses(false), lately: addresses(true) }
        };
        self.lock().iter().map(|(name, state)| (name.clone(), found(state))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn address_is_retained_after_leaving_answers() {
        let name: DnsName = "lb.example.net".parse().unwrap();
        let [a, b, c]: [IpAddr; 3] =
            ["192.0.2.1", "192.0.2.2", "192.0.2.3"].map(|text| text.parse().unwrap());
        let names = HostNames::default();
        let committed = Hosts::from([(name.clone(), vec![a])]);
        names.set_names(&BTreeSet::from([name.clone()]), &committed);
        let result = || names.found().remove(&name).unwrap();
        let sets = |now: &[IpAddr], lately: &[IpAddr], is_gone| LookupResult {
            is_gone,
            now: now.iter().copied().collect(),
            lately: lately.iter().copied().collect(),
        };
        assert_eq!(result(), sets(&[], &[a], false));
        names.record_answer(&name, Some([b].into()));
        assert_eq!(result(), sets(&[b], &[a], false));
        tokio::time::advance(ADDRESS_RETENTION / 2).await;
        names.record_answer(&name, Some([c].into()));
        assert_eq!(result(), sets(&[c], &[a, b], false));
        tokio::time::advance(ADDRESS_RETENTION / 2).await;
        names.record_answer(&name, Some([c].into()));
        assert_eq!(result(), sets(&[c], &[b], false));
        names.record_answer(&name, None);
        assert_eq!(result(), sets(&[c], &[b], true));
        names.set_names(&BTreeSet::new(), &committed);
        assert!(names.found().is_empty());
    }
}
