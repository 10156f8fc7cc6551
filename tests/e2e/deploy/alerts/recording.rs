//! Scrapes nodes as Prometheus does, and records the alerts that each situation must raise.

use gslb_tests::node::Node;
use gslb_tests::wait;
use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpStream;
use std::time::Instant;

/// A metric's name, and its labels as they appear between the braces.
type Series = (String, String);

/// The samples of all nodes of a cluster at one time.
#[derive(Clone, Debug)]
pub(super) struct Scrape {
    pub(super) at: Instant,
    pub(super) samples: BTreeMap<Series, f64>,
}

impl Scrape {
    /// Scrapes the metrics that the alert rules mention. Adds the label `instance` and the series `up`.
    pub(super) fn new(nodes: &[Node]) -> Self {
        let (rules, mut samples) = (super::rules(), BTreeMap::new());
        for node in nodes {
            let instance = format!("instance={:?}", node.name);
            let is_up = TcpStream::connect(node.plain()).is_ok();
            samples.insert(("up".to_owned(), instance.clone()), f64::from(is_up));
            let text = if is_up { node.get("/metrics").1 } else { String::new() };
            for (series, value) in text
                .lines()
                .filter(|line| !line.starts_with('#'))
                .filter_map(|line| line.rsplit_once(' '))
            {
                let (name, labels) = series.split_once('{').unwrap_or((series, ""));
                if rules.contains(name) {
                    let labels = format!("{instance},{}", labels.trim_end_matches('}'));
                    samples.insert((name.to_owned(), labels), value.parse().unwrap());
                }
            }
        }
        Self { at: Instant::now(), samples }
    }

    /// Returns the values of all series of a metric.
    pub(super) fn values(&self, metric: &str) -> Vec<f64> {
        let samples = self.samples.iter().filter(|((name, _), _)| name == metric);
        samples.map(|(_, value)| *value).collect()
    }

    /// Returns whether any series of a metric has a value that satisfies `predicate`.
    pub(super) fn has(&self, metric: &str, predicate: impl Fn(f64) -> bool) -> bool {
        self.values(metric).into_iter().any(predicate)
    }

    pub(super) fn is_set(&self, metric: &str) -> bool {
        self.has(metric, |value| value > 0.0)
    }

    pub(super) fn cannot_lose_region(&self) -> bool {
        self.has("gslb_region_loss_safe_seconds", |seconds| seconds < 86_400.0)
    }

    pub(super) fn is_behind(&self) -> bool {
        self.values("gslb_revision_applied") > self.values("gslb_revision_served")
    }

    /// Returns whether the scrape is free of short-lived conditions that `firing` does not expect. The replay would
    /// make such a condition permanent.
    fn is_settled(&self, firing: &BTreeSet<&str>) -> bool {
        [
            ("GslbNodeDown", self.has("up", |up| up == 0.0)),
            ("GslbChangeNotServed", self.is_behind()),
            ("GslbAnswersOutdated", self.is_set("gslb_stale")),
            ("GslbCannotLoseRegion", self.cannot_lose_region()),
            ("GslbNoQuorum", !self.is_set("gslb_raft_leader_known")),
        ]
        .iter()
        .all(|(alert, is_active)| !is_active || firing.contains(alert))
    }
}

/// A state of a cluster, and the alerts that must fire if the state persists.
pub(super) struct Situation {
    pub(super) name: &'static str,
    pub(super) firing: BTreeSet<&'static str>,
    /// An earlier scrape, which determines the rates of the counters.
    pub(super) earlier: Scrape,
    pub(super) scrape: Scrape,
}

/// The situations of one cluster.
#[derive(Default)]
pub(super) struct Recording {
    pub(super) situations: Vec<Situation>,
    /// The alerts whose causes persist, and which every following situation therefore raises too.
    pub(super) lasting: BTreeSet<&'static str>,
    /// The scrape from which the next situation measures the rates of counters. Without it, the rates are zero.
    pub(super) start: Option<Scrape>,
}

impl Recording {
    /// Scrapes the nodes until `is_reached` returns true, and records a situation that raises `alerts`.
    #[track_caller]
    pub(super) fn record(
        &mut self,
        name: &'static str,
        alerts: &[&'static str],
        nodes: &[Node],
        mut is_reached: impl FnMut(&Scrape) -> bool,
    ) {
        let firing: BTreeSet<&str> = self.lasting.iter().chain(alerts).copied().collect();
        let scrape = wait::until(name, || {
            let scrape = Scrape::new(nodes);
            if is_reached(&scrape) && scrape.is_settled(&firing) { Ok(scrape) } else { Err(scrape) }
        });
        let earlier = self.start.take().unwrap_or_else(|| scrape.clone());
        self.situations.push(Situation { name, firing, earlier, scrape });
    }

    /// Records a situation whose cause stays in place for the following situations.
    #[track_caller]
    pub(super) fn record_lasting(
        &mut self,
        name: &'static str,
        alerts: &[&'static str],
        nodes: &[Node],
        is_reached: impl FnMut(&Scrape) -> bool,
    ) {
        self.lasting.extend(alerts);
        self.record(name, &[], nodes, is_reached);
    }
}
