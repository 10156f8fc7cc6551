//! Configures and starts gdnsd, PowerDNS, Unbound and HAProxy.

use crate::endpoints::BACKEND_PORT;
use crate::incident::TTL_S;
use crate::network::{Network, Site};
use crate::plan::{APEX, Endpoint, PROBE_INTERVAL, Plan, Server};
use gslb_tests::client::Query;
use gslb_tests::process::Process;
use gslb_tests::{programs, wait};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::process::Command;

/// The default of `fall` in gslb.
pub(crate) const FALL: u32 = 3;
/// gdnsd and PowerDNS cannot read a load balancer's error counters, so they probe the page that the clients request.
const PROBE_PATH: &str = "/";
/// gdnsd and PowerDNS have no limit on response time, so they use the shortest timeout that they accept.
const PROBE_TIMEOUT_S: u32 = 1;

/// Returns the address of a site's Unbound.
pub(crate) fn resolver(site: Site) -> SocketAddr {
    (site.address(2), 53).into()
}

/// The running third-party servers. Dropping this value kills them.
pub(crate) struct Peers<'a> {
    network: &'a Network,
    directory: &'a Path,
    processes: Vec<Process>,
}

impl<'a> Peers<'a> {
    /// Starts all servers.
    pub(crate) fn start(
        network: &'a Network,
        directory: &'a Path,
        plan: &Plan,
        gdnsd_down_thresh: u32,
    ) -> Self {
        let mut peers = Self { network, directory, processes: Vec::new() };
        for endpoint in plan.endpoints.iter().filter(|endpoint| endpoint.has_haproxy) {
            peers.haproxy(endpoint);
        }
        for site in Site::ALL {
            peers.gdnsd(site, plan, gdnsd_down_thresh);
            peers.power_dns(site, plan);
            peers.unbound(site);
            // Independent servers do not probe in step.
            wait::let_time_pass(PROBE_INTERVAL / 3);
        }
        peers.assert_running();
        peers
    }

    /// Waits until each zone resolves in each site.
    pub(crate) fn wait_for_zones(&self) {
        for site in Site::ALL {
            self.network.enter(site);
            for server in Server::ALL {
                let soa = Query::new(&format!("{}.", server.zone()), "SOA");
                soa.until((self.name_server(server, site), 53).into(), |reply| reply.authoritative);
                soa.recursive().until(resolver(site), |reply| !reply.answers.is_empty());
            }
        }
    }

    /// Panics with the log of a server that has exited.
    pub(crate) fn assert_running(&mut self) {
        for process in &mut self.processes {
            assert!(process.exit_status().is_none(), "a server exited:\n{}", process.log());
        }
    }

    fn name_server(&self, server: Server, site: Site) -> IpAddr {
        match server {
            Server::Gslb | Server::GslbWithoutStatistics | Server::GslbProbingThePage => {
                self.network.hosts.address(site.index())
            }
            Server::Gdnsd => site.address(3).into(),
            Server::PowerDns => site.address(4).into(),
        }
    }

    /// Returns the path of a file or directory of a site.
    fn path(&self, site: Site, name: &str) -> String {
        self.directory.join(site.name()).join(name).display().to_string()
    }

    /// Writes a file of a site, and returns its path.
    fn write(&self, site: Site, name: &str, text: &str) -> String {
        let path = self.path(site, name);
        std::fs::create_dir_all(Path::new(&path).parent().unwrap())
            .expect("the directory is writable");
        std::fs::write(&path, text).expect("the directory is writable");
        path
    }

    fn spawn(&mut self, site: Site, name: &str, arguments: &[&str]) {
        self.network.enter(site);
        // The kernel kills the server if the benchmark itself is killed.
        let mut command = Command::new("setpriv");
        command
            .args(["--pdeathsig", "KILL"])
            .arg(programs::find(name).expect("the server is installed"));
        // PowerDNS probes with libcurl, which would use a proxy from the environment.
        command.args(arguments).env("no_proxy", "*");
        let log = self.path(site, &format!("{name}.log"));
        self.processes.push(Process::start(name, &mut command, Path::new(&log)));
    }

