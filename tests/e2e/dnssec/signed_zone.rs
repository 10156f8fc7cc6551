//! A signed test zone that covers every kind of name, and a resolver that validates its answers.

use crate::dns::resolver::unbound;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::process::Process;
use gslb_tests::{loopback, wait};
use std::net::SocketAddr;
use std::path::Path;

/// A zone with every kind of name: plain records, CNAMEs, DNAMEs, wildcards, an empty non-terminal and a delegation.
pub(crate) const ZONE: &str = r#"
[[zones]]
name = "shop.example."
records = """
@ 300 SOA ns1 host 1 7200 900 86400 60
@ 300 NS ns1
@ 300 MX 10 Mail
quiet 300 TXT "still here"
ns1 300 A 192.0.2.53
mail 300 A 192.0.2.25
mail 300 A 192.0.2.26
text 300 TXT "one" "two"
www-static 300 A 192.0.2.80
to-static 300 CNAME WWW-static
to-nothing 300 CNAME nothing
to-wild 300 CNAME some.wild
to-steered 300 CNAME www
far-to-steered 300 CNAME To-steered
to-quiet 300 CNAME quiet
to-tenant 300 CNAME t1.tenants
*.wild-steered 300 CNAME www
*.wild-quiet 300 CNAME quiet
deep.empty 300 A 192.0.2.81
*.wild 300 A 192.0.2.82
*.wild 300 TXT "wild"
*.wild-alias 300 CNAME www-static
*.wild-missing 300 CNAME wild-nothing
moved 300 DNAME wild
old 300 DNAME shop.example.
sub 300 NS ns.sub
ns.sub 300 A 192.0.2.99
"""
"#;

/// Returns steered wildcards, and names that have no records while all endpoints are down.
pub(crate) fn steered_names() -> String {
    let mut file = TrafficFile::default();
    file.policy("quiet").string("all_down", "nodata");
    file.filter("weighted");
    file.name("*.tenants.shop.example.", "web").policy("first-fra");
    file.name("quiet.shop.example.", "web").policy("quiet");
    file.name("*.quiet.shop.example.", "web").policy("quiet");
    file.finish()
}

/// Returns a second zone, which stays unsigned.
pub(crate) fn unsigned_zone() -> String {
    let mut file = TrafficFile::default();
    file.zone("other.example.")
        .records("@ 300 SOA ns1 host 1 7200 900 86400 60\n@ 300 NS ns1.shop.example.\n");
    file.finish()
}

/// The test queries: name, type and expected RCODE.
pub(crate) const QUERIES: [(&str, &str, &str); 48] = [
    ("", "SOA", "NOERROR"),
    ("", "NS", "NOERROR"),
    ("", "MX", "NOERROR"),
    ("", "DNSKEY", "NOERROR"),
    ("", "TXT", "NOERROR"),
    ("mail.", "A", "NOERROR"),
    ("mail.", "AAAA", "NOERROR"),
    ("text.", "TXT", "NOERROR"),
    ("to-static.", "A", "NOERROR"),
    ("to-static.", "AAAA", "NOERROR"),
    ("to-nothing.", "A", "NXDOMAIN"),
    ("to-wild.", "A", "NOERROR"),
    ("to-wild.", "MX", "NOERROR"),
    ("to-steered.", "A", "NOERROR"),
    ("to-steered.", "TXT", "NOERROR"),
    ("far-to-steered.", "A", "NOERROR"),
    ("to-quiet.", "A", "NOERROR"),
    ("to-quiet.", "TXT", "NOERROR"),
    ("to-tenant.", "A", "NOERROR"),
    ("a.b.wild-steered.", "A", "NOERROR"),
    ("a.b.wild-steered.", "TXT", "NOERROR"),
    ("zzz.wild-quiet.", "A", "NOERROR"),
    ("empty.", "A", "NOERROR"),
    ("a.wild.", "A", "NOERROR"),
    ("b.a.wild.", "TXT", "NOERROR"),
    ("a.wild.", "AAAA", "NOERROR"),
    ("a.wild-alias.", "A", "NOERROR"),
    ("a.wild-alias.", "MX", "NOERROR"),
    ("a.moved.", "A", "NOERROR"),
    ("x.*.moved.", "MX", "NXDOMAIN"),
    ("www.old.", "A", "NOERROR"),
    ("to-steered.old.", "A", "NOERROR"),
    ("t1.tenants.old.", "A", "NOERROR"),
    ("a.moved.old.", "TXT", "NOERROR"),
    ("nothing.old.", "A", "NXDOMAIN"),
    ("nothing.", "A", "NXDOMAIN"),
    ("zzz.nothing.", "AAAA", "NXDOMAIN"),
    ("0.", "TXT", "NXDOMAIN"),
    ("www.", "A", "NOERROR"),
    ("www.", "AAAA", "NOERROR"),
    ("www.", "HTTPS", "NOERROR"),
    ("near.", "A", "NOERROR"),
    ("below.www.", "A", "NXDOMAIN"),
    ("t1.tenants.", "A", "NOERROR"),
    ("t1.tenants.", "TXT", "NOERROR"),
    ("a.wild.", "NSEC", "NOERROR"),
    ("a.wild-missing.", "A", "NXDOMAIN"),
    ("quiet.", "TXT", "NOERROR"),
];

