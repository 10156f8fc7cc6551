//! Runs third-party name servers as primaries and secondaries. They send packets only to the addresses that the test
//! configures.

use crate::client::Query;
use crate::node::with_clock;
use crate::operator::CommandOutput;
use crate::process::Process;
use crate::{loopback, programs, wait};
use gslb_slowdown::scaled_count;
use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

/// Name of the HMAC-SHA-256 TSIG key that all these servers share.
pub const KEY: &str = "xfr";
const SECRET: &str = "c2VjcmV0IG9mIHRoZSB0ZXN0cyBvZiB0cmFuc2ZlcnM=";

/// Returns the TSIG key in BIND's configuration syntax.
pub fn key_file() -> String {
    format!("key \"{KEY}\" {{ algorithm hmac-sha256; secret \"{SECRET}\"; }};\n")
}

/// Queries a server with dig, and returns dig's output. The word `+key` in `words` signs the query with the TSIG key.
pub fn dig(server: SocketAddr, words: &str) -> String {
    let mut dig = Command::new("dig");
    dig.arg(format!("@{}", server.ip())).args([
        "-p",
        &server.port().to_string(),
        "+tries=1",
        &format!("+time={}", scaled_count(60)),
    ]);
    let words = words.replace("+key", &format!("-y hmac-sha256:{KEY}:{SECRET}"));
    CommandOutput::from_output(&dig.args(words.split(' ')).output().expect("dig can be started"))
        .out
}

