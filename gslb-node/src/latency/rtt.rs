//! Stores the RTTs that load balancers have reported to this node. The leader fetches them from every node.
//!
//! The samples are only kept in memory, because reporters keep sending fresh samples and the replicated table survives
//! a restart.
//!
//! A rollback discards all earlier samples. Each node compares the time of the last rollback with the time that it
//! last saw, so this also works after a change of leader, and on a node that was cut off during the rollback.

use super::LatencyTables;
use futures::future::join_all;
use geo::Prefix;
use gslb_model::RegionId;
use gslb_model::latency::Sample;
use gslb_state::State;
use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Path at which a member serves its RTT samples to other members.
pub(crate) const PEER_PATH: &str = "/v1/round-trips";
/// Maximum number of samples that a node keeps for all reporters. A sample takes about 150 bytes.
const SAMPLES_MAX: usize = 200_000;
/// How long a sample is used, in hours.
const SAMPLE_MAX_AGE_H: u32 = 24;
/// How long a sample is used that arrives while the table is rolled back. The bad reporter usually runs until some
/// time after the rollback, and the other reporters send again every minute.
const HELD_SAMPLE_MAX_AGE: Duration = Duration::from_secs(120);

/// Identifies a sample by the name of the load balancer, the client network and the region.
type Key = (String, Prefix, RegionId);

#[derive(Default)]
pub(crate) struct RttSamples(Mutex<Store>);

#[derive(Default)]
struct Store {
    /// The time of the last rollback before the samples arrived.
    rolled_back_ms: u64,
    samples: HashMap<Key, Stored>,
}

struct Stored {
    sample: Sample,
    /// The name of the token that sent the sample. `None` for a certificate.
    token: Option<Arc<str>>,
    /// Set for a sample that arrived while the table was rolled back.
    expires_at: Option<Instant>,
}

impl RttSamples {
    /// Stores the samples of a load balancer, which `sender` has sent. Once the store is full, only existing samples
    /// are updated.
    pub(crate) fn add(&self, state: &State, sender: &str, reporter: &str, samples: Vec<Sample>) {
        let token = state.access.tokens.contains_key(sender).then(|| Arc::<str>::from(sender));
        let expires_at = state.latency.held.as_ref().map(|_| Instant::now() + HELD_SAMPLE_MAX_AGE);
        let mut store = self.lock(state);
        if store.rolled_back_ms != state.latency.rolled_back_ms {
            // A rollback has overtaken this request.
            return;
        }
        for sample in samples {
            let key = (reporter.to_owned(), sample.network, sample.region.clone());
            if store.samples.len() < SAMPLES_MAX || store.samples.contains_key(&key) {
                store.samples.insert(key, Stored { sample, token: token.clone(), expires_at });
            }
        }
    }

    /// Drops expired samples and those of removed tokens. Returns the remaining samples with their reporters.
    fn recent(&self, state: &State, hour: u32) -> Vec<(String, Sample)> {
        let (mut store, now) = (self.lock(state), Instant::now());
        store.samples.retain(|_, stored| {
            stored.sample.hour + SAMPLE_MAX_AGE_H > hour
                && stored.expires_at.is_none_or(|at| now <= at)
                && stored.token.as_deref().is_none_or(|name| state.access.tokens.contains_key(name))
        });
        let all = store.samples.iter();
        all.map(|((reporter, ..), stored)| (reporter.clone(), stored.sample.clone())).collect()
    }

    /// Locks the store, and empties it if `state` has a new rollback.
    fn lock(&self, state: &State) -> MutexGuard<'_, Store> {
        let (mut store, rolled_back_ms) = (self.0.lock(), state.latency.rolled_back_ms);
        if store.rolled_back_ms < rolled_back_ms {
            *store = Store { rolled_back_ms, samples: HashMap::new() };
        }
        store
    }

    /// Encodes the samples for the leader, followed by the time of the last rollback.
    fn encode(&self, state: &State, hour: u32) -> Vec<u8> {
        let message = (self.recent(state, hour), state.latency.rolled_back_ms);
        postcard::to_vec(&message).unwrap_or_default()
    }
}

/// Decodes the samples of a member. Returns `None` if the member has not yet applied the last rollback of `state`.
fn decode(body: &[u8], state: &State) -> Option<Vec<(String, Sample)>> {
    let (samples, rolled_back_ms): (_, u64) = postcard::from_bytes(body).ok()?;
    (rolled_back_ms >= state.latency.rolled_back_ms).then_some(samples)
}

