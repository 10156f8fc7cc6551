use crate::NoteKind::LeftOut;
use crate::draft::{Filter, Steered};
use crate::testing::{MemoryFiles, assert_has, damaged, import, seeded, try_import};
use crate::{Draft, FORMATS, Imported, Input, Options};
use proptest::prelude::*;

const SERVERS: &str = r#"#TMSH-VERSION: 16.1.4
gtm datacenter /Common/Frankfurt { location "Hall {2}" }
gtm datacenter /Common/Ashburn { }
gtm datacenter /Common/Tokyo { }
gtm datacenter /Common/Closed {
    disabled
}
gtm server /Common/fra {
    datacenter /Common/Frankfurt
    devices {
        0 {
            addresses {
                10.0.0.2 { }
            }
        }
    }
    monitor /Common/bigip
    virtual-servers {
        /Common/one {
            destination 192.0.2.1:443
            translation-address 10.0.0.11
        }
        /Shop/app/two {
            destination 192.0.2.2%3:8443
        }
        off {
            destination 192.0.2.9:443
            disabled
        }
        six {
            destination 2001:db8::1.443
        }
    }
}
gtm server /Common/iad {
    datacenter /Common/Ashburn
    monitor /Common/bigip
    virtual-servers {
        one {
            destination 198.51.100.1:443
        }
        six {
            destination 2001:db8::2.443
        }
    }
}
gtm server /Common/nrt {
    datacenter /Common/Tokyo
    monitor /Common/bigip
    virtual-servers { one { destination 203.0.113.1:443 } }
}
gtm server /Common/old {
    datacenter /Common/Closed
    virtual-servers { one { destination 203.0.113.9:443 } }
}
gtm pool a /Common/fra { members { /Common/fra:/Common/one { } } }
gtm pool a /Common/iad { members { /Common/iad:one { } } }
gtm pool a /Common/nrt { members { /Common/nrt:one { } } }
"#;

const FRA: &str = "192.0.2.1";
const FRA_2: &str = "192.0.2.2";
const IAD: &str = "198.51.100.1";
const NRT: &str = "203.0.113.1";
const WWW: &str = "www.example.com";

fn with_servers(text: &str) -> Imported {
    import("f5", &[("bigip_gtm.conf", SERVERS), ("partitions/Shop/bigip_gtm.conf", text)])
}

/// Imports a wide IP `www.example.com` with one pool that has the given settings.
fn with_pool(settings: &str, more: &str) -> Imported {
    with_servers(&format!(
        "gtm pool a /Shop/web {{\n{settings}\n}}\n{more}\ngtm wideip a /Shop/{WWW} {{ pools {{ /Shop/web {{ }} }} }}"
    ))
}

#[test]
fn global_availability_keeps_member_order() {
    let imported = with_pool(
        "load-balancing-mode global-availability\nfallback-mode fallback-ip\nfallback-ip 203.0.113.99\nttl 45
         members { /Common/fra:/Shop/app/two { member-order 2 } /Common/iad:one { member-order 1 }
                   /Common/fra:/Common/one { member-order 0 } }",
        "",
    );
    assert_eq!(imported.preference(WWW, "DE", 4), [FRA, IAD, FRA_2, "203.0.113.99"]);
    imported.assert_written(&["ttl = 45", "max_answers = 1", "probe = \"192.0.2.2:8443\""]);
    imported.assert_guessed(&[
        "frankfurt-part-2",
        "monitor bigip has no equivalent",
        "translation",
    ]);
}

#[test]
fn name_that_is_delegated_alone_becomes_its_own_zone() {
    let wide_ip = "gtm pool a web { members { iad:one { } } }
                   gtm wideip a www.example.com { pools { web { } } }";
    with_servers(wide_ip).assert_changes_answers(&["make each name its own zone, with one --zone"]);

    let paths = ["bigip_gtm.conf".to_owned()];
    let text = format!("{SERVERS}\n{wide_ip}");
    let files = MemoryFiles(&[("bigip_gtm.conf", &text)]);
    let options = Options { zones: vec![WWW.parse().unwrap()], ..Options::default() };
    let format = FORMATS.iter().find(|format| format.name == "f5").unwrap();
    let imported = format.import(&Input { paths: &paths, files: &files, options }).unwrap();

    // Empty answers get the SOA record of the delegated name, and the parent is not served.
    let zones: Vec<String> = imported.config.zones.keys().map(ToString::to_string).collect();
    assert_eq!(zones, [format!("{WWW}.")]);
    assert_eq!(imported.answer(WWW, "DE", &[]), IAD);
    assert!(imported.notes.iter().all(|note| !note.text.contains("--zone")));
}

