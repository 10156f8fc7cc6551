use super::{print_status, render_status};
use crate::print::{Output, width};
use crate::test_replies;
use gslb_api::{NodeLine, NodeStatus, StatusReply};
use serde_json::{Value, json};

const NOW_MS: u64 = 600_000;
const FAILED_MS: u64 = 480_000;
const COLUMNS: usize = 100;
const REPLACE: &str = "gslbctl node replace fra-1";

fn region(id: &str, is_up: bool, share: f64, pools: usize) -> Value {
    let up = usize::from(is_up);
    let pool = |number: usize| {
        json!({
            "pool": format!("p{number}"), "weight": 100, "up": up, "sound": up, "failing": 0, "degraded": 0,
            "unknown": 0, "of": 1, "min_healthy": 1, "is_up": is_up,
        })
    };
    let state = if is_up { "up" } else { "down" };
    json!({
        "id": id, "state": state, "weight": 100, "declared": 100, "pools": Vec::from_iter((0..pools).map(pool)),
        "answers_last_minute": 600, "answers_per_second": 10.0, "share_percent": share, "response_ms": 46,
    })
}

fn node(id: u64, name: &str, heard: bool) -> NodeStatus {
    let node = NodeLine { id, name: name.to_owned(), ..NodeLine::default() };
    NodeStatus { node, heard, heard_ms_ago: Some(if heard { 0 } else { 120_000 }), report: None }
}

/// Returns a warning, in which the fields of `changed` are replaced.
fn warning(kind: &str, problem: &str, changed: &Value) -> Value {
    let mut finding = json!({
        "id": format!("{kind}/{problem}"), "kind": kind, "code": kind.split('/').next(), "severity": "warning",
        "text": problem, "problem": problem, "nodes": [],
    });
    finding.as_object_mut().unwrap().extend(changed.as_object().unwrap().clone());
    finding
}

fn warnings_about_dead_node() -> Vec<Value> {
    let voters = "1 of 3 voters unreachable or stopped: fra-1. If one more fails, changes are refused and health \
                  results freeze";
    let unreachable = "node fra-1 has been unreachable for 2 minutes: no node reaches 192.0.2.53:8054, so it is down \
                       or hangs";
    let name_server =
        "name server ns1.shop.example. of zone shop.example. is node fra-1, which is unreachable";
    let replace = json!({
        "nodes": ["fra-1"], "severity": "critical", "advice": "If it is lost for good", "command": REPLACE,
    });
    let check = json!({ "nodes": ["fra-1"], "advice": "Check the machine" });
    vec![
        warning("node/voters", voters, &replace),
        warning("node/unreachable", unreachable, &check),
        warning("name_server/unreachable", name_server, &check),
    ]
}

fn calm() -> StatusReply {
    let cause = "without fra, iad would peak at 50 % of its capacity";
    let mut reply = test_replies::status(&json!({
        "summary": "All well: 3 regions up, 3 nodes agree.", "now_ms": NOW_MS,
        "regions": [region("fra", true, 40.0, 3), region("iad", true, 40.0, 3), region("sin", true, 20.0, 3)],
        "region_loss": { "verdict": "yes", "cause": cause, "single_region_pools": 0, "at_ms": NOW_MS },
    }));
    reply.nodes = vec![node(1, "fra-1", true), node(2, "iad-1", true), node(3, "sin-1", true)];
    reply
}

/// Returns the status after the loss of the site `fra` with its node. Each pool has a warning if `warns_by_pool`.
fn dead_site(pools: usize, warns_by_pool: bool) -> StatusReply {
    let ids: Vec<String> = (0..pools).map(|number| format!("p{number}")).collect();
    let down = ids.iter().map(|pool| {
        json!({
            "id": format!("{pool}-fra"), "pool": pool, "region": "fra", "target": "192.0.2.80", "state": "down",
            "since_ms": FAILED_MS, "reason": "no answer within 3s",
        })
    });

    let mut findings = warnings_about_dead_node();
    if warns_by_pool {
        findings.extend(ids.iter().map(|pool| {
            let problem = format!("region fra of pool {pool} failed over");
            let subject = json!({ "pool": pool, "region": "fra", "incident": "1a2b" });
            warning("region_left/failback", &problem, &subject)
        }));
    }

    let advice = "No action needed here: the clients return after the repair";
    let incident = json!({
        "id": "1a2b", "cause": "site", "subject": "fra", "title": "fra is down", "detail": "", "text": "",
        "error": "no answer within 3s", "clients": "clients of 3 names are served by other endpoints",
        "effect": "degraded", "since_ms": FAILED_MS, "regions": ["fra"], "apps": [], "pools": ids, "names": [],
        "name_count": pools, "next_step": { "advice": advice, "runbook": "docs/runbooks/region-down.md" },
    });
    let summary = "Clients of www.shop.example and 2 more names get iad or sin instead of fra: fra has been down for \
                   2 minutes.";
    let regions = [
        region("fra", false, 0.0, pools),
        region("iad", true, 80.0, pools),
        region("sin", true, 20.0, pools),
    ];
    let mut reply = test_replies::status(&json!({
        "summary": summary, "now_ms": NOW_MS, "incidents": [incident], "findings": findings,
        "asked": 2, "leader": 2,
        "down": Vec::from_iter(down), "regions": regions,
    }));
    reply.nodes = vec![node(1, "fra-1", false), node(2, "iad-1", true), node(3, "sin-1", true)];
    reply.judge();
    reply
}

