//! Reads cli53 exports: zone files with aliases in the custom class `AWS`, and with routing settings in comments.
//!
//! ```text
//! www  86400 AWS ALIAS A lb.example.net. Z0123 true ; AWS routing="WEIGHTED" weight=3 identifier="blue"
//! ```

use super::record_set::{Data, RecordSet, Routing};
use crate::{Draft, Origin, Text};
use gslb_model::zone::read::{GenerateBudget, ReadZone, ZoneText, read_all};
use gslb_model::zone::write::presentation;
use gslb_model::{DnsName, Fault, RecordRef};
use std::collections::HashMap;

pub(super) fn read(text: &Text, draft: &mut Draft) -> Result<Vec<RecordSet>, Fault> {
    let apex = apex_of(text).or_else(|| draft.options.zones.first().cloned());
    let apex = apex.ok_or_else(|| {
        text.error(
            Some(1),
            "this is neither JSON nor a zone file with $ORIGIN: specify the zone with --zone",
        )
    })?;
    let (mut sets, mut plain): (Vec<RecordSet>, _) = (Vec::new(), String::new());
    for (line, number) in text.text.lines().zip(1..) {
        let (record, routing) = line
            .rsplit_once("; AWS ")
            .filter(|(_, rest)| rest.contains("routing="))
            .unwrap_or((line, ""));
        let is_alias =
            record.split_whitespace().take(3).any(|word| word == "AWS") && record.contains("ALIAS");
        if line.starts_with(';') || (routing.is_empty() && !is_alias) {
            plain.push_str(line);
        } else {
            let owner = record.split_whitespace().next().unwrap_or_default();
            let origin = Origin::new(&text.path, Some(number), owner);
            match routed(record, &pairs(routing), &apex, &origin) {
                Ok(set) => add(&mut sets, set),
                Err(reason) => draft.left_out(&origin, reason),
            }
        }
        plain.push('\n');
    }
    let read = zone_of(&apex, &plain, Some(&text.path), &mut draft.generate_budget)?;
    for Fault { line, path, message, .. } in read.warnings {
        let object = if path.is_empty() { apex.to_string() } else { path };
        draft.left_out(
            &Origin::new(&text.path, line.map(|number| number as usize), object),
            message,
        );
    }
    for line in read.aliases {
        draft.add_alias(
            &Origin::new(&text.path, None, &line.owner),
            &line.owner,
            line.ttl,
            line.target,
        );
    }
    for record in read.zone.records.iter() {
        let origin = Origin::new(&text.path, None, record.owner_name());
        add(&mut sets, set_of(record, &apex, origin));
    }
    Ok(sets)
}

/// Adds a record set, merging it into the previous set if both have the same name, type and identifier. cli53 writes
/// each value of a set on its own line.
fn add(sets: &mut Vec<RecordSet>, set: RecordSet) {
    let last = sets.last_mut().filter(|previous| {
        (&previous.name, &previous.rtype, &previous.id) == (&set.name, &set.rtype, &set.id)
    });
    match (last.map(|last| &mut last.data), &set.data) {
        (Some(Data::Values(values)), Data::Values(more)) => values.extend_from_slice(more),
        _ => sets.push(set),
    }
}

fn apex_of(text: &Text) -> Option<DnsName> {
    text.text.lines().find_map(|line| {
        let words: Vec<&str> = line.split_whitespace().take(4).collect();
        match words[..] {
            ["$ORIGIN", apex, ..] => apex.parse().ok(),
            [apex, ..] if apex.ends_with('.') && words.contains(&"SOA") => apex.parse().ok(),
            _ => None,
        }
    })
}

fn zone_of(
    apex: &DnsName,
    text: &str,
    file: Option<&str>,
    budget: &mut GenerateBudget,
) -> Result<ReadZone, Fault> {
    let sources = &|_: &str| Err("includes are not supported in cli53 exports".to_owned());
    let read = read_all(apex, &ZoneText { bytes: text.as_bytes(), file, sources }, budget);
    read.map_err(|errors| errors.0.into_iter().next().unwrap_or(Fault::new("", "not a zone file")))
}

fn set_of(record: RecordRef<'_>, apex: &DnsName, origin: Origin) -> RecordSet {
    let (rtype, value) = presentation(record);
    RecordSet {
        origin,
        zone: Some(apex.clone()),
        name: record.owner_name(),
        rtype,
        ttl: Some(record.ttl),
        id: String::new(),
        routing: Routing::Simple,
        check: None,
        data: Data::Values(vec![value]),
    }
}

fn routed(
    record: &str,
    pairs: &HashMap<String, String>,
    apex: &DnsName,
    origin: &Origin,
) -> Result<RecordSet, String> {
    let parse_line = |line: &str| {
        let zone = zone_of(apex, line, None, &mut GenerateBudget::default())
            .map_err(|error| error.message)?
            .zone;
        let first = zone.records.iter().next().map(|record| set_of(record, apex, origin.clone()));
        first.ok_or_else(|| format!("it is outside {apex}"))
    };
    let words: Vec<&str> = record.split_whitespace().collect();
    let set = match words[..] {
        [owner, .., "AWS", "ALIAS", rtype, target, _zone, evaluates] => {
            // Parse the alias as if it were a CNAME record, so that the zone file parser resolves its owner and target
            // relative to the zone.
            let set = parse_line(&format!("{owner} 60 CNAME {target}"))?;
            let Data::Values(values) = &set.data else { return Ok(set) };
            let target = values.concat().parse().map_err(|reason| format!("{target}: {reason}"))?;
            let data = Data::Alias { target, evaluates_health: evaluates == "true" };
            RecordSet { rtype: rtype.to_owned(), ttl: None, data, ..set }
        }
        _ => parse_line(record)?,
    };
    let value = |key: &str| pairs.get(&key.to_lowercase()).cloned();
    let needed = |key: &str| value(key).ok_or_else(|| format!("its comment lacks {key}"));
    let routing = match value("routing").as_deref() {
        None => Routing::Simple,
        Some("MULTIVALUE") => Routing::Multivalue,
        Some("WEIGHTED") => {
            Routing::Weighted(needed("weight")?.parse().map_err(|_| "its weight is not a number")?)
        }
        Some("FAILOVER") => Routing::failover(&needed("failover")?)?,
        Some("LATENCY") => Routing::Latency(needed("region")?),
        Some("GEOLOCATION") => Routing::geolocation(&value)?,
        Some(other) => {
            return Err(format!(
                "routing {other} can be imported only from the JSON output of the AWS CLI"
            ));
        }
    };
    Ok(RecordSet {
        id: value("identifier").unwrap_or_default(),
        check: value("healthCheckId"),
        routing,
        ..set
    })
}

/// Parses `key=value` and `key="value"` pairs. Keys are converted to lower case.
fn pairs(mut rest: &str) -> HashMap<String, String> {
    let mut pairs = HashMap::new();
    while let Some((key, after)) = rest.split_once('=') {
        let mut quoted = serde_json::Deserializer::from_str(after).into_iter::<String>();
        let (value, end) = match quoted.next() {
            Some(Ok(value)) => (value, quoted.byte_offset()),
            _ => {
                let word = after.split(' ').next().unwrap_or_default();
                (word.to_owned(), word.len())
            }
        };
        pairs.insert(key.trim().to_lowercase(), value);
        rest = after.get(end..).unwrap_or_default();
    }
    pairs
}
