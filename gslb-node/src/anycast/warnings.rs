//! Warnings for operators about anycast routes.

use super::status::site_lines;
use crate::context::finding::Finding;
use gslb_api::{AnycastReport, NodeStatus, RouteState, SiteCondition, WarningCode};
use gslb_state::State;

/// Returns a warning if a node fails at some of its anycast addresses. Such a node still counts as healthy, because it
/// answers at another address or in the other address family.
fn partly_failing(node: &str, report: &AnycastReport) -> Option<Finding> {
    let family = report.families.iter().find(|line| line.fails)?;
    let reason = report.failing.as_ref().filter(|_| report.condition == SiteCondition::Well)?;
    let (name, route) = (family.family.label(), &family.route);
    let problem = format!(
        "anycast: node {node} fails over {name}, whose routes are {route}: no answer at {reason}"
    );
    Some(Finding::warning(WarningCode::Anycast, "family_fails", problem).node(node))
}

fn router_warnings(node: &str, report: &AnycastReport) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for router in &report.routers {
        let Some(reason) = &router.problem else { continue };
        let (address, asn) = (&router.address, router.asn);
        let problem = format!("anycast: node {node} and router {address} (AS {asn}): {reason}");
        let warning = Finding::warning(WarningCode::Anycast, "router", problem);
        warnings.push(warning.node(node).object(address));
    }
    warnings
}

/// Returns a warning if a site is not announced, or stays announced only because too few other sites would remain.
fn site_warning(site: &str, route: &RouteState, reason: &str) -> Option<Finding> {
    match route {
        RouteState::Withdrawn | RouteState::Drained | RouteState::Draining | RouteState::Gone => {
            let problem = format!("anycast: site {site} is {route} ({reason})");
            Some(Finding::warning(WarningCode::Anycast, "site_out", problem).object(site))
        }
        RouteState::Kept => {
            let problem = format!(
                "anycast: site {site} stays announced although it should not ({reason}): too few sites would be left"
            );
            let warning = Finding::warning(WarningCode::Anycast, "site_kept", problem);
            Some(warning.object(site).advice("Repair another site first"))
        }
        _ => None,
    }
}

pub(crate) fn findings(state: &State, nodes: &[NodeStatus]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for site in site_lines(state, nodes) {
        findings.extend(site_warning(&site.site, &site.route, &site.why));
        for node in &site.nodes {
            let Some(report) = &node.report else { continue };
            findings.extend(partly_failing(&node.node, report));
            findings.extend(router_warnings(&node.node, report));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::FamilyLine;

    #[test]
    fn warns_about_single_failing_family() {
        let line = |family: &str, route: &str, fails| FamilyLine {
            family: family.into(),
            route: route.into(),
            fails,
        };
        let mut report = AnycastReport {
            condition: SiteCondition::Well,
            failing: Some("[2001:db8::53]:53 over UDP: refused".to_owned()),
            families: vec![line("ipv4", "announced", false), line("ipv6", "withdrawn", true)],
            ..AnycastReport::default()
        };
        let warning = partly_failing("n1", &report).unwrap().text();
        assert!(
            warning.contains("over IPv6, whose routes are withdrawn: no answer at [2001"),
            "{warning}"
        );
        // If the whole node fails, there is no warning for the address family, because the warning for the site covers
        // the failure.
        report.condition = SiteCondition::Failing;
        assert_eq!(partly_failing("n1", &report), None);
    }
}
