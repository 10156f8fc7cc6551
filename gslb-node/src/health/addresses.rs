//! Reports the health of the addresses behind host names: the lines of `health` and the warnings of `status`.

use crate::context::finding::Finding;
use gslb_api::{AddressHealthLine, HealthState, VoteLine, WarningCode};
use gslb_model::{Endpoint, EndpointId, Pool, Target};
use gslb_state::addresses::{AddressHealth, AddressVerdict, Exclusion};
use gslb_state::{EndpointState, State, Vote};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Maximum number of endpoints that get a warning of their own.
const WARNED_ENDPOINTS_MAX: usize = 10;

/// Returns the health of each address of an endpoint. An observer has only the addresses that answers omit.
pub(crate) fn lines(state: &State, pool: &Pool, endpoint: &Endpoint) -> Vec<AddressHealthLine> {
    let mut addresses: BTreeSet<&IpAddr> = BTreeSet::new();
    if let Some(host) = state.address_health.get(&endpoint.id) {
        addresses.extend(host.addresses.keys());
    }
    if let Some(excluded) = state.excluded_addresses.get(&endpoint.id) {
        addresses.extend(excluded.keys());
    }
    if let Some(degraded) = state.degraded_addresses.get(&endpoint.id) {
        addresses.extend(degraded.keys());
    }
    addresses.into_iter().map(|address| line(state, pool, endpoint, address)).collect()
}

fn line(state: &State, pool: &Pool, endpoint: &Endpoint, address: &IpAddr) -> AddressHealthLine {
    let id = &endpoint.id;
    let health = state.health_of_address(id, *address);
    let exclusion = state.excluded_addresses.get(id).and_then(|excluded| excluded.get(address));
    let degradation = state.degraded_addresses.get(id).and_then(|degraded| degraded.get(address));
    let address_state = match (exclusion, health.map(|health| health.verdict)) {
        (Some(Exclusion::Down), _) | (_, Some(AddressVerdict::Down)) => HealthState::Down,
        (_, Some(AddressVerdict::Up)) => HealthState::Up,
        _ => HealthState::Unknown,
    };

    AddressHealthLine {
        address: address.to_string(),
        state: address_state,
        excluded: exclusion.is_some() && !state.is_forced_up(pool, endpoint),
        degraded: degradation.map(|cause| (*cause).into()),
        since_ms: health.map(|health| health.since_ms),
        reason: health.and_then(failure_reason).unwrap_or_default().to_owned(),
        votes: health.into_iter().flat_map(|health| &health.votes).filter_map(vote_line).collect(),
    }
}

pub(crate) fn vote_line((node, vote): (&u64, &Vote)) -> Option<VoteLine> {
    if vote.abstains() {
        return None;
    }
    Some(VoteLine {
        node: *node,
        up: vote.up,
        degraded: vote.degraded.map(Into::into),
        since_ms: vote.since_ms,
        reason: vote.reason.clone(),
    })
}

/// Returns the reason of the worst vote that is not healthy.
fn failure_reason(health: &AddressHealth) -> Option<&str> {
    let unhealthy = health.votes.values().filter(|vote| !vote.is_healthy());
    let worst = unhealthy.min_by_key(|vote| (vote.up, vote.abstains()))?;
    Some(worst.reason.as_str())
}

pub(super) fn findings(state: &State) -> Vec<Finding> {
    let mut findings = warnings(state);
    findings.extend(degraded_notes(state));
    findings
}

/// Returns a warning for each endpoint that is up but has addresses that fail their health checks.
fn warnings(state: &State) -> Vec<Finding> {
    let mut warnings: Vec<Finding> =
        state.excluded_addresses.keys().filter_map(|id| warning(state, id)).collect();

    let more = warnings.len().saturating_sub(WARNED_ENDPOINTS_MAX);
    if more > 0 {
        warnings.truncate(WARNED_ENDPOINTS_MAX);
        let problem = format!("further endpoints with failed addresses: {more}");
        let summary = Finding::warning(WarningCode::AddressDown, "further", problem);
        warnings.push(summary.command("To see them", "gslbctl health"));
    }
    warnings
}

