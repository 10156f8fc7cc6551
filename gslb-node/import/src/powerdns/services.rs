//! Converts the services of the geoip backend. A service is a list of name formats with placeholders, such as
//! `%co.%cn.www.example.com`, which are tried in order.
//!
//! The record names reveal which clients a service distinguishes. For example, `de.eu.www.example.com` implies a rule
//! for Germany.

use super::branches::{Attribute, Client};
use crate::clients::Clients;
use crate::yaml::Node;
use geo::{Continent, Country, Selector};
use gslb_model::DnsName;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::rc::Rc;

/// Supported placeholders: continent, country (two forms), subdivision, city, AS number, address family, and the result
/// of `custom_mapping`.
const PLACEHOLDERS: [&str; 8] = ["cn", "co", "cc", "re", "ci", "as", "af", "mp"];
/// Unsupported placeholders, which expand to the client's address, provider or coordinates, or to the current time.
const UNSUPPORTED_PLACEHOLDERS: [&str; 10] =
    ["na", "ip", "lat", "lon", "loc", "hh", "yy", "dd", "wd", "mo"];
/// The text that a placeholder expands to if the GeoIP databases have no value for the client.
const UNKNOWN: &str = "unknown";
/// The text that a placeholder expands to if no record name mentions the client's value, such as the client's country.
const OTHER_VALUE: &str = "any--other";

/// The record names and mappings that all services of a zone share.
pub(super) struct Formats<'f> {
    /// Record names, indexed by each of their words.
    by_word: HashMap<String, Vec<Rc<str>>>,
    lookups: Vec<&'f str>,
    mapping: HashMap<&'f str, &'f str>,
}

#[derive(Default)]
pub(super) struct Service<'f> {
    /// The name formats for each client network, narrowest network first.
    networks: Vec<(Clients, Vec<&'f str>)>,
    pub(super) clients: Vec<Clients>,
    pub(super) guesses: BTreeSet<&'static str>,
    /// Three-letter country codes, which `%co` expands to with legacy MaxMind databases.
    long_codes: HashMap<Country, String>,
    /// The attributes for which some record name or mapping has the value `unknown`.
    unknowns: HashSet<Attribute>,
}

fn attribute_of(placeholder: &str) -> Option<Attribute> {
    Some(match placeholder {
        "cn" => Attribute::Continent,
        "co" | "cc" => Attribute::Country,
        "re" => Attribute::Region,
        "ci" => Attribute::City,
        "as" => Attribute::Asn,
        _ => return None,
    })
}

fn words(name: &str) -> impl Iterator<Item = &str> {
    name.split(['.', '-']).filter(|word| !word.is_empty())
}

impl<'f> Formats<'f> {
    pub(super) fn new<'n>(
        names: impl Iterator<Item = &'n DnsName>,
        lookups: &'f Node,
        mapping: &'f Node,
    ) -> Self {
        let mut by_word: HashMap<String, Vec<_>> = HashMap::new();
        for name in names {
            let name: Rc<str> = name.to_string().trim_end_matches('.').replace("\\032", " ").into();
            words(&name)
                .for_each(|word| by_word.entry(word.to_owned()).or_default().push(name.clone()));
        }
        let lookups = lookups.list().iter().filter_map(Node::as_text).collect();
        let mapping =
            mapping.entries().filter_map(|(key, to)| Some((key, to.as_text()?))).collect();
        Self { by_word, lookups, mapping }
    }

    pub(super) fn has_placeholder(text: &str) -> bool {
        text.split('%').skip(1).any(|rest| {
            PLACEHOLDERS
                .iter()
                .chain(&UNSUPPORTED_PLACEHOLDERS)
                .any(|placeholder| rest.starts_with(placeholder))
        })
    }

    /// Returns the record names that could match `format`. These are the names that contain the rarest literal word of
    /// `format`, or all names if `format` has no literal word.
    fn names_like(&self, format: &str) -> Vec<&str> {
        let fixed = words(format).filter(|word| !word.contains('%'));
        let lists = fixed.map(|word| self.by_word.get(word).map_or(&[][..], Vec::as_slice));
        match lists.min_by_key(|names| names.len()) {
            Some(names) => names.iter().map(|name| &**name).collect(),
            None => self.by_word.values().flatten().map(|name| &**name).collect(),
        }
    }
}

/// Matches `text` against `format` and returns the value of each placeholder. Returns `None` if the text does not
/// match.
fn values<'t>(format: &'t str, text: &'t str) -> Option<HashMap<&'t str, &'t str>> {
    let mut parts = format.split('%');
    let (mut rest, mut values) = (text.strip_prefix(parts.next()?)?, HashMap::new());
    let mut parts = parts.peekable();
    while let Some(part) = parts.next() {
        let (placeholder, fixed) = part.split_at_checked(2)?;
        let (value, after) = match parts.peek() {
            None => (rest.strip_suffix(fixed)?, ""),
            Some(_) if fixed.is_empty() => rest.split_at_checked(2)?,
            Some(_) => rest.split_once(fixed)?,
        };
        if value != "*" {
            values.insert(placeholder, value);
        }
        rest = after;
    }
    Some(values)
}

