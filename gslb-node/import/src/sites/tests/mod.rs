//! Tests of the site map, and helpers that compute exact answers with the data path.

mod additions;
mod generated;
mod inference;
mod pools;
mod regrouped;
mod rivals;
mod site_file;
mod sources;
mod steering;

use crate::Imported;
use crate::testing::{import, located};
use gslb_data_path::compile::explain::{Asker, Lookup, explain};
use gslb_data_path::compile::pool_view::Kind;
use gslb_model::DnsName;
use gslb_state::command::SetOverride;
use gslb_state::{Command, Generation, OverrideKind, OverrideTarget, ServedState};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// Each possible answer, with its share of the queries in percent.
type Answers = BTreeMap<BTreeSet<String>, f64>;

fn is_close(a: &Answers, b: &Answers) -> bool {
    a.keys().eq(b.keys()) && a.values().zip(b.values()).all(|(a, b)| (a - b).abs() < 0.5)
}

#[derive(Clone, Copy, Debug, Default)]
struct Query<'q> {
    name: &'q str,
    client: &'q str,
    is_aaaa: bool,
    down: &'q [&'q str],
    drained: Option<&'q str>,
}

impl Imported {
    fn answers(&self, query: Query<'_>) -> Answers {
        let mut state = self.state(query.down);
        if let Some(region) = query.drained {
            let drain = Command::SetOverride(SetOverride {
                target: OverrideTarget::Region(region.parse().unwrap()),
                kind: OverrideKind::Drain,
                reason: "test".to_owned(),
                for_ms: None,
            });
            state.generation = Generation::NEWEST;
            let text = &self.files[0].text;
            state = state.dry_run(drain).unwrap_or_else(|why| panic!("{region}: {why:?}\n{text}"));
        }
        let name: DnsName = query.name.parse().unwrap();
        let (address, table) = located(query.client);
        let kind = if query.is_aaaa { Kind::V6 } else { Kind::V4 };
        let state = ServedState::without_additions(state);
        let explained = explain(
            &state,
            &Arc::new(table),
            &name,
            Asker::Source(address),
            kind,
            Lookup::Table(&[]),
        );
        let explained = explained.unwrap_or_else(|| panic!("{name}: {}", self.files[0].text));
        let policy = self.config.names[&name].policy.as_ref().map(|id| &self.config.policies[id]);
        let policy = policy.filter(|_| explained.fallback.is_none());
        let regions = explained.fallback.map_or(explained.regions, |fallback| fallback.regions);
        let mut pools: Vec<(f64, Vec<(String, f64)>)> = Vec::new();
        for region in regions.iter().filter(|region| region.share > 0.0) {
            let is_of_family = |target: &str| {
                target.parse().map_or(true, |ip: IpAddr| ip.is_ipv6() == query.is_aaaa)
            };
            let given = region.endpoints.iter().filter(|e| e.given && is_of_family(&e.target));
            let given = given
                .map(|e| (e.target.trim_end_matches('.').to_owned(), f64::from(e.weight.max(1))));
            match pools.first_mut().filter(|_| policy.is_some_and(|policy| policy.answers_all())) {
                Some((share, servers)) => {
                    *share += region.share;
                    servers.extend(given);
                }
                None => pools.push((region.share, given.collect())),
            }
        }
        let mut answers = Answers::new();
        for (share, servers) in pools {
            let total: f64 = servers.iter().map(|server| server.1).sum();
            let is_cname = servers.iter().all(|server| server.0.parse::<IpAddr>().is_err());
            if is_cname || policy.is_some_and(|policy| policy.max_answers == 1) {
                for (server, weight) in servers {
                    *answers.entry([server].into()).or_default() += 100.0 * share * weight / total;
                }
            } else {
                *answers
                    .entry(servers.into_iter().map(|server| server.0).collect())
                    .or_default() += 100.0 * share;
            }
        }
        answers
    }

    /// Formats the answers as in `192.0.2.1 192.0.2.2 75%, 192.0.2.3 25%`.
    fn shares(&self, query: Query<'_>) -> String {
        let format = |(servers, share): (BTreeSet<String>, f64)| {
            format!("{} {share:.0}%", Vec::from_iter(servers).join(" "))
        };
        self.answers(query).into_iter().map(format).collect::<Vec<_>>().join(", ")
    }

