//! The `gslbctl anycast status` command.

use crate::print::{Cell, Table, Tone, ago, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::GetAnycast;
use gslb_api::{
    AnycastReply, AnycastReport, FamilyLine, RouteState, RouterLine, SiteLine, SiteNode,
};
use std::collections::BTreeSet;

/// Show the routes of each site, with the routers, the time of the last change and the reason.
#[derive(Debug, Args)]
#[command(after_help = "\
The ROUTES column shows one of these states:
  announced  The site announces its routes.
  draining   The routes are less preferred, and queries are moving away.
  drained    The queries have moved, and the routes are withdrawn.
  withdrawn  The routes are withdrawn.
  kept       The routes would be withdrawn, but too few sites would remain
             (see `anycast min-sites`).
  gone       The node has no BGP session. In JSON, a site is gone if none of
             its nodes both answers queries and has a session.
  unknown    The node is unreachable.

Examples:
  gslbctl anycast status
  gslbctl anycast status --json | jq '.sites[] | .site, .route'")]
pub struct Status {
    #[command(flatten)]
    read: Read,
}

impl Status {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: AnycastReply =
            session.client()?.get_with(GetAnycast, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            if reply.sites.is_empty() {
                o.line("no node announces anycast routes: add [anycast] to node.toml");
                return;
            }
            let mut table =
                Table::new(&["SITE", "ROUTES", "SINCE", "NODE", "ROUTER", "SESSION", "WHY"]);
            for site in &reply.sites {
                rows(site, reply.now_ms).into_iter().for_each(|row| table.cells(row));
            }
            o.table(&table);
            let reports = reply
                .sites
                .iter()
                .flat_map(|site| &site.nodes)
                .filter_map(|node| node.report.as_ref());
            let prefixes: BTreeSet<&str> =
                reports.flat_map(|report| &report.prefixes).map(String::as_str).collect();
            if !prefixes.is_empty() {
                let prefixes = prefixes.into_iter().collect::<Vec<_>>().join(", ");
                o.line(&format!("prefixes: {prefixes}"));
            }
            o.line(&format!(
                "at least {} of {} sites stay announced",
                reply.least,
                reply.sites.len()
            ));
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

/// Formats the route state of an unreachable node.
pub(crate) fn describe_unknown(node: &SiteNode) -> String {
    let since = node.unknown_since_ms.map(|at| format!(" since {}", utc(at)));
    format!("unknown{}", since.unwrap_or_default())
}

/// Formats the current route state of a node of `site`, per address family if the families differ.
fn describe_routes(site: &SiteLine, node: &SiteNode) -> String {
    let Some(report) = &node.report else { return describe_unknown(node) };
    if !has_session(report) {
        return RouteState::Gone.to_string();
    }

    let common = report.families.first().map_or(&report.route, |family| &family.route);
    if report.families.iter().all(|family| family.route == *common) {
        return with_cause(site, common).to_string();
    }
    let family =
        |line: &FamilyLine| format!("{} {}", line.family.label(), with_cause(site, &line.route));
    report.families.iter().map(family).collect::<Vec<_>>().join(", ")
}

/// Returns the state of the site if it explains the state of a node's routes, and otherwise the latter.
fn with_cause<'s>(site: &'s SiteLine, route: &'s RouteState) -> &'s RouteState {
    match (&site.route, route) {
        (RouteState::Kept, RouteState::Announced)
        | (RouteState::Drained, RouteState::Withdrawn) => &site.route,
        _ => route,
    }
}

fn has_session(report: &AnycastReport) -> bool {
    report.routers.iter().any(|router| router.is_up)
}

/// Returns the time at which a node's routes got their current state, in ms since 1970.
fn changed_ms(report: &AnycastReport) -> u64 {
    let established = report.routers.iter().filter(|router| router.is_up);
    match established.map(|router| router.since_ms).min() {
        Some(connected_ms) => connected_ms.max(report.since_ms),
        None => {
            report.routers.iter().map(|router| router.since_ms).max().unwrap_or(report.since_ms)
        }
    }
}

/// Returns whether a node reports that it announces all of its routes.
fn is_announced(node: &SiteNode) -> bool {
    node.report.as_ref().is_some_and(|report| {
        let families = report.families.iter().map(|family| &family.route);
        has_session(report)
            && families.chain([&report.route]).all(|route| *route == RouteState::Announced)
    })
}

/// Returns the table rows of a site: one row for each router of each node.
fn rows(site: &SiteLine, now_ms: u64) -> Vec<[Cell; 7]> {
    let end = site.ends_ms.map_or_else(String::new, |at| format!(" (until {})", utc(at)));
    let kept =
        if site.route == RouteState::Kept { "too few other sites are announced" } else { "" };
    let row = |node: &SiteNode, router: Option<&RouterLine>| {
        let peer = router
            .map_or_else(String::new, |router| format!("{} AS {}", router.address, router.asn));
        let (session, problem) = match router {
            None => (Cell::new(Tone::Bad, "no answer"), None),
            Some(router) if router.is_up => (Cell::from("up"), router.problem.clone()),
            Some(router) => (Cell::new(Tone::Bad, "down"), router.problem.clone()),
        };
        let failing = node.report.as_ref().and_then(|report| report.failing.clone());
        let failing = failing.filter(|reason| !site.why.contains(reason.as_str()));
        let reason = [
            site.why.clone(),
            failing.unwrap_or_default(),
            kept.to_owned(),
            problem.unwrap_or_default(),
        ];
        let reason =
            reason.into_iter().filter(|text| !text.is_empty()).collect::<Vec<_>>().join("; ");
        let routes = describe_routes(site, node);
        let is_healthy = is_announced(node) && site.route == RouteState::Announced;
        let since = node.report.as_ref().map(|report| ago(changed_ms(report), now_ms));
        [
            site.site.as_str().into(),
            Cell::new(if is_healthy { Tone::Plain } else { Tone::Bad }, routes),
            since.unwrap_or_default().into(),
            node.node.as_str().into(),
            peer.into(),
            session,
            format!("{reason}{end}").into(),
        ]
    };
    let node_rows = |node: &SiteNode| {
        let routers = node.report.iter().flat_map(|report| &report.routers);
        let rows: Vec<_> = routers.map(|router| row(node, Some(router))).collect();
        if rows.is_empty() { vec![row(node, None)] } else { rows }
    };
    site.nodes.iter().flat_map(node_rows).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(route: &str) -> SiteLine {
        SiteLine {
            site: "fra".to_owned(),
            route: route.into(),
            since_ms: 0,
            why: String::new(),
            ends_ms: None,
            nodes: Vec::new(),
        }
    }

    /// Returns a node with one router. `routes` has the states of IPv4 and IPv6.
    fn node(routes: [&str; 2], is_up: bool) -> SiteNode {
        let families = ["ipv4", "ipv6"].into_iter().zip(routes).map(|(family, route)| FamilyLine {
            family: family.into(),
            route: route.into(),
            fails: false,
        });
        let router =
            RouterLine { address: "10.0.0.254".into(), asn: 1, is_up, since_ms: 9, problem: None };
        let report = AnycastReport {
            route: routes[0].into(),
            families: families.collect(),
            routers: vec![router],
            ..AnycastReport::default()
        };
        SiteNode { node: "n1".to_owned(), report: Some(report), unknown_since_ms: None }
    }

    #[test]
    fn routes_are_described_by_node_family_and_site() {
        for (of_site, of_node, shown) in [
            ("announced", ["announced", "announced"], "announced"),
            ("announced", ["announced", "withdrawn"], "IPv4 announced, IPv6 withdrawn"),
            ("announced", ["announced", "gone"], "IPv4 announced, IPv6 gone"),
            ("kept", ["announced", "announced"], "kept"),
            ("drained", ["withdrawn", "withdrawn"], "drained"),
            // Without a quorum, a node announces routes that the committed state has withdrawn.
            ("withdrawn", ["draining", "draining"], "draining"),
        ] {
            assert_eq!(describe_routes(&site(of_site), &node(of_node, true)), shown);
        }
    }

    #[test]
    fn node_without_a_session_has_no_routes() {
        let node = node(["announced", "announced"], false);
        assert_eq!(describe_routes(&site("gone"), &node), "gone");
        assert_eq!(describe_routes(&site("announced"), &node), "gone");
        assert!(!is_announced(&node));
        assert_eq!(changed_ms(node.report.as_ref().unwrap()), 9);
    }

    #[test]
    fn routes_of_an_unreachable_node_are_unknown() {
        for (unknown_since_ms, shown) in
            [(Some(1_000_000_000_000), "unknown since 2001-09-09 01:46:40Z"), (None, "unknown")]
        {
            let node = SiteNode { node: "n1".to_owned(), report: None, unknown_since_ms };
            assert_eq!(describe_routes(&site("gone"), &node), shown);
        }
    }
}
