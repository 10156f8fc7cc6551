//! Collects the demand (sampled query counts) of all nodes. Members fetch it from each other, and each observer reports
//! to its upstream node.
//!
//! The query counts of each node are forwarded separately, and are summed only by the node that needs the total. This
//! way an observer is counted once, with its newest report, even if it has switched to another upstream node.

use super::Capacity;
use crate::dns::sampler::Sampler;
use futures::future::join_all;
use gslb_consensus::follow::ObserverReport;
use gslb_data_path::demand::{Arrivals, Tally, WINDOW_S};
use gslb_model::host_name::HostName;
use gslb_state::State;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// Path at which a member serves its own demand and the demand of its observers to other members.
pub(crate) const PEER_PATH: &str = "/v1/demand";
/// Maximum number of lines in a member's demand tally. A line holds the query rate for one name from one location, and
/// takes about 40 bytes.
pub(super) const MEMBER_LINES_MAX: usize = 4_096;
/// Number of lines that all observers share for their demand tallies. Each observer may send at least 32 lines, so more
/// than 256 observers can exceed this total.
const OBSERVER_LINES_TOTAL: usize = 8_192;
/// Number of rates by name, type and response code that a tally may have for each allowed line. A rate takes about 16
/// bytes.
const RATES_PER_LINE: usize = 8;
/// How long the last report of an unresponsive member is still used, in ms. The member may just be busy.
const MEMBER_REPORT_MAX_AGE_MS: u64 = 60_000;
/// How long an observer's last report is used, in ms. Equal to the sampling window of queries.
const OBSERVER_REPORT_MAX_AGE_MS: u64 = WINDOW_S * 1_000;
/// How long a silent observer counts as missing from the demand, in ms. After this time it is assumed to be gone.
const OBSERVER_GONE_AFTER_MS: u64 = 3_600 * 1_000;

#[derive(Default)]
pub(crate) struct MemberDemandCache(Mutex<BTreeMap<u64, (Instant, ObserverReport)>>);

impl MemberDemandCache {
    /// Updates or reads the cached report of member `id`. If `reports` contains the member's own report, caches that
    /// report and returns `None`. Otherwise returns the cached report, unless it is too old.
    fn store_or_recall(&self, id: u64, reports: &[ObserverReport]) -> Option<ObserverReport> {
        let mut known = self.0.lock();
        if let Some(own) = reports.iter().find(|report| report.id == id) {
            known.insert(id, (Instant::now(), own.clone()));
            return None;
        }
        let (at, report) = known.get(&id)?;
        let age_ms = u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX);
        (age_ms < MEMBER_REPORT_MAX_AGE_MS).then(|| ObserverReport { age_ms, ..report.clone() })
    }
}

/// The nodes whose queries a demand has and lacks.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct DemandSources {
    /// Names of the members that reported their demand.
    pub(crate) nodes: Vec<String>,
    pub(crate) missing: Vec<String>,
    pub(crate) observers: usize,
    /// Number of observers that have not reported recently but may still be answering queries.
    pub(crate) missing_observers: usize,
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct ClusterDemand {
    pub(crate) tally: Tally,
    pub(crate) arrivals: Arrivals,
    pub(crate) sources: DemandSources,
    /// Whether a member did not respond, so that its cached report is used.
    is_fading: bool,
}

impl ClusterDemand {
    /// Combines the demand reports of all nodes. An observer that has never reported is assumed to have been silent
    /// since this node started, `up_ms` ago.
    fn new(state: &State, reports: impl Iterator<Item = ObserverReport>, up_ms: u64) -> Self {
        let mut newest: BTreeMap<u64, ObserverReport> = BTreeMap::new();
        for report in reports {
            if newest.get(&report.id).is_none_or(|known| report.age_ms < known.age_ms) {
                newest.insert(report.id, report);
            }
        }
        let tally_of = |id: &u64| Tally::decode(&newest.get(id)?.payload);
        let mut demand = Self::default();
        for (id, node) in state.serving_members() {
            match tally_of(&id) {
                Some(mut tally) => {
                    // The resolvers of a lost member move to the other nodes, whose load includes them after a minute.
                    let age_ms = newest.get(&id).map_or(0, |report| report.age_ms);
                    tally.scale(1.0 - age_ms as f64 / MEMBER_REPORT_MAX_AGE_MS as f64);
                    demand.is_fading |= age_ms > 0;
                    demand.arrivals.add(id, &tally);
                    demand.tally.add(tally);
                    demand.sources.nodes.push(node.name.clone());
                }
                None => demand.sources.missing.push(node.name.clone()),
            }
        }
        for id in state.observers.keys() {
            let silent_ms = newest.get(id).map_or(up_ms, |report| report.age_ms);
            match tally_of(id).filter(|_| silent_ms < OBSERVER_REPORT_MAX_AGE_MS) {
                Some(tally) => {
                    demand.arrivals.add(*id, &tally);
                    demand.tally.add(tally);
                    demand.sources.observers += 1;
                }
                None => {
                    demand.sources.missing_observers +=
                        usize::from(silent_ms < OBSERVER_GONE_AFTER_MS)
                }
            }
        }
        demand
    }

