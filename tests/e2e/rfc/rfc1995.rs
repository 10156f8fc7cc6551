//! Incremental zone transfers (IXFR). The parsing of received transfers is tested in
//! `gslb-node/src/zones/secondary/received.rs`.

use crate::dns::secondary_zones::{secondary_zone_toml, wait_for_serial, with_key, zone};
use crate::traffic;
use gslb_tests::client::Query;
use gslb_tests::load::random::Random;
use gslb_tests::name_server::{NameServer, Vendor, dig, records};
use gslb_tests::{programs, wait};
use std::collections::BTreeMap;

const APEX: &str = "shop.example";

#[test]
fn section_2_response_is_soa_diff_or_full_zone() {
    programs::need(&["dig"]);
    let cluster = with_key(1);
    cluster.apply(&traffic::base(traffic::ZONE));
    cluster.operator.run("secondary add ns2 --key xfr --follow-health=false", &[]);
    // Abbreviates each SOA record to its serial, and every other record to its first label.
    let transfer = |args: &str| {
        let printed = dig(cluster.nodes[0].dns(), &format!("+key shop.example {args}"));
        let short = |record: &String| {
            let fields: Vec<&str> = record.split(' ').collect();
            if fields[3] == "SOA" { fields[6] } else { fields[0].split('.').next().unwrap() }
                .to_owned()
        };
        records(&printed).iter().map(short).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(transfer("IXFR=0"), "1 shop ns1 www-static 1");
    assert_eq!([transfer("IXFR=1"), transfer("IXFR=2")], ["1", "1"]);
    cluster.operator.run("record set one TXT x --wait", &[]);
    assert_eq!(transfer("IXFR=1 +notcp"), "2");
    assert_eq!(transfer("IXFR=1"), "2 1 2 one 2");
    cluster.operator.run("record set two TXT x", &[]);
    cluster.operator.run("record remove one TXT --wait", &[]);
    // Section 6: intermediate versions are condensed.
    assert_eq!(transfer("IXFR=2"), "4 2 one 4 two 4");
    assert_eq!(transfer("IXFR=3"), "4 shop ns1 two www-static 4");
}

const OWNERS: [&str; 9] = ["a", "b.a", "c.b.a", "*.a", "d", "e.d", "*.f", "_s._tcp", "g"];
const SETS: [&str; 12] = [
    "A 192.0.2.N",
    "A 192.0.2.1|A 192.0.2.1N",
    "AAAA 2001:db8::N|TXT \"\" \"N\\255 ;\"",
    "MX N a|MX 20 Mail.example.net.",
    "SRV 1 N 443 g",
    "CNAME g",
    "CNAME x.f",
    "HTTPS 1 . alpn=h2 port=N4",
    "CAA 0 issue \"ca-N.example\"|SSHFP 1 1 123456789abcdef67890123456789abcdef6789N",
    "NAPTR N 1 \"u\" \"E2U+sip\" \"\" d",
    "TYPE65280 \\# 1 0N|TYPE65281 \\# 0",
    "NS ns.example.net.",
];

/// Randomly changes a few names of a zone, and returns its records in zone file syntax.
fn mutate_zone(zone: &mut BTreeMap<&str, String>, random: &mut Random) -> String {
    for _ in 0..4 {
        let owner = OWNERS[random.below(OWNERS.len())];
        // Never delegate a wildcard, and never point a CNAME at another CNAME.
        let sets = SETS.iter().filter(|set| match owner {
            "g" | "*.f" => !set.starts_with("CNAME") && !set.starts_with("NS "),
            _ => !set.starts_with("NS ") || owner == "e.d",
        });
        let set = sets.collect::<Vec<_>>().get(random.below(SETS.len())).copied();
        let (ttl, number) = (60 * (1 + random.below(2)), (1 + random.below(9)).to_string());
        let line = |record: &str| {
            let (rtype, data) = record.split_once(' ').unwrap();
            format!("{owner} {ttl} {rtype} {}\n", data.replace('N', &number))
        };
        zone.insert(owner, set.iter().flat_map(|set| set.split('|')).map(line).collect());
    }
    zone.values().cloned().collect()
}

/// Transfers random changes from a Knot primary through the node to a Knot secondary, and compares zones and answers.
#[test]
fn section_4_random_changes_match_knot() {
    programs::need(&["knotd", "dig"]);
    let cluster = with_key(1);
    let node = cluster.nodes[0].dns();
    let [mut primary, mut secondary] = [(); 2].map(|()| NameServer::new(Vendor::Knot, &[APEX]));
    (primary.notify, secondary.primaries) = (vec![node], vec![node]);
    primary.write_zone(APEX, &zone(1, ""));
    primary.start();
    cluster.apply(&secondary_zone_toml(APEX, &primary));
    wait_for_serial(&cluster, APEX, 1);
    cluster
        .operator
        .run(&format!("secondary add ns2 --key xfr --notify {}", secondary.address), &[]);
    secondary.start();
    let dump = |server| {
        let mut all = records(
            &dig(server, "+key shop.example AXFR").to_lowercase().replace("any\ttsig", "ANY TSIG"),
        );
        all.sort();
        all
    };
    let (mut random, mut names) = (Random::new(1995), BTreeMap::new());
    for serial in 2..10 {
        primary.write_zone(APEX, &zone(serial, &mutate_zone(&mut names, &mut random)));
        wait_for_serial(&cluster, APEX, serial);
        let theirs = dump(primary.address);
        wait::until_matches("the same zone", || dump(secondary.address), |copy| *copy == theirs);
        for owner in OWNERS.iter().chain(&["x.a", "x.b.a", "f", "x.f", "x.e.d", "none"]) {
            for rtype in ["A", "MX", "TXT", "SRV"] {
                let query = Query::new(&format!("{owner}.shop.example."), rtype);
                let [own, knot] = [node, primary.address].map(|server| {
                    let answer = query.ask(server);
                    let mut records: Vec<_> =
                        answer.answers.iter().map(|record| record.to_lowercase()).collect();
                    records.sort();
                    (answer.rcode, answer.authoritative, records, answer.authorities)
                });
                assert_eq!(own, knot, "{owner} {rtype} in {theirs:#?}");
            }
        }
    }
    let (own, theirs) = (cluster.logs(), secondary.log());
    assert!(!own.contains("IXFR failed"), "{own}");
    assert!(
        theirs.matches("IXFR, incoming").count() >= 7 && !theirs.contains("fallback"),
        "{theirs}"
    );
}
