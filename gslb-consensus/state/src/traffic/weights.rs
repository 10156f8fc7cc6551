//! Weights that an operator set at run time.
//!
//! A runtime weight is a **traffic dial**. With a runtime weight of 20 and a configured weight of 100, a region gets a
//! fifth of the traffic that any policy steers to it, and the rest goes to the next regions. Weights set before format
//! generation 13 only split traffic among equally ranked regions until they are set again.

use super::WeightExpiry;
use crate::formats::optional;
use crate::settings::Origin;
use crate::{Revision, State};
use gslb_model::limits::WEIGHT_MAX;
use gslb_model::{Config, Feature, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A weight set at run time. It lasts until it expires, it is cleared or the configured weight changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuntimeWeight {
    /// The weight, 0 to 1000.
    pub weight: u16,
    /// The region's configured weight at the time when the runtime weight was set.
    pub declared: u16,
    pub actor: String,
    pub at_ms: u64,
    /// Revision at which the weight was set, used for compare-and-set.
    pub changed: Revision,
    /// Whether the weight is a traffic dial.
    #[serde(with = "optional")]
    pub is_dial: bool,
    /// The end of a temporary weight.
    #[serde(with = "optional")]
    pub expiry: Option<Box<WeightExpiry>>,
    #[serde(with = "optional")]
    pub origin: Origin,
}

impl RuntimeWeight {
    /// Returns the fields that the released layouts store together.
    pub(crate) fn plain(&self) -> Self {
        Self { is_dial: false, expiry: None, ..self.clone() }
    }

    /// Returns whether the region exists, and still has the configured weight on which this weight is based.
    fn matches_configured(&self, config: &Config, region: &RegionId) -> bool {
        config.regions.get(region).is_some_and(|region| region.weight == self.declared)
    }
}

/// The target of a runtime weight: a region, optionally limited to one pool.
pub type WeightKey = (Option<PoolId>, RegionId);

pub(crate) fn describe_weight((pool, region): &WeightKey, weight: u16) -> String {
    match pool {
        Some(pool) => format!("weight {weight} of region {region} in pool {pool}"),
        None => format!("weight {weight} of region {region}"),
    }
}

/// The runtime weights of regions, either for all pools or for one pool.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Weights {
    pub regions: BTreeMap<RegionId, RuntimeWeight>,
    /// Per-pool weights, which take precedence over any weight of the region above 0.
    pub pools: BTreeMap<(PoolId, RegionId), RuntimeWeight>,
}

impl Weights {
    pub fn get(&self, (pool, region): &WeightKey) -> Option<&RuntimeWeight> {
        match pool {
            None => self.regions.get(region),
            Some(pool) => self.pools.get(&(pool.clone(), region.clone())),
        }
    }

    /// Sets or clears a runtime weight, together with its traffic dial flag and its expiry.
    pub(crate) fn set(
        &mut self,
        key: WeightKey,
        weight: Option<RuntimeWeight>,
        is_dial: bool,
        expiry: Option<WeightExpiry>,
    ) {
        let expiry = expiry.map(Box::new);
        self.put(key, weight.map(|weight| RuntimeWeight { is_dial, expiry, ..weight }));
    }

    /// Changes a runtime weight, if it is set.
    pub(crate) fn update(&mut self, key: WeightKey, change: impl FnOnce(&mut RuntimeWeight)) {
        let Some(mut weight) = self.get(&key).cloned() else { return };
        change(&mut weight);
        self.put(key, Some(weight));
    }

    /// Returns all runtime weights in the order of their keys.
    pub fn iter(&self) -> impl Iterator<Item = (WeightKey, &RuntimeWeight)> {
        let of_regions =
            self.regions.iter().map(|(region, weight)| ((None, region.clone()), weight));
        let of_pools = self
            .pools
            .iter()
            .map(|((pool, region), weight)| ((Some(pool.clone()), region.clone()), weight));
        of_regions.chain(of_pools)
    }

