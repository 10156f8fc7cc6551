//! The `[[anycast.routers]]` tables of `node.toml`: the routers that the node announces its routes to.

use super::family::Family;
use gslb_model::document::input::{Address, Fields};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;
use std::str::FromStr;

const BGP_PORT: i64 = 179;
/// Maximum length of a TCP MD5 password that the kernel accepts, in bytes.
pub const PASSWORD_MAX: usize = 80;
const COMMUNITIES_MAX: usize = 32;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouterConfig {
    pub address: SocketAddr,
    pub asn: u32,
    /// The node's source address for the session. If `None`, the operating system chooses it.
    pub local_address: Option<IpAddr>,
    pub families: Vec<Family>,
    /// Maximum distance of the router, in hops (TTL security, RFC 5082). `None` means no limit.
    pub ttl_security_hops: Option<u8>,
    /// The BGP hold time, in seconds. The router drops the routes if it receives no message for this long.
    pub hold_s: u16,
    /// The next hop of IPv4 routes. If `None`, the node's local address in the session is used.
    pub next_hop_v4: Option<Ipv4Addr>,
    /// The next hop of IPv6 routes. If `None`, the node's local address in the session is used.
    pub next_hop_v6: Option<Ipv6Addr>,
    /// The TCP MD5 password of the session (RFC 2385), if any.
    pub password: Option<String>,
    /// The multi-exit discriminator (MED), which ranks several routes from the same AS.
    pub med: Option<u32>,
    /// Number of extra times that the node's AS number is prepended to the AS path.
    pub prepend: u8,
    /// The LOCAL_PREF for a router in the same AS. If `None`, the conventional default of 100 is used.
    pub local_pref: Option<u32>,
    pub communities: Vec<Community>,
}

impl RouterConfig {
    /// Returns a warning if a path attribute is set that has no effect on this router. `own_asn` is the node's AS
    /// number.
    pub(super) fn ineffective_setting(&self, own_asn: u32) -> Option<String> {
        let (at, is_ibgp) = (self.address.ip(), self.asn == own_asn);
        if is_ibgp && self.prepend > 0 {
            return Some(format!(
                "`prepend` does nothing for router {at}, which is in the node's own AS: set \
                 `local_pref` or `med`"
            ));
        }
        (!is_ibgp && self.local_pref.is_some()).then(|| {
            format!(
                "`local_pref` does nothing for router {at}, which is in another AS: set `prepend` \
                 or `med`"
            )
        })
    }
}

/// Well-known communities that can be given by name (RFC 1997, RFC 8326).
const WELL_KNOWN: [(&str, u32); 3] =
    [("no-export", 0xffff_ff01), ("no-advertise", 0xffff_ff02), ("graceful-shutdown", 0xffff_0000)];

/// A BGP community that is attached to announced routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Community {
    /// A standard community, such as `65010:42` (RFC 1997).
    Plain(u32),
    /// A large community, such as `4200000000:1:42` (RFC 8092).
    Large([u32; 3]),
}

impl FromStr for Community {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let known = WELL_KNOWN.iter().find(|(name, _)| name.eq_ignore_ascii_case(text.trim()));
        if let Some((_, number)) = known {
            return Ok(Self::Plain(*number));
        }
        let parts = text.split(':').map(|part| part.trim().parse::<u32>());
        let parts: Vec<u32> = parts.collect::<Result<_, _>>().map_err(|_| INVALID_COMMUNITY)?;
        match parts.as_slice() {
            [high, low] if *high.max(low) <= u32::from(u16::MAX) => {
                Ok(Self::Plain(high << 16 | low))
            }
            [a, b, c] => Ok(Self::Large([*a, *b, *c])),
            _ => Err(INVALID_COMMUNITY),
        }
    }
}

const INVALID_COMMUNITY: &str = "expected AS:NUMBER, each at most 65535, such as 65010:42, a large one such as \
                            4200000000:1:42, or no-export";

pub(super) fn as_number(fields: &Fields<'_, '_>) -> u32 {
    if !fields.has("as") {
        fields.error("as", "an AS number is needed, such as 65010");
    }
    u32::try_from(fields.number("as", 1, i64::from(u32::MAX), 1)).unwrap_or(1)
}

