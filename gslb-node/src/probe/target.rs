//! Probe targets: an endpoint together with the monitor that probes it.

use gslb_model::document::{has_secrets, without_secrets};
use gslb_model::monitor::{BalancerCheck, HttpCheck};
use gslb_model::{Check, Config, DnsName, Endpoint, EndpointId, Monitor, MonitorId};
use gslb_state::State;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use super::board::Rule;

/// An endpoint and the monitor that probes it. Two equal targets share their verdict.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    pub endpoint: EndpointId,
    /// The address that probes are sent to. The port is 0 if the check has no port.
    pub address: SocketAddr,
    /// The endpoint's host name, if it has one, with all of the name's addresses. An empty list means that the name
    /// does not exist.
    pub host: Option<(DnsName, Vec<IpAddr>)>,
    /// The monitor, which defines the check, its interval and the verdict thresholds.
    pub monitor: Arc<Monitor>,
    /// Whether probing is paused. The last verdict is kept during a pause.
    pub is_paused: bool,
    /// Whether a passing IPv6 address cannot replace the IPv4 addresses of `host`, because clients get a CNAME.
    #[serde(skip)]
    pub needs_ipv4: bool,
    /// Not sent to other nodes, whose one-off probes only need the verdict.
    #[serde(skip)]
    pub legacy: LegacyFigures,
    /// The time of the last `relearn`, in ms of cluster time. A history from before it is not loaded.
    #[serde(skip)]
    pub relearned_ms: Option<u64>,
    #[serde(skip)]
    pub purpose: Purpose,
}

/// The use that the endpoint's pool makes of a failed probe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Purpose {
    #[default]
    Health,
    /// The pool has a name with `single_site`, which leaves only a site that some node has reached.
    SingleSite,
    /// The pool has `expect = "one"`, so an endpoint that replies without passing is a standby.
    Election,
}

impl Purpose {
    fn of(state: &State, endpoint: &Endpoint) -> Self {
        match state.config.endpoint(&endpoint.id) {
            Some((pool, _)) if pool.expects_one() => Self::Election,
            Some((pool, _)) if state.guards_against_two_sites(&pool.id) => Self::SingleSite,
            _ => Self::Health,
        }
    }
}

/// The figures that a load balancer check reports in their old meaning, so that an upgrade moves no traffic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LegacyFigures {
    /// Whether every listed server counts equally in the share for `partial_weight`, regardless of its weight and role.
    pub counts_rows: bool,
    /// Whether the connections are those to the backend servers, instead of those of the clients.
    pub backend_connections: bool,
}

impl LegacyFigures {
    fn new(state: &State, endpoint: &Endpoint, monitor: &Monitor) -> Self {
        if !matches!(monitor.check, Check::Balancer(_)) {
            return Self::default();
        }
        let pool = state.config.endpoint(&endpoint.id).map(|(pool, _)| &pool.id);
        Self {
            counts_rows: pool.is_some_and(|pool| state.keeps_old_partial_weight(pool)),
            backend_connections: state.counts_backend_connections(&endpoint.region),
        }
    }
}

/// Identifies a target by its endpoint and one of the monitors that probe it.
pub type TargetId = (EndpointId, MonitorId);

impl Target {
    /// Builds the target for an endpoint. Returns `None` if the addresses of its host name are not known yet.
    pub fn for_endpoint(
        state: &State,
        endpoint: &Endpoint,
        monitor: &Arc<Monitor>,
    ) -> Option<Self> {
        let unspecified = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
        let mut monitor = Arc::clone(monitor);
        let (address, host) = match endpoint.probe_target() {
            gslb_model::Target::Address(address) => (address, None),
            gslb_model::Target::Alias(_) if !monitor.check.sends_probes() => (unspecified, None),
            gslb_model::Target::Alias(name) => {
                let addresses = addresses_to_probe(state, endpoint, &name)?;
                // Default the Host header to the endpoint's host name, which name-based virtual hosting needs.
                // With TLS, the certificate of a load balancer is verified for that name too.
                if let Check::Http(HttpCheck { host: host @ None, .. })
                | Check::Balancer(BalancerCheck {
                    http: HttpCheck { host: host @ None, tls: Some(_), .. },
                    ..
                }) = &mut Arc::make_mut(&mut monitor).check
                {
                    *host = Some(name.to_string().trim_end_matches('.').to_owned());
                }
                (addresses.first().copied().unwrap_or(unspecified), Some((name, addresses)))
            }
        };
        let own = endpoint.probe.as_ref().and_then(|probe| probe.port);
        let port = monitor.port().map_or(0, |port| own.unwrap_or(port));
        let address = SocketAddr::new(address, port);
        let legacy = LegacyFigures::new(state, endpoint, &monitor);
        let purpose = Purpose::of(state, endpoint);
        // Only the leader can serve clients, however slow it is.
        if purpose == Purpose::Election && monitor.degrade.is_implied {
            Arc::make_mut(&mut monitor).degrade = monitor.degrade.without_implied_auto();
        }
        Some(Self {
            endpoint: endpoint.id.clone(),
            address,
            host,
            monitor,
            is_paused: false,
            needs_ipv4: false,
            legacy,
            relearned_ms: state.relearned_ms(endpoint),
            purpose,
        })
    }

