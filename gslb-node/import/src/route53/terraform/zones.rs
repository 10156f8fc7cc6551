//! Determines the hosted zone of each record, and which hosted zones are imported.
//!
//! Private zones are imported only if there is no public zone, because the cluster would publish their records.

use super::resource::{Kind, Resource};
use crate::input::error_in;
use crate::route53::record_set::{Data, RecordSet, Routing};
use crate::{Draft, Origin};
use gslb_model::{DnsName, Fault};
use std::collections::{BTreeMap, BTreeSet, HashMap};

struct Zone<'r> {
    name: DnsName,
    /// The resource or data source of the zone, or else the record from which the zone's name was derived.
    resource: &'r Resource,
}

impl Zone<'_> {
    fn is_private(&self) -> bool {
        let object = self.resource.object();
        object.flag("private_zone")
            || object.text("vpc_id").is_some()
            || object.items("vpc").next().is_some()
    }

    fn is_managed(&self) -> bool {
        self.resource.kind == Kind::Zone && !self.resource.is_data
    }

    fn origin(&self) -> Origin {
        Origin::new(&self.resource.file, None, format!("zone {}", self.name))
    }
}

/// The hosted zone of a record.
pub(super) enum Placement {
    Zone(DnsName),
    /// The files do not contain the zone's name.
    Unknown,
    /// The zone is not imported, and already has a note.
    Excluded,
}

pub(super) struct Zones<'r> {
    by_id: BTreeMap<String, Zone<'r>>,
    /// The ID of each zone that may be imported.
    imported: HashMap<DnsName, String>,
    /// Whether a zone is left out because it is private.
    has_excluded: bool,
}

impl<'r> Zones<'r> {
    /// Collects the zones of all files. Fails if two hosted zones with records would get the same name.
    pub(super) fn new(resources: &'r [Resource], draft: &mut Draft) -> Result<Self, Fault> {
        let mut by_id: BTreeMap<String, Zone<'r>> = BTreeMap::new();
        // A managed zone takes precedence over a data source, and a data source over a record.
        let mut sorted: Vec<&Resource> = resources.iter().collect();
        sorted.sort_by_key(|resource| (resource.kind != Kind::Zone, resource.is_data));
        for resource in sorted {
            if let Some((id, name)) = resource.zone_id().zip(zone_name(resource)) {
                by_id.entry(id).or_insert(Zone { name, resource });
            }
        }
        let records =
            resources.iter().filter(|it| matches!(it.kind, Kind::Record | Kind::ExclusiveRecords));
        let ids: BTreeSet<Option<String>> = records.map(Resource::zone_id).collect();
        let used: BTreeSet<String> = ids.iter().flatten().cloned().collect();
        by_id.retain(|id, zone| zone.is_managed() || used.contains(id));
        let has_public = !by_id.values().any(Zone::is_private)
            || used.iter().any(|id| by_id.get(id).is_none_or(|zone| !zone.is_private()))
            || (ids.contains(&None) && by_id.values().any(|zone| !zone.is_private()));
        let mut imported: HashMap<DnsName, String> = HashMap::new();
        let mut has_excluded = false;
        let mut all: Vec<_> = by_id.iter().collect();
        all.sort_by_key(|(id, _)| !used.contains(*id));
        for (id, zone) in all {
            if zone.is_private() == has_public {
                has_excluded |= has_public;
                let reason = match has_public {
                    true => {
                        "it is a private hosted zone, which needs a cluster of its own: import its output of aws \
                         route53 list-resource-record-sets separately"
                    }
                    false => {
                        "it is a public hosted zone without records, and the other zones are private"
                    }
                };
                draft.left_out(&zone.origin(), reason);
            } else if imported.entry(zone.name.clone()).or_insert_with(|| id.clone()).as_str()
                != id.as_str()
                && used.contains(id)
            {
                let reason = format!(
                    "two hosted zones are named {}: import one of them from the output of aws route53 \
                     list-resource-record-sets",
                    zone.name
                );
                return Err(error_in(&zone.resource.file, None, reason));
            }
        }
        Ok(Self { by_id, imported, has_excluded })
    }