/// Reads the session password from `password_file`. The password has its own file so that `node.toml` contains no
/// secret.
fn read_password(fields: &Fields<'_, '_>, dir: &Path) -> Option<String> {
    let file = dir.join(fields.text("password_file")?);
    let text = std::fs::read_to_string(&file);
    let message = match text.as_ref().map(|text| text.trim_end_matches(['\r', '\n'])) {
        Ok(text) if (1..=PASSWORD_MAX).contains(&text.len()) => return Some(text.to_owned()),
        Ok(_) => format!("expected a password of 1 to {PASSWORD_MAX} bytes in {}", file.display()),
        Err(error) => format!("cannot read {}: {error}", file.display()),
    };
    fields.error("password_file", message);
    None
}

/// Reads the address families that a router receives routes for. `announced` holds the families of the configured
/// prefixes.
fn read_families(fields: &Fields<'_, '_>, announced: &[Family]) -> Vec<Family> {
    if !fields.has("families") {
        return Family::ALL.into();
    }
    let named: Vec<Family> = fields.list("families");
    if !fields.has_errors() && !announced.iter().any(|family| named.contains(family)) {
        fields
            .error("families", "none of `prefixes` is of these, so the router would get no route");
    }
    Family::ALL.into_iter().filter(|family| named.contains(family)).collect()
}

/// Reads one router's table. `announced` holds the address families of the configured prefixes.
pub(super) fn read_router(
    fields: &Fields<'_, '_>,
    announced: &[Family],
    dir: &Path,
) -> Option<RouterConfig> {
    let address = fields.required::<Address>("address").map(|Address(ip)| ip);
    let port = fields.number("port", 1, i64::from(u16::MAX), BGP_PORT);
    let communities: Vec<Community> = fields.list("communities");
    if communities.len() > COMMUNITIES_MAX {
        fields.error("communities", format!("at most {COMMUNITIES_MAX} are allowed"));
    }
    let optional = |key, min, max: u32| {
        let number = fields.has(key).then(|| fields.number(key, min, i64::from(max), min));
        number.and_then(|number| u32::try_from(number).ok())
    };
    let hold = fields.duration_ms("hold_time", 3_000, 65_535_000, 9_000);
    let config = RouterConfig {
        address: SocketAddr::new(address.unwrap_or(Ipv4Addr::UNSPECIFIED.into()), port as u16),
        asn: as_number(fields),
        local_address: fields.parsed("local_address"),
        families: read_families(fields, announced),
        ttl_security_hops: optional("ttl_security_hops", 1, 254).map(|hops| hops as u8),
        hold_s: u16::try_from(hold / 1_000).unwrap_or(u16::MAX),
        next_hop_v4: fields.parsed("next_hop_ipv4"),
        next_hop_v6: fields.parsed("next_hop_ipv6"),
        password: read_password(fields, dir),
        med: optional("med", 0, u32::MAX),
        prepend: u8::try_from(fields.number("prepend", 0, 10, 0)).unwrap_or_default(),
        // The minimum LOCAL_PREF is 1, because 0 is reserved for the routes of a draining site.
        local_pref: optional("local_pref", 1, u32::MAX),
        communities,
    };
    let address = address?;
    let gets = |family| announced.contains(&family) && config.families.contains(&family);
    if gets(Family::Ipv6) && address.is_ipv4() && config.next_hop_v6.is_none() {
        let message = "IPv6 routes need the node's own IPv6 address that this router reaches";
        fields.error("next_hop_ipv6", message);
    }
    if gets(Family::Ipv4) && address.is_ipv6() && config.next_hop_v4.is_none() {
        let message = "IPv4 routes need the node's own IPv4 address that this router reaches";
        fields.error("next_hop_ipv4", message);
    }
    if config.local_address.is_some_and(|own| own.is_ipv4() != address.is_ipv4()) {
        let message = "the router's address is of the other family: one is IPv4, one IPv6";
        fields.error("local_address", message);
    }
    fields.finish();
    Some(config)
}
