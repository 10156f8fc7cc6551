//! Converts `aws_route53_health_check` resources.

use super::resource::Resource;
use crate::Draft;
use crate::route53::Account;
use crate::route53::health::HealthCheck;
use crate::route53::json::Object;
use serde_json::{Map, Value};

/// The attributes of the resource, with their names in the Route 53 API.
const ATTRIBUTES: [(&str, &str); 12] = [
    ("type", "Type"),
    ("ip_address", "IPAddress"),
    ("fqdn", "FullyQualifiedDomainName"),
    ("port", "Port"),
    ("resource_path", "ResourcePath"),
    ("search_string", "SearchString"),
    ("request_interval", "RequestInterval"),
    ("failure_threshold", "FailureThreshold"),
    ("invert_healthcheck", "Inverted"),
    ("disabled", "Disabled"),
    ("child_healthchecks", "ChildHealthChecks"),
    ("child_health_threshold", "HealthThreshold"),
];

/// The attributes for which the provider stores 0 if they are not set.
const UNSET_IF_ZERO: [&str; 3] = ["port", "request_interval", "failure_threshold"];

/// The attributes that may contain a token, and that DNS does not publish.
const PRIVATE: [&str; 2] = ["resource_path", "search_string"];

pub(super) fn add(resource: &Resource, account: &mut Account, draft: &mut Draft) {
    let object = resource.object();
    let Some(id) = object.text("id") else { return };
    let mut config = Map::new();
    for (attribute, name) in ATTRIBUTES {
        let is_unset =
            UNSET_IF_ZERO.contains(&attribute) && object.text(attribute).as_deref() == Some("0");
        let value = object.get(attribute).filter(|_| !is_unset);
        config.extend(value.map(|value| (name.to_owned(), value.0.clone())));
    }
    if let Some(attribute) = PRIVATE.into_iter().find(|it| resource.sensitive.contains(*it)) {
        let is_https =
            object.text("type").is_some_and(|kind| kind.to_uppercase().starts_with("HTTPS"));
        config.entry("Port").or_insert(Value::from(if is_https { 443 } else { 80 }));
        config.insert("Type".to_owned(), "TCP".into());
        let reason = format!(
            "its `{attribute}` is marked as sensitive and is not copied: the monitor only checks the TCP port"
        );
        draft.guess(&resource.origin(), reason);
    }
    for (attribute, name) in [("ip_address", "IPAddress"), ("fqdn", "FullyQualifiedDomainName")] {
        if resource.sensitive.contains(attribute) && config.remove(name).is_some() {
            let reason = format!(
                "its `{attribute}` is marked as sensitive and is not copied: check the probe's target"
            );
            draft.guess(&resource.origin(), reason);
        }
    }
    let needed = [
        "type",
        "ip_address",
        "fqdn",
        "port",
        "resource_path",
        "search_string",
        "child_healthchecks",
    ];
    let check = match resource.require_known(&needed) {
        Ok(()) => HealthCheck::read(Object(&config.into())),
        Err(reason) => HealthCheck::Unusable(reason),
    };
    account.checks.insert(id, check);
}
