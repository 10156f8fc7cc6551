use crate::testing::{damaged, import, seeded, try_import};
use crate::{Effect, Imported};
use proptest::prelude::*;

/// A zone in the format that `pdnsutil list-zone` writes.
const ZONE: &str = r#"$ORIGIN .
example.com 3600 IN SOA ns1.example.net host.example.com 1 2 3 4 5
settings.example.com 60 IN LUA LUA "sites={eu={'192.0.2.1'}, ['us']={'192.0.2.2'}} --[[ two ]] options={timeout=1, source='192.0.2.53'}"
www.example.com 60 IN LUA A ";include('settings') if region('TX') or continentCode() == 'sa' then " "return ifurlup('https://www.example.com/up?x', {sites.us, sites.eu}, options) end return ifurlup('https://www.example.com/up?x', {sites.eu}, options)"
www.example.com 60 IN LUA TXT "latlon()"
apart.example.com 60 IN LUA A "ifurlextup({{['192.0.2.1']='http://a.example.net:81/s'}, {['192.0.2.2']='http://192.0.2.9/s'}}, {backupSelector='empty'})"
both.example.com 60 IN LUA A ";if country('DE') then return '192.0.2.1' elseif netmask{'198.51.100.0/24'} then return '192.0.2.2' end"
"#;