    pub fn is_dial(&self, key: &WeightKey) -> bool {
        self.get(key).is_some_and(|set| set.is_dial)
    }

    pub(crate) fn dials(&self) -> BTreeSet<WeightKey> {
        self.iter().filter(|(_, set)| set.is_dial).map(|(key, _)| key).collect()
    }

    pub fn expiry(&self, key: &WeightKey) -> Option<&WeightExpiry> {
        self.get(key)?.expiry.as_deref()
    }

    pub fn expiries(&self) -> impl Iterator<Item = (WeightKey, &WeightExpiry)> {
        self.iter().filter_map(|(key, set)| Some((key, set.expiry.as_deref()?)))
    }

    /// Stores a runtime weight as it is. `None` clears the weight.
    pub fn put(&mut self, key: WeightKey, weight: Option<RuntimeWeight>) {
        match (key, weight) {
            ((None, region), Some(weight)) => self.regions.insert(region, weight),
            ((None, region), None) => self.regions.remove(&region),
            ((Some(pool), region), Some(weight)) => self.pools.insert((pool, region), weight),
            ((Some(pool), region), None) => self.pools.remove(&(pool, region)),
        };
    }

    /// Drops the runtime weights whose configured weight has changed or whose region or pool was removed.
    pub(crate) fn reconcile(&mut self, config: &Config) {
        self.regions.retain(|region, weight| weight.matches_configured(config, region));
        self.pools.retain(|(pool, region), weight| {
            weight.matches_configured(config, region) && config.pool_reaches(pool, region)
        });
    }
}

/// A traffic dial: the fraction of its steered traffic that a region keeps under its runtime weight, in millionths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Dial(u32);

impl Dial {
    pub const WHOLE: Self = Self(1_000_000);
    pub const ZERO: Self = Self(0);

    /// Computes the dial as the ratio of the runtime weight to the configured weight, at most [`Self::WHOLE`]. If the
    /// configured weight is 0, any non-zero runtime weight keeps all traffic.
    pub fn from_weights(runtime: u16, declared: u16) -> Self {
        if runtime == 0 {
            return Self::ZERO;
        }
        if declared == 0 {
            return Self::WHOLE;
        }

        let millionths = u64::from(runtime) * u64::from(Self::WHOLE.0) / u64::from(declared);
        Self(u32::try_from(millionths).unwrap_or(u32::MAX)).min(Self::WHOLE)
    }

    /// Returns the dial for `part` of `whole`. The result is never 0, because only weight 0 makes a region a last
    /// resort.
    pub fn from_fraction(part: u64, whole: u64) -> Self {
        let millionths = part * u64::from(Self::WHOLE.0) / whole.max(1);
        Self(u32::try_from(millionths).unwrap_or(u32::MAX).clamp(1, Self::WHOLE.0))
    }

    /// Returns the fraction of `value` that the dial keeps, rounded down. The result is 0 only if a factor is 0.
    pub fn scale(self, value: u64) -> u64 {
        let product = value * u64::from(self.0);
        if product == 0 {
            return 0;
        }
        (product / u64::from(Self::WHOLE.0)).max(1)
    }

    /// Returns the product of two dials.
    #[must_use]
    pub fn times(self, other: Self) -> Self {
        Self(self.scale(other.0.into()) as u32)
    }

    pub fn millionths(self) -> u32 {
        self.0
    }
}

impl State {
    /// Returns whether a whole region has the runtime weight 0, which suspends the runtime weights of its pools.
    pub fn suspends_pool_weights(&self, region: &RegionId) -> bool {
        self.has(Feature::RegionWeight0Wins)
            && self.weights.regions.get(region).is_some_and(|runtime| runtime.weight == 0)
    }