    /// Returns the zone of a record with the given `name` attribute, or the reason why the record is left out.
    pub(super) fn place(
        &self,
        record: &Resource,
        name: &str,
        draft: &Draft,
    ) -> Result<Placement, String> {
        let id = record.zone_id();
        if let Some(zone) = id.as_ref().and_then(|id| self.by_id.get(id)) {
            return Ok(match self.imported.get(&zone.name) == id.as_ref() {
                true => Placement::Zone(zone.name.clone()),
                false => Placement::Excluded,
            });
        }
        let ancestors = || std::iter::successors(name.parse::<DnsName>().ok(), DnsName::parent);
        let given = &draft.options.zones;
        let closest =
            ancestors().find(|apex| self.imported.contains_key(apex) || given.contains(apex));
        match (id, closest) {
            (None, _) if self.has_excluded => {
                Err("its zone is not known until the plan is applied, and may be private: \
                 import the state afterwards"
                    .to_owned())
            }
            (Some(_), Some(apex)) if !given.contains(&apex) => Err(format!(
                "it belongs to another hosted zone than {apex}, which may be private: also import the state of that \
                 zone, or specify the zone with --zone"
            )),
            (_, Some(apex)) => Ok(Placement::Zone(apex)),
            (id, None) => Ok(self.only_zone(id.is_none(), record, name, given)),
        }
    }

    /// Returns the only zone that can complete a relative name in a plan.
    fn only_zone(
        &self,
        is_new: bool,
        record: &Resource,
        name: &str,
        given: &[DnsName],
    ) -> Placement {
        let mut planned = self.imported.keys().filter(|_| is_new);
        match (given, planned.next(), planned.next()) {
            _ if record.object().text("fqdn").is_some() => Placement::Unknown,
            (_, Some(apex), None) => Placement::Zone(apex.clone()),
            ([apex], None, _) if !name.contains('.') => Placement::Zone(apex.clone()),
            _ => Placement::Unknown,
        }
    }

    /// Adds the SOA and NS records that Route 53 creates with a zone, and returns the names of the imported zones.
    pub(super) fn finish(self, sets: &mut Vec<RecordSet>, draft: &mut Draft) -> BTreeSet<DnsName> {
        let at_apex = sets.iter().filter(|set| set.zone.as_ref() == Some(&set.name));
        let present: BTreeSet<_> =
            at_apex.map(|set| (set.name.clone(), set.rtype.clone())).collect();
        let has =
            |zone: &Zone<'_>, rtype: &str| present.contains(&(zone.name.clone(), rtype.to_owned()));
        let is_imported =
            |(id, zone): &(&String, &Zone<'_>)| self.imported.get(&zone.name) == Some(*id);
        for (_, zone) in self.by_id.iter().filter(is_imported) {
            if zone.is_private() {
                let reason = "it is a private hosted zone, but the nodes answer every client that can reach them";
                draft.guess(&zone.origin(), reason);
            }
            if !zone.is_managed() && !has(zone, "SOA") {
                let reason = "Terraform manages only some of its records in these files, so others may be missing: \
                     compare with the output of aws route53 list-resource-record-sets";
                draft.guess(&zone.origin(), reason);
            }
            sets.extend(default_sets(zone).into_iter().filter(|set| !has(zone, &set.rtype)));
        }
        self.imported.into_keys().collect()
    }
}

/// Returns the name of a zone, or the zone's name that the provider appended to the relative name of a record.
fn zone_name(resource: &Resource) -> Option<DnsName> {
    let object = resource.object();
    let name = object.text("name").unwrap_or_default().to_lowercase();
    match resource.kind {
        Kind::Zone => name.parse().ok().filter(|apex: &DnsName| apex.depth() > 0),
        Kind::Record if name.is_empty() || object.text("type")? == "SOA" => {
            object.text("fqdn")?.parse().ok()
        }
        Kind::Record => {
            let fqdn = object.text("fqdn")?;
            let apex = fqdn.strip_prefix(&name)?.strip_prefix('.').filter(|apex| !apex.is_empty());
            apex?.parse().ok()
        }
        _ => None,
    }
}

/// Returns the SOA and NS record sets that Route 53 creates. The list is empty if the name servers are not known.
fn default_sets(zone: &Zone<'_>) -> Vec<RecordSet> {
    let object = zone.resource.object();
    let servers = object.texts("name_servers", "");
    let Some(primary) = object.text("primary_name_server").or(servers.first().cloned()) else {
        return Vec::new();
    };
    let soa = format!("{primary} awsdns-hostmaster.amazon.com. 1 7200 900 1209600 86400");
    let set = |(rtype, ttl, values): (&str, u32, Vec<String>)| RecordSet {
        origin: zone.origin(),
        zone: Some(zone.name.clone()),
        name: zone.name.clone(),
        rtype: rtype.to_owned(),
        ttl: Some(ttl),
        id: String::new(),
        routing: Routing::Simple,
        check: None,
        data: Data::Values(values),
    };
    [("SOA", 900, vec![soa]), ("NS", 172_800, servers)].map(set).into()
}