fn in_pipe(reply: &StatusReply) -> String {
    let (o, page) = Output::on_page(None);
    print_status(reply, o);
    page.take()
}

fn wide(reply: &StatusReply) -> String {
    let (o, page) = Output::on_page(None);
    print_status(reply, o.with_wide());
    page.take()
}

#[track_caller]
fn assert_fits(reply: &StatusReply, lines_max: usize) {
    let on_terminal = render_status(reply, COLUMNS);
    assert!(on_terminal.lines().all(|line| width(line) <= COLUMNS), "{on_terminal}");
    for text in [on_terminal, in_pipe(reply)] {
        assert!(text.lines().count() <= lines_max, "{text}");
    }
}

#[test]
fn calm_cluster_takes_at_most_8_lines() {
    assert_fits(&calm(), 8);

    let table = "\
REGION  STATE  MEASURED SHARE  RESPONSE
fra     up     40.0 %          46 ms
iad     up     40.0 %          46 ms
sin     up     20.0 %          46 ms
";
    let text = in_pipe(&calm());
    assert!(text.ends_with(table), "{text}");
}

#[test]
fn dead_site_with_its_node_takes_at_most_16_lines() {
    let reply = dead_site(3, false);
    assert_fits(&reply, 16);

    let text = in_pipe(&reply);
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines[1], "Next: No action needed here: the clients return after the repair.");
    assert_eq!(lines[2].trim(), "gslbctl runbook region-down");
    assert_eq!(lines[4], "fra is down: no answer within 3s (3 pools, began 2m ago)");
    assert_eq!(lines.iter().filter(|line| line.starts_with("! ")).count(), 1, "{text}");
}

#[test]
fn dead_site_with_2000_pools_takes_at_most_40_lines() {
    let reply = dead_site(2_000, true);
    assert_fits(&reply, 40);
    assert!(in_pipe(&reply).contains("pool p0 failed over (and 1,999 more pools)"));
}

#[test]
fn wide_has_every_finding_endpoint_and_node() {
    let reply = dead_site(20, true);
    let text = wide(&reply);
    for finding in &reply.findings {
        assert!(text.contains(&finding.problem), "{text}");
    }
    for fact in ["p19-fra ", "sin-1 ", REPLACE, "Check the machine", "are served by other"] {
        assert!(text.contains(fact), "{fact}: {text}");
    }
    assert!(!text.contains("--wide"), "{text}");
}

#[test]
fn advice_of_the_leading_finding_follows_the_summary() {
    let mut findings = warnings_about_dead_node();
    findings.reverse();
    let mut reply = calm();
    reply.findings = serde_json::from_value(findings.into()).unwrap();
    reply.leading_finding = Some(reply.findings[2].id.clone());

    let text = render_status(&reply, 40);
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    assert_eq!(lines[1..3], ["Next: If it is lost for good:", REPLACE], "{text}");
    assert_eq!(text.matches(REPLACE).count(), 1, "{text}");
}

#[test]
fn advice_of_an_alarm_follows_the_summary_during_an_incident() {
    let advice = json!({ "severity": "critical", "advice": "Restore the records" });
    let alarm = warning("unconfirmed_loss/alias_broken", "a change broke names in use", &advice);
    let mut reply = dead_site(3, false);
    reply.findings.insert(0, serde_json::from_value(alarm).unwrap());
    reply.leading_finding = Some(reply.findings[0].id.clone());

    let text = in_pipe(&reply);
    let steps: Vec<&str> = text.lines().filter(|line| line.contains("Next: ")).collect();
    let of_incident = "  Next: No action needed here: the clients return after the repair.";
    assert_eq!(steps, ["Next: Restore the records.", of_incident], "{text}");
}

#[test]
fn failed_endpoints_without_an_incident_keep_their_reason() {
    let mut reply = dead_site(3, false);
    assert!(!in_pipe(&reply).contains("p2-fra"));

    reply.incidents.clear();
    let expected = "p2-fra in fra failed 2m ago: no answer within 3s (and 2 more endpoints there)";
    assert!(in_pipe(&reply).contains(expected));
}

#[test]
fn split_is_shown_with_its_shares_during_an_incident() {
    let mut reply = dead_site(3, false);
    let split = json!({ "pool": "p0", "weights": { "fra": 1, "iad": 3 }, "actor": "ann", "at_ms": 0,
        "changed": "1.40", "expires_ms": null });
    reply.splits = vec![serde_json::from_value(split).unwrap()];
    let text = super::render_status(&reply, 120);
    assert!(text.contains("fra=1 iad=3  fra 25 %, iad 75 %  when cleared"), "{text}");
}
