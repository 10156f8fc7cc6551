//! Imports octoDNS from its YAML zone files, or from the main configuration that refers to those files.
//!
//! Ordinary records become static records. Records with dynamic rules become steered names.
//!
//! ```text
//! sources: files with their zone -> records by name and type -> rdata: static, or dynamic: steered
//! ```

mod dynamic;
mod rdata;
mod sources;

use crate::yaml::Node;
use crate::{Draft, Input, Origin};
use gslb_model::{DnsName, Fault};
use std::collections::BTreeMap;

/// Keys under `octodns` that are not specific to one DNS provider.
const SETTINGS: [&str; 5] = ["healthcheck", "ignored", "included", "excluded", "lenient"];

struct Record {
    origin: Origin,
    owner: DnsName,
    kind: String,
    ttl: u32,
    data: Node,
}

impl Record {
    fn values(&self) -> impl Iterator<Item = &Node> {
        let values = self.data.get("values").or(self.data.get("value"));
        values.into_iter().flat_map(Node::list).filter(|value| !value.is_null())
    }
}

pub(crate) fn read(input: &Input<'_>, draft: &mut Draft) -> Result<(), Fault> {
    let mut records = BTreeMap::new();
    for source in sources::find(input, draft)? {
        draft.declare_zone(&source.zone);
        let file = sources::load(input, &source.path)?;
        if !file.is_map() && !file.is_null() {
            let message =
                "expected names with their records, such as `www: {type: A, value: 192.0.2.1}`";
            return Err(crate::input::error_in(&source.path, Some(file.line), message));
        }
        for (label, all) in file.entries() {
            for data in all.list() {
                let Some(record) = record(&source, label, data, draft) else { continue };
                let key = (source.zone.clone(), record.owner.clone(), record.kind.clone());
                let origin = record.origin.clone();
                if records.insert(key, record).is_some() {
                    draft.guess(&origin, "it is declared twice: the later one is used");
                }
            }
        }
    }
    records.iter().for_each(|((zone, ..), record)| add(zone, record, draft));
    Ok(())
}

fn record(source: &sources::Source, label: &str, data: &Node, draft: &mut Draft) -> Option<Record> {
    let zone = source.zone.to_string();
    let name = if matches!(label, "" | "@") { zone } else { format!("{label}.{zone}") };
    let kind = data.text("type").unwrap_or_default().to_uppercase();
    let object = format!("{} {kind}", name.trim_end_matches('.'));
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

fn add(zone: &DnsName, record: &Record, draft: &mut Draft) {
    let Record { origin, owner, kind, ttl, data } = record;
    for (provider, _) in data.entries_of("octodns").filter(|(key, _)| !SETTINGS.contains(key)) {
        draft.left_out(
            origin,
            format!("its settings for {provider}: they are features of that provider"),
        );
    }
    if data.get("octodns.included").or(data.get("octodns.excluded")).is_some() {
        draft.guess(
            origin,
            "it is imported, though only some providers had it (`included`, `excluded`)",
        );
    }
    if data.get("dynamic").or(data.get("geo")).is_some() {
        match kind.as_str() {
            "A" | "AAAA" | "CNAME" => return dynamic::add(record, draft),
            _ => draft.left_out(origin, "its `dynamic` part: only A, AAAA and CNAME are steered"),
        }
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
