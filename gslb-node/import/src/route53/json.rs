//! Reads the output of the AWS CLI, or a Route 53 change batch. Objects are recognised by their fields, so output that
//! was processed with `--query`, jq or a loop over zones is also accepted.

use super::Account;
use super::health::HealthCheck;
use super::record_set::{Data, RecordSet, Routing};
use crate::draft::Site;
use crate::{Draft, Origin, Text, cloud};
use geo::Point;
use gslb_model::{DnsName, Fault};
use serde_json::Value;

/// A JSON object whose keys are matched case-insensitively, and whose numbers may be written as strings.
#[derive(Clone, Copy)]
pub(super) struct Object<'v>(pub(super) &'v Value);

impl<'v> Object<'v> {
    pub(super) fn get(self, key: &str) -> Option<Self> {
        let found = self.0.as_object()?.iter().find(|(name, _)| name.eq_ignore_ascii_case(key));
        found.map(|(_, value)| Self(value)).filter(|field| !field.0.is_null())
    }

    /// Returns the value that the keys select in nested objects.
    pub(super) fn at(self, keys: &[&str]) -> Option<Self> {
        keys.iter().try_fold(self, |object, key| object.get(key))
    }

    /// Returns the items of the list under `key`.
    pub(super) fn items(self, key: &str) -> impl Iterator<Item = Self> + use<'v> {
        self.get(key).and_then(|list| list.0.as_array()).into_iter().flatten().map(Self)
    }

    fn as_text(self) -> Option<String> {
        match self.0 {
            Value::String(text) => Some(text.clone()).filter(|text| !text.is_empty()),
            Value::Number(_) | Value::Bool(_) => Some(self.0.to_string()),
            _ => None,
        }
    }

    pub(super) fn text(self, key: &str) -> Option<String> {
        self.get(key)?.as_text()
    }

    pub(super) fn parsed<T: std::str::FromStr>(self, key: &str) -> Result<Option<T>, String> {
        let parse =
            |text: String| text.trim().parse().map_err(|_| format!("{key} cannot be {text:?}"));
        self.text(key).map(parse).transpose()
    }

    pub(super) fn flag(self, key: &str) -> bool {
        self.text(key).is_some_and(|text| text.eq_ignore_ascii_case("true"))
    }

    /// Returns the items of the list under `key`. Each item is either a string, or an object from which `field` is
    /// taken.
    pub(super) fn texts(self, key: &str, field: &str) -> Vec<String> {
        self.items(key).filter_map(|item| item.as_text().or_else(|| item.text(field))).collect()
    }
}

/// Parses a file as JSON or YAML documents. Returns `None` if the file is in neither format.
pub(super) fn documents(text: &Text) -> Result<Option<Vec<Value>>, Fault> {
    let start = text.text.trim_start();
    if start.starts_with(['{', '[']) {
        let all: Result<_, _> =
            serde_json::Deserializer::from_str(&text.text).into_iter().collect();
        return all
            .map(Some)
            .map_err(|error| text.error(Some(error.line()), format!("not JSON: {error}")));
    }
    if start.starts_with("RESOURCERECORDSETS")
        || start.starts_with("HEALTHCHECKS")
        || start.contains("|  ListRe")
    {
        return Err(
            text.error(Some(1), "this is text or table output: run aws again with --output json")
        );
    }
    let keys = ["ResourceRecordSets:", "HealthChecks:", "CidrBlocks:"];
    if !text
        .text
        .lines()
        .any(|line| keys.iter().any(|key| line.trim_start_matches("- ").starts_with(key)))
    {
        return Ok(None);
    }
    let all = serde_saphyr::from_multiple(&text.text);
    all.map(Some).map_err(|error| {
        text.error(None, format!("{error}; the output of aws --output json is also accepted"))
    })
}

pub(super) fn read(
    text: &Text,
    documents: &[Value],
    account: &mut Account,
    sets: &mut Vec<RecordSet>,
    draft: &mut Draft,
) -> Result<(), Fault> {
    let (mut zone, mut is_known) = (None, false);
    let mut stack: Vec<&Value> = documents.iter().rev().collect();
    let first = sets.len();
    while let Some(value) = stack.pop() {
        let object = Object(value);
        if let (Some(id), Some(config)) = (object.text("Id"), object.get("HealthCheckConfig")) {
            account.checks.insert(id, HealthCheck::read(config));
        } else if let (Some(block), Some(location)) =
            (object.text("CidrBlock"), object.text("LocationName"))
        {
            let block = block
                .parse()
                .map_err(|_| text.error(None, format!("{block:?} is not a CIDR block")))?;
            let location = account.locations.entry(location).or_default();
            location.blocks.push(block);
            location.files.insert(text.path.clone());
        } else if let (Some(name), Some(rtype)) = (object.text("Name"), object.text("Type")) {
            let origin =
                Origin::new(&text.path, None, format!("{} {rtype}", name.replace("\\052", "*")));
            let cidr = |key| object.get("CidrRoutingConfig")?.text(key);
            if let Some((location, id)) = cidr("LocationName").zip(cidr("CollectionId")) {
                account.locations.entry(location).or_default().collections.insert(id);
            }
            match record_set(object, &origin) {
                Ok(set) => sets.push(set),
                Err(reason) => draft.left_out(&origin, reason),
            }
        } else {
            is_known |= ["ResourceRecordSets", "HealthChecks", "HostedZones"]
                .iter()
                .any(|key| object.get(key).is_some());
            match value {
                Value::Array(all) => stack.extend(all.iter().rev()),
                Value::Object(all) if object.text("Action").as_deref() != Some("DELETE") => {
                    stack.extend(all.values().rev())
                }
                _ => {}
            }
            continue;
        }
        is_known = true;
    }
    if !is_known {
        let reason = "no record sets or health checks: expected the output of aws route53 \
             list-resource-record-sets, or a Terraform state";
        return Err(text.error(None, reason));
    }
    let sets = sets.get_mut(first..).unwrap_or_default();
    // Assign each record set to the zone of the last SOA record seen so far. Process all record sets of a name
    // together, because some record sets of a zone apex may come before its SOA record.
    for same_name in sets.chunk_by_mut(|a, b| a.name == b.name) {
        zone = same_name.iter().find(|set| set.rtype == "SOA").map(|set| set.name.clone()).or(zone);
        same_name.iter_mut().for_each(|set| set.zone.clone_from(&zone));
    }
    if documents
        .last()
        .map(Object)
        .is_some_and(|last| last.flag("IsTruncated") || last.text("NextToken").is_some())
    {
        let reason = "the pages after this one, unless another file contains them: export without --max-items or --no-paginate";
        draft.left_out(&Origin::new(&text.path, None, "the rest of the list"), reason);
    }
    Ok(())
}

