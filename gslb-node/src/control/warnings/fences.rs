//! Warnings about clients that a `fence` filter restricts to regions that are not up.

use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use crate::control::status::affected_names::format_names;
use gslb_api::WarningCode;
use gslb_data_path::compile::AllDownAnswer;
use gslb_data_path::outlook::shortage::{FencedClients, fenced_clients};
use gslb_model::{DnsName, RegionId};
use gslb_state::ServedState;
use std::collections::{BTreeSet, HashMap};

/// Returns a warning for each pool and policy with a fence in which no region is up.
pub(super) fn findings(state: &ServedState) -> Vec<Finding> {
    fenced_clients(state).chunk_by(is_same_group).filter_map(group_warning).collect()
}

fn group_warning(group: &[FencedClients<'_>]) -> Option<Finding> {
    let FencedClients { pool, policy, names, .. } = group.first()?;
    let names: Vec<&DnsName> = names.iter().map(|name| &name.name).collect();
    let clients = describe(group, &format_names(&names));
    let (id, all_down) = (&policy.id, policy.all_down.keyword());
    let problem = format!("fenced {clients}; pool {pool}, policy {id}, all_down = {all_down:?}");

    let finding = Finding::warning(WarningCode::FenceDown, "no_region", problem);
    Some(finding.pool(pool).object(names.first()?))
}

/// Describes the fences in which no region is up, for each affected name.
pub(crate) fn problems_by_name(state: &ServedState) -> HashMap<DnsName, String> {
    let mut problems = HashMap::new();
    for group in fenced_clients(state).chunk_by(is_same_group) {
        let Some(FencedClients { policy, names, .. }) = group.first() else { continue };
        let problem = format!("fenced {}", describe(group, &format!("policy {}", policy.id)));
        problems.extend(names.iter().map(|name| (name.name.clone(), problem.clone())));
    }
    problems
}

fn is_same_group(a: &FencedClients<'_>, b: &FencedClients<'_>) -> bool {
    a.pool == b.pool && a.policy.id == b.policy.id
}

/// Describes the answers that fenced clients of `names` get, as a clause that starts with "clients".
pub(crate) fn describe(fenced: &[FencedClients<'_>], names: &str) -> String {
    let places = distinct(fenced.iter().map(|clients| clients.places.to_string()));
    let regions = distinct(fenced.iter().flat_map(|one| &one.regions).map(RegionId::to_string));
    let answers = distinct(fenced.iter().map(|clients| describe_answer(clients).to_owned()));
    format!(
        "clients of {names} in {} get {}: no region in their fence is up ({})",
        first_and_more(places),
        answers.join(" or "),
        regions.join(", ")
    )
}

fn describe_answer(clients: &FencedClients<'_>) -> &'static str {
    match clients.answer {
        AllDownAnswer::All | AllDownAnswer::LastGood => "endpoints that are not up",
        AllDownAnswer::Fallback => "the fallback",
        AllDownAnswer::Nodata => "no records (NODATA)",
        AllDownAnswer::Servfail => "SERVFAIL",
    }
}

fn distinct(texts: impl Iterator<Item = String>) -> Vec<String> {
    BTreeSet::from_iter(texts).into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::texts;
    use crate::control::live::test_node::declared;
    use gslb_state::Health;
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    /// Returns the warnings for a fence that allows German clients only `region`.
    fn warnings_for(all_down: &str, region: &str, down: &[&str]) -> Vec<String> {
        let mut file = TrafficFile::default();
        file.zone("g.example")
            .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
        for id in ["fra", "iad", "far"] {
            file.region(id);
        }
        file.monitor("m", "icmp");
        file.pool("web").monitor("m");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.endpoint("i1", "iad").address("192.0.2.2");
        let rules = format!("[{{ country = \"DE\", regions = [\"{region}\"] }}]");
        file.policy("eu").string("all_down", all_down);
        file.filter("fence").value("rules", rules.as_str());
        file.name("www.g.example", "web").policy("eu");
        let mut state = declared(&file.finish());
        let failed = |id: &&str| (id.parse().unwrap(), Health::new(false, 1));
        Arc::make_mut(&mut state.health).agreed.extend(down.iter().map(failed));
        texts(&findings(&ServedState::without_additions(state)))
    }

    #[test]
    fn warning_names_the_answer_of_fenced_clients() {
        for (all_down, answer) in [
            ("all", "endpoints that are not up"),
            ("last_good", "endpoints that are not up"),
            ("nodata", "no records (NODATA)"),
            ("servfail", "SERVFAIL"),
        ] {
            let expected = format!(
                "fenced clients of www.g.example in country DE get {answer}: no region in their fence is up \
                 (fra); pool web, policy eu, all_down = {all_down:?}"
            );
            assert_eq!(warnings_for(all_down, "fra", &["f1"]), [expected]);
        }
    }

    #[test]
    fn other_outages_and_deliberate_exclusions_are_not_reported() {
        for (region, down) in [("fra", &["i1"][..]), ("fra", &["f1", "i1"]), ("far", &[])] {
            assert_eq!(warnings_for("nodata", region, down), [""; 0], "{region} {down:?}");
        }
    }
}
