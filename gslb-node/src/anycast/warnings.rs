//! Warnings for operators about anycast routes.

use super::status::site_lines;
use crate::context::finding::Finding;
use gslb_api::{AnycastReport, NodeStatus, RouteState, SiteCondition};
use gslb_state::State;

/// Returns a warning if a node fails at some of its anycast addresses. Such a node still counts as healthy, because it
/// answers at another address or in the other address family.
fn partly_failing(node: &str, report: &AnycastReport) -> Option<Finding> {
    let family = report.families.iter().find(|line| line.fails)?;
    let reason = report.failing.as_ref().filter(|_| report.condition == SiteCondition::Well)?;
    let (name, route) = (family.family.label(), &family.route);
    Some(Finding::of_node(
        node,
        format!(
            "anycast: node {node} fails over {name}, whose routes are {route}: no answer at {reason}"
        ),
    ))
}

/// Returns warnings about sites that are not announced, and about routers with session problems. Also warns about each
/// site that is kept announced only because too few other sites would remain.
pub(crate) fn anycast_warnings(state: &State, nodes: &[NodeStatus]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for site in site_lines(state, nodes) {
        let (name, reason) = (&site.site, &site.why);
        match site.route {
            RouteState::Withdrawn | RouteState::Drained | RouteState::Draining | RouteState::Gone => {
                warnings.push(Finding::from(format!("anycast: site {name} is {} ({reason})", site.route)));
            }
            RouteState::Kept => warnings.push(Finding::from(format!(
                "anycast: site {name} stays announced although it should not ({reason}): too few sites \
                 would be left. Repair another site first"
            ))),
            _ => {}
        }
        for node in &site.nodes {
            warnings
                .extend(node.report.as_ref().and_then(|report| partly_failing(&node.node, report)));
            let routers = node.report.iter().flat_map(|report| &report.routers);
            for router in routers {
                let Some(problem) = &router.problem else { continue };
                let (node, at, asn) = (&node.node, &router.address, router.asn);
                warnings.push(Finding::of_node(
                    node,
                    format!("anycast: node {node} and router {at} (AS {asn}): {problem}"),
                ));
            }
        }
    }
    warnings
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
        let warning = partly_failing("n1", &report).unwrap();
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
