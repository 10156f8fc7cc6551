//! Starts a drill, if its checks pass.

use super::condition::Condition;
use super::plan::{FULL_SHARE, plan};
use super::record::Drill;
use super::schedule::ScheduleOutcome;
use crate::OldFeature;
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::formats::optional;
use crate::safety::{Remaining, Risk, Violation};
use crate::settings::SettingTarget;
use crate::traffic::OutReason;
use crate::{Command, EndpointState, Generation, OverrideTarget, Reply, State};
use gslb_model::AppId;
use gslb_model::limits::{DRILL_MS_MIN, DRILLS_MAX, OVERRIDE_MS_MAX, REASON_LEN_MAX};
use gslb_model::{Config, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartDrill {
    pub region: RegionId,
    pub pool: Option<PoolId>,
    /// Duration including both ramps, in ms of cluster time.
    pub for_ms: u64,
    /// Duration of each ramp, in ms.
    pub ramp_ms: u64,
    /// An abort condition in addition to the built-in checks.
    pub abort_if: Option<Condition>,
    pub reason: String,
    /// For a scheduled drill, the name of the schedule and the due time.
    pub due: Option<(String, u64)>,
    /// Limits the drill to the pools of this app.
    #[serde(with = "optional")]
    pub app: Option<AppId>,
}

impl Change for StartDrill {
    fn summary(&self, _: Generation) -> String {
        let app = self.app.as_ref().map_or_else(String::new, |app| format!(" for app {app}"));
        let pool = self.pool.as_ref().map_or(app, |pool| format!(" for pool {pool}"));
        format!("drill start {}{pool}", self.region)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_drill(after.drills.last_id))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        check_times(self, state.generation)?;
        state.check_drill_names(self)?;
        let effect = self.effect(state);
        state.check_other_drills(&effect)?;
        state.check_drill_overrides(&effect)?;
        if let Some(reason) = state.no_alternative_reason(&effect) {
            refuse!(Drill, reason);
        }
        let id = state.drills.last_id + 1;
        // A scheduled drill belongs to the author of its schedule.
        let schedule = self.due.as_ref().and_then(|(name, _)| state.drills.schedules.get(name));
        let drill = Drill {
            id,
            keep: FULL_SHARE,
            owner: schedule.map_or(by.name, |it| &it.owner).to_owned(),
            is_protected: schedule
                .map_or_else(|| state.protects(by, &self.target()), |it| it.is_protected),
            reason: self.reason.clone(),
            schedule: self.due.as_ref().map(|(name, _)| name.clone()),
            for_ms: self.for_ms,
            ramp_ms: self.ramp_ms,
            abort_if: self.abort_if.clone(),
            started_ms: state.time_ms,
            started: state.revision(),
            ahead: plan(state.time_ms, self.for_ms, self.ramp_ms),
            down_before: state.other_regions_out(&effect).collect(),
            is_measured: state.has(OldFeature::MeasuredDrills),
            ..effect
        };
        if let Some(reason) = state.drill_abort_reason(&drill) {
            refuse!(
                Drill,
                state.generation,
                "the drill would be aborted at once: {reason}",
                "the drill would be given up at once: {reason}"
            );
        }
        if let Some((name, due_ms)) = &self.due {
            state.record_schedule_outcome(name, *due_ms, ScheduleOutcome::Started(id))?;
        }
        let drills = Arc::make_mut(&mut state.drills);
        drills.last_id = id;
        drills.running.insert(id, drill);
        Ok(Some(id))
    }
}

impl StartDrill {
    pub(crate) fn target(&self) -> SettingTarget {
        SettingTarget::in_region(&self.region, self.pool.as_ref(), self.app.as_ref())
    }

    /// Returns the drill once it has taken its region out, with the ID 0.
    pub fn effect(&self, state: &State) -> Drill {
        Drill::minimal(0, self.region.clone(), self.pool.clone(), 0)
            .for_app(self.app.as_ref(), state)
    }

    pub(crate) fn scope(&self, _: &State) -> Scope {
        Scope::Regions(vec![self.region.clone()])
    }
}

impl State {
    /// Records that an admin started the drill with a safety override.
    pub(crate) fn mark_safety_override(&mut self, id: u64) {
        if let Some(drill) = Arc::make_mut(&mut self.drills).running.get_mut(&id) {
            drill.overrules = true;
        }
    }

