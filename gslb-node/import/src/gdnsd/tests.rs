use crate::Imported;
use crate::testing::{assert_has, damaged, seeded, try_import};
use proptest::prelude::*;

const HEAD: &str = "@ SOA ns1 hostmaster 1 2 3 4 5\n@ NS ns1.example.net.\n";

const CONFIG: &str = r#"
options = { listen = [ 192.0.2.53 "2001:db8::53" ], zones_default_ttl => 600 } ; a comment
service_types => {
  web => { plugin => http_status, vhost => "www.ex\097mple.com", ok_codes => [200, 301], up_thresh => 30 }
  script => { plugin => extmon, cmd => ["/bin/check", "%%ITEM%%"] }
  never => { plugin => static, state => DOWN }
}
plugins => {
  geoip => {
    undefined_datacenters_ok => true
    maps => { world => {
      geoip2_db => City.mmdb, datacenters => [a, b, c, ref]
      auto_dc_coords => { a => [50, 8], b => [39, -77] }
      map => { default => [c, b, a], NA => auto, EU => { EU => [a], GB => { ENG => { default => [b, a, c], KEN => [c] } }, RU => [] } }
      nets => { 192.0.2.7/24 => [b, c, a], 198.51.100.0/24 => ref, 2001:db8::1/128 => a }
    } }
    resources => {
      www => { map => world, service_types => web, dcmap => {
        a => { plugin => weighted, x => [192.0.2.1, 1], y => [192.0.2.11, 3] }, b => 192.0.2.2, c => !spare, ref => %reflect } }
    }
  }
  metafo => { resources => {
    loop => { datacenters => x, dcmap => { x => %metafo!loop } }
    parked => { datacenters => [x, y], dcmap => { x => { service_types => never, 1 => 192.0.2.1 }, y => 192.0.2.2 } }
  } }
  multifo => { spare => { service_types => web, 1 => 192.0.2.3 }, scripted => { service_types => script, 1 => 192.0.2.4 } }
}"#;

const ZONE: &str = "@ SOA ns1 hostmaster ( 1 2 3 4 5 )\n@ NS ns1.example.net.\nwww 300/30 DYNA geoip!www\n  MX 10 @Z\n\
                    loop DYNA metafo!loop\nparked DYNA metafo!parked\nscripted DYNA multifo!scripted\nme DYNA reflect\n\
                    lost DYNA multifo!lost\nbad A 192.0.2\n$ORIGIN sub\nok 1h TXT \"a;b\"\n";

fn import(config: &str, zone: &str, more: &[(&str, &str)]) -> Result<Imported, String> {
    let files = [&[("etc/config", config), ("etc/zones/example.com", zone)], more].concat();
    try_import("gdnsd", &["etc"], &files).map_err(|errors| errors.to_string())
}

#[test]
fn maps_resolve_through_nested_plugins() {
    let imported = import(CONFIG, ZONE, &[]).unwrap();
    let www = |client, down: &[&str]| imported.answer("www.example.com", client, down);
    assert_eq!(www("JP", &[]), "192.0.2.3");
    assert_eq!(www("MX", &[]), "192.0.2.2");
    assert_eq!(www("GB-ENG", &[]), "192.0.2.2");
    assert_eq!(www("192.0.2.200", &[]), "192.0.2.2");
    assert_eq!(www("192.0.2.200", &["192.0.2.2"]), "192.0.2.3");
    assert_eq!(www("GB-ENG", &["192.0.2.2", "192.0.2.1"]), "192.0.2.11");
    assert_eq!(imported.answer("parked.example.com", "DE", &[]), "192.0.2.2");
    assert_eq!(imported.records("www.example.com"), ["600 MX 10 example.com."]);
    assert_eq!(imported.records("ok.sub.example.com"), ["3600 TXT \"a;b\""]);
    imported.assert_written(&[
        "ttl = 100\nttl_min = 30",
        "host = \"www.example.com\"",
        "rise = 20",
        "status = [\"200\", \"301\"]",
    ]);
}

#[test]
fn unsupported_features_are_reported_with_line() {
    let imported = import(CONFIG, ZONE, &[("etc/admin_state", "geoip/world/a => DOWN")]).unwrap();
    imported.assert_left_out(&[
        "options (etc/config:2): listen: server settings",
        "service type script (etc/config:5): endpoints count as up without it: nodes do not run external commands",
        "gslbctl geo rollout etc/geoip/City.mmdb",
        "EU in map world (etc/config:14): supported locations are",
        "KEN in map world",
        "RU in map world (etc/config:14): an empty list",
        "at most 64 bits",
        "metafo!loop (etc/zones/example.com:5): its resources refer to each other",
        "reflect (etc/zones/example.com:8): nodes do not answer with the address of the client",
        "the configuration has no multifo!lost",
        "a record of example.com. (etc/zones/example.com:10)",
        "geoip/world/a => DOWN (etc/admin_state:1)",
    ]);
    imported.assert_guessed(&["capped at 20 probes", "ref reflects", "c has no coordinates"]);
}

