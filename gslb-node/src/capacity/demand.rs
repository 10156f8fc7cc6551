//! Collects the demand (sampled query counts) of all nodes. Members fetch it from each other, and each observer reports
//! to its upstream node.
//!
//! Each node's tally is passed on separately, and tallies are only summed by the node that needs the total. An
//! observer's newest report therefore counts once, even if the observer has changed its upstream node.

use super::Capacity;
use futures::future::join_all;
use gslb_consensus::follow::ObserverReport;
use gslb_data_path::demand::{Arrivals, Tally, WINDOW_S};
use gslb_state::State;
use gslb_sync::IgnorePoison;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// Path at which a member serves its own demand and the demand of its observers to other members.
pub(crate) const PEER_PATH: &str = "/v1/demand";
/// Maximum number of lines in a member's tally. A line takes about 40 bytes.
const MEMBER_LINES: usize = 4_096;
/// Total number of tally lines for all observers, so that hundreds of observers cost no more than a few.
const OBSERVERS_LINES: usize = 8_192;
/// How long the last report of an unresponsive member is still used, in ms. The member may just be busy.
const MEMBER_WORD_MS: u64 = 60_000;
/// How long an observer's last report is used, in ms. Equal to the sampling window of queries.
const LAST_WORD_MS: u64 = WINDOW_S * 1_000;
/// Time without a report after which an observer no longer counts as missing, in ms.
const GONE_MS: u64 = 3_600 * 1_000;

#[derive(Default)]
pub(crate) struct LastWords(Mutex<BTreeMap<u64, (Instant, ObserverReport)>>);

impl LastWords {
    /// Caches the report of member `id` if `reports` contains it. Otherwise returns the cached report, unless it is too
    /// old.
    fn recall(&self, id: u64, told: &[ObserverReport]) -> Option<ObserverReport> {
        let mut known = self.0.lock().ignore_poison();
        if let Some(own) = told.iter().find(|word| word.id == id) {
            known.insert(id, (Instant::now(), own.clone()));
            return None;
        }
        let (at, word) = known.get(&id)?;
        let age_ms = u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX);
        (age_ms < MEMBER_WORD_MS).then(|| ObserverReport { age_ms, ..word.clone() })
    }
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct ClusterDemand {
    pub(crate) tally: Tally,
    pub(crate) arrivals: Arrivals,
    /// Names of the members that reported their demand.
    pub(crate) nodes: Vec<String>,
    pub(crate) missing: Vec<String>,
    pub(crate) observers: usize,
    /// Number of observers that have not reported recently but may still be answering queries.
    pub(crate) missing_observers: usize,
}

impl ClusterDemand {
    /// Combines the reports of all nodes. An observer without a report counts as silent for `up_ms`, the uptime of this
    /// node.
    fn new(state: &State, words: impl Iterator<Item = ObserverReport>, up_ms: u64) -> Self {
        let mut newest: BTreeMap<u64, ObserverReport> = BTreeMap::new();
        for word in words {
            if newest.get(&word.id).is_none_or(|known| word.age_ms < known.age_ms) {
                newest.insert(word.id, word);
            }
        }
        let told = |id: &u64| Tally::decode(&newest.get(id)?.said);
        let mut asked = Self::default();
        for (id, node) in state.nodes.iter() {
            match told(id) {
                Some(tally) => {
                    asked.arrivals.add(*id, &tally);
                    asked.tally.add(tally);
                    asked.nodes.push(node.name.clone());
                }
                None => asked.missing.push(node.name.clone()),
            }
        }
        for id in state.observers.keys() {
            let silent_ms = newest.get(id).map_or(up_ms, |word| word.age_ms);
            match told(id).filter(|_| silent_ms < LAST_WORD_MS) {
                Some(tally) => {
                    asked.arrivals.add(*id, &tally);
                    asked.tally.add(tally);
                    asked.observers += 1;
                }
                None => asked.missing_observers += usize::from(silent_ms < GONE_MS),
            }
        }
        asked
    }

    /// Returns whether all nodes reported. A missing report must not be mistaken for zero demand.
    pub(crate) fn is_whole(&self) -> bool {
        self.missing.is_empty() && self.missing_observers == 0
    }
}

impl Capacity {
    pub(crate) async fn own_demand(&self) -> Vec<u8> {
        let (context, sampler) = (Arc::clone(&self.context), self.sampler.clone());
        let geoip = Arc::clone(&self.geoip);
        let work = move || {
            let cluster = &context.cluster;
            let most = if cluster.is_observer() {
                // Each observer gets at most 1,024 lines and at least 32.
                OBSERVERS_LINES / cluster.state().observers.len().clamp(8, 256)
            } else {
                MEMBER_LINES
            };
            let tally = Tally::new(&sampler.sample(), &geoip.table());
            tally.with_statics(&sampler.statics()).thinned(most).encode()
        };
        // Processing a full sample is slow, so use the blocking pool.
        spawn_blocking(work).await.unwrap_or_default()
    }

    /// Returns the demand reports of this node and of the observers that replicate from it.
    async fn demands(&self) -> Vec<ObserverReport> {
        let said = self.own_demand().await.into();
        let mut words = self.context.cluster.observer_demands();
        words.push(ObserverReport { id: self.context.node_id(), age_ms: 0, said });
        words
    }

