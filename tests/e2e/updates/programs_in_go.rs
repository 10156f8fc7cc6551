//! Simulates external-dns, dnscontrol and Terraform's DNS provider, which are not packaged here. The tests send the
//! messages that their sources build, in the same order, configured by their samples in `deploy/updates`.
//!
//! All three use the miekg/dns library, so names are not compressed, there is no EDNS, and signatures are valid for 300
//! s. In that library, `Insert` uses class IN, and `Remove` uses class NONE with TTL 0. `RemoveRRset` uses class ANY
//! without data, and `RemoveName` uses both class and type ANY.

use super::message::{Key, Message, text};
use super::{sample, shared};
use std::net::SocketAddr;

const ZONE: &str = "shop.example.";

/// Returns the rest of the line after `keyword` in a sample, without surrounding punctuation.
fn setting<'t>(sample: &'t str, keyword: &str) -> &'t str {
    let line =
        sample.split_once(keyword).unwrap_or_else(|| panic!("no {keyword}")).1.lines().next();
    line.unwrap().trim_start_matches([' ', '=', '"']).trim_end_matches([',', '"'])
}

fn key_of([name, algorithm, secret]: [&str; 3]) -> Key {
    Key { name: name.into(), algorithm: algorithm.into(), secret: secret.into() }
}

/// Transfers the zone, and returns the records whose owner name contains `part`.
fn listed(key: &Key, server: SocketAddr, part: &str) -> Vec<String> {
    let has = |record: &String| record.split(' ').next().unwrap().contains(part);
    key.transfer(server, ZONE).into_iter().filter(has).collect()
}

/// Simulates external-dns, following its `provider/rfc2136/rfc2136.go`. It transfers the zone, then sends one update
/// each for created, changed and deleted records over TCP.
#[test]
fn external_dns_creates_changes_and_deletes_records() {
    let cluster = shared();
    let key =
        Key::add(&cluster, "external-dns-fra", "--zone shop.example --name *.fra.k8s --transfer");
    let sample = sample("external-dns.yaml", cluster.nodes[0].dns(), &key);
    let flag = |name: &str| setting(&sample, &format!("--rfc2136-{name}="));
    let server = format!("{}:{}", flag("host"), flag("port")).parse().unwrap();
    let key = key_of([flag("tsig-keyname"), flag("tsig-secret-alg"), setting(&sample, "secret:")]);
    let (zone, ttl) = (flag("zone"), flag("min-ttl").trim_end_matches('s'));
    assert!(sample.contains("--rfc2136-axfr") && listed(&key, server, "k8s").is_empty());
    let send = |edits: &[String]| {
        let edits: Vec<&str> = edits.iter().map(String::as_str).collect();
        assert_eq!(key.update(server, zone, &edits), "NOERROR", "{edits:?}");
    };
    let owner =
        "TXT \"heritage=external-dns,external-dns/owner=fra,external-dns/resource=service/a/b\"";
    let add = |name: &str, data: &str| format!("{name}.fra.k8s {ttl} IN {data}");
    let remove = |name: &str, data: &str| format!("{name}.fra.k8s 0 NONE {data}");
    let created = [
        ("app", "A 192.0.2.1"),
        ("app", "A 192.0.2.2"),
        ("lb", "CNAME lb.example.net."),
        ("a-app", owner),
        ("cname-lb", owner),
        // Before version 0.18, external-dns also puts its TXT ownership record at the managed name itself. The node
        // ignores that TXT record if the name has a CNAME.
        ("app", owner),
        ("lb", owner),
    ];
    send(&created.map(|(name, data)| add(name, data)));
    assert_eq!(listed(&key, server, "k8s").len(), 6);
    send(&[
        remove("app", "A 192.0.2.1"),
        remove("app", "A 192.0.2.2"),
        add("app", "A 192.0.2.2"),
        remove("a-app", owner),
        add("a-app", owner),
    ]);
    let mut addresses = listed(&key, server, "k8s");
    addresses.retain(|record| record.contains(" A "));
    assert_eq!(addresses, ["app.fra.k8s.shop.example. 60 A 192.0.2.2"]);
    send(&created.map(|(name, data)| remove(name, data)));
    assert_eq!(listed(&key, server, "k8s"), [""; 0]);
}

