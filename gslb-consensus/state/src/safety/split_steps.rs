//! Applies the rule `max-weight-step` to splits.

use crate::State;
use crate::traffic::PoolWeights;
use gslb_model::percent::format_per_mille;
use gslb_model::{Pool, RegionId, differing};

impl State {
    /// Describes the violation if a split changes the share of a `watched` region by more than `max_step` percentage
    /// points, either now or when it expires.
    pub(super) fn split_step(
        &self,
        before: &Self,
        max_step: u16,
        watched: impl Fn(&RegionId) -> bool,
    ) -> Option<String> {
        for id in differing(&before.splits, &self.splits) {
            // An apply that ends a split is judged like any other change of the weights in the file.
            let Some(pool) = self.config.pools.get(id) else { continue };
            if before.config.pools.get(id) != Some(pool) {
                continue;
            }

            let now = self.weights_by_region(pool);
            let steps = [
                (&before.weights_by_region(pool), &now, ""),
                (&now, &self.lasting_weights(pool), " when it expires"),
            ];
            for (from, to, when) in steps {
                for region in now.keys().filter(|region| watched(region)) {
                    let [old, new] = [from, to].map(|weights| per_mille(weights, region));
                    if u32::from(old.abs_diff(new)) > u32::from(max_step) * 10 {
                        let [old, new] = [old, new].map(format_per_mille);
                        return Some(format!(
                            "the share of {region} in pool {id} would go from {old} to {new}{when}"
                        ));
                    }
                }
            }
        }
        None
    }

    /// Returns the weights that the regions of a pool have once its temporary split has expired.
    fn lasting_weights(&self, pool: &Pool) -> PoolWeights {
        let lasting = self.splits_of(&pool.id).iter().find(|split| split.expires_ms.is_none());
        self.completed_weights(pool, lasting.map_or(&pool.weights, |split| &split.weights))
    }
}

fn per_mille(weights: &PoolWeights, region: &RegionId) -> u16 {
    let total: u32 = weights.values().copied().map(u32::from).sum();
    let own = u32::from(weights.get(region).copied().unwrap_or(0));
    u16::try_from(own * 1_000 / total.max(1)).unwrap_or(u16::MAX)
}
