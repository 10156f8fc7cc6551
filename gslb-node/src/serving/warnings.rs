//! Nodes that have died twice while they built a change.

use gslb_api::{NodeReport, NodeStatus, ServingPart};

pub(crate) fn failed_build_warnings(nodes: &[NodeStatus]) -> Vec<String> {
    let reports = nodes.iter().filter(|node| node.heard).filter_map(|node| node.report.as_ref());
    reports.filter_map(warning).collect()
}

/// Returns whether the node has given up a change, which explains that it is behind.
pub(crate) fn has_failed_build(report: &NodeReport) -> bool {
    report.pending.as_ref().is_some_and(|pending| !pending.failed.is_empty())
}

fn warning(report: &NodeReport) -> Option<String> {
    let failed = &report.pending.as_ref().filter(|_| has_failed_build(report))?.failed;
    let (parts, remedies): (Vec<_>, Vec<_>) = failed.iter().map(|part| describe(*part)).unzip();
    let meanwhile = match report.served.index {
        0 => "It has no earlier state to serve, so it answers no queries",
        _ => "It serves the last version that worked, with current health, drains and weights",
    };
    let lacks_config =
        failed.iter().any(|part| matches!(part, ServingPart::Configuration | ServingPart::Records));
    let regions = match lacks_config {
        true => {
            ". This status lists the regions and pools of the committed configuration, which that node does not serve"
        }
        false => "",
    };
    Some(format!(
        "node {} died twice while it built {}, probably for lack of memory. {meanwhile}. Go back ({}), or give the \
         node more memory and restart it{regions}",
        report.name,
        parts.join(" and "),
        remedies.join("; ")
    ))
}

/// Returns the name of a part, and the way to take its change back.
fn describe(part: ServingPart) -> (&'static str, &'static str) {
    match part {
        ServingPart::Configuration => ("the configuration", "gslbctl undo"),
        ServingPart::Keys => ("the DNSSEC signatures", "gslbctl dnssec disable ZONE --force"),
        ServingPart::Geoip => ("the GeoIP data", "gslbctl geo rollback"),
        ServingPart::Latency => ("the latency table", "gslbctl latency rollback"),
        ServingPart::Records => {
            ("new records", "remove the zone that has grown from the traffic file, and apply it")
        }
    }
}
