//! Separate hosts for nodes: one network namespace each, on a shared bridge. The links between the hosts can be cut,
//! redirected and repaired.
//!
//! ```text
//!   the test, in its own namespace, 10.77.0.254 on the bridge
//!      |-- n1 10.77.0.1      cutting off n1 drops its packets to and from n2 and n3;
//!      |-- n2 10.77.0.2      the test still reaches all three
//!      |-- n3 10.77.0.3
//! ```

use crate::node::RAFT_PORT;
use crate::programs;
use std::fs::File;
use std::io::Write as _;
use std::io::{Read as _, Seek as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Environment variable that marks a process as already running in its own namespaces.
const INSIDE: &str = "GSLB_TESTS_INSIDE";

/// A script that creates and removes each kind of kernel object that the hosts need, to check that this is permitted.
const CAPABILITY_CHECK: &str = "ip link add lab type bridge && ip netns add gslb-trial-$$ && \
    ip link add host type veth peer name eth0 netns gslb-trial-$$ && \
    ip netns exec gslb-trial-$$ nft add table ip detour && mount -t tmpfs trial /mnt; done=$?; \
    ip netns del gslb-trial-$$; exit $done";

/// The nftables tables of each host: filters for cut links and blocked ports, and NAT for redirecting new connections.
const TABLES: &str = "table ip lab { \
        chain in { type filter hook input priority 0; }; \
        chain out { type filter hook output priority 0; }; \
    }; \
    table ip detour { chain out { type nat hook output priority -100; }; }; \
    table ip blind { \
        set ports { type inet_service; }; \
        chain out { type filter hook output priority 0; tcp dport @ports drop; }; \
    }";

/// Network namespaces on a bridge. Dropping this value deletes the namespaces.
#[derive(Debug)]
pub struct Hosts {
    names: Vec<String>,
}

impl Hosts {
    /// Reruns the current test in its own namespaces. Returns `Some` in that inner process, which should continue with
    /// the test, and `None` in the outer process. Fails if namespaces are not permitted or a program in `needed` is
    /// missing.
    pub fn enter(needed: &[&str]) -> Option<()> {
        if Self::is_inside() {
            return Some(());
        }
        programs::need(needed);

        let test = programs::current_test_name();
        let mut command = Self::rerun().unwrap_or_else(|reason| programs::lacking(&reason));
        let mut report = tempfile::tempfile().expect("a temporary file can be created");
        // A pipe would stay open for as long as any process that the test has left behind.
        command.stdout(report.try_clone().expect("a file can be shared"));
        let status = command.args([&test, "--exact", "--nocapture"]).status();

        let mut output = String::new();
        report
            .rewind()
            .and_then(|()| report.read_to_string(&mut output))
            .expect("the output is text");
        print!("{output}");
        assert!(
            status.is_ok_and(|status| status.success()),
            "{test} failed in its namespace; see its output above"
        );
        assert!(
            output.contains("test result: ok. 1 passed;"),
            "{test} did not run in its namespace"
        );
        None
    }

    /// Returns whether this process already has its own network and mount namespaces. If so, brings the loopback
    /// interface up.
    pub fn is_inside() -> bool {
        let inside = std::env::var_os(INSIDE).is_some();
        if inside {
            ip("link set lo up");
        }
        inside
    }

    /// Returns a command that runs this binary in new network and mount namespaces.
    pub fn rerun() -> Result<Command, String> {
        if let Some(reason) = programs::missing(&["ip", "unshare", "nft"]) {
            return Err(reason);
        }
        let tried = Command::new("unshare")
            .args(["--net", "--mount", "sh", "-c", CAPABILITY_CHECK])
            .output();
        if !tried.is_ok_and(|output| output.status.success()) {
            return Err(
                "network namespaces need root, with CAP_SYS_ADMIN and CAP_NET_ADMIN".to_owned()
            );
        }
        let this = std::env::current_exe().expect("the path of the test binary is known");
        let mut command = Command::new("unshare");
        command.args(["--net", "--mount", "--"]).arg(this).env(INSIDE, "1");
        Ok(command)
    }

    pub fn new(count: usize) -> Self {
        assert!((1..=9).contains(&count), "1 to 9 hosts");
        ip("link add lab type bridge");
        ip("addr add 10.77.0.254/24 dev lab");
        ip("link set lab up");
        let process = std::process::id();
        let mut hosts = Self { names: Vec::new() };
        for number in 1..=count {
            let name = format!("gslb-{process}-{number}");
            ip(&format!("netns add {name}"));
            hosts.names.push(name.clone());
            ip(&format!("link add host{number} type veth peer name eth0 netns {name}"));
            ip(&format!("link set host{number} master lab up"));
            ip(&format!("-n {name} addr add 10.77.0.{number}/24 dev eth0"));
            ip(&format!("-n {name} link set eth0 up"));
            ip(&format!("-n {name} link set lo up"));
            hosts.nft(number - 1, TABLES);
        }
        hosts
    }

    pub fn address(&self, index: usize) -> IpAddr {
        IpAddr::V4(Ipv4Addr::new(10, 77, 0, index as u8 + 1))
    }

    /// Returns the address of the test's own host on the bridge.
    pub fn own_address(&self) -> IpAddr {
        IpAddr::V4(Ipv4Addr::new(10, 77, 0, 254))
    }

    pub fn name(&self, index: usize) -> &str {
        &self.names[index]
    }

    /// Isolates a host by dropping all packets between it and the other hosts.
    pub fn cut(&self, index: usize) {
        for other in (0..self.names.len()).filter(|other| *other != index) {
            let (own, other_address) = (self.address(index), self.address(other));
            self.nft(index, &format!("add rule ip lab in ip saddr {other_address} drop"));
            self.nft(other, &format!("add rule ip lab in ip saddr {own} drop"));
        }
    }

    /// Drops packets from host `from` to the Raft port of host `to`, on new and on existing connections. Requests from
    /// `to` to `from` still work.
    pub fn cut_one_way(&self, from: usize, to: usize) {
        let from = self.address(from);
        self.nft(to, &format!("add rule ip lab in ip saddr {from} tcp dport {RAFT_PORT} drop"));
    }

    /// Redirects Raft connections from host `from` to host `to` through a proxy on the test's host.
    ///
    /// Existing connections are reset.
    pub fn redirect(&self, from: usize, to: usize, proxy: SocketAddr) {
        let selector = format!("ip daddr {} tcp dport {RAFT_PORT}", self.address(to));
        self.nft(from, &format!("add rule ip detour out {selector} dnat to {proxy}"));
        self.nft(from, &format!("add rule ip lab out {selector} reject with tcp reset"));
    }

    /// Blocks or unblocks all TCP packets that a host sends to one port. Only the port of `to` is used, so the block
    /// applies to every destination address.
    pub fn set_blocked(&self, index: usize, to: SocketAddr, blocked: bool) {
        let verb = if blocked { "add" } else { "delete" };
        self.nft(index, &format!("{verb} element ip blind ports {{ {} }}", to.port()));
    }

    /// Adds a firewall rule to a host. `rule` is the chain (`in` or `out`), followed by an nft match and action.
    pub fn filter(&self, index: usize, rule: &str) {
        self.nft(index, &format!("add rule ip lab {rule}"));
    }

    /// Makes a host silently drop the packets over `mtu` bytes in both directions. Call this before any connection exists.
    pub fn black_hole(&self, index: usize, mtu: usize) {
        // Turn off segmentation offload, with which the filters would see many packets as one.
        ip("link set lab gso_max_segs 1");
        self.names.iter().for_each(|name| ip(&format!("-n {name} link set eth0 gso_max_segs 1")));
        self.filter(index, &format!("in iifname eth0 meta length > {mtu} drop"));
        self.filter(index, &format!("out oifname eth0 meta length > {mtu} drop"));
    }

    pub fn repair(&self) {
        for index in 0..self.names.len() {
            self.nft(index, "flush table ip lab");
            self.nft(index, "flush table ip detour");
        }
    }

    /// Mounts a tmpfs of `mib` MiB on a directory. The mount disappears with the test's namespace.
    pub fn mount_disk(directory: &Path, mib: u32) {
        std::fs::create_dir_all(directory).expect("the node's directory is writable");
        let size = format!("size={mib}m");
        let mut mount = Command::new("mount");
        let status = mount.args(["-t", "tmpfs", "-o", &size, "gslb"]).arg(directory).status();
        assert!(status.is_ok_and(|status| status.success()), "a tmpfs of {mib} MiB");
    }

    /// Writes a file that takes all free space of a small disk, and returns its path.
    pub fn fill_disk(directory: &Path) -> PathBuf {
        let ballast = directory.join("ballast");
        let mut file = File::create(&ballast).expect("the ballast file can be created");
        let block = vec![0_u8; 256 << 10];
        while file.write_all(&block).is_ok() {}
        ballast
    }

    fn nft(&self, index: usize, rule: &str) {
        ip(&format!("netns exec {} nft {rule}", self.names[index]));
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        for name in &self.names {
            let _ = Command::new("ip").args(["netns", "del", name]).status();
        }
    }
}

/// Runs `ip` with the given arguments, and panics if it fails.
pub fn ip(line: &str) {
    let status = Command::new("ip").args(line.split(' ')).status();
    assert!(status.is_ok_and(|status| status.success()), "ip {line}");
}