    /// Returns a pool's own runtime weight in a region, unless it is suspended.
    pub fn own_runtime_weight(&self, pool: &PoolId, region: &RegionId) -> Option<&RuntimeWeight> {
        if self.suspends_pool_weights(region) {
            return None;
        }
        self.weights.pools.get(&(pool.clone(), region.clone()))
    }

    /// Returns the runtime weight that applies to a region in a pool: the pool's own, or else the region's.
    pub fn runtime_weight(&self, pool: &PoolId, region: &RegionId) -> Option<&RuntimeWeight> {
        self.own_runtime_weight(pool, region).or_else(|| self.weights.regions.get(region))
    }

    /// Returns a region's effective weight in a pool: its runtime weight, or else its configured weight.
    pub fn weight(&self, pool: &PoolId, region: &RegionId) -> u16 {
        match self.runtime_weight(pool, region) {
            Some(runtime) => runtime.weight,
            None => self.configured_region_weight(region),
        }
    }

    /// Returns the weight that determines a region's share of a pool's traffic. By default, this is the region's
    /// effective weight.
    ///
    /// If the traffic file or a split sets a weight for the region in this pool, that weight is used instead. A runtime weight
    /// scales it proportionally: for example, halving the region's weight also halves its weight in the pool.
    pub fn share(&self, pool: &Pool, region: &RegionId) -> u16 {
        let weight = self.weight(&pool.id, region);
        let Some(&weight_in_pool) = self.pool_weights(pool).get(region) else { return weight };
        if weight == 0 || weight_in_pool == 0 {
            return 0;
        }

        let mut share = self.pool_weight_factor(pool) * u64::from(weight_in_pool);
        let declared = self.configured_region_weight(region);
        if declared > 0 {
            share = share * u64::from(weight) / u64::from(declared);
        }

        // Rounding must not lead to 0, which would make the region a last resort.
        u16::try_from(share.max(1)).unwrap_or(u16::MAX)
    }

    /// Returns the factor for all weights that the traffic file sets in a pool. While any runtime weight is set, the
    /// factor scales them up, so that fractions are not lost to rounding.
    fn pool_weight_factor(&self, pool: &Pool) -> u64 {
        if self.weights.regions.is_empty() && self.weights.pools.is_empty() {
            return 1;
        }
        let largest = self.pool_weights(pool).values().copied().max().unwrap_or(1).max(1);
        u64::from((WEIGHT_MAX / largest).max(1))
    }

    /// Returns the fraction of its steered traffic that a region keeps in a pool.
    pub fn dial(&self, pool: &PoolId, region: &RegionId) -> Dial {
        match self.runtime_weight(pool, region) {
            Some(runtime) if runtime.is_dial => {
                Dial::from_weights(runtime.weight, runtime.declared)
            }
            _ => Dial::WHOLE,
        }
    }

    /// Returns whether an operator has set a region's weight in a pool to 0.
    pub fn has_runtime_weight_0(&self, pool: &PoolId, region: &RegionId) -> bool {
        self.runtime_weight(pool, region).is_some_and(|runtime| runtime.weight == 0)
    }

    /// Returns a region's effective weight in pools that have no runtime weight of their own.
    pub fn region_weight(&self, region: &RegionId) -> u16 {
        match self.weights.regions.get(region) {
            Some(runtime) => runtime.weight,
            None => self.configured_region_weight(region),
        }
    }

    /// Returns a region's weight in the traffic file, or 0 if the region does not exist.
    pub(super) fn configured_region_weight(&self, region: &RegionId) -> u16 {
        self.config.regions.get(region).map_or(0, |region| region.weight)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::{Bench, put, weigh};
    use crate::command::SetWeight;
    use crate::{Command, Generation};
    use gslb_test_traffic::TrafficFile;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.region("fra").weight(100);
        file.pool("web");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.finish()
    }

