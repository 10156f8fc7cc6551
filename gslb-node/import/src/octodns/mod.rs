//! Imports octoDNS from its YAML zone files, or from the main configuration that refers to those files.
//!
//! Ordinary records become static records. Records with dynamic rules become steered names.
//!
//! ```text
//! sources: files with their zone -> records by name and type -> rdata: static, or dynamic: steered
//! ```

mod dynamic;
mod rdata;
mod route53_alias;
mod settings;
mod sources;

use crate::draft::Steered;
use crate::yaml::Node;
use crate::{Draft, Input, Origin};
use gslb_model::{DnsName, Fault};
use std::collections::BTreeMap;

/// The records of all zones, by zone, name and type.
type Records = BTreeMap<(DnsName, DnsName, String), Record>;

struct Record {
    origin: Origin,
    owner: DnsName,
    kind: String,
    ttl: u32,
    data: Node,
}

impl Record {
    fn has_rules(&self) -> bool {
        self.data.get("dynamic").or(self.data.get("geo")).is_some()
    }

    fn is_steered(&self) -> bool {
        self.has_rules() && ["A", "AAAA", "CNAME"].contains(&self.kind.as_str())
    }

    fn values(&self) -> impl Iterator<Item = &Node> {
        let values = self.data.get("values").or(self.data.get("value"));
        values.into_iter().flat_map(Node::list).filter(|value| !value.is_null())
    }
}

pub(crate) fn read(input: &Input<'_>, draft: &mut Draft) -> Result<(), Fault> {
    let (mut records, sources) = (Records::new(), sources::find(input, draft)?);
    for source in &sources {
        let file = sources::load(input, &source.path)?;
        if !file.is_map() && !file.is_null() {
            let message =
                "expected names with their records, such as `www: {type: A, value: 192.0.2.1}`";
            return Err(crate::input::error_in(&source.path, Some(file.line), message));
        }
        for (key, all) in file.entries() {
            let label = label_of(key, all);
            if label != key {
                let reason = format!(
                    "octoDNS reads this key without quotes as `{label}`, so that name is imported"
                );
                draft.harmless_guess(&Origin::new(&source.path, Some(all.line), key), reason);
            }
            for data in all.list() {
                let Some(record) = record(source, label, data, draft) else { continue };
                let key = (source.zone.clone(), record.owner.clone(), record.kind.clone());
                let origin = record.origin.clone();
                if records.insert(key, record).is_some() {
                    draft.guess(&origin, "it is declared twice: the later one is used");
                }
            }
        }
    }
    // Without zones, the import fails and prints its notes.
    if !records.is_empty() {
        sources.iter().for_each(|source| draft.declare_zone(&source.zone));
    }
    records.iter().for_each(|((zone, ..), record)| add(zone, record, &records, draft));
    Ok(())
}

/// Returns the label that octoDNS publishes for a key. In YAML 1.1, some words without quotes are not strings, and
/// octoDNS uses the Python spelling of their values.
fn label_of<'k>(key: &'k str, value: &Node) -> &'k str {
    match key.to_lowercase().as_str() {
        _ if !value.has_plain_key => key,
        "null" => "none",
        "yes" | "on" => "true",
        "no" | "off" => "false",
        _ => key,
    }
}

fn record(source: &sources::Source, label: &str, data: &Node, draft: &mut Draft) -> Option<Record> {
    let zone = source.zone.to_string();
    let name = if matches!(label, "" | "@") { zone } else { format!("{label}.{zone}") };
    let written = data.text("type").unwrap_or_default();
    let kind = written.to_uppercase();
    let object = format!("{} {written}", name.trim_end_matches('.'));
    let origin = Origin::new(&source.path, Some(data.line), object.trim_end());
    let ttl = data.text("ttl").map_or(Ok(source.default_ttl), str::parse);
    let reason = match (name.parse::<DnsName>(), ttl) {
        _ if kind.is_empty() => "it has no `type`".to_owned(),
        _ if data.is_true("octodns.ignored") => {
            "octoDNS ignores it, so the live value may differ".to_owned()
        }
        (Ok(owner), Ok(ttl)) => {
            return Some(Record { origin, owner, kind, ttl, data: data.clone() });
        }
        (Err(error), _) => error.to_string(),
        (_, Err(_)) => "its `ttl` is not a number of seconds".to_owned(),
    };
    draft.left_out(&origin, reason);
    None
}

fn add(zone: &DnsName, record: &Record, records: &Records, draft: &mut Draft) {
    settings::note(record, draft);
    match record.kind.as_str() {
        route53_alias::KIND => route53_alias::add(zone, record, records, draft),
        _ => add_as(zone, record, record, draft),
    }
}

/// Adds the values and the steering of `record` at the name of `named`.
fn add_as(zone: &DnsName, named: &Record, record: &Record, draft: &mut Draft) {
    let (Record { origin, owner, .. }, Record { kind, ttl, .. }) = (named, record);
    if record.is_steered() {
        let steered = dynamic::steered(record, draft);
        return draft.add_name(Steered { name: owner.clone(), origin: origin.clone(), ..steered });
    }
    if record.has_rules() {
        draft.left_out(origin, "its `dynamic` part: only A, AAAA and CNAME are steered");
    }
    if record.values().next().is_none() {
        draft.left_out(origin, "it has no value");
    }
    for value in record.values() {
        match rdata::rdata(kind, value) {
            Ok(host) if kind == "ALIAS" => match host.parse() {
                Ok(target) => draft.add_alias(origin, owner, *ttl, target),
                Err(error) => draft.left_out(origin, format!("{host}: {error}")),
            },
            Ok(text) => draft.add_record_text(origin, zone, owner, *ttl, &format!("{kind} {text}")),
            Err(reason) => draft.left_out(origin, reason),
        }
    }
}

#[cfg(test)]
mod tests;
