//! Measures each limit of `docs/limits.md` at a tenth of the limit and at the limit, each time on a new node.
//!
//! ```text
//! LIMITS -> workload(lab, size) -> lab: CPU time and peak memory of the node and of gslbctl -> ratio
//! ```

mod audit;
mod files;
mod imports;
mod lab;
mod primary;
mod runtime;
mod transfers;
#[allow(dead_code, reason = "the cluster benchmark uses the rest")]
#[path = "../cluster/updater.rs"]
mod updater;

use crate::options::Options;
use crate::report;
use gslb_model::limits::{
    BELOW_WILDCARD_MAX, DOCUMENT_BYTES_MAX, DYNAMIC_NAMES_MAX, ENDPOINTS_MAX, GENERATED_MAX,
    PLACES_MAX, RECORDS_MAX, REGIONS_MAX, SECONDARIES_MAX, TOKENS_MAX, ZONES_MAX,
};
use lab::{Lab, Usage};
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::panic::catch_unwind;

/// Highest accepted ratio between the CPU time at the limit and at a tenth of the limit. Linear growth gives 10, and
/// quadratic growth 100.
const RATIO_MAX: f64 = 30.0;

/// Lower bound for the CPU time that is measured at a tenth of the limit, in seconds. It is needed because the kernel
/// reports CPU time in steps of 10 ms.
const CPU_S_MIN: f64 = 0.02;

struct Limit {
    name: &'static str,
    size: usize,
    workload: fn(&mut Lab, usize),
}

const fn limit(name: &'static str, size: usize, workload: fn(&mut Lab, usize)) -> Limit {
    Limit { name, size, workload }
}

const LIMITS: [Limit; 35] = [
    limit("regions", REGIONS_MAX, files::regions),
    limit("regions-of-one-pool", REGIONS_MAX, files::regions_of_one_pool),
    limit("endpoints", ENDPOINTS_MAX, files::endpoints),
    limit("zones", ZONES_MAX, files::zones),
    limit("static-records", RECORDS_MAX, files::static_records),
    limit("generated-records", GENERATED_MAX, files::generated_records),
    limit("file-bytes", DOCUMENT_BYTES_MAX, files::file_bytes),
    limit("places", PLACES_MAX, files::places),
    limit("import-bytes", 256 << 20, files::import_bytes),
    // Halve the endpoint limit, because each gdnsd resource has two endpoints.
    limit("import-resources", ENDPOINTS_MAX / 2, files::import_resources),
    limit("import-zones", ZONES_MAX, files::import_zones),
    limit("import-table", ENDPOINTS_MAX / 2, imports::table),
    limit("import-f5", ENDPOINTS_MAX / 2, imports::f5),
    limit("import-f5-subnets", 30_000, imports::f5_subnets),
    // Divide the endpoint limit by three, because the default value of an octoDNS dynamic record becomes a third
    // endpoint.
    limit("import-octodns", ENDPOINTS_MAX / 3, imports::octodns),
    limit("import-k8gb", ENDPOINTS_MAX / 2, imports::k8gb),
    limit("import-knot", ENDPOINTS_MAX / 2, imports::knot),
    limit("import-powerdns", ENDPOINTS_MAX / 2, imports::powerdns),
    limit("replay-names", 100_000, files::replay_names),
    limit("dynamic-names", DYNAMIC_NAMES_MAX, runtime::dynamic_names),
    limit("names-below-wildcard", BELOW_WILDCARD_MAX, runtime::names_below_wildcard),
    // A DNS message has no room for more than about 3,000 new names.
    limit("changes-in-one-update", 3_000, runtime::changes_in_one_update),
    // An RRset is limited to 16 KiB, which is 1,024 IPv4 addresses.
    limit("records-of-one-name", 1_024, runtime::records_of_one_name),
    limit("tsig-keys", TOKENS_MAX, runtime::tsig_keys),
    limit("measured-networks", 200_000, runtime::measured_networks),
    limit("audit-records", 100_000, audit::records),
    limit("audit-retention", 100_000, audit::records_with_retention),
    limit("secondary-servers", SECONDARIES_MAX, transfers::secondary_servers),
    limit("zones-sent", ZONES_MAX, transfers::zones_sent),
    limit("secondary-zones", ZONES_MAX, transfers::secondary_zones),
    limit("steered-secondary-zones", ZONES_MAX, transfers::steered_secondary_zones),
    limit("secondary-zones-primary-down", ZONES_MAX, transfers::primary_down),
    // The catalog itself counts towards the zone limit.
    limit("catalog-members", ZONES_MAX - 1, transfers::catalog_members),
    limit("secondary-records", RECORDS_MAX, transfers::records_in_many_zones),
    limit("secondary-records-one-zone", RECORDS_MAX, transfers::records_in_one_zone),
];

/// Returns the names that `--only` accepts.
pub(crate) fn names() -> [&'static str; LIMITS.len()] {
    LIMITS.map(|limit| limit.name)
}

/// Measures the selected limits. Returns the table, the JSON, and whether every workload succeeded and scaled about
/// linearly.
pub(crate) fn run(options: &Options) -> (String, Value, bool) {
    let mut table = format!(
        "\nEach pair is at a tenth of the size and at the size. CPU time is that of the node and gslbctl together.\n\
         {:<29} {:>9} {:>15} {:>6} {:>15} {:>6} {:>15}\n",
        "limit", "size", "CPU s", "ratio", "node peak MiB", "ratio", "gslbctl MiB"
    );
    let (mut rows, mut passed) = (Vec::new(), true);
    let is_chosen = |limit: &&Limit| {
        options.only.is_empty() || options.only.iter().any(|name| name == limit.name)
    };
    for Limit { name, size, workload } in LIMITS.iter().filter(is_chosen) {
        let size = (size / options.scale as usize).max(20);
        let measure = || [size / 10, size].map(|size| Lab::measure(|lab| workload(lab, size)));
        let Ok([small, large]) = catch_unwind(measure) else {
            writeln!(table, "{name:<29} {size:>9}  FAILED").unwrap();
            passed = false;
            continue;
        };
        let cpu_ratio = large.cpu_s() / small.cpu_s().max(CPU_S_MIN);
        passed &= cpu_ratio <= RATIO_MAX;
        let line = format!("{name:<29} {size:>9} {}\n", columns(small, large, cpu_ratio));
        eprint!("{line}");
        table.push_str(&line);
        let (tenth, full) = (small.json(), large.json());
        rows.push(json!({ "limit": name, "size": size, "tenth": tenth, "full": full, "cpu_ratio": cpu_ratio }));
    }
    (
        table,
        json!({ "kind": "limits", "settings": report::settings(options), "limits": rows }),
        passed,
    )
}

fn columns(small: Usage, large: Usage, cpu_ratio: f64) -> String {
    format!(
        "{:>7.2} {:>7.2} {cpu_ratio:>6.1} {:>7.0} {:>7.0} {:>6.1} {:>7.0} {:>7.0}{}",
        small.cpu_s(),
        large.cpu_s(),
        small.node_mib,
        large.node_mib,
        large.node_mib / small.node_mib,
        small.gslbctl_mib,
        large.gslbctl_mib,
        if cpu_ratio > RATIO_MAX { "  GROWS FASTER THAN ITS INPUT" } else { "" }
    )
}
