use super::{FRANKFURT, Pair};
use gslb_tests::programs;

const CONFIG: &str = r#"
server:
    listen: <listen>@5300
    rundir: "<folder>"
    udp-workers: 1
    tcp-workers: 1
    background-workers: 1
    edns-client-subnet: on
database:
    storage: "<folder>"
include: conf.d/*.conf
template:
  - id: default
    storage: "<folder>"
    file: "zones/%l[0]/%s.zone"
    module: [ mod-geoip/networks, mod-geoip/places, mod-geoip/providers, mod-geoip/shares ]
zone:
  - domain: example.com
"#;

const MODULES: &str = r#"
mod-geoip:
  - id: networks
    config-file: "<folder>/networks.conf"
    ttl: 2m
  - id: places
    config-file: "<folder>/places.conf"
    ttl: 120
    mode: geodb
    geodb-file: "<lab>/lab-city.mmdb"
    geodb-key: [ continent/code, country/iso_code, city/names/en ]
  - id: providers
    config-file: "<folder>/providers.conf"
    ttl: 120
    mode: geodb
    geodb-file: "<lab>/lab-asn.mmdb"
    geodb-key: (id)autonomous_system_number
  - id: shares
    config-file: "<folder>/shares.conf"
    mode: weighted
"#;

const NETWORKS: &str = r#"
www.example.com:
  - net: 198.18.2.0/23
    A: 203.0.113.1
    AAAA: 2001:db8::a1
    TXT: office
office.example.com:
  - net: 198.18.0.0/20
    A: [ 203.0.113.1, 203.0.113.2 ]
  - net: 198.18.8.0/22 # within the first
    A: 203.0.113.3
  - net: 2001:db8:10::/44
    A: 203.0.113.4
  - net: 0.0.0.0/0
    A: 203.0.113.5
  - net: ::/0
    A: 203.0.113.6
"#;

const PLACES: &str = r#"
www.example.com:
  - geo: "EU;*;*"
    A: [ 192.0.2.1, 192.0.2.2 ]
    AAAA: 2001:db8::1
    TXT: "in\ Europe"
  - geo: "EU;SE"
    A: 192.0.2.3
    AAAA: 2001:db8::3
    TXT: Sweden
  - geo: "NA;US;New York"
    A: 192.0.2.4
    AAAA: 2001:db8::4
    TXT: "\"New York\""
  - geo: "EU;FR"
    A: 192.0.2.5
  - geo: "AS;JP;*"
    A: 192.0.2.3
    AAAA: 2001:db8::3
    TXT: Sweden
*.cdn.example.com:
  - geo: "*"
    CNAME: known.example.net.
  - geo: "OC"
    CNAME: oceania.example.net.
  - geo: "AF;NG"
    CNAME: nigeria.example.net.
"#;

const PROVIDERS: &str = "peers.example.com:\n  - geo: 64531\n    A: 192.0.2.19\n";

const SHARES: &str = "
drawn.example.com:
  - weight: 3
    A: [ 192.0.2.1, 192.0.2.2 ]
    AAAA: 2001:db8::1
  - weight: 1
    A: 192.0.2.3
    AAAA: 2001:db8::3
";

const ZONE: &str = "
@ SOA ns1 hostmaster 1 7200 900 1209600 60
  NS ns1
ns1 A 192.0.2.53
$TTL 120
www A 192.0.2.9
    AAAA 2001:db8::9
    TXT elsewhere
*.cdn CNAME unknown.example.net.
peers A 192.0.2.9
ns1 A 192.0.2.54
drawn A 192.0.2.9
";

#[test]
fn imported_config_answers_like_knot() {
    programs::need(&["knotd", programs::KNOT_GEOIP]);
    let mut pair = Pair::new(&[]);
    let files = [
        ("knot.conf", CONFIG),
        ("conf.d/geoip.conf", MODULES),
        ("networks.conf", NETWORKS),
        ("places.conf", PLACES),
        ("providers.conf", PROVIDERS),
        ("shares.conf", SHARES),
        ("zones/com/example.com.zone", ZONE),
    ];
    let traffic = pair.start("knot", &files, "knotd -c <folder>/knot.conf");
    pair.expect("www", FRANKFURT, &["192.0.2.1", "192.0.2.2"]);
    pair.expect("peers", 19, &["192.0.2.19"]);
    pair.same_everywhere(&["www"], &["A", "AAAA", "TXT"]);
    pair.same_everywhere(&["office", "a.cdn", "peers", "ns1", "missing"], &["A"]);
    pair.same_shares("drawn", "A", 2);
    pair.same_shares("drawn", "AAAA", 2);

    let from = [1, 5, 12, 19, 23, 30, 32].map(|n| format!("198.18.{n}.0/24")).join(",");
    let compare = format!(
        "compare --with {} --from {from} --rate 5000 www.example.com cdn.example.com",
        pair.address
    );
    pair.cluster.operator.run(&compare, &[]);
    let file = pair.cluster.directory().join("new/traffic.toml");
    std::fs::write(&file, traffic.replace("192.0.2.4", "192.0.2.44")).unwrap();
    pair.cluster.operator.run("apply --wait -f", &[&file.display().to_string()]);
    let output = pair.cluster.operator.attempt(&compare, &[]);
    assert!(output.code == 1 && output.out.contains("192.0.2.44"), "{output:?}");
}
