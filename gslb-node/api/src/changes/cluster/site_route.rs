//! Drains, withdraws or announces an anycast site, or starts a drill of it.

use crate::changes::{Asked, RequestError, Result, optional_duration};
use gslb_state::anycast::{SetSiteRoute, SiteOverrideKind, StartSiteDrill};
use gslb_state::{Command, Proposal};
use serde::{Deserialize, Serialize};

/// What the nodes of a site are to do with their routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SiteRouteRequest {
    /// The site.
    pub site: String,
    /// What its nodes are to do.
    pub route: RouteWord,
    /// Why; required.
    pub reason: String,
    /// For how long, as `30m`; none: until it is announced again.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// Whatever safety rules say; for admins, and with a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

/// What the nodes of a site are to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RouteWord {
    /// Withdraw their routes once the queries have moved.
    Drain,
    /// Withdraw them at once.
    Withdraw,
    /// As drain, as a drill: it ends by itself, and at once if another site leaves. `for` is required.
    Drill,
    /// Announce them while they answer.
    Announce,
}

impl SiteRouteRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Proposal> {
        let for_ms = optional_duration("for", self.lasts.as_ref())?;
        let Self { site, route, reason, override_safety, .. } = self;
        let override_safety = override_safety.then(|| reason.clone());
        let kind = match route {
            RouteWord::Drain => Some(SiteOverrideKind::Drain),
            RouteWord::Withdraw => Some(SiteOverrideKind::Withdraw),
            RouteWord::Announce => None,
            RouteWord::Drill => {
                let needed = || RequestError::bad("`for`: a drill needs a time, such as 30m");
                let for_ms = for_ms.ok_or_else(needed)?;
                let drill = Command::StartSiteDrill(StartSiteDrill { site, for_ms, reason });
                return Ok(Proposal { override_safety, ..drill.into() });
            }
        };
        let set = Command::SetSiteRoute(SetSiteRoute { site, kind, for_ms, reason });
        Ok(Proposal { override_safety, ..set.into() })
    }
}
