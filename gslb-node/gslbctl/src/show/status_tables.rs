//! The tables of `gslbctl status`.

use super::endpoints::state;
use crate::node::versions::version_cell;
use crate::print::{Cell, Table, Tone, ago, plural, span};
use crate::traffic::describe_override;
use gslb_api::{
    Answers, DownEndpoint, MemberKind, NodeLine, NodeRole, NodeStatus, RegionPool, RegionStatus,
    RuntimeWeightLine,
};
use gslb_model::percent::format_per_mille;

/// A node that was last seen longer ago than this, in ms, has missed a heartbeat.
const LATE_MS: u64 = 2_500;
/// Maximum number of warnings that are printed on a terminal. It also limits the rows of each table that is followed by
/// more output.
pub(super) const LIST_ROWS_MAX: usize = 8;
/// Maximum number of a region's pools that are listed by name on a terminal.
const NAMED_POOLS_MAX: usize = 3;

/// Builds the table of down endpoints with their reasons, most recent failure first.
pub(super) fn down(down: &[DownEndpoint], now_ms: u64) -> Table {
    let headings = ["DOWN", "SINCE", "WHY", "REGION", "POOL", "TARGET"];
    let mut table = Table::new(&headings)
        .optional(&["TARGET", "POOL", "REGION"])
        .filters("gslbctl health --state down")
        .at_most(LIST_ROWS_MAX);
    let mut newest: Vec<&DownEndpoint> = down.iter().collect();
    newest.sort_by_key(|endpoint| std::cmp::Reverse(endpoint.since_ms));
    for endpoint in newest {
        let id = Cell::new(Tone::Bad, endpoint.id.as_str());
        let since = endpoint.since_ms.map_or_else(|| "-".to_owned(), |at| ago(at, now_ms));
        table.row(&[
            &id,
            &since,
            &endpoint.reason,
            &endpoint.region,
            &endpoint.pool,
            &endpoint.target,
        ]);
    }
    table
}

pub(super) fn nodes(nodes: &[NodeStatus]) -> Table {
    let headings = [
        "NODE",
        "ROLE",
        "LAST SEEN",
        "ANSWERS/S",
        "UPTIME",
        "REVISION",
        "SERVES",
        "PLACE DATA",
        "VERSION",
    ];
    let mut table = Table::new(&headings)
        .wide(&["REVISION", "SERVES", "PLACE DATA"])
        .worst_first()
        .at_most(LIST_ROWS_MAX);
    let lines: Vec<NodeLine> = nodes.iter().map(|status| status.node.clone()).collect();
    for (status, line) in nodes.iter().zip(&lines) {
        let name = &status.node.name;
        let last_seen = match (status.heard, status.heard_ms_ago) {
            (true, Some(ms)) if ms > LATE_MS => Cell::new(Tone::Warn, format!("{} ago", span(ms))),
            (true, _) => Cell::new(Tone::Good, "now"),
            (false, Some(ms)) => Cell::new(Tone::Bad, format!("{} ago", span(ms))),
            (false, None) => Cell::new(Tone::Bad, "never"),
        };
        let version = version_cell(line, &lines);
        let is_lost = status.node.member == MemberKind::Lost;
        let Some(report) = &status.report else {
            let role = if is_lost || line.too_old { line.member.as_str() } else { "-" };
            table.row(&[name, &role, &last_seen, &"-", &"-", &"-", &"-", &"-", &version]);
            continue;
        };
        let served = if report.served < report.revision { Tone::Warn } else { Tone::Plain };
        let served = Cell::new(served, report.served.to_string());
        let id: String = report.places.id.chars().take(8).collect();
        // Shorten the label of the GeoIP data by dropping the details after the colon.
        let label = report.places.label.split(':').next().unwrap_or_default();
        let places = format!("{label} [{id}]");
        let answers = report.answers.values().map(Answers::per_second).sum::<f64>() + 0.0;
        let (answers, uptime) = (format!("{answers:.1}"), span(report.uptime_ms));
        let role = role(status, &report.role);
        let revision = &report.revision;
        if !line.serves() {
            let role = format!("{role}, witness");
            table.row(&[name, &role, &last_seen, &"-", &uptime, revision, &"-", &"-", &version]);
            continue;
        }
        table.row(&[
            name, &role, &last_seen, &answers, &uptime, revision, &served, &places, &version,
        ]);
    }
    table
}

/// Returns the role of a node. A node that reported leadership but no longer leads "was leader". An unreachable node
/// does not count as the leader, even if no other node has taken over.
pub(crate) fn role<'r>(status: &NodeStatus, reported: &'r NodeRole) -> &'r str {
    match reported {
        _ if status.node.member == MemberKind::Lost => MemberKind::Lost.as_str(),
        NodeRole::Leader if !(status.node.leads && status.heard) => "was leader",
        role => role.as_str(),
    }
}

/// Builds the cell that shows a region's demand as a percentage of its capacity.
fn used(region: &RegionStatus) -> Cell {
    let Some(used) = region.used_percent else { return "-".into() };
    let tone = if used > 100.0 { Tone::Bad } else { Tone::Plain };
    Cell::new(tone, format!("{used:.0} %"))
}

