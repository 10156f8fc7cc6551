//! Tests that names keep their answers when their groups become sites.

use super::{Query, route53, www};
use crate::Text;
use crate::sites::{SITE_FILE, SiteFile};
use crate::testing::{import, try_import_with_sites};
use crate::{Effect, Imported};

/// A name that makes `fra`, `iad` and `sin` known sites.
const SITES: [&str; 3] = ["all fra 1 192.0.2.1", "all iad 1 198.51.100.1", "all sin 1 203.0.113.1"];

fn with_sites(lines: &[&str]) -> Imported {
    route53(&[&SITES, lines].concat())
}

fn region_ids(imported: &Imported) -> String {
    Vec::from_iter(imported.regions().into_keys()).join(" ")
}

#[test]
fn weighted_groups_of_one_site_become_weighted_endpoints() {
    let imported = with_sites(&[
        "www blue 50 192.0.2.1",
        "www green 30 192.0.2.2",
        "www spare 20 198.51.100.1",
    ]);
    assert_eq!(region_ids(&imported), "fra iad sin");
    assert_eq!(imported.shares(www()), "192.0.2.1 50%, 192.0.2.2 30%, 198.51.100.1 20%");
    assert_eq!(
        imported.shares(Query { down: &["192.0.2.1"], ..www() }),
        "192.0.2.2 60%, 198.51.100.1 40%"
    );
    assert_eq!(imported.shares(Query { drained: Some("fra"), ..www() }), "198.51.100.1 100%");
    assert_eq!(imported.noted_with(Effect::ChangesAnswers), "");
}

#[test]
fn site_of_weight_zero_becomes_a_failover_tier() {
    let imported = with_sites(&["www blue 100 192.0.2.1", "www green 0 203.0.113.1"]);
    assert_eq!(imported.preference("www.example.com", "DE", 2), ["192.0.2.1", "203.0.113.1"]);
    assert!(imported.config.pools["www.example.com"].weights.values().all(|weight| *weight > 0));
}

#[test]
fn standby_in_the_same_site_gets_weight_zero() {
    let imported =
        with_sites(&["www primary primary 192.0.2.2", "www secondary secondary 192.0.2.1"]);
    assert_eq!(region_ids(&imported), "fra iad sin");
    assert_eq!(imported.preference("www.example.com", "DE", 2), ["192.0.2.2", "192.0.2.1"]);
    assert_eq!(imported.noted_with(Effect::ChangesAnswers), "");
}

#[test]
fn last_choice_in_the_first_site_becomes_a_fallback_pool() {
    let table = "name,region,address,priority,check\nwww.example.com,primary,192.0.2.1,1,tcp:443\n\
        www.example.com,secondary,198.51.100.1,2,\nwww.example.com,sorry,192.0.2.2,3,\n";
    let imported = import("table", &[("names.csv", table)]);
    imported.assert_regions(&[
        "site-192-0-2-1: 192.0.2.1 192.0.2.2",
        "site-198-51-100-1: 198.51.100.1",
    ]);
    assert_eq!(
        imported.preference("www.example.com", "DE", 3),
        ["192.0.2.1", "198.51.100.1", "192.0.2.2"]
    );
    imported.assert_changes_answers(&["its last choice is now a fallback pool"]);
}

#[test]
fn site_is_split_if_clients_get_different_servers_of_it() {
    let lines = [
        "www a DE 192.0.2.1",
        "www b FR 192.0.2.2",
        "www c * 198.51.100.1",
        "api a 1 192.0.2.2",
        "api b 3 198.51.100.1",
    ];
    let imported = with_sites(&lines);
    imported.assert_regions(&[
        "fra: 192.0.2.1 192.0.2.2",
        "fra-part-2: 192.0.2.2",
        "iad: 198.51.100.1",
        "sin: 203.0.113.1",
    ]);
    assert_eq!(
        ["DE", "FR"].map(|client| imported.answer("www.example.com", client, &[])),
        ["192.0.2.1", "192.0.2.2"]
    );
    imported.assert_harmless(&["regions fra, fra-part-2. A drain of fra covers them all"]);
    let query = Query { client: "FR", drained: Some("fra"), ..www() };
    assert_eq!(imported.shares(query), "198.51.100.1 100%");
}

