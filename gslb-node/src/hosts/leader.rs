//! The leader task that collects the nodes' lookup results and commits the addresses of host names.

use super::decision::Decisions;
use super::lookup::NamesInUse;
use super::peers::{collect_lookups, live_members};
use super::report::Outcome;
use super::{HostNames, Reports};
use crate::context::Context;
use gslb_model::DnsName;
use gslb_state::hosts::PutHosts;
use gslb_state::{Command, Hosts, State};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The first poll interval after a change that adds a name without addresses. It doubles up to `POLL_INTERVAL`.
const FIRST_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long the nodes keep resolving a name that is no longer in use, so that an `undo` finds current addresses.
const UNUSED_RETENTION: Duration = Duration::from_secs(3600);
/// How long the last report of a node counts. One missed poll must not deprive an address of its second witness.
const REPORT_RETENTION: Duration = Duration::from_secs(10);

pub(crate) async fn commit_addresses(context: &Context, own: &HostNames) {
    let (mut in_use, mut unused) = (NamesInUse::default(), UnusedNames::default());
    let (mut states, mut interval) = (context.cluster.watch(), POLL_INTERVAL);
    let (mut decisions, mut recent) = (Decisions::default(), RecentReports::default());
    loop {
        // Without a change, the timeout is the poll interval.
        let _ = timeout(interval, in_use.changed(&mut states)).await;
        interval = POLL_INTERVAL.min(interval * 2);
        let state = context.cluster.state();
        if in_use.update(&state) && in_use.names.iter().any(|name| !state.resolves(name)) {
            interval = FIRST_POLL_INTERVAL;
        }
        if in_use.names.is_empty() && state.hosts.is_empty() {
            continue;
        }
        let reports = recent.update(collect_lookups(context, own).await);
        let expired = unused.expired(&state, &in_use.names);
        let names: BTreeSet<&DnsName> = in_use.names.iter().chain(state.hosts.keys()).collect();
        let mut hosts: BTreeMap<DnsName, Option<Vec<_>>> = BTreeMap::new();
        let awaited: BTreeSet<&DnsName> =
            state.previous_targets.values().flat_map(|previous| &previous.waits_for).collect();
        decisions.retain(&names);
        let live = live_members(context);
        for name in names {
            let before = state.hosts.get(name);
            let is_awaited = awaited.contains(name) && !state.resolves(name);
            let now = decisions.decide(name, before, reports, live.len(), is_awaited);
            let now = now.map(|addresses| or_served_addresses(&state, name, addresses));
            let now = now.filter(|_| !expired.contains(name));
            if now.as_ref() != before {
                hosts.insert(name.clone(), now);
            }
        }
        if !hosts.is_empty() && depends_on_one_site(&state, &live) {
            let found = hosts.iter().filter_map(|(name, all)| Some((name.clone(), all.clone()?)));
            let completed = state.with_passing_addresses(found.collect());
            hosts.extend(completed.into_iter().map(|(name, all)| (name, Some(all))));
            hosts.retain(|name, now| now.as_ref() != state.hosts.get(name));
        }
        if !hosts.is_empty() {
            context.propose_automatic(Command::PutHosts(PutHosts { hosts })).await;
        }
    }
}

/// Returns whether a site is lost, and another one has most of the `live` members.
fn depends_on_one_site(state: &State, live: &[u64]) -> bool {
    let size = |of: u64| live.iter().filter(|id| state.site_of(**id) == state.site_of(of)).count();
    state.serving_members().any(|(id, _)| size(id) == 0)
        && live.iter().any(|id| size(*id) * 2 > live.len())
}

/// Makes the leader's decisions from one node's lookups, for a node without a quorum.
pub(crate) struct OwnLookups(Arc<HostNames>, Decisions);

impl OwnLookups {
    pub(crate) fn new(found: Arc<HostNames>) -> Self {
        Self(found, Decisions::default())
    }

    pub(crate) fn unresolved(&self) -> BTreeSet<DnsName> {
        let has_no_answer = |it: &Outcome| matches!(it, Outcome::Pending | Outcome::Failed { .. });
        let all = self.0.report().0.into_iter();
        all.filter(|(_, (_, outcomes))| outcomes.iter().all(has_no_answer))
            .map(|(name, _)| name)
            .collect()
    }

    /// Returns the host names whose addresses differ from those in `state`.
    pub(crate) fn changed(&mut self, node: u64, state: &State) -> Hosts {
        let reports = Reports::from([(node, self.0.report())]);
        let names = BTreeSet::from_iter(reports.values().flat_map(|it| it.0.keys()));
        self.1.retain(&names);
        let decide = |name: &DnsName| {
            let before = state.hosts.get(name);
            let now =
                or_served_addresses(state, name, self.1.decide(name, before, &reports, 1, false)?);
            (before != Some(&now)).then(|| (name.clone(), now))
        };
        names.into_iter().filter_map(decide).collect()
    }
}

