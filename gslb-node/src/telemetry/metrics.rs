//! The node's metrics.

use gslb_api::version;
use parking_lot::{Mutex, MutexGuard};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::encoding::text;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::exposition::{Exposition, Source, by};

/// The node's metrics registry. It counts events as they happen, and reads all other values at scrape time. Clones
/// share the registry.
#[derive(Clone)]
pub struct Metrics(Arc<Shared>);

struct Shared {
    registry: Registry,
    probes: Family<[(&'static str, &'static str); 1], Histogram>,
    reports_failed: Counter,
    compile: Histogram,
    compile_failed: Counter,
    geoip_refused: Counter,
    refused: Family<[(&'static str, String); 1], Counter>,
    scrape: Arc<Scrape>,
}

/// The values that are read at each scrape.
#[derive(Default)]
struct Scrape {
    last_probes: Mutex<BTreeMap<String, LastProbe>>,
    source: OnceLock<Box<dyn Source>>,
}

#[derive(Clone, Copy, Debug)]
struct LastProbe {
    /// This node's verdict on the endpoint after the probe. `None` if there is no verdict yet.
    up: Option<bool>,
    took: Duration,
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("gslb");
        let scrape = Arc::new(Scrape::default());
        let seconds = || Histogram::new(exponential_buckets(0.001, 2.0, 16));
        let compile = Histogram::new(exponential_buckets(0.000_1, 4.0, 10));
        let probes = Family::new_with_constructor(seconds as fn() -> Histogram);
        let (reports_failed, compile_failed) = (Counter::default(), Counter::default());
        let geoip_refused = Counter::default();
        let help = "Duration of probes, by result";
        registry.register("probe_duration_seconds", help, probes.clone());
        let help = "Health reports that had to be sent again";
        registry.register("health_reports_failed", help, reports_failed.clone());
        let help = "Time from the commit of a change until this node serves it";
        registry.register("compile_duration_seconds", help, compile.clone());
        let help = "Committed states that could not be compiled; the previous one stayed in use";
        registry.register("compile_failed", help, compile_failed.clone());
        let help = "New GeoIP files that were rejected; the old data stayed in use";
        registry.register("place_data_refused", help, geoip_refused.clone());
        let refused = Family::<[(&'static str, String); 1], Counter>::default();
        let help = "API requests with a wrong or missing token or certificate, or without a role";
        registry.register("api_sign_ins_refused", help, refused.clone());
        registry.register_collector(Box::new(Arc::clone(&scrape)));
        Self(Arc::new(Shared {
            registry,
            probes,
            reports_failed,
            compile,
            compile_failed,
            geoip_refused,
            refused,
            scrape,
        }))
    }
}

impl Metrics {
    /// Sets the source that is read at each scrape. Later calls are ignored.
    pub fn attach(&self, source: Box<dyn Source>) {
        let _ = self.0.scrape.source.set(source);
    }

    /// Records a finished probe of an endpoint. `up` is this node's verdict after the probe.
    pub fn probed(&self, endpoint: &str, passed: bool, took: Duration, up: Option<bool>) {
        let result = if passed { "passed" } else { "failed" };
        self.0.probes.get_or_create(&[("result", result)]).observe(took.as_secs_f64());
        self.0.scrape.last_probes().insert(endpoint.to_owned(), LastProbe { up, took });
    }

    /// Removes the metrics of endpoints that are no longer probed.
    pub fn retain_probes(&self, probed: &BTreeSet<&str>) {
        self.0.scrape.last_probes().retain(|endpoint, _| probed.contains(endpoint.as_str()));
    }

    pub fn report_failed(&self) {
        self.0.reports_failed.inc();
    }

    /// Records the time from the arrival of a state until its serving set was published.
    pub fn compiled(&self, took: Duration) {
        self.0.compile.observe(took.as_secs_f64());
    }

    pub fn compile_failed(&self) {
        self.0.compile_failed.inc();
    }

    pub fn geoip_refused(&self) {
        self.0.geoip_refused.inc();
    }

    pub fn refused(&self, code: &str) {
        self.0.refused.get_or_create(&[("code", code.to_owned())]).inc();
    }

    /// Encodes all metrics as OpenMetrics text.
    pub fn encode(&self) -> String {
        let mut out = String::new();
        if text::encode(&mut out, &self.0.registry).is_err() {
            tracing::error!("cannot write the metrics");
        }
        out
    }
}

impl Scrape {
    fn last_probes(&self) -> MutexGuard<'_, BTreeMap<String, LastProbe>> {
        self.last_probes.lock()
    }
}

impl Collector for Scrape {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut out = Exposition(encoder);
        let commit = version::commit().unwrap_or_default().to_owned();
        let build = vec![("version", version::NUMBER.to_owned()), ("commit", commit)];
        out.gauges(
            "build",
            "Always 1; the labels are the running version and commit",
            [(build, 1.0)],
        )?;
        let last = self.last_probes().clone();
        let up = last.iter().filter_map(|(id, last)| Some((id, f64::from(last.up?))));
        out.gauges("probe_up", "This node's own verdict on an endpoint", by("endpoint", up))?;
        let took = last.iter().map(|(id, last)| (id, last.took.as_secs_f64()));
        let help = "Duration of the last probe of an endpoint";
        out.gauges("probe_last_seconds", help, by("endpoint", took))?;
        self.source.get().map_or(Ok(()), |source| source.read(&mut out))
    }
}

impl fmt::Debug for Scrape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Scrape")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_are_encoded_without_a_source() {
        let metrics = Metrics::default();
        metrics.probed("web-1", true, Duration::from_millis(3), Some(true));
        metrics.probed("gone", false, Duration::from_millis(3), Some(false));
        metrics.retain_probes(&BTreeSet::from(["web-1"]));
        metrics.compiled(Duration::from_micros(10));
        metrics.compile_failed();
        let text = metrics.encode();
        for line in [
            "gslb_probe_duration_seconds_count{result=\"passed\"} 1",
            "gslb_compile_duration_seconds_count 1",
            "gslb_compile_failed_total 1",
            "gslb_probe_up{endpoint=\"web-1\"} 1",
        ] {
            assert!(text.lines().any(|l| l.starts_with(line)), "{line} in\n{text}");
        }
        assert!(!text.contains("gone"));
        assert!(text.ends_with("# EOF\n"));
    }
}
