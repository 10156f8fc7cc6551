use super::{CITIES, FRANKFURT, Pair};
use gslb_tests::programs;

/// The index of Paris in the test GeoIP database.
const PARIS: u8 = 3;

const CONFIG: &str = r#"
options => {
  listen => <listen>:5300, udp_threads => 1, tcp_threads => 1
  run_dir => <folder>/run, state_dir => <folder>/state, zones_default_ttl => 600
}
service_types => {
  web => { plugin => http_status, port => <port>, url_path => /health, vhost => www.example.com
           interval => 2, timeout => 1, down_thresh => 1, up_thresh => 1 }
  open => { plugin => tcp_connect, port => <port>, interval => 2, timeout => 1, down_thresh => 1, up_thresh => 1 }
  slow => { plugin => tcp_connect, port => <port>, interval => 20, down_thresh => 6 }
}
plugins => { $include{plugins.d}, null => {}, static => { fixed => 192.0.2.9, other => cdn.example.net. } }
"#;

const GEOIP: &str = r#"geoip => {
  service_types => web
  maps => {
    world => {
      geoip2_db => <lab>/lab-city.mmdb, datacenters => [iad, fra, sin], nets => nets
      map => {
        EU => { default => [fra, iad, sin], GB => [iad, fra, sin], CH => [fra], FR => [fra] }
        AF => [fra, sin, iad], OC => [sin, iad]
        AS => { default => [sin, fra, iad], TR => [fra, sin, iad], JP => { Tokyo => [iad, sin, fra] } }
        NA => { US => { CA => [sin, iad, fra], WA => { Seattle => [fra, sin, iad] } } }
        SA => { BR => { "São Paulo" => [fra, iad, sin] } }
      }
    }
    countries => {
      geoip2_db => <lab>/lab-city.mmdb, datacenters => [iad, fra, sin]
      map => { EU => { default => [fra, sin, iad], FR => [fra] }, OC => [sin, iad] }
    }
    near => {
      geoip2_db => <lab>/lab-city.mmdb, datacenters => [sin, iad, fra]
      auto_dc_coords => { iad => [38.9, -77.4], fra => [50.1, 8.7], sin => [1.3, 103.9] }
      map => { SA => [fra, sin, iad] }
    }
  }
  resources => {
    www => { map => world, dcmap => { fra => [<fra>, <fra2>], iad => <iad>, sin => <sin> } }
    kept => { map => countries, dcmap => { fra => <fra>, iad => <iad>, sin => <sin> } }
    near => { map => near, service_types => [web, open], dcmap => { fra => <fra>, iad => %simplefo!pair, sin => <sin> } }
    second => { map => world, skip_first => true, service_types => up,
                dcmap => { fra => fra.example.net., iad => iad.example.net., sin => sin.example.net. } }
    both => { map => world, service_types => up, dcmap => {
      fra => { addrs_v4 => 192.0.2.1, addrs_v6 => [2001:db8::1, 2001:db8::11] }
      iad => { addrs_v4 => 192.0.2.2, addrs_v6 => 2001:db8::2 }
      sin => { addrs_v4 => 192.0.2.3, addrs_v6 => 2001:db8::3 } } }
  }
}"#;

const NETS: &str = "198.18.4.0/23 => [sin, iad, fra]\n198.18.5.0/24 => [iad, sin, fra]\n\
                    2001:db8:6::/48 => [sin, fra, iad]\n10.200.0.0/16 => [sin, fra, iad]\n";

const OTHERS: &str = "
simplefo => { service_types => open, pair => { primary => <iad>, secondary => <fra2> } }
multifo => {
  service_types => web
  half => [<h1>, <h2>, <h3>]
  any => { up_thresh => 0.1, a => <fra>, b => <fra2>, c => <iad> }
  slow => { service_types => slow, a => <spare> }
}
metafo => { resources => { last => {
  datacenters => [near, sorry], dcmap => { near => %geoip!near, sorry => { service_types => up, a => 192.0.2.80 } } } } }