/// Returns the `resolved` addresses of a name. If the resolvers report that a name with committed addresses does not
/// exist, returns its addresses in the cluster's secondary zone instead, because the resolvers may not see that zone.
fn or_served_addresses(state: &State, name: &DnsName, resolved: Vec<IpAddr>) -> Vec<IpAddr> {
    if !resolved.is_empty() || !state.resolves(name) {
        return resolved;
    }
    served_addresses(state, name)
}

/// Returns the sorted addresses that a name has in a secondary zone of the cluster.
pub(super) fn served_addresses(state: &State, name: &DnsName) -> Vec<IpAddr> {
    let declared = state.config.zone_of(name).filter(|zone| zone.is_secondary());
    let served = declared.and_then(|zone| state.zone(&zone.name));
    let mut addresses = served.map(|zone| zone.addresses_of(name)).unwrap_or_default();
    addresses.sort_unstable();
    addresses
}

/// The last report of each node that has responded recently.
#[derive(Default)]
struct RecentReports {
    reports: Reports,
    received: BTreeMap<u64, Instant>,
}

impl RecentReports {
    fn update(&mut self, new: Reports) -> &Reports {
        self.received.retain(|_, at| at.elapsed() < REPORT_RETENTION);
        self.received.extend(new.keys().map(|id| (*id, Instant::now())));
        self.reports.extend(new);
        self.reports.retain(|id, _| self.received.contains_key(id));
        &self.reports
    }
}

/// The names that have committed addresses but are not in use, with the time at which this leader noticed that.
#[derive(Default)]
struct UnusedNames(BTreeMap<DnsName, Instant>);

impl UnusedNames {
    /// Returns the unused names whose addresses must be removed.
    fn expired(&mut self, state: &State, in_use: &BTreeSet<DnsName>) -> BTreeSet<DnsName> {
        let unused = state.hosts.keys().filter(|name| !in_use.contains(*name));
        let since = |name: &DnsName| self.0.get(name).copied().unwrap_or_else(Instant::now);
        self.0 = unused.map(|name| (name.clone(), since(name))).collect();
        let retains = |name: &DnsName, since: &Instant| {
            state.resolves(name) && since.elapsed() < UNUSED_RETENTION
        };
        let expired = self.0.iter().filter(|(name, since)| !retains(name, since));
        expired.map(|(name, _)| name.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::merge_tests::reports;
    use crate::probe::parse_config;
    use gslb_state::Generation;
    use gslb_state::Hosts;
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    #[test]
    fn secondary_zone_overrules_nxdomain() {
        let (mut primary, mut secondary) = (TrafficFile::default(), TrafficFile::default());
        primary
            .zone("a.example")
            .records("@ 60 SOA ns1 h 1 60 60 60 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
        secondary.zone("a.example").strings("primaries", ["192.0.2.9"]);
        let own = State { config: parse_config(&primary.finish()), ..State::default() };
        let mut state = own.with_config(parse_config(&secondary.finish()));
        let name: DnsName = "ns1.a.example".parse().unwrap();
        assert!(or_served_addresses(&state, &name, Vec::new()).is_empty());
        let (served, other) = (IpAddr::from([192, 0, 2, 53]), IpAddr::from([192, 0, 2, 1]));
        state.hosts = Arc::new(Hosts::from([(name.clone(), vec![other])]));
        assert_eq!(or_served_addresses(&state, &name, Vec::new()), [served]);
        assert_eq!(or_served_addresses(&state, &name, vec![other]), [other]);
    }

    #[tokio::test(start_paused = true)]
    async fn report_outlasts_a_missed_poll() {
        let mut recent = RecentReports::default();
        recent.update(reports("1 | 1"));
        tokio::time::advance(REPORT_RETENTION / 2).await;
        assert_eq!(recent.update(reports("2")), &reports("2 | 1"));
        tokio::time::advance(REPORT_RETENTION / 2).await;
        assert_eq!(recent.update(reports("2")), &reports("2"));
    }

    #[tokio::test(start_paused = true)]
    async fn unused_name_is_retained_for_undo() {
        let [used, old, gone]: [DnsName; 3] =
            ["used.example", "old.example", "gone.example"].map(|name| name.parse().unwrap());
        let one = vec![[192, 0, 2, 1].into()];
        let hosts =
            Hosts::from([(used.clone(), one.clone()), (old.clone(), one), (gone.clone(), vec![])]);
        let state =
            State { hosts: Arc::new(hosts), generation: Generation::NEWEST, ..State::default() };
        let (in_use, mut unused) = (BTreeSet::from([used]), UnusedNames::default());
        let (only_gone, both) = (BTreeSet::from([gone.clone()]), BTreeSet::from([gone, old]));
        assert_eq!(unused.expired(&state, &in_use), only_gone);
        tokio::time::advance(UNUSED_RETENTION - Duration::from_secs(1)).await;
        assert_eq!(unused.expired(&state, &in_use), only_gone);
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(unused.expired(&state, &in_use), both);
    }
}