#[test]
fn group_in_several_sites_keeps_its_answer() {
    let imported = with_sites(&[
        "www primary primary 192.0.2.1 198.51.100.1",
        "www secondary secondary 203.0.113.1",
    ]);
    assert_eq!(imported.shares(www()), "192.0.2.1 198.51.100.1 100%");
    assert_eq!(imported.shares(Query { drained: Some("fra"), ..www() }), "198.51.100.1 100%");
    assert!(!imported.noted_with(Effect::ChangesAnswers).contains("sites"));
    let imported = with_sites(&["www blue 4 192.0.2.1 198.51.100.1", "www green 1 203.0.113.1"]);
    assert_eq!(imported.shares(www()), "192.0.2.1 198.51.100.1 80%, 203.0.113.1 20%");
    imported.assert_harmless(&["of www.example.com, its servers are in the regions fra, fra-and-iad. A drain of fra covers them all"]);
    let drained = imported.shares(Query { drained: Some("fra"), ..www() });
    assert_eq!(drained, "198.51.100.1 80%, 203.0.113.1 20%");
    assert_eq!(imported.noted_with(Effect::ChangesAnswers), "");
}

#[test]
fn drain_applies_to_a_secondary_in_several_sites() {
    let imported = with_sites(&[
        "www primary primary 203.0.113.1",
        "www secondary secondary 192.0.2.9 198.51.100.9 !",
    ]);
    let query = Query { down: &["203.0.113.1"], drained: Some("fra"), ..www() };
    assert_eq!(imported.shares(query), "198.51.100.9 100%");
}

#[test]
fn default_values_of_octodns_are_in_their_sites() {
    let record = "www: {type: A, values: [192.0.2.1, 198.51.100.1], dynamic: {rules: [{geos: [EU], pool: fra}, {pool: iad}], \
        pools: {fra: {values: [{value: 192.0.2.1}, {value: 192.0.2.2}]}, iad: {values: [{value: 198.51.100.1}, {value: 198.51.100.2}]}}}}";
    let imported = import("octodns", &[("example.com.yaml", record)]);
    imported.assert_regions(&["fra: 192.0.2.1 192.0.2.2", "iad: 198.51.100.1 198.51.100.2"]);
    let query = Query { client: "US", drained: Some("iad"), ..www() };
    assert_eq!(imported.shares(query), "192.0.2.1 50%, 192.0.2.2 50%");
    imported.assert_changes_answers(&["after a failure, clients get the same sites"]);
}

#[test]
fn families_share_regions_unless_they_are_steered_differently() {
    let v4 = ["www fra primary 192.0.2.1", "www iad secondary 198.51.100.1"];
    let same = with_sites(
        &[&v4[..], &["www fra-v6 primary 2001:db8:1::1", "www iad-v6 secondary 2001:db8:2::1"]]
            .concat(),
    );
    assert_eq!(region_ids(&same), "fra iad sin");
    let other = with_sites(
        &[&v4[..], &["www iad primary 2001:db8:2::1", "www fra secondary 2001:db8:1::1"]].concat(),
    );
    assert_eq!(
        [other.shares(www()), other.shares(Query { is_aaaa: true, ..www() })],
        ["192.0.2.1 100%", "2001:db8:2::1 100%"]
    );
    assert_eq!(other.regions().len(), 4, "{}", other.files[0].text);
}

#[test]
fn secondaries_below_latency_records_stay_in_their_own_sites() {
    let lines = [
        "www eu eu-central-1 @eu",
        "www us us-east-1 @us",
        "eu primary primary 192.0.2.1",
        "eu secondary secondary 198.51.100.1",
        "us primary primary 198.51.100.1",
        "us secondary secondary 192.0.2.1",
    ];
    let imported = route53(&lines);
    imported.assert_regions(&["eu-central-1: 192.0.2.1", "us-east-1: 198.51.100.1"]);
    assert_eq!(
        imported.preference("www.example.com", "39.0,-77.0", 2),
        ["198.51.100.1", "192.0.2.1"]
    );
}

#[test]
fn server_for_two_latency_regions_keeps_the_clients_of_both() {
    let imported = route53(&[
        "www a us-east-1 198.51.100.1",
        "www b ap-southeast-1 198.51.100.1",
        "www c eu-central-1 192.0.2.1",
        "api a us-east-1 198.51.100.2",
    ]);
    assert_eq!(imported.answer("www.example.com", "1.3,103.8", &[]), "198.51.100.1");
    assert_eq!(region_ids(&imported), "eu-central-1 us-east-1 us-east-1-part-2");
}

#[test]
fn records_by_region_follow_their_servers() {
    let config = "mod-geoip:\n  - id: geo\n    config-file: geo.conf\n    mode: geodb\n    geodb-key: country/iso_code\n\
        zone:\n  - domain: example.com\n    file: zone\n    module: mod-geoip/geo\n";
    let views = "www.example.com:\n  - geo: DE\n    A: 192.0.2.1\n    TXT: de\n  - geo: FR\n    A: 192.0.2.1\n    TXT: fr\n  \
        - geo: \"*\"\n    A: 198.51.100.1\n    TXT: other\n";
    let files = [("knot.conf", config), ("geo.conf", views), ("zone", "@ SOA ns1 host 1 2 3 4 5")];
    let imported = crate::testing::try_import("knot", &["knot.conf"], &files).unwrap();
    imported.assert_written(&["site-192-0-2-1 = [\"de", "site-192-0-2-1-part-2 = [\"fr"]);
    assert_eq!(imported.sites[0].drain, ["gslbctl drain site-192-0-2-1 --for 1h"]);
}

