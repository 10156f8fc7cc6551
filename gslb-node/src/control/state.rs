//! The shared state of the axum routers, and the extractors that pass the node's features to the handlers.
//!
//! A handler declares a parameter such as `capacity: Arc<Capacity>`, so it depends on that feature alone.

use super::changes::Changes;
use super::http::authenticate::Authenticator;
use super::http::limits::Throttle;
use super::status::clients::Clients;
use super::status::metrics::FeatureMetrics;
use super::status::own_report::own_report;
use crate::anycast::Anycast;
use crate::audit::AuditTrail;
use crate::backups::Backups;
use crate::capacity::Capacity;
use crate::context::Context;
use crate::context::error::{ApiError, Result};
use crate::context::reports::Reports;
use crate::dns::server::Dns;
use crate::dnssec::Dnssec;
use crate::features::Features;
use crate::geoip::Geoip;
use crate::health::Probes;
use crate::hosts::HostNames;
use crate::incidents::Incidents;
use crate::latency::LatencyTables;
use crate::probe_first::ProbeFirst;
use crate::query_log::QueryLogs;
use crate::sso::Sso;
use crate::zones::Zones;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use gslb_api::ErrorCode;
use std::convert::Infallible;
use std::sync::{Arc, OnceLock};

#[derive(Clone)]
pub(crate) struct Control {
    pub(crate) features: Arc<Features>,
    pub(crate) reports: Arc<Reports>,
    authenticator: Arc<Authenticator>,
    pub(crate) changes: Arc<Changes>,
    clients: Arc<Clients>,
}

impl Control {
    /// Creates the state of the routers, and registers the features as the source of metrics.
    pub(crate) fn new(features: Arc<Features>) -> Self {
        let (context, metrics) = (Arc::clone(&features.context), features.metrics.clone());
        let reporting = Arc::clone(&features);
        let reports = Reports::new(Arc::clone(&context), move || own_report(&reporting));
        let sso = Arc::new(Sso::new(Arc::clone(&context)));
        let clients = Arc::new(Clients::new(Arc::clone(&features)));
        metrics.attach(Box::new(FeatureMetrics {
            sso: Arc::clone(&sso),
            features: Arc::clone(&features),
            clients: Arc::clone(&clients),
        }));
        Self {
            reports: Arc::new(reports),
            authenticator: Arc::new(Authenticator {
                context,
                metrics,
                expiries: Arc::clone(&features.expiries),
                throttle: Throttle::default(),
                sso,
            }),
            changes: Arc::new(Changes::new(&features)),
            clients,
            features,
        }
    }

    pub(crate) fn sso(&self) -> Arc<Sso> {
        Arc::clone(&self.authenticator.sso)
    }
}

/// Holds the [`Control`] once the node has started. It is empty at first, because the routes for peers must be built
/// before the node's cluster handle exists.
pub(crate) type ControlSlot = Arc<OnceLock<Control>>;

/// Router state for the peer routes, which exist before the node has started.
#[derive(Clone)]
pub(super) struct Starting(pub(super) ControlSlot);

impl Starting {
    fn control(&self) -> Result<&Control> {
        let starting = || ApiError::unavailable(ErrorCode::Starting, "this node is still starting");
        self.0.get().ok_or_else(starting)
    }
}

/// Implements the axum extractor for `Arc<T>`, for each listed type `T` and the path of its field in [`Control`].
macro_rules! extractors {
    ($($part:ty => $($field:ident).+,)*) => {$(
        impl FromRequestParts<Control> for Arc<$part> {
            type Rejection = Infallible;

            async fn from_request_parts(_: &mut Parts, control: &Control) -> Result<Self, Infallible> {
                Ok(Self::clone(&control.$($field).+))
            }
        }

        impl FromRequestParts<Starting> for Arc<$part> {
            type Rejection = ApiError;

            async fn from_request_parts(_: &mut Parts, starting: &Starting) -> Result<Self> {
                Ok(Self::clone(&starting.control()?.$($field).+))
            }
        }
    )*};
}

extractors! {
    Anycast => features.anycast,
    AuditTrail => features.audit,
    Authenticator => authenticator,
    Backups => features.backups,
    Capacity => features.capacity,
    Changes => changes,
    Clients => clients,
    Context => features.context,
    Dns => features.dns,
    Dnssec => features.dnssec,
    Features => features,
    Geoip => features.geoip,
    HostNames => features.host_names,
    Incidents => features.incidents,
    LatencyTables => features.latency,
    ProbeFirst => features.probe_first,
    Probes => features.probes,
    QueryLogs => features.dns.logs,
    Reports => reports,
    Sso => authenticator.sso,
    Zones => features.zones,
}