#[test]
fn includes_expand_to_values_and_entries() {
    let config = "plugins => { $include{ \"d/*.conf\" } $include{empty/*} static => $include{/etc/gdnsd/one} }";
    let more = [
        ("etc/d/a.conf", "multifo => { m => $include{list} }"),
        ("etc/d/list", "[192.0.2.1]"),
        ("etc/one", "s = 192.0.2.2"),
    ];
    let imported =
        import(config, &format!("{HEAD}m DYNA multifo!m\ns DYNA static!s"), &more).unwrap();
    assert_eq!(imported.answer("m.example.com", "DE", &[]), "192.0.2.1");
    assert_eq!(imported.records("s.example.com"), ["86400 A 192.0.2.2"]);
    imported.assert_left_out(&["the include empty/* (etc/config:1): no file matches"]);
}

#[test]
fn includes_have_wildcards_in_any_component() {
    let files = [
        ("etc/teams/a1/dns/main", "a => 192.0.2.1"),
        ("etc/teams/b2/dns/main", "b => 192.0.2.2"),
        ("etc/teams/c3/README", ""),
        ("etc/teams/README", ""),
    ];
    for (pattern, expected) in [
        ("teams/*/dns/main", "192.0.2.1 192.0.2.2"),
        ("/etc/gdnsd/teams/*/dns/*", "192.0.2.1 192.0.2.2"),
        ("t*/?2/*/m*", "192.0.2.2"),
        ("teams/[ac][0-9]/dns/main", "192.0.2.1"),
        ("teams/[!a]*/dns/main", "192.0.2.2"),
    ] {
        let config =
            format!("plugins => {{ multifo => {{ m => {{ $include{{\"{pattern}\"}} }} }} }}");
        let imported = import(&config, &format!("{HEAD}m DYNA multifo!m"), &files).unwrap();
        assert_eq!(imported.answer("m.example.com", "DE", &[]), expected, "{pattern}");
    }
}

#[test]
fn invalid_files_report_the_cause() {
    let nested = |depth| format!("a => {}{}", "[".repeat(depth), "]".repeat(depth));
    assert!(import(&nested(32), HEAD, &[]).is_ok());
    for (config, zone, message) in [
        ("\na => { b => c", HEAD, "etc/config:2: a '{' is not closed"),
        ("a b", HEAD, "expected `=>` after \"a\", not 'b'"),
        ("a => 1\na => 2", HEAD, "etc/config:2: \"a\" appears twice"),
        ("$include{config}", HEAD, "includes itself"),
        ("$include{./config}", HEAD, "etc/./config: No such file"),
        (&nested(33), HEAD, "at most 32 deep"),
        (
            "",
            &format!("{HEAD}{}", "www A 192.0.2\n".repeat(gslb_model::limits::DIAGNOSTICS_MAX)),
            "etc/zones/example.com:3: ",
        ),
        ("", "www A 192.0.2.1", "it has no SOA record"),
        ("", "\nwww TXT \"open", "example.com:2: a '\"' is not closed"),
    ] {
        assert_has(&import(config, zone, &[]).unwrap_err(), &[message]);
    }
}

#[test]
fn behaviour_differences_are_reported() {
    let config = "
        service_types => { web => { plugin => tcp_connect, port => 80, ok_thresh => 5 } }
        plugins => {
          weighted => { w => { service_types => web, a => [192.0.2.1, 1], b => [192.0.2.2, 2] } }
          metafo => { resources => { r => { datacenters => x, dcmap => { x => cdn } } } }
          geoip => {
            maps => {
              near => { geoip_db => Old.dat, datacenters => [a, b], auto_dc_limit => 1, auto_dc_coords => { a => [1, 1], b => [2, 2] } }
              long => { datacenters => [a, b, c, d, e, f, g, h], nets => { 192.0.2.0/24 => [h, g, f, e, d, c, b, a] } }
            }
            resources => { g => { map => long, dcmap => {
              a => 192.0.2.1, b => 192.0.2.2, c => 192.0.2.3, d => 192.0.2.4, e => 192.0.2.5, f => 192.0.2.6, g => 192.0.2.7
              h => { service_types => down, 1 => 192.0.2.8 } } } }
          }
        }";
    let zone = format!("{HEAD}w DYNA weighted!w\nr DYNC metafo!r\ng DYNA geoip!g");
    let imported = import(config, &zone, &[]).unwrap();
    imported.assert_noted(&[
        "ok_thresh does not apply",
        "up_thresh does not apply",
        "etc/config:5: \"cdn\" is a relative name",
        "geoip_db in map near (etc/config:8)",
        "auto_dc_limit does not apply",
        "h is always down",
    ]);
    imported.assert_written(&["\"192.0.2.8\", enabled = false"]);
    assert_eq!(imported.answer("g.example.com", "192.0.2.99", &[]), "192.0.2.7");
}

