//! Notes for the caller that drains, forces or clears an address or prefix.

use super::weights_and_overrides::describe_override;
use crate::context::finding::Finding;
use gslb_model::{EndpointId, RegionId};
use gslb_state::command::{AddressAction, OverrideAddresses};
use gslb_state::{AddressMatch, Command, Override, OverrideKind, OverrideTarget, State};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of covered endpoints that share one note.
const IN_ONE_NOTE_MAX: usize = 2;
/// Maximum number of covered endpoints that get a note each.
const LISTED_MAX: usize = 20;

/// Returns the endpoints that a change by address covers. The list is empty for any other command.
pub(crate) fn covered_endpoints(state: &State, command: &Command) -> Vec<String> {
    let Command::OverrideAddresses(change) = command else { return Vec::new() };
    change.endpoints(state).into_iter().map(String::from).collect()
}

/// Returns notes that list the covered endpoints, the overrides that end, and anything that limits the effect of the
/// change.
pub(crate) fn address_notes(state: &State, after: &State, command: &Command) -> Vec<Finding> {
    let Command::OverrideAddresses(change) = command else { return Vec::new() };
    let (covered, shared): (Vec<_>, Vec<_>) =
        change.matches(state).into_iter().partition(AddressMatch::is_covered);
    let endpoints = change.endpoints(state);
    let mut notes = endpoint_list(state, &endpoints);
    let is_clear = change.action == AddressAction::Clear;
    notes.extend(ended_and_remaining(state, after, command));
    let mut ids: Vec<&EndpointId> = shared.iter().map(|found| &found.endpoint.id).collect();
    ids.retain(|id| !is_clear || own_override(state, id).is_some());
    if !ids.is_empty() {
        let listed = OverrideAddresses::list(&ids);
        let problem =
            format!("not covered, because the host name also has other addresses: {listed}");
        let advice = "To change the override of all its addresses, name the endpoint";
        notes.push(Finding::reply(problem).advice(advice));
    }
    match change.action {
        AddressAction::Set { kind: OverrideKind::ForceUp, .. } => {
            notes.extend(failing(state, &covered, "clients are still sent there"));
            notes.extend(wider_overrides(state, &covered));
        }
        AddressAction::Set { .. } => {
            notes.extend(fixed_fallbacks(state, change));
        }
        AddressAction::Clear => {
            notes.extend(failing(state, &covered, "the probe results apply again"));
            notes.extend(wider_overrides(state, &covered));
            notes.extend(rest_of_change(state, &endpoints));
        }
        AddressAction::Restore(_) => return endpoint_list(state, &endpoints),
    }
    notes
}

/// Returns a note if a request clears an address whose endpoints have no override.
pub(crate) fn already_cleared_note(state: &State, change: &OverrideAddresses) -> Option<Finding> {
    let is_clear = change.action == AddressAction::Clear
        && change.endpoints(state).is_empty()
        && change.matches(state).iter().any(AddressMatch::is_covered);
    is_clear
        .then(|| Finding::reply(format!("there is no override on {}", change.describe_target())))
}

fn own_override<'s>(state: &'s State, id: &EndpointId) -> Option<&'s Override> {
    state.overrides.get(&OverrideTarget::Endpoint(id.clone()))
}

fn endpoint_list(state: &State, endpoints: &[EndpointId]) -> Vec<Finding> {
    let describe = |id: &EndpointId| {
        let (pool, endpoint) = state.config.endpoint(id)?;
        Some(format!("{id} ({}, pool {} in {})", endpoint.target, pool.id, endpoint.region))
    };
    let described: Vec<String> = endpoints.iter().filter_map(describe).collect();
    let noun = if described.len() == 1 { "endpoint" } else { "endpoints" };
    let heading = format!("this covers {} {noun}:", described.len());
    match described.len() {
        0 => Vec::new(),
        1..=IN_ONE_NOTE_MAX => vec![Finding::reply(format!("{heading} {}", described.join(", ")))],
        count => {
            let listed = described.iter().take(LISTED_MAX).map(|text| format!("- {text}"));
            let rest = (count > LISTED_MAX).then(|| format!("- and {} more", count - LISTED_MAX));
            [heading].into_iter().chain(listed).chain(rest).map(Finding::reply).collect()
        }
    }
}

