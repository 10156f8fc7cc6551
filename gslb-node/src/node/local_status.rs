//! The status of the node's other parts, for the API.

use geo::PlaceTable;
use gslb_model::{DnsName, EndpointId, MonitorId};
use gslb_state::{Revision, State};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;

use crate::anycast::Announcer;
use crate::backups::schedule::BackupReport;
use crate::compiling::Compiling;
use crate::config::Family;
use crate::control;
use crate::dns::sampler::Demand;
use crate::dns::server::Dns;
use crate::dnssec::parent_watch::ParentRecords;
use crate::fallback::Fallback;
use crate::geoip::files::PlaceReport;
use crate::geoip::tables::PlaceTables;
use crate::latency::builds::BuildProgress;
use crate::probe::{Board, Heartbeats, Measured, Measures};
use crate::telemetry::Metrics;
use crate::trial::Trials;
use crate::trial::admission::LargeChange;
use gslb_api::{
    AnycastReport, CertificateReport, CutNetworkLine, PendingBuilds, ProbeLine, SigningReport,
};
use gslb_data_path::answer::Staleness;
use gslb_data_path::compile::explain::Lookup;
use gslb_data_path::compile::subtract::Subtracted;
use gslb_data_path::compile::{OwnVerdicts, Published, ZoneKeys};
use gslb_data_path::demand::Sample;
use gslb_serve::{CutNetwork, Publication};

pub(crate) struct LocalStatus {
    pub(crate) metrics: Metrics,
    pub(crate) compiling: Compiling,
    pub(crate) trials: Arc<Trials>,
    pub(crate) tables: watch::Receiver<PlaceTables>,
    pub(crate) dns: Arc<Dns>,
    pub(crate) demand: Demand,
    pub(crate) fallback: Fallback,
    pub(crate) publication: Arc<Publication>,
    /// The place data with the operators' prefixes over it.
    pub(crate) laid: watch::Receiver<Arc<PlaceTable>>,
    /// What is left out by this node's own probes alone.
    pub(crate) subtracted: watch::Receiver<Arc<Subtracted>>,
    pub(crate) places: watch::Receiver<PlaceReport>,
    pub(crate) builds: BuildProgress,
    pub(crate) backups: watch::Receiver<BackupReport>,
    pub(crate) certificates: watch::Receiver<CertificateReport>,
    /// Announces the anycast routes, if the file has some.
    pub(crate) anycast: OnceLock<Announcer>,
    /// The DS records at the parents of the zones.
    pub(crate) parents: watch::Receiver<ParentRecords>,
    pub(crate) node: u64,
    /// The verdicts of this node's own probes.
    pub(crate) board: Arc<Board>,
    pub(crate) measures: Arc<Measures>,
    pub(crate) heartbeats: Arc<Heartbeats>,
}

impl control::LocalStatus for LocalStatus {
    fn metrics(&self) -> String {
        self.metrics.encode()
    }

    fn refused(&self, code: &str) {
        self.metrics.refused(code);
    }

    fn answers(&self) -> BTreeMap<String, u64> {
        let workers = self.dns.counters();
        let regions = self.publication.current().regions.clone();
        let total = |index| workers.iter().map(|(_, counters)| counters.of_region(index)).sum();
        regions.iter().zip(0_u16..).map(|(id, index)| (id.to_string(), total(index))).collect()
    }

    fn shares(&self) -> (Revision, BTreeMap<String, u16>) {
        let published = self.publication.current();
        (published.revision, published.shares())
    }

    fn without_failed_parts(&self, committed: &Arc<State>) -> Arc<State> {
        self.fallback.filter(committed)
    }

    fn lookup(&self, name: &gslb_model::DnsName) -> Lookup {
        self.publication.current().lookup(name)
    }

    fn subtracted(&self) -> Arc<Subtracted> {
        Arc::clone(&self.subtracted.borrow())
    }

