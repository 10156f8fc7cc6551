//! The names, endpoints and start times of one run.

use crate::incident::Incident;
use crate::network::Site;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::time::Instant;

/// The time from the start of an incident during which requests are counted.
pub(crate) const COUNTED: Duration = Duration::from_secs(240);
/// The probe interval of all servers. It is the default of gslb.
pub(crate) const PROBE_INTERVAL: Duration = Duration::from_secs(10);
/// Requests per second that the second region can serve in the overload. It normally gets 5, like the first region.
pub(crate) const CAPACITY: u32 = 7;
/// The SOA and NS records of every zone.
pub(crate) const APEX: &str =
    "@ 3600 SOA ns.example. host.example. 1 7200 900 1209600 60\n@ 3600 NS ns.example.\n";
/// The number of copies of an incident. Their start times are spread over one probe interval.
const REPEATS: u32 = 8;
/// The last byte of the first endpoint address. Lower numbers belong to the DNS servers.
const FIRST_ENDPOINT: u8 = 10;

/// A traffic manager under test, with one configuration for all incidents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Server {
    /// Also reads the statistics of HAProxy, in the incidents with load.
    Gslb,
    /// The same cluster with only the HTTP monitor.
    GslbWithoutStatistics,
    /// The same cluster with only the check of the peers.
    GslbProbingThePage,
    Gdnsd,
    PowerDns,
}

impl Server {
    pub(crate) const ALL: [Self; 5] = [
        Self::Gslb,
        Self::GslbWithoutStatistics,
        Self::GslbProbingThePage,
        Self::Gdnsd,
        Self::PowerDns,
    ];
    /// The configurations that the cluster serves.
    pub(crate) const IN_CLUSTER: [Self; 3] =
        [Self::Gslb, Self::GslbWithoutStatistics, Self::GslbProbingThePage];

    pub(crate) fn zone(self) -> &'static str {
        match self {
            Self::Gslb => "gslb.example",
            Self::GslbWithoutStatistics => "probes.example",
            Self::GslbProbingThePage => "page.example",
            Self::Gdnsd => "gdnsd.example",
            Self::PowerDns => "pdns.example",
        }
    }
}

/// How an endpoint behaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Healthy,
    /// Suffers the incident.
    Failing(Incident),
    /// Restarts after the failing endpoint of a rolling restart.
    RestartsSecond,
    /// Serves at most [`CAPACITY`] requests per second.
    Limited,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Endpoint {
    pub(crate) site: Site,
    pub(crate) address: Ipv4Addr,
    pub(crate) role: Role,
    /// The start of the incident.
    pub(crate) start: Instant,
    pub(crate) has_haproxy: bool,
}

/// How the clients of a service send their requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Demand {
    /// The number of requests has no effect, so clients with the same address share one request.
    Sampled,
    /// The number of requests affects the endpoints or their statistics, so each client sends its own.
    Load,
}

impl Demand {
    /// Returns the number of clients per server.
    pub(crate) fn clients(self) -> u32 {
        if self == Self::Load { 40 } else { 5 }
    }

    /// Returns the time between two requests of a client.
    pub(crate) fn interval(self) -> Duration {
        Duration::from_secs(if self == Self::Load { 8 } else { 4 })
    }
}

/// A wildcard name in the zone of each of `servers`, with its endpoints and clients.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    pub(crate) label: String,
    pub(crate) incident: Incident,
    pub(crate) servers: Vec<Server>,
    /// The endpoints of each region, in failover order.
    pub(crate) tiers: Vec<Vec<Endpoint>>,
    /// The site of the clients.
    pub(crate) home: Site,
    pub(crate) demand: Demand,
    pub(crate) start: Instant,
}

impl Service {
    pub(crate) fn has_haproxy(&self) -> bool {
        self.tiers[0][0].has_haproxy
    }
}

#[derive(Debug)]
pub(crate) struct Plan {
    pub(crate) services: Vec<Service>,
    pub(crate) endpoints: Vec<Endpoint>,
}

impl Plan {
    /// Plans incidents that begin within one probe interval after `start`.
    pub(crate) fn new(rows: &[Incident], start: Instant) -> Self {
        let mut plan = Self { services: Vec::new(), endpoints: Vec::new() };
        let standby = plan.endpoint(Site::Iad, Role::Healthy, start, false);
        for &incident in rows {
            let service = Service {
                label: format!("{incident:?}").to_lowercase(),
                incident,
                servers: Server::ALL.to_vec(),
                tiers: Vec::new(),
                home: if incident == Incident::Continent { Site::Sin } else { Site::Fra },
                demand: Demand::Sampled,
                start,
            };
            match incident {
                Incident::Overload => plan.add_overload(&service),
                Incident::Hidden => {
                    plan.add_behind_haproxy(&service);
                    // The other servers get their own endpoints, so their clients do not change HAProxy's counters.
                    let mut servers = Server::ALL.to_vec();
                    servers.retain(|server| *server != Server::Gslb);
                    plan.add_repeats(&Service { servers, ..service }, standby);
                }
                _ => plan.add_repeats(&service, standby),
            }
        }
        plan
    }

    pub(crate) fn services_of(&self, server: Server) -> impl Iterator<Item = &Service> {
        self.services.iter().filter(move |service| service.servers.contains(&server))
    }

    fn endpoint(&mut self, site: Site, role: Role, start: Instant, has_haproxy: bool) -> Endpoint {
        let number = u8::try_from(usize::from(FIRST_ENDPOINT) + self.endpoints.len());
        let address = site.address(number.expect("the endpoints fit in a /24"));
        let endpoint = Endpoint { site, address, role, start, has_haproxy };
        self.endpoints.push(endpoint);
        endpoint
    }

    fn add_repeats(&mut self, base: &Service, standby: Endpoint) {
        for repeat in 0..REPEATS {
            let start = base.start + PROBE_INTERVAL * repeat / REPEATS;
            let mut first =
                vec![self.endpoint(Site::Fra, Role::Failing(base.incident), start, false)];
            if base.incident == Incident::Restart {
                first.push(self.endpoint(Site::Fra, Role::RestartsSecond, start, false));
            }
            let (label, tiers) = (format!("{}-{repeat}", base.label), vec![first, vec![standby]]);
            self.services.push(Service { label, tiers, start, ..base.clone() });
        }
    }

    fn add_behind_haproxy(&mut self, base: &Service) {
        let roles = [(Site::Fra, Role::Failing(base.incident)), (Site::Iad, Role::Healthy)];
        let tiers =
            roles.map(|(site, role)| vec![self.endpoint(site, role, base.start, true)]).to_vec();
        let servers = vec![Server::Gslb];
        self.services.push(Service { servers, tiers, demand: Demand::Load, ..base.clone() });
    }

    /// Adds three regions for each server, and one service each for the clients of the first two regions.
    fn add_overload(&mut self, base: &Service) {
        let failing = Role::Failing(base.incident);
        let roles = [(Site::Fra, failing), (Site::Iad, Role::Limited), (Site::Sin, Role::Healthy)];
        for server in Server::ALL {
            let has_haproxy = server == Server::Gslb;
            let tiers =
                roles.map(|(site, role)| vec![self.endpoint(site, role, base.start, has_haproxy)]);
            for home in [Site::Fra, Site::Iad] {
                self.services.push(Service {
                    label: format!("{}-{}-{}", base.label, home.name(), server as u8),
                    servers: vec![server],
                    tiers: tiers[home.index()..].to_vec(),
                    home,
                    demand: Demand::Load,
                    ..base.clone()
                });
            }
        }
    }
}
