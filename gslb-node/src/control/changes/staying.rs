//! Finds the names that stay on an out-of-service region because no other region can take them. Replies, previews and
//! `status` list these names.

use gslb_api::StayingNames;
use gslb_data_path::outlook::stuck_names;
use gslb_model::RegionId;
use gslb_state::ServedState;
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// Returns the names that become stuck through a change, and all names that are stuck on `region`. A name is stuck if
/// it stays on an out-of-service region because no other region can take its clients.
pub(crate) fn staying_after(
    before: &ServedState,
    after: &ServedState,
    region: Option<&RegionId>,
) -> Vec<StayingNames> {
    let key = |it: &StayingNames| (it.region.clone(), it.pool.clone(), it.get, it.fenced.clone());
    let known = LazyCell::new(|| BTreeSet::from_iter(stuck_names(before).iter().map(key)));
    let mut stuck = stuck_names(after);
    stuck.retain(|it| region == Some(&it.region) || !known.contains(&key(it)));
    stuck
}

#[cfg(test)]
mod live {
    use crate::control::live::test_node::{TestNode, traffic_file};
    use gslb_test_traffic::TrafficFile;
    use serde_json::{Value, json};

    const STAYS: &str =
        "clients of pool old (old.g.example) stay on fra: no other region can take them";

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn stuck_names_appear_in_preview_reply_and_status() {
        let node = TestNode::start().await;
        let mut file = TrafficFile::extending(traffic_file());
        file.pool("old");
        file.endpoint("old-fra-1", "fra").address("192.0.2.9");
        file.name("old.g.example", "old");
        node.request_ok("PUT", "/v1/config", &file.finish()).await;
        let set_override = |kind| {
            let fields = json!({ "target": "fra", "kind": kind, "reason": "x", "for": "1h" });
            json!({ "override": fields })
        };
        let drill = json!({ "region": "fra", "for": "1h", "reason": "x" });
        let clear = json!({ "clear": { "target": "fra" } });
        let weigh = |weight: Value| json!({ "weight": { "region": "fra", "weight": weight } });
        let stop = json!({ "stop_drill": { "id": 1 } });
        for (change, end) in [
            (set_override("drain"), clear.clone()),
            (set_override("force_down"), clear),
            (weigh(json!(0)), weigh(Value::Null)),
            (json!({ "drill": drill }), stop),
        ] {
            let has_all = |reply: &Value, texts: &str| {
                let first = &reply["stays"][0];
                let actual = [&first["region"], &first["pool"], &first["get"], &first["names"]];
                let expected =
                    [json!("fra"), json!("old"), json!("region"), json!(["old.g.example."])];
                assert_eq!(actual, expected.each_ref(), "{change}: {reply}");
                let messages = reply[texts].as_array().unwrap();
                assert!(messages.contains(&json!(STAYS)), "{change}: {reply}");
            };
            has_all(&node.request("POST", "/v1/plan", &change.to_string()).await.1, "notes");
            has_all(&node.request("POST", "/v1/changes", &change.to_string()).await.1, "notes");
            let status = node.request("GET", "/v1/status", "").await.1;
            has_all(&status, "warnings");
            let codes = status["codes"].as_array().unwrap();
            assert!(!codes.contains(&json!("all_down")), "{change}: {status}");
            assert_eq!(node.request("POST", "/v1/changes", &end.to_string()).await.0, 200, "{end}");
            assert_eq!(
                node.request("GET", "/v1/status", "").await.1["stays"],
                Value::Null,
                "{end}"
            );
        }
        let mut in_old = set_override("drain");
        in_old["override"]["pool"] = json!("old");
        let (status, error) = node.request("POST", "/v1/plan", &in_old.to_string()).await;
        assert!(status != 200 && error["code"] == "safety_rule", "{error}");
        let message = error["message"].as_str().unwrap();
        assert!(message.starts_with("fra is the only region of pool old: "), "{message}");
        let drill = json!({ "region": "fra", "for": "1h", "reason": "x" }).to_string();
        let (_, started) = node.request("POST", "/v1/drills", &drill).await;
        assert_eq!(started["stays"][0]["pool"], "old", "{started}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn fenced_clients_that_stay_appear_in_preview_reply_and_status() {
        let node = TestNode::start().await;
        let mut file = TrafficFile::extending(traffic_file());
        file.policy("eu");
        let rules = r#"[{ continent = "EU", regions = ["fra"] }, { country = "GB", regions = ["fra", "iad"] }]"#;
        file.filter("fence").value("rules", rules);
        file.name("eu.g.example", "web").policy("eu");
        node.request_ok("PUT", "/v1/config", &file.finish()).await;
        let stays = json!(
            "fenced clients of pool web (eu.g.example; continent EU) stay on fra: no other region in their fence can \
             take them"
        );
        let drain = |target| {
            let fields = json!({ "target": target, "kind": "drain", "reason": "x", "for": "1h" });
            (json!({ "override": fields }), json!({ "clear": { "target": target } }))
        };
        let weigh = |weight: Value| json!({ "weight": { "region": "fra", "weight": weight } });
        let drill = json!({ "drill": { "region": "fra", "for": "1h", "reason": "x" } });
        for (change, end) in [
            drain("fra"),
            drain("192.0.2.0/28"),
            (weigh(json!(0)), weigh(Value::Null)),
            (drill, json!({ "stop_drill": { "id": 1 } })),
        ] {
            for (method, path, body, texts) in [
                ("POST", "/v1/plan", change.to_string(), "notes"),
                ("POST", "/v1/changes", change.to_string(), "notes"),
                ("GET", "/v1/status", String::new(), "warnings"),
            ] {
                let reply = node.request(method, path, &body).await.1;
                assert_eq!(
                    reply["stays"][0]["fenced"],
                    json!(["continent EU"]),
                    "{change}: {reply}"
                );
                assert!(reply[texts].as_array().unwrap().contains(&stays), "{change}: {reply}");
            }
            assert_eq!(node.request("POST", "/v1/changes", &end.to_string()).await.0, 200, "{end}");
        }
    }
}