    fn verdicts(&self) -> OwnVerdicts {
        self.board.verdicts()
    }

    fn demand(&self) -> Sample {
        self.demand.sample()
    }

    fn static_demand(&self) -> Sample {
        self.demand.statics()
    }

    fn cut_networks(&self) -> Vec<CutNetworkLine> {
        let line = |cut: CutNetwork| {
            let length = if cut.network.is_ipv4() { 24 } else { 56 };
            CutNetworkLine { network: format!("{}/{length}", cut.network), percent: cut.percent }
        };
        self.dns.cut_networks().into_iter().map(line).collect()
    }

    fn places(&self) -> Arc<PlaceTable> {
        Arc::clone(&self.laid.borrow())
    }

    fn compile_aside(&self, state: &State) -> Result<(Published, Arc<ZoneKeys>), String> {
        if self.fallback.replaces_part_of(state) {
            return Err(
                "this node has given up a change that killed it: see gslbctl status".to_owned()
            );
        }
        let table = Arc::clone(self.tables.borrow().of(state));
        self.compiling.aside(state, &table)
    }

    fn budget(&self) -> gslb_api::Budget {
        self.trials.own_budget()
    }

    fn try_change(&self, change: &LargeChange) -> Result<(), gslb_state::Reply> {
        self.trials.check(change)
    }

    fn place_files(&self) -> String {
        self.places.borrow().edition.clone()
    }

    fn next_places(&self) -> Option<u64> {
        self.places.borrow().next
    }

    fn pending_builds(&self, state: &State) -> PendingBuilds {
        self.builds.report(state)
    }

    fn places_are_coarse(&self) -> bool {
        self.places.borrow().files.is_empty()
    }

    fn answers_dns(&self) -> bool {
        self.dns.is_open()
    }

    fn places_refused(&self) -> Option<String> {
        self.places.borrow().refused.clone()
    }

    fn lacks_rollout(&self, state: &State) -> bool {
        let files = &state.places.active.files;
        let loaded = self.tables.borrow().rolled_out(files).map(|loaded| loaded.table.edition().id);
        !files.is_empty() && loaded != Some(self.laid.borrow().base_edition())
    }

    fn backup_failed(&self) -> Option<String> {
        self.backups.borrow().failed.clone()
    }

    fn certificate(&self) -> CertificateReport {
        self.certificates.borrow().clone()
    }

    fn signing(&self) -> Option<SigningReport> {
        self.compiling.keys.report()
    }

    fn answers_servfail(&self) -> bool {
        self.publication.staleness() == Staleness::Refused
    }

    fn zones_without_key(&self) -> Vec<DnsName> {
        self.compiling.keys.zones_without()
    }

    fn parents(&self) -> ParentRecords {
        Arc::clone(&self.parents.borrow())
    }

    fn anycast(&self) -> Option<AnycastReport> {
        self.anycast.get().map(Announcer::status)
    }

    fn stay_announced(&self, family: Family) -> Option<u64> {
        let stays = self.anycast.get()?.stay(family)?;
        u64::try_from(stays.as_millis()).ok()
    }

    fn probes(&self) -> Vec<ProbeLine> {
        let line = |((endpoint, monitor), of): ((EndpointId, MonitorId), Measured)| ProbeLine {
            node: self.node,
            endpoint: endpoint.to_string(),
            monitor: monitor.to_string(),
            phase: of.phase.into(),
            flaps: of.flaps,
            probes: of.probes,
            rtt_us_ewma: of.rtt_us_ewma,
            rtt_us_p50: of.rtt_us_p50,
            rtt_us_p99: of.rtt_us_p99,
            errors_permille: of.errors_permille,
            reason: of.reason,
            warning: of.warning,
            servers_up: of.level,
            load: of.load,
        };
        self.measures.all().into_iter().map(line).collect()
    }

    fn heartbeat(&self, endpoint: &EndpointId) -> bool {
        self.heartbeats.beat(endpoint)
    }
}