/// Returns a note for each healthy endpoint with degraded addresses.
fn degraded_notes(state: &State) -> Vec<Finding> {
    let endpoints = state.degraded_addresses.keys().filter_map(|id| state.config.endpoint(id));
    let healthy = endpoints.filter(|(pool, endpoint)| state.degraded(pool, endpoint).is_none());

    let mut notes = Vec::new();
    for (pool, endpoint) in healthy.take(WARNED_ENDPOINTS_MAX) {
        let mut degraded = lines(state, pool, endpoint);
        degraded.retain(|line| line.degraded.is_some());
        let id = &endpoint.id;
        let problem = format!("endpoint {id} is degraded at {}", list_with_reasons(&degraded));
        notes.push(Finding::note(WarningCode::Degraded, "addresses", problem).object(id));
    }
    notes
}

fn warning(state: &State, id: &EndpointId) -> Option<Finding> {
    let (pool, endpoint) = state.config.endpoint(id)?;
    let mut down = lines(state, pool, endpoint);
    down.retain(|line| line.state == HealthState::Down);
    if down.is_empty() || state.endpoint_state(pool, endpoint).0 != EndpointState::Up {
        return None;
    }

    let followed = state.followed(endpoint);
    let Target::Alias(host) = &followed.target else { return None };
    let addresses = state.answer_addresses(endpoint)?;
    let excluded = state.excluded_addresses.get(id)?;
    let dead_family = [("IPv4", true), ("IPv6", false)].into_iter().find(|(_, is_v4)| {
        let mut own = addresses.iter().filter(|address| address.is_ipv4() == *is_v4).peekable();
        own.peek().is_some() && own.all(|address| excluded.contains_key(address))
    });
    let effect = if state.is_forced_up(pool, endpoint) {
        "Answers contain all addresses, because the endpoint is forced up".to_owned()
    } else if let Some((family, _)) = dead_family {
        format!("No {family} address is left")
    } else {
        "Answers contain only the other addresses".to_owned()
    };

    let verb = if down.len() == 1 { "is" } else { "are" };
    let problem = format!(
        "endpoint {id}: {} of {} addresses of {} {verb} down: {}. {effect}",
        down.len(),
        addresses.len(),
        host.to_string().trim_end_matches('.'),
        list_with_reasons(&down)
    );
    Some(Finding::warning(WarningCode::AddressDown, "failed", problem).object(id))
}

fn list_with_reasons(lines: &[AddressHealthLine]) -> String {
    let described: Vec<String> = lines.iter().map(AddressHealthLine::with_reason).collect();
    described.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::texts;
    use crate::probe::parse_config;
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    /// Builds a state in which `count` endpoints share a host name, and each has the address `down` excluded.
    fn state(count: usize, down: &str, exclusion: Exclusion) -> State {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.monitor("m", "icmp");
        for number in 0..count {
            file.pool(format!("p{number}")).monitor("m");
            file.endpoint(format!("e{number}"), "fra").string("alias", "lb.example.net");
        }
        let mut state = State { config: parse_config(&file.finish()), ..State::default() };
        let all = ["192.0.2.1", "192.0.2.2", "2001:db8::1"].map(|text| text.parse().unwrap());
        Arc::make_mut(&mut state.hosts).insert("lb.example.net".parse().unwrap(), all.into());
        let excluded = (0..count).map(|number| {
            (format!("e{number}").parse().unwrap(), [(down.parse().unwrap(), exclusion)].into())
        });
        state.excluded_addresses = Arc::new(excluded.collect());
        state
    }

    #[test]
    fn warning_names_the_address_and_the_effect() {
        assert_eq!(
            texts(&warnings(&state(1, "192.0.2.2", Exclusion::Down))),
            [
                "endpoint e0: 1 of 3 addresses of lb.example.net is down: 192.0.2.2. Answers contain only the \
              other addresses"
            ]
        );
        let family = warnings(&state(1, "2001:db8::1", Exclusion::Down));
        assert!(family[0].problem.contains("No IPv6 address is left"), "{family:?}");
        assert!(warnings(&state(1, "192.0.2.2", Exclusion::Waiting)).is_empty());
    }

    #[test]
    fn many_warnings_are_summarized() {
        let last = |count| warnings(&state(count, "192.0.2.2", Exclusion::Down)).pop().unwrap();
        assert!(last(WARNED_ENDPOINTS_MAX).problem.starts_with("endpoint e"));
        assert!(last(WARNED_ENDPOINTS_MAX + 1).problem.starts_with("further endpoints"));
    }
}
