//! Reads `node.toml`.

use gslb_consensus::raft::{SpaceLimits, Timers};
use gslb_model::document::input::{Address, DocumentParser, Fields};
use gslb_model::encoding::decode_text;
use gslb_model::limits::SITE_LEN_MAX;
use gslb_model::{Fault, Faults};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;
use toml::Spanned;
use toml::de::DeTable;

use super::anycast::read_anycast;
use super::clashes::clashes;
use super::front::{read_proxies, read_tls};
use super::node_config::{
    ApiConfig, BackupConfig, BackupSetting, BudgetConfig, DnsConfig, LogConfig, NodeConfig,
    RaftConfig, WhenStale,
};
use super::query_logs::{read_dnstap, read_query_log};
use super::world::line_of;
use gslb_identity::{API_PORT, CertificateFiles, DNS_PORT, Dialable, RAFT_PORT};

const WORKERS_MAX: i64 = 256;
/// Maximum number of reference hosts, which a node uses to check its own network.
const REFERENCES_MAX: usize = 16;
const TCP_CONNECTIONS_MAX: i64 = 1_000_000;
/// Maximum number of addresses in `raft.peers`.
const PEERS_MAX: usize = 64;
/// Maximum value of a free-space threshold, in MiB.
const SPACE_MIB_MAX: i64 = 1_000_000;
/// Maximum rate limit, in responses per second and network.
const RATE_LIMIT_MAX: i64 = 60_000;
const BUDGET_MIB_MAX: i64 = 100_000_000;
const BACKUPS_MAX: i64 = 10_000;
/// The default log filter. Openraft's logging is off because the node logs the relevant Raft events itself.
const LOG_FILTER: &str = "info,openraft=off";

pub fn load(path: &Path) -> Result<NodeConfig, Faults> {
    let name = path.display().to_string();
    let bytes = std::fs::read(path).map_err(|error| {
        let mut diagnostic = Fault::new("", format!("cannot read the file: {error}"));
        diagnostic.file = Some(name.clone());
        Faults(vec![diagnostic])
    })?;
    read(&decode_text(&bytes), path)
}

/// Parses the text of `node.toml`. `path` names the file in errors, and relative paths are resolved against its
/// directory.
pub fn read(text: &str, path: &Path) -> Result<NodeConfig, Faults> {
    let name = path.display().to_string();
    let reading = DocumentParser::new(text, Some(&name));
    let table = reading.parse();
    let root = reading.fields(&table);
    let dir = path.parent().unwrap_or(Path::new(""));
    let empty = Spanned::new(0..0, DeTable::new());
    let table = |key| root.table(key).unwrap_or_else(|| reading.fields(&empty));
    let geoip = table("place");
    let databases: Vec<FilePath> = geoip.list("databases");
    let observe = root.table("observe");
    let geoip_from_feed = read_geoip_source(&geoip, &databases, observe.is_some());
    let dns = read_dns(&table("dns"), observe.is_some(), dir);
    let anycast = root.table("anycast").map(|fields| read_anycast(&fields, &dns.listen, dir));
    let data = dir.join(root.text("data").unwrap_or("data"));
    let config = NodeConfig {
        file: path.to_owned(),
        name: root.text("name").map(|name| name.trim().to_owned()),
        site: read_site(&root),
        continent: root.parsed("continent"),
        references: read_references(&root),
        probe_certificate: root.table("probes").and_then(|fields| read_probes(&fields, dir)),
        identity: dir.join(root.text("identity").unwrap_or("identity")),
        query_log: root.table("query_log").map(|fields| read_query_log(&fields, dir, &data)),
        dnstap: root.table("dnstap").map(|fields| read_dnstap(&fields, dir, &data)),
        data,
        space: read_space(&table("space")),
        budget: read_budget(&table("budget")),
        backup: root
            .table("backup")
            .map_or(BackupSetting::BuiltIn, |fields| read_backup(&fields, dir)),
        outbound: root
            .table("outbound")
            .map(|fields| super::outbound::read(&fields, dir))
            .unwrap_or_default(),
        stale_after: millis(&root, "stale_after", 1_000, 86_400_000, 60_000),
        dns,
        anycast,
        api: read_api(&table("api")),
        raft: read_raft(&table("raft")),
        observe_from: observe.as_ref().map_or_else(Vec::new, read_observe),
        geoip_from_feed,
        databases: databases.into_iter().map(|path| dir.join(path.0)).collect(),
        log: read_log(&table("log")),
    };
    root.finish();
    let mut errors = reading.finish();
    // Look for conflicts only if parsing succeeded. An invalid field falls back to its default, which could cause a
    // false conflict.
    if errors.0.is_empty() {
        for (path, message) in clashes(&config) {
            let (file, line) = (Some(name.clone()), line_of(text, path));
            errors.0.push(Fault { file, line, ..Fault::new(path, message) });
        }
    }
    errors.or(config)
}

