//! Tests of the evidence that puts servers into one site, or keeps them apart.

use super::route53;
use crate::testing::import;

#[test]
fn roles_mean_different_sites_in_different_names() {
    let imported = route53(&[
        "www primary primary 192.0.2.1",
        "www secondary secondary 198.51.100.1",
        "api primary primary 198.51.100.2",
        "api secondary secondary 203.0.113.2",
        "shop blue 3 203.0.113.3",
        "shop green 1 192.0.2.3",
        "fast default eu-central-1 192.0.2.1",
        "fast backup us-east-1 198.51.100.4",
    ]);
    imported.assert_regions(&[
        "eu-central-1: 192.0.2.1 192.0.2.3",
        "site-203-0-113-2: 203.0.113.2 203.0.113.3",
        "us-east-1: 198.51.100.1 198.51.100.2 198.51.100.4",
    ]);
    let frankfurt = &imported.sites[0];
    assert_eq!(frankfurt.evidence_text(3), "label eu-central-1, network 192.0.2.0/24");
    assert_eq!(
        (frankfurt.names, &frankfurt.drain[..]),
        (3, &["gslbctl drain eu-central-1 --for 1h".to_owned()][..])
    );
    imported.assert_written(&["# Frankfurt, DE"]);
}

#[test]
fn host_names_and_labels_mention_sites() {
    let imported = route53(&[
        "a primary primary a-17.eu-west-1.elb.amazonaws.com",
        "a secondary secondary a.eqiad.example.net",
        "b blue 1 b.elb.eu-west-1.amazonaws.com",
        "b green 1 lb.fra.example.net",
        "c c-Frankfurt 1 192.0.2.1",
        "c c-eqiad-backup 1 198.51.100.1",
        "d euw1 1 203.0.113.1",
        "d eqiad 1 198.18.0.1",
    ]);
    imported.assert_regions(&[
        "eqiad: 198.18.0.1 198.51.100.1 a.eqiad.example.net",
        "eu-west-1: 203.0.113.1 a-17.eu-west-1.elb.amazonaws.com b.elb.eu-west-1.amazonaws.com",
        "fra: 192.0.2.1 lb.fra.example.net",
    ]);
}

#[test]
fn static_records_link_host_names_and_both_families() {
    let zone = "@ SOA ns1 host 1 2 3 4 5\nlb A 192.0.2.1\nlb AAAA 2001:db8:1::1\ngw.ams A 198.51.100.9\n\
        one LUA CNAME \"pickwrandom({{1, 'lb.example.com'}, {1, 'gw.ams.example.com'}})\"\n\
        two LUA A \"ifportup(443, {{'192.0.2.2'}, {'198.51.100.2'}})\"\n\
        six LUA AAAA \"ifportup(443, {{'2001:db8:2::1'}, {'2001:db8:1::1'}})\"";
    import("powerdns", &[("db.example.com", zone)]).assert_regions(&[
        "ams: 198.51.100.2 gw.ams.example.com",
        "site-192-0-2-2: 192.0.2.2 2001:db8:1::1 lb.example.com",
        "site-2001-db8-2-1: 2001:db8:2::1",
    ]);
}

#[test]
fn different_strong_labels_never_merge() {
    let table = "name,region,address,priority\nwww.example.com,hall-1,192.0.2.1,1\nwww.example.com,hall-2,192.0.2.101,2\n\
        api.example.com,primary,192.0.2.100,1\napi.example.com,backup,192.0.2.2,2\n\
        db.example.com,fra,198.51.100.1,1\ndb.example.com,Frankfurt,198.51.100.2,2\n\
        az.example.com,us-east-1a,203.0.113.1,1\naz.example.com,us-east-1b,203.0.113.2,2\n";
    import("table", &[("names.csv", table)]).assert_regions(&[
        "fra: 198.51.100.1",
        "frankfurt: 198.51.100.2",
        "hall-1: 192.0.2.1 192.0.2.2",
        "hall-2: 192.0.2.100 192.0.2.101",
        "us-east-1a: 203.0.113.1",
        "us-east-1b: 203.0.113.2",
    ]);
}

