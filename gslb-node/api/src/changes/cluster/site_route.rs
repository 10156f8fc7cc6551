//! Drains, withdraws or announces an anycast site, or starts a site drill.

use crate::changes::{RequestContext, RequestError, Result, optional_duration};
use gslb_state::anycast::{SetSiteRoute, SiteOverrideKind, StartSiteDrill};
use gslb_state::{Command, Proposal};
use serde::{Deserialize, Serialize};

/// A request to change the routes that an anycast site announces.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SiteRouteRequest {
    /// The name of the site.
    pub site: String,
    /// The action to apply to the site's routes.
    pub route: RouteWord,
    /// The reason for the change, recorded in the audit trail. Required.
    pub reason: String,
    /// The duration of the action, such as `30m`. If omitted, the action lasts until the site is announced again.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// Admins only: apply the change even if a safety rule forbids it. Requires a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

/// An action on the routes of an anycast site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum RouteWord {
    /// Withdraws the routes once queries have moved to other sites.
    Drain,
    /// Withdraws the routes immediately.
    Withdraw,
    /// Drains the site as a drill. The drill ends after the duration in `for`, which is required. It ends early if
    /// another site stops announcing.
    Drill,
    /// Announces the routes as long as the site's nodes answer queries.
    Announce,
}

impl SiteRouteRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Proposal> {
        let for_ms = optional_duration("for", self.lasts.as_ref())?;
        let Self { site, route, reason, override_safety, .. } = self;
        let override_safety = override_safety.then(|| reason.clone());
        let kind = match route {
            RouteWord::Drain => Some(SiteOverrideKind::Drain),
            RouteWord::Withdraw => Some(SiteOverrideKind::Withdraw),
            RouteWord::Announce => None,
            RouteWord::Drill => {
                let missing_duration =
                    || RequestError::bad_request("`for`: a drill needs a duration, such as 30m");
                let for_ms = for_ms.ok_or_else(missing_duration)?;
                let drill = Command::StartSiteDrill(StartSiteDrill { site, for_ms, reason });
                return Ok(Proposal { override_safety, ..drill.into() });
            }
        };
        let set = Command::SetSiteRoute(SetSiteRoute { site, kind, for_ms, reason });
        Ok(Proposal { override_safety, ..set.into() })
    }
}
