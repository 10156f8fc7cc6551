//! Checks `node.toml` against the machine that the node will run on.

use geo::PlaceTable;
use gslb_consensus::raft::is_in_use;
use gslb_identity::Identity;
use gslb_model::document::input::DocumentParser;
use gslb_model::encoding::decode_text;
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
pub fn check_environment(config: &NodeConfig) -> Faults {
    let mut errors = Faults::default();
    let identity = Identity::load(&config.identity);
    let is_witness = identity.as_ref().is_ok_and(|identity| identity.witness);
    match if is_witness { config.clone().for_witness() } else { Ok(config.clone()) } {
        Ok(config) => check_sockets(&config, is_in_use(&config.data), &mut errors),
        Err(reason) => errors.add("identity", reason),
    }
    let mut dirs = vec![("data", &config.data)];
    dirs.extend(config.query_log.iter().map(|log| ("query_log.dir", &log.files.dir)));
    if let Some(DnstapTo::Files(files)) = config.dnstap.as_ref().map(|dnstap| &dnstap.to) {
        dirs.push(("dnstap.dir", &files.dir));
    }
    for (path, dir) in dirs {
        if let Err(error) = check_writable(dir) {
            errors.add(path, format!("cannot write to the directory {}: {error}", dir.display()));
        }
    }
    match identity {
        Ok(identity) => {
            if let Err(error) = identity.cluster_key() {
                errors.add("identity", error.to_string());
            }
            for error in identity.check_private() {
                errors.add("identity", error.to_string());
            }
            if config.name.as_ref().is_some_and(|name| *name != identity.name) {
                errors.add(
                    "name",
                    format!("the identity directory belongs to a node named {}", identity.name),
                );
            }
        }
        Err(error) => errors.add("identity", error.to_string()),
    }
    check_advertised(config, &mut errors);
    if let Some(reason) = config.probe_certificate.as_ref().and_then(|own| own.load().err()) {
        errors.add("probes", reason);
    }
    if let Some(reason) = config.dns.tls.as_ref().and_then(|tls| tls.files.load().err()) {
        errors.add("dns.tls", reason);
    }
    if let Err(error) = PlaceTable::load(&config.databases) {
        errors.add("place.databases", error.to_string());
    }
    for diagnostic in &mut errors.0 {
        locate(diagnostic, config);
    }
    errors
}

/// Checks that each advertised address points to its listener, as far as that can be verified locally.
fn check_advertised(config: &NodeConfig, errors: &mut Faults) {
    let (api, raft) = (&config.api, &config.raft);
    if api.advertise == raft.advertise && raft.listen.port() != 0 {
        let message = format!("{} is also used by api.advertise", api.advertise);
        errors.add("raft.advertise", message);
    }
    for (path, listen, advertise) in [
        ("api.advertise", api.listen, &api.advertise),
        ("raft.advertise", raft.listen, &raft.advertise),
    ] {
        // Compare the ports only if the advertised IP is the listen IP. With another advertised IP, port forwarding may
        // map a different port to the listener.
        let advertised =
            advertise.parse::<SocketAddr>().ok().filter(|address| address.ip() == listen.ip());
        if advertised.is_some_and(|address| address.port() != listen.port()) {
            let message =
                format!("other nodes will use {advertise}, but this node listens on {listen}");
            errors.add(path, message);
        }
    }
}

fn check_sockets(config: &NodeConfig, is_running: bool, errors: &mut Faults) {
    let bindable = |address: SocketAddr, kind: Type| match bindable(address, kind) {
        Err(error) if is_running && error.kind() == io::ErrorKind::AddrInUse => Ok(()),
        result => result,
    };
    for address in &config.dns.listen {
        for (kind, protocol) in [(Type::DGRAM, "UDP"), (Type::STREAM, "TCP")] {
            if let Err(error) = bindable(*address, kind) {
                let reason = describe_bind_error(&error);
                let taken =
                    error.kind() == io::ErrorKind::AddrInUse && address.ip().is_unspecified();
                let message = if taken {
                    // A local stub resolver often holds port 53 on one loopback address.
                    format!("{reason}, on at least one address: list single addresses instead")
                } else {
                    reason
                };
                errors.add("dns.listen", format!("{protocol} {address}: {message}"));
            }
        }
    }
    for address in config.dns.tls.iter().flat_map(|tls| &tls.listen) {
        if let Err(error) = bindable(*address, Type::STREAM) {
            errors.add("dns.tls.listen", format!("TCP {address}: {}", describe_bind_error(&error)));
        }
    }
    for router in config.anycast.iter().flat_map(|anycast| &anycast.routers) {
        let own = router.local_address.map(|own| SocketAddr::new(own, 0));
        if let Some(error) = own.and_then(|own| bindable(own, Type::STREAM).err()) {
            let message = format!(
                "local_address of router {}: {}",
                router.address.ip(),
                describe_bind_error(&error)
            );
            errors.add("anycast.routers", message);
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
            errors.add(path, format!("TCP {address}: {}{hint}", describe_bind_error(&error)));
        }
    }
}

/// Returns whether the kernel denies this process ICMP sockets. Monitors of kind `icmp` then produce no result.
pub fn is_ping_denied() -> bool {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::ICMPV4));
    socket.is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
}

/// Returns whether the kernel supports the family of `address`.
pub(super) fn has_family(address: &SocketAddr) -> bool {
    let error = Socket::new(Domain::for_address(*address), Type::DGRAM, None).err();
    error.as_ref().and_then(gslb_dns_client::shortage) != Some(gslb_api::Shortage::AddressFamily)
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
    // Also call `listen` on a TCP socket. With `SO_REUSEADDR`, `bind` may succeed although another socket uses the
    // port.
    if kind == Type::STREAM { socket.listen(1) } else { Ok(()) }
}