pub(super) fn regions(regions: &[RegionStatus], now_ms: u64) -> Table {
    let headings =
        ["REGION", "STATE", "SHARE", "ANSWERS/S", "USED", "WEIGHT", "OVERRIDE", "IN USE"];
    let mut table = Table::new(&headings)
        .optional(&["ANSWERS/S", "USED"])
        .worst_first()
        .at_most(2 * LIST_ROWS_MAX);
    for region in regions {
        let overridden = region
            .overridden
            .as_ref()
            .map_or_else(String::new, |entry| describe_override(entry, now_ms));
        let overridden = Cell::new(Tone::Warn, overridden);
        let share = region.share_percent.map_or_else(|| "-".to_owned(), |p| format!("{p:.1} %"));
        let answers = format!("{:.1}", region.answers_per_second);
        let (used, weight) = (used(region), weight(region, now_ms));
        let in_use = region.pools.iter().map(describe_pool).collect::<Vec<_>>().join(", ");
        let in_use = Cell::from(in_use).or_short(summarize_pools(&region.pools));
        let (id, state) = (&region.id, state(region.condition()));
        table.row(&[id, &state, &share, &answers, &used, &weight, &overridden, &in_use]);
    }
    table
}

/// Builds the table of the metrics that the regions' load balancers report. Returns `None` if no load balancer is
/// polled.
pub(super) fn balancers(regions: &[RegionStatus]) -> Option<Table> {
    let headings = [
        "REGION",
        "SERVERS UP",
        "CONNECTIONS",
        "QUEUE",
        "REQUESTS/S",
        "ERRORS",
        "ABANDONED",
        "RESPONSE",
        "LIMIT",
    ];
    let reporting = regions.iter().filter_map(|region| Some((region, region.balancers?)));
    let has_abandoned =
        reporting.clone().any(|(_, load)| load.abandoned.is_some_and(|it| it.permille > 0));
    let table = Table::new(&headings);
    let mut table =
        if has_abandoned { table.optional(&["QUEUE"]) } else { table.wide(&["ABANDONED"]) };
    for (region, load) in reporting.clone() {
        let number = |value: Option<u64>| value.map_or_else(|| "-".to_owned(), |n| n.to_string());
        let share =
            |permille: Option<u16>| permille.map_or_else(|| "-".to_owned(), format_per_mille);
        let errors = share(load.present_errors());
        let abandoned = share(load.abandoned.map(|it| it.permille));
        let response = load.response_ms.map_or_else(|| "-".to_owned(), |ms| format!("{ms} ms"));
        let servers = load.servers_up.zip(load.servers);
        let servers = servers.map_or_else(|| "-".to_owned(), |(up, all)| format!("{up} of {all}"));
        let [connections, queue, requests] =
            [load.connections, load.queue, load.requests_per_second].map(number);
        let limit = match region.limit_percent {
            Some(part) if part > 100 => Cell::new(Tone::Bad, format!("{part} %")),
            part => part.map_or_else(|| "-".to_owned(), |part| format!("{part} %")).into(),
        };
        let id = &region.id;
        table.row(&[
            id,
            &servers,
            &connections,
            &queue,
            &requests,
            &errors,
            &abandoned,
            &response,
            &limit,
        ]);
    }
    (reporting.count() > 0).then_some(table)
}

/// Formats a region's effective weight. If a runtime weight is set, appends the weight from the traffic file. Then
/// appends the runtime weights that are set for individual pools. A temporary weight is followed by its remaining time.
fn weight(region: &RegionStatus, now_ms: u64) -> String {
    let left = |runtime: Option<&RuntimeWeightLine>| {
        let expires_ms = runtime.and_then(|runtime| runtime.expires_ms);
        expires_ms
            .map_or_else(String::new, |at| format!(" for {}", span(at.saturating_sub(now_ms))))
    };
    let mut text = format!("{}{}", region.weight, left(region.runtime.as_ref()));
    if region.runtime.is_some() {
        text.push_str(&format!(" (file {})", region.declared));
    }
    for pool in region.pools.iter().filter(|pool| pool.runtime.is_some()) {
        text.push_str(&format!(
            ", {} in {}{}",
            pool.weight,
            pool.pool,
            left(pool.runtime.as_ref())
        ));
    }
    text
}

/// Formats the number of a pool's endpoints that are in use, and the number of healthy endpoints if that differs.
fn describe_pool(pool: &RegionPool) -> String {
    let in_use = pool.up.max(pool.failing);
    let mut text = format!("{} {in_use} of {}", pool.pool, pool.of);
    if let Some(kept) = pool.started_per_mille {
        // The region is in slow start and gets its traffic back gradually.
        text.push_str(&format!(" at {} %", kept / 10));
    }
    if pool.degraded > 0 {
        text.push_str(&format!(" ({} degraded)", pool.degraded));
    }
    if pool.sound != in_use {
        text.push_str(&format!(" ({} healthy)", pool.sound.saturating_sub(pool.degraded)));
    }
    text
}

