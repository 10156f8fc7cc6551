//! Compares verdict and share with real requests, for generated configurations and runtime commands.

use super::Monitor;
use super::instance::{DEAD_PORT, HEALTHY_PORT, Haproxy, LEAVING_PORT, Response};
use gslb_tests::load::random::Random;
use gslb_tests::{programs, wait};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::IpAddr;

const SEEDS: u64 = 3;
const BACKENDS: u16 = 10;
const CHECK: &str = "check inter 300ms rise 1 fall 1";

#[derive(Clone, Debug)]
struct Server {
    name: String,
    port: u16,
    weight: usize,
    is_backup: bool,
    /// The settings for health checks and the initial state.
    options: String,
}

#[derive(Clone, Debug)]
struct Backend {
    name: String,
    /// The port at which clients connect.
    port: u16,
    /// Whether the frontend is a section of its own, instead of part of a `listen` section.
    has_separate_frontend: bool,
    extra_lines: Vec<&'static str>,
    servers: Vec<Server>,
}

impl Server {
    fn draw(random: &mut Random, number: usize, is_backup: bool) -> Self {
        let port =
            [HEALTHY_PORT, HEALTHY_PORT, HEALTHY_PORT, DEAD_PORT, LEAVING_PORT][random.below(5)];
        let options = match random.below(8) {
            0 => format!("{CHECK} disabled"),
            1 | 2 => format!("track checks/p{port}"),
            3 if port != DEAD_PORT => String::new(),
            _ => CHECK.to_owned(),
        };
        let weight = [0, 1, 1, 1, 2, 3, 4][random.below(7)];
        Self { name: format!("s{number}"), port, weight, is_backup, options }
    }
}

impl Backend {
    fn draw(random: &mut Random, number: u16) -> Self {
        let (active, backups) = (1 + random.below(3), random.below(4));
        let servers =
            (0..active + backups).map(|at| Server::draw(random, at, at >= active)).collect();
        let optional = [
            "option allbackups",
            "option socket-stats",
            "server-template slot 3 app.example:80 check resolvers discovery init-addr none",
        ];
        Self {
            name: format!("b{number}"),
            port: 9_000 + number,
            // The page does not show which backend a separate frontend uses, so there is only one.
            has_separate_frontend: number == 0,
            extra_lines: optional.into_iter().filter(|_| random.below(2) == 0).collect(),
            servers,
        }
    }

    fn frontend(&self) -> &str {
        if self.has_separate_frontend { "www" } else { &self.name }
    }

    fn config(&self, address: IpAddr) -> String {
        let Self { name, port, .. } = self;
        let mut text = if self.has_separate_frontend {
            format!(
                "frontend www\n bind {address}:{port}\n default_backend {name}\nbackend {name}\n"
            )
        } else {
            format!("listen {name}\n bind {address}:{port}\n")
        };
        text += " http-response set-header x-server %s\n";
        for line in &self.extra_lines {
            writeln!(text, " {line}").unwrap();
        }
        for Server { name, port, weight, is_backup, options } in &self.servers {
            let backup = if *is_backup { "backup" } else { "" };
            writeln!(text, " server {name} {address}:{port} weight {weight} {backup} {options}")
                .unwrap();
        }
        text
    }

    /// Returns a random runtime command, and records the weight that the command sets.
    fn draw_command(&mut self, random: &mut Random) -> String {
        let (frontend, at) = (self.frontend().to_owned(), random.below(self.servers.len()));
        let server = &mut self.servers[at];
        let id = format!("{}/{}", self.name, server.name);
        match random.below(12) {
            0 => format!("disable frontend {frontend}"),
            1 => format!("enable frontend {frontend}"),
            2 => format!("shutdown frontend {frontend}"),
            3 | 4 => format!("set server {id} state drain"),
            5 | 6 => format!("set server {id} state maint"),
            7 => format!("set server {id} state ready"),
            _ => {
                server.weight = random.below(2) * random.below(5);
                format!("set weight {id} {}", server.weight)
            }
        }
    }