/// Converts a record set in the shape of the Route 53 API.
pub(super) fn record_set(object: Object<'_>, origin: &Origin) -> Result<RecordSet, String> {
    let name = |text: Option<String>| {
        let text = text.unwrap_or_default();
        decimal_escapes(&text).parse::<DnsName>().map_err(|reason| format!("{text:?}: {reason}"))
    };
    let values = object.texts("ResourceRecords", "Value");
    let data = match object.get("AliasTarget") {
        Some(alias) => Data::Alias {
            target: name(alias.text("DNSName"))?,
            evaluates_health: alias.flag("EvaluateTargetHealth"),
        },
        None if object.get("TrafficPolicyInstanceId").is_some() && values.is_empty() => {
            return Err(
                "it is created by a traffic policy (Traffic Flow), which the export does not include"
                    .to_owned(),
            );
        }
        None if values.is_empty() => {
            return Err("it has neither values nor an alias target".to_owned());
        }
        None => Data::Values(values.iter().map(|value| decimal_escapes(value)).collect()),
    };
    Ok(RecordSet {
        origin: origin.clone(),
        zone: None,
        name: name(object.text("Name"))?,
        rtype: object.text("Type").unwrap_or_default().to_uppercase(),
        ttl: object.parsed("TTL")?,
        id: object.text("SetIdentifier").unwrap_or_default(),
        routing: routing(object)?,
        check: object.text("HealthCheckId"),
        data,
    })
}

fn routing(object: Object<'_>) -> Result<Routing, String> {
    if let Some(weight) = object.parsed("Weight")? {
        Ok(Routing::Weighted(weight))
    } else if let Some(role) = object.text("Failover") {
        Routing::failover(&role)
    } else if let Some(region) = object.text("Region") {
        Ok(Routing::Latency(region))
    } else if let Some(location) = object.get("GeoLocation") {
        Routing::geolocation(&|key| location.text(key))
    } else if let Some(location) = object.get("GeoProximityLocation") {
        geoproximity(location)
    } else if let Some(location) =
        object.get("CidrRoutingConfig").and_then(|config| config.text("LocationName"))
    {
        Ok(Routing::Cidr(location))
    } else if object.flag("MultiValueAnswer") {
        Ok(Routing::Multivalue)
    } else if object.text("SetIdentifier").is_some() {
        Err("it has a set identifier, but no supported routing policy".to_owned())
    } else {
        Ok(Routing::Simple)
    }
}

fn geoproximity(object: Object<'_>) -> Result<Routing, String> {
    let region = object.text("AWSRegion").or_else(|| object.text("LocalZoneGroup"));
    let point = object.get("Coordinates").unwrap_or(object);
    let degrees = point.parsed("Latitude")?.zip(point.parsed("Longitude")?);
    // Also look up the metro area in the name of an AWS Local Zone, such as `mia` in `us-east-1-mia-1`.
    let known = |code: &String| cloud::find(code).or_else(|| cloud::find(code.split('-').nth(3)?));
    let location = match degrees {
        Some((lat, lon)) => Point::from_degrees(lat, lon),
        None => region.as_ref().and_then(known).map(|known| known.location),
    };
    Ok(Routing::Geoproximity {
        region,
        site: Site { location, bias: object.parsed::<i8>("Bias")?.unwrap_or(0).clamp(-99, 99) },
    })
}

/// Converts the octal byte escapes of Route 53 to the decimal escapes of zone files (RFC 1035 5.1).
fn decimal_escapes(text: &str) -> String {
    let (mut out, mut rest) = (String::with_capacity(text.len()), text);
    while let Some((before, after)) = rest.split_once('\\') {
        out.push_str(before);
        let digits =
            after.get(..3).filter(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()));
        let consumed = match digits.and_then(|digits| u8::from_str_radix(digits, 8).ok()) {
            Some(byte) => {
                out.push_str(&format!("\\{byte:03}"));
                3
            }
            None => {
                let escaped = after.chars().next();
                out.extend(['\\'].into_iter().chain(escaped));
                escaped.map_or(0, char::len_utf8)
            }
        };
        rest = after.get(consumed..).unwrap_or_default();
    }
    out + rest
}