/// Describes a bind error for operators, with a remedy if one is known.
pub fn describe_bind_error(error: &io::Error) -> String {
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
pub fn ensure_writable(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    tempfile::tempfile_in(dir).map(drop)
}

/// Checks that `dir` is writable or could be created, without leaving anything on disk.
fn check_writable(dir: &Path) -> io::Result<()> {
    let existing = dir.ancestors().find(|f| f.exists() || f.as_os_str().is_empty());
    match existing {
        Some(existing) if existing.as_os_str().is_empty() => tempfile::tempfile_in(".").map(drop),
        Some(existing) => tempfile::tempfile_in(existing).map(drop),
        None => Err(io::ErrorKind::NotFound.into()),
    }
}

/// Adds the file name, and the line of the affected field, to a diagnostic.
fn locate(diagnostic: &mut Fault, config: &NodeConfig) {
    diagnostic.file = Some(config.file.display().to_string());
    let text = decode_text(&fs::read(&config.file).unwrap_or_default());
    diagnostic.line = line_of(&text, &diagnostic.path);
}

/// Returns the line on which the value of a field path such as `dns.listen` starts.
pub(super) fn line_of(text: &str, path: &str) -> Option<u32> {
    let table = DocumentParser::new(text, None).parse();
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
    const EPHEMERAL_PORTS: &str = "[dns]\nlisten = [\"127.0.0.1:0\"]\n[api]\nlisten = \"127.0.0.1:0\"\n[raft]\nlisten = \"127.0.0.1:0\"\n";

    fn dir_with_identity() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let ca = Authority::create("lab").unwrap();
        let node = ca.issue_node(1, "n1", true, &[]).unwrap();
        node.save(&dir.path().join("identity")).unwrap();
        dir
    }

    fn check(dir: &Path, text: &str) -> Vec<String> {
        let file = dir.join("node.toml");
        fs::write(&file, text).unwrap();
        let errors = check_environment(&super::super::load(&file).unwrap());
        let prefix = file.display().to_string();
        errors.0.iter().map(|f| f.to_string().replace(&prefix, "node.toml")).collect()
    }

    #[test]
    fn valid_configuration_has_no_errors() {
        let dir = dir_with_identity();
        assert_eq!(check(dir.path(), &format!("name = \"n1\"\n{EPHEMERAL_PORTS}")), [""; 0]);
        assert!(!dir.path().join("data").exists(), "checking leaves nothing behind");
    }

    #[test]
    fn advertised_address_must_match_listener() {
        let dir = dir_with_identity();
        let port = gslb_test_loopback::fresh_port();
        let text = |api: &str, raft: &str| {
            format!(
                "[dns]\nlisten = [\"127.0.0.1:0\"]\n[api]\nlisten = \"127.0.0.1:0\"\nadvertise = \"{api}\"\n\
                 [raft]\nlisten = \"127.0.0.1:{port}\"\nadvertise = \"{raft}\"\n"
            )
        };
        let found = check(dir.path(), &text("a.example.net:8053", "a.example.net:8053"));
        assert_eq!(
            found,
            ["node.toml:8: raft.advertise: a.example.net:8053 is also used by api.advertise"]
        );
        // The port was changed in `listen` but not in `advertise`.
        let found = check(dir.path(), &text("a.example.net:8053", "127.0.0.1:1"));
        let expected = format!(
            "node.toml:8: raft.advertise: other nodes will use 127.0.0.1:1, but this node listens on 127.0.0.1:{port}"
        );
        assert_eq!(found, [expected]);
        let behind_nat = text("a.example.net:8053", "192.0.2.1:8054");
        assert_eq!(check(dir.path(), &behind_nat), [""; 0]);
    }

    #[test]
    fn reports_group_readable_keys() {
        use std::os::unix::fs::PermissionsExt;
        let dir = dir_with_identity();
        let identity = dir.path().join("identity");
        ClusterKey::create().unwrap().save(&identity).unwrap();
        assert_eq!(check(dir.path(), EPHEMERAL_PORTS), [""; 0]);
        for name in ["cluster.key", "node.key"] {
            let mode = |bits| fs::Permissions::from_mode(bits);
            fs::set_permissions(identity.join(name), mode(0o640)).unwrap();
            let found = check(dir.path(), EPHEMERAL_PORTS);
            assert_eq!(found.len(), 1, "{found:?}");
            assert!(found[0].contains(name) && found[0].contains("chmod 600"), "{found:?}");
            fs::set_permissions(identity.join(name), mode(0o600)).unwrap();
        }
    }

    #[test]
    fn environment_errors_include_line_numbers() {
        let dir = dir_with_identity();
        let udp = UdpSocket::bind(gslb_test_loopback::fresh_socket_address()).unwrap();
        let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
        let (udp, tcp_address) = (udp.local_addr().unwrap(), tcp.local_addr().unwrap());
        fs::write(dir.path().join("file"), "").unwrap();
        let text = format!(
            "name = \"n2\"\ndata = \"file/data\"\n[dns]\nlisten = [\"{udp}\"]\n[api]\nlisten = \"{tcp_address}\"\n\
             [raft]\nlisten = \"192.0.2.1:1\"\n[place]\ndatabases = [\"none.mmdb\"]\n"
        );
        let found = check(dir.path(), &text);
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
