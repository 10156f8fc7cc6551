//! Notes for a change that reaches only some regions of a site.

use super::weights_and_overrides::{describe_override, is_targeted};
use crate::context::finding::Finding;
use gslb_model::RegionId;
use gslb_state::command::{OverrideAddresses, SetWeight};
use gslb_state::{Command, OverrideTarget, State};
use std::collections::BTreeSet;

pub(super) fn site_notes(state: &State, command: &Command) -> Vec<Finding> {
    match command {
        Command::SetWeight(set) => {
            Vec::from_iter(set.parts(state).iter().find_map(|part| missed_regions(state, part)))
        }
        Command::ClearOverride(clear) => site_overrides(state, &clear.target),
        _ => Vec::new(),
    }
}

/// Names the other regions with endpoints of a site, to which only a weight of 0 extends.
fn missed_regions(state: &State, set: &SetWeight) -> Option<Finding> {
    set.weight.filter(|weight| *weight > 0)?;
    let site = &set.region;
    let missed = state.config.endpoints().filter(|(pool, endpoint)| {
        endpoint.has_site(site) && set.pool.as_ref().is_none_or(|only| *only == pool.id)
    });
    let regions: BTreeSet<&RegionId> = missed.map(|(_, endpoint)| &endpoint.region).collect();
    if regions.is_empty() {
        return None;
    }

    let problem = format!(
        "this weight does not apply to the endpoints of site {site} in {}: only weight 0 or a drain covers the whole \
         site",
        OverrideAddresses::list(&Vec::from_iter(regions))
    );
    Some(Finding::reply(problem))
}

/// Returns a note for each override of a site that still applies to endpoints of a cleared target.
fn site_overrides(state: &State, target: &OverrideTarget) -> Vec<Finding> {
    let cleared = state.config.endpoints().filter(|(pool, own)| is_targeted(target, pool, own));
    let sites: BTreeSet<&RegionId> = cleared.filter_map(|(_, own)| own.site.as_ref()).collect();
    let note = |site: &RegionId| {
        let wider = OverrideTarget::Region(site.clone());
        let set = state.overrides.get(&wider).filter(|_| wider != *target)?;
        let problem = describe_override(set, &format!("site {site} still applies"));
        Some(Finding::reply(problem).bare_command(format!("gslbctl clear {site}")))
    };
    sites.into_iter().filter_map(note).collect()
}

#[cfg(test)]
mod live {
    use crate::control::live::test_node::{TestNode, traffic_file};
    use gslb_test_traffic::TrafficFile;
    use serde_json::{Value, json};

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn replies_and_status_relate_a_part_to_its_site() {
        let node = TestNode::start().await;
        let mut file = TrafficFile::extending(traffic_file());
        file.region("part");
        file.pool("api");
        file.endpoint("api-part", "part").string("site", "fra").address("192.0.2.8");
        file.endpoint("api-iad", "iad").address("198.51.100.8");
        file.pool("old");
        file.endpoint("old-part", "part").string("site", "fra").address("192.0.2.9");
        node.request_ok("PUT", "/v1/config", &file.finish()).await;
        let change = async |change: Value| {
            node.request_ok("POST", "/v1/changes", &change.to_string()).await.to_string()
        };
        let reply = change(json!({ "weight": { "region": "fra", "weight": 10 } })).await;
        assert!(reply.contains("does not apply to the endpoints of site fra in part:"), "{reply}");
        change(json!({ "weight": { "region": "fra", "weight": null } })).await;

        change(
            json!({ "override": { "target": "fra", "kind": "drain", "reason": "x", "for": "1h" } }),
        )
        .await;
        for (target, has_note) in [("part", true), ("fra", false)] {
            let reply = change(json!({ "clear": { "target": target } })).await;
            assert_eq!(reply.contains("the drain on site fra still applies"), has_note, "{reply}");
        }

        change(json!({ "drill": { "region": "fra", "for": "1h", "reason": "x" } })).await;
        let status = node.request_ok("GET", "/v1/status", "").await;
        let part = status["regions"].as_array().unwrap().iter().find(|own| own["id"] == "part");
        assert_eq!(part.unwrap()["state"], "drill", "{status}");
    }
}
