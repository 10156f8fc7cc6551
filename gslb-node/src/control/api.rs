//! The parts of a node that the API uses.

use super::status::clients::LastAnswers;
use crate::audit::repair::AuditRepair;
use crate::capacity::balancers::LastProbes;
use crate::capacity::demand::LastWords;
use crate::capacity::history_files::LoadHistory;
use crate::capacity::loads::Gathered;
use crate::config::{Family, WhenStale};
use crate::context::error::{ApiError, Result};
use crate::context::peers::Heartbeats;
use crate::control::changes::effect::Alike;
use crate::control::changes::summaries::Summaries;
use crate::control::http::authenticate::Who;
use crate::control::http::limits::Throttle;
use crate::dns::answer_rates::Rates;
use crate::hosts::HostNames;
use crate::latency::rtt::RoundTrips;
use crate::query_log::QueryLog;
use crate::trial::admission::{LargeChange, LatencyOverride, Refusals};
use crate::zones::Transfers;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use geo::PlaceTable;
use gslb_api::{
    AnycastReport, Budget, CertificateReport, CutNetworkLine, ErrorCode, ParentLine, PendingBuilds,
    PendingChange, PlaceEdition, ProbeLine, SigningReport,
};
use gslb_consensus::follow::PlaceStore;
use gslb_consensus::raft::Cluster;
use gslb_consensus::trail::Trail;
use gslb_data_path::compile::explain::Lookup;
use gslb_data_path::compile::subtract::Subtracted;
use gslb_data_path::compile::{OwnVerdicts, Published, ZoneKeys};
use gslb_data_path::demand::Sample;
use gslb_identity::Identity;
use gslb_listener::Queues;
use gslb_model::document::parts::Sums;
use gslb_model::{DnsName, EndpointId};
use gslb_state::{Reply, Revision, State};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, OnceLock};
use tokio::sync::{OwnedMutexGuard, watch};
use tokio::time::Instant;

/// How the API sees the parts of a node that lie beside it: telemetry, place data, the serving set.
pub trait LocalStatus: Send + Sync + 'static {
    fn metrics(&self) -> String;
    /// Counts a request of somebody who is not known, or has no role, by the code of its refusal.
    fn refused(&self, code: &str);
    /// Steered answers since the start, by region id.
    fn answers(&self) -> BTreeMap<String, u64>;
    /// The share of each region in the answers of all names, per mille, and the revision by which.
    fn shares(&self) -> (Revision, BTreeMap<String, u16>);
    /// Returns the committed state with the last working version of each part that has killed this node.
    fn without_failed_parts(&self, committed: &Arc<State>) -> Arc<State> {
        Arc::clone(committed)
    }
    /// Returns how the serving set classifies the clients of a steered name.
    fn lookup(&self, name: &gslb_model::DnsName) -> Lookup;
    /// The endpoints that this node leaves out by its own probes alone, while it is cut off.
    fn subtracted(&self) -> Arc<Subtracted>;
    fn verdicts(&self) -> OwnVerdicts;
    /// What is asked for, as far as this node has seen it.
    fn demand(&self) -> Sample;
    /// The same of names that are not steered, without who asks.
    fn static_demand(&self) -> Sample;
    /// The networks whose answers the rate limit of this node has cut lately.
    fn cut_networks(&self) -> Vec<CutNetworkLine>;
    /// The place data in use, with the operator's prefixes over it.
    fn places(&self) -> Arc<PlaceTable>;
    /// What this node would answer by at a state, and sign with. It blocks, and nothing of it is served.
    fn compile_aside(&self, state: &State) -> Result<(Published, Arc<ZoneKeys>), String>;
    /// Returns the budget of this node for large changes.
    fn budget(&self) -> Budget;
    /// Builds a change within the budget of the cluster, and blocks until it has passed or is refused.
    fn try_change(&self, change: &LargeChange) -> Result<(), Reply>;
    /// Whether that data knows little more than countries, as the built-in one.
    fn places_are_coarse(&self) -> bool;
    /// Which files that data is from, without what operators declare over it.
    fn place_files(&self) -> String;
    /// Which rollout of place data this node has loaded that is to come next.
    fn next_places(&self) -> Option<u64>;
    /// Returns the builds of a latency table or GeoIP data that this node has not finished at `state`.
    fn pending_builds(&self, state: &State) -> PendingBuilds;
    fn answers_dns(&self) -> bool;
    fn places_refused(&self) -> Option<String>;
    /// Returns whether this node steers by other data than the GeoIP files of the active rollout.
    fn lacks_rollout(&self, state: &State) -> bool;
    fn backup_failed(&self) -> Option<String>;
    /// Until when this node's certificates are valid, and what became of their files.
    fn certificate(&self) -> CertificateReport;
    /// What this node says of the signatures that it answers with, if zones are signed.
    fn signing(&self) -> Option<SigningReport>;
    /// Whether this node answers nothing but SERVFAIL, for it has been cut off too long.
    fn answers_servfail(&self) -> bool;
    fn zones_without_key(&self) -> Vec<DnsName>;
    /// The DS records at the parents of the zones, as far as this node looks there.
    fn parents(&self) -> Arc<BTreeMap<DnsName, ParentLine>>;
    /// What this node says of the anycast routes that it announces, if it does.
    fn anycast(&self) -> Option<AnycastReport>;
    /// Promises to stay announced in a family, and for how long, ms; none: this node may not.
    fn stay_announced(&self, family: Family) -> Option<u64>;
    fn probes(&self) -> Vec<ProbeLine>;
    /// Notes a heartbeat of an endpoint; false if no push monitor waits for it here.
    fn heartbeat(&self, endpoint: &EndpointId) -> bool;
}