/// Describes the overrides of the endpoints in a region or site: one note for each change that set some, with the
/// command that ends or lists them.
pub(super) fn endpoint_overrides_in(state: &State, region: &RegionId) -> Vec<Finding> {
    let mut changes: BTreeMap<_, Vec<&EndpointId>> = BTreeMap::new();
    for (_, endpoint) in state.config.endpoints().filter(|(_, own)| own.is_in(region)) {
        if let Some(set) = own_override(state, &endpoint.id) {
            changes
                .entry((set.changed, set.kind.to_string(), &set.reason))
                .or_default()
                .push(&endpoint.id);
        }
    }
    let describe = |ids: Vec<&EndpointId>| {
        let set = own_override(state, ids.first()?)?;
        let (subject, command) = match ids.as_slice() {
            [id] => (format!("endpoint {id}"), format!("gslbctl clear {id}")),
            // The change may also cover endpoints in other regions.
            _ => (format!("{} endpoints", ids.len()), "gslbctl overrides".to_owned()),
        };
        let problem = describe_override(set, &format!("{subject} remains"));
        Some(Finding::reply(problem).bare_command(command))
    };
    changes.into_values().filter_map(describe).collect()
}

/// Returns notes about the overrides that a change of several targets ends, and about those that remain in `after`.
pub(super) fn ended_and_remaining(state: &State, after: &State, command: &Command) -> Vec<Finding> {
    let (mut ended, mut remaining) = (Vec::new(), Vec::new());
    for target in command.override_targets(state) {
        let staying = after.overrides_on(&target);
        for set in state.overrides_on(&target) {
            let list = if staying.contains(&set) { &mut remaining } else { &mut ended };
            list.push((target.in_list(), set));
        }
    }
    let verb = if command.clears_overrides() { "ends" } else { "replaces" };
    let ended = by_override(ended).map(|text| Finding::reply(format!("this {verb} {text}")));
    ended
        .chain(by_override(remaining).map(|text| Finding::reply(format!("{text} remains"))))
        .collect()
}

/// Describes each distinct override together with its endpoints, such as `the drain on a, b (by ann: CHG-1)`.
fn by_override(overrides: Vec<(String, Override)>) -> impl Iterator<Item = String> {
    let mut groups: BTreeMap<(String, String, String), Vec<String>> = BTreeMap::new();
    for (id, set) in overrides {
        groups.entry((set.kind.to_string(), set.owner, set.reason)).or_default().push(id);
    }
    groups.into_iter().map(|((kind, owner, reason), ids)| {
        format!("the {kind} on {} (by {owner}: {reason})", OverrideAddresses::list(&ids))
    })
}

