//! Settings for queries that do not arrive over plain UDP or TCP: DNS over TLS, and proxies.

use super::read::read_addresses;
use geo::Prefix;
use gslb_identity::CertificateFiles;
use gslb_model::document::input::Fields;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::str::FromStr;

/// The default port of DNS over TLS (RFC 7858 3.1).
const TLS_PORT: u16 = 853;
/// Maximum number of proxy prefixes. The limit exists because each datagram is compared with all of them.
const PROXIES_MAX: usize = 64;

/// Settings for DNS over TLS.
#[derive(Clone, Debug)]
pub struct TlsConfig {
    pub listen: Vec<SocketAddr>,
    pub files: CertificateFiles,
}

/// Reads the `[dns.tls]` table. `plain` holds the UDP and TCP listen addresses, whose IPs are the default for TLS.
pub(super) fn read_tls(fields: &Fields<'_, '_>, plain: &[SocketAddr], dir: &Path) -> TlsConfig {
    let listen = read_addresses(fields).unwrap_or_else(|| {
        let mut defaults: Vec<_> =
            plain.iter().map(|at| SocketAddr::new(at.ip(), TLS_PORT)).collect();
        defaults.sort();
        defaults.dedup();
        defaults
    });
    let path = |key| dir.join(fields.required::<PathBuf>(key).unwrap_or_default());
    let files = CertificateFiles { certificate: path("certificate"), key: path("key") };
    fields.finish();
    TlsConfig { listen, files }
}

pub(super) fn read_proxies(fields: &Fields<'_, '_>) -> Vec<Prefix> {
    let proxies: Vec<Proxy> = fields.list("proxy_from");
    if proxies.len() > PROXIES_MAX {
        fields.error("proxy_from", format!("at most {PROXIES_MAX} prefixes are allowed"));
    }
    if let Some(Proxy(all)) = proxies.iter().find(|proxy| proxy.0.length() == 0) {
        let message =
            format!("with {all} anybody could pose as any client: list your proxies only");
        fields.error("proxy_from", message);
    }
    proxies.into_iter().map(|proxy| proxy.0).collect()
}

/// An entry of `proxy_from`: an address or a prefix.
struct Proxy(Prefix);

impl FromStr for Proxy {
    type Err = <Prefix as FromStr>::Err;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let host = text.parse().map(|address: IpAddr| Prefix::host(address.to_canonical()));
        host.or_else(|_| text.parse()).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::read;

    fn single_error(text: &str) -> String {
        let errors = read(text, Path::new("node.toml")).unwrap_err().0;
        assert_eq!(errors.len(), 1, "{errors:?}");
        errors[0].to_string()
    }

    #[test]
    fn tls_defaults_to_port_853_of_dns_addresses() {
        let tls = "[dns.tls]\ncertificate = \"dns.pem\"\nkey = \"/keys/dns.key\"\n";
        let text = format!("[dns]\nlisten = [\"192.0.2.1:53\", \"192.0.2.1:5353\"]\n{tls}");
        let config = read(&text, Path::new("/etc/gslb/node.toml")).unwrap().dns.tls.unwrap();
        assert_eq!(config.listen, ["192.0.2.1:853".parse().unwrap()]);
        assert_eq!(config.files.certificate, Path::new("/etc/gslb/dns.pem"));
        assert_eq!(config.files.key, Path::new("/keys/dns.key"));
        let message = single_error(&format!("{text}listen = \"192.0.2.1:53\"\n"));
        assert!(
            message.contains(":6: dns.tls.listen: 192.0.2.1:53 is also used by dns."),
            "{message}"
        );
        let message = single_error("[dns.tls]\ncertificate = \"dns.pem\"\n");
        assert!(message.contains("dns.tls.key: this field is required"), "{message}");
    }

    #[test]
    fn proxy_from_is_parsed_and_validated() {
        let text = |list: &str| format!("[dns]\nproxy_from = [{list}]\n");
        let parse = |list: &str| read(&text(list), Path::new("node.toml")).unwrap().dns.proxy_from;
        let expected = ["192.0.2.1/32", "2001:db8::/48"].map(|text| text.parse().unwrap());
        assert_eq!(parse("\" 192.0.2.1\", \"2001:DB8::/48\""), expected);
        assert_eq!(parse(&"\"192.0.2.1\",".repeat(PROXIES_MAX)).len(), PROXIES_MAX);
        assert!(
            single_error(&text(&"\"192.0.2.1\",".repeat(PROXIES_MAX + 1))).contains("at most 64")
        );
        assert!(single_error(&text("\"::/0\"")).contains(":2: dns.proxy_from: with ::/0 anybody"));
        assert!(single_error(&text("\"dnsdist\"")).contains(":2: dns.proxy_from: \"dnsdist\""));
        let anycast = "[anycast]\naddresses = [\"192.0.2.53\"]\nas = 65010\nrouter_id = \"192.0.2.1\"\n\
                       [[anycast.routers]]\naddress = \"192.0.2.254\"\nas = 65000\n";
        let message = single_error(&(text("\"192.0.2.0/24\"") + anycast));
        assert!(
            message.contains(":2: dns.proxy_from: 192.0.2.0/24 contains the anycast"),
            "{message}"
        );
    }
}