#[test]
fn probes_that_miss_a_translated_member_change_answers() {
    let imported = with_pool(
        "load-balancing-mode global-availability\nmembers { iad:one { } fra:one { member-order 1 } }",
        "",
    );
    // Only the member in Ashburn has failed, but the probes do not reach the public address in Frankfurt either.
    assert_eq!(imported.answer(WWW, "DE", &[IAD, FRA]), IAD);
    imported.assert_changes_answers(&["only the translation address"]);
}

#[test]
fn ratios_of_pools_and_members_multiply() {
    let imported = with_servers(
        "gtm pool a both { load-balancing-mode ratio members { fra:one { ratio 2 } iad:one { } } }
         gtm wideip a www.example.com { pool-lb-mode ratio pools { both { ratio 3 } nrt { order 1 } } }
         gtm wideip a equal.example.com { pools { both { ratio 3 } nrt { order 1 } } }",
    );
    assert_eq!(imported.answer(WWW, "DE", &[]), format!("{FRA} {IAD} 75%, {NRT} 25%"));
    let endpoints = &imported.config.pools[WWW].endpoints;
    let weight = |address: &str| {
        endpoints.iter().find(|own| own.target.to_string() == address).unwrap().weight
    };
    assert_eq!(weight(FRA), 2 * weight(IAD));
    let equal = imported.answer("equal.example.com", "DE", &[]);
    assert_eq!(equal, format!("{FRA} {IAD} 50%, {NRT} 50%"));
}

#[test]
fn round_robin_shares_by_member() {
    let members = "members { fra:one { ratio 9 } fra:/Shop/app/two { } iad:one { } }";
    let imported = with_pool(members, "");
    assert_eq!(imported.answer(WWW, "DE", &[]), format!("{FRA} {FRA_2} 67%, {IAD} 33%"));
    assert_eq!(imported.answer(WWW, "DE", &[FRA]), format!("{FRA_2} 50%, {IAD} 50%"));
    let all = with_pool(&format!("max-answers-returned 3\n{members}"), "");
    assert_eq!(all.answer(WWW, "DE", &[FRA_2]), format!("{FRA} {IAD}"));
}

#[test]
fn zero_ratio_and_last_resort_come_last() {
    let imported = with_servers(
        "gtm pool a web { load-balancing-mode ratio members { fra:one { ratio 0 } iad:one { } } }
         gtm wideip a www.example.com { last-resort-pool a /Common/nrt failure-rcode-response enabled pools { web { } } }",
    );
    assert_eq!(imported.preference(WWW, "DE", 4), [IAD, FRA, NRT, "nodata"]);
}

const TOPOLOGY: &str = r#"
gtm region /Common/west { region-members { state "US/California" { } state "US/Atlantis" { } country JP { } } }
gtm region /Common/pacific { region-members { region /Common/west { } continent OC { } } }
gtm topology ldns: subnet 10.1.0.0/16 server: datacenter /Common/Ashburn { order 1 score 0 }
gtm topology ldns: subnet 10.0.0.0/8 server: subnet 203.0.113.0/24 { order 2 score 90 }
gtm topology ldns: region /Common/pacific server: datacenter /Common/Tokyo { order 3 score 100 }
gtm topology ldns: isp Comcast server: datacenter /Common/Tokyo { order 4 }
gtm topology ldns: continent EU server: datacenter /Common/Frankfurt { order 6 score 100 }
gtm topology ldns: country IE server: datacenter /Common/Frankfurt { order 5 score 10 }
gtm topology ldns: not continent AS server: datacenter /Common/Ashburn { order 7 score 50 }
gtm topology ldns: subnet 0.0.0.0/0 server: datacenter /Common/Frankfurt { order 8 score 20 }
"#;

