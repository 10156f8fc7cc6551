//! Reports the health of the addresses behind host names: the lines of `health` and the warnings of `status`.

use gslb_api::{AddressHealthLine, HealthState, VoteLine};
use gslb_model::{Endpoint, EndpointId, Pool, Target};
use gslb_state::addresses::{AddressHealth, AddressVerdict, Exclusion};
use gslb_state::{EndpointState, State, Vote};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Maximum number of endpoints that get a warning of their own.
const WARNED_ENDPOINTS_MAX: usize = 10;

/// Returns the health of each address of an endpoint. An observer has only the addresses that answers omit.
pub(crate) fn lines(state: &State, pool: &Pool, endpoint: &Endpoint) -> Vec<AddressHealthLine> {
    let host = state.address_health.get(&endpoint.id);
    let excluded = state.excluded_addresses.get(&endpoint.id);
    let mut addresses: BTreeSet<&IpAddr> = excluded.into_iter().flat_map(|it| it.keys()).collect();
    addresses.extend(host.into_iter().flat_map(|host| host.addresses.keys()));
    let degraded = state.degraded_addresses.get(&endpoint.id);
    addresses.extend(degraded.into_iter().flat_map(|it| it.keys()));
    let line = |address: &IpAddr| {
        let health = state.health_of_address(&endpoint.id, *address);
        let exclusion = excluded.and_then(|all| all.get(address));
        let address_state = match (exclusion, health.map(|health| health.verdict)) {
            (Some(Exclusion::Down), _) | (_, Some(AddressVerdict::Down)) => HealthState::Down,
            (_, Some(AddressVerdict::Up)) => HealthState::Up,
            _ => HealthState::Unknown,
        };
        AddressHealthLine {
            address: address.to_string(),
            state: address_state,
            excluded: exclusion.is_some() && !state.is_forced_up(pool, endpoint),
            degraded: degraded.and_then(|all| all.get(address)).map(|it| (*it).into()),
            since_ms: health.map(|health| health.since_ms),
            reason: health.and_then(failure_reason).unwrap_or_default().to_owned(),
            votes: health
                .into_iter()
                .flat_map(|health| &health.votes)
                .filter_map(vote_line)
                .collect(),
        }
    };
    addresses.into_iter().map(line).collect()
}

pub(crate) fn vote_line((node, vote): (&u64, &Vote)) -> Option<VoteLine> {
    (!vote.abstains()).then(|| VoteLine {
        node: *node,
        up: vote.up,
        degraded: vote.degraded.map(Into::into),
        since_ms: vote.since_ms,
        reason: vote.reason.clone(),
    })
}

fn failure_reason(health: &AddressHealth) -> Option<&str> {
    health
        .votes
        .values()
        .filter(|it| !it.is_healthy())
        .min_by_key(|it| (it.up, it.abstains()))
        .map(|vote| vote.reason.as_str())
}

/// Returns a warning for each endpoint that is up but has addresses that fail their health checks.
pub(crate) fn warnings(state: &State) -> Vec<String> {
    let all = state.excluded_addresses.keys().filter_map(|id| warning(state, id));
    let mut warnings: Vec<String> = all.collect();
    let more = warnings.len().saturating_sub(WARNED_ENDPOINTS_MAX);
    if more > 0 {
        warnings.truncate(WARNED_ENDPOINTS_MAX);
        warnings
            .push(format!("further endpoints with failed addresses: {more} (see gslbctl health)"));
    }
    warnings
}

/// Returns a note for each healthy endpoint with degraded addresses.
pub(crate) fn degraded_notes(state: &State) -> Vec<String> {
    let all = state.degraded_addresses.keys().filter_map(|id| state.config.endpoint(id));
    let healthy = all.filter(|(pool, it)| state.degraded(pool, it).is_none());
    let notes = healthy.take(WARNED_ENDPOINTS_MAX).map(|(pool, endpoint)| {
        let degraded = lines(state, pool, endpoint).into_iter().filter(|it| it.degraded.is_some());
        format!(
            "endpoint {} is degraded at {}",
            endpoint.id,
            Vec::from_iter(degraded.map(|it| it.with_reason())).join(", ")
        )
    });
    notes.collect()
}

fn warning(state: &State, id: &EndpointId) -> Option<String> {
    let (pool, endpoint) = state.config.endpoint(id)?;
    let mut down = lines(state, pool, endpoint);
    down.retain(|line| line.state == HealthState::Down);
    if down.is_empty() || state.endpoint_state(pool, endpoint).0 != EndpointState::Up {
        return None;
    }
    let followed = state.followed(endpoint);
    let Target::Alias(host) = &followed.target else { return None };
    let (addresses, excluded) =
        (state.answer_addresses(endpoint)?, state.excluded_addresses.get(id)?);
    let dead_family = [("IPv4", true), ("IPv6", false)].into_iter().find(|(_, is_v4)| {
        let mut own = addresses.iter().filter(|address| address.is_ipv4() == *is_v4).peekable();
        own.peek().is_some() && own.all(|address| excluded.contains_key(address))
    });
    let effect = match dead_family {
        _ if state.is_forced_up(pool, endpoint) => {
            "Answers contain all addresses, because the endpoint is forced up".to_owned()
        }
        Some((family, _)) => format!("No {family} address is left"),
        None => "Answers contain only the other addresses".to_owned(),
    };
    let (count, total) = (down.len(), addresses.len());
    let verb = if count == 1 { "is" } else { "are" };
    let list: Vec<String> = down.iter().map(AddressHealthLine::with_reason).collect();
    Some(format!(
        "endpoint {id}: {count} of {total} addresses of {} {verb} down: {}. {effect}",
        host.to_string().trim_end_matches('.'),
        list.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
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
            warnings(&state(1, "192.0.2.2", Exclusion::Down)),
            [
                "endpoint e0: 1 of 3 addresses of lb.example.net is down: 192.0.2.2. Answers contain only the \
              other addresses"
            ]
        );
        let family = warnings(&state(1, "2001:db8::1", Exclusion::Down));
        assert!(family[0].contains("No IPv6 address is left"), "{family:?}");
        assert!(warnings(&state(1, "192.0.2.2", Exclusion::Waiting)).is_empty());
    }

    #[test]
    fn many_warnings_are_summarized() {
        let last = |count| warnings(&state(count, "192.0.2.2", Exclusion::Down)).pop().unwrap();
        assert!(last(WARNED_ENDPOINTS_MAX).starts_with("endpoint e"));
        assert!(last(WARNED_ENDPOINTS_MAX + 1).starts_with("further endpoints"));
    }
}
