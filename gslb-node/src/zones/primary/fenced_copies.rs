//! Finds the secondaries that cannot keep a fence, and the copies that fences change when the upgrade is finished.

use super::failover::by_owner;
use crate::context::finding::Finding;
use crate::context::text::{first_and_more, without_dot};
use crate::zones::{Prepared, Zones};
use gslb_api::WarningCode;
use gslb_data_path::compile::fences::names_without_common_region;
use gslb_model::text::abbreviated_list;
use gslb_model::{DnsName, Policy};
use gslb_state::{Feature, State};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of names that the plan of an upgrade lists for one secondary.
const LISTED_MAX: usize = 100;

/// Returns the secondaries whose copies have fenced names without a region for all clients, each with these names.
pub(crate) fn fence_conflicts(state: &State) -> BTreeMap<&str, BTreeSet<&DnsName>> {
    let mut conflicts = BTreeMap::<_, BTreeSet<_>>::new();
    if state.secondaries.is_empty() || !state.has(Feature::FencedSecondaries) {
        return conflicts;
    }

    for name in names_without_common_region(&state.config) {
        let Some(zone) = state.config.zone_of(&name.name) else { continue };
        for (id, secondary) in state.secondaries.iter() {
            if secondary.steered.is_some() && secondary.has(&zone.name) {
                conflicts.entry(id.as_str()).or_default().insert(&name.name);
            }
        }
    }
    conflicts
}

/// Describes the conflict of a secondary with the fences of `names`.
pub(crate) fn describe_conflict(secondary: &str, names: &BTreeSet<&DnsName>) -> String {
    let names = first_and_more(names.iter().map(|name| without_dot(name)));
    format!(
        "secondary {secondary} sends fenced clients of {names} outside their fence: it gives all clients one answer, \
         and no region is permitted for all"
    )
}

pub(in crate::zones) fn conflict_warnings(state: &State) -> Vec<Finding> {
    let advice = "Permit one region in every rule of the fence, or limit the secondary to other zones with --zone";
    let mut warnings = Vec::new();
    for (secondary, names) in fence_conflicts(state) {
        let problem = describe_conflict(secondary, &names);
        let warning = Finding::warning(WarningCode::SecondaryAnswers, "fence", problem);
        warnings.push(warning.object(secondary).advice(advice));
    }
    warnings
}

impl Zones {
    /// Describes the fenced names whose records in a secondary's copy differ between two states. Blocks while it
    /// compiles.
    pub(crate) fn changed_fenced_copies(
        &self,
        before: &State,
        after: &State,
    ) -> Result<Vec<String>, String> {
        let config = &after.config;
        if after.secondaries.is_empty()
            || !config.policies.values().any(|policy| policy.has_fence())
        {
            return Ok(Vec::new());
        }
        let is_fenced = |name: &DnsName| {
            let id = config.names.get(name).and_then(|steered| steered.policy.as_ref());
            id.and_then(|id| config.policies.get(id))
                .map(AsRef::as_ref)
                .is_some_and(Policy::has_fence)
        };
        let old = Prepared::new(self, before)?;
        let new = Prepared::new(self, after)?;

        let mut lines = Vec::new();
        for (id, secondary) in after.secondaries.iter() {
            let mut names = Vec::new();
            for zone in after.apexes().filter(|zone| secondary.has(zone)) {
                let old_records = old.steered(zone, secondary).map(by_owner).unwrap_or_default();
                let new_records = new.steered(zone, secondary).map(by_owner).unwrap_or_default();
                for (name, records) in new_records {
                    if is_fenced(&name) && old_records.get(&name) != Some(&records) {
                        names.push(without_dot(&name));
                    }
                }
            }
            if !names.is_empty() {
                let names = abbreviated_list(names, LISTED_MAX);
                lines.push(format!(
                    "the copy of secondary {id} changes to regions that every fenced client may get: {names}"
                ));
            }
        }
        Ok(lines)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{TestNode, text, traffic_file};
    use gslb_state::Generation;
    use gslb_test_traffic::TrafficFile;
    use serde_json::json;

    const EUROPE: &str = r#"{ continent = "EU", regions = ["fra"] }"#;
    const AMERICA: &str = r#"{ country = "US", regions = ["iad"] }"#;

    fn file(rules: &[&str]) -> String {
        let mut file = TrafficFile::extending(traffic_file());
        file.policy("law");
        file.filter("fence").value("rules", format!("[{}]", rules.join(", ")));
        file.filter("failover").strings("order", ["iad", "fra"]);
        file.name("law.g.example", "web").policy("law");
        file.finish()
    }

    fn secondary() -> String {
        json!({ "from": ["127.0.0.9"], "follow_health": false }).to_string()
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn upgrade_lists_the_copies_that_change() {
        let node = TestNode::start().await;
        node.request_ok("PUT", "/v1/config", &file(&[EUROPE])).await;
        node.request_ok("PUT", "/v1/secondaries/ns2", &secondary()).await;

        let after = node.cluster.state();
        let before = State { generation: Generation::FLOOR, ..State::clone(&after) };
        let lines = node.control.features.zones.changed_fenced_copies(&before, &after).unwrap();
        let expected = "the copy of secondary ns2 changes to regions that every fenced client may get: law.g.example";
        assert_eq!(lines, [expected]);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn only_a_new_conflict_needs_acceptance() {
        let node = TestNode::start().await;
        node.request_ok("PUT", "/v1/config", &file(&[EUROPE])).await;
        node.request_ok("PUT", "/v1/secondaries/ns2", &secondary()).await;

        let conflicting = file(&[EUROPE, AMERICA]);
        let (_, refusal) = node.request("PUT", "/v1/config", &conflicting).await;
        assert!(refusal.to_string().contains("--accept lost-answers"), "{refusal}");
        assert_eq!(conflict_warnings(&node.cluster.state()), []);

        node.request_ok("PUT", "/v1/config?confirm_losses=true", &conflicting).await;
        assert_eq!(conflict_warnings(&node.cluster.state()).len(), 1);
        let edited = conflicting.replace("192.0.2.21", "192.0.2.22");
        let preview = node.request_ok("PUT", "/v1/config?dry_run=true", &edited).await;
        assert!(preview["refused"].is_null(), "{}", text(&preview["refused"]));

        let (_, refusal) = node.request("PUT", "/v1/secondaries/ns3", &secondary()).await;
        assert!(refusal.to_string().contains("secondary ns3 sends fenced clients"), "{refusal}");
    }
}