#[test]
fn topology_ranks_by_first_matching_score() {
    let imported = with_pool(
        "load-balancing-mode topology\nmembers { fra:one { } iad:one { } nrt:one { } }",
        TOPOLOGY,
    );
    for (client, order) in [
        ("DE", [FRA, IAD, NRT]),
        ("IE", [IAD, FRA, NRT]),
        ("US-NY", [IAD, FRA, NRT]),
        ("US-CA", [NRT, IAD, FRA]),
        ("AU", [NRT, IAD, FRA]),
        ("JP", [NRT, FRA, IAD]),
        ("10.2.0.1", [NRT, IAD, FRA]),
        ("10.1.0.1", [NRT, FRA, IAD]),
    ] {
        assert_eq!(imported.preference(WWW, client, 3), order, "{client}");
    }
    assert_eq!(imported.answer(WWW, "IN", &[FRA]), format!("{IAD} 50%, {NRT} 50%"));
    imported.assert_left_out(&["state US/Atlantis", "isp Comcast", "`asn` filter"]);
}

#[test]
fn topology_chooses_pools_by_regions_with_exceptions() {
    let imported = with_servers(
        "gtm region outside { region-members { not subnet 10.0.0.0/8 { } pool /Common/iad { } subnet 0.0.0.0/0 { } } }
         gtm region inside { region-members { pool /Common/fra { } subnet 10.0.0.0/8 { } } }
         gtm topology ldns: region /Common/outside server: region /Common/outside { order 1 }
         gtm topology ldns: region /Common/inside server: region /Common/inside { order 2 }
         gtm wideip a www.example.com { pool-lb-mode topology pools { fra { } iad { order 1 } } }",
    );
    assert_eq!(imported.preference(WWW, "10.9.9.9", 2), [FRA, IAD]);
    assert_eq!(imported.preference(WWW, "DE", 2), [IAD, FRA]);
}

#[test]
fn a_and_aaaa_keep_separate_orders() {
    let imported = with_servers(
        r#"gtm pool aaaa six { load-balancing-mode global-availability members { iad:six { } fra:six { member-order 1 } } }
        gtm wideip a www.example.com {
            aliases { "\*.shop.example.com" "www\?.example.com" }
            pool-lb-mode global-availability
            pools { fra { order 0 } iad { order 1 } }
        }
        gtm wideip aaaa www.example.com { pools { six { } } }"#,
    );
    assert_eq!(imported.preference(WWW, "DE", 2), [FRA, IAD]);
    assert_eq!(imported.answer_v6(WWW, "DE", &[]), "2001:db8::2");
    assert_eq!(imported.answer_v6(WWW, "DE", &["2001:db8::2"]), "2001:db8::1");
    assert_eq!(imported.answer("*.shop.example.com", "DE", &[FRA]), IAD);
    imported.assert_left_out(&["the name www?.example.com"]);
}

#[test]
fn cname_pools_fixed_addresses_and_persistence() {
    let imported = with_servers(
        "gtm pool cname cdn { load-balancing-mode ratio
             members { a.cdn.example.net { ratio 4 static-target yes } b.cdn.example.net { static-target yes } } }
         gtm wideip cname cdn.example.com { pools { cdn { } } }
         gtm pool a fixed { fallback-ip 192.0.2.77 load-balancing-mode fallback-ip members { iad:one { } } }
         gtm wideip a fixed.example.com { pools { fixed { } } }
         gtm wideip a www.example.com { persistence enabled pools { fra { } iad { } } }",
    );
    assert_eq!(
        imported.answer("cdn.example.com", "DE", &[]),
        "a.cdn.example.net 80%, b.cdn.example.net 20%"
    );
    assert_eq!(imported.answer("fixed.example.com", "DE", &[]), "192.0.2.77");
    imported.assert_written(&["kind = \"sticky\""]);
}

#[test]
fn disabled_and_unsupported_objects_are_reported() {
    let imported = with_servers(
        "gtm rule /Common/block {\nwhen DNS_REQUEST {\n  # a 5\" disk \\{\n  if { 1 } { drop }\n}\n}
         gtm pool a web { manual-resume enabled
             members { fra:one { } fra:off { } iad:one { disabled } old:one { } gone:one { } } }
         gtm pool a parked { disabled members { nrt:one { } } }
         gtm wideip a www.example.com { pools { web { } parked { } } rules { /Common/block } }
         gtm wideip a off.example.com { disabled pools { web { } } }
         gtm wideip naptr sip.example.com { }",
    );
    assert_eq!((imported.answer(WWW, "DE", &[]).as_str(), imported.config.names.len()), (FRA, 1));
    assert_eq!(imported.config.pools["web"].disabled.len(), 4);
    imported.assert_noted(&[
        "gtm rule /Common/block (partitions/Shop/bigip_gtm.conf:1): iRules",
        "iRule block",
        "member fra:off: its virtual server is disabled",
        "member iad:one: it is disabled",
        "member old:one: its data centre is disabled",
        "member gone:one: no `gtm server`",
        "pool parked: it is disabled",
        "manual-resume of pool web",
        "wide IP off.example.com A",
        "wide IP sip.example.com NAPTR",
    ]);
    imported.assert_changes_answers(&["iRule block", "member gone:one"]);
    imported.assert_harmless(&["member iad:one", "pool parked"]);
}