    /// Runs the rest of a drill that an undone apply has aborted, unless the drill could not start now. It gets a new ID,
    /// because its report is sealed.
    pub(crate) fn resume_drill(&mut self, aborted: Drill) {
        let (id, app) = (self.drills.last_id + 1, aborted.app_id().cloned());
        let drill = Drill { id, ..aborted.for_app(app.as_ref(), self) };
        let is_free =
            self.check_other_drills(&drill).and(self.check_drill_overrides(&drill)).is_ok();
        if is_free
            && drill.ends_ms() > Some(self.time_ms)
            && self.drill_abort_reason(&drill).is_none()
        {
            let drills = Arc::make_mut(&mut self.drills);
            drills.last_id = id;
            drills.running.insert(id, drill);
        }
    }

    pub(super) fn check_drill_names(&self, start: &StartDrill) -> Result<(), Reply> {
        let config = &self.config;
        if !config.regions.contains_key(&start.region) {
            refuse!(NotFound, "there is no region {}", start.region);
        }
        if let Some(pool) = &start.pool
            && !config.pool_reaches(pool, &start.region)
        {
            let region = &start.region;
            refuse!(NotFound, "there is no pool {pool} with endpoints in region {region}");
        }
        self.check_app_in(start.app.as_ref(), &start.region)?;
        let named = start.abort_if.iter().flat_map(|condition| condition.regions());
        match named.into_iter().find(|id| !config.regions.contains_key(*id)) {
            Some(id) => refuse!(
                NotFound,
                self.generation,
                "--abort-if names region {id}, which does not exist",
                "abort-if names region {id}, which there is not"
            ),
            None => Ok(()),
        }
    }

    /// Refuses a drill that would shift traffic to the same regions as a running drill. The running drill continues.
    fn check_other_drills(&self, new: &Drill) -> Result<(), Reply> {
        let own = region_set(&self.config, new);
        for other in self.drills.running.values() {
            let set = region_set(&self.config, other);
            if !set.is_disjoint(&own) {
                let (id, scope) = (other.id, other.scope());
                refuse!(
                    Drill,
                    self.generation,
                    "drill {id} is running on {scope}, and the same regions take its traffic: wait until it ends \
                     (gslbctl drill status) or stop it (gslbctl drill stop {id})",
                    "drill {id} on {scope} runs, and the same regions take its traffic: wait for its \
                     end (gslbctl drill status) or stop it (gslbctl drill stop {id})"
                );
            }
        }
        if self.drills.running.len() >= DRILLS_MAX {
            refuse!(Limit, "{DRILLS_MAX} drills run already");
        }
        Ok(())
    }

    /// Refuses a drill on a region that has an override. The override would either outlast the drill or counteract it.
    fn check_drill_overrides(&self, new: &Drill) -> Result<(), Reply> {
        let conflicts = |target: &&OverrideTarget| match target {
            OverrideTarget::Region(region) => *region == new.region,
            OverrideTarget::Pool(pool, region) => new.applies_to(pool, region),
            OverrideTarget::Endpoint(_) => false,
        };
        let Some((target, existing)) = self.overrides.iter().find(|(target, _)| conflicts(target))
        else {
            return Ok(());
        };
        let (kind, owner) = (existing.kind, &existing.owner);
        refuse!(
            Drill,
            self.generation,
            "{target} has a {kind}, set by {owner}: clear it first",
            "a {kind} stands on {target} (by {owner}): clear it first"
        )
    }

    /// Reports a drill while another region in the drilled pools is down or was taken out of service by an operator. The
    /// drill could then cause a real outage.
    pub(crate) fn other_region_out(&self, command: &Command) -> Option<Violation> {
        let Command::StartDrill(start) = command else { return None };
        let out = self.other_regions_out(&start.effect(self)).next()?;
        let reason = self.describe_outage(&out);
        let problem = worded!(
            self.generation,
            "{reason}: a drill starts only while all other regions take traffic",
            "{reason}: a drill takes place while all other regions are in"
        );
        let released_advice = worded!(
            self.generation,
            ". An admin can start it anyway with --override-safety",
            ". If it is to take place all the same, an admin starts it with --override-safety"
        );
        Some(Violation { risk: Risk::DrillDuringOutage, problem, released_advice })
    }

