//! One `gslb-node` under test, with its directory, address and process.

use crate::process::Process;
use crate::programs;
use std::fmt::Write as _;
use std::io::{Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

pub const API_PORT: u16 = 8053;
pub const RAFT_PORT: u16 = 8054;
/// Port of the plain HTTP listener for metrics and readiness.
pub const PLAIN_PORT: u16 = 9153;
/// DNS port for tests that do not need port 53.
pub const DNS_PORT: u16 = 5353;

const KEEPS_HEALTH: &str = "when_stale = \"serve\"\n";

/// Removes the `when_stale` of [`Node::write_config`] from a `node.toml`. The node then fails over without a quorum.
pub fn with_failover(text: &str) -> String {
    text.replace(KEEPS_HEALTH, "")
}

#[derive(Debug)]
pub struct Node {
    pub name: String,
    /// The node's directory, with its identity, data, `node.toml` and log.
    pub directory: PathBuf,
    /// The binary that is used for the node's next start.
    pub program: PathBuf,
    /// The network namespace that the node runs in. If `None`, the node runs in the test's namespace.
    pub host: Option<String>,
    /// The node's Raft timer preset, as in `[raft] timers`.
    pub timers: &'static str,
    /// A libfaketime file with the clock offset for the node's next start. If `None`, the node has the correct time.
    pub clock: Option<PathBuf>,
    /// Additional environment variables for the node's next start.
    pub environment: Vec<(String, String)>,
    address: IpAddr,
    dns_port: u16,
    /// Size of a small separate disk for the node's data, in MiB. If `None`, the data is stored in the node's
    /// directory.
    ///
    /// The disk is a tmpfs. If the test runs in a mount namespace, the disk is mounted there and survives restarts of
    /// the node. Otherwise the node gets a private mount namespace, and the disk is empty at each start.
    pub disk_mib: Option<u32>,
    process: Option<Process>,
    /// The API address and token file with which the node joins a cluster. `None` if the node already has an identity.
    pub joins: Option<(String, PathBuf)>,
}

impl Node {
    /// Creates a node whose identity is in `directory`, without starting it.
    pub fn new(name: &str, directory: PathBuf, address: IpAddr, dns_port: u16) -> Self {
        Self {
            name: name.to_owned(),
            directory,
            program: programs::gslb_node(),
            host: None,
            timers: "patient",
            clock: None,
            environment: Vec::new(),
            address,
            dns_port,
            disk_mib: None,
            process: None,
            joins: None,
        }
    }

    /// Returns the path at which other processes can access the node's small disk.
    pub fn disk(&mut self) -> PathBuf {
        let inside = self.directory.join("data");
        if self.host.is_some() {
            return inside;
        }
        let inside =
            inside.strip_prefix("/").expect("the directory is an absolute path").to_owned();
        Path::new("/proc").join(self.process().id().to_string()).join("root").join(inside)
    }

    pub fn dns(&self) -> SocketAddr {
        SocketAddr::new(self.address, self.dns_port)
    }

    pub fn address(&self) -> IpAddr {
        self.address
    }

    pub fn api(&self) -> String {
        SocketAddr::new(self.address, API_PORT).to_string()
    }

    /// Returns the address for metrics and readiness. It is a loopback address, inside the node's network namespace if
    /// it has one.
    pub fn plain(&self) -> SocketAddr {
        let own = IpAddr::V4(Ipv4Addr::LOCALHOST);
        SocketAddr::new(self.host.as_ref().map_or(self.address, |_| own), PLAIN_PORT)
    }

    /// Sends a plain HTTP GET request to the node, and returns the status line and the body.
    pub fn get(&self, path: &str) -> (String, String) {
        let mut stream = TcpStream::connect(self.plain()).expect("the node listens");
        let request = format!("GET {path} HTTP/1.0\r\nhost: {}\r\n\r\n", self.plain());
        stream.write_all(request.as_bytes()).expect("the node reads");
        let mut text = String::new();
        stream.read_to_string(&mut text).expect("the node answers");
        let (head, body) = text.split_once("\r\n\r\n").expect("a head and a body");
        (head.lines().next().unwrap_or_default().to_owned(), body.to_owned())
    }

    /// Returns the node's metrics, or `None` if the node does not listen. A node on its own host needs curl.
    pub fn metrics(&self) -> Option<String> {
        let Some(host) = &self.host else {
            TcpStream::connect(self.plain()).ok()?;
            return Some(self.get("/metrics").1);
        };
        let url = format!("http://{}/metrics", self.plain());
        let curl = Command::new("ip").args(["netns", "exec", host, "curl", "-s", &url]).output();
        let output = curl.expect("curl can be started");
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
    }

    pub fn raft(&self) -> String {
        SocketAddr::new(self.address, RAFT_PORT).to_string()
    }

    pub fn config(&self) -> PathBuf {
        self.directory.join("node.toml")
    }

    /// Writes the node's `node.toml`, with one DNS worker and a short `stale_after`. Without a quorum, the node keeps
    /// the committed health, so that a test can tell what was committed.
    pub fn write_config(&self, geoip_files: &[PathBuf]) {
        let mut text = format!(
            "name = {:?}\nidentity = \".\"\ndata = \"data\"\nstale_after = \"3s\"\n\n\
             [dns]\n{KEEPS_HEALTH}listen = [\"{}\"]\nworkers = 1\n\n\
             [api]\nlisten = \"{}\"\nplain = \"{}\"\n\n\
             [raft]\nlisten = \"{}\"\ntimers = \"{}\"\n",
            self.name,
            self.dns(),
            self.api(),
            self.plain(),
            self.raft(),
            self.timers
        );
        if !geoip_files.is_empty() {
            let places: Vec<String> = geoip_files.iter().map(|p| format!("{p:?}")).collect();
            let _ = write!(text, "\n[place]\ndatabases = [{}]\n", places.join(", "));
        }
        if self.disk_mib.is_some() {
            text.push_str("\n[space]\nlow_mib = 16\nshort_mib = 10\nstop_mib = 5\n");
            // A backup during a disk fault would add its own warning, until its retry a minute later.
            text.push_str("\n[backup]\nenabled = false\n");
        }
        std::fs::write(self.config(), text).expect("the node's directory is writable");
    }

    /// Configures the node as an observer with the upstream nodes `from`. Without its own GeoIP files, it receives them
    /// from upstream.
    pub fn observe(&self, from: &[String], geoip_files: &[PathBuf]) {
        self.write_config(geoip_files);
        // An observer of the previous release needs this line.
        let places = if geoip_files.is_empty() { "\n[place]\nfrom = \"feed\"\n" } else { "" };
        self.edit_config(|text| format!("{text}\n[observe]\nfrom = {from:?}\n{places}"));
    }

    /// Edits the node's `node.toml`. The change takes effect at the next start.
    #[track_caller]
    pub fn edit_config(&self, change: impl FnOnce(&str) -> String) {
        let text = std::fs::read_to_string(self.config()).expect("the node has a file");
        let new = change(&text);
        assert_ne!(new, text, "nothing was changed");
        std::fs::write(self.config(), new).expect("the node's directory is writable");
    }

    pub fn start(&mut self) {
        assert!(self.process.is_none(), "{} is already running", self.name);
        let mut command = match (&self.host, self.disk_mib) {
            (None, None) => Command::new("env"),
            (Some(host), _) => {
                let mut command = Command::new("ip");
                command.args(["netns", "exec", host, "env"]);
                command
            }
            (None, Some(mib)) => {
                let data = self.directory.join("data");
                std::fs::create_dir_all(&data).expect("the node's directory is writable");
                let data = data.display();
                let script = format!("mount -t tmpfs -o size={mib}m gslb '{data}' && exec \"$@\"");
                let mut command = Command::new("unshare");
                command.args(["--mount", "sh", "-c", &script, "sh", "env"]);
                command
            }
        };
        command.args(self.clock.iter().flat_map(|file| wrong_clock(file))).arg(&self.program);
        command.arg("--end-with-stdin").arg("--config").arg(self.config());
        if let Some((address, token)) = &self.joins {
            command.args(["--join", address, "--token-file"]).arg(token);
        }
        command.envs(self.environment.iter().cloned());
        // Use a separate process group, so that a frozen node stays frozen. When the shell that started the tests
        // exits, the kernel wakes the stopped processes in its group. The node cannot outlive the test, because it
        // exits when its stdin closes.
        command.process_group(0);
        self.process = Some(Process::start(&self.name, &mut command, &self.log_path()));
    }

    #[track_caller]
    pub fn restart_with(&mut self, change: impl FnOnce(&str) -> String) {
        assert_eq!(self.stop(), Some(0), "{} exits successfully", self.name);
        self.edit_config(change);
        self.start();
    }

    /// Restarts the node with another line in `[dns]`. A `when_stale` replaces that of [`Self::write_config`].
    #[track_caller]
    pub fn restart_with_dns(&mut self, line: &str) {
        self.restart_with(|text| {
            let text =
                if line.contains("when_stale") { with_failover(text) } else { text.to_owned() };
            text.replacen("[dns]\n", &format!("[dns]\n{line}\n"), 1)
        });
    }

    pub fn process(&mut self) -> &mut Process {
        self.process.as_mut().expect("the node is running")
    }

    pub fn kill(&mut self) {
        drop(self.process.take());
    }

    pub fn stop(&mut self) -> Option<i32> {
        let mut process = self.process.take().expect("the node is running");
        process.stop().code()
    }

    pub fn log(&self) -> String {
        std::fs::read_to_string(self.log_path()).unwrap_or_default()
    }

    pub fn log_path(&self) -> PathBuf {
        self.directory.join("log.txt")
    }
}

/// Returns a command that runs a program with the clock offset in a libfaketime file, if there is one.
pub fn with_clock(program: &Path, clock: Option<&Path>) -> Command {
    let mut command = Command::new(program);
    for variable in clock.into_iter().flat_map(wrong_clock) {
        command.envs(variable.split_once('='));
    }
    command
}

/// Returns the libfaketime environment that falsifies a process's wall clock. The monotonic clock stays correct.
fn wrong_clock(file: &Path) -> [String; 6] {
    [
        format!("LD_PRELOAD={}", programs::libfaketime()),
        format!("FAKETIME_TIMESTAMP_FILE={}", file.display()),
        // Reread the file every second, so that the clock can jump while the process runs.
        "FAKETIME_CACHE_DURATION=1".to_owned(),
        "FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned(),
        "FAKETIME_DONT_RESET=1".to_owned(),
        "NO_FAKE_STAT=1".to_owned(),
    ]
}