impl<'f> Service<'f> {
    pub(super) fn read(node: &'f Node, formats: &Formats<'f>) -> Result<Self, String> {
        let mut service = Self::default();
        let by_network =
            if node.is_map() { node.entries().collect() } else { vec![("default", node)] };
        for (network, list) in by_network {
            let clients =
                if network == "default" { Clients::ALL } else { Clients::network(network)? };
            let list: Vec<&str> = list.list().iter().filter_map(Node::as_text).collect();
            for format in &list {
                let format = format.trim_end_matches('.').to_ascii_lowercase();
                service.collect_clients(&format, &formats.names_like(&format))?;
                for lookup in formats.lookups.iter().filter(|_| format.contains("%mp")) {
                    service.collect_clients(
                        lookup,
                        &formats.mapping.keys().copied().collect::<Vec<_>>(),
                    )?;
                }
            }
            service.networks.push((clients, list));
        }
        let length = |group: &Clients| {
            if let Clients::Network(prefix) = group { Some(prefix.length()) } else { None }
        };
        service.networks.sort_by_key(|(clients, _)| std::cmp::Reverse(length(clients)));
        service.clients.extend(
            Continent::ALL.map(|continent| Clients::Location(Selector::Continent(continent))),
        );
        Ok(service)
    }

    /// Matches each text in `texts` against `format`, and records the client groups that the placeholder values imply.
    fn collect_clients(&mut self, format: &str, texts: &[&str]) -> Result<(), String> {
        let is_known = |rest: &&str| PLACEHOLDERS.iter().any(|known| rest.starts_with(known));
        if let Some(rest) = format.split('%').skip(1).find(|rest| !is_known(rest)) {
            let placeholder: String =
                rest.chars().take_while(char::is_ascii_alphanumeric).collect();
            return Err(format!(
                "%{placeholder} has no equivalent: the nodes match clients by location and network"
            ));
        }
        for mut values in texts.iter().filter_map(|text| values(format, text)) {
            let unknown = values.extract_if(|_, value| *value == UNKNOWN);
            self.unknowns.extend(unknown.filter_map(|(placeholder, _)| attribute_of(placeholder)));
            let code = values.get("co").or(values.get("cc"));
            let mut country = code.and_then(|code| Country::named(code));
            if let Some((country, code)) =
                country.zip(values.get("co").filter(|code| code.len() == 3))
            {
                self.long_codes.insert(country, (*code).to_owned());
            }
            let subdivision = values.get("re").and_then(|text| text.parse().ok());
            if code.is_none() && subdivision.is_some() {
                self.guesses
                    .insert("%re without a country: the region is assumed to be a US state");
                country = Country::named("US");
            }
            self.clients
                .extend(values.get("as").and_then(|asn| asn.parse().ok()).map(Clients::Asn));
            self.clients.extend(
                match (country, subdivision, values.get("ci")) {
                    (Some(country), _, Some(city)) => {
                        Some(Selector::City(country, (*city).to_owned()))
                    }
                    (None, _, Some(_)) => {
                        return Err("%ci needs the country in the same name".to_owned());
                    }
                    (Some(country), Some(subdivision), None) => {
                        Some(Selector::Subdivision(country, subdivision))
                    }
                    (country, _, None) => country.map(Selector::Country),
                }
                .map(Clients::Location),
            );
        }
        Ok(())
    }

    /// Expands the name formats for `client`, and returns the first name for which `exists` returns `true`. If there is
    /// no such name, returns the last name.
    pub(super) fn target(
        &self,
        client: &Client,
        formats: &Formats<'_>,
        exists: &dyn Fn(&DnsName) -> bool,
    ) -> Option<DnsName> {
        let (_, list) =
            self.networks.iter().find(|(clients, _)| client.is_among(clients.clone()))?;
        let mut last = None;
        for format in list {
            last = self.expand(format, client, Some(formats)).replace(' ', "\\032").parse().ok();
            if last.as_ref().is_some_and(exists) {
                break;
            }
        }
        last
    }

    /// Returns whether an expanded name would differ between clients of the same group.
    pub(super) fn varies_within_group(name: &DnsName) -> bool {
        name.to_string().contains(OTHER_VALUE)
    }

    fn expand(&self, format: &str, client: &Client, formats: Option<&Formats<'_>>) -> String {
        let place = &client.place;
        let mut parts = format.split('%');
        let mut text = parts.next().unwrap_or_default().to_owned();
        for (placeholder, fixed) in parts.filter_map(|part| part.split_at_checked(2)) {
            let long = place
                .country
                .and_then(|country| self.long_codes.get(&country))
                .filter(|_| placeholder == "co");
            let value = match placeholder {
                "cn" => place.continent.map(|continent| continent.to_string()),
                "co" | "cc" => long.cloned().or(place.country.map(|country| country.to_string())),
                "re" => place.subdivision.map(|subdivision| subdivision.to_string()),
                "ci" => place.city.as_deref().map(str::to_owned),
                "as" => place.asn.map(|asn| asn.to_string()),
                "af" => Some(if client.is_ipv6() { "v6" } else { "v4" }.to_owned()),
                _ => formats.map(|formats| {
                    let mapped = |lookup: &&str| {
                        formats.mapping.get(self.expand(lookup, client, None).as_str())
                    };
                    formats.lookups.iter().find_map(mapped).map_or(UNKNOWN, |to| to).to_owned()
                }),
            };
            let is_unknown = match attribute_of(placeholder) {
                Some(attribute) if self.unknowns.contains(&attribute) => client.lacks(attribute),
                _ => place.continent.is_none(),
            };
            let missing = if is_unknown { UNKNOWN } else { OTHER_VALUE };
            text += &value.map_or(missing.to_owned(), |value| value.to_lowercase());
            text += fixed;
        }
        text
    }
}
