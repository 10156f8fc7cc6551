//! Warnings about endpoint host names that cannot be resolved.

use super::HostNames;
use gslb_model::DnsName;
use gslb_model::host_name::HostName;
use gslb_state::State;
use std::time::Duration;

/// How long the last known addresses of a failing name are used before a warning is shown.
const WARN_AFTER: Duration = Duration::from_secs(300);

pub(crate) fn lookup_warnings(host_names: &HostNames, state: &State) -> Vec<String> {
    let failing = host_names.failing();
    let gone = state.hosts.iter().filter(|(_, addresses)| addresses.is_empty());
    let gone = gone.map(|(name, _)| (name.clone(), Duration::ZERO, "it does not exist".to_owned()));
    let all: Vec<_> = failing.into_iter().chain(gone).collect();
    if all.is_empty() { Vec::new() } else { warnings(state, &all) }
}

fn warnings(state: &State, failing: &[(DnsName, Duration, String)]) -> Vec<String> {
    let needed = state.config.hosts_to_resolve();
    let endpoints = |name: &DnsName| {
        let resolves_to_name =
            |host: &DnsName| state.config.host_name(host) == HostName::Foreign(name.clone());
        let ids = needed.iter().filter(|(_, _, host)| resolves_to_name(host));
        let mut ids: Vec<&str> = ids.map(|(_, endpoint, _)| endpoint.id.as_str()).collect();
        ids.dedup();
        ids.join(", ")
    };
    let warning = |(name, since, reason): &(DnsName, Duration, String)| {
        let (minutes, endpoints) = (since.as_secs() / 60, endpoints(name));
        if state.hosts.get(name).is_none_or(Vec::is_empty) {
            return Some(format!(
                "no address of {name} is known ({reason}): no client is sent to {endpoints}"
            ));
        }
        (*since >= WARN_AFTER).then(|| {
            format!(
                "{name} could not be looked up for {minutes} min ({reason}): clients of {endpoints} get its last addresses"
            )
        })
    };
    failing.iter().filter_map(warning).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::parse_config;
    use std::sync::Arc;

    #[test]
    fn warns_immediately_only_without_known_addresses() {
        let text = "regions = [{ id = \"fra\" }]\nmonitors = [{ id = \"m\", kind = \"icmp\" }]\n\
                    pools = [{ id = \"web\", monitor = \"m\", endpoints = [\
                    { id = \"lb\", region = \"fra\", alias = \"lb.example.net\" }] }]\n";
        let mut state = State { config: parse_config(text), ..State::default() };
        let name: DnsName = "lb.example.net".parse().unwrap();
        let warning = |state: &State, s| {
            warnings(state, &[(name.clone(), Duration::from_secs(s), "REFUSED".to_owned())])
                .concat()
        };
        assert_eq!(
            warning(&state, 1),
            "no address of lb.example.net. is known (REFUSED): no client is sent to lb"
        );
        Arc::make_mut(&mut state.hosts).insert(name.clone(), vec![[192, 0, 2, 1].into()]);
        assert_eq!(warning(&state, 299), "");
        assert!(warning(&state, 600).contains("for 10 min (REFUSED): clients of lb get its last"));
    }
}
