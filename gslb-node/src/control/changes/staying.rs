//! Finds the names that stay on an out-of-service region because no other region can take them. Replies, previews and
//! `status` list these names.

use gslb_api::StayingNames;
use gslb_model::RegionId;
use gslb_state::{Command, State, safety::StuckNames};

pub(crate) fn staying(state: &State) -> Vec<StayingNames> {
    state.stuck_names().iter().map(StayingNames::new).collect()
}

/// Returns the names that a change leaves stuck on an out-of-service region, and all names that are stuck on `region`.
pub(crate) fn staying_after(
    before: &State,
    after: &State,
    region: Option<&RegionId>,
) -> Vec<StayingNames> {
    let after = after.stuck_names();
    if after.is_empty() {
        return Vec::new();
    }
    let before = before.stuck_names();
    let key = |of: &StuckNames<'_>| (of.region.clone(), of.pool.clone(), of.get);
    let is_new = |of: &StuckNames<'_>| !before.iter().any(|known| key(known) == key(of));
    let told = after.iter().filter(|of| region == Some(of.region) || is_new(of));
    told.map(StayingNames::new).collect()
}

/// Returns the names that a new configuration would leave stuck on an out-of-service region.
pub(crate) fn staying_by(before: &State, put: &Command) -> Vec<StayingNames> {
    // Applying a large configuration is slow, and no name can be stuck unless something is out of service.
    if !before.takes_something_out() {
        return Vec::new();
    }
    before.tried(put).map_or_else(|_| Vec::new(), |after| staying_after(before, &after, None))
}

#[cfg(test)]
mod tests {
    use crate::control::tests::test_node::{TRAFFIC, TestNode};
    use serde_json::{Value, json};

    const STAYS: &str =
        "clients of pool old (old.g.example) stay on fra: no other region can take them";

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn preview_reply_and_status_name_what_stays_whatever_takes_a_region_out() {
        let lab = TestNode::start().await;
        let old = "[[pools]]\nid = \"old\"\nendpoints = [{ id = \"old-fra-1\", region = \"fra\", address = \"192.0.2.9\" }]\n\
                   [[names]]\nname = \"old.g.example\"\npool = \"old\"\n";
        lab.done("PUT", "/v1/config", &format!("{TRAFFIC}{old}")).await;
        let said = |kind| {
            let said = json!({ "target": "fra", "kind": kind, "reason": "x", "for": "1h" });
            json!({ "override": said })
        };
        let drill = json!({ "region": "fra", "for": "1h", "reason": "x" });
        let clear = json!({ "clear": { "target": "fra" } });
        let weigh = |weight: Value| json!({ "weight": { "region": "fra", "weight": weight } });
        let stop = json!({ "stop_drill": { "id": 1 } });
        for (change, end) in [
            (said("drain"), clear.clone()),
            (said("force_down"), clear),
            (weigh(json!(0)), weigh(Value::Null)),
            (json!({ "drill": drill }), stop),
        ] {
            let has_all = |reply: &Value, texts: &str| {
                let first = &reply["stays"][0];
                let told = [&first["region"], &first["pool"], &first["get"], &first["names"]];
                let expected =
                    [json!("fra"), json!("old"), json!("region"), json!(["old.g.example."])];
                assert_eq!(told, expected.each_ref(), "{change}: {reply}");
                let told = reply[texts].as_array().unwrap();
                assert!(told.contains(&json!(STAYS)), "{change}: {reply}");
            };
            has_all(&lab.ask("POST", "/v1/plan", &change.to_string()).await.1, "notes");
            has_all(&lab.ask("POST", "/v1/changes", &change.to_string()).await.1, "notes");
            let status = lab.ask("GET", "/v1/status", "").await.1;
            has_all(&status, "warnings");
            let codes = status["codes"].as_array().unwrap();
            assert!(!codes.contains(&json!("all_down")), "{change}: {status}");
            assert_eq!(lab.ask("POST", "/v1/changes", &end.to_string()).await.0, 200, "{end}");
            assert_eq!(lab.ask("GET", "/v1/status", "").await.1["stays"], Value::Null, "{end}");
        }
        let mut in_old = said("drain");
        in_old["override"]["pool"] = json!("old");
        let (status, error) = lab.ask("POST", "/v1/plan", &in_old.to_string()).await;
        assert!(status != 200 && error["code"] == "safety_rule", "{error}");
        let told = error["message"].as_str().unwrap();
        assert!(told.starts_with("fra is the only region of pool old: "), "{told}");
        let drill = json!({ "region": "fra", "for": "1h", "reason": "x" }).to_string();
        let (_, started) = lab.ask("POST", "/v1/drills", &drill).await;
        assert_eq!(started["stays"][0]["pool"], "old", "{started}");
    }
}
