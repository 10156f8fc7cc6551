//! Tests how A and AAAA queries fail over, separately and together.

use crate::ask::ask;
use crate::live_zone::LiveZone;
use gslb_data_path::wire::code::rtype::{A, AAAA};
use gslb_model::check;
use gslb_state::Command;
use gslb_state::command::SetWeight;

const CLIENT: &str = "198.51.100.0/24";
const ORDER: &str = r#"{ kind = "failover", order = ["fra", "ams", "iad"] }"#;
const TOGETHER: &str = "families = \"together\"";
const SEPARATE: &str = "families = \"separate\"";
const GEO: &str = r#"{ kind = "geo", rules = [{ anywhere = true, order = ["fra", "ams"] }] }"#;

/// Builds a zone from endpoint IDs such as `fra4` and `ams6`. The last digit of an address identifies its region.
fn zone(endpoints: &str, filters: &str, settings: &str) -> LiveZone {
    let endpoint = |id: &str| {
        let (region, family) = id.split_at(3);
        let host = 1 + ["fra", "ams", "iad"].iter().position(|it| *it == region).unwrap();
        let network = if family == "4" { "192.0.2." } else { "2001:db8::" };
        format!("{{ id = \"{id}\", region = \"{region}\", address = \"{network}{host}\" }}")
    };
    let endpoints = Vec::from_iter(endpoints.split(' ').map(endpoint)).join(", ");
    LiveZone::new(&format!(
        "pools = [{{ id = \"web\", monitor = \"m\", endpoints = [{endpoints}] }}]\n\
         [[policies]]\nid = \"p\"\nfilters = [{filters}]\n{settings}\n\
         [[names]]\nname = \"www.z.example\"\npool = \"web\"\npolicy = \"p\"\nttl = 20\n\
         records = {{ HTTPS = \"1 . ipv4hint=auto ipv6hint=auto\" }}\n"
    ))
}

