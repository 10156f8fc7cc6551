use super::{CITIES, FRANKFURT, Pair};
use gslb_tests::{loopback, programs};
use std::net::IpAddr;

pub(super) const CONFIG: &str = "
launch=bind
launch+=geoip
bind-config=<folder>/named.conf
geoip-zones-file=<folder>/geoip.yaml
geoip-database-files=mmdb:<lab>/lab-city.mmdb;mode=mmap,<lab>/lab-asn.mmdb
enable-lua-records=shared
edns-subnet-processing
lua-health-checks-interval=1
local-address=<listen>:5300
socket-dir=<folder>
security-poll-suffix=
cache-ttl=0
query-cache-ttl=0
negquery-cache-ttl=0
distributor-threads=1
signing-threads=1
write-pid=no
disable-syslog=yes
";

pub(super) const NAMED: &str = "options { directory \"<folder>\"; };\n\
                     zone \"example.com\" { type master; file \"example.com.zone\"; }; // the one with scripts\n";

const ZONE: &str = r#"
$TTL 60
@ SOA ns1 hostmaster 1 7200 900 1209600 60
@ NS ns1
ns1 A 192.0.2.53
config LUA LUA ( "europe={'<fra>', '<fra2>'} america={'<iad>'} "
                 "all_of_them={selector='all', backupSelector='all'}" )
open LUA A "ifportup(<port>, {'<fra>', '<fra2>', '<iad>'}, {selector='all', backupSelector='all'})"
one LUA A "ifportup(<port>, {'<fra>', '<fra2>', '<iad>'})"
www LUA A ( ";include('config') local url='http://www.example.com:<port>/health' "
            "if continent({'EU', 'AF'}) then return ifurlup(url, {europe, america}, all_of_them) "
            "else return ifurlup(url, {america, europe}, all_of_them) end" )
kept LUA A ( ";include('config') if country('DE') then return ifportup(<port>, europe, all_of_them) end "
             "return ifportup(<port>, america)" )
near LUA A "ifportup(<port>, {'<paris>', '<tokyo>', '<chicago>'}, {selector='pickclosest', backupSelector='pickclosest'})"
closest LUA A "pickclosest({'198.18.3.1', '198.18.13.1', '198.18.30.1'})"
        LUA AAAA "pickclosest({'2001:db8:3::1', '2001:db8:d::1', '2001:db8:1e::1'})"
first LUA A ( ";if asnum(64531) then return '192.0.2.1' elseif continent('EU') then return {'192.0.2.2', '192.0.2.3'} "
              "elseif country({'de', 'jp'}) then return '192.0.2.4' "
              "elseif country('US') and not region('CA') then return '192.0.2.5' end return '192.0.2.6'" )
      LUA AAAA ";return continent('OC') and '2001:db8::1' or '2001:db8::2'"
cdn LUA CNAME ";local by={FR='fr', BR='br'} return (by[countryCode():upper()] or 'any') .. '.example.net.'"
office LUA A ( "view({{{'198.18.8.0/22', '2001:db8:10::/44'}, {'203.0.113.1'}}, {{'198.18.8.0/24'}, {'203.0.113.2'}},"
               "{{'0.0.0.0/0', '::/0'}, {'203.0.113.3'}}})" )
drawn LUA A "pickwrandom({{30, '192.0.2.1'}, {10, '192.0.2.2'}})"
hashed LUA A "pickwhashed({{30, '192.0.2.1'}, {10, '192.0.2.2'}})"
random LUA A "pickrandom({'192.0.2.1', '192.0.2.2', '192.0.2.3'})"
fixed LUA TXT "'always the same'"
unknown LUA A ( ";if continentCode() == '--' then return '192.0.2.1' elseif country('unknown') then return '192.0.2.2' "
                "elseif countryCode() == 'DE' then return '192.0.2.3' "
                "elseif country('us') and regionCode() == '--' then return '192.0.2.4' end return '192.0.2.5'" )
family LUA A "netmask({'::/0'}) and '192.0.2.6' or continent('EU') and '192.0.2.1' or '192.0.2.2'"
indexed LUA A "ifportup(<port>, {'<fra>', '<fra2>', '<iad>'}, {selector='all', backupSelector='all'})[1]"
$INCLUDE included.zone ignored
words TXT two   words
"#;

const INCLUDED: &str = "$ORIGIN sub.example.com\n$TTL 1y\n@ HTTPS 1 svc.example.net alpn=h2\n";