#[test]
fn gdnsd_groups_across_sites_are_emptied_by_one_drain() {
    let config = "service_types => { web => { plugin => tcp_connect, port => 443 } }\nplugins => {\n\
        weighted => { www => { service_types => web,\n\
          blue => { a => [192.0.2.1, 2], b => [198.51.100.1, 2] }, green => { c => [203.0.113.1, 1] } } }\n\
        metafo => { resources => { api => { service_types => web, datacenters => [main, spare], dcmap => {\n\
          main => { up_thresh => 0.75, a => 192.0.2.1, b => 192.0.2.2, c => 198.51.100.1 },\n\
          spare => 203.0.113.1 } } } } }";
    let zone = "@ SOA ns1 host 1 2 3 4 5\n@ NS ns1.example.net.\nwww DYNA weighted!www\napi DYNA metafo!api\n";
    let text = "fra 192.0.2.0/24\niad 198.51.100.0/24\nsin 203.0.113.0/24\n".to_owned();
    let sites = SiteFile::parse(&Text { path: SITE_FILE.to_owned(), text }).unwrap();
    let files = [("etc/config", config), ("etc/zones/example.com", zone)];
    let imported = try_import_with_sites("gdnsd", &["etc"], &files, sites).unwrap();
    imported.assert_written(&["region = \"fra-and-iad\", site = \"fra\"", "min_healthy = \"75%\""]);
    assert_eq!(imported.shares(www()), "192.0.2.1 198.51.100.1 80%, 203.0.113.1 20%");
    let drained = Query { drained: Some("fra"), ..www() };
    assert_eq!(imported.shares(drained), "198.51.100.1 67%, 203.0.113.1 33%");
    let api = Query { name: "api.example.com", ..www() };
    assert_eq!(imported.shares(api), "192.0.2.1 192.0.2.2 198.51.100.1 100%");
    assert_eq!(imported.shares(Query { drained: Some("fra"), ..api }), "198.51.100.1 100%");
    // The threshold applies to each site, so the healthy server in `fra` leaves the answers too.
    assert_eq!(imported.shares(Query { down: &["192.0.2.1"], ..api }), "198.51.100.1 100%");
    imported.assert_changes_answers(&["(up_thresh in gdnsd) now applies to each site"]);
}

#[test]
fn drain_moves_clients_whose_rule_lists_one_site() {
    let zone = "@ SOA ns1 host 1 2 3 4 5\nwww LUA A \";if continent('EU') then return \
        ifportup(80, {'192.0.2.7'}) else return ifportup(80, {'198.51.100.7'}) end\"";
    let imported = import("powerdns", &[("db.example.com", zone)]);
    assert_eq!(imported.shares(www()), "192.0.2.7 100%");
    let drained = Query { drained: Some("site-192-0-2-7"), ..www() };
    assert_eq!(imported.shares(drained), "198.51.100.7 100%");
    imported.assert_changes_answers(&["when all regions of their rule are down or drained"]);
}

#[test]
fn secondary_without_a_health_check_is_a_failover_tier() {
    let imported = with_sites(&["www p primary 192.0.2.2", "www s secondary 198.51.100.2 !"]);
    assert_eq!(imported.config.pools["www.example.com"].endpoints.len(), 2);
    assert!(!imported.files[0].text.contains("fallback_pool"));
    assert_eq!(imported.shares(www()), "192.0.2.2 100%");
    let down = Query { down: &["192.0.2.2", "198.51.100.2"], ..www() };
    for query in [down, Query { drained: Some("fra"), ..www() }] {
        assert_eq!(imported.shares(query), "198.51.100.2 100%");
    }
    assert_eq!(imported.noted_with(Effect::ChangesAnswers), "");
}

#[test]
fn host_name_follows_its_addresses_into_the_site_of_the_file() {
    let export = super::route53_export(&[
        "in left primary 192.0.2.4",
        "in right secondary 192.0.2.5",
        "out one 1 198.51.100.1",
        "www a 1 in.example.com",
        "www b 1 out.example.com",
    ]);
    let text = "fra 192.0.2.0/24\niad 198.51.100.0/24\n".to_owned();
    let sites = SiteFile::parse(&Text { path: SITE_FILE.to_owned(), text }).unwrap();
    let imported = try_import_with_sites("route53", &["r"], &[("r", &export)], sites).unwrap();
    assert_eq!(imported.shares(Query { drained: Some("fra"), ..www() }), "out.example.com 100%");
    assert!(!imported.noted_with(Effect::Harmless).contains("serves several sites"));
}