/// Returns the records in dig's output, with single spaces between their fields.
pub fn records(printed: &str) -> Vec<String> {
    let lines = printed.lines().filter(|line| !(line.is_empty() || line.starts_with(';')));
    let lines = lines.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    lines.filter(|line| !line.contains(" ANY TSIG ")).collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Vendor {
    Bind,
    Knot,
    Nsd,
    /// PowerDNS authorises transfers by address, whereas the other servers use the TSIG key.
    PowerDns,
}

pub const VENDORS: [Vendor; 4] = [Vendor::Bind, Vendor::Knot, Vendor::Nsd, Vendor::PowerDns];
pub const PROGRAMS: [&str; 5] = ["named", "knotd", "nsd", "pdns_server", "dig"];

#[derive(Debug)]
pub struct NameServer {
    pub vendor: Vendor,
    pub address: SocketAddr,
    /// The primaries that the server transfers its zones from. If empty, the server is itself the primary.
    pub primaries: Vec<SocketAddr>,
    pub notify: Vec<SocketAddr>,
    /// Extra configuration for BIND or Knot, placed before the zones.
    pub extra_config: String,
    /// Text that is appended to each zone (Knot) or to each `primaries` entry (BIND).
    pub zone_options: String,
    /// Text that is appended to the `options` block of BIND.
    pub options: String,
    /// A libfaketime file with the clock offset of the server.
    pub clock: Option<PathBuf>,
    zones: Vec<String>,
    process: Option<Process>,
    directory: TempDir,
}

impl NameServer {
    pub fn new(vendor: Vendor, zones: &[&str]) -> Self {
        let address = match vendor {
            // BIND listens only on addresses that are assigned to an interface.
            Vendor::Bind => SocketAddr::new(Ipv4Addr::LOCALHOST.into(), loopback::fresh_port()),
            _ => SocketAddr::new(loopback::fresh(), 5300),
        };
        let zones = zones.iter().map(|zone| (*zone).to_owned()).collect();
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let (primaries, notify, extra_config, zone_options, options) = Default::default();
        Self {
            vendor,
            address,
            primaries,
            notify,
            extra_config,
            zone_options,
            options,
            zones,
            clock: None,
            process: None,
            directory,
        }
    }

    /// Returns the path of the configuration file. PowerDNS requires the name `pdns.conf`, and the other servers accept
    /// any name.
    pub fn config(&self) -> PathBuf {
        self.path("pdns.conf")
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Writes a zone file, and makes the server reload it if it is running.
    pub fn write_zone(&self, zone: &str, text: &str) {
        let (next, file) = (self.path("next"), self.path(&format!("{zone}.zone")));
        std::fs::write(&next, text).expect("the directory is writable");
        // Advance the modification time, because some servers detect changes by it with a resolution of one second.
        let before = std::fs::metadata(&file).and_then(|metadata| metadata.modified());
        if let Ok(before) = before {
            let later =
                before.max(std::time::SystemTime::now()) + std::time::Duration::from_secs(2);
            std::fs::File::open(&next)
                .and_then(|opened| opened.set_modified(later))
                .expect("the file was just written");
        }
        std::fs::rename(next, file).expect("the directory is writable");
        match (&self.process, self.vendor) {
            (None, _) => {}
            (Some(_), Vendor::PowerDns) => {
                for subcommand in ["bind-reload-now", "notify"] {
                    let mut control = Command::new(
                        programs::find("pdns_control")
                            .expect("pdns_control is installed with the server"),
                    );
                    control.arg(format!("--socket-dir={}", self.directory.path().display()));
                    let output = CommandOutput::from_output(
                        &control
                            .args([subcommand, zone])
                            .output()
                            .expect("pdns_control can be started"),
                    );
                    assert_eq!(output.code, 0, "{output:?}");
                }
            }
            (Some(process), _) => process.signal("HUP"),
        }
    }

    /// Starts the server, and waits until it answers.
    pub fn start(&mut self) {
        let (directory, file) = (self.directory.path().display().to_string(), self.config());
        let (program, config, arguments) = match self.vendor {
            Vendor::Bind => ("named", self.bind(&directory), "-g -4 -n 1 -c"),
            Vendor::Knot => ("knotd", self.knot(&directory), "-c"),
            Vendor::Nsd => ("nsd", self.nsd(&directory), "-d -c"),
            Vendor::PowerDns => ("pdns_server", self.power_dns(&directory), ""),
        };
        std::fs::write(&file, config).expect("the directory is writable");
        let mut command = with_clock(
            &programs::find(program).expect("the server is installed"),
            self.clock.as_deref(),
        );
        match self.vendor {
            Vendor::PowerDns => command.arg(format!("--config-dir={directory}")),
            _ => command.args(arguments.split(' ')).arg(file),
        };
        self.process = Some(Process::start(program, &mut command, &self.path("log")));
        let soa = Query::new(&format!("{}.", self.zones[0]), "SOA").tcp();
        wait::until(program, || match soa.send(self.address) {
            Ok(answer) if answer.authoritative || !self.primaries.is_empty() => Ok(()),
            other => Err(format!("{other:?}\n{}", self.log())),
        });
    }

    /// Stops the server gracefully, so that NSD also stops its child processes.
    pub fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.stop();
        }
    }

    pub fn log(&self) -> String {
        std::fs::read_to_string(self.path("log")).unwrap_or_default()
    }

    fn zones_for_bind(&self, directory: &str, options: &str) -> String {
        let zone =
            |zone| format!("zone \"{zone}\" {{ file \"{directory}/{zone}.zone\"; {options} }};\n");
        self.zones.iter().map(zone).collect()
    }

    fn bind(&self, directory: &str) -> String {
        let list = |all: &[SocketAddr], more: &str| -> String {
            all.iter()
                .map(|at| format!("{} port {} key {KEY} {more}; ", at.ip(), at.port()))
                .collect()
        };
        let options = match self.primaries.is_empty() {
            true => format!("type primary; also-notify {{ {} }};", list(&self.notify, "")),
            false => format!(
                "type secondary; allow-notify {{ key {KEY}; }}; primaries {{ {} }};",
                list(&self.primaries, &self.zone_options)
            ),
        };
        format!(
            "{}controls {{ }};\noptions {{ directory \"{directory}\"; pid-file none; session-keyfile none; recursion no;\n\
             dnssec-validation no; notify explicit; notify-delay 0; ixfr-from-differences primary; max-ixfr-ratio unlimited;\n\
             allow-transfer {{ key {KEY}; }}; listen-on port {} {{ 127.0.0.1; }};\n{} }};\n{}",
            key_file() + &self.extra_config,
            self.address.port(),
            self.options,
            self.zones_for_bind(directory, &options)
        )
    }

    fn knot(&self, directory: &str) -> String {
        let at = |at: &SocketAddr| format!("{}@{}", at.ip(), at.port());
        // By default, Knot ends a transfer if a busy client reads nothing for 500 ms.
        let mut text = format!(
            "server:\n  listen: {}\n  rundir: {directory:?}\n  tcp-io-timeout: 20000\n  \
             udp-workers: 1\n  tcp-workers: 1\n  background-workers: 1\n\
             log:\n  - target: stderr\n    any: info\ndatabase:\n  storage: {directory:?}\n\
             key:\n  - id: {KEY}\n    algorithm: hmac-sha256\n    secret: {SECRET}\n\
             acl:\n  - id: all\n    key: {KEY}\n    action: [transfer, notify]\nremote:\n",
            at(&self.address)
        );
        let mut options =
            format!("    storage: {directory:?}\n    acl: all\n    zonefile-sync: -1\n");
        let remotes = self.primaries.iter().map(|at| ("master", at));
        for (id, (role, address)) in
            remotes.chain(self.notify.iter().map(|at| ("notify", at))).enumerate()
        {
            let _ = writeln!(text, "  - id: r{id}\n    address: {}\n    key: {KEY}", at(address));
            let _ = writeln!(options, "    {role}: r{id}");
        }
        if self.primaries.is_empty() {
            options += "    zonefile-load: difference\n";
        }
        let (top, more) = (&self.extra_config, &self.zone_options);
        let _ = write!(text, "template:\n  - id: default\n{options}zone:\n{top}");
        self.zones.iter().fold(text, |text, zone| text + &format!("  - domain: {zone}\n{more}"))
    }

    fn nsd(&self, directory: &str) -> String {
        let at = |at: &SocketAddr| format!("{}@{}", at.ip(), at.port());
        let mut options =
            format!("  provide-xfr: 127.0.0.0/8 {KEY}\n  allow-notify: 127.0.0.0/8 {KEY}\n");
        options.extend(
            self.primaries.iter().map(|primary| format!("  request-xfr: {} {KEY}\n", at(primary))),
        );
        options.extend(
            self.notify.iter().map(|secondary| format!("  notify: {} {KEY}\n", at(secondary))),
        );
        let text = format!(
            "server:\n  ip-address: {}\n  username: \"\"\n  chroot: \"\"\n  database: \"\"\n  zonesdir: {directory:?}\n  \
             pidfile: \"\"\n  zonelistfile: \"{directory}/list\"\n  xfrdfile: \"{directory}/xfrd\"\n  xfrdir: {directory:?}\n  \
             verbosity: 2\n  xfrd-reload-timeout: 0\n  zonefiles-write: 0\n  rrl-ratelimit: 0\n\
             remote-control:\n  control-enable: no\n\
             key:\n  name: {KEY}\n  algorithm: hmac-sha256\n  secret: {SECRET:?}\n",
            at(&self.address)
        );
        let zone = |zone| format!("zone:\n  name: {zone}\n  zonefile: {zone}.zone\n{options}");
        text + &self.zones.iter().map(zone).collect::<String>()
    }

    fn power_dns(&self, directory: &str) -> String {
        let list = |all: &[SocketAddr], end: &str| -> String {
            all.iter().map(|at| format!("{at}{end}")).collect()
        };
        let options = match self.primaries.is_empty() {
            true => "type master;".to_owned(),
            false => format!("type slave; masters {{ {} }};", list(&self.primaries, "; ")),
        };
        std::fs::write(self.path("zones"), self.zones_for_bind(directory, &options))
            .expect("the directory is writable");
        format!(
            "launch=bind\nbind-config={directory}/zones\nlocal-address={}\nquery-local-address={}\nsocket-dir={directory}\n\
             primary=yes\nsecondary=yes\nonly-notify=\nalso-notify={}\nsecurity-poll-suffix=\nxfr-cycle-interval=1\n\
             cache-ttl=0\nquery-cache-ttl=0\nnegquery-cache-ttl=0\ndistributor-threads=1\nsigning-threads=1\n\
             write-pid=no\ndisable-syslog=yes\nloglevel=6\n",
            self.address,
            self.address.ip(),
            list(&self.notify, ",")
        )
    }
}

impl Drop for NameServer {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("----- {:?}\n{}", self.vendor, self.log());
        }
        self.stop();
    }
}
