//! Creates the features of a node and connects them, in the order of their dependencies.

use crate::audit::AuditTrail;
use crate::backups::Backups;
use crate::capacity::Capacity;
use crate::certificates::expiries::Expiries;
use crate::context::Context;
use crate::dns::sampler::Sampler;
use crate::dns::server::Dns;
use crate::dnssec::Dnssec;
use crate::features::Features;
use crate::geoip::Geoip;
use crate::geoip::rollout::GeoipRollout;
use crate::health::Probes;
use crate::incidents::Incidents;
use crate::latency::LatencyTables;
use crate::probe_first::ProbeFirst;
use crate::serving::Lanes;
use crate::telemetry::Metrics;
use crate::trial::Trials;
use crate::trial::runner::TrialRunner;
use crate::zones::requests::DnsRequests;
use crate::zones::{TransferSources, Zones};
use gslb_api::CertificateReport;
use gslb_consensus::trail::Trail;
use std::io;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::watch;

/// The components from which the features are created.
pub(crate) struct Wiring<'a> {
    pub(crate) context: Arc<Context>,
    pub(crate) metrics: Metrics,
    /// The data directory.
    pub(crate) data: &'a Path,
    pub(crate) lanes: &'a Lanes,
    pub(crate) rollout: &'a GeoipRollout,
    pub(crate) sampler: Sampler,
    pub(crate) trail: Trail,
    pub(crate) trials: Arc<Trials>,
    pub(crate) certificates: watch::Receiver<CertificateReport>,
    pub(crate) makes_backups: bool,
    pub(crate) transfer_sources: Arc<TransferSources>,
}

impl Wiring<'_> {
    /// Creates the features without starting their tasks.
    ///
    /// `new_dns` creates the DNS listeners. Its argument is the handler of updates, transfers and NOTIFY messages.
    pub(crate) fn into_features(
        self,
        new_dns: impl FnOnce(Arc<DnsRequests>) -> io::Result<Dns>,
    ) -> io::Result<Arc<Features>> {
        let context = || Arc::clone(&self.context);
        let serving = Arc::new(self.lanes.serving());
        let probes = Arc::new(Probes::new(context(), self.lanes.sources.suspects_sender.clone()));
        let locations = self.lanes.outputs.locations.subscribe();
        let geoip = Arc::new(Geoip::new(context(), self.sampler.clone(), self.rollout, locations));
        let trial_runner = Arc::new(TrialRunner::new(context(), geoip.clone(), self.trials));
        let capacity =
            Capacity::new(context(), self.sampler, geoip.clone(), probes.clone(), self.data);
        let capacity = Arc::new(capacity);
        let zones = Arc::new(Zones::new(
            context(),
            serving.clone(),
            geoip.clone(),
            capacity.clone(),
            trial_runner.clone(),
            self.transfer_sources,
        ));
        Ok(Arc::new(Features {
            context: context(),
            metrics: self.metrics,
            anycast: Arc::default(),
            audit: Arc::new(AuditTrail::new(context(), self.trail)),
            backups: Arc::new(Backups::new(context(), geoip.store.clone(), self.makes_backups)),
            capacity,
            certificates: self.certificates,
            dns: Arc::new(new_dns(Arc::new(DnsRequests::new(zones.clone())))?),
            dnssec: Arc::new(Dnssec::new(context(), serving.keys.clone())),
            drill_counts: Arc::default(),
            expiries: Arc::new(Expiries::new(context())),
            host_names: Arc::default(),
            incidents: Arc::new(Incidents::new(context(), self.data)),
            latency: Arc::new(LatencyTables::new(context(), geoip.clone())),
            probe_first: Arc::new(ProbeFirst::new(context())),
            trial_runner,
            geoip,
            probes,
            serving,
            zones,
        }))
    }
}