    /// Returns whether all nodes reported. A missing report must not be mistaken for zero demand.
    pub(crate) fn is_complete(&self) -> bool {
        self.sources.missing.is_empty() && self.sources.missing_observers == 0 && !self.is_fading
    }
}

/// Encodes a node's tally with at most `lines_max` lines, and adds the node's rates by name. This call blocks.
pub(super) fn encode_tally(tally: Tally, sampler: &Sampler, lines_max: usize) -> Vec<u8> {
    let rates_max = lines_max * RATES_PER_LINE;
    tally.thinned(lines_max).with_questions(&sampler.questions(), rates_max).encode()
}

impl Capacity {
    pub(crate) async fn own_demand(&self) -> Vec<u8> {
        let (context, sampler) = (Arc::clone(&self.context), self.sampler.clone());
        let geoip = Arc::clone(&self.geoip);
        let work = move || {
            let cluster = &context.cluster;
            let max_lines = if cluster.is_observer() {
                // Divide the tally size limit among the observers. Each observer may send between 32 and 1,024 lines.
                OBSERVER_LINES_TOTAL / cluster.state().observers.len().clamp(8, 256)
            } else {
                MEMBER_LINES_MAX
            };
            let tally = Tally::by_subnet_rule(&sampler.sample(), &geoip.table(), &cluster.state());
            encode_tally(tally, &sampler, max_lines)
        };
        // Processing a full sample is slow, so use the blocking pool.
        spawn_blocking(work).await.unwrap_or_default()
    }

    /// Returns the demand reports of this node and of the observers that replicate from it.
    async fn local_demand_reports(&self) -> Vec<ObserverReport> {
        let encoded = self.own_demand().await.into();
        let mut reports = self.context.cluster.observer_demands();
        reports.push(ObserverReport { id: self.context.node_id(), age_ms: 0, payload: encoded });
        reports
    }

    pub(crate) async fn encoded_demand_reports(&self) -> Vec<u8> {
        postcard::to_vec(&self.local_demand_reports().await).unwrap_or_default()
    }

    /// Collects the demand of all nodes that report it.
    pub(crate) async fn collect_demand(&self) -> ClusterDemand {
        self.combine(self.fetch_all_reports().await).await
    }

    pub(super) async fn fetch_all_reports(&self) -> Vec<ObserverReport> {
        let theirs = join_all(
            self.context
                .other_serving_members()
                .into_iter()
                .map(|id| self.fetch_demand_reports(id)),
        );
        let (own, theirs) = tokio::join!(self.local_demand_reports(), theirs);
        let mut reports: Vec<ObserverReport> = theirs.into_iter().flatten().collect();
        // Also store the observer reports that were fetched from other members. After a restart, this member would
        // otherwise have no such reports until its observers report again.
        self.context.cluster.remember_demands(reports.clone());
        reports.extend(own);
        reports
    }