#[test]
fn mx_and_srv_wide_ips_become_static_records() {
    let imported = with_servers(
        "gtm wideip a mail.example.com { pools { fra { } } }
         gtm pool mx mail { ttl 60 members { mail.example.com { } mx2.example.com { priority 20 } old.example.com { disabled } } }
         gtm wideip mx example.com { pools { mail { } } }
         gtm wideip mx example.org { pools { mail { } } }
         gtm pool srv sip { members { mail.example.com { port 5060 priority 1 weight 5 } } }
         gtm wideip srv _sip._udp.example.com { pools { sip { } } }",
    );
    let mx = imported.records("example.com").join("\n");
    assert_has(&mx, &["60 MX 10 mail.example.com.", "60 MX 20 mx2.example.com."]);
    assert_eq!(imported.records("_sip._udp.example.com"), ["30 SRV 1 5 5060 mail.example.com."]);
    imported.assert_changes_answers(&["it is now static", "example.org.: it is in no zone"]);
    imported.assert_harmless(&["member old.example.com"]);
}

#[test]
fn wide_ips_with_equal_topology_share_their_rules() {
    let mut text = String::new();
    for (number, site) in ["Frankfurt", "Ashburn", "Frankfurt", "Ashburn"].iter().enumerate() {
        text += &format!(
            "gtm topology ldns: subnet 10.{number}.0.0/16 server: datacenter {site} {{ order {number} }}
             gtm pool a p{number} {{ load-balancing-mode topology members {{ fra:one {{ }} iad:one {{ }} }} }}
             gtm wideip a w{number}.example.com {{ pools {{ p{number} {{ }} }} }}\n"
        );
    }
    let files = MemoryFiles(&[("a", SERVERS), ("b", &text)]);
    let input = Input {
        paths: &["a".to_owned(), "b".to_owned()],
        files: &files,
        options: Options::default(),
    };
    let mut draft = Draft::default();
    super::read(&input, &mut draft).unwrap();
    let lists = |name: &Steered| -> Vec<usize> {
        name.filters.iter().flat_map(Filter::list_identities).collect()
    };
    let lists: Vec<Vec<usize>> = draft.names.values().map(lists).collect();
    assert_eq!(lists[0].len(), 2);
    assert_eq!(lists, vec![lists[0].clone(); 4]);
    let imported = draft.finish("").unwrap();
    assert_eq!(imported.preference("w3.example.com", "10.1.0.1", 2), [IAD, FRA]);
    assert_eq!(imported.preference("w3.example.com", "10.2.0.1", 2), [FRA, IAD]);
}

#[test]
fn fallback_ip_of_disabled_pool_comes_last() {
    let imported = with_servers(
        "gtm pool a web { fallback-mode fallback-ip fallback-ip 192.0.2.99 members { fra:off { } } }
         gtm wideip a www.example.com { pool-lb-mode global-availability pools { web { } iad { order 1 } } }",
    );
    assert_eq!(imported.preference(WWW, "DE", 2), [IAD, "192.0.2.99"]);
}

#[test]
fn global_settings_apply_and_differences_are_reported() {
    let text = "gtm global-settings load-balancing { failure-rcode servfail failure-rcode-response enabled }
        gtm monitor gateway-icmp uplink { destination 192.0.2.50:* transparent enabled }
        gtm server any { datacenter Tokyo monitor tcp virtual-servers { one { destination 192.0.2.7:any } } }
        gtm pool a web { members { any:one { } iad:one { monitor uplink } } }
        gtm topology ldns: country DE server: pool fra { }
        gtm wideip a www.example.com { pool-lb-mode topology pools { fra { } web { } } }";
    let imported = with_servers(text);
    imported.assert_written(&["all_down = \"servfail\""]);
    imported.assert_guessed(&["Client Subnet", "its fallback-mode", "bigip of its servers"]);
    imported.assert_guessed(&["uplink is transparent", "tcp needs a port"]);
    let text = text.replace("failure-rcode-response", "topology-prefer-edns0-client-subnet");
    assert!(!with_servers(&text).files[0].text.contains("Client Subnet"));
}

