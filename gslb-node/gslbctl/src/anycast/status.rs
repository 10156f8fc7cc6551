//! The `gslbctl anycast status` command.

use crate::print::{Cell, Table, Tone, ago, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::GetAnycast;
use gslb_api::{AnycastReply, FamilyLine, RouteState, RouterLine, SiteLine, SiteNode};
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
  gone       No node of the site both answers queries and has a BGP session.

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

/// Formats the current route state of a node, per address family if the families differ.
pub(crate) fn describe_routes(node: &SiteNode) -> String {
    let Some(report) = &node.report else {
        let since = node.unknown_since_ms.map(|at| format!(" since {}", utc(at)));
        return format!("unknown{}", since.unwrap_or_default());
    };
    if report.families.iter().all(|family| family.route == report.route) {
        return report.route.to_string();
    }
    let family = |line: &FamilyLine| format!("{} {}", line.family.label(), line.route);
    report.families.iter().map(family).collect::<Vec<_>>().join(", ")
}

/// Returns whether a node reports that it announces all of its routes.
fn is_announced(node: &SiteNode) -> bool {
    node.report.as_ref().is_some_and(|report| {
        let families = report.families.iter().map(|family| &family.route);
        families.chain([&report.route]).all(|route| *route == RouteState::Announced)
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
        let routes = describe_routes(node);
        let is_healthy = is_announced(node) && site.route == RouteState::Announced;
        let since = node.report.as_ref().map(|report| ago(report.since_ms, now_ms));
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
    use gslb_api::AnycastReport;

    #[test]
    fn route_description_covers_silent_nodes_and_families() {
        let line = |family: &str, route: &str| FamilyLine {
            family: family.into(),
            route: route.into(),
            fails: false,
        };
        let report = |families: Vec<FamilyLine>| AnycastReport {
            route: RouteState::Announced,
            families,
            ..AnycastReport::default()
        };
        let both = vec![line("ipv4", "announced"), line("ipv6", "withdrawn")];
        for (report, unknown_since_ms, shown) in [
            (None, Some(1_000_000_000_000), "unknown since 2001-09-09 01:46:40Z"),
            (None, None, "unknown"),
            (Some(report(Vec::new())), None, "announced"),
            (Some(report(vec![line("ipv4", "announced")])), None, "announced"),
            (Some(report(both)), None, "IPv4 announced, IPv6 withdrawn"),
        ] {
            let node = "n1".to_owned();
            assert_eq!(describe_routes(&SiteNode { node, report, unknown_since_ms }), shown);
        }
    }
}