    pub(super) async fn combine(&self, reports: Vec<ObserverReport>) -> ClusterDemand {
        let state = self.context.cluster.state();
        let up_ms = u64::try_from(self.context.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        let mut demand = ClusterDemand::new(&state, reports.into_iter(), up_ms);
        let is_nested = |host: &HostName| matches!(host, HostName::Steered(_));
        if state.own_hosts.values().any(is_nested) {
            let (tally, served) = (demand.tally.clone(), self.context.cluster.served_state());
            let marked = spawn_blocking(move || tally.with_followed(&served)).await;
            demand.tally = marked.unwrap_or(demand.tally);
        }
        demand
    }

    /// Fetches the demand reports of member `id`. Falls back to the member's cached report if the request fails.
    async fn fetch_demand_reports(&self, id: u64) -> Vec<ObserverReport> {
        let body = self.context.get_from_peer(id, PEER_PATH).await.unwrap_or_default();
        let mut reports: Vec<ObserverReport> = postcard::from_bytes(&body).unwrap_or_default();
        reports.extend(self.member_demand.store_or_recall(id, &reports));
        reports
    }
}

/// Interval at which an observer reports its demand.
pub(crate) const DEMAND_REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// Periodically sends the demand of this observer and of its downstream observers to the upstream node.
pub(crate) async fn report_demand(capacity: Arc<Capacity>) {
    let cluster = &capacity.context.cluster;
    loop {
        cluster.wait_until_fed().await;
        if let Err(error) = cluster.report_demand(capacity.own_demand().await.into()).await {
            tracing::debug!(%error, "cannot send this observer's query statistics");
        }
        sleep(DEMAND_REPORT_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use geo::PlaceTable;
    use gslb_data_path::demand::Sample;
    use gslb_state::{NodeRecord, ObserverRecord};
    use std::sync::Arc;
    use std::time::Duration;

    /// Returns a state with member 1 and observers 7 and 8.
    fn state() -> State {
        let text = || "x".to_owned();
        let member = NodeRecord { name: "n1".into(), raft: text(), api: text() };
        let observers = [7, 8].map(|id| (id, ObserverRecord::default()));
        State {
            nodes: Arc::new(BTreeMap::from([(1, member)])),
            observers: Arc::new(BTreeMap::from(observers)),
            ..State::default()
        }
    }

    fn report(id: u64, age_s: u64, seen: u64) -> ObserverReport {
        let mut tally = Tally::new(&Sample::default(), &PlaceTable::empty());
        tally.seen = seen;
        let encoded = tally.encode();
        ObserverReport { id, age_ms: age_s * 1_000, payload: encoded.into() }
    }

    #[test]
    fn only_newest_observer_report_counts() {
        // Observer 7 has switched to another member, so it has several reports, and only the newest counts. Observer 9
        // has been removed, so its report is ignored.
        let reports =
            [report(7, 40, 1_000), report(1, 0, 1), report(7, 3, 20), report(7, 9, 4_000)];
        let reports = reports.into_iter().chain([report(9, 1, 8_000), report(8, 5, 300)]);
        let demand = ClusterDemand::new(&state(), reports, 0);
        assert_eq!(
            (demand.tally.seen, demand.sources.observers, demand.sources.nodes.len()),
            (321, 2, 1)
        );
        assert!(demand.is_complete());
    }

    #[test]
    fn silent_observer_becomes_missing_then_gone() {
        let (counts, missed, gone) = ((1, 0), (0, 1), (0, 0));
        for (silent_s, up_s, expected) in [
            (Some(599), 9_000, counts),
            (Some(600), 9_000, missed),
            (Some(3_599), 9_000, missed),
            (Some(3_600), 9_000, gone),
            // An observer that has never reported counts as missing while this node has just started, and as gone once
            // this node has run for an hour.
            (None, 10, missed),
            (None, 3_600, gone),
        ] {
            let last_report = silent_s.map(|silent_s| report(7, silent_s, 50));
            let reports = last_report.into_iter().chain([report(1, 0, 1), report(8, 0, 0)]);
            let demand = ClusterDemand::new(&state(), reports, up_s * 1_000);
            let actual = (demand.sources.observers - 1, demand.sources.missing_observers);
            assert_eq!(actual, expected, "{silent_s:?} {up_s}");
            assert_eq!(
                (demand.tally.seen, demand.is_complete()),
                (1 + 50 * actual.0 as u64, actual.1 == 0)
            );
        }
    }

    #[test]
    fn busy_member_falls_back_to_cached_report() {
        let cache = MemberDemandCache::default();
        assert_eq!(cache.store_or_recall(1, &[]), None, "no report is cached yet");
        assert_eq!(cache.store_or_recall(1, &[report(7, 0, 9), report(1, 0, 5)]), None);
        let again = cache.store_or_recall(1, &[report(7, 0, 9)]).unwrap();
        assert_eq!((again.id, again.payload), (1, report(1, 0, 5).payload));
        let long_ago =
            Instant::now().checked_sub(Duration::from_millis(MEMBER_REPORT_MAX_AGE_MS)).unwrap();
        cache.0.lock().get_mut(&1).unwrap().0 = long_ago;
        assert_eq!(cache.store_or_recall(1, &[]), None);
    }

    #[test]
    fn member_without_valid_report_is_missing() {
        let mut broken = report(1, 0, 5);
        broken.payload = Arc::from([]);
        for reports in [Vec::new(), vec![broken]] {
            let demand = ClusterDemand::new(&state(), reports.into_iter(), OBSERVER_GONE_AFTER_MS);
            assert_eq!(
                (demand.sources.missing.as_slice(), demand.is_complete()),
                (&["n1".to_owned()][..], false)
            );
        }
    }
}
