//! Converts the record and CIDR location resources of the AWS provider.

use super::resource::{Kind, Resource, unknown_note};
use super::zones::{Placement, Zones};
use crate::route53::Account;
use crate::route53::json::{Object, record_set};
use crate::route53::record_set::{RecordSet, Routing};
use crate::{Draft, Origin};
use gslb_model::DnsName;
use serde_json::{Value, json};

/// The attributes of `aws_route53_record` that must be completely known.
const NEEDED: [&str; 11] = [
    "name",
    "type",
    "ttl",
    "records",
    "set_identifier",
    "weighted_routing_policy",
    "failover_routing_policy",
    "latency_routing_policy",
    "geolocation_routing_policy",
    "geoproximity_routing_policy",
    "multivalue_answer_routing_policy",
];

/// Adds the record sets of a resource, if it has any.
pub(super) fn add(
    resource: &Resource,
    zones: &Zones<'_>,
    account: &Account,
    sets: &mut Vec<RecordSet>,
    draft: &mut Draft,
) {
    let converted = match resource.kind {
        Kind::Record => single_record(resource).map(|one| vec![one]),
        Kind::ExclusiveRecords => resource.require_known(&["resource_record_set"]).map(|()| {
            resource.object().items("resource_record_set").map(|it| with_api_names(it.0)).collect()
        }),
        _ => return,
    };
    let all = converted.map_err(|reason| draft.left_out(&resource.origin(), reason));
    for value in all.into_iter().flatten() {
        let collection =
            Object(&value).get("CidrRoutingConfig").and_then(|it| it.text("CollectionId"));
        match placed(resource, value, zones, draft) {
            Ok(set) => sets.extend(set.map(|set| in_collection(set, collection, account))),
            Err(reason) => draft.left_out(&resource.origin(), reason),
        }
    }
}

/// Makes IP-based routing refer to the location in its own collection, if a resource declares that location.
fn in_collection(mut set: RecordSet, collection: Option<String>, account: &Account) -> RecordSet {
    if let Routing::Cidr(location) = &mut set.routing {
        let key = location_key(collection, location);
        if account.locations.contains_key(&key) {
            *location = key;
        }
    }
    set
}

/// Completes the name of a record set and assigns its zone. Returns `None` if the zone is not imported.
fn placed(
    resource: &Resource,
    mut value: Value,
    zones: &Zones<'_>,
    draft: &mut Draft,
) -> Result<Option<RecordSet>, String> {
    let name = Object(&value).text("name").unwrap_or_default();
    let name = name.trim_end_matches('.');
    let zone = match zones.place(resource, name, draft)? {
        Placement::Zone(apex) => Some(apex),
        Placement::Unknown if name.contains('.') => None,
        Placement::Unknown => {
            return Err(
                "its name is relative to an unknown zone: specify the zone with --zone".to_owned()
            );
        }
        Placement::Excluded => return Ok(None),
    };
    let name = zone.as_ref().map_or_else(|| name.to_owned(), |apex| absolute(name, apex));
    let rtype = Object(&value).text("type").unwrap_or_default();
    let origin = Origin::new(&resource.file, None, format!("{name} {rtype}"));
    if let Value::Object(fields) = &mut value {
        fields.insert("name".to_owned(), name.into());
    }
    if resource.unknown.contains("health_check_id") {
        draft.left_out(&origin, format!("a health check: {}", unknown_note("health_check_id")));
    }
    Ok(Some(RecordSet { zone, ..record_set(Object(&value), &origin)? }))
}

/// Appends the zone's name unless `name` already ends with it, as the provider does.
fn absolute(name: &str, apex: &DnsName) -> String {
    let apex_text = apex.to_string();
    let apex_text = apex_text.trim_end_matches('.');
    match name {
        "" => apex_text.to_owned(),
        _ if name.parse().is_ok_and(|name: DnsName| name.is_in(apex)) => name.to_owned(),
        _ => format!("{name}.{apex_text}"),
    }
}

