//! Errors and warnings about aliases to names in the cluster's own zones.

use super::warnings::host_warning;
use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_model::host_name::HostName;
use gslb_model::limits::ALIAS_ADDRESSES_MAX;
use gslb_model::{DnsName, EndpointId};
use gslb_state::State;
use std::collections::BTreeSet;

/// Maximum number of warnings about single endpoints.
const WARNINGS_MAX: usize = 20;

/// Returns the endpoints whose aliases are answered with addresses, each with its alias.
fn flattened(state: &State) -> impl Iterator<Item = (&EndpointId, &DnsName)> {
    let pools = state.config.pools_answered_with_addresses().into_iter();
    let endpoints = pools.filter_map(|id| state.config.pools.get(id)).flat_map(|it| &it.endpoints);
    endpoints.filter_map(|endpoint| Some((&endpoint.id, state.alias_of(endpoint)?)))
}

/// Returns an error if `after` flattens an alias that cannot be flattened, and `before` does not.
pub(crate) fn new_flattening_error(before: &State, after: &State) -> Option<String> {
    let mut found = flattened(after).filter(|(_, host)| after.is_fenced(host)).peekable();
    found.peek()?;
    let known: BTreeSet<_> = flattened(before).filter(|(_, host)| before.is_fenced(host)).collect();
    let (id, host) = found.find(|alias| !known.contains(alias))?;
    Some(format!(
        "endpoint {id}: {host} has a fence, which flattening would bypass: use `same_as`, or a CNAME answer"
    ))
}

/// Returns a warning for each flattened alias whose answers differ from the records of its host name, or are empty.
/// Also reports the aliases to names that only some sources get.
pub(super) fn own_name_warnings(state: &State) -> Vec<Finding> {
    if state.own_hosts.is_empty() {
        return Vec::new();
    }
    let aliases =
        state.config.endpoints().filter_map(|(_, it)| Some((&it.id, state.alias_of(it)?)));
    let mut warnings = Vec::new();
    for (id, host) in aliases.filter(|(_, host)| has_only_sources(state, host)) {
        let problem = format!(
            "every pool of {host} has `sources`, which an alias does not see: endpoint {id} is always down"
        );
        warnings.push(host_warning("only-sources", problem).object(id));
    }
    let others = flattened(state).filter(|(_, host)| !has_only_sources(state, host));
    warnings.extend(others.filter_map(|(id, at)| warning(state, id, at)));

    if let Some(more) = warnings.len().checked_sub(WARNINGS_MAX).filter(|more| *more > 0) {
        warnings.truncate(WARNINGS_MAX);
        let problem = format!("more warnings about aliases to your own names: {more}");
        warnings.push(host_warning("more-aliases", problem));
    }
    warnings
}

fn has_only_sources(state: &State, host: &DnsName) -> bool {
    let HostName::Steered(name) = state.host_name(host) else { return false };
    state.config.names.get(&name).is_some_and(|name| name.public_pools().next().is_none())
}

fn warning(state: &State, id: &EndpointId, host: &DnsName) -> Option<Finding> {
    if let Some(kept) = state.kept_addresses.get(id) {
        let addresses = first_and_more(kept.keys());
        let problem = format!(
            "endpoint {id} still serves deleted addresses of {host} ({addresses}), because no healthy address \
             replaces them"
        );
        let advice =
            "They stay until they fail, for at most an hour. Restore the records, or add new ones";
        return Some(host_warning("deleted-addresses", problem).object(id).advice(advice));
    }
    if state.foreign_name(host).is_some() {
        return None;
    }

    let (all, used) = (state.all_addresses_of(host)?.len(), state.addresses_of(host)?.len());
    let warning = if state.is_fenced(host) {
        let problem =
            format!("{host} has a fence, which flattening would bypass: no client is sent to {id}");
        host_warning("fenced", problem)
    } else if all == 0 {
        let problem = format!("{host} has no address in its zone: no client is sent to {id}");
        host_warning("no-address", problem)
    } else if used < all {
        let problem = format!(
            "{host} has {all} addresses: endpoint {id} uses only {ALIAS_ADDRESSES_MAX} of them"
        );
        host_warning("too-many-addresses", problem)
    } else {
        return None;
    };
    Some(warning.object(id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::parse_config;
    use gslb_state::Generation;
    use gslb_test_traffic::TrafficFile;

    /// Returns a state whose apex flattens `aliases`. The steered wildcard `*.eu` has a fence.
    fn state(generation: Generation, aliases: &[String], records: &str) -> State {
        let mut file = TrafficFile::default();
        file.zone("a.example").records(format!(
            "@ 60 SOA ns1 h 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n{records}"
        ));
        file.region("fra");
        file.policy("eu");
        file.filter("fence").value("rules", r#"[{ continent = "EU", regions = ["fra"] }]"#);
        file.pool("eu");
        file.endpoint("eu-1", "fra").address("192.0.2.1");
        file.name("*.eu.a.example", "eu").policy("eu");
        file.pool("top");
        for (n, alias) in aliases.iter().enumerate() {
            file.endpoint(format!("e{n}"), "fra").alias(format!("{alias}.a.example"));
        }
        file.name("a.example", "top");
        State { generation, ..State::default() }.with_hosts_of(&parse_config(&file.finish()))
    }

    #[test]
    fn only_a_new_flattening_error_is_refused() {
        let [good, bad] =
            ["ns1", "x.eu"].map(|alias| state(Generation::NEWEST, &[alias.to_owned()], ""));
        assert!(new_flattening_error(&good, &bad).unwrap().contains("has a fence"));
        assert_eq!(new_flattening_error(&bad, &bad), None);
        let empty = state(Generation::NEWEST, &["dynamic".to_owned()], "");
        assert_eq!(new_flattening_error(&State::default(), &empty), None);
    }

    #[test]
    fn each_situation_has_one_warning() {
        let wildcard =
            |count| (0..count).map(|n| format!("*.w 60 A 10.0.0.{n}\n")).collect::<String>();
        for (alias, records, expected) in [
            ("ns1", String::new(), None),
            ("x.eu", String::new(), Some("has a fence")),
            ("dynamic", String::new(), Some("has no address")),
            ("x.w", wildcard(ALIAS_ADDRESSES_MAX), None),
            ("x.w", wildcard(ALIAS_ADDRESSES_MAX + 1), Some("has 251 addresses")),
        ] {
            let lines =
                own_name_warnings(&state(Generation::NEWEST, &[alias.to_owned()], &records));
            assert_eq!(lines.len(), usize::from(expected.is_some()), "{lines:?}");
            assert!(expected.is_none_or(|text| lines[0].problem.contains(text)), "{lines:?}");
        }
    }

    #[test]
    fn number_of_warnings_is_limited() {
        for (count, last) in [(WARNINGS_MAX, "has no address"), (WARNINGS_MAX + 1, "more warnings")]
        {
            let aliases: Vec<String> = (0..count).map(|n| format!("h{n}")).collect();
            let lines = own_name_warnings(&state(Generation::NEWEST, &aliases, ""));
            assert!(lines.len() == count && lines[count - 1].problem.contains(last), "{lines:?}");
        }
    }
}
