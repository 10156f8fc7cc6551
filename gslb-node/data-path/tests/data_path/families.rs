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
        ("fra4 fra6 ams4", ORDER, "", "fra4", 2, Some(1)),
        ("fra4 fra6 ams4", ORDER, "", "fra4 fra6 ams4", 1, Some(1)),
        ("fra4 fra6 ams4 ams6", ORDER, "", "fra6", 1, Some(2)),
        ("fra4 ams4 ams6", ORDER, "", "", 1, Some(2)),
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
fn aaaa_follows_the_share_that_leaves_the_tier() {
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
    zone.expect(AAAA, CLIENT, &[("NODATA", 70), ("2001:db8::2", 30)]);
}

#[test]
fn denial_omits_only_aaaa_and_expires_with_the_name() {
    let mut zone = zone("fra4 fra6 ams4", ORDER, "");
    zone.fail("fra4 fra6");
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
fn standby_with_ipv6_behind_an_ipv4_primary_gets_a_warning() {
    for (endpoints, settings, is_reported) in [
        ("fra4 ams4 ams6", "", true),
        ("fra4 ams4 ams6", TOGETHER, false),
        ("fra4 fra6 ams4", "", false),
    ] {
        let warnings =
            format!("{:?}", check::notes(&zone(endpoints, ORDER, settings).state.config));
        assert_eq!(
            warnings.contains("IPv6 clients get a standby"),
            is_reported,
            "{endpoints} {settings}"
        );
    }
}
