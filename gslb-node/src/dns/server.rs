//! The threads that answer DNS queries. They start once there is a serving set.

use crate::probe::workload::sockets_max;
use parking_lot::{Mutex, MutexGuard};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, LazyLock};
use std::thread::available_parallelism;

use super::answer_rates::Rates;
use super::servfail::Failures;
use crate::config::NodeConfig;
use crate::context::budget::own_budget;
use crate::query_log::QueryLogs;
use gslb_api::{CutNetworkLine, ServfailLine};
use gslb_data_path::answer::{Counters, DryRun, Identity, QuestionRing, SampleRing};
use gslb_identity::crypto::unique_number;
use gslb_serve::{
    LimitedNetwork, Operations, Proxies, Publication, RateLimit, Running, ServeConfig, ServeError,
    StreamCounters, TcpLimits, Tls, Xdp, XdpMode,
};
use std::collections::BTreeMap;
use std::io;

/// Maximum number of failing zones and names in a node's report and metrics.
const SERVFAIL_LINES_MAX: usize = 20;

pub(crate) struct Dns {
    pub(crate) logs: Arc<QueryLogs>,
    pub(super) rates: Rates,
    pub(super) failures: Mutex<Failures>,
    pub(super) pool_answers: Mutex<super::pool_answers::PoolAnswers>,
    config: ServeConfig,
    publication: Arc<Publication>,
    running: Mutex<Option<Running>>,
}

/// Returns the random ID of this process. It links the node's DNS responses to its report, whereas two clusters can
/// have the same names, certificates and state.
pub(crate) fn instance_id() -> &'static str {
    static ID: LazyLock<String> = LazyLock::new(|| format!("{:016x}", unique_number()));
    &ID
}

impl Dns {
    pub(crate) fn new(
        node: &NodeConfig,
        name: &str,
        publication: &Arc<Publication>,
        operations: Arc<dyn Operations>,
        tls: Option<Tls>,
    ) -> io::Result<Self> {
        let logs = QueryLogs::start(node, name)?;
        let (config, anycast) = (&node.dns, &node.anycast);
        let workers = match config.workers {
            0 => available_parallelism().map_or(1, usize::from),
            workers => workers,
        };
        // Probes may use half of the open files. DNS gets a quarter, which leaves the rest to Raft and the API.
        let connections = config.tcp_connections.min(sockets_max() / 2);
        if connections < config.tcp_connections {
            tracing::warn!(connections, "the limit of open files lowers tcp_connections");
        }
        let tcp = TcpLimits {
            connections,
            connections_per_source: config.tcp_per_source,
            idle_timeout: config.tcp_idle,
            ..TcpLimits::default()
        };
        let xdp_mode = if config.xdp_zero_copy { XdpMode::ZeroCopy } else { XdpMode::Copy };
        // Leave three quarters of the budget for the state.
        let xdp_bytes = own_budget(&node.budget).memory_bytes / 4;
        let config = ServeConfig {
            workers,
            pin_workers: config.workers == 0,
            steer_by_cpu: config.steer_by_cpu,
            xdp: Xdp::new(&config.xdp, xdp_mode, xdp_bytes),
            tcp,
            tls,
            taps: logs.taps(),
            proxies: Proxies::new(&config.proxy_from),
            rate_limit: config.rate_limit.map_or_else(RateLimit::default, RateLimit::for_all),
            anycast: anycast
                .iter()
                .flat_map(|anycast| &anycast.addresses)
                .map(SocketAddr::ip)
                .collect(),
            identity: Identity::new(Some(name), None).with_instance(instance_id()),
            operations: Some(operations),
            ..ServeConfig::new(config.listen.clone())
        };
        Ok(Self::with_config(config, logs, publication))
    }

    pub(crate) fn with_config(
        config: ServeConfig,
        logs: QueryLogs,
        publication: &Arc<Publication>,
    ) -> Self {
        let (logs, publication) = (Arc::new(logs), Arc::clone(publication));
        let (rates, failures, pool_answers) = Default::default();
        Self { logs, rates, failures, pool_answers, config, publication, running: Mutex::default() }
    }

    /// Returns the configured listen addresses.
    pub(crate) fn addresses(&self) -> &[SocketAddr] {
        &self.config.addresses
    }

