//! Refuses a change that moves the clients of a name in use to a destination that is known not to work.

use super::Case;
use crate::capacity::loads::moves_clients;
use crate::context::Result;
use crate::control::changes::Changes;
use crate::control::changes::harm::describe_dead_end;
use gslb_data_path::compare::{
    Destination, has_dangling_alias, moves_to_known_failures, new_dead_ends,
};
use gslb_state::safety::{Risk, Rule};
use std::collections::{BTreeMap, BTreeSet};

pub(super) async fn check(changes: &Changes, case: &mut Case) -> Result<()> {
    check_failing_servers(changes, case).await?;
    check_dangling_aliases(changes, case).await
}

/// Checks whether an apply or a record command moves clients to a server that already fails its health check. This
/// needs no probes, so it also applies with `--no-probe`.
async fn check_failing_servers(changes: &Changes, case: &mut Case) -> Result<()> {
    let is_waived = case.is_revert()
        || case.accepts(Risk::FailingEndpoints)
        || case.before.rule(&Rule::ProbeFirst).is_none();
    let is_checked = case.put().is_some() || case.edits_risky_records();
    if is_waived || !is_checked || case.has_finding(Risk::FailingEndpoints) {
        return Ok(());
    }
    let Some([before, after]) = case.settled() else { return Ok(()) };

    let unprobed = case.unprobed.clone();
    let found = case.compute(move || moves_to_known_failures(&before, &after, &unprobed)).await?;
    if found.is_empty() {
        return Ok(());
    }

    let tally = case.demand(changes).await.tally;
    let rates = case.compute(move || tally.query_rates()).await?;
    let mut names_by_server = BTreeMap::<_, BTreeSet<_>>::new();
    for (name, servers) in found.into_iter().filter(|(name, _)| rates.name_rate(name) > 0.0) {
        for server in servers {
            names_by_server.entry(server).or_default().insert(name.clone());
        }
    }
    for (server, names) in names_by_server {
        let end = Destination::Failing(server);
        let problem = format!("with this change, {}", describe_dead_end(&end, &names));
        case.flag_by_rule(&Rule::ProbeFirst, Risk::FailingEndpoints, problem, "");
    }
    Ok(())
}

/// Checks whether a drain, weight or similar change moves clients to a CNAME without an address. A standby can keep
/// such a target unnoticed, because it has no clients. `answers` covers applies and records.
async fn check_dangling_aliases(changes: &Changes, case: &mut Case) -> Result<()> {
    // Without a refusal, the reply has a warning.
    let is_waived = case.is_revert()
        || case.is_emergency
        || case.is_urgent
        || case.accepts(Risk::LostAnswers)
        || case.before.rule(&Rule::ProtectAnswers).is_none();
    if is_waived || !moves_clients(&case.command) {
        return Ok(());
    }
    let Some([before, after]) = case.settled() else { return Ok(()) };

    let find = move || {
        if has_dangling_alias(&after) { new_dead_ends(&before, &after) } else { BTreeMap::new() }
    };
    let mut found = case.compute(find).await?;
    // A failing endpoint gets clients only as a last resort or by `force up`, and its check may be wrong.
    found.retain(|end, _| !matches!(end, Destination::Failing(_)));
    if found.is_empty() {
        return Ok(());
    }

    let tally = case.demand(changes).await.tally;
    let rates = case.compute(move || tally.query_rates()).await?;
    for (end, mut names) in found {
        names.retain(|name| rates.name_rate(name) > 0.0);
        if !names.is_empty() {
            let problem = format!("with this change, {}", describe_dead_end(&end, &names));
            case.flag_by_rule(&Rule::ProtectAnswers, Risk::LostAnswers, problem, "");
        }
    }
    Ok(())
}

#[cfg(test)]
mod live {
    use crate::control::live::test_node::{TestNode, text, traffic_file};
    use gslb_test_traffic::TrafficFile;
    use serde_json::json;

    /// Returns a file whose standby leads to a name that does not exist.
    fn file() -> String {
        let mut file = TrafficFile::default();
        file.zone("g.example").records(
            "@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53\nhost 60 A 192.0.2.1\nspare 60 CNAME typo\n",
        );
        file.region("fra");
        file.region("iad");
        file.pool("web");
        file.endpoint("f1", "fra").alias("host.g.example");
        file.endpoint("i1", "iad").alias("spare.g.example");
        file.policy("order");
        file.filter("failover").strings("order", ["fra", "iad"]);
        file.name("www.g.example", "web").policy("order");
        file.finish()
    }

    fn monitored_file() -> String {
        traffic_file().replace("id = \"web\"", "id = \"web\"\nmonitor = \"m\"")
            + "[[monitors]]\nid = \"m\"\nkind = \"push\"\n"
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn move_to_a_missing_target_needs_acceptance_but_the_way_back_does_not() {
        let node = TestNode::start().await;
        node.request_ok("PUT", "/v1/config?confirm_losses=true", &file()).await;
        let weight = |weight: u16| json!({ "region": "fra", "weight": weight }).to_string();
        let expected = "clients of www.g.example get a CNAME to typo.g.example";

        let refused = (409, "safety_rule");
        let message = node.request_refused("POST", "/v1/weights", &weight(50), refused).await;
        assert!(message.contains(expected), "{message}");

        let (status, reply) =
            node.accepting("lost-answers", "POST", "/v1/weights", &weight(50)).await;
        assert!(status == 200 && text(&reply["harm"]).contains(expected), "{reply}");
        node.request_ok("POST", "/v1/weights", &weight(80)).await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn apply_that_serves_a_failing_address_needs_acceptance() {
        let node = TestNode::start().await;
        node.request_ok("PUT", "/v1/config", &monitored_file()).await;
        node.report_down(&["web-fra-1"]).await;

        let expected = "clients of www.g.example get 192.0.2.11, which fails its health check";
        for path in ["/v1/config", "/v1/config?no_probe=true"] {
            let refused = (409, "safety_rule");
            let message = node.request_refused("PUT", path, &traffic_file(), refused).await;
            assert!(message.contains(expected), "{message}");
        }

        let (status, reply) =
            node.accepting("failing-endpoints", "PUT", "/v1/config", &traffic_file()).await;
        assert_eq!(status, 200, "{reply}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn record_with_a_failing_address_needs_acceptance_if_it_is_in_use() {
        const PATH: &str = "/v1/records/dyn.g.example";
        let working = r#"{ "type": "A", "data": ["192.0.2.21"] }"#;
        let failing = r#"{ "type": "A", "data": ["192.0.2.11"] }"#;

        let node = TestNode::start().await;
        let monitored = monitored_file().replace("www.g.example", "shop.g.example");
        node.request_ok("PUT", "/v1/config", &monitored).await;
        node.request_ok("PUT", PATH, working).await;
        node.request_ok("PUT", "/v1/records/unused.g.example", working).await;

        // Only `www` gets queries.
        let mut file = TrafficFile::extending(monitored);
        file.pool("front");
        file.endpoint("front-1", "fra").alias("dyn.g.example");
        file.name("www.g.example", "front");
        node.request_ok("PUT", "/v1/config", &file.finish()).await;
        node.report_down(&["web-fra-1"]).await;

        let message = node.request_refused("PUT", PATH, failing, (409, "safety_rule")).await;
        let expected = "clients of www.g.example get 192.0.2.11, which fails its health check";
        assert!(message.contains(expected), "{message}");

        node.request_ok("PUT", "/v1/records/unused.g.example", failing).await;
        let (status, reply) = node.accepting("failing-endpoints", "PUT", PATH, failing).await;
        assert_eq!(status, 200, "{reply}");
    }
}