#[test]
fn aaaa_gets_a_healthy_address_in_the_right_tier_or_nodata() {
    let tiers =
        r#"{ kind = "failover", tiers = [{ regions = ["fra", "ams"] }, { regions = ["iad"] }] }"#;
    let manual = ORDER.replace(" }", r#", resume = "manual" }"#);
    for (endpoints, filters, settings, failed, a, aaaa) in [
        ("fra4 fra6 ams4", ORDER, "", "", 1, Some(1)),
        ("fra4 fra6 ams4", ORDER, "", "fra4 fra6", 2, None),
        ("fra4 fra6 ams4", ORDER, "", "fra6", 1, None),
        ("fra4 fra6 ams4", ORDER, "", "fra4", 2, None),
        ("fra4 fra6 ams4", ORDER, SEPARATE, "fra4", 2, Some(1)),
        ("fra4 fra6 ams4", ORDER, "", "fra4 fra6 ams4", 1, Some(1)),
        ("fra4 fra6 ams4 ams6", ORDER, "", "fra6", 1, None),
        ("fra4 fra6 ams4 ams6", ORDER, SEPARATE, "fra6", 1, Some(2)),
        ("fra4 ams4 ams6", ORDER, "", "", 1, None),
        ("fra4 ams6", ORDER, "", "", 1, None),
        ("fra4 ams4 ams6", ORDER, SEPARATE, "", 1, Some(2)),
        ("fra4 ams4 ams6", GEO, "", "", 1, Some(2)),
        ("fra4 ams4 ams6", GEO, TOGETHER, "", 1, None),
        ("fra4 ams4 ams6", ORDER, TOGETHER, "", 1, None),
        ("fra4 ams4 ams6", &manual, "", "", 1, None),
        ("fra4 ams4 ams6", ORDER, TOGETHER, "fra4", 2, Some(2)),
        ("fra4 fra6 ams4 ams6", ORDER, TOGETHER, "fra6", 1, None),
        ("fra4 fra6 ams4 ams6", ORDER, TOGETHER, "fra4", 2, Some(2)),
        ("fra6 ams4 ams6", ORDER, TOGETHER, "", 2, Some(1)),
        ("fra4 ams6 iad4 iad6", tiers, TOGETHER, "", 1, Some(2)),
        ("fra4 ams6 iad4 iad6", tiers, TOGETHER, "ams6", 1, None),
        ("fra4 ams6 iad4 iad6", tiers, TOGETHER, "fra4", 3, Some(3)),
    ] {
        for sticky in ["", r#", { kind = "sticky" }"#] {
            let mut zone = zone(endpoints, &format!("{filters}{sticky}"), settings);
            zone.fail(failed);
            let mut answer = |qtype| zone.answer(&ask("www.z.example", qtype).subnet(CLIENT));
            let expected = [
                format!("192.0.2.{a}"),
                aaaa.map_or("NODATA".into(), |it| format!("2001:db8::{it}")),
            ];
            let case = format!("{endpoints}, {filters}{sticky} {settings}, failed: {failed}");
            assert_eq!([answer(A), answer(AAAA)], expected, "{case}");
            let hints = zone.engine.plain("www.z.example", 65).answers().concat();
            for (network, kept) in ["192.0.2.", "2001:db8::"].into_iter().zip(&expected) {
                assert!(!hints.contains(network) || hints.contains(kept), "{case}: {hints}");
            }
        }
    }
}

#[test]
fn state_and_answers_agree_on_the_active_region() {
    let (ids, manual) =
        ("fra4 fra6 ams4 ams6 iad6", ORDER.replace(" }", r#", resume = "manual" }"#));
    // One of the IPv4 endpoints stays up.
    for bits in (0..32).filter(|bits| bits & 0b101 != 0b101) {
        let failed = ids.split(' ').enumerate().filter(|(at, _)| bits >> at & 1 == 1);
        let failed = Vec::from_iter(failed.map(|(_, id)| id)).join(" ");
        let mut zone = zone(ids, &manual, "");
        zone.fail(&failed);
        let pool = zone.state.config.pools.get("web").unwrap();
        let is_active = |id: &&str| zone.state.site(pool, &id.parse().unwrap()).is_up();
        let host = 1 + ["fra", "ams"].iter().position(is_active).unwrap();
        let answer = zone.answer(&ask("www.z.example", A).subnet(CLIENT));
        assert_eq!(answer, format!("192.0.2.{host}"), "failed: {failed}");
    }
}

#[test]
fn aaaa_does_not_enlarge_the_share_that_leaves_the_tier() {
    let mut zone = zone("fra4 ams4 ams6", ORDER, TOGETHER);
    let (region, reason) = ("fra".parse().unwrap(), String::new());
    zone.run(Command::SetWeight(SetWeight {
        region,
        pool: None,
        weight: Some(70),
        reason,
        dial: true,
        limit: None,
        app: None,
        earlier: Vec::new(),
    }));
    zone.expect(A, CLIENT, &[("192.0.2.1", 70), ("192.0.2.2", 30)]);
    zone.expect(AAAA, CLIENT, &[("NODATA", 100)]);
}

#[test]
fn tied_region_without_ipv6_denies_aaaa_and_its_hints() {
    for filters in ["", r#"{ kind = "sticky" }"#, r#"{ kind = "all" }"#] {
        for (endpoints, failed) in [("fra4 ams4 ams6", ""), ("fra4 fra6 ams4 ams6", "fra6")] {
            let mut zone = zone(endpoints, filters, "");
            zone.fail(failed);
            zone.expect(AAAA, CLIENT, &[("NODATA", 100)]);
            for _ in 0..20 {
                let hints = zone.engine.plain("www.z.example", 65).answers().concat();
                assert!(hints.contains("192.0.2.") && !hints.contains("2001:db8"), "{hints}");
            }

            zone.fail("fra4 fra6");
            zone.expect(AAAA, CLIENT, &[("2001:db8::2", 100)]);
        }
    }
}

#[test]
fn endpoint_with_a_small_weight_and_the_only_ipv6_address_takes_no_dual_stack_clients() {
    for (weight, answer) in [(0, "NODATA"), (9, "NODATA"), (10, "2001:db8::2")] {
        let mut zone = LiveZone::new(&format!(
            r#"
            names = [{{ name = "www.z.example", pool = "web" }}]
            [[pools]]
            id = "web"
            monitor = "m"
            endpoints = [
                {{ id = "old4", region = "fra", address = "192.0.2.1" }},
                {{ id = "new4", region = "fra", address = "192.0.2.2", weight = {weight} }},
                {{ id = "new6", region = "fra", address = "2001:db8::2", weight = {weight} }},
            ]
            "#
        ));
        zone.expect(AAAA, CLIENT, &[(answer, 100)]);

        zone.fail("old4");
        zone.expect(AAAA, CLIENT, &[("2001:db8::2", 100)]);
    }
}

#[test]
fn rule_for_testers_does_not_send_dual_stack_clients_to_the_new_region() {
    let subnet = r#"{ kind = "subnet", rules = [{ prefixes = "11.0.1.0/24", regions = "ams" }] }"#;
    let weighted = r#"{ kind = "weighted", rules = [
        { clients = "11.0.1.0/24", weights = { fra = 0 } }, { clients = "*", weights = { ams = 0 } },
    ] }"#;
    for filters in [subnet, &format!("{subnet}, {ORDER}"), weighted] {
        zone("fra4 ams4 ams6", filters, "").expect(AAAA, CLIENT, &[("NODATA", 100)]);
    }
}

#[test]
fn region_with_only_ipv6_keeps_its_share() {
    zone("fra4 ams6", "", "").expect(AAAA, CLIENT, &[("NODATA", 50), ("2001:db8::2", 50)]);
    zone("fra6 ams6", "", "").expect(AAAA, CLIENT, &[("2001:db8::1", 50), ("2001:db8::2", 50)]);
}

#[test]
fn denial_omits_only_aaaa_and_expires_with_the_name() {
    // The regions are tied, so the denial also covers the working IPv6 address.
    let mut zone = zone("fra4 fra6 ams4", "", "");
    for name in ["www.z.example", "via.z.example"] {
        let reply = zone.engine.ask(&ask(name, AAAA).opt(1232, 0, 0x80));
        // The bitmap has A (1), RRSIG (46), NSEC (47) and HTTPS (65), but not AAAA (28).
        let bitmap = [0, 9, 0x40, 0, 0, 0, 0, 0x03, 0, 0, 0x40];
        let authorities = reply.authorities();
        assert!(reply.bytes.windows(bitmap.len()).any(|part| part == bitmap), "{authorities:?}");
        assert!(
            authorities.iter().all(|line| line.split(' ').nth(1) == Some("20")),
            "{authorities:?}"
        );
    }
}

#[test]
fn standby_with_ipv6_gets_a_note_only_if_clients_are_steered_by_location() {
    let by_location = format!("{ORDER}, {GEO}");
    for (endpoints, filters, settings, is_reported) in [
        ("fra4 ams4 ams6", by_location.as_str(), "", true),
        ("fra4 ams4 ams6", &by_location, TOGETHER, false),
        ("fra4 fra6 ams4", &by_location, "", false),
        ("fra4 ams4 ams6", ORDER, "", false),
        ("fra4 ams4 ams6", ORDER, SEPARATE, false),
    ] {
        let notes = format!("{:?}", check::notes(&zone(endpoints, filters, settings).state.config));
        let case = format!("{endpoints}, {filters} {settings}");
        assert_eq!(notes.contains("IPv6 clients get a standby"), is_reported, "{case}");
    }
}
