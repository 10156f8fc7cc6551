//! Checks the delegation of each zone. Reports one line for a correct delegation, and otherwise the findings of `zone
//! check-delegation`.

use super::Doctor;
use crate::delegation::{Finding, Findings, Level, Obstacle, STEERING_CHECK, Served, examine};
use crate::print::plural;
use futures::future::join_all;
use gslb_model::DnsName;

/// Maximum number of zones that are checked without `--zone`. Each zone costs queries to its parent's servers.
const ZONES_MAX: usize = 20;

pub(super) async fn check(args: &Doctor, served: Option<&Served>) -> Vec<Finding> {
    let mut findings = Findings::default();
    let mut check = findings.check("delegation");
    let mut zones = args.zones.clone();
    match served {
        _ if !zones.is_empty() => {}
        None => check.unknown("the zones are not known", "name them: gslbctl doctor --zone ZONE"),
        Some(served) => zones = served.zones(),
    }
    if served.is_some() && zones.is_empty() {
        check.warn("the cluster has no zone yet", "gslbctl apply -f traffic.toml");
    }
    if args.zones.is_empty() && zones.len() > ZONES_MAX {
        let left = plural(zones.split_off(ZONES_MAX).len(), "more zone");
        check.unknown(format!("{left} not checked"), "name them: gslbctl doctor --zone ZONE");
    }
    let each = join_all(zones.iter().map(|zone| check_zone(zone, args, served))).await;
    [findings.0, each.concat()].concat()
}

async fn check_zone(zone: &DnsName, args: &Doctor, served: Option<&Served>) -> Vec<Finding> {
    let mut findings = Findings::default();
    let mut check = findings.check("delegation");
    let mut remark = String::new();
    if served.is_none() {
        remark += "; its DS record was not checked";
    }
    match examine(zone, served, &args.parent, args.port).await {
        Err(error) => check.fault(error.to_string(), "gslbctl zone list shows the zones"),
        Ok(found) => {
            for Finding { level, what, found, advice, obstacle } in found {
                // A missing route, as with IPv6 in many offices, is a problem of this machine and not of the zone.
                let (level, advice) = match obstacle == Some(Obstacle::OutOfReach) {
                    true => (
                        Level::Unknown,
                        "run this from a machine that can reach those servers".to_owned(),
                    ),
                    false => (level, advice),
                };
                if what == STEERING_CHECK {
                    remark = format!("; {found}");
                }
                // Unreachable nodes are already reported by the port checks.
                let is_duplicate = obstacle == Some(Obstacle::SilentNode);
                if level != Level::Ok && !is_duplicate {
                    check.add(level, format!("{zone} {what}: {found}"), advice);
                }
            }
        }
    }
    if findings.0.is_empty() {
        let found = format!("{zone} is delegated to servers that answer for it{remark}");
        findings.check("delegation").ok(found);
    }
    findings.0
}
