//! Keeps the last hour of each name's queries and each pool's probes in memory, by region and minute.
//!
//! Every member records the queries of the whole cluster, but only its own probes. `routes` therefore merges the
//! records of all members, which also fills the gap that a restart leaves.

pub(crate) mod routes;
#[cfg(test)]
mod tests;

use super::Capacity;
use gslb_api::{LastHourReply, ProbeDigest, RegionHour};
use gslb_clock as clock;
use gslb_data_path::demand::{Tally, final_name_shares};
use gslb_model::{DnsName, PoolId, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

const MINUTES: usize = 60;
const MINUTE_MS: u64 = 60_000;
/// How long before its end a minute is recorded. The load history then reuses the cached demand.
const LEAD_MS: u64 = 3_000;
/// Maximum number of series of each kind. Both kinds together then take about 18 MiB.
const SERIES_MAX: usize = 16_384;

/// The values of each name or pool in each region, oldest first.
type Series<K, V> = BTreeMap<(K, RegionId), Box<[V; MINUTES]>>;
/// The queries per second of a name in a region.
type Rate = ((DnsName, RegionId), f32);

pub(super) struct LastHour {
    /// The minute of the last value in each series, in minutes since 1970.
    minute: u64,
    /// Whether `queries` was recorded in each minute.
    recorded: [bool; MINUTES],
    /// Whether a value was dropped for lack of room in each minute.
    dropped: [bool; MINUTES],
    queries: Series<DnsName, f32>,
    probes: Series<PoolId, Option<ProbeDigest>>,
}

impl Default for LastHour {
    fn default() -> Self {
        let (none, (queries, probes)) = ([false; MINUTES], Default::default());
        Self { minute: 0, recorded: none, dropped: none, queries, probes }
    }
}

impl LastHour {
    /// Moves on to another minute, and drops the series that are then empty. The clock may have been set back.
    fn advance(&mut self, minute: u64) {
        let passed = minute.abs_diff(self.minute).min(MINUTES as u64) as usize;
        if passed > 0 {
            self.minute = minute;
            shift(&mut self.recorded, passed);
            shift(&mut self.dropped, passed);
            self.queries.retain(|_, values| shift(values, passed));
            self.probes.retain(|_, values| shift(values, passed));
        }
    }

    /// Replaces the query rates of the current minute. The busiest names get the remaining room.
    fn set_queries(&mut self, mut rates: Vec<Rate>) {
        *newest(&mut self.recorded) = true;
        self.queries.values_mut().for_each(|values| *newest(values) = 0.0);
        rates.sort_by(|a, b| b.1.total_cmp(&a.1));
        for (key, rate) in rates {
            match newest_in(&mut self.queries, key) {
                Some(value) => *value = rate,
                None => *newest(&mut self.dropped) = true,
            }
        }
    }

    fn add_probes(&mut self, key: (PoolId, RegionId), summary: ProbeDigest) {
        match newest_in(&mut self.probes, key) {
            Some(value) => *value = Some(summary.merged(*value)),
            None => *newest(&mut self.dropped) = true,
        }
    }

    /// Returns the sum of the queries of `names`, and the probes of `pools`.
    fn read(&self, names: &BTreeSet<&DnsName>, pools: &BTreeSet<&PoolId>) -> LastHourReply {
        let mut reply = LastHourReply {
            from_s: self.minute.saturating_sub(MINUTES as u64 - 1) * 60,
            complete: !self.dropped.contains(&true),
            recorded: self.recorded.to_vec(),
            regions: BTreeMap::new(),
        };
        for ((_, region), rates) in self.queries.iter().filter(|(key, _)| names.contains(&key.0)) {
            let sums = region_in(&mut reply, region).queries.iter_mut();
            sums.zip(rates.iter()).for_each(|(sum, rate)| *sum += rate);
        }
        for ((_, region), probes) in self.probes.iter().filter(|(key, _)| pools.contains(&key.0)) {
            merge_probes(region_in(&mut reply, region).probes.iter_mut().zip(probes.iter()));
        }
        reply
    }
}

/// Drops the oldest values, and appends as many empty ones. Returns whether any value is left.
fn shift<V: Copy + Default + PartialEq>(values: &mut [V; MINUTES], count: usize) -> bool {
    values.iter_mut().take(count).for_each(|value| *value = V::default());
    values.rotate_left(count);
    values.iter().any(|value| *value != V::default())
}

fn newest<V>(values: &mut [V; MINUTES]) -> &mut V {
    let [.., last] = values;
    last
}

/// Returns the newest value of a series, or `None` if there is no room for another series.
fn newest_in<K: Ord, V: Copy + Default>(
    series: &mut Series<K, V>,
    key: (K, RegionId),
) -> Option<&mut V> {
    (series.len() < SERIES_MAX || series.contains_key(&key))
        .then(|| newest(series.entry(key).or_insert_with(|| Box::new([V::default(); MINUTES]))))
}

fn region_in<'r>(reply: &'r mut LastHourReply, region: &RegionId) -> &'r mut RegionHour {
    let empty = || RegionHour { queries: vec![0.0; MINUTES], probes: vec![None; MINUTES] };
    reply.regions.entry(region.clone()).or_insert_with(empty)
}

fn merge_probes<'p>(
    pairs: impl Iterator<Item = (&'p mut Option<ProbeDigest>, &'p Option<ProbeDigest>)>,
) {
    pairs.for_each(|(own, other)| *own = other.map(|other| other.merged(*own)).or(*own));
}

/// Divides the queries of each name among the regions in which its clients end up.
fn rates(tally: &Tally, state: &State) -> Vec<Rate> {
    let (by_name, mut rates) = (tally.query_rates(), Vec::new());
    for (name, shares) in final_name_shares(tally, state) {
        let total = by_name.name_rate(name);
        let rate =
            |(region, share): (RegionId, f64)| ((name.clone(), region), (total * share) as f32);
        rates.extend(shares.into_iter().map(rate));
    }
    rates
}

impl Capacity {
    /// Records each minute shortly before it ends. Never returns, and must be spawned only once.
    pub(crate) async fn record_last_hour(self: Arc<Self>) {
        loop {
            let remaining_ms = MINUTE_MS - (clock::unix_ms() + LEAD_MS) % MINUTE_MS;
            sleep(Duration::from_millis(remaining_ms)).await;
            let (tally, capacity) = (self.demand().await.tally, Arc::clone(&self));
            spawn_blocking(move || capacity.record_minute(Some(&tally))).await.ok();
        }
    }

    /// Updates the current minute with this node's latest probes, and with the queries in `tally`.
    fn record_minute(&self, tally: Option<&Tally>) {
        let state = self.context.cluster.served_state();
        let rates = tally.map(|tally| rates(tally, &state));
        let mut hour = self.last_hour.lock();
        hour.advance(clock::unix_ms() / MINUTE_MS);
        rates.into_iter().for_each(|rates| hour.set_queries(rates));
        for (id, summary) in self.probes.measures.take_summaries() {
            if let Some((pool, endpoint)) = state.config.endpoint(&id) {
                hour.add_probes((pool.id.clone(), endpoint.region.clone()), summary);
            }
        }
    }
}