/// Reads the paths of the client certificate that probes present, and of its key.
fn read_probes(fields: &Fields<'_, '_>, dir: &Path) -> Option<CertificateFiles> {
    let [certificate, key] = ["certificate", "key"].map(|field| fields.text(field));
    if certificate.is_some() != key.is_some() {
        fields.error("", "`certificate` and `key` belong together");
    }
    fields.finish();
    Some(CertificateFiles { certificate: dir.join(certificate?), key: dir.join(key?) })
}

/// Reads the site name. A site is a failure domain, such as a data centre or a provider.
fn read_site(fields: &Fields<'_, '_>) -> String {
    let site = fields.text("site").unwrap_or_default().trim();
    if fields.has("site") && !(1..=SITE_LEN_MAX).contains(&site.len()) {
        fields.error("site", format!("expected a name of 1 to {SITE_LEN_MAX} bytes"));
    }
    site.to_owned()
}

/// Reads the reference hosts that show whether the node's own network works. Without any, the network is assumed to
/// work.
fn read_references(fields: &Fields<'_, '_>) -> Vec<String> {
    let references: Vec<String> = fields.list("references");
    let has_port = |text: &String| {
        let parts = text.rsplit_once(':');
        parts.is_some_and(|(host, port)| !host.is_empty() && port.parse().is_ok_and(|p: u16| p > 0))
    };
    if let Some(wrong) = references.iter().find(|text| !has_port(text)) {
        fields.error("references", format!("{wrong:?}: expected host:port"));
    }
    if references.len() > REFERENCES_MAX {
        fields.error("references", format!("at most {REFERENCES_MAX} hosts are allowed"));
    }
    references
}

fn read_when_stale(fields: &Fields<'_, '_>, is_observer: bool) -> WhenStale {
    let known = [
        ("serve", WhenStale::Serve),
        ("failover", WhenStale::Failover),
        ("subtract", WhenStale::Subtract),
        ("servfail", WhenStale::Servfail),
    ];
    let when = fields.choice("when_stale", &known, WhenStale::Failover);
    if when == WhenStale::Subtract && is_observer {
        let message =
            "an observer has no probes, so it can only use \"failover\", \"serve\" or \"servfail\"";
        fields.error("when_stale", message);
    }
    when
}

