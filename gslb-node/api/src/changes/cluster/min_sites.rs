//! Sets how many anycast sites stay announced.

use crate::changes::{RequestContext, RequestError, Result};
use gslb_state::Command;
use gslb_state::anycast::SetMinSites;
use serde::{Deserialize, Serialize};

/// A request to set the minimum number of announced anycast sites.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct MinSitesRequest {
    /// The number of sites that stay announced regardless of self-checks and operator actions. If null, half of the
    /// sites, rounded up, stay announced.
    pub min_sites: Option<u16>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl MinSitesRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let sites = context.state.anycast.sites.len();
        if self.min_sites.is_some_and(|min_sites| usize::from(min_sites) > sites) {
            return Err(RequestError::bad_request(format!(
                "`min_sites`: there are only {sites} sites"
            )));
        }
        let Self { min_sites: least, reason } = self;
        Ok(Command::SetMinSites(SetMinSites { min_sites: least, reason }))
    }
}
