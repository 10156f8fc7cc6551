//! Warnings about endpoint host names that cannot be resolved.

use super::resolver::NO_SUCH_NAME;
use super::{HostNames, Lookups};
use gslb_model::{DnsName, Endpoint, Target};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long the last known addresses of a failing name are used before a warning is shown.
const WARN_AFTER: Duration = Duration::from_secs(300);
/// Maximum number of host names that the reply to a change lists.
const NOTES_MAX: usize = 10;

pub(crate) fn lookup_warnings(host_names: &HostNames, state: &State) -> Vec<String> {
    let failing = host_names.failing();
    let gone = state.hosts.iter().filter(|(_, addresses)| addresses.is_empty());
    let gone = gone.map(|(name, _)| (name.clone(), Duration::ZERO, NO_SUCH_NAME.to_owned()));
    let all: Vec<_> = failing.into_iter().chain(gone).collect();
    let reasons: BTreeMap<_, _> = all.iter().map(|(name, _, it)| (name, it.as_str())).collect();
    let mut lines = waiting(state, &|name| reasons.get(name).copied());
    if !all.is_empty() {
        lines.extend(warnings(state, &all));
    }
    lines
}

/// Returns the notes for the reply to a change that produces the state `after`.
pub(crate) fn waiting_notes(after: &State, lookups: &Lookups) -> Vec<String> {
    let reason = |name: &DnsName| lookups.failures.get(name).map(|it| it.reason.as_str());
    let mut notes = waiting(after, &reason);
    if !lookups.failures.is_empty() {
        let others = after.config.endpoints().map(|(_, endpoint)| endpoint);
        let others = others.filter(|endpoint| !after.previous_targets.contains_key(&endpoint.id));
        notes.extend(others.filter_map(|endpoint| {
            let (name, failure) = lookups.failure_of(&after.config, endpoint)?;
            let kept = match after.resolves(name) {
                true => "; until the name resolves, the endpoint keeps its addresses",
                false => "",
            };
            Some(format!(
                "{name} of endpoint {} does not resolve ({}){kept}",
                endpoint.id, failure.reason
            ))
        }));
    }
    if let Some(more) = notes.len().checked_sub(NOTES_MAX).filter(|more| *more > 0) {
        notes.truncate(NOTES_MAX);
        notes.push(format!("more endpoints with host names that have not resolved: {more}"));
    }
    notes
}

/// Returns a line for each endpoint that follows its previous target. `reason` returns why a name does not resolve.
fn waiting<'r>(state: &State, reason: &dyn Fn(&DnsName) -> Option<&'r str>) -> Vec<String> {
    let mut lines = Vec::new();
    for (id, previous) in state.previous_targets.iter() {
        let Some((_, endpoint)) = state.config.endpoint(id) else { continue };
        let Some(name) = previous.waits_for.iter().find(|name| !state.resolves(name)) else {
            continue;
        };
        let kept = match previous.target == endpoint.target {
            true => {
                format!("the endpoint is probed at {}", state.followed(endpoint).probe_target())
            }
            false => format!("the endpoint follows {}", previous.target),
        };
        lines.push(match reason(name) {
            Some(reason) => format!(
                "{name} of endpoint {id} does not resolve ({reason}); until the name resolves, {kept}"
            ),
            None => format!("until {name} of endpoint {id} has resolved, {kept}"),
        });
    }
    lines
}

/// Returns the IDs of the endpoints whose answers or probes need the addresses of each external host name.
fn endpoints_by_name(state: &State) -> BTreeMap<DnsName, BTreeSet<&str>> {
    let mut found: BTreeMap<DnsName, BTreeSet<&str>> = BTreeMap::new();
    let aliases = |endpoint: &Endpoint| {
        [endpoint.target.clone(), endpoint.probe_target()].into_iter().filter_map(|it| match it {
            Target::Alias(host) => Some(host),
            Target::Address(_) => None,
        })
    };
    for (_, endpoint, host) in state.config.hosts_to_resolve() {
        let hosts = match state.previous_targets.contains_key(&endpoint.id) {
            true => aliases(&state.followed(endpoint)).collect(),
            false => vec![host],
        };
        for name in hosts.iter().filter_map(|host| state.config.foreign_name(host)) {
            found.entry(name).or_default().insert(endpoint.id.as_str());
        }
    }
    found
}

fn warnings(state: &State, failing: &[(DnsName, Duration, String)]) -> Vec<String> {
    let endpoints = endpoints_by_name(state);
    let warning = |(name, since, reason): &(DnsName, Duration, String)| {
        let endpoints = endpoints.get(name)?.iter().copied().collect::<Vec<_>>().join(", ");
        let minutes = since.as_secs() / 60;
        if !state.resolves(name) {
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
