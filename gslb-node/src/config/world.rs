//! Checks `node.toml` against the machine that the node will run on.

use geo::PlaceTable;
use gslb_consensus::raft::is_in_use;
use gslb_identity::Identity;
use gslb_model::document::input::{Reading, text_of};
use gslb_model::{Fault, Faults};
use socket2::{Domain, Protocol, Socket, Type};
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::Path;

use super::node_config::NodeConfig;
use super::query_logs::DnstapTo;

/// Returns every problem with ports, directories, the identity or GeoIP databases that would prevent the node from
/// starting. If the node is running, ports that are in use are assumed to be its own.
pub fn check_world(config: &NodeConfig) -> Faults {
    let mut faults = Faults::default();
    check_sockets(config, is_in_use(&config.data), &mut faults);
    let mut folders = vec![("data", &config.data)];
    folders.extend(config.query_log.iter().map(|log| ("query_log.dir", &log.files.dir)));
    if let Some(DnstapTo::Files(files)) = config.dnstap.as_ref().map(|dnstap| &dnstap.to) {
        folders.push(("dnstap.dir", &files.dir));
    }
    for (path, folder) in folders {
        if let Err(error) = could_be_written(folder) {
            faults.add(path, format!("cannot write to the directory {}: {error}", folder.display()));
        }
    }
    match Identity::load(&config.identity) {
        Ok(identity) => {
            if let Err(error) = identity.cluster_key() {
                faults.add("identity", error.to_string());
            }
            for error in identity.check_private() {
                faults.add("identity", error.to_string());
            }
            if config.name.as_ref().is_some_and(|name| *name != identity.name) {
                faults.add(
                    "name",
                    format!("the identity directory belongs to a node named {}", identity.name),
                );
            }
        }
        Err(error) => faults.add("identity", error.to_string()),
    }
    check_advertised(config, &mut faults);
    if let Some(why) = config.probe_certificate.as_ref().and_then(|own| own.load().err()) {
        faults.add("probes", why);
    }
    if let Some(why) = config.dns.tls.as_ref().and_then(|tls| tls.files.load().err()) {
        faults.add("dns.tls", why);
    }
    if let Err(error) = PlaceTable::load(&config.databases) {
        faults.add("place.databases", error.to_string());
    }
    for fault in &mut faults.0 {
        locate(fault, config);
    }
    faults
}

/// Checks that each advertised address points to its listener, as far as that can be verified locally.
fn check_advertised(config: &NodeConfig, faults: &mut Faults) {
    let (api, raft) = (&config.api, &config.raft);
    if api.advertise == raft.advertise && raft.listen.port() != 0 {
        let what = format!("{} is also used by api.advertise", api.advertise);
        faults.add("raft.advertise", what);
    }
    for (path, listen, advertise) in [
        ("api.advertise", api.listen, &api.advertise),
        ("raft.advertise", raft.listen, &raft.advertise),
    ] {
        // Only compare the ports if the IPs match. On another address, a different port may be forwarded here.
        let told = advertise.parse::<SocketAddr>().ok().filter(|told| told.ip() == listen.ip());
        if told.is_some_and(|told| told.port() != listen.port()) {
            let what =
                format!("other nodes will use {advertise}, but this node listens on {listen}");
            faults.add(path, what);
        }
    }
}

fn check_sockets(config: &NodeConfig, runs: bool, faults: &mut Faults) {
    let bindable = |address: SocketAddr, kind: Type| match bindable(address, kind) {
        Err(error) if runs && error.kind() == io::ErrorKind::AddrInUse => Ok(()),
        said => said,
    };
    for address in &config.dns.listen {
        for (kind, word) in [(Type::DGRAM, "UDP"), (Type::STREAM, "TCP")] {
            if let Err(error) = bindable(*address, kind) {
                let why = in_words(&error);
                let taken =
                    error.kind() == io::ErrorKind::AddrInUse && address.ip().is_unspecified();
                let what = if taken {
                    // A local stub resolver often holds port 53 on one loopback address.
                    format!("{why}, on at least one address: list single addresses instead")
                } else {
                    why
                };
                faults.add("dns.listen", format!("{word} {address}: {what}"));
            }
        }
    }
    for address in config.dns.tls.iter().flat_map(|tls| &tls.listen) {
        if let Err(error) = bindable(*address, Type::STREAM) {
            faults.add("dns.tls.listen", format!("TCP {address}: {}", in_words(&error)));
        }
    }
    for router in config.anycast.iter().flat_map(|anycast| &anycast.routers) {
        let own = router.local_address.map(|own| SocketAddr::new(own, 0));
        if let Some(error) = own.and_then(|own| bindable(own, Type::STREAM).err()) {
            let what =
                format!("local_address of router {}: {}", router.address.ip(), in_words(&error));
            faults.add("anycast.routers", what);
        }
    }
    let plain = config.api.plain.map(|address| ("api.plain", address));
    let listeners = [("api.listen", config.api.listen), ("raft.listen", config.raft.listen)];
    for (path, address) in listeners.into_iter().chain(plain) {
        if let Err(error) = bindable(address, Type::STREAM) {
            // This is common on cloud machines, whose public address is translated by NAT.
            let is_elsewhere = error.kind() == io::ErrorKind::AddrNotAvailable;
            let hint = if is_elsewhere && path != "api.plain" {
                format!(
                    "; if the network translates it, listen on the machine's own address and add \
                     advertise = \"{address}\""
                )
            } else {
                String::new()
            };
            faults.add(path, format!("TCP {address}: {}{hint}", in_words(&error)));
        }
    }
}

