use crate::Imported;
use crate::testing::{assert_has, damaged, seeded, try_import};
use proptest::prelude::*;

const CONFIG: &str = r#"
mod-geoip:
  - id: geo # a comment
    config-file: "/etc/knot/geo.conf"
    mode: geodb
    geodb-key: country/iso_code
    geodb-key: [ subdivisions/0/iso_code, isp ]
template:
  - id: signed
    storage: /var/lib/knot/zones
    file: "%c[0-1]/%s.zone"
    dnssec-signing: on
    module: mod-rrl/default
zone:
  - domain: Example.COM.
    template: signed
    module: [mod-geoip/geo, mod-stats]
  - domain: example.org
"#;

const VIEWS: &str = r#"
www.example.com.:
  - geo: "DE"
    A: 192.0.2.1
    MX: 10 mail.example.net.
  - geo: "US;CA"
    A: [ "192.0.2.2", 192.0.2.3 ]
  - geo: "US;*;Example Telecom"
    A: 192.0.2.4
text.example.com:
  - geo: DE
    TXT: hallo
cdn.example.com:
  - geo: DE
    CNAME: de
www.example.net:
  - geo: DE
    A: 192.0.2.1
"#;

fn import(config: &str, views: &str) -> Result<Imported, String> {
    let zone = "@ SOA ns1 host 1 2 3 4 5\n@ NS ns1.example.net.\nwww A 192.0.2.9\ntext TXT hello\n$GENERATE 1-2 h$ A 192.0.2.$";
    let files =
        [("k/knot.conf", config), ("k/geo.conf", views), ("k/zones/ex/example.com.zone", zone)];
    try_import("knot", &["k"], &files).map_err(|errors| errors.to_string())
}

#[test]
fn imports_copied_configuration_with_zone_as_default() {
    let imported = import(CONFIG, VIEWS).unwrap();
    let www = |client| imported.answer("www.example.com", client, &[]);
    assert_eq!(
        [www("DE"), www("US-CA"), www("US-NY")],
        ["192.0.2.1", "192.0.2.2 192.0.2.3", "192.0.2.9"]
    );
    assert_eq!(imported.answer("cdn.example.com", "DE", &[]), "de.cdn.example.com");
    assert_eq!(imported.records("text.example.com"), ["3600 TXT \"hello\""]);
    assert_eq!(imported.records("www.example.com"), ["60 MX 10 mail.example.net."]);
    assert_eq!(imported.records("h2.example.com"), ["3600 A 192.0.2.2"]);
    assert_eq!(imported.config.names.len(), 2);
    imported.assert_noted(&[
        "zone example.com. (k/knot.conf:15): its signing",
        "its module mod-stats",
        "zone example.org. (k/knot.conf:18): the whole zone",
        "(k/geo.conf:8): the nodes cannot match clients by isp",
        "its MX records: only some clients had any",
        "text.example.com. (k/geo.conf:10): it has no address",
        "cdn.example.com. (k/geo.conf:13): some clients got no address",
        "the source ignores EDNS Client Subnet",
    ]);
}

#[test]
fn invalid_files_report_the_cause() {
    for (config, message) in [
        (VIEWS, "it has no zones: specify knot.conf"),
        ("zone:\n  - domain example.com", "k/knot.conf:2: expected KEY: VALUE"),
        ("include: knot.conf", "includes itself"),
        (&CONFIG.replace("geo.conf", "lost.conf"), "k/knot.conf:3: /etc/knot/lost.conf"),
    ] {
        assert_has(&import(config, VIEWS).unwrap_err(), &[message]);
    }
}

#[test]
fn view_data_is_relative_to_owner() {
    let views =
        "eu.example.com:\n  - geo: DE\n    A: 192.0.2.1\n    MX: 10 mail\n    TXT: \"two\\ words\"";
    let mut records = import(CONFIG, views).unwrap().records("eu.example.com");
    records.sort();
    assert_eq!(records, ["60 MX 10 mail.eu.example.com.", "60 TXT \"two words\""]);
}

#[test]
fn behaviour_differences_are_reported() {
    let config = CONFIG.replace("country/iso_code", "registered_country/iso_code").replace(
        "mod-stats]",
        "mod-geoip/geo]\n    catalog-role: interpret\n    reverse-generate: example.org",
    );
    let imported = import(&config, VIEWS).unwrap();
    imported.assert_noted(&[
        "registered_country is",
        "several modules",
        "its catalog",
        "its generated PTR",
    ]);
}

#[test]
fn zone_file_answers_for_types_that_a_view_lacks() {
    let config = "mod-geoip:\n  - id: geo\n    config-file: geo.conf\n    mode: geodb\n    \
                  geodb-key: [continent/code, country/iso_code]\n\
                  zone:\n  - domain: example.com\n    module: [mod-geoip/geo, mod-stats, mod-whoami]";
    let views = "www.example.com:\n  - geo: EU\n    A: 192.0.2.1\n    AAAA: 2001:db8::1\n  \
                 - geo: \"EU;DE\"\n    A: 192.0.2.2\n  - geo: \"EU;fr\"\n    A: 192.0.2.3\n\
                 *.cdn.example.com:\n  - geo: \"*\"\n    A: 192.0.2.4";
    let zone = "@ SOA ns1 host 1 2 3 4 5\nwww A 192.0.2.9\nwww AAAA 2001:db8::9\n\
                own.cdn A 192.0.2.8\nown.cdn AAAA 2001:db8::8";
    let files = [("knot.conf", config), ("geo.conf", views), ("example.com.zone", zone)];
    let imported = try_import("knot", &["knot.conf"], &files).unwrap();
    assert_eq!(imported.answer_v6("www.example.com", "DE", &[]), "2001:db8::9");
    assert_eq!(imported.answer("www.example.com", "FR", &[]), "192.0.2.1");
    let own = |client| imported.answer("own.cdn.example.com", client, &[]);
    assert_eq!(["DE", "203.0.113.1"].map(own), ["192.0.2.4", "192.0.2.8"]);
    assert_eq!(imported.answer_v6("own.cdn.example.com", "DE", &[]), "2001:db8::8");
    imported.assert_harmless(&["mod-stats", "only in upper case"]);
    imported.assert_changes_answers(&["mod-whoami"]);
}

#[test]
fn acl_for_updates_changes_answers() {
    for (action, has_updates) in [("transfer", false), ("[transfer, update]", true)] {
        let config = format!(
            "acl:\n  - id: a\n    action: {action}\ntemplate:\n  - id: default\n    acl: a\n\
             zone:\n  - domain: example.com"
        );
        let zone = "@ SOA ns1 host 1 2 3 4 5\nwww 60 A 192.0.2.9";
        let files = [("knot.conf", &*config), ("example.com.zone", zone)];
        let imported = try_import("knot", &["knot.conf"], &files).unwrap();
        // The address is static, so it stays after a failover script has removed it from Knot.
        assert_eq!(imported.records("www.example.com"), ["60 A 192.0.2.9"]);
        let notes = imported.noted_with(crate::Effect::ChangesAnswers);
        assert_eq!(notes.contains("dynamic updates"), has_updates, "{notes}");
    }
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn damaged_files_cause_no_panic(config in damaged(CONFIG), views in damaged(VIEWS), is_views: bool) {
        let _ = if is_views { import(CONFIG, &views) } else { import(&config, VIEWS) };
    }
}
