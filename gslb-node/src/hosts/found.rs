//! What this node finds behind host names.

use gslb_model::DnsName;
use gslb_state::Hosts;
use gslb_sync::IgnorePoison;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;
use tokio::time::Instant;

/// How long an address counts after answers stopped naming it: many names rotate through theirs.
const KEPT: Duration = Duration::from_secs(300);

#[derive(Default)]
pub struct HostNames(Mutex<BTreeMap<DnsName, Seen>>);

#[derive(Default)]
struct Seen {
    /// Since when answers lack each address; none: the newest has it.
    addresses: BTreeMap<IpAddr, Option<Instant>>,
    is_gone: bool,
    /// Since when there is no answer, and what went wrong last.
    failing: Option<(Instant, String)>,
}

/// What a node found behind a name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    /// The newest answer was that there is no such name.
    pub is_gone: bool,
    /// What the newest answer with addresses held.
    pub now: BTreeSet<IpAddr>,
    /// What else answers of the last minutes held.
    pub lately: BTreeSet<IpAddr>,
}

impl HostNames {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<DnsName, Seen>> {
        self.0.lock().ignore_poison()
    }

    /// Begins with what is agreed, so that a node which has just started takes no address away, and forgets other names.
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

    /// Notes an answer; none: there is no such name.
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

    /// Notes that there was no answer: what was found before stays.
    pub(super) fn fail(&self, name: &DnsName, why: String) {
        if let Some(seen) = self.lock().get_mut(name) {
            let since = seen.failing.as_ref().map_or_else(Instant::now, |(since, _)| *since);
            seen.failing = Some((since, why));
        }
    }

    /// The names without an answer: for how long, and why.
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