/// Simulates dnscontrol, following its `providers/axfrddns/axfrddnsProvider.go`. It transfers the zone, then sends all
/// changes in one update. When a CNAME is involved, it removes the whole name. While it changes the apex NS records, it
/// adds a temporary name server.
#[test]
fn dnscontrol_pushes_changes() {
    let cluster = shared();
    let key = Key::add(&cluster, "dnscontrol", "--zone shop.example --transfer");
    let sample = sample("dnscontrol-creds.json", cluster.nodes[0].dns(), &key);
    let settings = &serde_json::from_str::<serde_json::Value>(&sample).unwrap()["gslb"];
    let field = |name: &str| settings[name].as_str().unwrap();
    let [algorithm, name, secret] = field("update-key").split(':').collect::<Vec<_>>()[..] else {
        panic!("{settings}")
    };
    let (server, key) = (field("master").parse().unwrap(), key_of([name, algorithm, secret]));
    assert_eq!((field("update-mode"), field("transfer-key")), ("tcp", field("update-key")));
    // Without NO_PURGE, dnscontrol would remove the records that it does not manage.
    let script =
        std::fs::read_to_string(gslb_tests::tree::root().join("deploy/updates/dnsconfig.js"));
    assert!(
        script.is_ok_and(|text| text.contains("NO_PURGE") && text.contains("DnsProvider(GSLB, 0)"))
    );
    for (edits, expected) in [
        (
            &[
                "a.ctl 300 IN MX 10 mx.example.net.",
                "b.ctl 0 ANY ANY",
                "b.ctl 300 IN CNAME a.example.",
            ][..],
            &[
                "a.ctl.shop.example. 300 MX 10 mx.example.net.",
                "b.ctl.shop.example. 300 CNAME a.example.",
            ][..],
        ),
        (
            &[
                "a.ctl 0 NONE MX 10 mx.example.net.",
                "a.ctl 600 IN MX 10 mx.example.net.",
                "b.ctl 0 ANY ANY",
                "b.ctl 300 IN A 192.0.2.1",
            ],
            &[
                "a.ctl.shop.example. 600 MX 10 mx.example.net.",
                "b.ctl.shop.example. 300 A 192.0.2.1",
            ],
        ),
        (&["a.ctl 0 NONE MX 10 mx.example.net.", "b.ctl 0 NONE A 192.0.2.1"], &[]),
    ] {
        assert_eq!(key.update(server, ZONE, edits), "NOERROR", "{edits:?}");
        assert_eq!(listed(&key, server, ".ctl."), expected);
    }
    let servers = [
        "@ 3600 IN NS dnscontrol.invalid.",
        "@ 0 NONE NS ns1.shop.example.",
        "@ 0 NONE NS dnscontrol.invalid.",
    ];
    assert_eq!(
        key.update(server, ZONE, &servers),
        "REFUSED",
        "the apex NS records belong to the traffic file"
    );
}

/// Simulates Terraform's DNS provider, following its `internal/provider/provider.go` and its resources. Each update is
/// followed immediately by a signed query. Terraform forgets a resource whose records are missing from the answer.
#[test]
fn terraform_reads_back_its_updates() {
    let cluster = shared();
    let key = Key::add(&cluster, "terraform", "--zone shop.example");
    let sample = sample("terraform.tf", cluster.nodes[0].dns(), &key);
    let field = |name: &str| setting(&sample, &format!("  {name} "));
    let server = format!("{}:{}", field("server"), field("port")).parse().unwrap();
    let key = key_of([field("key_name"), field("key_algorithm"), &key.secret]);
    assert_eq!((field("transport"), field("zone")), ("tcp", ZONE));
    assert_eq!(field("key_secret"), "var.key_secret", "the provider needs all three key settings");
    let lookup = |name: &str, rtype: &str| {
        let query = Message::query(&format!("{name}{ZONE}"), rtype);
        query.sign(&key).over_tcp(server).valid().message()
    };
    for (edits, name, rtype, expected) in [
        (&["tf 3600 IN A 192.0.2.1", "tf 3600 IN A 192.0.2.2"][..], "tf.", "A", 2),
        (&["tf 0 NONE A 192.0.2.1", "tf 3600 IN A 192.0.2.3"], "tf.", "A", 2),
        (&["tf 0 ANY A"], "tf.", "A", 0),
        (&["c.tf 3600 IN CNAME www.shop.example."], "c.tf.", "CNAME", 1),
        (
            &["c.tf 0 NONE CNAME www.shop.example.", "c.tf 3600 IN CNAME a.example."],
            "c.tf.",
            "CNAME",
            1,
        ),
        (&["t.tf 3600 IN TXT \"v=spf1 -all\""], "t.tf.", "TXT", 1),
        (&["n.tf 3600 IN NS a.example.", "n.tf 3600 IN NS b.example."], "n.tf.", "NS", 2),
    ] {
        assert_eq!(key.update(server, ZONE, edits), "NOERROR", "{edits:?}");
        let answer = lookup(name, rtype);
        // A query for NS records gets a referral, so Terraform's provider reads them from the authority section.
        let records = if rtype == "NS" { answer.authorities } else { answer.answers };
        let last =
            edits.last().unwrap().replacen(" 3600 IN", ".shop.example. 3600", 1).replace('"', "");
        assert_eq!(records.len(), expected, "{edits:?}");
        assert!(expected == 0 || records.iter().any(|record| text(record) == last), "{records:?}");
    }
    // To import a resource, Terraform finds the zone apex by querying the SOA record of each parent name in turn.
    let has_soa = ["t.tf.", "tf.", ""].map(|name| !lookup(name, "SOA").answers.is_empty());
    assert_eq!(has_soa, [false, false, true]);
}
