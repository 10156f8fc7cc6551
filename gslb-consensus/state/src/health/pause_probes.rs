//! Pauses the health checks of a region: its endpoints keep their last verdicts.

use crate::command::change::{Change, Scope, Sender, describe_both, or_none};
use crate::expiry::Expired;
use crate::formats::optional;
use crate::settings::SettingTarget;
use crate::{Command, Generation, Reply, State};
use crate::{OldFeature, Revision};
use gslb_model::limits::{OVERRIDE_MS_MAX, REASON_LEN_MAX};
use gslb_model::{AppId, Endpoint};
use gslb_model::{EndpointId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PauseProbes {
    pub region: RegionId,
    /// Duration of the pause, in ms. `None` resumes the probes.
    pub for_ms: Option<u64>,
    pub reason: String,
    /// Limits the pause to the pools of this app.
    #[serde(with = "optional")]
    pub app: Option<AppId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbePause {
    pub owner: String,
    pub reason: String,
    pub ends_ms: u64,
    /// See [`crate::settings::Origin`].
    #[serde(with = "optional")]
    pub is_protected: bool,
    #[serde(with = "optional")]
    pub changed: Revision,
}

impl Change for PauseProbes {
    fn summary(&self, _: Generation) -> String {
        let action = if self.for_ms.is_some() { "pause" } else { "resume" };
        format!("{action} probes of {}", self.target())
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| or_none(self.current(state).map(ProbePause::describe)))
    }

    /// Starts or replaces a pause. Without `for_ms`, ends the pause and applies the votes that arrived during it.
    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let region = &self.region;
        if !state.config.regions.contains_key(region) {
            refuse!(NotFound, "there is no region {region}");
        }

        let Some(for_ms) = self.for_ms else {
            if state.put_probe_pause(region, self.app.as_ref(), None).is_none() {
                refuse!(NotFound, "the probes of {} are not paused", self.target());
            }
            state.apply_region_votes(region);
            return Ok(None);
        };

        let has_reason = (1..=REASON_LEN_MAX).contains(&self.reason.trim().len());
        if !(1..=OVERRIDE_MS_MAX).contains(&for_ms) || !has_reason {
            refuse!(
                Invalid,
                "a pause of probes lasts at most 72h, and needs a reason of 1 to {REASON_LEN_MAX} bytes"
            );
        }
        state.check_app_in(self.app.as_ref(), region)?;

        let changed =
            if state.has(OldFeature::AppSettings) { state.revision() } else { Revision::default() };
        let pause = ProbePause {
            owner: by.name.to_owned(),
            reason: self.reason.clone(),
            ends_ms: state.time_ms.saturating_add(for_ms),
            is_protected: state.protects(by, &self.target()),
            changed,
        };
        state.put_probe_pause(region, self.app.as_ref(), Some(pause));
        Ok(None)
    }
}

impl ProbePause {
    fn describe(&self) -> String {
        format!("until {} ms, by {}: {}", self.ends_ms, self.owner, self.reason)
    }
}

impl PauseProbes {
    pub(crate) fn scope(&self, state: &State) -> Scope {
        match &self.app {
            Some(app) => state.scope_of_app(app, &self.region),
            None => Scope::Within(self.region.clone(), None),
        }
    }

    fn target(&self) -> SettingTarget {
        SettingTarget::in_region(&self.region, None, self.app.as_ref())
    }

    fn current<'s>(&self, state: &'s State) -> Option<&'s ProbePause> {
        state
            .all_probe_pauses()
            .find(|(region, app, _)| **region == self.region && *app == self.app.as_ref())
            .map(|(_, _, pause)| pause)
    }

    /// Shortens the pause by `passed_ms` so that it keeps its original end.
    pub(crate) fn later_by(self, passed_ms: u64) -> Self {
        let for_ms = self.for_ms.and_then(|ms| ms.checked_sub(passed_ms)).filter(|ms| *ms > 0);
        Self { for_ms, ..self }
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let previous = self.current(before);
        let for_ms = previous.map(|previous| previous.ends_ms.saturating_sub(before.time_ms));
        let reason = previous.map_or_else(String::new, |previous| previous.reason.clone());
        Some(Command::PauseProbes(Self { for_ms, reason, ..self.clone() }))
    }
}

