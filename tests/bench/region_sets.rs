//! Measures memory and startup time with many pools that each have a different set of regions. Each set of regions
//! partitions the clients differently.

use crate::options::Options;
use crate::size::{Figure, SingleNode, settled_mib};
use crate::{cpu, report, world};
use gslb_tests::programs;
use serde_json::{Value, json};

const POOLS: usize = 2_000;
/// Limit for the node's memory, in MiB. `START_S_MAX` limits the time until its first answer, in seconds.
const MEMORY_MIB_MAX: f64 = 300.0;
const START_S_MAX: f64 = if cfg!(debug_assertions) { 15.0 } else { 2.0 };

pub(crate) fn run(options: &Options) -> (String, Value, bool) {
    let _ = programs::gslb_node();
    cpu::pin(options.server_core());
    let mut figures = Vec::new();
    for filter in ["proximity", "latency"] {
        let mut node =
            SingleNode::form(&(world::traffic(1_000, &[]) + &world::region_sets(POOLS, filter)));
        let start_s = node.restart();
        let [mib] = settled_mib([node.server().process]);
        let label = format!("{POOLS} region sets with the {filter} filter");
        figures.push(Figure::new(format!("{label}, MiB"), mib, Some(MEMORY_MIB_MAX)));
        figures.push(Figure::new(format!("{label}, start, s"), start_s, Some(START_S_MAX)));
    }
    let json = json!({
        "kind": "region sets",
        "settings": report::settings(options),
        "figures": figures.iter().map(Figure::json).collect::<Vec<_>>(),
    });
    let table = figures.iter().map(Figure::line).collect();
    (table, json, figures.iter().all(Figure::is_within))
}