/// Converts an `aws_route53_record` to a record set of the Route 53 API. Its name may still be relative.
fn single_record(resource: &Resource) -> Result<Value, String> {
    resource.require_known(&NEEDED)?;
    let object = resource.object();
    let block = |name: &str| object.items(name).next();
    let field = |name: &str, key: &str| block(name)?.text(key);
    // These blocks may also contain an unknown ID, which is not needed.
    for (name, key) in [("alias", "name"), ("cidr_routing_policy", "location_name")] {
        if field(name, key).is_none() {
            resource.require_known(&[name])?;
        }
    }
    let rtype = object.text("type").unwrap_or_default().to_uppercase();
    // The provider stores text without its outer quotes. Inner quotes separate the strings of a long text.
    let quote = if ["TXT", "SPF"].contains(&rtype.as_str()) { "\"" } else { "" };
    let values = object.items("records").filter_map(|value| value.0.as_str());
    let values: Vec<String> = values.map(|value| format!("{quote}{value}{quote}")).collect();
    // Early versions of the provider had these two settings outside of blocks, with -1 for no weight.
    let old_weight =
        object.text("weight").filter(|it| it != "-1" && object.text("set_identifier").is_some());
    Ok(json!({
        "name": object.text("fqdn").or(object.text("name")),
        "Type": rtype,
        "TTL": object.text("ttl").filter(|_| block("alias").is_none()),
        "ResourceRecords": values,
        "AliasTarget": block("alias").map(|alias| {
            json!({"DNSName": alias.text("name"), "EvaluateTargetHealth": alias.flag("evaluate_target_health")})
        }),
        "SetIdentifier": object.text("set_identifier"),
        "HealthCheckId": object.text("health_check_id"),
        "Weight": field("weighted_routing_policy", "weight").or(old_weight),
        "Failover": field("failover_routing_policy", "type").or(object.text("failover")),
        "Region": field("latency_routing_policy", "region"),
        "GeoLocation": block("geolocation_routing_policy").map(|it| with_api_names(it.0)),
        "GeoProximityLocation": block("geoproximity_routing_policy").map(|it| with_api_names(it.0)),
        "CidrRoutingConfig": block("cidr_routing_policy").map(|it| with_api_names(it.0)),
        "MultiValueAnswer": object.flag("multivalue_answer_routing_policy"),
    }))
}

/// Converts a block whose attributes correspond to the fields of the Route 53 API. Each nested block is stored as a
/// list with at most one item.
fn with_api_names(block: &Value) -> Value {
    let Value::Object(attributes) = block else { return block.clone() };
    let convert = |(name, value): (&String, &Value)| {
        let value = match value {
            Value::Array(all) if name != "resource_records" => {
                all.first().map_or(Value::Null, with_api_names)
            }
            other => other.clone(),
        };
        let is_code = ["continent", "country", "subdivision"].contains(&name.as_str());
        (name.replace('_', "") + if is_code { "code" } else { "" }, value)
    };
    Value::Object(attributes.iter().map(convert).collect())
}

/// Adds the blocks of an `aws_route53_cidr_location`.
pub(super) fn add_location(resource: &Resource, account: &mut Account, draft: &mut Draft) {
    if let Err(reason) = resource.require_known(&["name", "cidr_blocks"]) {
        return draft.left_out(&resource.origin(), reason);
    }
    let object = resource.object();
    let key =
        location_key(object.text("cidr_collection_id"), &object.text("name").unwrap_or_default());
    let location = account.locations.entry(key).or_default();
    location.collections.insert(resource.address.clone());
    for block in object.texts("cidr_blocks", "") {
        match block.parse() {
            Ok(prefix) => location.blocks.push(prefix),
            Err(_) => draft.left_out(&resource.origin(), format!("{block:?} is not a CIDR block")),
        }
    }
}

/// Returns a name for a CIDR location that is unique among all collections with a known ID.
fn location_key(collection: Option<String>, name: &str) -> String {
    collection.map_or_else(|| name.to_owned(), |collection| format!("{collection}/{name}"))
}