#[test]
fn each_network_is_written_once_with_all_its_choices() {
    let networks: Vec<String> =
        (0..100).map(|at| format!("10.{at}.0.0/16 => [i, h, g, f, e, d, c, b, a]")).collect();
    let config = format!(
        "service_types => {{ web => {{ plugin => tcp_connect, port => 80 }} }}
        plugins => {{ geoip => {{
          maps => {{ m => {{ datacenters => [a, b, c, d, e, f, g, h, i], nets => {{ {} }} }} }}
          resources => {{ g => {{ map => m, service_types => web, dcmap => {{
            a => 192.0.2.1, b => 192.0.2.2, c => 192.0.2.3, d => 192.0.2.4, e => 192.0.2.5, f => 192.0.2.6
            g => 192.0.2.7, h => 192.0.2.8, i => 192.0.2.9 }} }} }}
        }} }}",
        networks.join(", ")
    );
    let imported = import(&config, &format!("{HEAD}g DYNA geoip!g"), &[]).unwrap();
    let text = &imported.files[0].text;
    assert_eq!(text.matches("10.1.0.0/16").count(), 1, "{text}");
    assert!(text.lines().filter(|line| line.contains("/16")).all(|line| line.len() <= 120));
    let expected: Vec<String> = (1..=9).rev().map(|at| format!("192.0.2.{at}")).collect();
    assert_eq!(imported.preference("g.example.com", "10.1.0.1", 9), expected);
}

#[test]
fn clients_without_a_location_follow_the_default_order() {
    let config = "plugins => { geoip => {
        maps => {
          auto => { datacenters => [c, a, b], auto_dc_coords => { a => [50, 8], b => [39, -77] } }
          listed => { datacenters => [a, b, c], map => { default => [b], EU => { TR => [a] }, na => { us => { ca => [c] } } } }
        }
        resources => {
          auto => { map => auto, dcmap => { a => 192.0.2.1, b => 192.0.2.2, c => 192.0.2.3 } }
          listed => { map => listed, dcmap => { a => 192.0.2.1, b => 192.0.2.2, c => 192.0.2.3 } }
        } } }";
    let zone = format!("{HEAD}auto DYNA geoip!auto\nlisted DYNA geoip!listed");
    let imported = import(config, &zone, &[]).unwrap();
    let auto = |client| imported.answer("auto.example.com", client, &[]);
    assert_eq!(["DE", "MX", "203.0.113.1"].map(auto), ["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    let listed = |client| imported.answer("listed.example.com", client, &[]);
    assert_eq!(["TR", "US-CA", "203.0.113.1"].map(listed), ["192.0.2.2", "192.0.2.3", "192.0.2.2"]);
    imported.assert_harmless(&["TR in map listed (etc/config:4): GeoIP databases list"]);
}

#[test]
fn group_counts_by_the_weights_of_its_healthy_addresses() {
    let config = "service_types => { web => { plugin => tcp_connect, port => 80 } }
        plugins => { weighted => { w => { service_types => web,
          x => { a => [192.0.2.1, 90], b => [192.0.2.2, 10] }, y => { a => [198.51.100.1, 100] } } } }";
    let imported = import(config, &format!("{HEAD}w DYNA weighted!w"), &[]).unwrap();
    assert_eq!(
        imported.answer("w.example.com", "DE", &["192.0.2.1"]),
        "192.0.2.2 9%, 198.51.100.1 91%"
    );
}

#[test]
fn differences_after_partial_failures_are_reported() {
    let config = "service_types => { web => { plugin => tcp_connect, port => 80 } }
        plugins => {
          multifo => { m => { service_types => web, addrs_v4 => [192.0.2.1, 192.0.2.2, 192.0.2.3], addrs_v6 => [2001:db8::1] } }
          weighted => { w => { service_types => web, x => { a => [192.0.2.1, 1], b => [192.0.2.2, 1] }, y => { a => [198.51.100.1, 2] } } }
        }";
    let imported =
        import(config, &format!("{HEAD}m DYNA multifo!m\nw DYNA weighted!w"), &[]).unwrap();
    // gdnsd gives the first group a third of the answers.
    assert_eq!(
        imported.answer("w.example.com", "DE", &["192.0.2.1"]),
        "192.0.2.2 33%, 198.51.100.1 67%"
    );
    imported.assert_changes_answers(&["IPv4 and IPv6 addresses together"]);
}

#[test]
fn missing_address_family_is_reported() {
    let config = "plugins => { metafo => { resources => {
        old => { datacenters => [a, b], dcmap => { a => 192.0.2.1, b => 2001:db8::2 } } } } }";
    let imported = import(config, &format!("{HEAD}old DYNA metafo!old"), &[]).unwrap();
    imported.assert_changes_answers(&["only A or only AAAA"]);
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn damaged_files_cause_no_panic(config in damaged(CONFIG), zone in damaged(ZONE), is_zone: bool) {
        let _ = if is_zone { import(CONFIG, &zone, &[]) } else { import(&config, ZONE, &[]) };
    }
}