pub struct ApiParts {
    pub cluster: Cluster,
    pub identity: Arc<Identity>,
    /// The revision that this node answers DNS by.
    pub served: watch::Receiver<Revision>,
    /// The progress of the node while a later revision is not served in full.
    pub pending: watch::Receiver<PendingChange>,
    pub local: Arc<dyn LocalStatus>,
    pub dns: Vec<SocketAddr>,
    pub when_stale: WhenStale,
    pub trail: Trail,
    /// The files of place data for all nodes.
    pub places: PlaceStore,
    pub loads: LoadHistory,
    /// None: it is off.
    pub query_log: Option<Arc<QueryLog>>,
}

/// A handle on all that the routes need; clones share it.
#[derive(Clone)]
pub struct Api(Arc<Shared>);

/// That of a caller who may look into whole configurations, until it is dropped.
pub(crate) type Turn = (OwnedMutexGuard<()>, OwnedMutexGuard<()>);

/// Where an [`Api`] will be once the node has started: the peers' routes exist before the cluster does.
pub type ApiSlot = Arc<OnceLock<Api>>;

pub struct Shared {
    pub(crate) parts: ApiParts,
    pub(crate) roll: Heartbeats,
    pub(crate) rates: Rates,
    pub(crate) mending: AuditRepair,
    /// The log index of the active rollout, if this node lacked its files when one was uploaded; otherwise 0.
    pub(crate) rollout_in_repair: AtomicU64,
    pub(crate) gathered: Gathered,
    pub(crate) last_probes: LastProbes,
    pub(crate) alike: Alike,
    pub(crate) summaries: Summaries,
    pub(crate) last_answers: LastAnswers,
    pub(crate) last_words: LastWords,
    pub(crate) round_trips: RoundTrips,
    pub(crate) host_names: Arc<HostNames>,
    pub(crate) transfers: Transfers,
    pub(crate) refusals: Refusals,
    pub(crate) latency_override: LatencyOverride,
    pub(crate) throttle: Throttle,
    /// For what takes a node long: one of each caller at a time.
    pub(crate) queues: Queues<String>,
    /// For what takes much memory, too: one at a time.
    pub(crate) large: Arc<tokio::sync::Mutex<()>>,
    /// By which callers find out what differs of a large configuration.
    pub(crate) sums: Mutex<Sums>,
    pub(crate) started: Instant,
}

impl Api {
    pub fn new(parts: ApiParts) -> Self {
        Self::since(parts, Instant::now())
    }

    /// Writes the audit trail as the agreed state goes on.
    pub fn keep_trail(&self) -> impl Future<Output = ()> + Send + use<> {
        self.parts.trail.clone().follow(self.parts.cluster.watch())
    }

    /// The API of a node that has run since `started`.
    pub(crate) fn since(parts: ApiParts, started: Instant) -> Self {
        Self(Arc::new(Shared {
            parts,
            roll: Heartbeats::default(),
            rates: Rates::default(),
            mending: AuditRepair::default(),
            rollout_in_repair: AtomicU64::new(0),
            gathered: Gathered::default(),
            last_probes: LastProbes::default(),
            alike: Alike::default(),
            summaries: Summaries::default(),
            last_answers: LastAnswers::default(),
            last_words: LastWords::default(),
            round_trips: RoundTrips::default(),
            host_names: Arc::default(),
            transfers: Transfers::default(),
            refusals: Refusals::default(),
            latency_override: LatencyOverride::default(),
            throttle: Throttle::default(),
            queues: Queues::default(),
            large: Arc::default(),
            sums: Mutex::default(),
            started,
        }))
    }
}

impl FromRequestParts<Self> for Api {
    type Rejection = Infallible;

    async fn from_request_parts(_: &mut Parts, api: &Self) -> Result<Self, Infallible> {
        Ok(api.clone())
    }
}

/// The state of routes that are there before the node has started.
#[derive(Clone)]
pub(crate) struct Starting(pub(crate) ApiSlot);

impl FromRequestParts<Starting> for Api {
    type Rejection = ApiError;

    async fn from_request_parts(_: &mut Parts, Starting(slot): &Starting) -> Result<Self> {
        let starting = || ApiError::unavailable(ErrorCode::Starting, "this node is still starting");
        slot.get().cloned().ok_or_else(starting)
    }
}

impl Deref for Api {
    type Target = Shared;

    fn deref(&self) -> &Shared {
        &self.0
    }
}

impl Shared {
    /// Waits for a caller's turn: whole configurations are looked into one after the other, so that ten of them take
    /// the memory of one. Of each caller only one is in the line, so that nobody stands behind hundreds of another.
    pub(crate) async fn turn(&self, who: &Who) -> Turn {
        let own = self.queues.turn(who.key()).await;
        (own, Arc::clone(&self.large).lock_owned().await)
    }

    pub(crate) fn node_id(&self) -> u64 {
        self.parts.identity.node_id
    }

    pub(crate) fn place_edition(&self) -> PlaceEdition {
        let table = self.parts.local.places();
        let edition = table.edition();
        PlaceEdition {
            label: edition.label.clone(),
            id: edition.id.to_string(),
            built_s: edition.build_epoch_s,
            coarse: self.parts.local.places_are_coarse(),
            refused: self.parts.local.places_refused(),
            next: self.parts.local.next_places(),
            lacks_rollout: self.parts.local.lacks_rollout(&self.parts.cluster.state()),
        }
    }

    pub(crate) fn served(&self) -> Revision {
        *self.parts.served.borrow()
    }
}