const MONITORS: &str = r#"
gtm monitor https /Common/parent {
    defaults-from /Common/https
    interval 10
    timeout 31
    send "GET /health\?deep=1 HTTP/1.1\r\nHost: www.example.com\r\nX-Probe: yes\r\nConnection: Close\r\n\r\n"
}
gtm monitor https /Common/status { defaults-from /Common/parent recv "HTTP/1\\.[01] (200|30[12])" }
gtm monitor http /Common/body { destination *:8080 recv "\"state\": ?\"up\"" password $M$secret }
gtm monitor http /Common/not503 { recv 503 reverse enabled }
gtm monitor tcp /Common/mail { destination 192.0.2.25:smtp recv 220 send "NOOP\r\n" }
"#;

#[test]
fn send_and_receive_strings_become_monitor_fields() {
    let cases: [(&str, &[&str]); 7] = [
        (
            "status",
            &["path = \"/health?deep=1\"", "host = \"www.example.com\"", "[\"x-probe: yes\"]"],
        ),
        (
            "/Common/status",
            &[
                "status = [\"200\", \"301-302\"]",
                "fall = 5",
                "interval = \"10s\"",
                "verify = false",
            ],
        ),
        (
            "body",
            &[
                "port = 8080",
                r#"body_regex = "(?i)\"state\": ?\"up\"""#,
                "password of monitor body",
            ],
        ),
        ("not503", &["status = [\"200-502\", \"504-599\"]"]),
        ("mail", &["port = 25", "expect = \"220\"", "probe = \"192.0.2.25\""]),
        (
            "min 1 of { status /Common/gateway_icmp }",
            &["of = [\"gateway_icmp\", \"status\"]", "need = \"1\""],
        ),
        (
            "tcp and http_head_f5 and status",
            &["need = \"all\"", "method = \"HEAD\"", "kind = \"tcp\""],
        ),
    ];
    for (rule, expected) in cases {
        let imported = with_pool(&format!("monitor {rule} members {{ iad:one {{ }} }}"), MONITORS);
        imported.assert_written(expected);
        assert!(!imported.files[0].text.contains("secret"));
    }
}

#[test]
fn refusals_count_within_two_intervals_and_silence_after_the_timeout() {
    for (interval, timeout) in [(30, 120), (10, 61), (5, 16), (1, 300), (60, 900), (30, 30)] {
        // Returns the time from the last successful probe until the member is down, for refusals and for silence.
        let detection_s = |ignore: &str| {
            let fields =
                format!("interval {interval} timeout {timeout} ignore-down-response {ignore}");
            let imported = with_pool(
                "monitor m members { iad:one { } }",
                &format!("gtm monitor http m {{ {fields} }}"),
            );
            let it = imported.config.monitors.values().next().unwrap();
            let after = |probe_ms: u64| {
                it.interval_ms + u64::from(it.fall - 1) * it.recheck_ms.max(probe_ms) + probe_ms
            };
            (after(0) / 1000, after(it.timeout_ms) / 1000)
        };
        let (refusal, silence) = detection_s("disabled");
        assert!(refusal <= 2 * interval, "{interval}, {timeout}: {refusal}");
        assert!((timeout..=timeout + 5).contains(&silence), "{interval}, {timeout}: {silence}");
        assert!(detection_s("enabled").0 > timeout - interval, "{interval}, {timeout}");
    }
}