    /// Sends enough requests to reach every server in the rotation. Returns the share of the capacity that answered, in
    /// percent, or `None` if no request was served. Fails while a dead server is still in the rotation.
    fn measure(&self, haproxy: &Haproxy) -> Result<Option<u8>, String> {
        let rotation: usize = self.servers.iter().map(|server| server.weight).sum();
        let (mut answered, mut failures) = (BTreeSet::new(), 0);
        for _ in 0..=2 * rotation {
            if let Response::Served(server) = haproxy.request(self.port, "/") {
                answered.insert(server);
            } else {
                failures += 1;
            }
        }
        match (answered.len(), failures) {
            (0, _) => Ok(None),
            (_, 0) => Ok(Some(self.percent_of(&answered))),
            _ => Err(format!("{failures} requests failed, but {answered:?} answered")),
        }
    }

    /// Returns the share of `answered` in the capacity of the active servers, as the manual defines it.
    fn percent_of(&self, answered: &BTreeSet<String>) -> u8 {
        let active: Vec<&Server> = self.servers.iter().filter(|it| !it.is_backup).collect();
        let serving = active.iter().filter(|server| answered.contains(&server.name));
        let serving: usize = serving.map(|server| server.weight).sum();
        let percent = if serving == 0 {
            100 * answered.len() / active.len()
        } else {
            let total: usize = active.iter().map(|server| server.weight).sum();
            let with_weight = active.iter().filter(|server| server.weight > 0).count();
            100 * serving * with_weight / (total * active.len())
        };
        percent.min(100) as u8
    }
}

fn config(backends: &[Backend], address: IpAddr) -> String {
    let mut text = "backend checks\n".to_owned();
    for port in [HEALTHY_PORT, LEAVING_PORT, DEAD_PORT] {
        writeln!(text, " server p{port} {address}:{port} {CHECK}").unwrap();
    }
    text + &backends.iter().map(|backend| backend.config(address)).collect::<String>()
}

/// Waits until every monitor agrees with the requests to its backend, and returns the shares.
fn compare(
    haproxy: &Haproxy,
    backends: &[Backend],
    monitors: &[Monitor],
    label: &str,
) -> Vec<Option<u8>> {
    wait::until_true("the first checks", || !haproxy.command("show stat").contains("INI,"));
    let agreed = backends.iter().zip(monitors).map(|(backend, monitor)| {
        wait::until(&format!("the monitor to match the requests ({label})"), || {
            let (measured, observation) = (backend.measure(haproxy)?, monitor.probe());
            if (observation.ok, observation.level) == (measured.is_some(), measured) {
                return Ok(measured);
            }
            Err(format!("requests: {measured:?}, monitor: {observation:?}, {backend:?}"))
        })
    });
    agreed.collect()
}

#[test]
fn verdict_and_share_match_real_requests() {
    programs::need(&["haproxy"]);
    let mut shares = BTreeSet::new();
    for seed in 0..SEEDS {
        let mut random = Random::new(seed);
        let declared: Vec<Backend> =
            (0..BACKENDS).map(|at| Backend::draw(&mut random, at)).collect();
        let mut haproxy = Haproxy::start(|address| config(&declared, address));
        let address = haproxy.address;
        let monitors: Vec<Monitor> =
            declared.iter().map(|backend| Monitor::of_backend(address, &backend.name)).collect();
        shares.extend(compare(&haproxy, &declared, &monitors, &format!("seed {seed}")));
        let mut changed = declared.clone();
        for _ in 0..3 {
            let commands: Vec<String> =
                changed.iter_mut().map(|it| it.draw_command(&mut random)).collect();
            let commands = commands.join("; ");
            haproxy.command(&commands);
            shares.extend(compare(
                &haproxy,
                &changed,
                &monitors,
                &format!("seed {seed}, {commands}"),
            ));
        }
        haproxy.reload(&config(&declared, address));
        shares.extend(compare(&haproxy, &declared, &monitors, &format!("seed {seed}, reloaded")));
    }
    assert!(
        shares.contains(&None) && shares.contains(&Some(100)) && shares.len() > 5,
        "{shares:?}"
    );
}
