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
use gslb_model::{Config, Pool, PoolId, RegionId};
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
}

/// The target of a runtime weight: a region, optionally limited to one pool.
pub type WeightKey = (Option<PoolId>, RegionId);

pub(crate) fn describe_weight((pool, region): &WeightKey, weight: u16) -> String {
    let pool = pool.as_ref().map_or_else(String::new, |pool| format!(" in pool {pool}"));
    format!("weight {weight} of region {region}{pool}")
}

/// The runtime weights of regions, either for all pools or for one pool.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Weights {
    pub regions: BTreeMap<RegionId, RuntimeWeight>,
    /// Per-pool weights, which take precedence over the weight of the region.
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
        let mut weight = self.get(&key).cloned();
        weight.as_mut().map(change);
        self.put(key, weight);
    }

    /// Returns all runtime weights in the order of their keys.
    pub fn iter(&self) -> impl Iterator<Item = (WeightKey, &RuntimeWeight)> {
        let regions = self.regions.iter().map(|(region, set)| ((None, region.clone()), set));
        let pools = self.pools.iter();
        regions
            .chain(pools.map(|((pool, region), set)| ((Some(pool.clone()), region.clone()), set)))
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

    pub fn put(&mut self, key: WeightKey, weight: Option<RuntimeWeight>) {
        match (key, weight) {
            ((None, region), Some(weight)) => drop(self.regions.insert(region, weight)),
            ((None, region), None) => drop(self.regions.remove(&region)),
            ((Some(pool), region), Some(weight)) => {
                self.pools.insert((pool, region), weight);
            }
            ((Some(pool), region), None) => drop(self.pools.remove(&(pool, region))),
        }
    }

    /// Drops the runtime weights whose configured weight has changed or whose region or pool was removed.
    pub(crate) fn reconcile(&mut self, config: &Config) {
        let is_valid = |region: &RegionId, weight: &RuntimeWeight| {
            config.regions.get(region).is_some_and(|r| r.weight == weight.declared)
        };
        self.regions.retain(|region, weight| is_valid(region, weight));
        self.pools.retain(|(pool, region), weight| {
            is_valid(region, weight) && config.pool_reaches(pool, region)
        });
    }
}

/// A traffic dial: the fraction of its steered traffic that a region keeps under its runtime weight, in millionths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Dial(u32);

impl Dial {
    pub const WHOLE: Self = Self(1_000_000);
    pub const ZERO: Self = Self(0);

    /// Computes the dial as the ratio of the runtime weight to the configured weight. If the configured weight is 0,
    /// any non-zero runtime weight keeps all traffic.
    pub fn from_weights(runtime: u16, declared: u16) -> Self {
        match (runtime, declared) {
            (0, _) => Self(0),
            (_, 0) => Self::WHOLE,
            _ => {
                let part = u64::from(runtime) * u64::from(Self::WHOLE.0) / u64::from(declared);
                Self(u32::try_from(part).unwrap_or(u32::MAX)).min(Self::WHOLE)
            }
        }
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
        (product / u64::from(Self::WHOLE.0)).max(product.min(1))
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
    pub fn weight(&self, pool: &PoolId, region: &RegionId) -> u16 {
        let of_pool = self.weights.pools.get(&(pool.clone(), region.clone()));
        of_pool.map_or_else(|| self.region_weight(region), |w| w.weight)
    }

    /// Returns the weight that determines a region's share of a pool's traffic. By default, this is the region's
    /// effective weight.
    ///
    /// If the traffic file sets a weight for the region in this pool, that weight is used instead. A runtime weight
    /// scales it proportionally: for example, halving the region's weight also halves its weight in the pool.
    pub fn share(&self, pool: &Pool, region: &RegionId) -> u16 {
        let weight = self.weight(&pool.id, region);
        let Some(share) = pool.weights.get(region) else { return weight };
        let declared = self.config.regions.get(region).map_or(0, |region| region.weight);
        // Scale all weights up when any runtime weight is set, so that fractions are not lost to rounding.
        let is_declared = self.weights.regions.is_empty() && self.weights.pools.is_empty();
        let largest = pool.weights.values().copied().max().unwrap_or(1).max(1);
        let unit = if is_declared { 1 } else { u64::from((WEIGHT_MAX / largest).max(1)) };
        let part = match (weight, declared) {
            (0, _) => return 0,
            (_, 0) => unit * u64::from(*share),
            _ => unit * u64::from(*share) * u64::from(weight) / u64::from(declared),
        };
        u16::try_from(part.max(u64::from(*share > 0))).unwrap_or(u16::MAX)
    }

    /// Returns the fraction of its steered traffic that a region keeps in a pool.
    pub fn dial(&self, pool: &PoolId, region: &RegionId) -> Dial {
        let own = self.weights.pools.get(&(pool.clone(), region.clone()));
        let runtime = own.or_else(|| self.weights.regions.get(region)).filter(|set| set.is_dial);
        runtime.map_or(Dial::WHOLE, |runtime| Dial::from_weights(runtime.weight, runtime.declared))
    }

    /// Returns whether an operator has set a region's weight in a pool to 0.
    pub fn has_runtime_weight_0(&self, pool: &PoolId, region: &RegionId) -> bool {
        let own = self.weights.pools.get(&(pool.clone(), region.clone()));
        own.or_else(|| self.weights.regions.get(region)).is_some_and(|runtime| runtime.weight == 0)
    }

    /// Returns a region's effective weight in pools that have no runtime weight of their own.
    pub fn region_weight(&self, region: &RegionId) -> u16 {
        let declared = || self.config.regions.get(region).map_or(0, |r| r.weight);
        self.weights.regions.get(region).map_or_else(declared, |w| w.weight)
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
        assert_eq!(put(&text).generation(), Generation::FOURTEENTH);
    }
}