    /// Returns whether the probes go to the endpoint's own alias, and that host name has both address families. A
    /// steered name is omitted, because its own endpoints decide for each family.
    pub(super) fn is_dual_stack_alias(&self, state: &State) -> bool {
        let Some((name, addresses)) = &self.host else { return false };
        let Some((_, endpoint)) = state.config.endpoint(&self.endpoint) else { return false };
        addresses.iter().any(IpAddr::is_ipv4)
            && addresses.iter().any(IpAddr::is_ipv6)
            && state.alias_of(endpoint) == Some(name)
            && state.steered_target(endpoint).is_none()
    }

    /// Returns the target for one address of this target's host name.
    pub(super) fn at(&self, address: IpAddr) -> Self {
        let host = self.host.as_ref().map(|(name, _)| (name.clone(), vec![address]));
        Self { address: SocketAddr::new(address, self.address.port()), host, ..self.clone() }
    }

    pub fn id(&self) -> TargetId {
        (self.endpoint.clone(), self.monitor.id.clone())
    }

    /// Returns whether a verdict on `other` also applies to this target, because both have the same address and check.
    pub fn has_same_check(&self, other: &Self) -> bool {
        let is_same = match (&self.host, &other.host) {
            // If both targets have a host name, compare the names instead of the addresses, because the addresses of a
            // name may change.
            (Some((one, _)), Some((other_name, _))) => {
                one == other_name && self.address.port() == other.address.port()
            }
            _ => self.address == other.address,
        };
        is_same
            && self.monitor.check == other.monitor.check
            && self.monitor.invert == other.monitor.invert
    }

    /// Returns whether the host name has an address that it did not have in `earlier`.
    pub(super) fn has_new_address(&self, earlier: &Self) -> bool {
        let both = self.host.as_ref().zip(earlier.host.as_ref());
        both.is_some_and(|((_, now), (_, old))| now.iter().any(|address| !old.contains(address)))
    }

    /// Returns the time after which a probe counts as failed.
    pub fn timeout(&self) -> Duration {
        Duration::from_millis(self.monitor.timeout_ms)
    }

    /// Returns the interval between the probes of a suspect endpoint.
    pub(super) fn recheck(&self) -> Duration {
        Duration::from_millis(self.monitor.recheck_ms)
    }

    /// Returns the interval between probes, or between the expected heartbeats of a push monitor.
    pub fn interval(&self) -> Duration {
        Duration::from_millis(self.monitor.interval_ms)
    }
}

/// Returns the addresses of the host name that an endpoint is probed at, or `None` if they are not known yet.
fn addresses_to_probe(state: &State, endpoint: &Endpoint, host: &DnsName) -> Option<Vec<IpAddr>> {
    let has_kept = state.depends_on_kept_addresses(&endpoint.id);
    let mut addresses = match has_kept && state.alias_of(endpoint) == Some(host) {
        true => state.answer_addresses(endpoint)?,
        false => state.addresses_of(host)?,
    };
    // A steered name serves only the addresses with the best state.
    let nested = state.nested_states(host);
    let best = addresses.iter().filter_map(|address| nested.get(address)).min();
    addresses.retain(|address| nested.get(address).is_none_or(|own| Some(own) == best));
    // Try failed addresses last, so that many of them cannot make the endpoint fail.
    if let Some(excluded) = state.excluded_addresses.get(&endpoint.id) {
        addresses.sort_by_key(|address| excluded.contains_key(address));
    }
    Some(addresses)
}

/// A predicate for whether this node is assigned to probe an endpoint with a monitor.
pub(super) type IsAssigned<'m> = &'m dyn Fn(&EndpointId, &Monitor) -> bool;

/// Returns every target that `state` assigns to this node. Secret headers are removed for endpoints from which secrets
/// are withheld.
pub fn targets(
    state: &State,
    is_assigned: &dyn Fn(&EndpointId, &Monitor) -> bool,
) -> BTreeMap<TargetId, Target> {
    let assigned = monitored(&state.config, is_assigned);
    let targets = assigned.flat_map(|(endpoint, monitor)| targets_of(state, endpoint, monitor));
    targets.map(|target| (target.id(), target)).collect()
}

/// Returns the IDs of the endpoints that have any of the [`targets`].
pub fn probed_endpoints<'s>(state: &'s State, is_assigned: IsAssigned<'s>) -> BTreeSet<&'s str> {
    let probed = monitored(&state.config, is_assigned).filter(|(endpoint, monitor)| {
        !is_probed_by_name(state, endpoint) || !targets_of(state, endpoint, monitor).is_empty()
    });
    probed.map(|(endpoint, _)| endpoint.id.as_str()).collect()
}