    pub(crate) async fn told_demands(&self) -> Vec<u8> {
        postcard::to_stdvec(&self.demands().await).unwrap_or_default()
    }

    /// Collects the demand of all nodes that report it.
    pub(crate) async fn asked(&self) -> ClusterDemand {
        let state = self.context.cluster.state();
        let theirs = join_all(self.context.others().into_iter().map(|id| self.demands_of(id)));
        let (own, theirs) = tokio::join!(self.demands(), theirs);
        let theirs: Vec<ObserverReport> = theirs.into_iter().flatten().collect();
        // Store the observers' reports that other members hold. After a restart, this member has none until its
        // observers report again.
        self.context.cluster.remember_demands(theirs.clone());
        let up_ms = u64::try_from(self.context.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        ClusterDemand::new(&state, theirs.into_iter().chain(own), up_ms)
    }

    /// Fetches the demand reports of member `id`. Falls back to the member's cached report if the request fails.
    async fn demands_of(&self, id: u64) -> Vec<ObserverReport> {
        let body = self.context.got_from(id, PEER_PATH).await.unwrap_or_default();
        let mut told: Vec<ObserverReport> = postcard::from_bytes(&body).unwrap_or_default();
        told.extend(self.member_demand.recall(id, &told));
        told
    }
}

/// Interval at which an observer reports its demand.
pub(crate) const DEMAND_EVERY: Duration = Duration::from_secs(10);

/// Periodically sends the demand of this observer and of its downstream observers to the upstream node.
pub(crate) async fn tell_demand(capacity: Arc<Capacity>) {
    let cluster = &capacity.context.cluster;
    loop {
        cluster.is_fed().await;
        if let Err(error) = cluster.tell_demand(capacity.own_demand().await.into()).await {
            tracing::debug!(%error, "cannot send this observer's query statistics");
        }
        sleep(DEMAND_EVERY).await;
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

    fn word(id: u64, age_s: u64, seen: u64) -> ObserverReport {
        let mut tally = Tally::new(&Sample::default(), &PlaceTable::empty());
        tally.seen = seen;
        let said = tally.encode();
        ObserverReport { id, age_ms: age_s * 1_000, said: said.into() }
    }

    #[test]
    fn only_the_newest_word_of_an_observer_counts_whoever_fed_it() {
        // Observer 7 has switched to another member. Observer 9 has been removed.
        let words = [word(7, 40, 1_000), word(1, 0, 1), word(7, 3, 20), word(7, 9, 4_000)];
        let words = words.into_iter().chain([word(9, 1, 8_000), word(8, 5, 300)]);
        let asked = ClusterDemand::new(&state(), words, 0);
        assert_eq!((asked.tally.seen, asked.observers, asked.nodes.len()), (321, 2, 1));
        assert!(asked.is_whole());
    }

    #[test]
    fn a_silent_observer_counts_for_a_while_is_then_missed_and_at_last_forgotten() {
        let (counts, missed, gone) = ((1, 0), (0, 1), (0, 0));
        for (silent_s, up_s, expected) in [
            (Some(599), 9_000, counts),
            (Some(600), 9_000, missed),
            (Some(3_599), 9_000, missed),
            (Some(3_600), 9_000, gone),
            // No report was ever received, either by a node that has just started or by a long-running node.
            (None, 10, missed),
            (None, 3_600, gone),
        ] {
            let heard = silent_s.map(|silent_s| word(7, silent_s, 50));
            let words = heard.into_iter().chain([word(1, 0, 1), word(8, 0, 0)]);
            let asked = ClusterDemand::new(&state(), words, up_s * 1_000);
            let told = (asked.observers - 1, asked.missing_observers);
            assert_eq!(told, expected, "{silent_s:?} {up_s}");
            assert_eq!((asked.tally.seen, asked.is_whole()), (1 + 50 * told.0 as u64, told.1 == 0));
        }
    }

    #[test]
    fn a_member_that_is_busy_counts_by_what_it_told_a_moment_ago() {
        let words = LastWords::default();
        assert_eq!(words.recall(1, &[]), None, "no report is cached yet");
        assert_eq!(words.recall(1, &[word(7, 0, 9), word(1, 0, 5)]), None);
        let again = words.recall(1, &[word(7, 0, 9)]).unwrap();
        assert_eq!((again.id, again.said), (1, word(1, 0, 5).said));
        let long_ago = Instant::now().checked_sub(Duration::from_millis(MEMBER_WORD_MS)).unwrap();
        words.0.lock().unwrap().get_mut(&1).unwrap().0 = long_ago;
        assert_eq!(words.recall(1, &[]), None);
    }

    #[test]
    fn a_member_that_tells_nothing_is_missing() {
        let mut broken = word(1, 0, 5);
        broken.said = Arc::from([]);
        for words in [Vec::new(), vec![broken]] {
            let asked = ClusterDemand::new(&state(), words.into_iter(), GONE_MS);
            assert_eq!(
                (asked.missing.as_slice(), asked.is_whole()),
                (&["n1".to_owned()][..], false)
            );
        }
    }
}
