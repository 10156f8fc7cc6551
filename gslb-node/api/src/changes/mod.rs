//! The table of all changes that operators can request.
//!
//! Each change has an entry in this table. A separate file defines its request fields and converts them into a command.

mod access;
mod cluster;
mod dnssec;
mod drills;
mod traffic;
mod zones;

pub use access::audit_retention::AuditRetentionRequest;
pub use access::provider::{
    ProviderRequest, ProviderRuleRequest, RemoveProviderRequest, RemoveProviderRuleRequest,
};
pub use access::token::{NewToken, RemoveTokenRequest};
pub use access::user::{RemoveUserRequest, RestoreUserRequest, UserRequest};
pub use cluster::autopilot::AutopilotRequest;
pub use cluster::invite::{InviteRequest, RemoveInviteRequest};
pub use cluster::min_sites::MinSitesRequest;
pub use cluster::node::{NewNode, ReadmitNodeRequest, RemoveNodeRequest};
pub use cluster::node_role::SeatRequest;
pub use cluster::site_route::{RouteWord, SiteRouteRequest};
pub use cluster::webhook::{RemoveWebhookRequest, WEBHOOK_SECRET_PREFIX, WebhookRequest};
pub use dnssec::disable_zone::{DisableZoneRequest, UnsignZoneRequest, ds_seen_absent, ds_ttl_ms};
pub use dnssec::hide_names::HideNamesRequest;
pub use dnssec::rollover::{RolloverRequest, RolloverStep};
pub use dnssec::sign_zone::{ImportedKey, SignZoneRequest};
pub use dnssec::zone_signing::ZoneSigningRequest;
pub use drills::drill::DrillRequest;
pub use drills::rule::{DefaultRulesRequest, RemoveRuleRequest, RuleRequest};
pub use drills::schedule::{RemoveScheduleRequest, ScheduleRequest};
pub use drills::stop_drill::StopRequest;
pub use traffic::accept::AcceptRequest;
pub use traffic::acknowledge::AcknowledgeRequest;
pub use traffic::clear::ClearRequest;
pub use traffic::confirm::ConfirmRequest;
pub use traffic::geoip::PlaceDataRequest;
pub use traffic::hold_latency::HoldLatencyRequest;
pub use traffic::override_request::{OverrideRequest, OverrideWord};
pub use traffic::pause_probes::PauseProbesRequest;
pub use traffic::relearn::RelearnRequest;
pub use traffic::resume::{ResumeRequest, SwitchoverRequest};
pub use traffic::shift::ShiftRequest;
pub use traffic::split::SplitRequest;
pub use traffic::weight::WeightRequest;
pub use zones::accept_transfer::AcceptTransferRequest;
pub use zones::record::{RecordRequest, RemoveRecordRequest};
pub use zones::retransfer::RetransferRequest;
pub use zones::secondary::{RemoveSecondaryRequest, SecondaryRequest};
pub use zones::tsig_key::{KeyRequest, RemoveKeyRequest};

