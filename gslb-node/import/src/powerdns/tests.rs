use crate::Imported;
use crate::testing::{damaged, import, seeded, try_import};
use proptest::prelude::*;

/// A zone in the format that `pdnsutil list-zone` writes.
const ZONE: &str = r#"$ORIGIN .
example.com 3600 IN SOA ns1.example.net host.example.com 1 2 3 4 5
settings.example.com 60 IN LUA LUA "sites={eu={'192.0.2.1'}, ['us']={'192.0.2.2'}} --[[ two ]] options={timeout=1, source='192.0.2.53'}"
www.example.com 60 IN LUA A ";include('settings') if region('TX') or continentCode() == 'SA' then " "return ifurlup('https://www.example.com/up?x', {sites.us, sites.eu}, options) end return ifurlup('https://www.example.com/up?x', {sites.eu}, options)"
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
    assert_eq!([www("BR", &["192.0.2.2"]), www("DE", &["192.0.2.1"])], ["192.0.2.1"; 2]);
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
fn pickclosest_without_geoip_database_is_noted() {
    script("pickclosest({'192.0.2.1', '198.51.100.1'})")
        .assert_guessed(&["add the .mmdb file", "no location"]);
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
