//! Every change that operators can ask for: a row here, and a file with its fields and the command that it means.

mod accept;
mod audit_retention;
mod autopilot;
mod clear;
mod disable_zone;
mod drill;
mod hide_names;
mod hold_latency;
mod invite;
mod key;
mod min_sites;
mod node;
mod node_role;
mod override_request;
mod pause_probes;
mod place_data;
mod record;
mod resume;
mod retransfer;
mod rollover;
mod rule;
mod schedule;
mod secondary;
mod sign_zone;
mod site_route;
mod stop_drill;
mod token;
mod user;
mod weight;
mod zone_signing;

pub use accept::AcceptRequest;
pub use audit_retention::AuditRetentionRequest;
pub use autopilot::AutopilotRequest;
pub use clear::ClearRequest;
pub use disable_zone::{DisableZoneRequest, UnsignZoneRequest, ds_seen_absent, ds_ttl_ms};
pub use drill::DrillRequest;
pub use hide_names::HideNamesRequest;
pub use hold_latency::HoldLatencyRequest;
pub use invite::{InviteRequest, RemoveInviteRequest};
pub use key::{KeyRequest, RemoveKeyRequest};
pub use min_sites::MinSitesRequest;
pub use node::{NewNode, RemoveNodeRequest};
pub use node_role::SeatRequest;
pub use override_request::{OverrideRequest, OverrideWord};
pub use pause_probes::PauseProbesRequest;
pub use place_data::PlaceDataRequest;
pub use record::{RecordRequest, RemoveRecordRequest};
pub use resume::ResumeRequest;
pub use retransfer::RetransferRequest;
pub use rollover::{RolloverRequest, RolloverStep};
pub use rule::{RemoveRuleRequest, RuleRequest};
pub use schedule::{RemoveScheduleRequest, ScheduleRequest};
pub use secondary::{RemoveSecondaryRequest, SecondaryRequest};
pub use sign_zone::{ImportedKey, SignZoneRequest};
pub use site_route::{RouteWord, SiteRouteRequest};
pub use stop_drill::StopRequest;
pub use token::{NewToken, RemoveTokenRequest};
pub use user::{RemoveUserRequest, UserRequest};
pub use weight::WeightRequest;
pub use zone_signing::ZoneSigningRequest;