/// A terminal log of a BIG-IP version 11 listing, with one object per line and all properties.
const LISTING: &str = "[admin@gtm1:Active] ~ # tmsh list gtm one-line all-properties\r
Display all 5 items? (y/n) y\r
gtm server \"lb one\" { datacenter east description disabled enabled monitor none virtual-servers { web { destination 192.0.2.1:http enabled } six { destination 2001:db8::1.http } } }\r
gtm server lb2 { datacenter west virtual-servers { web { depends-on none destination 192.0.2.2:http } } }\r
gtm pool web { fallback-ipv4 any load-balancing-mode global-availability max-address-returned 1 members { lb2:web { order 1 } \"lb one:web\" { monitor default } \"lb one:six\" { order 2 } } monitor http and tcp ttl 20 }\r
gtm pool sorry { canonical-name sorry.example.net }\r
gtm wideip www.example.com { aliases none last-resort-pool \"\" pools { web { } } rules none }\r
gtm wideip old.example.com { pools { sorry { } } }\r
";

#[test]
fn imports_version_11_one_line_listing() {
    let imported = import("f5", &[("putty.log", LISTING)]);
    assert_eq!(imported.preference(WWW, "DE", 2), [FRA, FRA_2]);
    assert_eq!(imported.answer_v6(WWW, "DE", &[]), "2001:db8::1");
    assert_eq!(imported.answer("old.example.com", "DE", &[]), "sorry.example.net");
    imported.assert_written(&["port = 80", "ttl = 20"]);
    assert_eq!(imported.noted(LeftOut), "");
}

#[test]
fn syntax_errors_report_line() {
    let error = |text: &str| try_import("f5", &["f"], &[("f", text)]).unwrap_err().to_string();
    assert_has(&error("\ngtm pool a web {\n members {\n }\n"), &["f:2", "never closed"]);
    assert_has(&error("gtm pool a web {\n description \"x\n}\n"), &["f:2", "quote"]);
    assert_has(&error(&format!("gtm pool a web {}", "{".repeat(33))), &["more than 32"]);
    assert_has(&error("ltm pool web { }"), &["no wide IP", "tmsh list gtm"]);
}

#[test]
fn prober_restrictions_change_answers() {
    let (home, far) = (Some(r#"["Oslo"]"#), Some(r#"["Ashburn", "Tokyo"]"#));
    let others = Some(r#"["Ashburn", "Closed", "Frankfurt", "Tokyo"]"#);
    let defaults = "prober-preference inside-datacenter prober-fallback any-available";
    let inherit = "prober-preference inherit prober-fallback inherit prober-pool none";
    for (datacenter, server, sites) in [
        ("", "", None),
        (defaults, inherit, None),
        ("prober-pool none", "prober-pool none", None),
        ("prober-fallback outside-datacenter", "", None),
        ("prober-preference inside-datacenter prober-pool far", "", None),
        ("prober-preference pool prober-fallback none prober-pool far", defaults, None),
        ("prober-preference pool prober-pool /Common/far", inherit, far),
        ("prober-pool far", "prober-pool none", far),
        ("prober-pool far", "prober-pool near", home),
        (defaults, "prober-preference pool prober-pool far", far),
        ("prober-fallback none", inherit, home),
        ("", "prober-preference inside-datacenter prober-fallback none", home),
        ("prober-fallback pool prober-pool far", "", Some(r#"["Ashburn", "Oslo", "Tokyo"]"#)),
        ("", "prober-preference outside-datacenter", others),
        ("prober-pool missing", "", Some("[...]")),
    ] {
        let objects = format!(
            "gtm datacenter Oslo {{ {datacenter} }}
             gtm server osl {{ datacenter Oslo monitor tcp {server}
                 virtual-servers {{ one {{ destination 10.1.0.1:443 }} }} }}
             gtm prober-pool near {{ members {{ osl {{ }} }} }}
             gtm prober-pool far {{ members {{ /Common/nrt {{ }} iad {{ }} fra {{ disabled }} }} }}"
        );
        let imported = with_pool("members { osl:one { } }", &objects);
        let is_noted = imported.notes.iter().any(|note| note.to_string().contains("prober"));
        assert_eq!(is_noted, sites.is_some(), "{datacenter} / {server}");
        if let Some(sites) = sites {
            imported.assert_changes_answers(&["outvote", &format!("`sites = {sites}`")]);
        }
    }
}

#[test]
fn region_loop_is_reported() {
    let imported = with_pool(
        "members { fra:one { } }",
        "gtm region a { region-members { region b { } not region a { } } }
         gtm region b { region-members { region a { } } }
         gtm topology ldns: region a server: pool fra { }",
    );
    imported.assert_left_out(&["form a loop"]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..seeded() })]

    #[test]
    fn damaged_files_cause_no_panic(listing in damaged(LISTING), topology in damaged(TOPOLOGY), monitors in damaged(MONITORS)) {
        let _ = try_import("f5", &["f"], &[("f", &listing)]);
        let name = "gtm pool a web { load-balancing-mode topology monitor status and body members { fra:one { } iad:one { } } }
                    gtm wideip a www.example.com { pools { web { } } }";
        let files = [("a", SERVERS), ("b", &topology), ("c", &monitors), ("d", name)];
        let _ = try_import("f5", &["a", "b", "c", "d"], &files);
    }
}
