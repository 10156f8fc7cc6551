//! Records the scrapes of each situation, and the alerts that it must raise.

use super::promtool::check_alerts;
use gslb_tests::alerts::Scrape;
use gslb_tests::node::Node;
use gslb_tests::wait;
use std::collections::BTreeSet;
use std::slice;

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
    /// Scrapes the nodes until `is_reached` returns true and the scrape raises exactly `alerts`, and records it.
    ///
    /// A single scrape is not enough, because the replay makes a short-lived condition permanent, such as a node that
    /// has not yet caught up after its start.
    #[track_caller]
    pub(super) fn record(
        &mut self,
        name: &'static str,
        alerts: &[&'static str],
        nodes: &[Node],
        mut is_reached: impl FnMut(&Scrape) -> bool,
    ) {
        let firing: BTreeSet<&str> = self.lasting.iter().chain(alerts).copied().collect();
        let start = self.start.take();
        self.situations.push(wait::until(name, || {
            let scrape = Scrape::new(nodes);
            if !is_reached(&scrape) {
                return Err(format!("{scrape:?}"));
            }
            let earlier = start.clone().unwrap_or_else(|| scrape.clone());
            let situation = Situation { name, firing: firing.clone(), earlier, scrape };
            check_alerts(slice::from_ref(&situation))
                .inspect_err(|output| println!("{name} has not settled: {output}"))?;
            Ok(situation)
        }));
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