/// Starts a validating Unbound that queries `node` for a zone and caches nothing.
pub(crate) fn resolver(dir: &Path, zone: (&str, &str), node: SocketAddr) -> (Process, SocketAddr) {
    caching_resolver(0, dir, zone, node)
}

/// Like `resolver`, but caches answers for up to `max_ttl_s` seconds.
pub(crate) fn caching_resolver(
    max_ttl_s: u32,
    dir: &Path,
    zone: (&str, &str),
    node: SocketAddr,
) -> (Process, SocketAddr) {
    let options = format!("  cache-max-ttl: {max_ttl_s}\n  cache-max-negative-ttl: {max_ttl_s}\n");
    resolver_with(&options, dir, zone, node)
}

/// Starts a validating resolver with further lines in the `server` section of Unbound.
pub(crate) fn resolver_with(
    options: &str,
    dir: &Path,
    (zone, anchor): (&str, &str),
    node: SocketAddr,
) -> (Process, SocketAddr) {
    std::fs::write(dir.join("anchor.key"), format!("{anchor}\n")).unwrap();
    let server = format!(
        "  val-log-level: 2\n  module-config: \"validator iterator\"\n  trust-anchor-file: \"anchor.key\"\n\
         {options}  aggressive-nsec: no\n"
    );
    let (ip, port) = (node.ip(), node.port());
    let zones = format!("stub-zone:\n  name: \"{zone}\"\n  stub-addr: {ip}@{port}\n");
    let resolver = SocketAddr::new(loopback::fresh(), 5300);
    (unbound(dir, resolver, &server, &zones), resolver)
}

/// Sends all `QUERIES` to the resolver, and describes each response that has an unexpected RCODE.
pub(crate) fn wrong_answers(resolver: SocketAddr) -> Vec<String> {
    let check = |(name, rtype, wanted): &(&str, &str, &str)| {
        let query = Query::new(&format!("{name}shop.example."), rtype).recursive().dnssec();
        match query.send(resolver) {
            Ok(answer) if answer.rcode == *wanted => None,
            Ok(answer) => Some(format!("{name} {rtype}: {} {answer:?}", answer.rcode)),
            Err(error) => Some(format!("{name} {rtype}: {error}")),
        }
    };
    QUERIES.iter().filter_map(check).collect()
}

/// Asserts that a fresh resolver validates a node's answers to all `QUERIES`.
#[track_caller]
pub(crate) fn assert_validates(anchor: &str, node: SocketAddr) {
    let dir = tempfile::tempdir().unwrap();
    let (_unbound, resolver) = resolver(dir.path(), ("shop.example", anchor.trim()), node);
    all_validate(resolver, &dir.path().join("unbound.log"));
}

pub(crate) fn all_validate(resolver: SocketAddr, log: &Path) {
    wait::until("every answer to validate", || {
        let wrong = wrong_answers(resolver);
        let log = std::fs::read_to_string(log).unwrap_or_default();
        let failures: Vec<&str> =
            log.lines().filter(|line| line.contains("validation failure")).collect();
        if wrong.is_empty() { Ok(()) } else { Err(format!("{wrong:#?}\n{failures:#?}")) }
    });
}