fn read_dns(fields: &Fields<'_, '_>, is_observer: bool, dir: &Path) -> DnsConfig {
    let everywhere = [IpAddr::V4(Ipv4Addr::UNSPECIFIED), IpAddr::V6(Ipv6Addr::UNSPECIFIED)];
    let everywhere = everywhere.map(|address| SocketAddr::new(address, DNS_PORT));
    let everywhere = || everywhere.into_iter().filter(super::world::has_family).collect();
    let listen = read_addresses(fields).unwrap_or_else(everywhere);
    let rate_limit = || fields.number("rate_limit", 0, RATE_LIMIT_MAX, 500);
    let config = DnsConfig {
        tls: fields.table("tls").map(|tls| read_tls(&tls, &listen, dir)),
        listen,
        proxy_from: read_proxies(fields),
        when_stale: read_when_stale(fields, is_observer),
        workers: count(fields, "workers", 0, WORKERS_MAX, 0),
        steer_by_cpu: fields.choice("steering", &[("hash", false), ("cpu", true)], false),
        xdp: super::xdp::read_interfaces(fields),
        xdp_zero_copy: fields.flag("xdp_zero_copy", false),
        tcp_connections: count(fields, "tcp_connections", 1, TCP_CONNECTIONS_MAX, 1_000),
        tcp_per_source: count(fields, "tcp_per_source", 1, TCP_CONNECTIONS_MAX, 50),
        tcp_idle: millis(fields, "tcp_idle", 100, 3_600_000, 10_000),
        rate_limit: fields.has("rate_limit").then(|| rate_limit() as u32),
        cookies: fields.flag("cookies", true),
        cookie_secret: fields.parsed("cookie_secret"),
        parents: fields.list("parents"),
        resolvers: fields.list("resolvers"),
        transfer_source: read_transfer_source(fields),
        sample_clients: fields.flag("sample_clients", true),
    };
    if config.steer_by_cpu && config.workers != 0 {
        fields.error("steering", "\"cpu\" needs one thread per core: set workers = 0");
    }
    fields.finish();
    config
}

fn read_transfer_source(fields: &Fields<'_, '_>) -> Vec<IpAddr> {
    let sources = fields.list("transfer_source").into_iter().map(|Address(ip)| ip);
    let sources: Vec<IpAddr> = sources.collect();
    let ipv4 = sources.iter().filter(|source| source.is_ipv4()).count();
    if ipv4 > 1 || sources.len() - ipv4 > 1 {
        fields.error("transfer_source", "expected at most one IPv4 and one IPv6 address");
    }
    sources
}

/// Reads the `listen` list. Returns `None` if the table has no such key.
pub(super) fn read_addresses(fields: &Fields<'_, '_>) -> Option<Vec<SocketAddr>> {
    if !fields.has("listen") {
        return None;
    }
    let listen: Vec<SocketAddr> = fields.list("listen");
    if listen.is_empty() && !fields.has_errors() {
        fields.error("listen", "at least one address is needed");
    }
    let mut sorted = listen.clone();
    sorted.sort();
    if sorted.windows(2).any(|pair| matches!(pair, [a, b] if a == b && a.port() != 0)) {
        fields.error("listen", "an address is listed twice");
    }
    Some(listen)
}

fn read_api(fields: &Fields<'_, '_>) -> ApiConfig {
    let (listen, advertise) = read_listen_and_advertise(fields, API_PORT);
    let plain: Option<SocketAddr> = fields.parsed("plain");
    if plain.is_some_and(|address| !address.ip().is_loopback()) {
        fields.error("plain", "only a loopback address is allowed, because there is no TLS");
    }
    fields.finish();
    ApiConfig { listen, advertise, plain }
}

fn read_raft(fields: &Fields<'_, '_>) -> RaftConfig {
    let (listen, advertise) = read_listen_and_advertise(fields, RAFT_PORT);
    let known = [
        ("region", Timers::Region),
        ("continent", Timers::Continent),
        ("global", Timers::Global),
        ("patient", Timers::Patient),
    ];
    let timers = fields.choice("timers", &known, Timers::Region);
    let peers: Vec<Dialable> = fields.list("peers");
    if peers.len() > PEERS_MAX {
        fields.error("peers", format!("at most {PEERS_MAX} addresses are allowed"));
    }
    fields.finish();
    let peers = peers.into_iter().map(|at| at.0).collect();
    RaftConfig { listen, advertise, peers, timers }
}