use super::{ErrorBody, ErrorCode, ParentLine};
use gslb_model::document::units::parse_ms;
use gslb_model::{DnsName, SigningAlgorithm};
use gslb_state::dnssec::RecordKey;
use gslb_state::{LastChange, Proposal, Revision, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

/// Makes the enum of all changes, their routes, and the way from a request to its command.
///
/// `at` is the route of a change; `own` marks one whose handler has a reply of its own. Fields in the path are those of the
/// request.
macro_rules! changes {
    ($(#[$of:meta])* pub enum $changes:ident {
        $(#[doc = $doc:literal] #[$kind:ident($method:ident, $path:literal)] $name:ident($request:ty),)+
    }) => {
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        $(#[$of])*
        pub enum $changes {
            $(#[doc = $doc] $name($request),)+
        }

        /// Where each change is asked for beside `POST /v1/changes`, which takes all of them.
        pub const ROUTES: &[Route] = &[$(Route {
            change: stringify!($name),
            method: stringify!($method),
            path: $path,
            has_own_reply: changes!(@$kind),
        },)+];

        impl $changes {
            pub fn proposal(&self, on: &Asked<'_>) -> Result<Proposal> {
                match self {
                    $(Self::$name(request) => request.clone().command(on).map(Into::into),)+
                }
            }
        }
    };
    (@at) => { false };
    (@own) => { true };
}

changes! {
    /// `POST /v1/changes` makes a change, `POST /v1/plan` tells what it would do.
    #[serde(rename_all = "snake_case", deny_unknown_fields)]
    pub enum ChangeRequest {
        /// Sets the weight of a region.
        #[at(POST, "/v1/weights")]
        Weight(WeightRequest),
        /// Drains a region or endpoint, or forces its state.
        #[at(POST, "/v1/overrides")]
        Override(OverrideRequest),
        /// Ends a drain or a forced state.
        #[at(DELETE, "/v1/overrides/{target}")]
        Clear(ClearRequest),
        /// Fails back to a recovered region.
        #[at(POST, "/v1/regions/{region}/resume")]
        Resume(ResumeRequest),
        /// Applies health check results that the mass-failure brake has frozen.
        #[at(POST, "/v1/brakes/{pool}")]
        Accept(AcceptRequest),
        /// Pauses the health checks of a region, or resumes them.
        #[at(POST, "/v1/regions/{region}/pause-probes")]
        PauseProbes(PauseProbesRequest),
        /// Rolls the table of measured round trips back, or has new ones come again.
        #[at(POST, "/v1/latency/rollback")]
        HoldLatency(HoldLatencyRequest),
        /// Rolls place data out to all nodes.
        #[at(PUT, "/v1/place-data")]
        PlaceData(PlaceDataRequest),
        /// Sets the records that a name has of one type, beside the traffic file.
        #[at(PUT, "/v1/records/{name}")]
        Record(RecordRequest),
        /// Removes records that were set so.
        #[at(DELETE, "/v1/records/{name}")]
        RemoveRecord(RemoveRecordRequest),
        /// Adds a key by which a program signs DNS updates, or changes it.
        #[at(PUT, "/v1/keys/{name}")]
        Key(KeyRequest),
        /// Removes such a key.
        #[at(DELETE, "/v1/keys/{name}")]
        RemoveKey(RemoveKeyRequest),
        /// Allows a secondary server to transfer zones, or changes how.
        #[at(PUT, "/v1/secondaries/{name}")]
        Secondary(SecondaryRequest),
        /// Removes a secondary server.
        #[at(DELETE, "/v1/secondaries/{name}")]
        RemoveSecondary(RemoveSecondaryRequest),
        /// Transfers a secondary zone again, whatever serial its primary has.
        #[at(POST, "/v1/zones/{zone}/retransfer")]
        Retransfer(RetransferRequest),
        /// Starts a drill.
        #[own(POST, "/v1/drills")]
        Drill(DrillRequest),
        /// Stops a drill; traffic comes back at once.
        #[at(POST, "/v1/drills/{id}/stop")]
        StopDrill(StopRequest),
        /// Sets a weekly drill.
        #[at(PUT, "/v1/drill-schedules/{name}")]
        Schedule(ScheduleRequest),
        /// Removes a weekly drill.
        #[at(DELETE, "/v1/drill-schedules/{name}")]
        RemoveSchedule(RemoveScheduleRequest),
        /// Sets a safety rule.
        #[at(PUT, "/v1/rules/{name}")]
        Rule(RuleRequest),
        /// Removes a safety rule.
        #[at(DELETE, "/v1/rules/{name}")]
        RemoveRule(RemoveRuleRequest),
        /// Gives a user a role, or changes it.
        #[at(PUT, "/v1/users/{name}")]
        User(UserRequest),
        /// Takes all rights from a user.
        #[at(DELETE, "/v1/users/{name}")]
        RemoveUser(RemoveUserRequest),
        /// Creates a bearer token; only its hash is sent.
        #[at(POST, "/v1/tokens")]
        Token(NewToken),
        /// Removes a token; it is refused from then on.
        #[at(DELETE, "/v1/tokens/{name}")]
        RemoveToken(RemoveTokenRequest),
        /// Sets how long the nodes keep audit records.
        #[at(PUT, "/v1/audit/retention")]
        AuditRetention(AuditRetentionRequest),
        /// Adds a node and gives it its number; it joins when it runs.
        #[own(POST, "/v1/nodes")]
        Node(NewNode),
        /// Removes a node for good, by number or name.
        #[own(DELETE, "/v1/nodes/{node}")]
        RemoveNode(RemoveNodeRequest),
        /// Promotes, demotes, drains or replaces a node.
        #[at(POST, "/v1/nodes/{node}/seat")]
        NodeRole(SeatRequest),
        /// Switches on or off that a learner replaces a dead voter.
        #[at(POST, "/v1/autopilot")]
        Autopilot(AutopilotRequest),
        /// Invites a new node; only the hash of its token is sent.
        #[own(POST, "/v1/invites")]
        Invite(InviteRequest),
        /// Takes an invite back.
        #[at(DELETE, "/v1/invites/{node}")]
        RemoveInvite(RemoveInviteRequest),
        /// Drains, withdraws or announces a site, or starts a drill of it.
        #[at(POST, "/v1/anycast/{site}")]
        SiteRoute(SiteRouteRequest),
        /// Sets how many sites stay announced.
        #[at(PUT, "/v1/anycast")]
        MinSites(MinSitesRequest),
        /// Has the nodes sign a zone with a new key.
        #[at(POST, "/v1/dnssec/{zone}")]
        SignZone(SignZoneRequest),
        /// Starts, continues or abandons the replacement of a zone's key.
        #[at(POST, "/v1/dnssec/{zone}/rollover")]
        Rollover(RolloverRequest),
        /// Hides the names of a signed zone (NSEC3), or no longer (NSEC).
        #[at(PUT, "/v1/dnssec/{zone}/names")]
        HideNames(HideNamesRequest),
        /// Has the records signed by a new key of their own, or by the key of the zone again.
        #[at(PUT, "/v1/dnssec/{zone}/zone-key")]
        ZoneSigning(ZoneSigningRequest),
        /// Has the nodes answer without signatures again once caches have forgotten its DS record.
        #[at(DELETE, "/v1/dnssec/{zone}")]
        DisableZone(DisableZoneRequest),
        /// The same with `force`, for earlier versions.
        #[own(POST, "/v1/changes")]
        UnsignZone(UnsignZoneRequest),
    }
}

impl ChangeRequest {
    /// Returns whether the request overrides the budget for large changes, or `None` if it needs no trial.
    pub fn overrides_budget(&self) -> Option<bool> {
        match self {
            Self::PlaceData(request) => Some(request.override_safety),
            Self::SignZone(request) => Some(request.override_safety),
            Self::Rollover(request) => Some(request.override_safety),
            Self::ZoneSigning(request) => Some(request.override_safety),
            Self::HideNames(request) => Some(request.override_safety),
            Self::Retransfer(request) => Some(request.override_safety),
            Self::HoldLatency(request) if request.override_safety => Some(true),
            _ => None,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Route {
    /// Its name in [`ChangeRequest`].
    pub change: &'static str,
    pub method: &'static str,
    /// `{field}` stands for a field of the request.
    pub path: &'static str,
    pub has_own_reply: bool,
}

impl Route {
    /// The name of the change in JSON.
    pub fn json_name(&self) -> String {
        let mut name = String::new();
        for letter in self.change.chars() {
            if letter.is_uppercase() && !name.is_empty() {
                name.push('_');
            }
            name.extend(letter.to_lowercase());
        }
        name
    }
}

/// What a request may need of the node that is asked.
#[derive(Clone, Copy)]
pub struct Asked<'a> {
    pub state: &'a State,
    /// The DS records at the parents, as far as the node looks there.
    pub parents: &'a BTreeMap<DnsName, ParentLine>,
    pub keys: &'a dyn Keys,
}

/// Makes keys of zones and encrypts secrets, which takes random bytes and the secrets of the cluster.
pub trait Keys {
    /// The secret of a key for DNS updates, encrypted with the cluster key.
    fn seal_tsig(&self, secret: &[u8]) -> Result<Vec<u8>>;

    /// The next key of a signed zone; by default of the algorithm that it has.
    fn next(&self, zone: &DnsName, algorithm: Option<SigningAlgorithm>) -> Result<RecordKey>;

    /// The first key of a zone: a new one, or that of another signer.
    fn first(&self, algorithm: SigningAlgorithm, import: Option<&ImportedKey>)
    -> Result<RecordKey>;
}

type Result<T, E = RequestError> = std::result::Result<T, E>;

/// Why a request means no command, with the HTTP status that says so.
#[derive(Clone, Debug)]
pub struct RequestError {
    pub status: u16,
    pub body: ErrorBody,
}

impl RequestError {
    pub fn new(status: u16, code: ErrorCode, message: impl Into<String>) -> Self {
        Self { status, body: ErrorBody::new(code, message) }
    }

    /// It cannot be read, or says nothing that can be done.
    pub fn bad(message: impl Into<String>) -> Self {
        Self::new(400, ErrorCode::BadRequest, message)
    }

    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(404, ErrorCode::NotFound, message)
    }
}

/// Milliseconds of a duration that a field holds.
pub fn duration(field: &str, text: &str) -> Result<u64> {
    parse_ms(text).map_err(|error| RequestError::bad(format!("`{field}`: {error}")))
}

/// A value that a field holds.
fn parsed<T: FromStr<Err: Display>>(field: &str, text: &str) -> Result<T> {
    text.parse().map_err(|error| RequestError::bad(format!("`{field}`: {error}")))
}

/// The same of a field that may be missing.
fn optional<T: FromStr<Err: Display>>(field: &str, text: Option<&String>) -> Result<Option<T>> {
    text.map(|text| parsed(field, text)).transpose()
}

/// The same of a duration.
fn optional_duration(field: &str, text: Option<&String>) -> Result<Option<u64>> {
    text.map(|text| duration(field, text)).transpose()
}

/// Where its object last changed, as the caller saw it.
fn last_change(expect: Option<&String>) -> Result<Option<LastChange>> {
    let Some(text) = expect else { return Ok(None) };
    if text == "none" {
        return Ok(Some(LastChange::NotSet));
    }
    let bad = |expected| RequestError::bad(format!("`expect` is {text:?}: {expected}, or none"));
    text.parse::<Revision>().map(|at| Some(LastChange::At(at))).map_err(bad)
}

fn zone_name(text: &str) -> Result<DnsName> {
    let name = text.trim().parse::<DnsName>();
    name.map_err(|error| RequestError::bad(format!("`zone`: {text}: {error}")))
}

/// The SHA-256 of a token's whole text.
fn sha256(text: &str) -> Result<[u8; 32]> {
    gslb_model::digest::unhex_hash(text).ok_or_else(|| {
        RequestError::bad("`sha256` must be 64 hexadecimal digits: the SHA-256 of the whole token")
    })
}
