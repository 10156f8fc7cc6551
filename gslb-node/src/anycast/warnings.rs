//! What an operator should know of the anycast routes.

use super::status::site_lines;
use gslb_api::{AnycastReport, NodeStatus, RouteState, SiteCondition};
use gslb_state::State;

/// What fails at a node that counts as well, because it answers over the other family or at another address.
fn partly_failing(node: &str, report: &AnycastReport) -> Option<String> {
    let family = report.families.iter().find(|of| of.fails)?;
    let why = report.failing.as_ref().filter(|_| report.condition == Some(SiteCondition::Well))?;
    let (name, route) = (family.family.label(), &family.route);
    Some(format!(
        "anycast: node {node} fails over {name}, whose routes are {route}: no answer at {why}"
    ))
}

/// Sites that are out or stay against their will, and routers without a session.
pub(crate) fn anycast_warnings(state: &State, nodes: &[NodeStatus]) -> Vec<String> {
    let mut told = Vec::new();
    for site in site_lines(state, nodes) {
        let (name, why) = (&site.site, &site.why);
        match site.route {
            RouteState::Withdrawn | RouteState::Drained | RouteState::Draining | RouteState::Gone => {
                told.push(format!("anycast: site {name} is {} ({why})", site.route));
            }
            RouteState::Kept => told.push(format!(
                "anycast: site {name} stays announced although it should not ({why}): too few sites \
                 would be left. Repair another site first"
            )),
            _ => {}
        }
        for node in &site.nodes {
            told.extend(node.report.as_ref().and_then(|report| partly_failing(&node.node, report)));
            let routers = node.report.iter().flat_map(|report| &report.routers);
            for router in routers {
                let Some(problem) = &router.problem else { continue };
                let (node, at, asn) = (&node.node, &router.address, router.asn);
                told.push(format!("anycast: node {node} and router {at} (AS {asn}): {problem}"));
            }
        }
    }
    told
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::FamilyLine;

    #[test]
    fn a_family_that_fails_alone_is_named() {
        let line = |family: &str, route: &str, fails| FamilyLine {
            family: family.into(),
            route: route.into(),
            fails,
        };
        let mut report = AnycastReport {
            condition: Some(SiteCondition::Well),
            failing: Some("[2001:db8::53]:53 over UDP: refused".to_owned()),
            families: vec![line("ipv4", "announced", false), line("ipv6", "withdrawn", true)],
            ..AnycastReport::default()
        };
        let told = partly_failing("n1", &report).unwrap();
        assert!(
            told.contains("over IPv6, whose routes are withdrawn: no answer at [2001"),
            "{told}"
        );
        // The warning of its site has it then.
        report.condition = Some(SiteCondition::Failing);
        assert_eq!(partly_failing("n1", &report), None);
    }
}
