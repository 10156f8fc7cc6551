//! Measures the time from `gslbctl node add` until the new node answers DNS queries.

use crate::figures::{Figures, ms, quantile};
use crate::lab;
use crate::options::Options;
use gslb_tests::client::Query;
use std::time::Instant;
use tokio::runtime::Runtime;

const LARGE_RECORDS: usize = 100_000;

/// Adds nodes to a cluster with a small state, and then to one with 100,000 records.
pub(crate) fn run(runtime: &Runtime, options: &Options, figures: &mut Figures) {
    let mut cluster = lab::three_voters("region");
    for (state, records) in [("a small state", 0), ("100,000 records", LARGE_RECORDS)] {
        if records > 0 {
            cluster.apply(&lab::large_traffic_file(records));
        }
        let mut times = Vec::new();
        for round in 0..options.rounds {
            let name = format!("j{records}-{round}");
            let start = Instant::now();
            cluster.add(&name, &lab::setup("region"));
            let added = cluster.nodes.last().expect("the node was added");
            let www = Query::new("www.shop.example.", "A");
            www.until(added.dns(), |answer| answer.rcode == "NOERROR");
            times.push(ms(start));
            cluster.operator.run(&format!("node remove {name}"), &[]);
            let mut removed = cluster.nodes.pop().expect("the node was added");
            removed.kill();
            lab::write(runtime, &lab::clients(&cluster));
        }
        let label = format!("node added to {state}: until it answers");
        figures.add(format!("{label}, median"), "ms", quantile(&times, 50));
    }
}