const GEOIP: &str = "
mapping_lookup_formats: ['%cc-%re', '%cc']
custom_mapping: { us-ca: west, us: east, no: north, se: north }
domains:
- domain: geo.example.com
  ttl: 60
  records:
    geo.example.com:
      - soa: ns1.example.com hostmaster.example.com 1 7200 900 1209600 60
      - ns: ns1.example.com
    de.eu.www.geo.example.com: [a: 192.0.2.1, a: 192.0.2.2, aaaa: '2001:db8::1', txt: in Germany]
    eu.www.geo.example.com: [a: 192.0.2.3, aaaa: '2001:db8::3', txt: in Europe]
    unknown.www.geo.example.com: [a: 192.0.2.4, aaaa: '2001:db8::4', txt: nowhere]
    other.www.geo.example.com: [a: 192.0.2.5, aaaa: '2001:db8::5', txt: elsewhere]
    west.geo.example.com: [a: 192.0.2.11]
    east.geo.example.com: [a: 192.0.2.12]
    north.geo.example.com: [a: 192.0.2.13]
    unknown.geo.example.com: [a: 192.0.2.14]
    drawn.geo.example.com:
      - a: { content: 192.0.2.1, weight: 300 }
      - a: 192.0.2.2
  services:
    www.geo.example.com:
      default: ['%co.%cn.www.geo.example.com', '%cn.www.geo.example.com', 'other.www.geo.example.com']
      198.18.20.0/22: de.eu.www.geo.example.com
    mapped.geo.example.com: '%mp.geo.example.com'
    cdn.geo.example.com: '%cn.cdn.example.net'
";

#[test]
fn imported_config_answers_like_powerdns() {
    programs::need(&["pdns_server", programs::POWERDNS_GEOIP]);
    let mut pair = Pair::new(&["fra", "fra2", "iad"]);
    for (name, location) in [("paris", 3), ("chicago", 13), ("tokyo", 30)] {
        // The test GeoIP database locates these addresses by their second octet.
        let IpAddr::V4(own) = loopback::fresh() else {
            unreachable!("loopback addresses are in 127.0.0.0/8")
        };
        pair.add_endpoint(name, [127, location, own.octets()[2], own.octets()[3]].into());
    }
    let files = [
        ("pdns.conf", CONFIG),
        ("named.conf", NAMED),
        ("example.com.zone", ZONE),
        ("included.zone", INCLUDED),
        ("geoip.yaml", GEOIP),
    ];
    pair.start("powerdns", &files, "pdns_server --config-dir=<folder>");
    let cities: Vec<String> = CITIES.map(|n| format!("198.18.{n}.0/24")).collect();
    // Skip the cities for which PowerDNS and the node disagree about the nearest endpoint. For some of them this
    // happens only while an endpoint is down. PowerDNS measures distances on a flat map, whereas the node uses
    // great-circle distances.
    let comparable = CITIES.filter(|n| ![9, 30, 32, 33, 34, 36].contains(n));
    let comparable: Vec<String> = comparable.map(|n| format!("198.18.{n}.0/24")).collect();
    let same = |pair: &Pair| {
        pair.same_everywhere(&["www"], &["A"]);
        pair.same_for(&comparable, &["near"], &["A"]);
        pair.same_for(&cities[..1], &["open", "indexed"], &["A"]);
    };

    pair.expect("www", FRANKFURT, &["<fra>", "<fra2>"]);
    same(&pair);
    pair.same_everywhere(&["kept"], &["A"]);
    pair.same_everywhere(&["first", "www.geo"], &["A", "AAAA"]);
    pair.same_everywhere(&["cdn", "office", "mapped.geo", "cdn.geo", "unknown", "family"], &["A"]);
    pair.same_for(&cities, &["www.geo", "fixed"], &["TXT"]);
    pair.same_for(&["198.18.43.0/24"], &["unknown"], &["A"]);
    pair.same_for(&cities[..1], &["sub", "words.sub"], &["HTTPS", "TXT"]);
    let with_unknown = (1..=33).chain([42]).map(|n| format!("198.18.{n}.0/24"));
    pair.same_for(&with_unknown.collect::<Vec<_>>(), &["closest"], &["A", "AAAA"]);
    for (name, count) in [("drawn", 2), ("hashed", 2), ("random", 3), ("drawn.geo", 2)] {
        pair.same_shares(name, "A", count);
    }

    pair.set_down(&["fra", "fra2", "paris"]);
    pair.expect("www", FRANKFURT, &["<iad>"]);
    pair.expect("near", FRANKFURT, &["<chicago>"]);
    // The import reports this difference: clients leave the regions of their rule when all of those are down.
    pair.expect_each("kept", FRANKFURT, &["<fra>", "<fra2>"], &["<iad>"]);
    same(&pair);

    pair.set_down(&["fra2", "tokyo"]);
    pair.expect("open", FRANKFURT, &["<fra>", "<iad>"]);
    pair.expect("near", FRANKFURT, &["<paris>"]);
    same(&pair);
    pair.same_everywhere(&["kept"], &["A"]);
    pair.same_shares("one", "A", 2);
}
