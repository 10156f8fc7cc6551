//! Drains or withdraws a site, or clears its override.

use super::sites::{Route, SiteOverride, SiteOverrideKind};
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::drill::End;
use crate::{Command, Generation, Reply, State};
use gslb_model::limits::{OVERRIDE_MS_MAX, REASON_LEN_MAX};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetSiteRoute {
    pub site: String,
    /// How the site is taken out of service. `None` clears the override, so that health checks decide again.
    pub kind: Option<SiteOverrideKind>,
    /// Duration of the override, in ms of cluster time. `None` if it lasts until the site is announced again.
    pub for_ms: Option<u64>,
    pub reason: String,
}

impl Change for SetSiteRoute {
    fn summary(&self, _: Generation) -> String {
        let kind = self.kind.map_or_else(|| "announce".to_owned(), |kind| kind.to_string());
        format!("anycast {kind} {}", self.site)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            let site_override = state.anycast.overrides.get(&self.site);
            or_none(
                site_override.map(|site_override| {
                    format!("{}: {}", site_override.kind, site_override.reason)
                }),
            )
        })
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.check_site(&self.site, &self.reason)?;
        if self.for_ms.is_some_and(|ms| ms == 0 || ms > OVERRIDE_MS_MAX) {
            refuse!(
                Invalid,
                "--for is at most 72h; without it, the site is out until you announce it"
            );
        }
        if let Some(drill) =
            state.site_drills.running.as_ref().filter(|drill| drill.site == self.site)
        {
            let (id, reason) = (drill.id, format!("by {}: {}", by.name, self.reason));
            if self.kind.is_some() {
                refuse!(Drill, "drill {id} is running on it: gslbctl drill stop {id}");
            }
            state.end_site_drill(End::Stopped, reason);
            return Ok(None);
        }
        let Some(kind) = self.kind else {
            state.change_anycast(|anycast| anycast.overrides.remove(&self.site));
            return Ok(None);
        };
        let new = SiteOverride {
            kind,
            reason: self.reason.clone(),
            owner: by.name.to_owned(),
            since_ms: state.time_ms,
            expires_ms: self.for_ms.map(|ms| state.time_ms.saturating_add(ms)),
        };
        state.take_site_out(&self.site, new)?;
        Ok(None)
    }
}

impl SetSiteRoute {
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let previous = before.anycast.overrides.get(&self.site);
        let remaining_ms = |site_override: &SiteOverride| {
            site_override.expires_ms.map(|at| at.saturating_sub(before.time_ms).max(1))
        };
        Some(Command::SetSiteRoute(Self {
            site: self.site.clone(),
            kind: previous.map(|site_override| site_override.kind),
            for_ms: previous.and_then(remaining_ms),
            reason: previous
                .map_or_else(|| "undo".to_owned(), |site_override| site_override.reason.clone()),
        }))
    }

    /// Shortens the override's duration by `passed_ms`, so that it keeps its original expiry. If no time remains,
    /// returns a command that clears the override.
    pub(crate) fn later_by(mut self, passed_ms: u64) -> Self {
        self.for_ms = self.for_ms.map(|ms| ms.saturating_sub(passed_ms));
        if self.for_ms == Some(0) {
            (self.kind, self.for_ms) = (None, None);
        }
        self
    }
}

impl State {
    /// Refuses an unknown site, or a reason that is missing or too long.
    pub(super) fn check_site(&self, site: &str, reason: &str) -> Result<(), Reply> {
        let anycast = &self.anycast;
        let is_known = anycast.announcers.values().any(|announcer| announcer.site == *site);
        if !is_known && !anycast.overrides.contains_key(site) {
            let sites: Vec<&str> = anycast.sites.keys().map(String::as_str).collect();
            let message = match sites.as_slice() {
                [] => "no node announces anycast routes: add [anycast] to node.toml".to_owned(),
                sites => format!("there is no site {site}, only {}", sites.join(", ")),
            };
            refuse!(NotFound, message);
        }
        if reason.trim().is_empty() || reason.len() > REASON_LEN_MAX {
            refuse!(Invalid, "a reason of 1 to {REASON_LEN_MAX} bytes is needed: --reason");
        }
        Ok(())
    }

    /// Sets an override on a site. Refuses if too few other sites would remain announced.
    pub(super) fn take_site_out(
        &mut self,
        site: &str,
        site_override: SiteOverride,
    ) -> Result<(), Reply> {
        self.change_anycast(|anycast| anycast.overrides.insert(site.to_owned(), site_override));
        let anycast = &self.anycast;
        if anycast.sites.get(site).is_none_or(|status| status.route != Route::Kept) {
            return Ok(());
        }
        let (required, all) = (anycast.required_sites(), anycast.sites.len());
        refuse!(
            SafetyRule,
            "site {site} stays announced: at least {required} of {all} sites must be. Announce another one \
             first, or lower the number: gslbctl anycast min-sites"
        )
    }
}