impl State {
    /// Returns whether an endpoint's probes are paused, which freezes its committed health. This is the exception *probe
    /// pause* to the order of preference.
    pub fn is_probe_paused(&self, endpoint: &EndpointId) -> bool {
        if self.lacks_request(endpoint) {
            return true;
        }
        if self.probe_pauses.is_empty() && self.app_probe_pauses.is_empty() {
            return false;
        }
        let Some((pool, Endpoint { region, .. })) = self.config.endpoint(endpoint) else {
            return false;
        };
        if self.probe_pauses.contains_key(region) {
            return true;
        }

        let Some(app) = self.apps.owner_of_pool(&pool.id) else { return false };
        self.app_probe_pauses.contains_key(&(region.clone(), app.clone()))
    }

    /// Returns each pause with its region, and the app that it is limited to.
    pub fn all_probe_pauses(
        &self,
    ) -> impl Iterator<Item = (&RegionId, Option<&AppId>, &ProbePause)> {
        let of_apps =
            self.app_probe_pauses.iter().map(|((region, app), pause)| (region, Some(app), pause));
        self.probe_pauses.iter().map(|(region, pause)| (region, None, pause)).chain(of_apps)
    }

    /// Sets or ends a pause, and returns the previous one.
    fn put_probe_pause(
        &mut self,
        region: &RegionId,
        app: Option<&AppId>,
        pause: Option<ProbePause>,
    ) -> Option<ProbePause> {
        if let Some(app) = app {
            let key = (region.clone(), app.clone());
            let pauses = Arc::make_mut(&mut self.app_probe_pauses);
            return match pause {
                Some(pause) => pauses.insert(key, pause),
                None => pauses.remove(&key),
            };
        }

        let pauses = Arc::make_mut(&mut self.probe_pauses);
        match pause {
            Some(pause) => pauses.insert(region.clone(), pause),
            None => pauses.remove(region),
        }
    }

    pub(crate) fn next_probe_pause_expiry(&self) -> Option<u64> {
        self.all_probe_pauses().map(|(.., pause)| pause.ends_ms).min()
    }

    /// Ends the pauses whose time is over, and returns them for the audit log.
    pub(crate) fn expire_probe_pauses(&mut self) -> Vec<Expired> {
        let before = self.clone();
        let mut ended = Vec::new();
        for (region, app, pause) in before.all_probe_pauses() {
            if pause.ends_ms > before.time_ms {
                continue;
            }
            self.put_probe_pause(region, app, None);
            self.apply_region_votes(region);

            let target = SettingTarget::in_region(region, None, app);
            let subject = format!("pause of the probes of {target}");
            ended.push(Expired::removed(subject, pause.describe()));
        }
        ended
    }

    /// Recomputes the health of a region's endpoints after a pause. This applies the results of probes that were in
    /// flight when the pause began.
    fn apply_region_votes(&mut self, region: &RegionId) {
        let own = self.config.endpoints().filter(|(_, endpoint)| endpoint.region == *region);
        let own: BTreeSet<EndpointId> = own.map(|(_, endpoint)| endpoint.id.clone()).collect();
        self.recompute_health(&own);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::verdict_tests::cluster;

    #[test]
    fn paused_probes_freeze_region_health() {
        let mut bench = cluster(3, "", "");
        let pause = |for_ms: Option<u64>, reason: &str| {
            let (region, reason) = ("fra".parse().unwrap(), reason.to_owned());
            Command::PauseProbes(PauseProbes { region, for_ms, reason, app: None })
        };
        for bad in [pause(Some(0), "x"), pause(Some(1_000), " "), pause(None, "")] {
            bench.refused(bad);
        }
        (1..=3).for_each(|node| bench.vote(node, true, &["fra-1", "iad-1"]));
        bench.done(pause(Some(60_000), "CHG-1"));
        // A probe that was in flight reports a failure during the pause. The failure must apply only when the pause
        // ends.
        (1..=3).for_each(|node| bench.vote(node, false, &["fra-1", "iad-1"]));
        assert_eq!(bench.down(), ["iad-1"]);
        assert_eq!(bench.state.next_expiry(), Some(bench.now_ms + 60_000));
        bench.pass(60_000);
        assert_eq!(bench.down(), ["fra-1", "iad-1"]);
        bench.done(pause(Some(60_000), "CHG-2"));
        (1..=3).for_each(|node| bench.vote(node, true, &["fra-1"]));
        assert_eq!(bench.down(), ["fra-1", "iad-1"]);
        bench.done(pause(None, ""));
        assert_eq!(bench.down(), ["iad-1"]);
    }
}