fn read_observe(fields: &Fields<'_, '_>) -> Vec<String> {
    let from: Vec<Dialable> = fields.list("from");
    if from.is_empty() && !fields.has_errors() {
        fields
            .error("from", "an observer needs at least one node to follow: from = [\"HOST:PORT\"]");
    }
    fields.finish();
    from.into_iter().map(|at| at.0).collect()
}

/// Returns whether the node uses the GeoIP databases of the node that it follows.
fn read_geoip_source(fields: &Fields<'_, '_>, databases: &[FilePath], is_observer: bool) -> bool {
    let default = is_observer && databases.is_empty();
    let is_feed = fields.choice("from", &[("feed", true), ("local", false)], default);
    if is_feed && !databases.is_empty() {
        fields.error("from", "use either from = \"feed\" or `databases`, not both");
    }
    fields.finish();
    is_feed
}

fn read_backup(fields: &Fields<'_, '_>, dir: &Path) -> BackupSetting {
    let is_enabled = fields.flag("enabled", true);
    let config = BackupConfig {
        dir: dir.join(fields.text("dir").unwrap_or("backups")),
        every: millis(fields, "every", 1_000, 31 * 86_400_000, 86_400_000),
        keep: count(fields, "keep", 1, BACKUPS_MAX, 14),
    };
    fields.finish();
    if is_enabled { BackupSetting::Declared(config) } else { BackupSetting::Off }
}

fn read_space(fields: &Fields<'_, '_>) -> SpaceLimits {
    let default = SpaceLimits::default();
    let mib = |key, default: u64| {
        let default = i64::try_from(default >> 20).unwrap_or_default();
        let mib = fields.number(key, 1, SPACE_MIB_MAX, default);
        u64::try_from(mib).unwrap_or_default() << 20
    };
    let limits = SpaceLimits {
        low_bytes: mib("low_mib", default.low_bytes),
        short_bytes: mib("short_mib", default.short_bytes),
        stop_bytes: mib("stop_mib", default.stop_bytes),
    };
    if limits.low_bytes < limits.short_bytes || limits.short_bytes < limits.stop_bytes {
        fields.error("low_mib", "low_mib must be at least short_mib, and that at least stop_mib");
    }
    fields.finish();
    limits
}

fn read_budget(fields: &Fields<'_, '_>) -> BudgetConfig {
    let memory_bytes = || (count(fields, "memory_mib", 1, BUDGET_MIB_MAX, 1) as u64) << 20;
    let config = BudgetConfig {
        memory_bytes: fields.has("memory_mib").then(memory_bytes),
        cpu: millis(fields, "cpu", 1, 120_000, 60_000),
    };
    fields.finish();
    config
}

fn read_log(fields: &Fields<'_, '_>) -> LogConfig {
    let is_json = fields.choice("format", &[("human", false), ("json", true)], false);
    let filter = fields.text("filter").unwrap_or(LOG_FILTER).to_owned();
    if let Err(error) = tracing_subscriber::EnvFilter::try_new(&filter) {
        fields.error("filter", error.to_string());
    }
    fields.finish();
    LogConfig { is_json, filter }
}

/// Reads the `listen` and `advertise` addresses of a table. `advertise` defaults to `listen`, and is required if
/// `listen` is a wildcard address.
fn read_listen_and_advertise(fields: &Fields<'_, '_>, port: u16) -> (SocketAddr, String) {
    let default = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port);
    let listen = fields.parsed("listen").unwrap_or(default);
    if let Some(Dialable(advertise)) = fields.parsed("advertise") {
        return (listen, advertise);
    }
    if listen.ip().is_unspecified() && !fields.has("advertise") {
        let message = format!(
            "other nodes cannot reach {listen}: add `advertise` with the address that they should use"
        );
        fields.error("listen", message);
    }
    (listen, listen.to_string())
}

pub(super) fn millis(
    fields: &Fields<'_, '_>,
    key: &'static str,
    min: u64,
    max: u64,
    default: u64,
) -> Duration {
    Duration::from_millis(fields.duration_ms(key, min, max, default))
}