/// Summarizes a region's pools for a terminal. If there are more than `NAMED_POOLS_MAX` pools, names only the first
/// degraded pools and counts the remaining pools.
fn summarize_pools(pools: &[RegionPool]) -> String {
    let is_fully_up = |pool: &&RegionPool| {
        pool.up == pool.of
            && pool.sound == pool.of
            && pool.degraded == 0
            && pool.started_per_mille.is_none()
    };
    let fully_up = pools.iter().filter(is_fully_up).count();
    if pools.len() <= NAMED_POOLS_MAX {
        return pools.iter().map(describe_pool).collect::<Vec<_>>().join(", ");
    }
    let mut degraded = pools.iter().filter(|pool| !is_fully_up(pool));
    let mut parts: Vec<String> =
        degraded.by_ref().take(NAMED_POOLS_MAX).map(describe_pool).collect();
    let more = degraded.count();
    if more > 0 {
        parts.push(format!("{} with problems", plural(more, "more pool")));
    }
    parts.push(format!("{} fully up", plural(fully_up, "pool")));
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{HealthState, NodeReport, PlaceEdition};

    fn report() -> NodeReport {
        NodeReport {
            version: "0.4.0".into(),
            commit: Some("1a2b3c4".into()),
            role: "leader".into(),
            revision: "1.42".parse().unwrap(),
            served: "1.42".parse().unwrap(),
            places: PlaceEdition {
                label: "built-in, coarse: countries".into(),
                id: "0123456789".into(),
                ..PlaceEdition::default()
            },
            uptime_ms: 61_000,
            ..NodeReport::default()
        }
    }

    fn status(id: u64, heard: bool, heard_ms_ago: Option<u64>) -> NodeStatus {
        let node = NodeLine { id, name: format!("n{id}"), leads: id == 1, ..NodeLine::default() };
        let report = heard_ms_ago.map(|_| report());
        NodeStatus { node: node.with_version(report.as_ref()), heard, heard_ms_ago, report }
    }

    #[test]
    fn unreachable_nodes_are_listed_first() {
        let all =
            [status(1, true, Some(0)), status(2, false, Some(12_000)), status(3, false, None)];
        let expected = "\
NODE  ROLE        LAST SEEN  ANSWERS/S  UPTIME  VERSION
n2    was leader  12s ago    0.0        1m 1s   0.4.0 (1a2b3c4)
n3    -           never      -          -       -
n1    leader      now        0.0        1m 1s   0.4.0 (1a2b3c4)
";
        assert_eq!(nodes(&all).render(false), expected);
    }

    #[test]
    fn degraded_endpoints_are_not_healthy() {
        let frozen = r#"{"pool":"web","weight":1,"up":4,"sound":2,"degraded":1,"failing":0,"unknown":0,
            "of":4,"min_healthy":1,"is_up":true}"#;
        let text = describe_pool(&serde_json::from_str(frozen).unwrap());
        assert_eq!(text, "web 4 of 4 (1 degraded) (1 healthy)");
    }

    #[test]
    fn a_region_shows_both_weights_and_its_override() {
        let runtime = RuntimeWeightLine {
            weight: 20,
            actor: "ann".into(),
            at_ms: 0,
            changed: "1.40".parse().unwrap(),
            expires_ms: None,
            returns_to: None,
        };
        let drain = r#"{"scope":"region","target":"fra","kind":"drain","reason":"CHG-1","owner":"ann",
            "since_ms":0,"expires_ms":60000,"changed":"1.41"}"#;
        let region = RegionStatus {
            site_state: None,
            failing_requests: None,
            id: "fra".into(),
            state: HealthState::Up,
            weight: 20,
            declared: 100,
            runtime: Some(runtime.clone()),
            overridden: Some(serde_json::from_str(drain).unwrap()),
            pools: vec![RegionPool {
                degraded: 0,
                pool: "web".into(),
                weight: 5,
                runtime: Some(runtime),
                up: 0,
                sound: 2,
                failing: 0,
                unknown: 0,
                of: 2,
                min_healthy: 1,
                is_up: false,
                started_per_mille: Some(190),
            }],
            answers_last_minute: 120,
            answers_per_second: 2.0,
            share_percent: Some(33.3),
            capacity: Some(2),
            used_percent: Some(100.2),
            kept_per_mille: None,
            balancers: None,
            limit_percent: None,
        };
        let expected = "\
REGION  STATE  SHARE   ANSWERS/S  USED   WEIGHT                   OVERRIDE                         IN USE
fra     up     33.3 %  2.0        100 %  20 (file 100), 5 in web  drained by ann (1m left): CHG-1  web 0 of 2 at 19 % (2 healthy)
";
        let mut temporary = region.clone();
        temporary.runtime.as_mut().unwrap().expires_ms = Some(60_000);
        assert_eq!(weight(&temporary, 0), "20 for 1m (file 100), 5 in web");
        assert_eq!(regions(&[region], 0).render(false), expected);
    }
}