fn failing(state: &State, covered: &[AddressMatch<'_>], consequence: &str) -> Option<Finding> {
    let ids = covered.iter().map(|found| &found.endpoint.id);
    let down: Vec<&EndpointId> = ids.filter(|id| !state.health.is_up(id)).collect();
    (!down.is_empty()).then(|| {
        Finding::reply(format!(
            "the health checks of {} fail: {consequence}",
            OverrideAddresses::list(&down)
        ))
    })
}

/// Returns a note for each override of a region or pool that keeps covered endpoints out of service.
fn wider_overrides(state: &State, covered: &[AddressMatch<'_>]) -> Vec<Finding> {
    let wider = covered.iter().flat_map(|found| {
        OverrideTarget::covering(found.pool, found.endpoint).skip(1).map(|(target, _)| target)
    });
    let note = |target: OverrideTarget| {
        let set = state.overrides.get(&target).filter(|set| set.kind != OverrideKind::ForceUp)?;
        let clause = format!("{target} still keeps its endpoints out");
        Some(Finding::reply(describe_override(set, &clause)))
    };
    wider.collect::<BTreeSet<_>>().into_iter().filter_map(note).collect()
}

/// Returns notes about the overrides that were set together with the cleared ones, but remain. Their endpoints lie
/// outside the range, or have changed their address since.
fn rest_of_change(state: &State, cleared: &[EndpointId]) -> Vec<Finding> {
    let revisions: BTreeSet<_> =
        cleared.iter().filter_map(|id| Some(own_override(state, id)?.changed)).collect();
    let rest = state.overrides.iter().filter_map(|(target, set)| match target {
        OverrideTarget::Endpoint(id) if revisions.contains(&set.changed) => Some((id, set)),
        _ => None,
    });
    let rest = rest.filter(|(id, _)| cleared.binary_search(id).is_err());
    let rest = rest.map(|(id, set)| (id.to_string(), set.clone())).collect();
    by_override(rest).map(|text| Finding::reply(format!("{text} remains"))).collect()
}

/// Returns a note about the policies whose `fallback` has an address within the range.
fn fixed_fallbacks(state: &State, change: &OverrideAddresses) -> Option<Finding> {
    let policies = state.fallbacks_at(change.range).into_iter();
    let policies: Vec<String> = policies.map(|id| format!("policy {id}")).collect();
    if policies.is_empty() {
        return None;
    }

    let policies = OverrideAddresses::list(&policies);
    let problem = format!("{} also matches the `fallback` of {policies}", change.range);
    let advice =
        "A fallback address is not an endpoint, so it is still returned while all regions are down";
    Some(Finding::reply(problem).advice(advice))
}

#[cfg(test)]
mod live {
    use crate::control::live::test_node::{TestNode, text, traffic_file};
    use crate::control::status::endpoints::override_lines;
    use gslb_identity::Peer;
    use gslb_test_traffic::TrafficFile;
    use serde_json::{Value, json};

    fn with_more_pools() -> String {
        let mut file = TrafficFile::extending(traffic_file());
        file.name("api.g.example", "api");
        file.pool("api");
        file.endpoint("api-fra", "fra").address("192.0.2.11");
        file.endpoint("api-iad", "iad").address("2001:db8::21");
        file.endpoint("api-fra-6", "fra").address("2001:db8::11");
        file.pool("old");
        file.endpoint("192.0.2.99", "fra").address("192.0.2.98");
        file.endpoint("old-2", "fra").address("192.0.2.99");
        file.policy("sorry").string("all_down", "fallback").strings("fallback", ["192.0.2.11"]);
        file.finish()
    }

    async fn start() -> TestNode {
        let node = TestNode::start().await;
        node.request_ok("PUT", "/v1/config", &with_more_pools()).await;
        node
    }

    fn drain(target: &str) -> Value {
        json!({ "target": target, "kind": "drain", "reason": "x", "for": "1h" })
    }

    fn assert_notes(reply: &Value, expected: &[&str]) {
        let notes = reply["notes"].to_string();
        assert!(expected.iter().all(|text| notes.contains(text)), "{notes}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn prefix_covers_aliases_of_steered_names_that_cannot_leave_it() {
        let node = TestNode::start().await;
        let mut file = TrafficFile::extending(traffic_file());
        file.pool("inner");
        file.endpoint("blue", "fra").address("203.0.113.1");
        file.endpoint("green", "fra").address("203.0.113.2");
        file.name("inner.g.example", "inner");
        file.pool("outer");
        file.endpoint("outer-fra", "fra").alias("inner.g.example");
        file.endpoint("outer-iad", "iad").alias("lb.example.net");
        file.name("outer.g.example", "outer");
        node.request_ok("PUT", "/v1/config", &file.finish()).await;
        let reply =
            node.request_ok("POST", "/v1/overrides", &drain("203.0.113.1").to_string()).await;
        assert_eq!(reply["endpoints"], json!(["blue"]));
        let reply =
            node.request_ok("POST", "/v1/overrides", &drain("203.0.113.0/24").to_string()).await;
        assert_eq!(reply["endpoints"], json!(["blue", "green", "outer-fra"]));
        assert_notes(&reply, &["\"- green (203.0.113.2, pool inner in fra)\""]);
        let clear = json!({ "clear": { "target": "fra" } }).to_string();
        let error = node.request("POST", "/v1/changes", &clear).await.1.to_string();
        assert!(error.contains("on 3 endpoints") && error.contains("gslbctl overrides"), "{error}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn preview_and_reply_list_the_endpoints_and_the_limits() {
        let node = start().await;
        let change = json!({ "override": drain("192.0.2.11") }).to_string();
        for path in ["/v1/plan", "/v1/changes"] {
            assert!(node.cluster.state().overrides.is_empty());
            let reply = node.request_ok("POST", path, &change).await;
            assert_eq!(reply["change"], "drain address 192.0.2.11");
            assert_eq!(reply["endpoints"], json!(["api-fra", "web-fra-1"]));
            let expected = [
                "this covers 2 endpoints: api-fra (192.0.2.11, pool api in fra), web-fra-1",
                "IPv4 clients of pool api (api.g.example) stay on fra",
                "the `fallback` of policy sorry",
            ];
            assert_notes(&reply, &expected);
        }
        let reply = node.request_ok("DELETE", "/v1/overrides/192.0.2.11?pool=web", "").await;
        assert_notes(&reply, &["this ends the drain on web-fra-1", "the drain on api-fra (by"]);
        let reply = node.request_ok("DELETE", "/v1/overrides/192.0.2.0%2F24", "").await;
        assert_eq!(reply["endpoints"], json!(["api-fra"]));

        node.request_ok("POST", "/v1/overrides", &drain("fra").to_string()).await;
        let reply = node.request_ok("DELETE", "/v1/overrides/2001:db8::11", "").await;
        assert_eq!(reply["change"], "no changes");
        assert_notes(&reply, &["no override on address 2001:db8::11", "on region fra still keeps"]);
        replies_name_stacked_overrides_and_the_pools_of_an_app(&node).await;
    }

    /// Continues with a node on which the admin has drained `fra`.
    async fn replies_name_stacked_overrides_and_the_pools_of_an_app(node: &TestNode) {
        let mut app = TrafficFile::default();
        app.pool("shop");
        app.endpoint("shop-fra", "fra").address("203.0.113.1");
        app.endpoint("shop-iad", "iad").address("203.0.113.2");
        node.request_ok("PUT", "/v1/apps/shop", &app.finish()).await;
        node.request_ok("PUT", "/v1/users/bob", r#"{"grant": {"role": "operator"}}"#).await;
        let mut of_app = drain("fra");
        of_app["app"] = json!("shop");
        node.request_ok("POST", "/v1/overrides", &of_app.to_string()).await;
        for (body, query, remains, ends) in [
            (drain("fra"), "", "left) remains: x", "this ends the drain by bob"),
            (
                of_app,
                "&app=shop",
                "x) remains",
                "this ends the drain on pool shop in region fra (by bob",
            ),
        ] {
            let (bob, body) = (Some(Peer::User("bob".into())), body.to_string());
            let (_, reply) = node.request_as(bob, &[], "POST", "/v1/overrides", &body).await;
            assert_notes(&reply, &[remains]);
            let lines = override_lines(&node.cluster.state());
            assert_eq!(lines.iter().map(|line| line.stacked.len()).sum::<usize>(), 1);
            let path = format!("/v1/overrides/fra?expect={}{query}", text(&reply["revision"]));
            assert_notes(&node.request_ok("DELETE", &path, "").await, &[ends, remains]);
        }
        for change in ["clear app shop in region fra", "no changes"] {
            let reply = node.request_ok("DELETE", "/v1/overrides/fra?app=shop", "").await;
            assert_eq!(reply["change"], change);
            assert_notes(&reply, &["this covers the pool shop", "on region fra takes precedence"]);
        }
        node.request_refused(
            "DELETE",
            "/v1/overrides/web-iad-1?app=shop",
            "",
            (400, "bad_request"),
        )
        .await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn id_takes_precedence_and_bad_ranges_are_refused() {
        let node = start().await;
        let reply =
            node.request_ok("POST", "/v1/overrides", &drain("192.0.2.99").to_string()).await;
        assert_eq!(reply["change"], "drain endpoint 192.0.2.99");
        let by_address = drain("192.0.2.99/32").to_string();
        let reply = node.request_ok("POST", "/v1/overrides", &by_address).await;
        assert_eq!(reply["endpoints"], json!(["old-2"]));
        for (target, expected) in [
            ("10.0.0.1", "no endpoint matches address 10.0.0.1"),
            ("192.0.2.1/24", "did you mean 192.0.2.0/24"),
        ] {
            let (_, error) =
                node.request("POST", "/v1/overrides", &drain(target).to_string()).await;
            assert!(
                error["code"] == "not_found" && error.to_string().contains(expected),
                "{error}"
            );
        }
        assert_eq!(node.request("DELETE", "/v1/overrides/10.0.0.1", "").await.0, 404);
    }
}
