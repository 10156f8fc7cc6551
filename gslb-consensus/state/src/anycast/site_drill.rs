//! Anycast site drills, which drain one site for a time to test whether the other sites can serve its clients.
//!
//! ```text
//!  start: the site is drained --the drill expires--> announced: completed
//!           |--an operator announces it or stops the drill--> announced: stopped
//!           '--another site is no longer announced-----------> announced: aborted
//! ```
//!
//! A drill uses the same override as `SetSiteRoute`, so it expires on time even if the leader changes.

use super::sites::{Route, SiteOverride, SiteOverrideKind};
use crate::audit::{cluster_action, push_newest};
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::drill::record::hash_report;
use crate::drill::{End, Ended};
use crate::formats::released::codec::append;
use crate::safety::{Risk, Violation};
use crate::{AuditEntry, Command, Generation, Reply, Revision, State};
use gslb_model::limits::{DRILL_MS_MIN, DRILL_REPORTS_MAX, OVERRIDE_MS_MAX};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

/// The running site drill, if any, and the reports of recent site drills.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteDrills {
    /// The running drill. Only one may run, because its clients move to all other sites.
    pub running: Option<SiteDrill>,
    /// The most recently ended drills, oldest first.
    pub ended: VecDeque<Arc<SiteDrill>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteDrill {
    /// The drill ID. Site drills and region drills share one ID sequence.
    pub id: u64,
    pub site: String,
    pub owner: String,
    pub reason: String,
    /// Planned duration, in ms.
    pub for_ms: u64,
    /// Start in cluster time (ms since 1970).
    pub started_ms: u64,
    pub started: Revision,
    pub ended: Option<Ended>,
    /// Number of the audit record that holds the hash of this report. 0 while the drill is running.
    pub record: u64,
}

impl SiteDrill {
    /// Returns the planned end in cluster time (ms since 1970).
    pub fn ends_ms(&self) -> u64 {
        self.started_ms.saturating_add(self.for_ms)
    }

    /// Returns the hash of this report as recorded in the audit trail, which reveals any later modification.
    pub fn report_hash(&self) -> String {
        hash_report(&append(&Self { record: 0, ..self.clone() }, b"gslb site drill 1".to_vec()))
    }
}

/// Drains a site for a time, as a drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartSiteDrill {
    pub site: String,
    /// Duration of the drill, in ms of cluster time.
    pub for_ms: u64,
    pub reason: String,
}

impl Change for StartSiteDrill {
    fn summary(&self, _: Generation) -> String {
        format!("anycast drill {}", self.site)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            let status = state.anycast.sites.get(&self.site);
            or_none(status.map(|status| status.route.to_string()))
        })
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.check_site(&self.site, &self.reason)?;
        if !(DRILL_MS_MIN..=OVERRIDE_MS_MAX).contains(&self.for_ms) {
            refuse!(Invalid, "a drill lasts 1s to 72h");
        }
        if let Some(SiteDrill { id, site, .. }) = &state.site_drills.running {
            refuse!(
                Drill,
                "drill {id} is running on site {site}: wait until it ends (gslbctl drill status) or stop it (gslbctl \
                 drill stop {id})"
            );
        }
        if let Some(SiteOverride { kind, owner, .. }) = state.anycast.overrides.get(&self.site) {
            refuse!(Drill, "site {} has a {kind}, set by {owner}: announce it first", self.site);
        }
        let id = state.drills.last_id + 1;
        Arc::make_mut(&mut state.drills).last_id = id;
        let drill = SiteDrill {
            id,
            site: self.site.clone(),
            owner: by.name.to_owned(),
            reason: self.reason.clone(),
            for_ms: self.for_ms,
            started_ms: state.time_ms,
            started: state.revision(),
            ended: None,
            record: 0,
        };
        let new = SiteOverride {
            kind: SiteOverrideKind::Drain,
            reason: format!("drill {id}: {}", self.reason),
            owner: by.name.to_owned(),
            since_ms: state.time_ms,
            expires_ms: Some(drill.ends_ms()),
        };
        Arc::make_mut(&mut state.site_drills).running = Some(drill);
        state.take_site_out(&self.site, new)?;
        Ok(Some(id))
    }
}

impl State {
    /// Reports a site drill while another site is out of service, because it could cause a real outage.
    pub(crate) fn other_site_out(&self, command: &Command) -> Option<Violation> {
        let Command::StartSiteDrill(start) = command else { return None };
        let mut routes = self.anycast.sites.iter().map(|(site, status)| (site, status.route));
        let (site, route) =
            routes.find(|(site, route)| **site != start.site && *route != Route::Announced)?;
        let problem = format!(
            "site {site} is {route}: a drill starts only while all other sites are announced"
        );
        let released_advice = ". An admin can start it anyway with --override-safety".to_owned();
        Some(Violation { risk: Risk::DrillDuringOutage, problem, released_advice })
    }

    /// Ends the running site drill if its time is up, its override was changed, or another site has left service.
    pub(crate) fn evaluate_site_drill(&mut self) {
        let Some(drill) = &self.site_drills.running else { return };
        let is_drilled = self
            .anycast
            .overrides
            .get(&drill.site)
            .is_some_and(|site_override| site_override.expires_ms == Some(drill.ends_ms()));
        let has_left = |(site, status): &(&String, &super::Site)| {
            **site != drill.site
                && status.route != Route::Announced
                && status.since_ms > drill.started_ms
        };
        let (how, reason) = match self.anycast.sites.iter().find(has_left) {
            _ if !is_drilled && self.time_ms >= drill.ends_ms() => {
                (End::Completed, "as planned".to_owned())
            }
            _ if !is_drilled => (End::Stopped, "the site's route was changed".to_owned()),
            Some((site, status)) => {
                let route = status.route.describe();
                (End::Aborted, format!("site {site} is {route}"))
            }
            None => return,
        };
        self.end_site_drill(how, reason);
    }

    pub(crate) fn end_site_drill(&mut self, how: End, end_reason: String) {
        let (at_ms, revision) = (self.time_ms, self.revision());
        let Some(mut drill) = Arc::make_mut(&mut self.site_drills).running.take() else { return };
        let is_own =
            |site_override: &SiteOverride| site_override.expires_ms == Some(drill.ends_ms());
        if self.anycast.overrides.get(&drill.site).is_some_and(is_own) {
            self.change_anycast(|anycast| anycast.overrides.remove(&drill.site));
        }
        let SiteDrill { id, site, owner, reason, .. } = &drill;
        let change = format!("drill {id} on site {site} ended: {how}, {end_reason}");
        let before = format!("by {owner}: {reason}");
        drill.record = self.audit.count + 1;
        drill.ended = Some(Ended { how, reason: end_reason, at_ms, revision });
        self.audit_action(AuditEntry {
            after: drill.report_hash(),
            ..cluster_action(change, before)
        });
        let ended = &mut Arc::make_mut(&mut self.site_drills).ended;
        push_newest(ended, Arc::new(drill), DRILL_REPORTS_MAX);
    }
}