    /// Returns the servers of each region in all pools.
    fn regions(&self) -> BTreeMap<String, BTreeSet<String>> {
        let mut regions: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for (_, endpoint) in self.config.endpoints() {
            let server = endpoint.target.to_string().trim_end_matches('.').to_owned();
            regions.entry(endpoint.region.to_string()).or_default().insert(server);
        }
        regions
    }

    /// Asserts that the regions are exactly `expected`, each written as `fra: 192.0.2.1 192.0.2.2`.
    #[track_caller]
    fn assert_regions(&self, expected: &[&str]) {
        let format = |(id, servers)| format!("{id}: {}", Vec::from_iter(servers).join(" "));
        let regions: Vec<String> = self.regions().into_iter().map(format).collect();
        assert_eq!(regions, expected, "{}", self.files[0].text);
    }
}

/// Builds a Route 53 record set from `NAME SET-IDENTIFIER ROUTING VALUE..`. The routing is `primary`, `secondary`, a
/// weight, a country, `*`, an AWS region, `multi` or `plain`. A value `@NAME` is an alias, and `!` omits the health
/// check.
fn record_set(line: &str) -> Value {
    let words: Vec<&str> = line.split(' ').collect();
    let values: Vec<&str> = words[3..].iter().copied().filter(|word| *word != "!").collect();
    let rtype = match values[0].parse::<IpAddr>() {
        Ok(IpAddr::V6(_)) => "AAAA",
        Err(_) if !values[0].starts_with('@') => "CNAME",
        _ => "A",
    };
    let mut set = json!({"Name": format!("{}.example.com.", words[0]), "Type": rtype, "SetIdentifier": words[1]});
    if let Some(target) = values[0].strip_prefix('@') {
        let target = format!("{target}.example.com.");
        set["AliasTarget"] =
            json!({"DNSName": target, "HostedZoneId": "Z1", "EvaluateTargetHealth": true});
    } else {
        set["TTL"] = json!(30);
        set["ResourceRecords"] = values.iter().map(|value| json!({"Value": value})).collect();
        if !words.contains(&"!") {
            set["HealthCheckId"] = json!(values[0]);
        }
    }
    match (words[2], words[2].parse::<u8>()) {
        (_, Ok(weight)) => set["Weight"] = json!(weight),
        ("primary" | "secondary", _) => set["Failover"] = json!(words[2].to_uppercase()),
        ("plain", _) => drop(set.as_object_mut().unwrap().remove("SetIdentifier")),
        ("multi", _) => set["MultiValueAnswer"] = json!(true),
        (region, _) if region.len() > 2 => set["Region"] = json!(region),
        (country, _) => set["GeoLocation"] = json!({"CountryCode": country}),
    }
    set
}

/// Returns a Route 53 export with a [`record_set`] for each line, and their health checks.
fn route53_export<T: AsRef<str>>(lines: &[T]) -> String {
    let mut sets: Vec<Value> = lines.iter().map(|line| record_set(line.as_ref())).collect();
    let ids: BTreeSet<String> =
        sets.iter().filter_map(|set| Some(set["HealthCheckId"].as_str()?.to_owned())).collect();
    let check = |id: &String| json!({"Id": id, "HealthCheckConfig": {"Type": "TCP", "Port": 443}});
    let soa = [json!({"Value": "ns1.example.net. host.example.com. 1 2 3 4 5"})];
    sets.push(json!({"Name": "example.com.", "Type": "SOA", "TTL": 60, "ResourceRecords": soa}));
    format!(
        "{}\n{}",
        json!({"ResourceRecordSets": sets}),
        json!({"HealthChecks": Vec::from_iter(ids.iter().map(check))})
    )
}

fn route53(lines: &[&str]) -> Imported {
    import("route53", &[("records.json", &route53_export(lines))])
}

fn www() -> Query<'static> {
    Query { name: "www.example.com", client: "DE", ..Query::default() }
}
