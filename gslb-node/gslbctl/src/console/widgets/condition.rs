//! The icons and words for a region's health and for an operator's action on the region. A region can have both.

use super::bar;
use super::mark::Mark;
use crate::console::filter::Filter;
use crate::traffic;
use gslb_api::{HealthState, RegionPool, RegionStatus};
use gslb_model::text::abbreviated_list;

/// The condition of a region, with the worst effect on clients first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::console) enum Level {
    Failing,
    Unknown,
    Down,
    Partial,
    Overloaded,
    NearlyFull,
    /// The region is healthy, but an operator has changed its traffic.
    Manual,
    /// The region is up in every pool, but some of its endpoints have failed, are degraded or fail requests.
    Degraded,
    Up,
    Unused,
}

impl Level {
    pub(in crate::console) fn word(self) -> &'static str {
        match self {
            Self::Failing => "failing",
            Self::Unknown => "unknown",
            Self::Down => "down",
            Self::Partial => "partly up",
            Self::Overloaded => "overloaded",
            Self::NearlyFull => "nearly full",
            Self::Manual => "under manual control",
            Self::Degraded => "degraded",
            Self::Up => "up",
            Self::Unused => "unused",
        }
    }

    fn of(region: &RegionStatus) -> Self {
        let fails = |pool: &RegionPool| pool.sound < usize::from(pool.min_healthy).min(pool.of);
        let used = region.used_percent.unwrap_or_default();
        match region.own_state() {
            HealthState::Failing => Self::Failing,
            HealthState::Unknown => Self::Unknown,
            HealthState::Down => Self::Down,
            HealthState::Partial => Self::Partial,
            HealthState::Degraded => Self::Degraded,
            HealthState::Unused => Self::Unused,
            // These states hide the health check results, which decide whether the region can return to service.
            HealthState::Drained | HealthState::ForcedDown | HealthState::Drill => {
                match region.pools.iter().filter(|pool| fails(pool)).count() {
                    0 => Self::Manual,
                    failed if failed == region.pools.len() => Self::Down,
                    _ => Self::Partial,
                }
            }
            HealthState::Up if used > 100.0 || region.kept_per_mille.is_some() => Self::Overloaded,
            HealthState::Up if bar::is_nearly_full(used) => Self::NearlyFull,
            HealthState::Up if region.failing_requests.is_some() => Self::Degraded,
            HealthState::Up
                if region.site_state.is_none()
                    && region
                        .pools
                        .iter()
                        .any(|pool| pool.sound < pool.of || pool.degraded > 0) =>
            {
                Self::Degraded
            }
            HealthState::Up if manual_action(region).is_some() => Self::Manual,
            HealthState::Up => Self::Up,
        }
    }
}

fn manual_action(region: &RegionStatus) -> Option<String> {
    match (region.state, &region.overridden) {
        (HealthState::Drill, _) => Some("in a drill".to_owned()),
        (HealthState::Drained | HealthState::ForcedDown, _) => Some(region.state.to_string()),
        (_, Some(entry)) => Some(traffic::word(entry.kind).to_owned()),
        _ if region.weight != region.declared => Some(format!("at weight {}", region.weight)),
        _ => {
            let is_out =
                |pool: &&RegionPool| !pool.is_up && pool.sound >= usize::from(pool.min_healthy);
            let pools =
                abbreviated_list(region.pools.iter().filter(is_out).map(|pool| &pool.pool), 1);
            (region.site_state.is_some() && !pools.is_empty())
                .then(|| format!("out of pool {pools}"))
        }
    }
}

pub(in crate::console) struct Condition<'s> {
    pub(in crate::console) region: &'s RegionStatus,
    pub(in crate::console) level: Level,
    action: Option<String>,
}

impl<'s> Condition<'s> {
    pub(in crate::console) fn of(region: &'s RegionStatus) -> Self {
        Self { region, level: Level::of(region), action: manual_action(region) }
    }

    pub(in crate::console) fn is_problem(&self) -> bool {
        self.level < Level::Up
    }

    /// Returns the words that follow "the region is", such as `drained and down`.
    pub(in crate::console) fn words(&self) -> String {
        match &self.action {
            Some(action) if self.level == Level::Manual => action.clone(),
            Some(action) => format!("{action} and {}", self.level.word()),
            None => self.level.word().to_owned(),
        }
    }

    pub(in crate::console) fn mark(&self) -> Mark {
        match self.level {
            Level::Failing => Mark::Failing,
            Level::Unknown => Mark::Unknown,
            Level::Down => Mark::Down,
            Level::Partial | Level::Overloaded | Level::NearlyFull | Level::Degraded => Mark::Warn,
            Level::Manual => Mark::Hand,
            Level::Up => Mark::Up,
            Level::Unused => Mark::Plain,
        }
    }

    /// Returns the markup of the icons for the health and the operator's action. It contains no external input.
    pub(in crate::console) fn shapes(&self) -> String {
        let action = (self.action.is_some() && self.level != Level::Manual).then_some(Mark::Hand);
        [self.mark()].into_iter().chain(action).map(Mark::shape).collect()
    }

    /// Returns whether the filter matches the region's ID, condition or pools.
    pub(in crate::console) fn matches(&self, filter: &Filter) -> bool {
        let pools = self.region.pools.iter().map(|pool| &pool.pool);
        filter.matches([&self.region.id, &self.words()]) || filter.matches(pools)
    }
}
