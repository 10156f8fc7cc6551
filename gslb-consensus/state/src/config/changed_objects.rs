//! Lists the objects that differ between two configurations, for authorization and the audit trail.

use crate::command::change::or_none;
use crate::old_logs::default_texts::omit_previous_defaults;
use crate::{OldFeature, State};
use gslb_model::document::Secrecy;
use gslb_model::limits::AUDIT_TEXT_MAX;
use gslb_model::{AppId, Config, DnsName, Endpoint, Feature, Pool, RegionId, differing, document};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ChangedObject {
    Zone(DnsName),
    /// A steered name and the zone that contains it.
    Name(DnsName, Option<DnsName>),
    Region(RegionId),
    /// A pool in which only endpoints changed, and the regions of those endpoints.
    Endpoints(String, BTreeSet<RegionId>),
    /// The path of any other object: a pool, a monitor, a policy or the custom prefixes.
    Other(String),
    /// Any objects of an app.
    App(AppId),
}

impl ChangedObject {
    /// Returns the object's path, such as `regions[fra]`.
    pub(crate) fn path(&self) -> String {
        match self {
            Self::Zone(zone) => format!("zones[{zone}]"),
            Self::Name(name, _) => format!("names[{name}]"),
            Self::Region(region) => format!("regions[{region}]"),
            Self::Endpoints(pool, _) => format!("pools[{pool}]"),
            Self::Other(path) => path.clone(),
            Self::App(app) => format!("app {app}"),
        }
    }
}

/// Returns every object that differs, in canonical order.
pub(crate) fn changed_objects(old: &Config, new: &Config) -> Vec<ChangedObject> {
    let mut found: Vec<ChangedObject> =
        differing(&old.zones, &new.zones).into_iter().cloned().map(ChangedObject::Zone).collect();
    found.extend(
        differing(&old.regions, &new.regions).into_iter().cloned().map(ChangedObject::Region),
    );
    let other =
        |kind: &str, id: &dyn std::fmt::Display| ChangedObject::Other(format!("{kind}[{id}]"));
    // List a changed catalog zone as an object that belongs to no zone, so that a role limited to some zones cannot
    // change it. A catalog can add any zone.
    let is_catalog = |apex: &&DnsName| {
        [old, new]
            .iter()
            .any(|config| config.zones.get(*apex).is_some_and(|zone| zone.is_catalog()))
    };
    let catalogs = differing(&old.zones, &new.zones).into_iter().filter(is_catalog);
    found.extend(catalogs.map(|apex| other("catalogs", apex)));
    found.extend(differing(&old.monitors, &new.monitors).iter().map(|id| other("monitors", id)));
    for id in differing(&old.pools, &new.pools) {
        found.push(match (old.pools.get(id), new.pools.get(id)) {
            (Some(a), Some(b)) if without_endpoints(a) == without_endpoints(b) => {
                ChangedObject::Endpoints(
                    id.to_string(),
                    &changed_endpoint_regions(&a.endpoints, &b.endpoints)
                        | &changed_endpoint_regions(&a.disabled, &b.disabled),
                )
            }
            _ => other("pools", id),
        });
    }
    found.extend(differing(&old.policies, &new.policies).iter().map(|id| other("policies", id)));
    for name in differing(&old.names, &new.names) {
        let zone = new.zone_of(name).or_else(|| old.zone_of(name));
        found.push(ChangedObject::Name(name.clone(), zone.map(|zone| zone.name.clone())));
    }
    if old.places != new.places {
        found.push(ChangedObject::Other("places".to_owned()));
    }
    found
}

/// Describes each of `objects` that exists in `state`. Stops at the length limit for audit texts.
pub(super) fn describe_objects(state: &State, objects: &[ChangedObject]) -> String {
    let mut text = String::new();
    for object in objects {
        if let Some(one) = describe_object(state, object) {
            if !text.is_empty() {
                text.push_str(" | ");
            }
            text.push_str(&one);
        }
        // Stop at the length limit for audit texts, because further text would be truncated anyway.
        if text.len() > AUDIT_TEXT_MAX {
            break;
        }
    }
    or_none((!text.is_empty()).then_some(text))
}