/// Returns whether the kernel denies this process ICMP sockets. Monitors of kind `icmp` then produce no result.
pub fn may_not_ping() -> bool {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::ICMPV4));
    socket.is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
}

/// Returns whether `address` (`host:port`) has an IP that this machine lacks. Returns `false` for a host name.
pub fn is_elsewhere(address: &str) -> bool {
    let address = address.parse::<SocketAddr>().map(|at| SocketAddr::new(at.ip(), 0));
    let bound = address.ok().and_then(|at| bindable(at, Type::DGRAM).err());
    bound.is_some_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable)
}

/// Checks that `address` can be bound for UDP and TCP, and releases it again.
pub fn try_bind(address: SocketAddr) -> io::Result<()> {
    bindable(address, Type::DGRAM)?;
    bindable(address, Type::STREAM)
}

fn bindable(address: SocketAddr, kind: Type) -> io::Result<()> {
    let protocol = if kind == Type::DGRAM { Protocol::UDP } else { Protocol::TCP };
    let socket = Socket::new(Domain::for_address(address), kind, Some(protocol))?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    if kind == Type::STREAM {
        socket.set_reuse_address(true)?;
    }
    socket.bind(&address.into())?;
    // With `SO_REUSEADDR`, a conflict between two TCP sockets may only show up in `listen`.
    if kind == Type::STREAM { socket.listen(1) } else { Ok(()) }
}

/// Describes a bind error for operators, with a remedy if one is known.
pub fn in_words(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::AddrInUse => "another program already uses this port".to_owned(),
        io::ErrorKind::AddrNotAvailable => "this machine does not have this address".to_owned(),
        io::ErrorKind::PermissionDenied => {
            "permission denied: ports below 1024 need CAP_NET_BIND_SERVICE".to_owned()
        }
        _ => error.to_string(),
    }
}

/// Checks that files can be created in `dir`. Creates the directory if it does not exist.
pub fn writable(folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    tempfile::tempfile_in(folder).map(drop)
}

/// Checks that `dir` is writable or could be created, without leaving anything on disk.
fn could_be_written(folder: &Path) -> io::Result<()> {
    let there = folder.ancestors().find(|f| f.exists() || f.as_os_str().is_empty());
    match there {
        Some(there) if there.as_os_str().is_empty() => tempfile::tempfile_in(".").map(drop),
        Some(there) => tempfile::tempfile_in(there).map(drop),
        None => Err(io::ErrorKind::NotFound.into()),
    }
}

/// Adds the file name, and the line of the affected field, to a diagnostic.
fn locate(fault: &mut Fault, config: &NodeConfig) {
    fault.file = Some(config.file.display().to_string());
    let text = text_of(fs::read(&config.file).unwrap_or_default());
    fault.line = line_of(&text, &fault.path);
}