    /// Returns an error message if a drilled pool currently has no other region that is up and receives traffic.
    pub(super) fn no_alternative_reason(&self, drill: &Drill) -> Option<String> {
        let region = &drill.region;
        let has_no_alternative =
            |pool: &&Arc<Pool>| match self.remaining_with_peers(pool, Some(region)) {
                Remaining::Region => false,
                // An operator has set the weights of all other regions to zero. That leaves the pool without an
                // alternative, unless the drilled region's weight is zero too.
                Remaining::WithoutWeight => self.share(pool, region) > 0,
                Remaining::Down | Remaining::Nothing => true,
            };
        let lacking = self.drilled_pools(drill).into_iter().find(has_no_alternative)?;
        let lacking = &lacking.id;
        Some(worded!(
            self.generation,
            "without region {region}, no region of pool {lacking} is up",
            "without region {region} no region is up in pool {lacking}"
        ))
    }

    pub(super) fn describe_outage(&self, (pool, region): &(PoolId, RegionId)) -> String {
        let reason =
            self.config.pools.get(pool).map(|config| self.region_in(config, region).out_reason());
        match reason.unwrap_or(Some(OutReason::Down)) {
            Some(OutReason::Down) => format!("region {region} is down in pool {pool}"),
            None | Some(OutReason::TakenOut) => {
                format!("region {region} was taken out of pool {pool}")
            }
            Some(OutReason::AwaitsFailback) => {
                worded!(
                    self.generation,
                    "region {region} waits for failback in pool {pool} (gslbctl resume {region})",
                    "region {region} of pool {pool} waits for gslbctl resume"
                )
            }
        }
    }

    /// Returns the other regions of the drilled pools that are down or taken out by an operator.
    pub(crate) fn other_regions_out(
        &self,
        drill: &Drill,
    ) -> impl Iterator<Item = (PoolId, RegionId)> {
        let region = &drill.region;
        let out_in_pool = move |pool: &Arc<Pool>| {
            // The drill itself takes out the endpoints that have the drilled region as their site.
            let statuses = self.regions_if(pool, |endpoint| {
                endpoint.has_site(region)
                    || self.endpoint_state(pool, endpoint).0 == EndpointState::Up
            });
            let others = statuses.into_iter().filter(|(id, _)| *id != region);
            let out = others.filter(|(_, status)| status.out_reason().is_some());
            out.map(|(id, _)| (pool.id.clone(), id.clone())).collect::<Vec<_>>()
        };
        drill.pools(&self.config).flat_map(out_in_pool)
    }
}

pub(super) fn check_times(start: &StartDrill, generation: Generation) -> Result<(), Reply> {
    if start.reason.trim().is_empty() || start.reason.len() > REASON_LEN_MAX {
        refuse!(Invalid, "a drill needs a reason of 1 to {REASON_LEN_MAX} bytes: --reason \"...\"");
    }
    if !(DRILL_MS_MIN..=OVERRIDE_MS_MAX).contains(&start.for_ms) {
        refuse!(Invalid, "a drill lasts 1s to 72h");
    }
    if start.ramp_ms.saturating_mul(2) > start.for_ms {
        refuse!(
            Invalid,
            generation,
            "--ramp is at most half of --for: the drill ramps down and back up within that time",
            "a drill goes down and comes back within its time: the ramp is at most half of it"
        );
    }
    Ok(())
}

/// Returns the pools that have endpoints in `region`, restricted to `pool` if given.
pub(crate) fn pools_of<'c>(
    config: &'c Config,
    region: &RegionId,
    pool: Option<&PoolId>,
) -> impl Iterator<Item = &'c Arc<Pool>> {
    config.pools.values().filter(move |candidate| {
        pool.is_none_or(|own| *own == candidate.id) && candidate.reaches(region)
    })
}

/// Returns the drilled region and all regions that can take over its traffic.
fn region_set<'c>(config: &'c Config, drill: &Drill) -> BTreeSet<&'c RegionId> {
    let endpoints = drill.pools(config).flat_map(|pool| &pool.endpoints);
    endpoints.flat_map(|endpoint| endpoint.regions()).collect()
}
