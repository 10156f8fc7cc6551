use super::*;
use crate::document;
use gslb_test_traffic::TrafficFile;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("x.example")
        .records("@ 60 SOA ns1 h 1 60 60 60 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
    file.region("fra").weight(70);
    file.region("iad").weight(30);
    file.monitor("ping", "icmp").interval("10s");
    file.monitor("lazy", "icmp").interval("5m");
    file.pool("web").monitor("ping");
    file.endpoint("w1", "fra").address("192.0.2.1");
    file.endpoint("w2", "iad").address("192.0.2.2");
    file.pool("api").monitor("ping");
    file.endpoint("a1", "fra").address("198.51.100.1");
    file.endpoint("a2", "iad").address("198.51.100.2");
    file.pool("plain");
    file.endpoint("p1", "fra").address("203.0.113.1");
    file.policy("order");
    file.filter("failover").strings("order", ["fra", "iad"]);
    file.name("www.x.example", "web").policy("order").ttl(31);
    file.name("api.x.example", "api").ttl(32);
    file.name("plain.x.example", "plain").ttl(33);
    file.finish()
}

/// Reads `traffic_file` after replacing each of the given texts.
fn edited(edits: &[(&str, &str)]) -> Config {
    let text = edits.iter().fold(traffic_file(), |text, (from, to)| {
        assert!(text.contains(from), "{from}");
        text.replace(from, to)
    });
    document::read(&text, None, &|_| Err(String::new())).unwrap_or_else(|errors| panic!("{errors}"))
}

fn warnings(old: &Config, new: &Config) -> Vec<String> {
    risks(old, new).iter().map(Fault::to_string).collect()
}

/// Asserts that the edits cause one warning for each of the `expected` beginnings, and that a later change does not
/// repeat these warnings.
fn assert_warns(edits: &[(&str, &str)], expected: &[&str]) {
    let new = edited(edits);
    let found = warnings(&edited(&[]), &new);
    let matches = found.iter().zip(expected).all(|(found, start)| found.starts_with(start));
    assert!(matches && found.len() == expected.len(), "{edits:?}: {found:#?}");
    let later = [("\"w2\"", "\"w3\""), ("\"a1\"", "\"a3\""), ("ttl = ", "ttl_min = 5\nttl = ")];
    assert_eq!(warnings(&new, &edited(&[edits, &later[..]].concat())), [""; 0], "{edits:?}");
}

#[test]
fn pool_that_loses_protection_is_reported() {
    let monitor = "\"web\"\nmonitor = \"ping\"";
    assert_warns(&[(monitor, "\"web\"")], &["pools[web]: the pool loses its monitor ping"]);
    assert_warns(
        &[(monitor, "\"web\"\nmonitor = \"lazy\"")],
        &["pools[web]: the pool gets the monitor lazy, which takes up to"],
    );
    assert_warns(
        &[("\"a2\"\nregion = \"iad\"", "\"a2\"\nregion = \"fra\"")],
        &["pools[api]: the pool shrinks from 2 regions to region fra alone"],
    );
}

#[test]
fn placeholder_name_server_is_reported() {
    let expected = "zones[x.example.]: the name server ns1.invalid. is a placeholder";
    assert_warns(&[("NS ns1", "NS ns1.invalid.")], &[expected]);
    assert_warns(&[("NS ns1", "NS invalid.")], &[]);
}

#[test]
fn only_the_last_weight_is_reported() {
    let (fra, iad) = (("weight = 70", "weight = 0"), ("weight = 30", "weight = 0"));
    assert_warns(&[fra], &[]);
    assert_warns(&[fra, iad], &["pools[api]: every region", "pools[web]: every region"]);
    assert_warns(
        &[("id = \"web\"", "id = \"web\"\nweights = { fra = 0, iad = 0 }")],
        &["pools[web]: every region"],
    );
}

#[test]
fn slower_monitor_is_reported_from_one_minute_and_three_times() {
    // Three probes that time out add 9 s to the interval.
    let slower =
        |from: &str, to: &str| warnings(&edited(&[("10s", from)]), &edited(&[("10s", to)])).len();
    assert_eq!([slower("10s", "50s"), slower("10s", "51s")], [0, 1]);
    assert_eq!([slower("21s", "80s"), slower("21s", "81s")], [0, 1]);
    assert_warns(&[("10s", "10m")], &["monitors[ping]: the monitor takes up to"]);
}