/// Returns whether the probes of an endpoint go to the addresses of a host name.
pub(super) fn is_probed_by_name(state: &State, endpoint: &Endpoint) -> bool {
    matches!(state.followed(endpoint).probe_target(), gslb_model::Target::Alias(_))
}

/// Returns the targets of one endpoint, one for each monitor that `monitor` combines.
pub fn targets_of(state: &State, endpoint: &Endpoint, monitor: &Arc<Monitor>) -> Vec<Target> {
    let endpoint = &*state.followed(endpoint);
    let is_withheld = state.withholds_secrets(&endpoint.id);
    let target = |leaf: &Arc<Monitor>| {
        let bare = (is_withheld && has_secrets(leaf)).then(|| Arc::new(without_secrets(leaf)));
        Target::for_endpoint(state, endpoint, bare.as_ref().unwrap_or(leaf))
    };
    state.config.leaves(monitor).into_iter().filter_map(target).collect()
}

/// Returns, for each assigned endpoint, the rule that combines its probes into one verdict.
pub(super) fn rules(config: &Config, is_assigned: IsAssigned<'_>) -> BTreeMap<EndpointId, Rule> {
    let monitored = monitored(config, is_assigned);
    monitored
        .map(|(endpoint, monitor)| (endpoint.id.clone(), Rule::from_monitor(monitor)))
        .collect()
}

/// Returns the endpoints that have a monitor and are assigned to this node.
fn monitored<'c>(
    config: &'c Config,
    is_assigned: IsAssigned<'c>,
) -> impl Iterator<Item = (&'c Endpoint, &'c Arc<Monitor>)> {
    let monitored = config
        .endpoints()
        .filter_map(|(pool, endpoint)| Some((endpoint, config.monitor_of(pool, endpoint)?)));
    monitored.filter(move |(endpoint, monitor)| is_assigned(&endpoint.id, monitor))
}

/// Parses a traffic file for a test. Panics if the file is invalid.
#[cfg(test)]
pub(crate) fn parse_config(text: &str) -> Arc<Config> {
    let config = gslb_model::document::read(text, None, &|_| Err(String::new()));
    Arc::new(config.unwrap_or_else(|errors| panic!("{errors}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::Generation;
    use gslb_test_traffic::TrafficFile;
    use std::collections::BTreeSet;

    #[test]
    fn balancers_report_old_figures_until_the_upgrade_is_finished() {
        let mut file = TrafficFile::default();
        file.region("fra").value("limits", "{ connections = 10 }");
        file.monitor("m", "haproxy");
        file.pool("web").monitor("m").value("partial_weight", true);
        file.endpoint("a", "fra").address("192.0.2.1");
        let config = parse_config(&file.finish());
        let old = State { config, generation: Generation::FOURTEENTH, ..State::default() };
        let upgraded = Arc::new(old).raised_copy();
        let finish = gslb_state::command::SetGeneration { to: Generation::NEWEST };
        let finished = upgraded.dry_run(gslb_state::Command::SetGeneration(finish)).unwrap();
        for (state, is_old) in [(&*upgraded, true), (&finished, false)] {
            let target = targets(state, &|_, _| true).into_values().next().unwrap();
            let expected = LegacyFigures { counts_rows: is_old, backend_connections: is_old };
            assert_eq!(target.legacy, expected);
        }
    }

    #[test]
    fn only_a_pool_with_an_elected_leader_ignores_the_default_of_degrade() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.monitor("m", "http");
        file.pool("db").monitor("m").string("expect", "one");
        file.endpoint("a", "fra").address("192.0.2.1");
        file.pool("web").monitor("m");
        file.endpoint("b", "fra").address("192.0.2.1");
        let state = State { config: parse_config(&file.finish()), ..State::default() };

        let targets = targets(&state, &|_, _| true);
        let is_auto = targets.values().map(|target| target.monitor.degrade.is_auto);
        assert_eq!(Vec::from_iter(is_auto), [false, true]);
    }

    #[test]
    fn withheld_secret_headers_are_not_sent() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.monitor("m", "http")
            .string("host", "x")
            .strings("headers", ["authorization: Basic YTpi", "x-probe: yes"]);
        file.pool("web").monitor("m");
        file.endpoint("a", "fra").address("192.0.2.1");
        file.endpoint("b", "fra").address("192.0.2.2");
        let withheld = BTreeSet::from(["b".parse().unwrap()]);
        let (config, secrets_withheld) = (parse_config(&file.finish()), Arc::new(withheld));
        let state = State { config, secrets_withheld, ..State::default() };
        let targets = targets(&state, &|_, _| true);
        let headers = targets.values().map(|target| match &target.monitor.check {
            Check::Http(http) => http.headers.iter().map(|(name, _)| name.as_str()).collect(),
            _ => Vec::new(),
        });
        let headers: Vec<Vec<&str>> = headers.collect();
        assert_eq!(headers, [vec!["authorization", "x-probe"], vec!["x-probe"]]);
    }
}