#[test]
fn nearness_is_no_evidence_if_all_servers_are_neighbours() {
    let imported = route53(&["www primary primary 192.0.2.1", "www secondary secondary 192.0.2.2"]);
    imported.assert_regions(&["site-192-0-2-1: 192.0.2.1", "site-192-0-2-2: 192.0.2.2"]);
}

#[test]
fn cdn_names_and_anycast_addresses_merge_no_sites() {
    let imported = route53(&[
        "a fra 1 lb.fra.example.net",
        "a fra-cdn 1 d1.cloudfront.net",
        "b iad 1 lb.iad.example.net",
        "b iad-cdn 1 d1.cloudfront.net",
        "c fra DE 192.0.2.1 203.0.113.53",
        "c iad * 198.51.100.1 203.0.113.53",
        "e fra-edge 1 shop.cdn.example.org",
        "e anycast 1 192.0.2.53",
        "d blue DE 192.0.2.2 198.18.0.53",
        "d green * 198.51.100.2 198.18.0.53",
    ]);
    imported.assert_regions(&[
        "cloudfront: d1.cloudfront.net",
        "fra: 192.0.2.1 192.0.2.2 lb.fra.example.net",
        "iad: 198.51.100.1 198.51.100.2 lb.iad.example.net",
        "shared: 192.0.2.53 198.18.0.53 203.0.113.53",
        "shop.cdn.example.org: shop.cdn.example.org",
    ]);
    imported.assert_harmless(&[
        "d1.cloudfront.net: it is a CDN",
        "203.0.113.53: it serves several sites",
    ]);
    assert_eq!(imported.answer("c.example.com", "DE", &[]), "192.0.2.1 203.0.113.53");
    assert_eq!(imported.answer("d.example.com", "US", &[]), "198.18.0.53 198.51.100.2");
}

#[test]
fn server_with_two_labels_joins_its_neighbours() {
    let table = "name,region,address,clients\nwww.example.com,fra,192.0.2.1,DE\nwww.example.com,iad,198.51.100.1,*\n\
        one.example.com,fra,198.51.100.2,DE\none.example.com,iad,198.51.100.2,*\n";
    let imported = import("table", &[("names.csv", table)]);
    imported.assert_regions(&["fra: 192.0.2.1", "iad: 198.51.100.1 198.51.100.2"]);
    imported.assert_changes_answers(&[
        "198.51.100.2: the source lists it in fra and iad: it is assumed to be in iad",
    ]);
}

#[test]
fn plain_aliases_share_one_region() {
    let zone = "@ SOA ns1 host 1 2 3 4 5\na ALIAS one.example.net.\nb ALIAS two.example.org.";
    import("powerdns", &[("db.example.com", zone)])
        .assert_regions(&["aliases: one.example.net two.example.org"]);
}

#[test]
fn sites_beyond_the_region_limit_are_drained_by_address() {
    let row = |n: usize| {
        format!("n{}.example.com,hall-{n},198.18.{}.{},{}\n", n / 2, n / 100, n % 100, n % 2 + 1)
    };
    for (count, by_address) in [(250, 0), (252, 4)] {
        let table =
            format!("name,region,address,priority\n{}", (0..count).map(row).collect::<String>());
        let imported = import("table", &[("names.csv", &table)]);
        let is_by_address = |site: &&crate::sites::MappedSite| {
            site.drain.is_empty() && site.regions[0].starts_with("group-")
        };
        assert_eq!(
            (imported.sites.len(), imported.sites.iter().filter(is_by_address).count()),
            (count, by_address)
        );
    }
}

#[test]
fn abbreviated_roles_do_not_divide_a_network() {
    for [primary, secondary] in [["p", "s"], ["in-p", "in-s"], ["prim", "bkp"]] {
        let imported = route53(&[
            "lat fra eu-central-1 192.0.2.1",
            "lat iad us-east-1 198.51.100.1",
            &format!("in {primary} primary 192.0.2.4"),
            &format!("in {secondary} secondary 192.0.2.5"),
            "geo fr FR 192.0.2.7",
            "geo de DE 192.0.2.8",
            "geo def * 198.51.100.7",
        ]);
        let sites: Vec<_> =
            imported.sites.iter().map(|site| (site.name.as_str(), site.servers.len())).collect();
        assert_eq!(sites, [("eu-central-1", 5), ("us-east-1", 2)], "{primary}");
    }
}
