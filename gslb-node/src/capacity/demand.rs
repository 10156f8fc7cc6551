//! Collects demand: members ask each other, an observer reports to its upstream node.
//!
//! Each node tells a tally of its own, and nobody adds two of them up before they come together: so the
//! newest word of an observer counts once, whoever fed it before.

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

/// Where members tell each other what they are asked for, and the observers that they feed.
pub(crate) const PEER_PATH: &str = "/v1/demand";
/// Most lines that a member tells: some 40 bytes each.
const MEMBER_LINES: usize = 4_096;
/// Lines that the observers share, so that hundreds of them cost no more than a few.
const OBSERVERS_LINES: usize = 8_192;
/// How long the last word of a member counts that does not answer now, ms: it may only be busy.
const MEMBER_WORD_MS: u64 = 60_000;
/// How long the last word of an observer counts, ms: as long as a query does.
const LAST_WORD_MS: u64 = WINDOW_S * 1_000;
/// An observer that has been silent for so long is taken for gone, ms: nobody waits for its word.
const GONE_MS: u64 = 3_600 * 1_000;

#[derive(Default)]
pub(crate) struct LastWords(Mutex<BTreeMap<u64, (Instant, ObserverReport)>>);

impl LastWords {
    /// Takes down what a member told of itself; of one that told nothing gives what it did before.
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
    /// Members that told it, by name.
    pub(crate) nodes: Vec<String>,
    pub(crate) missing: Vec<String>,
    pub(crate) observers: usize,
    /// How many have not for a while, and may still answer queries.
    pub(crate) missing_observers: usize,
}

impl ClusterDemand {
    /// Puts together what was told; a node that has run for `up_ms` would have heard whoever is there.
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

    /// Whether everybody told it: what is missing must not pass for nothing.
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
                // One alone gets no more than 1,024, and one of very many still 32.
                OBSERVERS_LINES / cluster.state().observers.len().clamp(8, 256)
            } else {
                MEMBER_LINES
            };
            let tally = Tally::new(&sampler.sample(), &geoip.table());
            tally.with_statics(&sampler.statics()).thinned(most).encode()
        };
        // A full sample takes a while: off the threads that answer requests.
        spawn_blocking(work).await.unwrap_or_default()
    }

    /// The same with what the observers told that this node feeds.
    async fn demands(&self) -> Vec<ObserverReport> {
        let said = self.own_demand().await.into();
        let mut words = self.context.cluster.observer_demands();
        words.push(ObserverReport { id: self.context.node_id(), age_ms: 0, said });
        words
    }

    pub(crate) async fn told_demands(&self) -> Vec<u8> {
        postcard::to_stdvec(&self.demands().await).unwrap_or_default()
    }

    /// What all nodes are asked for, as far as they tell it.
    pub(crate) async fn asked(&self) -> ClusterDemand {
        let state = self.context.cluster.state();
        let theirs = join_all(self.context.others().into_iter().map(|id| self.demands_of(id)));
        let (own, theirs) = tokio::join!(self.demands(), theirs);
        let theirs: Vec<ObserverReport> = theirs.into_iter().flatten().collect();
        // A member that starts anew knows nothing of its observers until they tell it again.
        self.context.cluster.remember_demands(theirs.clone());
        let up_ms = u64::try_from(self.context.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        ClusterDemand::new(&state, theirs.into_iter().chain(own), up_ms)
    }

    /// What a member tells; if it does not answer, what it told of itself a moment ago.
    async fn demands_of(&self, id: u64) -> Vec<ObserverReport> {
        let body = self.context.got_from(id, PEER_PATH).await.unwrap_or_default();
        let mut told: Vec<ObserverReport> = postcard::from_bytes(&body).unwrap_or_default();
        told.extend(self.member_demand.recall(id, &told));
        told
    }
}

/// How often an observer tells what it is asked for.
pub(crate) const DEMAND_EVERY: Duration = Duration::from_secs(10);

/// Tells what this node is asked for, and what those behind it told.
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

    /// A member 1 and the observers 7 and 8.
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
        // It left one member for another; 9 was removed.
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
            // Never heard: by a node that has just started, or that would know it.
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
        assert_eq!(words.recall(1, &[]), None, "it never told anything");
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
