//! Stores the RTTs that load balancers have reported to this node. The leader fetches them from every node.
//!
//! The samples are only kept in memory, because reporters keep sending fresh samples and the replicated table survives
//! a restart.

use super::LatencyTables;
use futures::future::join_all;
use geo::Prefix;
use gslb_model::RegionId;
use gslb_model::latency::Sample;
use gslb_sync::IgnorePoison;
use std::collections::HashMap;
use std::sync::Mutex;

/// Path at which a member serves its RTT samples to other members.
pub(crate) const PEER_PATH: &str = "/v1/round-trips";
/// Maximum number of samples that a node keeps for all reporters. A sample takes about 100 bytes.
const SAMPLES_MAX: usize = 200_000;
/// How long a sample is used, in hours.
const SAMPLE_MAX_AGE_H: u32 = 24;

/// Identifies a sample by the name of the load balancer, the client network and the region.
type Key = (String, Prefix, RegionId);

#[derive(Default)]
pub(crate) struct RttSamples(Mutex<HashMap<Key, Sample>>);

impl RttSamples {
    /// Stores the samples of a load balancer. Once the store is full, only existing samples are updated.
    pub(crate) fn add(&self, reporter: &str, samples: Vec<Sample>) {
        let mut known = self.0.lock().ignore_poison();
        for sample in samples {
            let key = (reporter.to_owned(), sample.network, sample.region.clone());
            if known.len() < SAMPLES_MAX || known.contains_key(&key) {
                known.insert(key, sample);
            }
        }
    }

    /// Drops samples that are older than a day, and returns the remaining samples with their reporters.
    fn recent(&self, hour: u32) -> Vec<(String, Sample)> {
        let mut known = self.0.lock().ignore_poison();
        known.retain(|_, sample| sample.hour + SAMPLE_MAX_AGE_H > hour);
        known.iter().map(|((reporter, ..), sample)| (reporter.clone(), sample.clone())).collect()
    }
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
        postcard::to_stdvec(&self.samples.recent(hour())).unwrap_or_default()
    }

    /// Collects the RTT samples of all reachable members.
    pub(crate) async fn cluster_samples(&self) -> Vec<Sample> {
        let theirs = self.context.other_members().into_iter().map(|id| {
            let peer = self.context.cluster.peer(id);
            async move { peer.get(PEER_PATH).await }
        });
        let answers = join_all(theirs).await.into_iter().flatten();
        let theirs = answers.filter(|(status, _)| *status == 200).flat_map(|(_, body)| {
            postcard::from_bytes::<Vec<(String, Sample)>>(&body).unwrap_or_default()
        });
        newest(self.samples.recent(hour()).into_iter().chain(theirs))
    }
}

/// Returns the number of hours since the Unix epoch.
pub(crate) fn hour() -> u32 {
    u32::try_from(gslb_clock::unix_ms() / 3_600_000).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(network: &str, connections: u32, hour: u32) -> Sample {
        let region = "fra".parse().unwrap();
        Sample { network: network.parse().unwrap(), region, tenths: 100, connections, hour }
    }

    #[test]
    fn repeated_samples_count_once_and_expire() {
        let (one, two) = (RttSamples::default(), RttSamples::default());
        one.add("lb-1", vec![sample("192.0.2.0/24", 5, 100), sample("198.51.100.0/24", 5, 70)]);
        one.add("lb-1", vec![sample("192.0.2.0/24", 9, 100)]);
        one.add("lb-2", vec![sample("192.0.2.0/24", 3, 100)]);
        two.add("lb-1", vec![sample("192.0.2.0/24", 11, 101)]);
        let reported = one.recent(101).into_iter().chain(two.recent(101));
        let mut counts: Vec<u32> =
            newest(reported).iter().map(|sample| sample.connections).collect();
        counts.sort_unstable();
        assert_eq!(counts, [3, 11]);
    }
}