#[test]
fn long_ttl_is_reported_only_with_failover() {
    assert_warns(&[("ttl = 32", "ttl = 3599")], &[]);
    assert_warns(&[("ttl = 32", "ttl = 3600")], &["names[api.x.example.]: the name fails over"]);
    assert_warns(&[("ttl = 33", "ttl = 86400")], &[]);
    let long = ("ttl = 32", "ttl = 7200");
    assert_eq!(warnings(&edited(&[long]), &edited(&[("ttl = 32", "ttl = 3600")])), [""; 0]);
    let unmonitored = edited(&[long, ("id = \"api\"\nmonitor = \"ping\"", "id = \"api\"")]);
    for old in [unmonitored, Config::default()] {
        assert_eq!(warnings(&old, &edited(&[long])).len(), 1);
    }
}

#[test]
fn swaps_are_reported_once() {
    let to_api = ("pool = \"web\"\npolicy", "pool = \"api\"\npolicy");
    assert_warns(&[to_api], &[]);
    assert_warns(
        &[to_api, ("pool = \"api\"\nttl", "pool = \"web\"\nttl")],
        &["names[api.x.example.]: api.x.example. and www.x.example. swap their pools api and web"],
    );
    let addresses = [
        ("address = \"192.0.2.", "address = \"other"),
        ("198.51.100.", "192.0.2."),
        ("other", "198.51.100."),
    ];
    assert_warns(&addresses, &["pools[web]: pools api and web swap their addresses"]);
    let v6 = (
        "id = \"w2\"",
        "id = \"w6\"\nregion = \"fra\"\naddress = \"2001:db8::1\"\n[[pools.endpoints]]\nid = \"w2\"",
    );
    let found = warnings(&edited(&[v6]), &edited(&[&addresses[..], &[v6]].concat()));
    assert!(found.len() == 1 && found[0].contains("swap their addresses"), "{found:?}");
}

#[test]
fn name_that_loses_protection_is_reported() {
    let moves = "names[api.x.example.]: api.x.example. moves from pool api to plain and";
    assert_warns(
        &[("pool = \"api\"", "pool = \"plain\"")],
        &[&format!("{moves} loses its monitor"), &format!("{moves} shrinks")],
    );
    assert_warns(
        &[("policy = \"order\"\n", "")],
        &["names[www.x.example.]: the name loses its policy order"],
    );
}

#[test]
fn ordinary_changes_are_not_reported() {
    assert_eq!(warnings(&Config::default(), &edited(&[])), [""; 0]);
    for edit in [
        ("\"web\"", "\"shop\""),
        ("\"ping\"", "\"echo\""),
        ("198.51.100.", "203.0.113.1"),
        ("ttl = 31", "ttl = 300"),
        ("10s", "30s"),
        ("id = \"plain\"", "id = \"plain\"\nmonitor = \"lazy\""),
    ] {
        assert_warns(&[edit], &[]);
    }
}

#[test]
fn static_address_of_the_other_family_is_reported() {
    let expected = "names[www.x.example.]: the steered name hides the static address 2001:db8::8";
    assert_warns(&[("ns1 60 A", "www 60 AAAA 2001:db8::8\nns1 60 A")], &[expected]);
}

#[test]
fn cname_to_a_name_with_sources_is_noted_once() {
    let alias = (r#"address = "203.0.113.1""#, r#"alias = "api.x.example""#);
    let sources = (
        r#"pool = "api""#,
        r#"pools = [{ pool = "web" }, { pool = "api", sources = ["10.0.0.0/8"] }]"#,
    );
    let (old, new) = (edited(&[alias]), edited(&[alias, sources]));
    let found = Vec::from_iter(aliases_to_sources(&old, &new).iter().map(Fault::to_string));
    assert!(
        matches!(&*found, [it] if it.starts_with("names[plain.x.example.]: its CNAME to api.")),
        "{found:?}"
    );
    assert!(aliases_to_sources(&new, &new).is_empty());
}
