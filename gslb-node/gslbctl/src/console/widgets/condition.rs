//! The icons and words for a region's health and for an operator's action on the region. A region can have both.

use super::mark::Mark;
use crate::console::filter::Filter;
use crate::traffic;
use gslb_api::{HealthState, RegionLevel, RegionStatus};
use gslb_model::text::abbreviated_list;

/// Returns the words for a level, which follow "the region is".
pub(in crate::console) fn level_words(level: &RegionLevel) -> &'static str {
    match level {
        RegionLevel::Failing => "failing",
        RegionLevel::Unknown | RegionLevel::Other(_) => "unknown",
        RegionLevel::Down => "down",
        RegionLevel::Partial => "partly up",
        RegionLevel::Overloaded => "overloaded",
        RegionLevel::NearlyFull => "nearly full",
        RegionLevel::Manual => "under manual control",
        RegionLevel::Degraded => "degraded",
        RegionLevel::Up => "up",
        RegionLevel::Unused => "unused",
    }
}

fn manual_action(region: &RegionStatus) -> Option<String> {
    match (region.state, &region.overridden) {
        (HealthState::Drill, _) => Some("in a drill".to_owned()),
        (HealthState::Drained | HealthState::ForcedDown, _) => Some(region.state.to_string()),
        (_, Some(entry)) => Some(traffic::word(entry.kind).to_owned()),
        _ if region.weight != region.declared => Some(format!("at weight {}", region.weight)),
        _ => {
            let pools = abbreviated_list(region.pools_taken_out().map(|pool| &pool.pool), 1);
            (region.site_state.is_some() && !pools.is_empty())
                .then(|| format!("out of pool {pools}"))
        }
    }
}

pub(in crate::console) struct Condition<'s> {
    pub(in crate::console) region: &'s RegionStatus,
    pub(in crate::console) level: RegionLevel,
    action: Option<String>,
}

impl<'s> Condition<'s> {
    pub(in crate::console) fn of(region: &'s RegionStatus) -> Self {
        let level = region.level.clone().unwrap_or(RegionLevel::Unknown);
        Self { region, level, action: manual_action(region) }
    }

    pub(in crate::console) fn is_problem(&self) -> bool {
        !matches!(self.level, RegionLevel::Up | RegionLevel::Unused)
    }

    /// Returns the words that follow "the region is", such as `drained and down`.
    pub(in crate::console) fn words(&self) -> String {
        match &self.action {
            Some(action) if self.level == RegionLevel::Manual => action.clone(),
            Some(action) => format!("{action} and {}", level_words(&self.level)),
            None => level_words(&self.level).to_owned(),
        }
    }

    pub(in crate::console) fn mark(&self) -> Mark {
        match self.level {
            RegionLevel::Failing => Mark::Failing,
            RegionLevel::Unknown | RegionLevel::Other(_) => Mark::Unknown,
            RegionLevel::Down => Mark::Down,
            RegionLevel::Partial
            | RegionLevel::Overloaded
            | RegionLevel::NearlyFull
            | RegionLevel::Degraded => Mark::Warn,
            RegionLevel::Manual => Mark::Hand,
            RegionLevel::Up => Mark::Up,
            RegionLevel::Unused => Mark::Plain,
        }
    }

    /// Returns the markup of the icons for the health and the operator's action. It contains no external input.
    pub(in crate::console) fn shapes(&self) -> String {
        let action =
            (self.action.is_some() && self.level != RegionLevel::Manual).then_some(Mark::Hand);
        [self.mark()].into_iter().chain(action).map(Mark::shape).collect()
    }

    /// Returns whether the filter matches the region's ID, condition or pools.
    pub(in crate::console) fn matches(&self, filter: &Filter) -> bool {
        let pools = self.region.pools.iter().map(|pool| &pool.pool);
        filter.matches([&self.region.id, &self.words()]) || filter.matches(pools)
    }

    /// Like [`Self::matches`], but also searches the failed endpoints of the region.
    pub(in crate::console) fn matches_with_endpoints(
        &self,
        filter: &Filter,
        status: &gslb_api::StatusReply,
    ) -> bool {
        let failed = status.down.iter().filter(|endpoint| endpoint.region == self.region.id);
        self.matches(filter) || filter.matches(failed.map(|endpoint| &endpoint.id))
    }
}
