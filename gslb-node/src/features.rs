//! The features of a running node, for the code that spans all of them: `status`, the metrics and the leader's loop.
//!
//! No feature depends on this struct. Each feature holds references only to the few lower-level features that it uses.

use crate::anycast::Anycast;
use crate::audit::AuditTrail;
use crate::backups::Backups;
use crate::capacity::Capacity;
use crate::certificates::expiries::Expiries;
use crate::context::Context;
use crate::dns::server::Dns;
use crate::dnssec::Dnssec;
use crate::drills::counts::DrillCounts;
use crate::geoip::Geoip;
use crate::health::Probes;
use crate::hosts::HostNames;
use crate::incidents::Incidents;
use crate::latency::LatencyTables;
use crate::probe_first::ProbeFirst;
use crate::serving::Serving;
use crate::telemetry::Metrics;
use crate::trial::runner::TrialRunner;
use crate::zones::Zones;
use gslb_api::CertificateReport;
use std::sync::Arc;
use tokio::sync::watch;

pub(crate) struct Features {
    pub(crate) context: Arc<Context>,
    pub(crate) metrics: Metrics,
    pub(crate) trial_runner: Arc<TrialRunner>,
    pub(crate) anycast: Arc<Anycast>,
    pub(crate) audit: Arc<AuditTrail>,
    pub(crate) backups: Arc<Backups>,
    pub(crate) capacity: Arc<Capacity>,
    pub(crate) certificates: watch::Receiver<CertificateReport>,
    pub(crate) dns: Arc<Dns>,
    pub(crate) dnssec: Arc<Dnssec>,
    pub(crate) drill_counts: Arc<DrillCounts>,
    pub(crate) expiries: Arc<Expiries>,
    pub(crate) geoip: Arc<Geoip>,
    pub(crate) host_names: Arc<HostNames>,
    pub(crate) incidents: Arc<Incidents>,
    pub(crate) latency: Arc<LatencyTables>,
    pub(crate) probe_first: Arc<ProbeFirst>,
    pub(crate) probes: Arc<Probes>,
    pub(crate) serving: Arc<Serving>,
    pub(crate) zones: Arc<Zones>,
}