    /// Starts gdnsd. Its shortest TTL equals the default of `ttl_min` in gslb.
    fn gdnsd(&mut self, site: Site, plan: &Plan, down_thresh: u32) {
        // gdnsd limits the TTL to its detection time, so a lower threshold would also shorten the TTL of healthy names.
        let ttl_min = if down_thresh < FALL { TTL_S } else { 10 };
        let (home, interval) = (self.path(site, "gdnsd"), PROBE_INTERVAL.as_secs());
        let (mut zone, mut resources) = (APEX.to_owned(), String::new());
        for service in plan.services_of(Server::Gdnsd) {
            let label = &service.label;
            let order: Vec<&str> = service.tiers.iter().map(|tier| tier[0].site.name()).collect();
            let tier =
                |tier: &Vec<Endpoint>| format!("{} => [{}] ", tier[0].site.name(), addresses(tier));
            let map: String = service.tiers.iter().map(tier).collect();
            resources += &format!(
                "{label} => {{ service_types => web, datacenters => {order:?}, dcmap => {{ {map} }} }}\n"
            );
            zone += &format!("*.{label} {TTL_S}/{ttl_min} DYNA metafo!{label}\n");
        }
        let monitor = format!(
            "web => {{ plugin => http_status, url_path => {PROBE_PATH}, interval => {interval}, \
             timeout => {PROBE_TIMEOUT_S}, down_thresh => {down_thresh} }}"
        );
        let config = format!(
            "options => {{ listen => {}, run_dir => \"{home}/run\", state_dir => \"{home}/state\", \
             udp_threads => 1, tcp_threads => 1 }}\n\
             service_types => {{ {monitor} }}\nplugins => {{ metafo => {{ resources => {{ {resources} }} }} }}\n",
            self.name_server(Server::Gdnsd, site)
        );
        self.write(site, &format!("gdnsd/zones/{}", Server::Gdnsd.zone()), &zone);
        self.write(site, "gdnsd/config", &config);
        self.spawn(site, "gdnsd", &["-c", &home, "start"]);
    }

    /// Starts PowerDNS without its packet cache, which would delay a failover.
    fn power_dns(&mut self, site: Site, plan: &Plan) {
        let mut zone = APEX.to_owned();
        for service in plan.services_of(Server::PowerDns) {
            let label = &service.label;
            let tier = |tier: &Vec<Endpoint>| format!("{{{}}},", addresses(tier).replace('"', "'"));
            let tiers: String = service.tiers.iter().map(tier).collect();
            zone += &format!(
                "*.{label} {TTL_S} LUA A \"ifurlup('http://shop.example{PROBE_PATH}', {{{tiers}}}, \
                 {{timeout={PROBE_TIMEOUT_S}, selector='all', backupSelector='all'}})\"\n"
            );
        }
        let (name, file) = (Server::PowerDns.zone(), self.write(site, "pdns/zone", &zone));
        let zones = self.write(
            site,
            "pdns/zones",
            &format!("zone {name:?} {{ type master; file {file:?}; }};\n"),
        );
        let (home, address) = (self.path(site, "pdns"), self.name_server(Server::PowerDns, site));
        let config = format!(
            "launch=bind\nbind-config={zones}\nsocket-dir={home}\nlocal-address={address}\nsecurity-poll-suffix=\n\
             enable-lua-records=shared\nlua-health-checks-interval={}\ncache-ttl=0\ndistributor-threads=1\n\
             disable-syslog=yes\n",
            PROBE_INTERVAL.as_secs()
        );
        self.write(site, "pdns/pdns.conf", &config);
        self.spawn(site, "pdns_server", &[&format!("--config-dir={home}")]);
    }

    fn unbound(&mut self, site: Site) {
        // The stub for the root zone keeps Unbound from looking for the public root servers.
        let mut config = format!(
            "server:\n interface: {}\n access-control: 10.0.0.0/8 allow\n username: \"\"\n chroot: \"\"\n \
             pidfile: \"\"\n use-syslog: no\n do-ip6: no\n module-config: iterator\n qname-minimisation: no\n \
             local-zone: . refuse\nstub-zone:\n name: .\n stub-addr: {}\n",
            resolver(site).ip(),
            self.name_server(Server::Gslb, site)
        );
        for server in Server::ALL {
            let zone = server.zone();
            config +=
                &format!("server:\n local-zone: {zone} transparent\nstub-zone:\n name: {zone}\n");
            config.extend(
                Site::ALL.map(|at| format!(" stub-addr: {}\n", self.name_server(server, at))),
            );
        }
        let file = self.write(site, "unbound.conf", &config);
        self.spawn(site, "unbound", &["-d", "-c", &file]);
    }

    fn haproxy(&mut self, &Endpoint { site, address, .. }: &Endpoint) {
        let config = format!(
            "global\n nbthread 1\n maxconn 400\n\
             defaults\n mode http\n timeout connect 5s\n timeout client 30s\n timeout server 30s\n\
             frontend www\n bind {address}:80\n default_backend web\n\
             backend web\n option httpchk GET /health\n server one {address}:{BACKEND_PORT} check\n\
             frontend statistics\n bind {address}:8404\n stats uri /stats\n stats show-legends\n"
        );
        let file = self.write(site, &format!("haproxy-{address}.cfg"), &config);
        self.spawn(site, "haproxy", &["-f", &file]);
    }
}

/// Returns the addresses of a tier in double quotes, separated by commas.
fn addresses(tier: &[Endpoint]) -> String {
    tier.iter().map(|endpoint| format!("\"{}\"", endpoint.address)).collect::<Vec<_>>().join(", ")
}
