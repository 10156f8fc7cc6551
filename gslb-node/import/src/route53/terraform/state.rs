//! Finds the resources in a state file of version 1 to 4, and in the output of `terraform show -json`.

use super::resource::{Resource, marked_attributes};
use crate::route53::json::Object;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

pub(super) fn from_file(file: &str, state: Object<'_>) -> Vec<Resource> {
    let mut found: Vec<_> = state.items("modules").flat_map(|it| old_module(file, it)).collect();
    for declared in state.items("resources") {
        let data = declared.text("mode").filter(|mode| mode == "data");
        let parts = [declared.text("module"), data, declared.text("type"), declared.text("name")];
        let address = parts.into_iter().flatten().collect::<Vec<_>>().join(".");
        // A deposed instance has been replaced, and only awaits its deletion.
        for instance in declared.items("instances").filter(|it| it.text("deposed").is_none()) {
            let address = with_key(&address, instance.get("index_key"));
            let Some(resource) = Resource::new(file, address, declared) else { break };
            let values = match instance.get("attributes") {
                Some(attributes) => attributes.0.clone(),
                None => nested(instance.get("attributes_flat")),
            };
            let paths = instance.items("sensitive_attributes");
            let sensitive = paths.filter_map(|path| Object(path.0.get(0)?).text("value")).collect();
            found.push(Resource { values, sensitive, ..resource });
        }
    }
    found
}

/// Returns the resources of a module in a state of Terraform 0.11 or older.
fn old_module(file: &str, module: Object<'_>) -> Vec<Resource> {
    let path = module.texts("path", "");
    let prefix: String =
        path.iter().skip(1).flat_map(|name| ["module.", name.as_str(), "."]).collect();
    let all = module.get("resources").and_then(|all| all.0.as_object()).into_iter().flatten();
    let resource = |(key, declared): (&String, &Value)| {
        let (declared, is_data) = (Object(declared), key.starts_with("data."));
        let values = nested(declared.at(&["primary", "attributes"]));
        let resource =
            Resource::of_type(file, format!("{prefix}{key}"), &declared.text("type")?, is_data)?;
        Some(Resource { values, ..resource })
    };
    all.filter_map(resource).collect()
}

/// Returns the resources below `values` in the output of `terraform show -json`.
pub(super) fn from_show(file: &str, state: Object<'_>) -> Vec<Resource> {
    from_modules(file, state.at(&["values", "root_module"]))
}

pub(super) fn from_modules(file: &str, root: Option<Object<'_>>) -> Vec<Resource> {
    let (mut found, mut modules) = (Vec::new(), Vec::from_iter(root));
    while let Some(module) = modules.pop() {
        modules.extend(module.items("child_modules"));
        for declared in module.items("resources").filter(|it| it.text("deposed_key").is_none()) {
            // Terraform 0.12 omits the module and the instance key from the address.
            let mut address = declared.text("address").unwrap_or_default();
            if let Some(prefix) = module.text("address").filter(|_| !address.starts_with("module."))
            {
                address = format!("{prefix}.{address}");
            }
            if !address.ends_with(']') {
                address = with_key(&address, declared.get("index"));
            }
            found.extend(Resource::new(file, address, declared).map(|resource| Resource {
                values: declared.get("values").map_or(Value::Null, |values| values.0.clone()),
                sensitive: marked_attributes(declared.get("sensitive_values")),
                ..resource
            }));
        }
    }
    found
}

/// Appends the key of a `count` or `for_each` instance to an address.
pub(super) fn with_key(address: &str, key: Option<Object<'_>>) -> String {
    key.map_or_else(|| address.to_owned(), |key| format!("{address}[{}]", key.0))
}

/// Converts the flat attributes of old states to nested values. In the flat form, `records.123` is an item of a list,
/// `alias.456.name` is a field of a block, and `records.#` is the length of a list.
fn nested(flat: Option<Object<'_>>) -> Value {
    let mut values = Map::new();
    let mut lists: BTreeMap<&str, BTreeMap<&str, Value>> = BTreeMap::new();
    for (key, value) in flat.and_then(|flat| flat.0.as_object()).into_iter().flatten() {
        match key.splitn(3, '.').collect::<Vec<_>>().as_slice() {
            [_, "#" | "%"] => {}
            [list, item] => drop(lists.entry(*list).or_default().insert(*item, value.clone())),
            [list, item, field] => {
                let block = lists.entry(*list).or_default().entry(*item);
                if let Value::Object(block) = block.or_insert_with(|| Map::new().into()) {
                    block.insert((*field).to_owned(), value.clone());
                }
            }
            _ => drop(values.insert(key.clone(), value.clone())),
        }
    }
    for (name, items) in lists {
        values.insert(name.to_owned(), items.into_values().collect());
    }
    values.into()
}
