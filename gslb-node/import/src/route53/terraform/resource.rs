//! One instance of a Terraform resource, independent of the file format.

use crate::Origin;
use crate::route53::json::Object;
use serde_json::Value;
use std::collections::BTreeSet;

/// The resource types that affect DNS answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Zone,
    Record,
    ExclusiveRecords,
    HealthCheck,
    CidrLocation,
    TrafficPolicyInstance,
    Dnssec,
}

impl Kind {
    /// Returns the kind of a resource type. Returns `None` for other types, and for data sources other than zones.
    pub(super) fn new(type_name: &str, is_data: bool) -> Option<Self> {
        let kind = match type_name.strip_prefix("aws_route53_")? {
            "zone" => Self::Zone,
            "record" => Self::Record,
            "records_exclusive" => Self::ExclusiveRecords,
            "health_check" => Self::HealthCheck,
            "cidr_location" => Self::CidrLocation,
            "traffic_policy_instance" => Self::TrafficPolicyInstance,
            "hosted_zone_dnssec" => Self::Dnssec,
            _ => return None,
        };
        (!is_data || kind == Self::Zone).then_some(kind)
    }
}

#[derive(Debug)]
pub(in crate::route53) struct Resource {
    pub(super) file: String,
    /// The address of the instance, such as `module.dns.aws_route53_record.www["eu"]`.
    pub(super) address: String,
    pub(super) kind: Kind,
    pub(super) is_data: bool,
    pub(super) values: Value,
    /// The attributes of which a plan does not know all parts.
    pub(super) unknown: BTreeSet<String>,
    /// The attributes that are marked as sensitive.
    pub(super) sensitive: BTreeSet<String>,
}

impl Resource {
    /// Builds a resource without attributes from an object with the keys `type` and `mode`.
    pub(super) fn new(file: &str, address: String, declared: Object<'_>) -> Option<Self> {
        let is_data = declared.text("mode").is_some_and(|mode| mode == "data");
        Self::of_type(file, address, &declared.text("type")?, is_data)
    }

    pub(super) fn of_type(file: &str, address: String, name: &str, is_data: bool) -> Option<Self> {
        Some(Self {
            file: file.to_owned(),
            address,
            kind: Kind::new(name, is_data)?,
            is_data,
            values: Value::Null,
            unknown: BTreeSet::new(),
            sensitive: BTreeSet::new(),
        })
    }

    pub(super) fn object(&self) -> Object<'_> {
        Object(&self.values)
    }

    pub(super) fn origin(&self) -> Origin {
        Origin::new(&self.file, None, &self.address)
    }

    /// Returns the hosted zone ID of a zone or a record, without the prefix that the Route 53 API adds.
    pub(super) fn zone_id(&self) -> Option<String> {
        let own = || self.object().text("id").filter(|_| self.kind == Kind::Zone);
        let id = self.object().text("zone_id").or_else(own)?;
        Some(id.trim_start_matches("/hostedzone/").to_owned())
    }

    /// Returns the reason for a note if one of `attributes` is unknown.
    pub(super) fn require_known(&self, attributes: &[&str]) -> Result<(), String> {
        match attributes.iter().find(|attribute| self.unknown.contains(**attribute)) {
            Some(attribute) => Err(unknown_note(attribute)),
            None => Ok(()),
        }
    }
}

pub(super) fn unknown_note(attribute: &str) -> String {
    format!("its `{attribute}` is not known until the plan is applied: import the state afterwards")
}

/// Returns the attributes that are `true` or contain `true` in an object such as `after_unknown`.
pub(super) fn marked_attributes(marks: Option<Object<'_>>) -> BTreeSet<String> {
    let all = marks.and_then(|marks| marks.0.as_object()).into_iter().flatten();
    all.filter(|(_, marks)| has_mark(marks)).map(|(name, _)| name.clone()).collect()
}

fn has_mark(marks: &Value) -> bool {
    match marks {
        Value::Bool(is_marked) => *is_marked,
        Value::Array(all) => all.iter().any(has_mark),
        Value::Object(all) => all.values().any(has_mark),
        _ => false,
    }
}
