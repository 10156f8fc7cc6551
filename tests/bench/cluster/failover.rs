//! Measures the time from killing the leader until the next change is acknowledged.

use crate::figures::{Figures, ms, quantile};
use crate::lab;
use crate::options::Options;
use std::time::Instant;
use tokio::runtime::Runtime;

const TIMERS: [&str; 3] = ["region", "continent", "global"];

pub(crate) fn run(runtime: &Runtime, options: &Options, figures: &mut Figures) {
    for timers in TIMERS {
        let mut cluster = lab::three_voters(timers);
        let mut times = Vec::new();
        for _ in 0..options.rounds {
            let leader = cluster.leader();
            let mut clients = lab::clients(&cluster);
            clients.remove(leader);
            lab::write(runtime, &clients);
            cluster.nodes[leader].kill();
            let start = Instant::now();
            lab::write(runtime, &clients);
            times.push(ms(start));
            cluster.nodes[leader].start();
            let new_clients = lab::clients(&cluster);
            gslb_tests::wait::until("the restarted node to accept a change", || {
                runtime.block_on(new_clients[leader].set_weight(1))
            });
        }
        let label = format!("leader killed, {timers} timers: next change acknowledged");
        figures.add(format!("{label}, median"), "ms", quantile(&times, 50));
        figures.add(format!("{label}, maximum"), "ms", quantile(&times, 100));
    }
}
