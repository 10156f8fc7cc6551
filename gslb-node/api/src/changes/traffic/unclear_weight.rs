//! Refuses a plain number as the runtime weight of a region whose pools all have their own weights.
//!
//! A runtime weight multiplies the weight in such a pool, but the caller may just as well mean to replace it.

use super::weight::WeightRequest;
use crate::ErrorCode;
use crate::changes::{RequestError, Result};
use crate::shell::quoted;
use gslb_model::Pool;
use gslb_model::limits::WEIGHT_MAX;
use gslb_model::text::abbreviated_list;
use gslb_state::{State, format_shares, format_weights};

/// Maximum number of pools that the refusal names, each with its split.
const LISTED_MAX: usize = 3;

impl WeightRequest {
    /// Refuses a weight whose meaning is unclear, and returns the command for each meaning.
    pub(super) fn check_meaning(&self, state: &State) -> Result<()> {
        let Some(weight @ 1..=WEIGHT_MAX) = self.weight else { return Ok(()) };
        let region = &self.region;
        // Neither a percentage nor a split can give clients to a region that declares the weight 0.
        let declared = state.config.regions.get(region).map_or(0, |region| region.weight);
        let pools = self.affected_pools(state);
        if declared == 0
            || pools.is_empty()
            || pools.iter().any(|pool| state.pool_weights(pool).is_empty())
        {
            return Ok(());
        }

        let ids = abbreviated_list(pools.iter().map(|pool| &pool.id), LISTED_MAX);
        let percent = as_percent(weight, declared);
        let options = self.common_options();
        let mut lines = vec![
            format!(
                "the weight {weight} for {region} is ambiguous, because every affected pool has its own weights or a \
                 split ({ids})."
            ),
            format!("To give {region} {percent} % of its usual weight:"),
            format!("  gslbctl set-weight {region} {percent}%{}", self.percent_options()),
        ];

        for pool in pools.into_iter().take(LISTED_MAX) {
            let mut weights = state.weights_by_region(pool);
            weights.insert(region.clone(), weight);
            let (id, shares) = (&pool.id, format_shares(&weights));
            lines.push(format!("To split pool {id} as {shares}:"));
            lines.push(format!(
                "  gslbctl set-weight --pool {id} {}{options}",
                format_weights(&weights)
            ));
        }
        Err(RequestError::new(422, ErrorCode::Invalid, lines.join("\n")))
    }

    fn affected_pools<'s>(&self, state: &'s State) -> Vec<&'s Pool> {
        let mut pools = Vec::new();
        for pool in state.config.pools.values() {
            let is_selected = match (&self.pool, &self.app) {
                (Some(id), _) => pool.id == *id,
                (None, Some(app)) => state.apps.owner_of_pool(&pool.id) == Some(app),
                (None, None) => true,
            };
            if is_selected && pool.regions().contains(&self.region) {
                pools.push(&**pool);
            }
        }
        pools
    }

    /// Formats the options of the request that a split takes too.
    fn common_options(&self) -> String {
        let mut options = String::new();
        if let Some(time) = &self.lasts {
            options += &format!(" --for {}", quoted(time));
        }
        if !self.reason.is_empty() {
            // A separate word that starts with a dash would be read as a flag.
            let separator = if self.reason.starts_with('-') { '=' } else { ' ' };
            options += &format!(" --reason{separator}{}", quoted(&self.reason));
        }
        options
    }

    fn percent_options(&self) -> String {
        let scope = match (&self.pool, &self.app) {
            (Some(pool), _) => format!(" --pool {pool}"),
            (None, Some(app)) => format!(" --app {app}"),
            (None, None) => String::new(),
        };
        let emergency = if self.emergency { " --emergency" } else { "" };
        format!("{scope}{}{emergency}", self.common_options())
    }
}

/// Returns the valid percentage of `declared` that comes closest to `weight`. Both arguments are above 0.
fn as_percent(weight: u16, declared: u16) -> u32 {
    let declared = u32::from(declared);
    let percent = (u32::from(weight) * 100 + declared / 2) / declared;
    let largest = (u32::from(WEIGHT_MAX) * 100 / declared).min(u32::from(u16::MAX));
    percent.clamp(1, largest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggested_percentage_is_never_0_or_above_the_largest_weight() {
        for (weight, declared, expected) in
            [(5, 100, 5), (30, 60, 50), (1, 1_000, 1), (1_000, 700, 142), (1_000, 1, 65_535)]
        {
            assert_eq!(as_percent(weight, declared), expected, "{weight} of {declared}");
        }
    }
}
