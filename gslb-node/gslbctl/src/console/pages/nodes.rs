//! The nodes page: the role and health of each node.

use crate::anycast::describe_unknown;
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::widgets::figures::rate;
use crate::console::widgets::mark::Mark;
use crate::print::{self, span, utc};
use crate::show::status_tables;
use askama::Template;
use gslb_api::operations::GetAnycast;
use gslb_api::{
    Answers, CriticalSite, MemberKind, NodeReport, NodeRole, NodeStatus, RouteState, SiteLine,
    SiteNode, SpaceLevel, StatusReply, version,
};

#[derive(Template)]
#[template(path = "nodes.html")]
struct NodesPage<'s> {
    frame: Frame<'s>,
    headline: String,
    rows: Vec<Row>,
    sites: Vec<SiteLine>,
    /// The note about the sites whose loss would lose the quorum.
    site_risk: Option<String>,
}

/// The table row of a node. Fields that the node has not reported are empty.
struct Row {
    name: String,
    mark: Mark,
    seen: String,
    role: String,
    version: String,
    serves: String,
    is_behind: bool,
    answers: String,
    places: String,
    free: String,
    is_short: bool,
    clock: String,
    certificate: String,
    uptime: String,
}

pub(in crate::console) async fn nodes(visit: Visit) -> Page {
    let filter = &visit.filter;
    let (status, anycast) = tokio::join!(visit.status(), visit.client().get(GetAnycast));
    // The nodes are worth showing even if the request for the anycast sites fails.
    let (status, mut sites) = (status?, anycast.map(|reply| reply.sites).unwrap_or_default());
    let reachable = status.serving_nodes().filter(|node| node.heard).count();
    let quorum = if status.has_quorum() { "" } else { ", and there is no quorum" };
    let rows = status.nodes.iter().map(|node| row(node, &status));
    sites.retain(|site| {
        filter.matches([&site.site]) || filter.matches(site.nodes.iter().map(routers))
    });
    render(&NodesPage {
        frame: visit.frame("nodes", &status),
        headline: format!("{reachable} of {} nodes answer{quorum}", status.serving_nodes().count()),
        rows: rows.filter(|row| filter.matches([&row.name, &row.role, &row.seen])).collect(),
        sites,
        site_risk: CriticalSite::note(&status.critical_sites),
    })
}

/// Returns the icon and label for a site's route state. Returns "unknown" if none of the site's nodes has sent a
/// report, because the committed route state may then not be in effect.
fn route(site: &SiteLine) -> (Mark, &str) {
    let mark = match site.route {
        _ if site.nodes.iter().all(|node| node.report.is_none()) => return (Mark::Down, "unknown"),
        RouteState::Announced => Mark::Up,
        RouteState::Kept => Mark::Warn,
        RouteState::Draining | RouteState::Drained => Mark::Hand,
        _ => Mark::Down,
    };
    (mark, site.route.as_str())
}

/// Formats a node with its BGP routers and any session problems.
fn routers(node: &SiteNode) -> String {
    let Some(report) = &node.report else {
        return format!("{}: {}", node.node, describe_unknown(node));
    };
    let routers = report.routers.iter().map(|router| match (&router.problem, router.is_up) {
        (None, true) => router.address.clone(),
        (problem, _) => {
            format!("{}: {}", router.address, problem.as_deref().unwrap_or("no session"))
        }
    });
    let routers = routers.collect::<Vec<_>>().join(", ");
    let routers = if routers.is_empty() { "no answer".to_owned() } else { routers };
    format!("{} to {routers}", node.node)
}

/// Describes the current role of a node. The last report of an unreachable node only shows its former role.
fn role(node: &NodeStatus, status: &StatusReply) -> String {
    let role = match node.report.as_ref().map(|report| &report.role) {
        _ if node.node.member == MemberKind::Lost => return MemberKind::Lost.to_string(),
        None => "unknown".to_owned(),
        Some(role) if !node.heard => format!("was {role}"),
        Some(NodeRole::Leader) if node.node.id == status.asked && !status.has_quorum() => {
            "was leader".to_owned()
        }
        Some(role) => status_tables::role(node, role).to_owned(),
    };
    if node.node.serves() { role } else { format!("{role}, witness") }
}

fn row(node: &NodeStatus, status: &StatusReply) -> Row {
    let report = node.report.as_ref();
    let text = |field: &dyn Fn(&NodeReport) -> String| report.map(field).unwrap_or_default();
    let if_serving = |field: &dyn Fn(&NodeReport) -> String| {
        report.filter(|_| node.heard && node.node.serves()).map(field).unwrap_or_default()
    };
    // Only the leader's report has the clock offsets of all nodes.
    let reports =
        status.nodes.iter().filter(|other| other.heard).filter_map(|other| other.report.as_ref());
    let clock_offset = reports.filter_map(|report| report.clocks_apart_s.get(&node.node.id)).next();
    let is_behind = report.is_some_and(|report| report.served < status.revision);
    let is_short = report.is_some_and(|report| report.space.level != SpaceLevel::Roomy);
    let mark = match (node.heard, is_behind || is_short || clock_offset.is_some()) {
        (false, _) => Mark::Down,
        (true, true) => Mark::Warn,
        (true, false) => Mark::Up,
    };
    let ends_s = node.node.certificate_ends_s.or(report.map(|report| report.certificate.ends_s));
    let expires_s = ends_s.and_then(|at| u64::try_from(at).ok()).filter(|at| *at > 0);
    Row {
        name: node.node.name.clone(),
        mark,
        seen: match (node.heard, node.heard_ms_ago) {
            _ if node.node.too_old => "too old".to_owned(),
            (true, _) if node.node.serves() => "answers".to_owned(),
            (true, _) => "reachable".to_owned(),
            (false, Some(ms)) => format!("silent for {}", span(ms)),
            (false, None) => "not heard yet".to_owned(),
        },
        role: role(node, status),
        version: text(&|report| version::describe(&report.version, report.commit.as_deref())),
        serves: if_serving(&|report| report.served.to_string()),
        is_behind,
        answers: if_serving(&|report| rate(report.answers.values().map(Answers::per_second).sum())),
        places: text(&|report| report.places.label.clone()),
        free: text(&|report| {
            let free = report.space.free_bytes.map(|bytes| bytes as f64 / f64::from(1 << 30));
            free.map_or_else(String::new, |gib| format!("{gib:.1} GiB"))
        }),
        is_short,
        clock: match clock_offset {
            Some(seconds) => format!("{seconds:+} s"),
            None if node.heard && status.has_quorum() => "in step".to_owned(),
            None => "unknown".to_owned(),
        },
        certificate: expires_s
            .map_or_else(String::new, |at| utc(at * 1_000).chars().take(10).collect()),
        uptime: if node.heard { text(&|report| span(report.uptime_ms)) } else { String::new() },
    }
}