fn without_endpoints(pool: &Pool) -> Pool {
    Pool { endpoints: Vec::new(), disabled: Vec::new(), ..pool.clone() }
}

/// Returns the old and new regions and sites of the endpoints that differ.
fn changed_endpoint_regions(old: &[Endpoint], new: &[Endpoint]) -> BTreeSet<RegionId> {
    let by_id = |all: &[Endpoint]| -> BTreeMap<String, Endpoint> {
        all.iter().map(|e| (e.id.to_string(), e.clone())).collect()
    };
    let (old, new) = (by_id(old), by_id(new));
    let one_way = |these: &BTreeMap<String, Endpoint>, those: &BTreeMap<String, Endpoint>| {
        let differ = these.iter().filter(|(id, e)| those.get(*id) != Some(e));
        differ.flat_map(|(_, e)| e.regions().cloned()).collect::<BTreeSet<_>>()
    };
    one_way(&old, &new).into_iter().chain(one_way(&new, &old)).collect()
}

impl State {
    /// Returns the values of monitors that audit texts and the clear part of a backup omit.
    pub fn stored_secrecy(&self) -> Secrecy {
        if self.has(Feature::HiddenRequests) { Secrecy::Requests } else { Secrecy::Headers }
    }
}

/// Pools with more endpoints than this are described only by their endpoint count.
const LISTED_ENDPOINTS_MAX: usize = 50;

/// Describes an object of the configuration in one line. A zone is described by its record count.
fn describe_object(state: &State, object: &ChangedObject) -> Option<String> {
    let config = &state.config;
    let (mut alone, path) = (Config::default(), object.path());
    /// Copies the object at `path` into an otherwise empty configuration.
    macro_rules! keep {
        ($field:ident) => {
            let id = path.strip_prefix(concat!(stringify!($field), "["));
            let id = id.and_then(|rest| rest.strip_suffix(']'));
            if let Some((key, value)) = id.and_then(|id| config.$field.get_key_value(id)) {
                alone.$field.insert(key.clone(), Arc::clone(value));
            }
        };
    }
    match object {
        ChangedObject::Zone(name) => {
            let zone = config.zones.get(name)?;
            if let Some(primaries) = &zone.primaries {
                let from: Vec<String> =
                    primaries.addresses.iter().map(ToString::to_string).collect();
                return Some(format!("{}: from {}", object.path(), from.join(", ")));
            }
            return Some(format!("{}: {} records", object.path(), zone.records.len()));
        }
        ChangedObject::Name(name, _) => {
            alone.names.insert(name.clone(), Arc::clone(config.names.get(name)?));
        }
        ChangedObject::Region(id) => {
            alone.regions.insert(id.clone(), Arc::clone(config.regions.get(id)?));
        }
        ChangedObject::App(_) => return None,
        ChangedObject::Other(path) if path == "places" => {
            return Some(format!("places: {}", config.places.len()));
        }
        ChangedObject::Endpoints(..) | ChangedObject::Other(_) => {
            keep!(pools);
            keep!(monitors);
            keep!(policies);
        }
    }
    if let Some(pool) = alone.pools.values().next()
        && pool.endpoints.len() > LISTED_ENDPOINTS_MAX
    {
        return Some(format!("{}: {} endpoints", object.path(), pool.endpoints.len()));
    }
    // All members must produce the same audit trail, whichever release they run.
    if state.has(OldFeature::RedactedAudit) {
        document::hide(&mut alone, |_| state.stored_secrecy());
    }
    if !state.has(Feature::SafeDefaults) {
        omit_previous_defaults(&mut alone);
    }
    let text = document::write(&alone);
    // Omit the table header, which would repeat the path.
    let body = text.lines().filter(|line| !line.starts_with("[[") && !line.is_empty());
    let body = body.collect::<Vec<_>>().join("; ");
    (!body.is_empty()).then(|| format!("{}: {body}", object.path()))
}
