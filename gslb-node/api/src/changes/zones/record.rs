//! Sets or removes dynamic records, which are stored separately from the traffic file.

use crate::changes::{RequestContext, RequestError, Result, zone_name};
use gslb_model::DnsName;
use gslb_model::record::rtype;
use gslb_model::zone::{parse_rdata, type_number};
use gslb_state::records::{Condition, Edit, UpdateRecords};
use gslb_state::{Command, State};
use serde::{Deserialize, Serialize};

/// A request to replace the dynamic RRset of one name and type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RecordRequest {
    /// The owner name, fully qualified or relative to the zone. `@` is the zone apex.
    pub name: String,
    /// The record type, such as `TXT`.
    #[serde(rename = "type")]
    pub rtype: String,
    /// The data of each record in zone file syntax, with fully qualified names. TXT data needs no quotes.
    pub data: Vec<String>,
    /// The TTL in seconds.
    #[serde(default = "default_ttl")]
    pub ttl: u32,
    /// The zone. Defaults to the zone that contains the name, or to the only zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

fn default_ttl() -> u32 {
    300
}

/// A request to remove dynamic records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveRecordRequest {
    /// The owner name, fully qualified or relative to the zone. `@` is the zone apex.
    pub name: String,
    /// The record type, such as `TXT`. If omitted, records of all types are removed.
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub rtype: Option<String>,
    /// The zone. Defaults to the zone that contains the name, or to the only zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl RecordRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let Self { data, ttl, reason, .. } = self;
        let (zone, name) = resolve_name(context.state, &self.name, self.zone.as_ref())?;
        let rtype = parse_type(&self.rtype)?;
        if data.is_empty() {
            return Err(RequestError::bad_request("`data`: expected at least one record"));
        }
        let remove = Edit::Remove { name: name.clone(), rtype: Some(rtype), data: None };
        let mut edits = vec![remove];
        for text in &data {
            let data = parse_record_data(rtype, text.trim())?;
            edits.push(Edit::Add { name: name.clone(), rtype, ttl, data });
        }
        let conditions = Vec::new();
        let update = UpdateRecords { zone, conditions, edits, is_dns_update: false, reason };
        Ok(Command::UpdateRecords(update))
    }
}

impl RemoveRecordRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let (zone, name) = resolve_name(context.state, &self.name, self.zone.as_ref())?;
        let rtype = self.rtype.as_deref().map(parse_type).transpose()?;
        let condition = Condition { name: name.clone(), rtype, data: None, exist: true };
        let (conditions, edits) = (vec![condition], vec![Edit::Remove { name, rtype, data: None }]);
        let reason = self.reason;
        let update = UpdateRecords { zone, conditions, edits, is_dns_update: false, reason };
        Ok(Command::UpdateRecords(update))
    }
}

fn parse_type(text: &str) -> Result<u16> {
    let message = || format!("`type`: {text:?} is not a record type, such as A or TXT");
    type_number(text.trim()).ok_or_else(|| RequestError::bad_request(message()))
}

fn parse_record_data(rtype: u16, text: &str) -> Result<Vec<u8>> {
    // Shells strip quotes, so unquoted TXT data is treated as a single text, including its spaces.
    if rtype == rtype::TXT && !text.starts_with('"') && !text.is_empty() {
        let string = |part: &[u8]| [&[part.len() as u8], part].concat();
        return Ok(text.as_bytes().chunks(u8::MAX.into()).flat_map(string).collect());
    }
    parse_rdata(rtype, text)
        .map_err(|reason| RequestError::bad_request(format!("`data`: {text:?}: {reason}")))
}

/// Resolves a possibly relative name, and returns its zone and the fully qualified name.
fn resolve_name(state: &State, name: &str, zone: Option<&String>) -> Result<(DnsName, DnsName)> {
    let (name, zones) = (name.trim(), &state.config.zones);
    let parse = |text: &str| {
        let invalid_name = |error| RequestError::bad_request(format!("`name`: {text}: {error}"));
        text.parse::<DnsName>().map_err(invalid_name)
    };
    let apex = match zone {
        Some(zone) => zone_name(zone)?,
        None => {
            let full_name = if name == "@" { None } else { Some(parse(name)?) };
            let found = full_name
                .and_then(|full_name| Some((state.config.zone_of(&full_name)?, full_name)));
            if let Some((zone, full_name)) = found {
                return Ok((zone.name.clone(), full_name));
            }
            match (zones.len(), zones.keys().next()) {
                (1, Some(only)) => only.clone(),
                (_, None) => return Err(RequestError::not_found("there is no zone yet")),
                (_, Some(first)) => {
                    let message =
                        format!("{name} is in none of the zones: name the zone, such as {first}");
                    return Err(RequestError::bad_request(message));
                }
            }
        }
    };
    if !zones.contains_key(&apex) {
        return Err(RequestError::not_found(format!("there is no zone {apex}")));
    }
    let full_name = match name {
        "@" => apex.clone(),
        name if name.ends_with('.') || parse(name)?.is_in(&apex) => parse(name)?,
        name => parse(&format!("{name}.{apex}"))?,
    };
    if !full_name.is_in(&apex) {
        return Err(RequestError::bad_request(format!("{full_name} is not in the zone {apex}")));
    }
    Ok((apex, full_name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_model::{Config, Zone};
    use std::sync::Arc;

    #[test]
    fn resolves_absolute_and_relative_names() {
        let mut config = Config::default();
        let mut add = |apex: &str| {
            let name: DnsName = apex.parse().unwrap();
            let zone = Zone::new(name.clone(), Default::default());
            config.zones.insert(name, Arc::new(zone));
            State { config: Arc::new(config.clone()), ..State::default() }
        };
        let (one, two) = (add("a.example."), add("b.example."));
        let found = |state: &State, name: &str, zone: Option<&str>| {
            resolve_name(state, name, zone.map(str::to_owned).as_ref())
                .map(|(_, name)| name.to_string())
                .unwrap_or_else(|error| error.body.message)
        };
        for (name, zone, expected) in [
            ("www", None, "www.a.example."),
            ("WWW.a.example", None, "www.a.example."),
            ("@", None, "a.example."),
            ("www", Some("a.example"), "www.a.example."),
            ("www.b.example.", Some("a.example"), "www.b.example. is not in the zone a.example."),
            ("www", Some("c.example"), "there is no zone c.example."),
        ] {
            assert_eq!(found(&one, name, zone), expected, "{name}");
        }
        assert_eq!(found(&two, "www.b.example", None), "www.b.example.");
        assert!(found(&two, "www", None).contains("name the zone, such as a.example."));
        assert!(found(&State::default(), "www", None).contains("no zone yet"));
    }

    #[test]
    fn unquoted_txt_data_is_one_text() {
        let text = |text: &str| parse_record_data(rtype::TXT, text).unwrap();
        assert_eq!(text("v=spf1 -all"), b"\x0bv=spf1 -all");
        assert_eq!(text("\"a\" \"b c\""), b"\x01a\x03b c");
        let long = text(&"x".repeat(300));
        assert_eq!((long[0], long[256], long.len()), (255, 45, 302));
        assert!(parse_record_data(rtype::A, "192.0.2").is_err());
    }
}