pub(super) fn count(
    fields: &Fields<'_, '_>,
    key: &'static str,
    min: i64,
    max: i64,
    default: i64,
) -> usize {
    usize::try_from(fields.number(key, min, max, default)).unwrap_or_default()
}

struct FilePath(PathBuf);

impl FromStr for FilePath {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.is_empty() { Err("expected the path of a file") } else { Ok(Self(text.into())) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn errors(text: &str) -> Vec<String> {
        match read(text, Path::new("/etc/gslb/node.toml")) {
            Ok(_) => Vec::new(),
            Err(diagnostics) => diagnostics.0.iter().map(ToString::to_string).collect(),
        }
    }

    #[test]
    fn empty_file_uses_defaults() {
        let config = read("", Path::new("/etc/gslb/node.toml")).unwrap();
        assert_eq!(config.identity, Path::new("/etc/gslb/identity"));
        assert_eq!(config.data, Path::new("/etc/gslb/data"));
        assert_eq!(config.dns.listen.len(), 2);
        assert_eq!(config.api.advertise, "127.0.0.1:8053");
        assert_eq!(config.stale_after, Duration::from_secs(60));
        assert!(config.databases.is_empty());
    }

    #[test]
    fn parses_when_stale() {
        for (line, expected) in [
            ("", WhenStale::Failover),
            ("when_stale = \"serve\"", WhenStale::Serve),
            ("when_stale = \"failover\"", WhenStale::Failover),
            ("when_stale = \"subtract\"", WhenStale::Subtract),
            ("when_stale = \"servfail\"", WhenStale::Servfail),
        ] {
            let config = read(&format!("[dns]\n{line}\n"), Path::new("node.toml")).unwrap();
            assert_eq!(config.dns.when_stale, expected, "{line}");
        }
        let messages = errors("[dns]\nwhen_stale = \"nxdomain\"\n");
        assert!(
            messages.len() == 1 && messages[0].contains(":2: dns.when_stale: expected"),
            "{messages:?}"
        );
        let messages = errors("[dns]\nwhen_stale = \"subtract\"\n[observe]\nfrom = [\"a:1\"]\n");
        let wanted = ":2: dns.when_stale: an observer has no probes";
        assert!(messages.len() == 1 && messages[0].contains(wanted), "{messages:?}");
    }

    #[test]
    fn tolerates_bom_crlf_case_and_quoted_values() {
        let text = "\u{feff}name = \" n1 \"\r\nstale_after = \"1 min\"\r\n[dns]\r\nlisten = \" 127.0.0.1:5300 \"\r\n\
                    workers = \"0\"\r\nsteering = \"CPU\"\r\nsample_clients = \"no\"\r\nwhen_stale = \"ServFail\"\r\n\
                    [raft]\r\ntimers = \"Global\"\r\n[log]\r\nformat = \"JSON\"\r\n";
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("node.toml");
        std::fs::write(&file, text).unwrap();
        let config = load(&file).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
        assert_eq!(config.name.as_deref(), Some("n1"));
        assert_eq!(config.stale_after, Duration::from_secs(60));
        assert_eq!(config.dns.listen, ["127.0.0.1:5300".parse().unwrap()]);
        assert!(config.dns.steer_by_cpu && !config.dns.sample_clients);
        assert_eq!(config.dns.when_stale, WhenStale::Servfail);
        assert_eq!(config.raft.timers, Timers::Global);
        assert!(config.log.is_json);
    }

    #[test]
    fn paths_are_relative_to_the_file() {
        let text = "identity = \"/keys\"\ndata = \"../d\"\n[place]\ndatabases = [\"a.mmdb\"]";
        let config = read(text, Path::new("/etc/gslb/node.toml")).unwrap();
        assert_eq!(config.identity, Path::new("/keys"));
        assert_eq!(config.data, Path::new("/etc/gslb/../d"));
        assert_eq!(config.databases, [Path::new("/etc/gslb/a.mmdb")]);
    }

