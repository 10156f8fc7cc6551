//! The host names and anycast addresses of well-known content delivery networks (CDNs).

use geo::Prefix;
use gslb_model::{DnsName, Target};
use std::sync::LazyLock;

/// Each provider with its domains and prefixes.
const PROVIDERS: [(&str, &str); 11] = [
    ("akamai", "akamai.net akamaiedge.net akamaized.net akadns.net edgekey.net edgesuite.net"),
    ("azure-front-door", "azurefd.net azureedge.net"),
    ("bunny", "b-cdn.net"),
    (
        "cloudflare",
        "cloudflare.net pages.dev workers.dev 104.16.0.0/13 172.64.0.0/13 2606:4700::/32",
    ),
    ("cloudfront", "cloudfront.net"),
    ("fastly", "fastly.net fastlylb.net 151.101.0.0/16 199.232.0.0/16 2a04:4e42::/32"),
    ("github-pages", "github.io 185.199.108.0/22 2606:50c0::/32"),
    (
        "global-accelerator",
        "awsglobalaccelerator.com 13.248.128.0/17 75.2.0.0/17 76.223.0.0/17 99.83.128.0/17",
    ),
    ("imperva", "incapdns.net impervadns.net"),
    ("netlify", "netlify.app netlify.com netlifyglobalcdn.com"),
    ("vercel", "vercel.app vercel-dns.com"),
];

/// Returns the CDN that a server belongs to.
pub(super) fn provider_of(target: &Target) -> Option<&'static str> {
    type Parsed = (&'static str, Vec<Prefix>, Vec<DnsName>);
    static PARSED: LazyLock<[Parsed; PROVIDERS.len()]> = LazyLock::new(|| {
        PROVIDERS.map(|(provider, list)| {
            let (prefixes, domains): (Vec<&str>, Vec<&str>) =
                list.split(' ').partition(|entry| entry.contains('/'));
            let prefixes = prefixes.iter().filter_map(|prefix| prefix.parse().ok());
            let domains = domains.iter().filter_map(|domain| domain.parse().ok());
            (provider, prefixes.collect(), domains.collect())
        })
    });
    let found = PARSED.iter().find(|(_, prefixes, domains)| match target {
        Target::Address(address) => prefixes.iter().any(|prefix| prefix.contains(*address)),
        Target::Alias(host) => domains.iter().any(|domain| host.is_in(domain)),
    });
    found.map(|(provider, ..)| *provider)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::draft::Endpoint;

    #[test]
    fn every_entry_matches_its_provider() {
        let provider = |text: &str| provider_of(&Endpoint::parse_target(text).unwrap());
        for (name, list) in PROVIDERS {
            for entry in list.split(' ') {
                assert_eq!(provider(entry.split('/').next().unwrap()), Some(name), "{entry}");
            }
        }
        assert_eq!([provider("notcloudfront.net"), provider("192.0.2.1")], [None; 2]);
    }
}