weighted => {
  drawn => { service_types => web, up_thresh => 0.1, a => [<fra>, 1], b => [<iad>, 6], c => [<sin>, 1] }
  names => { a => [a.example.net., 30000], b => [b.example.net., 10000] }
  groups => { one => { a => [203.0.113.1, 3], b => [203.0.113.2, 3] }, two => { a => [198.51.100.3, 2] } }
}";

const ZONE: &str = "
@ SOA ns1 hostmaster 20260314000001 2H 30M 3D 60
@ NS ns1
ns1 A 192.0.2.53
@ 60/60 DYNA geoip!both
  MX 10 mail
www 60/60 DYNA geoip!www
www-fra 60/60 DYNA geoip!www/fra
kept 60/60 DYNA geoip!kept
near 60/60 DYNA geoip!near
last 60/60 DYNA metafo!last
second 1H DYNC geoip!second
pair 60/60 DYNA simplefo!pair
half 60/60 DYNA multifo!half
any 60/60 DYNA multifo!any
slow 300/30 DYNA multifo!slow
drawn 60 DYNA weighted!drawn
names 60 DYNC weighted!names
groups 60 DYNA weighted!groups
fixed DYNA static!fixed
other DYNC static!other
zero DYNA null
\"mixed.@Z\" 1 A 192.0.2.1
mixed 100 A 192.0.2.2
$INCLUDE parts/shop shop
";

#[test]
fn imported_config_answers_like_gdnsd() {
    programs::need(&["gdnsd"]);
    let mut pair = Pair::new(&["fra", "fra2", "iad", "sin", "spare", "h1", "h2", "h3"]);
    let shop = format!(
        "$ORIGIN eu\n* DYNA geoip!both\n$ORIGIN @F\nlong TXT \"{}\"\n",
        "text; ".repeat(70)
    );
    let files = [
        ("config", CONFIG),
        ("plugins.d/geoip", GEOIP),
        ("plugins.d/others", OTHERS),
        ("geoip/nets", NETS),
        ("zones/example.com", ZONE),
        ("zones/parts/shop", &shop),
    ];
    pair.start("gdnsd", &files, "gdnsd -c <folder> start");
    let cities: Vec<String> = CITIES.map(|n| format!("198.18.{n}.0/24")).collect();
    let same = |pair: &Pair| {
        pair.same_for(&cities, &["near", "last"], &["A"]);
        pair.same_for(&cities[..1], &["pair", "any", "www-fra"], &["A"]);
    };

    pair.expect("www", FRANKFURT, &["<fra>", "<fra2>"]);
    same(&pair);
    pair.same_everywhere(&["@", "a.eu.shop"], &["A", "AAAA"]);
    pair.same_everywhere(&["www", "kept", "second", "half"], &["A"]);
    pair.same_for(&["10.200.1.0/24"], &["www"], &["A"]);
    let others = ["@", "slow", "fixed", "other", "zero", "long.shop", "mixed", "missing"];
    pair.same_for(&cities[..1], &others, &["A", "AAAA", "MX", "TXT"]);
    pair.same_shares("drawn", "A", 3);
    pair.same_shares("names", "A", 2);
    pair.same_shares("groups", "A", 2);

    pair.set_down(&["iad", "fra2", "h2", "h3"]);
    pair.expect("any", FRANKFURT, &["<fra>"]);
    // Below its `up_thresh`, gdnsd also returns the failed addresses.
    pair.expect_each("half", FRANKFURT, &["<h1>", "<h2>", "<h3>"], &["<h1>"]);
    same(&pair);
    pair.same_everywhere(&["www", "kept"], &["A"]);
    pair.same_shares("drawn", "A", 2);

    pair.set_down(&["fra", "fra2", "iad", "sin"]);
    pair.expect("last", FRANKFURT, &["192.0.2.80"]);
    same(&pair);
    pair.same_everywhere(&["www", "kept"], &["A"]);

    pair.set_down(&["fra", "h1"]);
    pair.expect("kept", FRANKFURT, &["<sin>"]);
    // The import reports this difference: clients leave the regions of their rule when all of those are down.
    pair.expect_each("kept", PARIS, &["<fra>"], &["<sin>"]);
    same(&pair);
    pair.same_everywhere(&["www", "half"], &["A"]);
}
