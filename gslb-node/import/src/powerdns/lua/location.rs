//! Evaluates the PowerDNS Lua functions that test or return the client's location.
//!
//! PowerDNS returns codes in lower case. If a value is unknown, `countryCode()` and its siblings return `--`, whereas
//! `geoiplookup()` returns `unknown`, which is also the code that `country()` and its siblings then match.

use super::value::{Code, Value};
use crate::clients::Clients;
use crate::powerdns::branches::{Attribute, Client};
use geo::{Country, Selector};
use std::collections::BTreeSet;

const UNKNOWN: &str = "unknown";
const UNKNOWN_CODE: &str = "--";

/// A property of a script that the operator may not expect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Finding {
    /// The script tests a subdivision while the client's country is unknown.
    AssumedCountry,
    /// The script compares a code with a string in the other letter case.
    WrongCase,
    /// The script selects its fallback addresses by another method than its first addresses.
    SeveralSelectors,
    /// The script returns only the first few of the addresses that are up.
    LeadingItems,
}

pub(super) struct Location<'l> {
    client: &'l Client,
    pub(super) findings: BTreeSet<Finding>,
}

impl<'l> Location<'l> {
    pub(super) fn new(client: &'l Client) -> Self {
        Self { client, findings: BTreeSet::new() }
    }

    /// Calls a function. Returns `None` if the function has nothing to do with locations.
    pub(super) fn call(
        &mut self,
        function: &str,
        arguments: &[Value],
    ) -> Result<Option<Value>, String> {
        let first = arguments.first().unwrap_or(&Value::Nil);
        let code =
            |attribute, unknown| Value::Code(Code { attribute, unknown, is_upper_case: false });
        Ok(Some(match (function, arguments) {
            ("continent", _) => self.is_any(Attribute::Continent, first)?,
            ("country", _) => self.is_any(Attribute::Country, first)?,
            ("region", _) => self.is_any(Attribute::Region, first)?,
            ("asnum", _) => self.is_any(Attribute::Asn, first)?,
            ("netmask", _) => Value::Flag(self.is_in_networks(first)?),
            ("continentCode", _) => code(Attribute::Continent, UNKNOWN_CODE),
            ("countryCode", _) => code(Attribute::Country, UNKNOWN_CODE),
            ("regionCode", _) => code(Attribute::Region, UNKNOWN_CODE),
            // Older versions of PowerDNS have no names for the attributes, only numbers.
            ("geoiplookup", [Value::ClientAddress, Value::Text(name)]) => match &**name {
                "Continent" | "2" => code(Attribute::Continent, UNKNOWN),
                "Country" | "Country2" | "3" | "4" => code(Attribute::Country, UNKNOWN),
                "Region" | "6" => code(Attribute::Region, UNKNOWN),
                "City" | "1" => code(Attribute::City, UNKNOWN),
                "ASn" | "0" => code(Attribute::Asn, UNKNOWN),
                _ => return Err(format!("the nodes cannot match clients by the attribute {name}")),
            },
            ("string.toString", [Value::ClientAddress]) => Value::ClientAddress,
            ("string.upper" | "string.lower", [Value::Code(code)]) => {
                Value::Code(Code { is_upper_case: function == "string.upper", ..*code })
            }
            _ => return Ok(None),
        }))
    }

    pub(super) fn is_in_networks(&self, networks: &Value) -> Result<bool, String> {
        let mut is_match = false;
        for network in networks.list() {
            is_match |= self.client.is_among(Clients::network(network.text()?)?);
        }
        Ok(is_match)
    }

    /// Evaluates `code == text`.
    pub(super) fn equals(&mut self, code: Code, text: &str) -> Result<bool, String> {
        let has_wrong_case = |c: char| {
            if code.is_upper_case { c.is_ascii_lowercase() } else { c.is_ascii_uppercase() }
        };
        if text.contains(has_wrong_case) {
            // Longer text is no code, but a table key such as `default`.
            self.findings.extend((text.len() <= 3).then_some(Finding::WrongCase));
            return Ok(false);
        }
        self.matches(code.attribute, code.unknown, text)
    }

    /// Returns the text of a continent code. The script is then evaluated for every continent. Other codes have more
    /// values than a cluster has regions.
    pub(super) fn text(&self, code: Code) -> Result<String, String> {
        if code.attribute != Attribute::Continent {
            return Err("the location of the client is used as a string".to_owned());
        }
        let text = match (self.client.lacks(code.attribute), self.client.place.continent) {
            (false, Some(continent)) => continent.as_str(),
            _ => code.unknown,
        };
        Ok(if code.is_upper_case { text.to_ascii_uppercase() } else { text.to_ascii_lowercase() })
    }

    fn is_any(&mut self, attribute: Attribute, values: &Value) -> Result<Value, String> {
        let mut is_match = false;
        for value in values.list() {
            is_match |= self.matches(attribute, UNKNOWN, value.text()?)?;
        }
        Ok(Value::Flag(is_match))
    }

    /// Returns whether the client's `attribute` is `text`, ignoring case. An unassigned code matches no client.
    fn matches(&mut self, attribute: Attribute, unknown: &str, text: &str) -> Result<bool, String> {
        if text.eq_ignore_ascii_case(unknown) {
            return Ok(self.client.lacks(attribute));
        }
        let country = self.client.place.country;
        let selector = match attribute {
            Attribute::Asn => {
                return Ok(text.parse().is_ok_and(|asn| self.client.is_among(Clients::Asn(asn))));
            }
            Attribute::Continent => text.parse().ok().map(Selector::Continent),
            Attribute::Country => {
                text.parse().ok().filter(|code: &Country| code.is_assigned()).map(Selector::Country)
            }
            Attribute::Region => {
                self.findings.extend(country.is_none().then_some(Finding::AssumedCountry));
                let country = country.or_else(|| Country::named("US"));
                country.zip(text.parse().ok()).map(|(code, part)| Selector::Subdivision(code, part))
            }
            Attribute::City => {
                let country = country.ok_or("it tests a city without testing its country first")?;
                Some(Selector::City(country, text.to_owned()))
            }
        };
        Ok(selector.is_some_and(|location| self.client.is_among(Clients::Location(location))))
    }
}