use super::operations::Method;
use super::{ErrorBody, ErrorCode, ParentLine};
use gslb_model::PoolId;
use gslb_model::document::units::parse_ms;
use gslb_model::{AppId, DnsName, SigningAlgorithm};
use gslb_state::dnssec::Zsk;
use gslb_state::sso::Provider;
use gslb_state::webhooks::NewWebhook;
use gslb_state::{LastChange, Proposal, Revision, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

/// Generates the enum of all changes, their routes, and the conversion from request to command.
///
/// The attribute `at` declares the dedicated route of a change. Path parameters are fields of the request.
macro_rules! changes {
    ($(#[$of:meta])* pub enum $changes:ident {
        $(#[doc = $doc:literal] $(#[at($method:ident, $path:literal)])? $name:ident($request:ty),)+
    }) => {
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
        $(#[$of])*
        pub enum $changes {
            $(#[doc = $doc] $name($request),)+
        }

        /// The dedicated routes that reply with [`Applied`](crate::Applied). `POST /v1/changes` accepts every change.
        pub const CHANGE_ROUTES: &[ChangeRoute] = &[$($(ChangeRoute {
            change: stringify!($name),
            method: Method::$method,
            path: $path,
            #[cfg(feature = "schema")]
            summary: $doc,
            #[cfg(feature = "schema")]
            request: <$request as crate::operations::schema::Described>::CONTENT,
        },)?)+];

        impl $changes {
            pub fn proposal(&self, on: &RequestContext<'_>) -> Result<Proposal> {
                match self {
                    $(Self::$name(request) => request.clone().command(on).map(Into::into),)+
                }
            }
        }
    };
}

changes! {
    /// A change request. `POST /v1/changes` applies the change, and `POST /v1/plan` previews it.
    #[serde(rename_all = "snake_case", deny_unknown_fields)]
    pub enum ChangeRequest {
        /// Sets the weight of a region.
        #[at(Post, "/v1/weights")]
        Weight(WeightRequest),
        /// Replaces the weights of a pool.
        #[at(Post, "/v1/splits")]
        Split(SplitRequest),
        /// Sets the share of one of a name's pools.
        #[at(Post, "/v1/shifts")]
        Shift(ShiftRequest),
        /// Drains a region, endpoint or address, or forces its state.
        #[at(Post, "/v1/overrides")]
        Override(OverrideRequest),
        /// Ends a drain or a forced state.
        #[at(Delete, "/v1/overrides/{target}")]
        Clear(ClearRequest),
        /// Acknowledges a dropped emergency change, which ends its warning.
        #[at(Post, "/v1/emergency-changes/{id}/acknowledge")]
        AcknowledgeEmergency(AcknowledgeRequest),
        /// Keeps a configuration that would otherwise be rolled back automatically.
        #[at(Post, "/v1/history/{revision}/confirm")]
        Confirm(ConfirmRequest),
        /// Fails back to a recovered region.
        #[at(Post, "/v1/regions/{region}/resume")]
        Resume(ResumeRequest),
        /// Changes the active site of a name with manual failback.
        #[at(Post, "/v1/switchovers")]
        Switchover(SwitchoverRequest),
        /// Applies health check results that the mass-failure brake has frozen.
        #[at(Post, "/v1/brakes/{pool}")]
        Accept(AcceptRequest),
        /// Pauses the health checks of a region, or resumes them.
        #[at(Post, "/v1/regions/{region}/pause-probes")]
        PauseProbes(PauseProbesRequest),
        /// Accepts the present response times and errors of a region as normal.
        #[at(Post, "/v1/regions/{region}/relearn")]
        Relearn(RelearnRequest),
        /// Rolls back the table of measured RTTs, or resumes its updates.
        #[at(Post, "/v1/latency/rollback")]
        HoldLatency(HoldLatencyRequest),
        /// Rolls out GeoIP data to all nodes.
        #[at(Put, "/v1/place-data")]
        PlaceData(PlaceDataRequest),
        /// Sets the dynamic records of one name and type.
        #[at(Put, "/v1/records/{name}")]
        Record(RecordRequest),
        /// Removes dynamic records.
        #[at(Delete, "/v1/records/{name}")]
        RemoveRecord(RemoveRecordRequest),
        /// Adds or changes a TSIG key for DNS updates or zone transfers.
        #[at(Put, "/v1/keys/{name}")]
        Key(KeyRequest),
        /// Removes a TSIG key.
        #[at(Delete, "/v1/keys/{name}")]
        RemoveKey(RemoveKeyRequest),
        /// Allows a secondary server to transfer zones, or changes its settings.
        #[at(Put, "/v1/secondaries/{name}")]
        Secondary(SecondaryRequest),
        /// Removes a secondary server.
        #[at(Delete, "/v1/secondaries/{name}")]
        RemoveSecondary(RemoveSecondaryRequest),
        /// Forces a full transfer of a secondary zone, regardless of the primary's serial.
        #[at(Post, "/v1/zones/{zone}/retransfer")]
        Retransfer(RetransferRequest),
        /// Serves the held version of a secondary zone or catalog.
        #[at(Post, "/v1/zones/{zone}/accept")]
        AcceptTransfer(AcceptTransferRequest),
        /// Starts a drill.
        Drill(DrillRequest),
        /// Stops a drill; by default, traffic returns immediately.
        #[at(Post, "/v1/drills/{id}/stop")]
        StopDrill(StopRequest),
        /// Schedules a weekly drill.
        #[at(Put, "/v1/drill-schedules/{name}")]
        Schedule(ScheduleRequest),
        /// Removes a weekly drill schedule.
        #[at(Delete, "/v1/drill-schedules/{name}")]
        RemoveSchedule(RemoveScheduleRequest),
        /// Sets a safety rule.
        #[at(Put, "/v1/rules/{name}")]
        Rule(RuleRequest),
        /// Removes a safety rule.
        #[at(Delete, "/v1/rules/{name}")]
        RemoveRule(RemoveRuleRequest),
        /// Adds the safety rules that every new cluster has.
        #[at(Post, "/v1/default-rules")]
        DefaultRules(DefaultRulesRequest),
        /// Assigns a role to a user, or changes the user's role.
        #[at(Put, "/v1/users/{name}")]
        User(UserRequest),
        /// Revokes all permissions of a user.
        #[at(Delete, "/v1/users/{name}")]
        RemoveUser(RemoveUserRequest),
        /// Lets a removed identity of a provider sign in again.
        #[at(Post, "/v1/users/{name}/restore")]
        RestoreUser(RestoreUserRequest),
        /// Adds or replaces an OpenID Connect provider.
        #[at(Put, "/v1/providers/{name}")]
        Provider(ProviderRequest),
        /// Removes an OpenID Connect provider, which ends its sign-ins.
        #[at(Delete, "/v1/providers/{name}")]
        RemoveProvider(RemoveProviderRequest),
        /// Gives a role to the holders of certain claims.
        #[at(Put, "/v1/provider-rules/{name}")]
        ProviderRule(ProviderRuleRequest),
        /// Removes a rule of a provider.
        #[at(Delete, "/v1/provider-rules/{name}")]
        RemoveProviderRule(RemoveProviderRuleRequest),
        /// Creates a bearer token; only its hash is sent.
        #[at(Post, "/v1/tokens")]
        Token(NewToken),
        /// Revokes a bearer token.
        #[at(Delete, "/v1/tokens/{name}")]
        RemoveToken(RemoveTokenRequest),
        /// Adds or replaces a webhook that announces incidents.
        #[at(Put, "/v1/webhooks/{name}")]
        Webhook(WebhookRequest),
        /// Removes a webhook.
        #[at(Delete, "/v1/webhooks/{name}")]
        RemoveWebhook(RemoveWebhookRequest),
        /// Sets how long the nodes keep audit records.
        #[at(Put, "/v1/audit/retention")]
        AuditRetention(AuditRetentionRequest),
        /// Adds a node and assigns its ID; the node joins once it is running.
        Node(NewNode),
        /// Removes a node permanently, by ID or name.
        RemoveNode(RemoveNodeRequest),
        /// Readmits a member that has lost its data directory.
        #[at(Post, "/v1/nodes/{node}/readmit")]
        ReadmitNode(ReadmitNodeRequest),
        /// Promotes, demotes, drains or replaces a node.
        #[at(Post, "/v1/nodes/{node}/seat")]
        NodeRole(SeatRequest),
        /// Enables or disables autopilot, which replaces a dead voter with a learner.
        #[at(Post, "/v1/autopilot")]
        Autopilot(AutopilotRequest),
        /// Invites a new node; only the hash of its token is sent.
        Invite(InviteRequest),
        /// Revokes an invite.
        #[at(Delete, "/v1/invites/{node}")]
        RemoveInvite(RemoveInviteRequest),
        /// Drains, withdraws or announces an anycast site, or starts a site drill.
        #[at(Post, "/v1/anycast/{site}")]
        SiteRoute(SiteRouteRequest),
        /// Sets the minimum number of announced anycast sites.
        #[at(Put, "/v1/anycast")]
        MinSites(MinSitesRequest),
        /// Starts signing a zone with a new or imported key.
        #[at(Post, "/v1/dnssec/{zone}")]
        SignZone(SignZoneRequest),
        /// Starts, continues or abandons a KSK rollover.
        #[at(Post, "/v1/dnssec/{zone}/rollover")]
        Rollover(RolloverRequest),
        /// Switches a signed zone between NSEC3, which hides its names, and NSEC.
        #[at(Put, "/v1/dnssec/{zone}/names")]
        HideNames(HideNamesRequest),
        /// Signs a zone's records with a new ZSK, or with the KSK again.
        #[at(Put, "/v1/dnssec/{zone}/zone-key")]
        ZoneSigning(ZoneSigningRequest),
        /// Stops signing a zone once its DS record has expired from caches, or immediately with `force`.
        #[at(Delete, "/v1/dnssec/{zone}")]
        DisableZone(DisableZoneRequest),
        /// Stops signing a zone immediately. This is the same as `disable_zone` with `force`.
        UnsignZone(UnsignZoneRequest),
    }
}

impl ChangeRequest {
    /// Returns whether the change is to be served even if there is no quorum.
    pub fn is_emergency(&self) -> bool {
        match self {
            Self::Weight(request) => request.emergency,
            Self::Override(request) => request.emergency,
            Self::Clear(request) => request.emergency,
            _ => false,
        }
    }

    /// Returns whether the request overrides the memory and CPU budget for large changes. Returns `None` if the change
    /// is not checked against that budget.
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

/// The dedicated route of a change. `DELETE` has the fields of the request in the query, other methods in the body.
#[derive(Clone, Copy, Debug)]
pub struct ChangeRoute {
    /// The name of the variant in [`ChangeRequest`].
    change: &'static str,
    pub method: Method,
    /// The URL path. `{field}` is a placeholder for a field of the request.
    pub path: &'static str,
    #[cfg(feature = "schema")]
    pub(crate) summary: &'static str,
    #[cfg(feature = "schema")]
    pub(crate) request: crate::operations::schema::Content,
}

impl ChangeRoute {
    /// Returns the name of the change in JSON, which is the variant name in snake case.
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

/// The node's state and services that are needed to convert a request into a command.
#[derive(Clone, Copy)]
pub struct RequestContext<'a> {
    pub state: &'a State,
    /// The DS records observed in each zone's parent, for the zones whose parent this node monitors.
    pub parents: &'a BTreeMap<DnsName, ParentLine>,
    pub keys: &'a dyn Keys,
}

/// Generates DNSSEC keys and encrypts secrets. Both need random bytes and the cluster key, which this crate cannot
/// access.
pub trait Keys {
    /// Encrypts the secret of a TSIG key with the cluster key.
    fn seal_tsig(&self, secret: &[u8]) -> Result<Vec<u8>>;

    /// Checks the URL of a webhook, and encrypts it together with the signing key.
    fn seal_webhook(&self, url: &str, key: &[u8], app: Option<AppId>) -> Result<NewWebhook>;

    /// Checks the settings of a provider, and adds the encrypted secrets of its client and of the console's client.
    fn seal_provider(&self, provider: Provider, secrets: [Option<String>; 2]) -> Result<Provider>;

    /// Generates the next key of a signed zone. `algorithm` defaults to the zone's current algorithm.
    fn next_key(&self, zone: &DnsName, algorithm: Option<SigningAlgorithm>) -> Result<Zsk>;

    /// Generates the first key of a zone, or imports it from another signer.
    fn first_key(&self, algorithm: SigningAlgorithm, import: Option<&ImportedKey>) -> Result<Zsk>;
}

type Result<T, E = RequestError> = std::result::Result<T, E>;

/// An error that prevents a request from becoming a command, with the HTTP status to return.
#[derive(Clone, Debug)]
pub struct RequestError {
    pub status: u16,
    pub body: ErrorBody,
}

impl RequestError {
    pub fn new(status: u16, code: ErrorCode, message: impl Into<String>) -> Self {
        Self { status, body: ErrorBody::new(code, message) }
    }

    /// Creates a 400 Bad Request error for a malformed or meaningless request.
    pub fn bad_request(message: impl Into<String>) -> Self {
        Self::new(400, ErrorCode::BadRequest, message)
    }

    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(404, ErrorCode::NotFound, message)
    }
}

/// Parses the duration in a request field and returns it in ms.
pub fn duration(field: &str, text: &str) -> Result<u64> {
    parse_ms(text).map_err(|error| RequestError::bad_request(format!("`{field}`: {error}")))
}

/// Parses the value of a request field. The error message names the field.
fn parse_field<T: FromStr<Err: Display>>(field: &str, text: &str) -> Result<T> {
    text.parse().map_err(|error| RequestError::bad_request(format!("`{field}`: {error}")))
}

/// Parses the value of an optional request field.
fn parse_optional<T: FromStr<Err: Display>>(
    field: &str,
    text: Option<&String>,
) -> Result<Option<T>> {
    text.map(|text| parse_field(field, text)).transpose()
}

/// Parses the duration in an optional request field and returns it in ms.
fn optional_duration(field: &str, text: Option<&String>) -> Result<Option<u64>> {
    text.map(|text| duration(field, text)).transpose()
}

/// Parses the `expect` field: the revision at which the caller expects the object to have last changed, or `none`.
fn parse_expect(expect: Option<&String>) -> Result<Option<LastChange>> {
    let Some(text) = expect else { return Ok(None) };
    if text == "none" {
        return Ok(Some(LastChange::NotSet));
    }
    let bad =
        |expected| RequestError::bad_request(format!("`expect` is {text:?}: {expected}, or none"));
    text.parse::<Revision>().map(|at| Some(LastChange::At(at))).map_err(bad)
}

/// Returns `app`, unless the request also names a pool.
fn app_without_pool(app: Option<AppId>, pool: Option<&PoolId>) -> Result<Option<AppId>> {
    match app.is_some() && pool.is_some() {
        true => Err(RequestError::bad_request("set either `app` or `pool`")),
        false => Ok(app),
    }
}

fn zone_name(text: &str) -> Result<DnsName> {
    let name = text.trim().parse::<DnsName>();
    name.map_err(|error| RequestError::bad_request(format!("`zone`: {text}: {error}")))
}

/// Parses the hexadecimal SHA-256 of a token.
fn sha256(text: &str) -> Result<[u8; 32]> {
    gslb_model::digest::unhex_hash(text).ok_or_else(|| {
        RequestError::bad_request(
            "`sha256` must be 64 hexadecimal digits: the SHA-256 of the whole token",
        )
    })
}