/// Keeps the newest sample for each reporter, network and region. Duplicates occur when a reporter switches to another
/// node.
fn newest(reported: impl Iterator<Item = (String, Sample)>) -> Vec<Sample> {
    let mut all: HashMap<Key, Sample> = HashMap::new();
    for (reporter, sample) in reported {
        let key = (reporter, sample.network, sample.region.clone());
        let known = all.entry(key).or_insert_with(|| sample.clone());
        if (known.hour, known.connections) < (sample.hour, sample.connections) {
            *known = sample;
        }
    }
    all.into_values().collect()
}

impl LatencyTables {
    pub(crate) fn encoded_samples(&self) -> Vec<u8> {
        self.samples.encode(&self.context.cluster.state(), hour())
    }

    /// Collects the RTT samples of all reachable members.
    pub(crate) async fn cluster_samples(&self, state: &State) -> Vec<Sample> {
        let theirs = self.context.other_serving_members().into_iter().map(|id| {
            let peer = self.context.cluster.peer(id);
            async move { peer.get(PEER_PATH).await }
        });
        let answers = join_all(theirs).await.into_iter().flatten();
        let theirs = answers
            .filter(|(status, _)| *status == 200)
            .flat_map(|(_, body)| decode(&body, state).unwrap_or_default());
        newest(self.samples.recent(state, hour()).into_iter().chain(theirs))
    }
}

/// Returns the number of hours since the Unix epoch.
pub(crate) fn hour() -> u32 {
    u32::try_from(gslb_clock::unix_ms() / 3_600_000).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::latency::LatencyHold;

    fn sample(network: &str, connections: u32, hour: u32) -> Sample {
        let region = "fra".parse().unwrap();
        Sample { network: network.parse().unwrap(), region, tenths: 100, connections, hour }
    }

    #[test]
    fn repeated_samples_count_once_and_expire() {
        let state = State::default();
        let (one, two) = (RttSamples::default(), RttSamples::default());
        one.add(
            &state,
            "ann",
            "lb-1",
            vec![sample("192.0.2.0/24", 5, 100), sample("198.51.100.0/24", 5, 70)],
        );
        one.add(&state, "ann", "lb-1", vec![sample("192.0.2.0/24", 9, 100)]);
        one.add(&state, "ann", "lb-2", vec![sample("192.0.2.0/24", 3, 100)]);
        two.add(&state, "ann", "lb-1", vec![sample("192.0.2.0/24", 11, 101)]);
        let reported = one.recent(&state, 101).into_iter().chain(two.recent(&state, 101));
        let mut counts: Vec<u32> =
            newest(reported).iter().map(|sample| sample.connections).collect();
        counts.sort_unstable();
        assert_eq!(counts, [3, 11]);
    }

    #[test]
    fn rollback_discards_earlier_samples_on_every_node() {
        let (store, before) = (RttSamples::default(), State::default());
        let mut after = before.clone();
        Arc::make_mut(&mut after.latency).rolled_back_ms = 7;
        let add = |state| store.add(state, "ann", "lb", vec![sample("192.0.2.0/24", 5, 100)]);
        add(&before);
        let lagging = store.encode(&before, 100);
        assert_eq!(decode(&lagging, &before).unwrap().len(), 1);
        assert_eq!(decode(&lagging, &after), None);
        assert!(store.recent(&after, 100).is_empty());
        add(&before);
        assert!(store.recent(&after, 100).is_empty());
        add(&after);
        assert_eq!(decode(&store.encode(&after, 100), &after).unwrap().len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn samples_from_during_a_rollback_expire_early() {
        let (store, mut held) = (RttSamples::default(), State::default());
        let hold = LatencyHold { by: "ann".to_owned(), reason: "INC-7".to_owned() };
        Arc::make_mut(&mut held.latency).held = Some(hold);
        store.add(&held, "ann", "lb", vec![sample("192.0.2.0/24", 5, 100)]);
        for (time, expected) in [(HELD_SAMPLE_MAX_AGE, 1), (Duration::from_millis(1), 0)] {
            tokio::time::advance(time).await;
            assert_eq!(store.recent(&State::default(), 100).len(), expected);
        }
    }
}
