//! Finds the resources that will exist after a plan is applied.
//!
//! A new zone or health check has no ID yet. Its address serves as the ID, and the references in the plan's copy of the
//! configuration show which resources use that ID.

use super::resource::{Kind, Resource, marked_attributes};
use super::state::{from_modules, from_show, with_key};
use crate::route53::json::Object;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The attributes that refer to one other resource, with the kind of that resource.
const ID_ATTRIBUTES: [(&str, Kind); 2] =
    [("zone_id", Kind::Zone), ("health_check_id", Kind::HealthCheck)];

pub(super) fn resources(file: &str, plan: Object<'_>) -> Vec<Resource> {
    // Only the prior state has the data sources, and the resources that `-target` excludes from the plan.
    let prior = plan.get("prior_state").map(|state| from_show(file, state)).unwrap_or_default();
    let planned = from_modules(file, plan.at(&["planned_values", "root_module"]));
    let mut all: BTreeMap<String, Resource> =
        prior.into_iter().chain(planned).map(|it| (it.address.clone(), it)).collect();
    let changes = || plan.items("resource_changes").filter(|it| it.text("deposed").is_none());
    for declared in changes() {
        let (Some(address), Some(change)) = (declared.text("address"), declared.get("change"))
        else {
            continue;
        };
        let Some(resource) = Resource::new(file, address.clone(), declared) else { continue };
        if let Some(after) = change.get("after") {
            let unknown = marked_attributes(change.get("after_unknown"));
            let sensitive = marked_attributes(change.get("after_sensitive"));
            all.insert(
                address,
                Resource { values: after.0.clone(), unknown, sensitive, ..resource },
            );
        } else if change.texts("actions", "") == ["delete"] {
            all.remove(&address);
        }
    }
    let links = Links { ids: assign_ids(&mut all), expressions: expressions(plan) };
    for declared in changes() {
        if let Some(resource) = declared.text("address").and_then(|address| all.get_mut(&address)) {
            links.fill_in(resource, declared);
        }
    }
    all.into_values().collect()
}

/// Gives each zone and health check an ID, and returns the IDs by address.
fn assign_ids(all: &mut BTreeMap<String, Resource>) -> HashMap<String, (Kind, String)> {
    let mut ids = HashMap::new();
    for resource in all.values_mut().filter(|it| matches!(it.kind, Kind::Zone | Kind::HealthCheck))
    {
        let id = resource.object().text("id");
        let id = id.unwrap_or_else(|| format!("{}:{}", resource.file, resource.address));
        set_attribute(resource, "id", id.clone().into());
        ids.insert(resource.address.clone(), (resource.kind, id));
    }
    ids
}

fn set_attribute(resource: &mut Resource, attribute: &str, value: Value) {
    if let Value::Object(values) = &mut resource.values {
        values.insert(attribute.to_owned(), value);
        resource.unknown.remove(attribute);
    }
}

/// Returns the expressions of each resource block, by its address without instance keys.
fn expressions(plan: Object<'_>) -> HashMap<String, Object<'_>> {
    let mut found = HashMap::new();
    let root = plan.at(&["configuration", "root_module"]);
    let mut modules = Vec::from_iter(root.map(|module| (String::new(), module)));
    while let Some((prefix, module)) = modules.pop() {
        for block in module.items("resources") {
            let address = block.text("address").map(|address| format!("{prefix}{address}"));
            found.extend(address.zip(block.get("expressions")));
        }
        let calls = module.get("module_calls").and_then(|calls| calls.0.as_object());
        for (name, call) in calls.into_iter().flatten() {
            let called = Object(call).get("module");
            modules.extend(called.map(|called| (format!("{prefix}module.{name}."), called)));
        }
    }
    found
}

/// Removes the instance keys from an address. A quoted key may contain brackets.
fn without_keys(address: &str) -> String {
    let (mut plain, mut rest) = (String::new(), address);
    while let Some((before, after)) = rest.split_once('[') {
        plain.push_str(before);
        let mut key = serde_json::Deserializer::from_str(after).into_iter::<Value>();
        let end = key.next().map_or(0, |_| key.byte_offset());
        rest = after.get(end..).and_then(|tail| tail.split_once(']')).map_or("", |(_, tail)| tail);
    }
    plain + rest
}

struct Links<'p> {
    ids: HashMap<String, (Kind, String)>,
    expressions: HashMap<String, Object<'p>>,
}

impl Links<'_> {
    /// Replaces the unknown IDs of a resource with the IDs that its expressions refer to. `change` is the resource's
    /// entry in `resource_changes`.
    fn fill_in(&self, resource: &mut Resource, change: Object<'_>) {
        let Some(block) = self.expressions.get(&without_keys(&resource.address)) else { return };
        for (attribute, kind) in ID_ATTRIBUTES {
            if resource.kind != kind
                && resource.unknown.contains(attribute)
                && let [id] = self.referenced(block.get(attribute), kind, change).as_slice()
            {
                set_attribute(resource, attribute, id.clone().into());
            }
        }
        let attribute = "child_healthchecks";
        let children = self.referenced(block.get(attribute), Kind::HealthCheck, change);
        if resource.unknown.contains(attribute) && !children.is_empty() {
            set_attribute(resource, attribute, children.into());
        }
    }

    /// Returns the IDs of the resources of one kind that an expression refers to within its module.
    fn referenced(
        &self,
        expression: Option<Object<'_>>,
        kind: Kind,
        change: Object<'_>,
    ) -> Vec<String> {
        let references = expression.map(|it| it.texts("references", "")).unwrap_or_default();
        let prefix = change.text("module_address").map(|module| module + ".").unwrap_or_default();
        let ids_with = |key: Option<Object<'_>>| -> BTreeSet<String> {
            let addresses = references.iter().map(|it| with_key(&format!("{prefix}{it}"), key));
            let found = addresses.filter_map(|address| self.ids.get(&address));
            found.filter(|(its_kind, _)| *its_kind == kind).map(|(_, id)| id.clone()).collect()
        };
        let mut ids = ids_with(None);
        // A plan lists `check[each.key]` as two separate references.
        if ids.is_empty() && references.iter().any(|it| it == "each.key" || it == "count.index") {
            ids = ids_with(change.get("index"));
        }
        ids.into_iter().collect()
    }
}