/// Returns the line on which the value of a field path such as `dns.listen` starts.
pub(super) fn line_of(text: &str, path: &str) -> Option<u32> {
    let table = Reading::new(text, None).parse();
    let mut keys = path.split('.');
    let mut value = table.get_ref().get(keys.next()?)?;
    for key in keys {
        value = value.get_ref().as_table()?.get(key)?;
    }
    let before = text.get(..value.span().start)?;
    u32::try_from(before.matches('\n').count() + 1).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_identity::{Authority, ClusterKey};
    use std::net::{TcpListener, UdpSocket};

    /// A configuration whose listeners use ports chosen by the operating system.
    const FREE: &str = "[dns]\nlisten = [\"127.0.0.1:0\"]\n[api]\nlisten = \"127.0.0.1:0\"\n[raft]\nlisten = \"127.0.0.1:0\"\n";

    fn folder_with_identity() -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::create("lab").unwrap();
        let node = authority.issue_node(1, "n1", true, &[]).unwrap();
        node.save(&folder.path().join("identity")).unwrap();
        folder
    }

    fn check(folder: &Path, text: &str) -> Vec<String> {
        let file = folder.join("node.toml");
        fs::write(&file, text).unwrap();
        let faults = check_world(&super::super::load(&file).unwrap());
        let prefix = file.display().to_string();
        faults.0.iter().map(|f| f.to_string().replace(&prefix, "node.toml")).collect()
    }

    #[test]
    fn a_good_file_on_a_good_machine_has_no_faults() {
        let folder = folder_with_identity();
        assert_eq!(check(folder.path(), &format!("name = \"n1\"\n{FREE}")), [""; 0]);
        assert!(!folder.path().join("data").exists(), "checking leaves nothing behind");
    }

    #[test]
    fn what_others_are_told_must_lead_to_the_listener() {
        let folder = folder_with_identity();
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let text = |api: &str, raft: &str| {
            format!(
                "[dns]\nlisten = [\"127.0.0.1:0\"]\n[api]\nlisten = \"127.0.0.1:0\"\nadvertise = \"{api}\"\n\
                 [raft]\nlisten = \"127.0.0.1:{port}\"\nadvertise = \"{raft}\"\n"
            )
        };
        let found = check(folder.path(), &text("a.example.net:8053", "a.example.net:8053"));
        assert_eq!(
            found,
            ["node.toml:8: raft.advertise: a.example.net:8053 is also used by api.advertise"]
        );
        // The port was changed in `listen` but not in `advertise`.
        let found = check(folder.path(), &text("a.example.net:8053", "127.0.0.1:1"));
        let told = format!(
            "node.toml:8: raft.advertise: other nodes will use 127.0.0.1:1, but this node listens on 127.0.0.1:{port}"
        );
        assert_eq!(found, [told]);
        let behind_nat = text("a.example.net:8053", "192.0.2.1:8054");
        assert_eq!(check(folder.path(), &behind_nat), [""; 0]);
    }

    #[test]
    fn keys_that_others_may_read_are_named() {
        use std::os::unix::fs::PermissionsExt;
        let folder = folder_with_identity();
        let identity = folder.path().join("identity");
        ClusterKey::create().unwrap().save(&identity).unwrap();
        assert_eq!(check(folder.path(), FREE), [""; 0]);
        for name in ["cluster.key", "node.key"] {
            let mode = |bits| fs::Permissions::from_mode(bits);
            fs::set_permissions(identity.join(name), mode(0o640)).unwrap();
            let found = check(folder.path(), FREE);
            assert_eq!(found.len(), 1, "{found:?}");
            assert!(found[0].contains(name) && found[0].contains("chmod 600"), "{found:?}");
            fs::set_permissions(identity.join(name), mode(0o600)).unwrap();
        }
    }

    #[test]
    fn what_the_machine_does_not_give_is_named_with_its_line() {
        let folder = folder_with_identity();
        let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
        let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
        let (udp, tcp_address) = (udp.local_addr().unwrap(), tcp.local_addr().unwrap());
        fs::write(folder.path().join("file"), "").unwrap();
        let text = format!(
            "name = \"n2\"\ndata = \"file/data\"\n[dns]\nlisten = [\"{udp}\"]\n[api]\nlisten = \"{tcp_address}\"\n\
             [raft]\nlisten = \"192.0.2.1:1\"\n[place]\ndatabases = [\"none.mmdb\"]\n"
        );
        let found = check(folder.path(), &text);
        let starts = [
            format!("node.toml:4: dns.listen: UDP {udp}: another program"),
            format!("node.toml:6: api.listen: TCP {tcp_address}: another program"),
            "node.toml:8: raft.listen: TCP 192.0.2.1:1: this machine does not have this address"
                .to_owned(),
            "node.toml:2: data: cannot write to the directory ".to_owned(),
            "node.toml:1: name: the identity directory belongs to a node named n1".to_owned(),
            "node.toml:10: place.databases: ".to_owned(),
        ];
        for start in &starts {
            assert!(found.iter().any(|f| f.starts_with(start)), "{start} in {found:#?}");
        }
        assert_eq!(found.len(), starts.len(), "{found:#?}");
    }
}
