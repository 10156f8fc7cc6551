//! What is probed: an endpoint, and how.

use gslb_model::document::{has_secrets, without_secrets};
use gslb_model::monitor::HttpCheck;
use gslb_model::{Check, Config, DnsName, Endpoint, EndpointId, Monitor, MonitorId};
use gslb_state::State;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use super::board::Rule;

/// An endpoint and how it is probed; two equal ones share their verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    pub endpoint: EndpointId,
    /// Where probes go; port 0 where the check has none.
    pub address: SocketAddr,
    /// The host name that this address is behind, and all that are. Without any there is no such name.
    pub host: Option<(DnsName, Vec<IpAddr>)>,
    /// How, how often, and when the verdict changes.
    pub monitor: Arc<Monitor>,
    /// Whether it is not probed for now, and its last verdict stays.
    pub rests: bool,
}

/// Names a target: an endpoint and one of the monitors that it is probed by.
pub type TargetId = (EndpointId, MonitorId);

impl Target {
    /// None: the addresses behind its host name are not known yet.
    fn of(state: &State, endpoint: &Endpoint, monitor: &Arc<Monitor>) -> Option<Self> {
        let nowhere = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
        let mut monitor = Arc::clone(monitor);
        let (address, host) = match endpoint.probed_at() {
            gslb_model::Target::Address(address) => (address, None),
            gslb_model::Target::Alias(_) if !monitor.check.is_sent() => (nowhere, None),
            gslb_model::Target::Alias(name) => {
                let addresses = state.addresses_of(&name)?;
                // Who serves a site by its name answers for that.
                if let Check::Http(HttpCheck { host: host @ None, .. }) =
                    &mut Arc::make_mut(&mut monitor).check
                {
                    *host = Some(name.to_string().trim_end_matches('.').to_owned());
                }
                (addresses.first().copied().unwrap_or(nowhere), Some((name, addresses)))
            }
        };
        let own = endpoint.probe.as_ref().and_then(|probe| probe.port);
        let port = monitor.port().map_or(0, |port| own.unwrap_or(port));
        let address = SocketAddr::new(address, port);
        Some(Self { endpoint: endpoint.id.clone(), address, host, monitor, rests: false })
    }

    pub fn id(&self) -> TargetId {
        (self.endpoint.clone(), self.monitor.id.clone())
    }

    /// Whether a verdict on `other` still says something of this: same address and same check.
    pub fn checks_the_same(&self, other: &Self) -> bool {
        let is_same = match (&self.host, &other.host) {
            // The name stands for its addresses.
            (Some((one, _)), Some((other_name, _))) => {
                one == other_name && self.address.port() == other.address.port()
            }
            _ => self.address == other.address,
        };
        is_same
            && self.monitor.check == other.monitor.check
            && self.monitor.invert == other.monitor.invert
    }

    /// A probe that takes longer has failed.
    pub fn timeout(&self) -> Duration {
        Duration::from_millis(self.monitor.timeout_ms)
    }

    /// How often it is probed, or to send heartbeats.
    pub fn interval(&self) -> Duration {
        Duration::from_millis(self.monitor.interval_ms)
    }
}

/// Whether a node is to probe an endpoint by a monitor.
pub(super) type Mine<'m> = &'m dyn Fn(&EndpointId, &Monitor) -> bool;

/// Every probe that a state asks of a node; where secrets are withheld from endpoints it sends none.
pub fn targets(
    state: &State,
    mine: &dyn Fn(&EndpointId, &Monitor) -> bool,
) -> BTreeMap<TargetId, Target> {
    let (config, withheld) = (&state.config, &state.secrets_withheld);
    let mut targets = BTreeMap::new();
    for (endpoint, monitor) in monitored(config, mine) {
        let is_withheld = withheld.contains(&endpoint.id);
        for leaf in config.leaves(monitor) {
            let bare = (is_withheld && has_secrets(leaf)).then(|| Arc::new(without_secrets(leaf)));
            let leaf = bare.as_ref().unwrap_or(leaf);
            targets.extend(Target::of(state, endpoint, leaf).map(|target| (target.id(), target)));
        }
    }
    targets
}

/// How the verdict on each endpoint follows from its probes.
pub(super) fn rules(config: &Config, mine: Mine<'_>) -> BTreeMap<EndpointId, Rule> {
    let monitored = monitored(config, mine);
    monitored.map(|(endpoint, monitor)| (endpoint.id.clone(), Rule::of(monitor))).collect()
}

/// The endpoints that have a monitor and are this node's to probe.
fn monitored<'c>(
    config: &'c Config,
    mine: Mine<'c>,
) -> impl Iterator<Item = (&'c Endpoint, &'c Arc<Monitor>)> {
    let monitored = config.endpoints().filter_map(|(pool, endpoint)| {
        Some((endpoint, config.monitors.get(pool.monitor.as_ref()?)?))
    });
    monitored.filter(move |(endpoint, monitor)| mine(&endpoint.id, monitor))
}

/// The configuration of a test.
#[cfg(test)]
pub(crate) fn declared(text: &str) -> Arc<Config> {
    let config = gslb_model::document::read(text, None, &|_| Err(String::new()));
    Arc::new(config.unwrap_or_else(|faults| panic!("{faults}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn probes_of_endpoints_of_others_send_no_secrets() {
        let text = r#"
[[regions]]
id = "fra"
[[monitors]]
id = "m"
kind = "http"
host = "x"
headers = ["authorization: Basic YTpi", "x-probe: yes"]
[[pools]]
id = "web"
monitor = "m"
endpoints = [
  { id = "a", region = "fra", address = "192.0.2.1" },
  { id = "b", region = "fra", address = "192.0.2.2" },
]
"#;
        let withheld = BTreeSet::from(["b".parse().unwrap()]);
        let (config, secrets_withheld) = (declared(text), Arc::new(withheld));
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
