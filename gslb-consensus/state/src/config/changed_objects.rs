//! What two configurations differ in, object by object: for rights and for the audit trail.

use crate::command::change::or_none;
use crate::{Generation, State};
use gslb_model::limits::AUDIT_TEXT_MAX;
use gslb_model::{Config, DnsName, Endpoint, Pool, RegionId, differing, document};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ChangedObject {
    Zone(DnsName),
    /// A name, with the zone that it lies in.
    Name(DnsName, Option<DnsName>),
    Region(RegionId),
    /// Endpoints of a pool, which is otherwise the same, in these regions.
    Endpoints(String, BTreeSet<RegionId>),
    /// Anything else: a pool, monitor, policy or the operators' prefixes, by its path.
    Other(String),
}

impl ChangedObject {
    /// Its path, as `regions[fra]`.
    pub(crate) fn path(&self) -> String {
        match self {
            Self::Zone(zone) => format!("zones[{zone}]"),
            Self::Name(name, _) => format!("names[{name}]"),
            Self::Region(region) => format!("regions[{region}]"),
            Self::Endpoints(pool, _) => format!("pools[{pool}]"),
            Self::Other(path) => path.clone(),
        }
    }
}

/// Every object that differs, in the order of the canonical form.
pub(crate) fn changed_objects(old: &Config, new: &Config) -> Vec<ChangedObject> {
    let mut found: Vec<ChangedObject> =
        differing(&old.zones, &new.zones).into_iter().cloned().map(ChangedObject::Zone).collect();
    found.extend(
        differing(&old.regions, &new.regions).into_iter().cloned().map(ChangedObject::Region),
    );
    let other =
        |kind: &str, id: &dyn std::fmt::Display| ChangedObject::Other(format!("{kind}[{id}]"));
    // A catalog brings any zones: no role of one zone is enough for that.
    let is_catalog = |apex: &&DnsName| {
        [old, new].iter().any(|of| of.zones.get(*apex).is_some_and(|zone| zone.is_catalog()))
    };
    let catalogs = differing(&old.zones, &new.zones).into_iter().filter(is_catalog);
    found.extend(catalogs.map(|apex| other("catalogs", apex)));
    found.extend(differing(&old.monitors, &new.monitors).iter().map(|id| other("monitors", id)));
    for id in differing(&old.pools, &new.pools) {
        found.push(match (old.pools.get(id), new.pools.get(id)) {
            (Some(a), Some(b)) if bare(a) == bare(b) => {
                ChangedObject::Endpoints(id.to_string(), endpoints(a, b))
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

/// The objects that a state has of these, as many as fit.
pub(super) fn objects_told(state: &State, objects: &[ChangedObject]) -> String {
    let mut text = String::new();
    // Members of the versions before wrote secrets out, and all must come to the same trail.
    let hides = state.generation >= Generation::THIRTEENTH;
    for object in objects {
        if let Some(one) = told(&state.config, object, hides) {
            if !text.is_empty() {
                text.push_str(" | ");
            }
            text.push_str(&one);
        }
        // What comes behind would be cut anyway.
        if text.len() > AUDIT_TEXT_MAX {
            break;
        }
    }
    or_none((!text.is_empty()).then_some(text))
}

fn bare(pool: &Pool) -> Pool {
    Pool { endpoints: Vec::new(), ..pool.clone() }
}

/// The regions of the endpoints that differ, before and after.
fn endpoints(old: &Pool, new: &Pool) -> BTreeSet<RegionId> {
    let by_id = |pool: &Pool| -> BTreeMap<String, Endpoint> {
        pool.endpoints.iter().map(|e| (e.id.to_string(), e.clone())).collect()
    };
    let (old, new) = (by_id(old), by_id(new));
    let one_way = |these: &BTreeMap<String, Endpoint>, those: &BTreeMap<String, Endpoint>| {
        let differ = these.iter().filter(|(id, e)| those.get(*id) != Some(e));
        differ.map(|(_, e)| e.region.clone()).collect::<BTreeSet<_>>()
    };
    one_way(&old, &new).into_iter().chain(one_way(&new, &old)).collect()
}

/// A pool with more endpoints than this is told by their count.
const ENDPOINTS_TOLD: usize = 50;

/// What a configuration says of an object, in one line; a zone is told by its count of records.
///
/// `hides`: without the secrets that probes send.
fn told(config: &Config, object: &ChangedObject, hides: bool) -> Option<String> {
    let (mut alone, path) = (Config::default(), object.path());
    /// Puts the object of that path into a configuration of its own.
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
            if let Some(primaries) = zone.primaries() {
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
        && pool.endpoints.len() > ENDPOINTS_TOLD
    {
        return Some(format!("{}: {} endpoints", object.path(), pool.endpoints.len()));
    }
    if hides {
        document::hide(&mut alone);
    }
    let text = document::write(&alone);
    // Without the heading: the path says it already.
    let body = text.lines().filter(|line| !line.starts_with("[[") && !line.is_empty());
    let body = body.collect::<Vec<_>>().join("; ");
    (!body.is_empty()).then(|| format!("{}: {body}", object.path()))
}