    pub(super) fn xdp(&self) -> Option<&Arc<Xdp>> {
        self.config.xdp.as_ref()
    }

    /// Returns the IDs of the regions, by their index in the counters and samples.
    pub(crate) fn regions(&self) -> Arc<[Box<str>]> {
        Arc::clone(&self.publication.current().regions)
    }

    /// Returns the number of steered answers since the start, by region ID.
    pub(crate) fn answers(&self) -> BTreeMap<String, u64> {
        let workers = self.counters();
        let regions = self.regions();
        let total = |index| workers.iter().map(|(_, counters)| counters.steered_to(index)).sum();
        regions.iter().zip(0_u16..).map(|(id, index)| (id.to_string(), total(index))).collect()
    }

    pub(crate) fn open(&self) -> Result<Vec<SocketAddr>, ServeError> {
        let running = Running::start(self.config.clone(), Arc::clone(&self.publication))?;
        let addresses = running.addresses().to_vec();
        *self.running() = Some(running);
        Ok(addresses)
    }

    /// Stops answering queries. Blocks until the threads have exited.
    pub(crate) fn close(&self) {
        let running = self.running().take();
        if let Some(running) = running {
            running.stop();
        }
    }

    /// Returns the transport and the counters of each thread.
    pub(crate) fn counters(&self) -> Vec<(&'static str, Arc<Counters>)> {
        let running = self.running();
        let Some(running) = running.as_ref() else { return Vec::new() };
        running.transports().iter().copied().zip(running.counters().iter().cloned()).collect()
    }

    pub(crate) fn samples(&self) -> Vec<Arc<SampleRing>> {
        self.running().as_ref().map_or_else(Vec::new, |running| running.samples().to_vec())
    }

    /// Returns each thread's ring buffer of sampled questions.
    pub(super) fn questions(&self) -> Vec<Arc<QuestionRing>> {
        self.running().as_ref().map_or_else(Vec::new, |running| running.questions().to_vec())
    }

    /// Returns a dry run of the current serving set, for queries from `client` or else from an unknown location.
    pub(crate) fn dry_run(&self, client: Option<IpAddr>) -> DryRun {
        let source = client.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
        DryRun::new(self.publication.current(), self.publication.meta(source, false))
    }

    /// Returns the zones and names that currently answer real queries with SERVFAIL, worst first.
    pub(crate) fn servfail(&self) -> Vec<ServfailLine> {
        let failures = self.failures.lock();
        if failures.is_empty() {
            return Vec::new();
        }
        let mut lines = failures.lines(&mut self.dry_run(None));
        lines.truncate(SERVFAIL_LINES_MAX);
        lines
    }

    /// Returns the estimated number of queries in the period that [`Self::servfail`] covers.
    pub(crate) fn recent_queries(&self) -> u64 {
        self.failures.lock().queries()
    }

    /// Returns the sum of a counter over all threads.
    pub(crate) fn total(&self, count: impl Fn(&Counters) -> u64) -> u64 {
        let running = self.running();
        let counters = running.as_ref().map_or(&[][..], Running::counters);
        counters.iter().map(|counters| count(counters)).sum()
    }

    pub(crate) fn receive_drops(&self) -> u64 {
        self.running().as_ref().map_or(0, Running::receive_drops)
    }

    /// Returns the networks whose answers were recently rate limited.
    pub(crate) fn cut_networks(&self) -> Vec<CutNetworkLine> {
        let line = |cut: LimitedNetwork| {
            let length = if cut.network.is_ipv4() { 24 } else { 56 };
            CutNetworkLine { network: format!("{}/{length}", cut.network), percent: cut.percent }
        };
        let cut = self.running().as_ref().map_or_else(Vec::new, Running::limited_networks);
        cut.into_iter().map(line).collect()
    }

    pub(crate) fn streams(&self) -> Option<Arc<StreamCounters>> {
        self.running().as_ref().map(|running| Arc::clone(running.stream_counters()))
    }

    pub(crate) fn is_open(&self) -> bool {
        self.running().is_some()
    }

    fn running(&self) -> MutexGuard<'_, Option<Running>> {
        self.running.lock()
    }
}
