//! Reads the Route 53 resources of the AWS provider from Terraform or OpenTofu. Each resource is converted to the
//! shape of the Route 53 API, which the JSON reader already handles.
//!
//! ```text
//! state, output of `show -json` --[state, plan]--> resources --[zones, records, checks]--> record sets, health checks
//! ```
//!
//! A state also contains passwords and keys. Only the DNS attributes of the types in [`resource::Kind`] are used.

mod checks;
mod plan;
mod records;
mod resource;
mod state;
mod unreadable;
mod zones;

pub(super) use resource::Resource;
pub(super) use unreadable::{CONFIGURATION_HINT, EMPTY_HINT, is_configuration};

use super::Account;
use super::json::Object;
use super::record_set::RecordSet;
use crate::{Draft, Text};
use gslb_model::{DnsName, Fault};
use resource::Kind;
use serde_json::Value;
use std::collections::BTreeSet;
use zones::Zones;

/// Fails if the text comes from Terraform, but is not JSON. The error describes how to get a readable file.
pub(super) fn refuse_other_text(text: &Text) -> Result<(), Fault> {
    unreadable::hint_for_text(text).map_or(Ok(()), |hint| Err(text.error(None, hint)))
}

/// Returns the Route 53 resources of a state or a plan, or `None` if the document does not come from Terraform.
pub(super) fn resources(text: &Text, document: &Value) -> Result<Option<Vec<Resource>>, Fault> {
    let (document, file) = (Object(document), text.path.as_str());
    let has = |key: &str| document.get(key).is_some();
    let has_instances = || document.items("resources").any(|it| it.get("instances").is_some());
    let is_state = has("version")
        && (["lineage", "serial", "terraform_version", "modules"].into_iter().any(has)
            || has_instances());
    if let Some(hint) = unreadable::hint_for_json(document) {
        Err(text.error(None, hint))
    } else if has("planned_values") || has("resource_changes") {
        Ok(Some(plan::resources(file, document)))
    } else if has("format_version") || document.at(&["values", "root_module"]).is_some() {
        Ok(Some(state::from_show(file, document)))
    } else if is_state {
        Ok(Some(state::from_file(file, document)))
    } else if is_configuration(file) {
        Err(text.error(None, CONFIGURATION_HINT))
    } else {
        Ok(None)
    }
}

/// Adds the record sets, health checks and CIDR locations of the resources of all files. Returns the hosted zones to
/// import.
pub(super) fn convert(
    resources: &[Resource],
    account: &mut Account,
    sets: &mut Vec<RecordSet>,
    draft: &mut Draft,
) -> Result<BTreeSet<DnsName>, Fault> {
    let zones = Zones::new(resources, draft)?;
    for resource in resources {
        match resource.kind {
            Kind::HealthCheck => checks::add(resource, account, draft),
            Kind::CidrLocation => records::add_location(resource, account, draft),
            Kind::TrafficPolicyInstance => draft.left_out(
                &resource.origin(),
                "the records of a traffic policy (Traffic Flow) are not in the state",
            ),
            Kind::Dnssec => draft.left_out(
                &resource.origin(),
                "Route 53 signs the zone: take over its DNSSEC before you change the delegation",
            ),
            Kind::Zone | Kind::Record | Kind::ExclusiveRecords => {}
        }
    }
    let before = sets.len();
    for resource in resources {
        records::add(resource, &zones, account, sets, draft);
    }
    // A state without records must not produce empty zones.
    if sets.len() == before {
        return Ok(BTreeSet::new());
    }
    Ok(zones.finish(sets, draft))
}

#[cfg(test)]
mod tests;