    fn set(pool: Option<&str>, weight: Option<u16>, dial: bool) -> Command {
        let (region, pool) = ("fra".parse().unwrap(), pool.map(|id| id.parse().unwrap()));
        Command::SetWeight(SetWeight {
            region,
            pool,
            weight,
            reason: String::new(),
            dial,
            limit: None,
            app: None,
            earlier: Vec::new(),
        })
    }

    fn dial(state: &State) -> u32 {
        state.dial(&"web".parse().unwrap(), &"fra".parse().unwrap()).millionths()
    }

    #[test]
    fn dial_lasts_until_cleared_or_replaced() {
        let state = State { generation: Generation::NEWEST, ..State::default() };
        let state = state.dry_run(put(&traffic_file())).unwrap();
        let steps = [
            (set(None, Some(20), true), 200_000),
            // A per-pool weight takes precedence over the region's weight, whether or not they are traffic dials.
            (set(Some("web"), Some(50), false), 1_000_000),
            (set(Some("web"), Some(50), true), 500_000),
            (set(Some("web"), None, false), 200_000),
            (put(&traffic_file().replace("192.0.2.1", "192.0.2.2")), 200_000),
            (set(None, Some(20), false), 1_000_000),
            (set(None, Some(0), true), 0),
            // Changing the configured weight drops the runtime weight.
            (put(&traffic_file().replace("weight = 100", "weight = 30")), 1_000_000),
        ];
        steps.into_iter().fold(state, |state, (command, expected)| {
            let next = state.dry_run(&command).unwrap();
            assert_eq!(dial(&next), expected, "{}", command.summary());
            assert_eq!(State::decode(&next.encode()), Ok(next.clone()));
            next
        });
    }

    #[test]
    fn weight_0_of_a_region_suspends_the_weight_of_a_pool_after_the_upgrade() {
        for (generation, emptied) in [(Generation::TWENTIETH, 800_000), (Generation::NEWEST, 0)] {
            let mut bench = Bench::new(generation, 1, &traffic_file());
            bench.done(set(Some("web"), Some(80), true));
            for (weight, expected) in [(Some(1), 800_000), (Some(0), emptied), (None, 800_000)] {
                bench.done(set(None, weight, weight.is_some()));
                assert_eq!(dial(&bench.state), expected, "generation {generation}, {weight:?}");
            }
        }
    }

    #[test]
    fn weight_from_generation_2_is_never_a_dial() {
        let state = State { generation: Generation::SECOND, ..State::default() };
        let state = state
            .dry_run(put(&traffic_file()))
            .unwrap()
            .dry_run(set(None, Some(20), false))
            .unwrap();
        let mut read = State::decode(&state.encode()).unwrap();
        read.generation = Generation::NEWEST;
        let read = State::decode(&read.encode()).unwrap();
        let weight = read.region_weight(&"fra".parse().unwrap());
        assert_eq!((weight, dial(&read)), (20, 1_000_000));
    }

    #[test]
    fn runtime_weight_scales_pool_weights() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        file.region("sin").weight(0);
        file.pool("web").value("weights", "{ fra = 3, iad = 1, sin = 2 }");
        file.endpoint("f", "fra").address("192.0.2.1");
        file.endpoint("i", "iad").address("192.0.2.2");
        file.endpoint("s", "sin").address("192.0.2.3");
        let text = file.finish();
        let mut bench = Bench::new(Generation::NEWEST, 1, &text);
        let shares = |bench: &Bench| {
            let pool = &bench.state.config.pools["web"];
            ["fra", "iad", "sin"].map(|region| bench.state.share(pool, &region.parse().unwrap()))
        };
        assert_eq!(shares(&bench), [3, 1, 0]);
        bench.done(weigh("fra", 50));
        assert_eq!(shares(&bench), [499, 333, 0], "3 of 2 and 1");
        bench.done(weigh("sin", 7));
        assert_eq!(shares(&bench), [499, 333, 666]);
        bench.done(weigh("fra", 0));
        assert_eq!(shares(&bench), [0, 333, 666]);
    }
}
