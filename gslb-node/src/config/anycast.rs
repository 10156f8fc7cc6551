//! The `[anycast]` table of `node.toml`: the prefixes to announce, the self-checks and the routers.

use super::family::Family;
use super::read::{count, millis};
use super::routers::{RouterConfig, as_number, read_router};
use geo::Prefix;
use gslb_identity::DNS_PORT;
use gslb_model::document::input::{Address, Fields};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

/// Maximum number of anycast addresses, and maximum number of routers.
const ADDRESSES_MAX: usize = 32;
const ROUTERS_MAX: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnycastConfig {
    /// The anycast addresses that clients query. The node's self-checks query them too.
    pub addresses: Vec<SocketAddr>,
    pub prefixes: Vec<Prefix>,
    pub asn: u32,
    /// The node's BGP identifier. If `None`, the local IPv4 address of each session is used.
    pub router_id: Option<Ipv4Addr>,
    pub check: AnycastCheck,
    /// Time after which a draining site is withdrawn, even if queries still arrive.
    pub drain_max: Duration,
    pub routers: Vec<RouterConfig>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnycastCheck {
    pub interval: Duration,
    /// The interval between self-checks while their results contradict the current condition, for example after a
    /// healthy node fails a check.
    pub fast_interval: Duration,
    pub timeout: Duration,
    /// Number of consecutive successful checks after which the routes are announced.
    pub rise: usize,
    /// Number of consecutive failed checks after which the routes are withdrawn.
    pub fall: usize,
}

/// Returns whether an AS number is reserved for private use (RFC 6996).
fn is_private(asn: u32) -> bool {
    (64_512..=65_534).contains(&asn) || asn >= 4_200_000_000
}

impl AnycastConfig {
    pub fn prefixes_for(&self, router: &RouterConfig) -> impl Iterator<Item = &Prefix> {
        self.prefixes
            .iter()
            .filter(move |prefix| router.families.contains(&Family::from_prefix(prefix)))
    }

    /// Returns a warning if the router would get a prefix longer than /24 (IPv4) or /48 (IPv6), because other networks
    /// ignore such prefixes. Applies only to a router in another AS with a public AS number.
    pub fn too_long_for(&self, router: &RouterConfig) -> Option<String> {
        let max_length = |prefix: &&Prefix| if prefix.address().is_ipv4() { 24 } else { 48 };
        let long = self.prefixes_for(router).find(|prefix| prefix.length() > max_length(prefix))?;
        let (max_length, asn) = (max_length(&long), router.asn);
        (asn != self.asn && !is_private(asn)).then(|| {
            format!(
                "{long} is longer than /{max_length}: other networks ignore it. Announce the /{max_length} around it \
                 (`prefixes`) to AS {asn}"
            )
        })
    }

    /// Returns warnings about settings that are valid but probably unintended.
    pub fn warnings(&self) -> Vec<String> {
        let router_warnings = |router: &RouterConfig| {
            [self.too_long_for(router), router.ineffective_setting(self.asn)]
        };
        let per_router = self.routers.iter().flat_map(router_warnings).flatten();
        let has_router = |prefix: &&Prefix| {
            self.routers.iter().any(|router| router.families.contains(&Family::from_prefix(prefix)))
        };
        let unannounced = self.prefixes.iter().find(|prefix| !has_router(prefix));
        let unannounced = unannounced
            .map(|prefix| format!("no router gets {prefix}: see the `families` of each"));
        per_router.chain(unannounced).collect()
    }

    /// Returns the query rate of the node's self-checks, in queries per second.
    pub fn own_queries(&self) -> f64 {
        2.0 * self.addresses.len() as f64 / self.check.interval.as_secs_f64()
    }
}

/// Reads the `[anycast]` table. `listen` holds the addresses of the node's DNS listeners.
pub(super) fn read_anycast(
    fields: &Fields<'_, '_>,
    listen: &[SocketAddr],
    dir: &Path,
) -> AnycastConfig {
    let addresses: Vec<Address> = fields.list("addresses");
    let addresses: Vec<IpAddr> = addresses.into_iter().map(|Address(ip)| ip).collect();
    if !(1..=ADDRESSES_MAX).contains(&addresses.len()) && !fields.has_errors() {
        let message =
            format!("list 1 to {ADDRESSES_MAX} addresses that clients query: [\"192.0.2.53\"]");
        fields.error("addresses", message);
    }
    let mut prefixes: Vec<Prefix> = fields.list("prefixes");
    if !fields.has("prefixes") {
        prefixes = addresses.iter().map(|address| Prefix::host(*address)).collect();
    }
    if prefixes.is_empty() && !addresses.is_empty() && !fields.has_errors() {
        fields.error("prefixes", "at least one prefix is needed");
    }
    let shortest = |prefix: &Prefix| if prefix.address().is_ipv4() { 8 } else { 16 };
    if let Some(wide) = prefixes.iter().find(|prefix| prefix.length() < shortest(prefix)) {
        let message =
            format!("{wide} is a large part of the Internet: announce only your own prefix");
        fields.error("prefixes", message);
    }
    let is_checked = |prefix: &Prefix| addresses.iter().any(|at| prefix.contains(*at));
    if !addresses.is_empty()
        && let Some(unchecked) = prefixes.iter().find(|prefix| !is_checked(prefix))
    {
        let message =
            format!("{unchecked} has none of `addresses`, so nothing would check it: add one");
        fields.error("prefixes", message);
    }
    let routers = fields.tables("routers", "address");
    if !(1..=ROUTERS_MAX).contains(&routers.len()) && !fields.has_errors() {
        fields.error("routers", format!("add 1 to {ROUTERS_MAX} routers: [[anycast.routers]]"));
    }
    let distinct: BTreeSet<_> =
        routers.iter().map(|router| (router.text("address"), router.text("port"))).collect();
    if distinct.len() < routers.len() {
        fields.error("routers", "a router is listed twice");
    }
    let families: Vec<Family> = prefixes.iter().map(Family::from_prefix).collect();
    let config = AnycastConfig {
        addresses: addresses.iter().filter_map(|ip| listener(fields, *ip, listen)).collect(),
        prefixes,
        asn: as_number(fields),
        router_id: fields.parsed("router_id"),
        check: read_check(fields),
        drain_max: millis(fields, "drain_max", 1_000, 3_600_000, 300_000),
        routers: routers.iter().filter_map(|router| read_router(router, &families, dir)).collect(),
    };
    fields.finish();
    config
}

fn read_check(fields: &Fields<'_, '_>) -> AnycastCheck {
    AnycastCheck {
        interval: millis(fields, "interval", 100, 60_000, 1_000),
        fast_interval: millis(fields, "fast_interval", 10, 60_000, 100),
        timeout: millis(fields, "timeout", 10, 10_000, 200),
        rise: count(fields, "rise", 1, 100, 3),
        fall: count(fields, "fall", 1, 100, 2),
    }
}

/// Returns the DNS socket address for an anycast IP. Records an error if no DNS listener covers it.
fn listener(fields: &Fields<'_, '_>, ip: IpAddr, listen: &[SocketAddr]) -> Option<SocketAddr> {
    let covers = |at: &&SocketAddr| {
        at.ip() == ip || at.ip().is_unspecified() && at.is_ipv4() == ip.is_ipv4()
    };
    let at = SocketAddr::new(ip, DNS_PORT);
    if listen
        .iter()
        .filter(|listener| listener.port() == DNS_PORT)
        .any(|candidate| covers(&candidate))
    {
        return Some(at);
    }
    let message =
        format!("clients query {at}, where [dns] does not listen: add it to its `listen`");
    fields.error("addresses", message);
    None
}

#[cfg(test)]
mod tests {
    use super::AnycastConfig;
    use crate::config::{Community, Family, RouterConfig, read};
    use std::path::Path;

    #[test]
    fn prefixes_default_to_host_routes() {
        let text = "[anycast]\naddresses = [\"192.0.2.53\", \"2001:db8:53::53\"]\nas = 65010\n\
                    [[anycast.routers]]\naddress = \"10.0.0.1\"\nas = \"4200000000\"\n\
                    next_hop_ipv6 = \"2001:db8::2\"\ncommunities = [\"65010:42\", \"4200000000:1:7\"]\nhold_time = \"3s\"\n";
        let config = read(text, Path::new("node.toml")).unwrap_or_else(|errors| panic!("{errors}"));
        let anycast = config.anycast.unwrap();
        let prefixes: Vec<String> = anycast.prefixes.iter().map(ToString::to_string).collect();
        assert_eq!(prefixes, ["192.0.2.53/32", "2001:db8:53::53/128"]);
        assert_eq!(anycast.addresses[0], "192.0.2.53:53".parse().unwrap());
        let router = &anycast.routers[0];
        assert_eq!((router.address.port(), router.asn, router.hold_s), (179, 4_200_000_000, 3));
        assert_eq!(
            router.communities,
            [Community::Plain(65_010 << 16 | 42), Community::Large([4_200_000_000, 1, 7])]
        );
        assert!(anycast.warnings().is_empty());
        let public = RouterConfig { asn: 3_320, ..router.clone() };
        let warning = anycast.too_long_for(&public).unwrap();
        assert!(warning.starts_with("192.0.2.53/32 is longer than /24"), "{warning}");
    }

    #[test]
    fn rejects_invalid_anycast_settings() {
        let text = "[dns]\nlisten = [\"10.0.0.2:53\"]\n[anycast]\naddresses = [\"192.0.2.53\"]\n\
                    prefixes = [\"198.51.100.0/24\", \"2001:db8::/32\"]\n[[anycast.routers]]\n\
                    address = \"10.0.0.1\"\nas = 65000\nhold_time = \"1s\"\ncommunities = [\"no:export\", \"No-Export\"]\n";
        let errors = read(text, Path::new("node.toml")).unwrap_err().0;
        let messages: Vec<String> = errors.iter().map(ToString::to_string).collect();
        let wanted = [
            "node.toml:5: anycast.prefixes: 198.51.100.0/24 has none of `addresses`",
            "node.toml:4: anycast.addresses: clients query 192.0.2.53:53, where [dns] does not listen",
            "node.toml:3: anycast.as: an AS number is needed",
            "node.toml:10: anycast.routers[10.0.0.1].communities: \"no:export\": expected AS:NUMBER",
            "node.toml:9: anycast.routers[10.0.0.1].hold_time: \"1s\" is not within 3s",
            "node.toml:6: anycast.routers[10.0.0.1].next_hop_ipv6: IPv6 routes need",
        ];
        assert_eq!(messages.len(), wanted.len(), "{messages:#?}");
        for start in wanted {
            assert!(
                messages.iter().any(|message| message.starts_with(start)),
                "{start}\n{messages:#?}"
            );
        }
    }

    #[test]
    fn session_per_family_needs_no_next_hop() {
        let text = |first: &str, second: &str| {
            format!(
                "[anycast]\naddresses = [\"192.0.2.53\", \"2001:db8:53::53\"]\nas = 65010\n\
                 [[anycast.routers]]\naddress = \"10.0.0.1\"\nas = 65000\nfamilies = {first}\n\
                 [[anycast.routers]]\naddress = \"2001:db8::1\"\nas = 65000\nfamilies = {second}\n"
            )
        };
        let parse = |text: &str| read(text, Path::new("node.toml"));
        let config = parse(&text("[\"ipv4\"]", "\"IPv6\"")).unwrap().anycast.unwrap();
        let gets = |index: usize| {
            let prefixes = config.prefixes_for(&config.routers[index]);
            prefixes.map(ToString::to_string).collect::<Vec<_>>()
        };
        assert_eq!(
            (gets(0), gets(1)),
            (vec!["192.0.2.53/32".into()], vec!["2001:db8:53::53/128".into()])
        );
        assert!(config.warnings().is_empty());
        // Removing the second router causes a warning, because no router then gets the IPv6 route.
        let first = AnycastConfig { routers: config.routers[..1].into(), ..config.clone() };
        assert_eq!(first.warnings().len(), 1, "{:?}", first.warnings());
        assert_eq!(config.routers[0].families, [Family::Ipv4]);

        for (families, wanted) in [
            ("[]", "families: none of `prefixes` is of these"),
            ("[\"ipv5\"]", "families: \"ipv5\": expected ipv4 or ipv6"),
        ] {
            let message = parse(&text(families, "[\"ipv6\"]")).unwrap_err().to_string();
            assert!(message.contains(wanted) && message.lines().count() == 1, "{message}");
        }
    }

    #[test]
    fn warns_about_ineffective_prepend_and_local_pref() {
        let warnings = |asn: u32, more: &str| {
            let text = format!(
                "[anycast]\naddresses = [\"192.0.2.53\"]\nas = 65010\n[[anycast.routers]]\n\
                 address = \"127.0.0.1\"\nas = {asn}\n{more}\n"
            );
            read(&text, Path::new("node.toml")).unwrap().anycast.unwrap().warnings().concat()
        };
        assert!(warnings(65_010, "prepend = 2").contains("set `local_pref` or `med`"));
        assert!(warnings(65_000, "local_pref = 50").contains("set `prepend` or `med`"));
        for (asn, more) in [(65_000, "prepend = 2"), (65_010, "local_pref = 50\nmed = 9")] {
            assert_eq!(warnings(asn, more), "");
        }
    }
}