const GEOIP: &str = "
domains:
- domain: example.com
  ttl: 30
  records:
    example.com: [soa: ns1.example.net host.example.com 1 2 3 4 5, mx: { content: 10 mail.example.net, ttl: 600 }]
    deu.www.example.com: [a: 192.0.2.1]
    '*.www.example.com':
      - lua: A \"ifportup(443, {{'192.0.2.2'}, {'192.0.2.3'}})\"
    us-ca.example.com: [a: 192.0.2.4]
    me.example.com: [txt: 'you are %ip', txt: 100% \"sure\"]
  services:
    www.example.com: '%co.www.example.com'
    state.example.com: ['%cc-%re.example.com', 'www.example.net']
    night.example.com: '%hh.example.com'
";

fn script(text: &str) -> Imported {
    import(
        "powerdns",
        &[("db.example.com", &format!("@ SOA ns1 host 1 2 3 4 5\nwww LUA A \"{text}\""))],
    )
}

#[test]
fn scripts_become_rules_and_monitors() {
    let imported = import("powerdns", &[("export.txt", ZONE)]);
    let www = |client, down: &[&str]| imported.answer("www.example.com", client, down);
    assert_eq!(
        [www("US-TX", &[]), www("BR", &[]), www("US-NY", &[])],
        ["192.0.2.2", "192.0.2.2", "192.0.2.1"]
    );
    assert_eq!(www("BR", &["192.0.2.2"]), "192.0.2.1");
    // PowerDNS keeps German clients on their only server. The import reports this difference.
    assert_eq!(www("DE", &["192.0.2.1"]), "192.0.2.2");
    imported.assert_changes_answers(&["when all regions of their rule are down or drained"]);
    assert_eq!(imported.answer("apart.example.com", "DE", &["192.0.2.1", "192.0.2.2"]), "nodata");
    imported.assert_written(&[
        "path = \"/up?x\"",
        "verify = false",
        "timeout = \"1s\"",
        "probe = \"a.example.net.:81\"",
    ]);
    imported.assert_noted(&[
        "www.example.com. LUA (export.txt:4): its TXT script: latlon() has no equivalent",
        "the option source",
        "assumed to be a US state",
        "both.example.com. LUA (export.txt:7): it tests both network and location",
        "some clients got no address",
    ]);
}

#[test]
fn unsupported_scripts_are_left_out_with_cause() {
    let doubling = |step: &str| format!(";a='192.0.2.1' {} return a", step.repeat(40));
    for (text, reason) in [
        (";for i=1,2 do end".to_owned(), "Lua token `for`"),
        ("createForward()".to_owned(), "createForward() has no equivalent"),
        ("countryCode() .. '.example.net'".to_owned(), "is used as a string"),
        ("bestwho:toString()".to_owned(), "the variable bestwho"),
        (
            "pickrandom({'2001:db8::1', '192.0.2.1'})".to_owned(),
            "is not valid in a record of type A",
        ),
        (";include('lost')".to_owned(), "no such LUA LUA record"),
        ("pickrandom({'192.0.2.1)".to_owned(), "never closed"),
        ("(".repeat(40), "nested more than 32 deep"),
        (doubling("a=a..a "), "more than 65536 bytes"),
        (doubling("a={a,a} "), "more than 65536 values"),
        (doubling("a={a} "), "32 levels"),
    ] {
        script(&text).assert_left_out(&[reason]);
    }
}

#[test]
fn source_address_of_a_check_changes_answers() {
    let imported =
        script("ifportup(80, {{'192.0.2.1'}, {'192.0.2.2'}}, {source='192.0.2.53', colour='red'})");
    // The first server has failed, and the second accepts probes only from 192.0.2.53.
    assert_eq!(imported.answer("www.example.com", "DE", &["192.0.2.1", "192.0.2.2"]), "192.0.2.1");
    imported.assert_changes_answers(&["the option source"]);
    imported.assert_harmless(&["the option colour"]);
}

#[test]
fn shared_address_space_is_private() {
    for (address, is_private) in [
        ("100.63.255.255", false),
        ("100.64.0.0", true),
        ("100.127.255.255", true),
        ("100.128.0.0", false),
    ] {
        let imported =
            script(&format!("netmask({{'100.64.0.0/10'}}) and '{address}' or '192.0.2.1'"));
        assert_eq!(imported.answer("www.example.com", "100.64.0.9", &[]), address);
        let has_view = imported.files[0].text.contains("sources = [\"100.64.0.0/10\"]");
        assert_eq!(has_view, is_private, "{}", imported.files[0].text);
    }
}

#[test]
fn pickclosest_without_geoip_database_is_noted() {
    script("pickclosest({'192.0.2.1', '198.51.100.1'})")
        .assert_guessed(&["add the .mmdb file", "no location"]);
}

#[test]
fn every_set_of_pickclosest_is_chosen_by_distance() {
    // The built-in GeoIP table has these addresses in Japan, China, Germany and the United States.
    let [japan, china, germany, usa] = ["133.0.0.1", "114.114.114.114", "53.0.0.1", "12.0.0.1"];
    let closest = |sets: &str| format!("ifportup(443, {{{sets}}}, {{selector='pickclosest'}})");
    let world = format!("{{'{germany}', '{usa}'}}");

    for first_set in [format!("{{'{japan}'}}"), format!("{{'{japan}', '{china}'}}")] {
        let both_sets = closest(&format!("{first_set}, {world}"));
        let for_two_countries = format!(
            ";if country({{'CA', 'FR'}}) then return {both_sets} end return {}",
            closest(&format!("'{japan}'"))
        );
        for text in [both_sets, for_two_countries] {
            let imported = script(&text);
            for (client, expected) in [("CA", [usa, germany]), ("FR", [germany, usa])] {
                let answer = |down: &[&str]| imported.answer("www.example.com", client, down);
                assert_eq!(answer(&[china]), japan, "{text}");
                assert_eq!(answer(&[japan, china]), expected[0], "{text}");
                assert_eq!(answer(&[japan, china, expected[0]]), expected[1], "{text}");
            }
        }
    }
}

#[test]
fn services_derive_rules_from_record_names() {
    let imported = import("powerdns", &[("geo.yml", GEOIP)]);
    assert_eq!(imported.answer("www.example.com", "DE", &[]), "192.0.2.1");
    assert_eq!(imported.answer("www.example.com", "FR", &["192.0.2.2"]), "192.0.2.3");
    assert_eq!(imported.answer("state.example.com", "US-CA", &[]), "192.0.2.4");
    assert!(imported.records("example.com").contains(&"600 MX 10 mail.example.net.".to_owned()));
    assert_eq!(imported.records("me.example.com"), [r#"30 TXT "100% \"sure\"""#]);
    imported.assert_noted(&[
        "(geo.yml:15): %hh has no equivalent",
        "cannot have placeholders",
        "a CNAME that is mixed with addresses",
    ]);
}

#[test]
fn database_zones_must_be_exported() {
    let files = [
        ("p/pdns.conf", "include-dir=/etc/powerdns/pdns.d"),
        ("p/pdns.d/a.conf", "launch+=gmysql"),
    ];
    let message = try_import("powerdns", &["p"], &files).unwrap_err().to_string();
    assert!(message.contains("pdnsutil list-zone"), "{message}");
    let imported =
        try_import("powerdns", &["p", "z"], &[files[0], files[1], ("z/a", ZONE)]).unwrap();
    imported.assert_left_out(&["backend gmysql (p/pdns.d/a.conf:1)"]);
}

#[test]
fn behaviour_differences_are_reported() {
    let zone = r#"@ SOA ns1 host 1 2 3 4 5
www LUA A "ifportup(80, {'192.0.2.1', '192.0.2.2'}, {backupSelector='all'})"
www LUA A "pickrandom({'192.0.2.3', '192.0.2.4'})""#;
    import("powerdns", &[("example.com.zone", zone)])
        .assert_guessed(&["backupSelector does not", "several records"]);
    let listed = GEOIP.replace("a: 192.0.2.4", "a: [192.0.2.4, 192.0.2.5]");
    import("powerdns", &[("geo.yml", &listed)])
        .assert_left_out(&["its A record: expected one value"]);
}

#[test]
fn powerdns_defaults_are_noted_only_when_relevant() {
    script("ifportup(80, {{'192.0.2.1'}, {'192.0.2.2'}})").assert_guessed(&["any one address"]);
    script(r#"ifurlup('http://a.test/u" "p', {'192.0.2.1'})"#).assert_guessed(&["PowerDNS 5.0"]);
    let plain = script(r#"ifport" "up(80, {'192.0.2.1'," "'192.0.2.2'})"#);
    assert_eq!((plain.notes.len(), plain.config.names.len()), (0, 1));
}

#[test]
fn unknown_locations_get_their_own_branch() {
    let (unknown, known) = ("192.0.2.1", "192.0.2.2");
    let lookup = "geoiplookup(bestwho:toString(), GeoIPQueryAttribute.Country)";
    // Each test, with the clients for which it holds and those for which it does not.
    for (test, holds, fails) in [
        ("continentCode() == '--'", &["203.0.113.1"][..], &["BR", "continent EU"][..]),
        ("continent('unknown')", &["203.0.113.1"], &["BR"]),
        ("countryCode() == '--'", &["203.0.113.1", "continent EU"], &["BR", "DE"]),
        ("country({'de', 'Unknown'})", &["203.0.113.1", "DE"], &["FR"]),
        ("({['--']=true, de=true})[countryCode()]", &["203.0.113.1", "DE"], &["FR"]),
        ("country('us') and regionCode() == '--'", &["US"], &["US-NY", "DE", "203.0.113.1"]),
        ("asnum('unknown')", &["203.0.113.1"], &["DE"]),
        (&format!("{lookup} == 'unknown'"), &["203.0.113.1"], &["DE"]),
        ("country('--') or countryCode() == 'unknown' or country('fr')", &["FR"], &["203.0.113.1"]),
    ] {
        let imported = script(&format!("{test} and '{unknown}' or '{known}'"));
        for (clients, expected) in [(holds, unknown), (fails, known)] {
            for client in clients {
                let answer = imported.answer("www.example.com", client, &[]);
                assert_eq!(answer, expected, "{test} for {client}");
            }
        }
    }
    script("country('de') and region('unknown') and '192.0.2.1' or '192.0.2.2'")
        .assert_changes_answers(&["an unknown subdivision"]);
}

#[test]
fn unknown_placeholders_get_their_own_records() {
    let geoip = "
domains:
- domain: example.com
  records:
    unknown.eu.example.com: [a: 192.0.2.1]
    de.eu.example.com: [a: 192.0.2.2]
    unknown.unknown.example.com: [a: 192.0.2.3]
    other.example.com: [a: 192.0.2.4]
    v6.example.com: [a: 192.0.2.6]
  services:
    www.example.com: ['%co.%cn.example.com', other.example.com]
    family.example.com: ['%af.example.com', other.example.com]
    parent.example.com: ['%cn.example.com', other.example.com]
";
    let imported = import("powerdns", &[("geo.yaml", geoip)]);
    let www = |client| imported.answer("www.example.com", client, &[]);
    assert_eq!(
        ["continent EU", "DE", "203.0.113.1", "FR", "BR"].map(www),
        ["192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4", "192.0.2.4"]
    );
    let family = |client| imported.answer("family.example.com", client, &[]);
    assert_eq!(["2001:db8::1", "203.0.113.1"].map(family), ["192.0.2.6", "192.0.2.4"]);
    imported.assert_changes_answers(&["parent.example.com (geo.yaml:13): some clients got no"]);
}

#[test]
fn lua_records_of_the_geoip_backend_keep_their_ttl() {
    let geoip = r#"
domains:
  - domain: example.com
    ttl: 1800
    records:
      example.com:
        - soa: ns1.example.org. hostmaster.example.org. 1 7200 900 1209600 60
        - ns: ns1.example.org.
      www.example.com:
        - txt: {ttl: 5, content: '"text"'}
        - lua: {ttl: 45, content: "A \"ifportup(443, {'192.0.2.1', '192.0.2.2'})\""}
    services:
      shop.example.com: www.example.com
"#;
    let config = import("powerdns", &[("geo.yaml", geoip)]).config;
    assert_eq!(Vec::from_iter(config.names.values().map(|name| name.ttl)), [45, 45]);
}

#[test]
fn codes_are_in_lower_case() {
    let imported = script("countryCode() == 'DE' and '192.0.2.1' or '192.0.2.2'");
    assert_eq!(imported.records("www.example.com"), ["3600 A 192.0.2.2"]);
    imported.assert_harmless(&["PowerDNS returns codes in lower case"]);
    let zone = "@ SOA ns1 host 1 2 3 4 5\nwww LUA CNAME \"continentCode() .. '.example.net'\"";
    let imported = import("powerdns", &[("example.com.zone", zone)]);
    let www = |client| imported.answer("www.example.com", client, &[]);
    assert_eq!(["DE", "203.0.113.1"].map(www), ["eu.example.net", "--.example.net"]);
}

#[test]
fn indexed_results_keep_their_failover_order() {
    let (a, b, c) = ("192.0.2.1", "192.0.2.2", "192.0.2.3");
    let empty = "{backupSelector='empty'}";
    for text in [
        format!("ifportup(80, {{{{'{a}'}}, {{'{b}'}}, {{'{c}'}}}}, {{backupSelector='all'}})[1]"),
        format!(
            "{{ifportup(80, {{'{a}', '{b}', '{c}'}}, {{selector='all', backupSelector='all'}})[1]}}"
        ),
        format!(
            "ifportup(80, {{'{a}'}}, {empty})[1] or ifportup(81, {{'{b}'}}, {empty})[1] or '{c}'"
        ),
        format!(
            ";local r = ifportup(80, {{{{'{a}'}}, {{'{b}'}}}}, {empty}) if #r > 0 then return r end return '{c}'"
        ),
    ] {
        let imported = script(&text);
        assert_eq!(imported.preference("www.example.com", "DE", 3), [a, b, c], "{text}");
        assert_eq!(imported.noted_with(Effect::ChangesAnswers), "", "{text}");
    }
}

#[test]
fn results_can_be_selected_from_again() {
    let list = "{'192.0.2.1', '192.0.2.2'}";
    for text in [
        format!("pickrandom(ifportup(80, {list}, {{selector='all'}}))"),
        format!(";r = ifportup(80, {list}, {{selector='all'}}) return r[math.random(#r)]"),
        format!(";r = {list} return r[math.random(1, #r)]"),
        format!("pickrandomsample(2, {list})[2]"),
    ] {
        script(&text).assert_written(&["192.0.2.1", "192.0.2.2", "max_answers = 1"]);
    }
    assert_eq!(script(&format!("all({list})[2]")).records("www.example.com"), ["3600 A 192.0.2.2"]);
    let up = format!("ifportup(80, {list}, {{selector='all', backupSelector='empty'}})");
    for (text, reason) in [
        (format!("{up}[2]"), "it takes a later one"),
        (format!("#{up} > 1 and '192.0.2.1'"), "it counts the addresses"),
        (format!("{up}[1] and '192.0.2.9'"), "the health of other addresses"),
        (format!("{up}[1] == '192.0.2.1' and '192.0.2.9'"), "it computes with the result"),
    ] {
        script(&text).assert_left_out(&[reason]);
    }
}

#[test]
fn leading_items_of_a_result_form_one_answer() {
    let first = |sets: &str| {
        let options = "{selector='all', backupSelector='all'}";
        script(&format!(";local x = ifportup(80, {sets}, {options}) return {{x[1], x[2]}}"))
    };
    let all = first("{{'192.0.2.1', '192.0.2.2'}, {'198.51.100.1'}}");
    assert_eq!(all.preference("www.example.com", "DE", 2), ["192.0.2.1 192.0.2.2", "198.51.100.1"]);
    assert_eq!(all.noted_with(Effect::ChangesAnswers), "");
    let some = first("{'192.0.2.1', '192.0.2.2', '192.0.2.3'}");
    some.assert_written(&["max_answers = 2"]);
    some.assert_changes_answers(&["the first few"]);
}

#[test]
fn health_checks_in_turn_are_limited() {
    let chain = |count: u8| {
        let check =
            |n| format!("ifportup(80, {{'192.0.2.{n}'}}, {{backupSelector='empty'}})[1] or ");
        script(&((1..=count).map(check).collect::<Vec<_>>().concat() + "'198.51.100.1'"))
    };
    assert_eq!(chain(16).config.names.len(), 1);
    chain(17).assert_left_out(&["more than 16 health checks"]);
}

#[test]
fn local_variables_end_with_their_block() {
    let imported = script(";local a = '192.0.2.1' if true then local a = '192.0.2.2' end return a");
    assert_eq!(imported.records("www.example.com"), ["3600 A 192.0.2.1"]);
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn damaged_files_cause_no_panic(
        zone in damaged(ZONE),
        geoip in damaged(GEOIP),
        named in damaged("options { directory \"/x\"; }; /* a */ zone \"example.com\" { type slave; file \"z\"; };"),
        which in 0..3_usize,
    ) {
        let files = [("z", zone.as_str()), ("g.yaml", &geoip), ("named.conf", &named)];
        let _ = try_import("powerdns", &[files[which].0], &files);
    }
}

#[test]
fn checks_and_ttls_are_those_of_powerdns() {
    let zone = r#"$ORIGIN example.com.
@ 3600 IN SOA ns1.example.net. host 1 2 3 4 5
www 45 IN LUA A "ifurlup('http://www.example.com:8080/', {'192.0.2.1', '192.0.2.2'})"
fixed 200 IN A 192.0.2.3
of-fixed 3600 IN ALIAS fixed
of-www 3600 IN ALIAS www
*.outside 3600 IN ALIAS lb.example.net.
"#;
    let imported = import("powerdns", &[("example.com.zone", zone)]);
    imported.assert_written(&[
        "redirects = 5",
        "host = \"www.example.com:8080\"",
        "flatten = true",
    ]);
    let ttls = ["www", "of-www", "of-fixed", "*.outside"].map(|label| {
        let name: gslb_model::DnsName = format!("{label}.example.com").parse().unwrap();
        imported.config.names[&name].ttl
    });
    assert_eq!(ttls, [45, 45, 200, 60]);
    imported.assert_written(&["ttl = 45\nttl_min = 45"]);
}

#[test]
fn alias_keeps_the_shares_of_the_host_names_behind_it() {
    let zone = r#"$ORIGIN example.com.
@ 3600 IN SOA ns1.example.net. host 1 2 3 4 5
foreign 60 IN LUA CNAME "pickwrandom({{95, 'a.us-east-1.elb.amazonaws.com'}, {5, 'b.us-east-1.elb.amazonaws.com'}})"
of-foreign 60 IN ALIAS foreign
inner 60 IN LUA A "pickwrandom({{95, '192.0.2.1'}, {5, '198.51.100.1'}})"
outer 60 IN LUA CNAME "pickwrandom({{1, 'inner.example.com'}, {1, 'cdn.example.net'}})"
of-outer 60 IN ALIAS outer
"#;
    let imported = import("powerdns", &[("example.com.zone", zone)]);
    let config = &imported.config;
    let name = |text: &str| &config.names[&text.parse::<gslb_model::DnsName>().unwrap()];

    let flattened = name("of-foreign.example.com");
    assert!(config.resolves_aliases(flattened));
    assert_eq!(config.policies[flattened.policy.as_ref().unwrap()].max_answers, 1);

    assert!(!config.resolves_aliases(name("of-outer.example.com")));
    imported.assert_harmless(&["keeps its locations and shares"]);
}