    #[test]
    fn errors_include_line_and_field_path() {
        let text = "\
nmae = \"a\"
stale_after = \"1ms\"
[dns]
listen = [\"127.0.0.1\", \"::1:53\"]
workers = -1
steering = \"port\"
[api]
listen = \"0.0.0.0:8053\"
plain = \"192.0.2.1:80\"
[raft]
advertise = \"host\"
timers = \"slow\"
[space]
low_mib = 10
short_mib = 0
[log]
format = \"xml\"
filter = \"a=b=c\"
";
        let found = errors(text);
        let starts = [
            "/etc/gslb/node.toml:1: nmae: unknown field",
            "/etc/gslb/node.toml:2: stale_after: \"1ms\" is not within 1s to 1d",
            "/etc/gslb/node.toml:4: dns.listen: \"127.0.0.1\": invalid socket address",
            "/etc/gslb/node.toml:4: dns.listen: \"::1:53\": invalid socket address",
            "/etc/gslb/node.toml:5: dns.workers: -1 is not within 0 to 256",
            "/etc/gslb/node.toml:6: dns.steering: expected \"hash\" or \"cpu\"",
            "/etc/gslb/node.toml:8: api.listen: other nodes cannot reach 0.0.0.0:8053",
            "/etc/gslb/node.toml:9: api.plain: only a loopback address",
            "/etc/gslb/node.toml:11: raft.advertise: \"host\": expected HOST:PORT",
            "/etc/gslb/node.toml:12: raft.timers: expected \"region\"",
            "/etc/gslb/node.toml:14: space.low_mib: low_mib must be at least short_mib",
            "/etc/gslb/node.toml:15: space.short_mib: 0 is not within 1 to 1000000",
            "/etc/gslb/node.toml:17: log.format: expected \"human\"",
            "/etc/gslb/node.toml:18: log.filter: ",
        ];
        assert_eq!(found.len(), starts.len(), "{found:#?}");
        for (found, start) in found.iter().zip(starts) {
            assert!(found.starts_with(start), "{found}");
        }
    }

    #[test]
    fn raft_peers_are_limited_and_validated() {
        let peers =
            |count: usize| format!("[raft]\npeers = [{}]", "\"10.0.0.2:8054\", ".repeat(count));
        let config = read(&peers(PEERS_MAX), Path::new("node.toml")).unwrap();
        assert_eq!(config.raft.peers.len(), PEERS_MAX);
        let messages = errors(&peers(PEERS_MAX + 1));
        assert!(
            messages.len() == 1 && messages[0].contains(":2: raft.peers: at most 64"),
            "{messages:?}"
        );
        let messages = errors("[raft]\npeers = [\"10.0.0.2\"]");
        assert!(messages.len() == 1 && messages[0].contains("expected HOST:PORT"), "{messages:?}");
    }

    fn starter_file(upstreams: &[String]) -> String {
        gslb_identity::starter_file(gslb_identity::Starter {
            name: "b",
            raft: "127.0.0.1:8112",
            api: "127.0.0.1:8111",
            dns_port: 5302,
            listen: None,
            timers: Some("global"),
            upstreams,
            site: None,
            continent: None,
            witness: false,
        })
    }

    #[test]
    fn generated_member_file_is_valid() {
        let path = Path::new("/etc/gslb/node.toml");
        let config = read(&starter_file(&[]), path).unwrap();
        assert_eq!(config.dns.listen, ["127.0.0.1:5302".parse().unwrap()]);
        assert_eq!(config.api.listen, "127.0.0.1:8111".parse().unwrap());
        assert_eq!(config.raft.advertise, "127.0.0.1:8112");
        assert_eq!(config.dns.when_stale, WhenStale::Failover);
        assert_eq!(config.raft.timers, Timers::Global);
        assert_eq!(config.scheduled_backups().unwrap().dir, Path::new("/etc/gslb/data/backups"));

        let uncomment =
            |text: String, key: &str| text.replace(&format!("# {key} = "), &format!("{key} = "));
        let text =
            ["site", "references", "databases"].into_iter().fold(starter_file(&[]), uncomment);
        let config = read(&text, path).unwrap();
        assert!(
            !config.site.is_empty()
                && !config.references.is_empty()
                && !config.databases.is_empty()
        );
    }

    #[test]
    fn generated_observer_file_takes_geoip_data_from_the_feed() {
        let upstreams = ["192.0.2.1:8054".to_owned(), "[2001:db8::1]:8054".to_owned()];
        let config = read(&starter_file(&upstreams), Path::new("node.toml")).unwrap();
        assert_eq!(config.observe_from, upstreams);
        assert!(config.geoip_from_feed && config.scheduled_backups().is_none());
    }

    #[test]
    fn built_in_values_are_those_of_a_generated_file() {
        let path = Path::new("/etc/gslb/node.toml");
        let generated = read(&starter_file(&[]), path).unwrap();
        let empty = read("", path).unwrap();
        assert_eq!(empty.dns.when_stale, generated.dns.when_stale);
        assert_eq!(empty.scheduled_backups(), generated.scheduled_backups());
        assert_eq!(Some(gslb_serve::RateLimit::default().answers), generated.dns.rate_limit);
    }

    #[test]
    fn only_members_that_answer_queries_make_backups_by_default() {
        let config = |text| read(text, Path::new("/etc/gslb/node.toml")).unwrap();
        let daily = |dir: &str, keep| {
            Some(BackupConfig { dir: dir.into(), every: Duration::from_hours(24), keep })
        };
        for (text, expected) in [
            ("data = \"/var/lib/gslb\"", daily("/var/lib/gslb/backups", 7)),
            ("[backup]", daily("/etc/gslb/backups", 14)),
            ("[backup]\nenabled = false\nkeep = 3", None),
            ("[observe]\nfrom = [\"a:1\"]", None),
        ] {
            assert_eq!(config(text).scheduled_backups(), expected, "{text}");
        }

        for text in ["", "[backup]\nenabled = false"] {
            assert_eq!(config(text).for_witness().unwrap().scheduled_backups(), None, "{text}");
        }
        assert!(config("[backup]").for_witness().is_err());
    }

    #[test]
    fn observer_without_databases_uses_those_of_the_cluster() {
        let uses_feed = |text: &str| read(text, Path::new("node.toml")).unwrap().geoip_from_feed;
        for (place, expected) in [
            ("", true),
            ("[place]\ndatabases = []", true),
            ("[place]\ndatabases = [\"a.mmdb\"]", false),
            ("[place]\nfrom = \"local\"", false),
        ] {
            let text = format!("[observe]\nfrom = [\"a:1\"]\n{place}");
            assert_eq!(uses_feed(&text), expected, "{place}");
        }
        assert!(!uses_feed(""));
    }

    #[test]
    fn transfer_source_has_one_address_per_family() {
        let with = |list: &str| errors(&format!("[dns]\ntransfer_source = [{list}]"));
        assert_eq!(with("\"192.0.2.1\", \"2001:db8::1\""), [""; 0]);
        for list in ["\"192.0.2.1\", \"192.0.2.2\"", "\"::1\", \"::2\"", "\"192.0.2.1:53\""] {
            let messages = with(list);
            assert!(
                messages.len() == 1 && messages[0].contains(":2: dns.transfer_source"),
                "{list}"
            );
        }
    }

    #[test]
    fn rejects_duplicate_address_and_invalid_toml() {
        let twice = errors("[dns]\nlisten = [\"127.0.0.1:53\", \"127.0.0.1:53\"]");
        assert_eq!(twice, ["/etc/gslb/node.toml:2: dns.listen: an address is listed twice"]);
        assert!(errors("[dns\n")[0].starts_with("/etc/gslb/node.toml:1: "));
    }
}
