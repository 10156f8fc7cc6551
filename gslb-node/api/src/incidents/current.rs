//! The current incidents.

use crate::{AnswerState, OutcomeCause};
use gslb_model::{AppId, DnsName, PoolId, RegionId};
use serde::{Deserialize, Serialize};

/// Failures that have a common cause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct IncidentLine {
    /// An ID that follows from the oldest failure. Webhooks and the history keep the first ID of an incident.
    pub id: String,
    /// The kind of cause: `site`, `app`, or `pool` for a pool of the main file.
    pub cause: IncidentCause,
    /// The ID of the site, app or pool.
    pub subject: String,
    /// The cause in a few words, for people.
    pub title: String,
    /// The typical error, for people, such as `no answer within 3s`. It can follow the title after a colon. Absent if
    /// the title says all that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The effect on clients, for people, such as `clients of www.shop.example are still served`. It starts in lower
    /// case and has no full stop. Absent if `name_count` is 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<String>,
    /// The typical error and the effect on clients, for people.
    pub detail: String,
    /// The title and the details in one sentence.
    pub text: String,
    /// The worst answer that clients get: `servfail`, `nodata`, `failing`, `fallback`, or `degraded` if all clients get
    /// working endpoints.
    pub effect: AnswerState,
    /// The worst harm to clients: `servfail`, `no_address`, `failing_endpoints`, `no_leader`, `fallback` or
    /// `failing_requests`. Absent if all clients are served.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<OutcomeCause>,
    /// The time of the oldest failure, in ms since 1970; 0 if it is unknown.
    pub since_ms: u64,
    /// The sites of the failures. A pool that has no leader, or several, adds none.
    pub regions: Vec<RegionId>,
    /// The affected apps.
    pub apps: Vec<AppId>,
    /// The affected pools.
    pub pools: Vec<PoolId>,
    /// The affected steered names, worst answer first; at most 20.
    pub names: Vec<DnsName>,
    /// The number of affected steered names.
    pub name_count: usize,
    /// The next step for the person on call. Absent outside `status`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_step: Option<NextStep>,
}

/// The next step in an incident.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NextStep {
    /// The advice, for people. It leads up to the command, if there is one.
    pub advice: String,
    /// A command line that works in the present state of the cluster, with its arguments quoted for a shell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// The page of the manual, such as `docs/runbooks/region-down.md`.
    pub runbook: String,
}

impl IncidentLine {
    /// Returns whether some clients get no working endpoint, or their requests fail.
    pub fn harms_clients(&self) -> bool {
        self.harm.is_some() || !self.effect.is_healthy()
    }
}

string_enum! {
    /// The kind of cause of an [`IncidentLine`].
    pub enum IncidentCause {
        Site = "site",
        App = "app",
        Pool = "pool",
    }
}
