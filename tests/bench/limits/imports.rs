//! Workloads for the import formats besides Route 53 and gdnsd. Each imports `count` steered names with their own endpoints.

use super::files::{ZONE, address, repeat};
use super::lab::Lab;
use std::fs;

const APEX_RECORDS: &str =
    "@ 60 SOA ns.example.net. host 1 7200 900 86400 60\n@ 60 NS ns.example.net.\n";

/// Calls `piece` with the number and the two addresses of each name, and concatenates the results.
fn for_each_name(count: usize, piece: impl Fn(usize, [String; 2]) -> String) -> String {
    repeat(count, |n| piece(n, [2 * n, 2 * n + 1].map(|number| address(number).to_string())))
}

/// Imports a file, and checks that all `count` names were converted.
fn import(lab: &mut Lab, format: &str, file: &str, text: String, count: usize) {
    let (file, out) = (lab.cluster.write(file, text), lab.cluster.directory().join("imported"));
    let line = format!("import {format} --name-server ns.example.net --zone {ZONE}");
    lab.gslbctl(&line, &[&file, "--out", &out.display().to_string()]);
    let traffic = fs::read_to_string(out.join("traffic.toml")).unwrap();
    assert!(!traffic.contains("LEFT OUT"), "a setting of the {format} file was left out");
    assert_eq!(traffic.lines().filter(|line| line.starts_with("[[names]]")).count(), count);
}

pub(super) fn table(lab: &mut Lab, count: usize) {
    let rows = for_each_name(count, |n, [fra, iad]| {
        format!("w{n}.{ZONE},fra,{fra},1,tcp:443\nw{n}.{ZONE},iad,{iad},2,tcp:443\n")
    });
    let text = format!("name,region,address,priority,check\n{rows}");
    import(lab, "table", "names.csv", text, count);
}

pub(super) fn f5(lab: &mut Lab, count: usize) {
    import(lab, "f5", "bigip_gtm.conf", f5_config(count, "round-robin"), count);
}

/// Imports `count` wide IPs that are all steered by the same `count` topology records, each for one subnet.
pub(super) fn f5_subnets(lab: &mut Lab, count: usize) {
    let records = repeat(count, |n| {
        let (subnet, site) = (format!("10.{}.{}.0/24", n / 256, n % 256), ["fra", "iad"][n % 2]);
        format!(
            "gtm topology ldns: subnet {subnet} server: datacenter /Common/{site} {{ order {n} }}\n"
        )
    });
    import(lab, "f5", "bigip_gtm.conf", f5_config(count, "topology") + &records, count);
}

fn f5_config(count: usize, mode: &str) -> String {
    let server = |name: &str, side: usize| {
        let virtual_servers = for_each_name(count, |n, addresses| {
            format!("v{n} {{ destination {}:443 }}\n", addresses[side])
        });
        format!(
            "gtm datacenter /Common/{name} {{ }}\ngtm server /Common/{name} {{\ndatacenter /Common/{name}\n\
             virtual-servers {{\n{virtual_servers}}}\n}}\n"
        )
    };
    let wide_ips = repeat(count, |n| {
        format!(
            "gtm pool a /Common/p{n} {{ load-balancing-mode {mode} members {{ /Common/fra:v{n} {{ }} /Common/iad:v{n} {{ }} }} }}\n\
             gtm wideip a /Common/w{n}.{ZONE} {{ pools {{ /Common/p{n} {{ }} }} }}\n"
        )
    });
    server("fra", 0) + &server("iad", 1) + &wide_ips
}

pub(super) fn octodns(lab: &mut Lab, count: usize) {
    let records = for_each_name(count, |n, [fra, iad]| {
        format!(
            "w{n}:\n  type: A\n  value: {iad}\n  dynamic:\n    pools:\n      \
             fra: {{values: [{{value: {fra}}}]}}\n      iad: {{values: [{{value: {iad}}}]}}\n    \
             rules: [{{geos: [EU], pool: fra}}, {{pool: iad}}]\n"
        )
    });
    import(lab, "octodns", &format!("{ZONE}.yaml"), records, count);
}

pub(super) fn k8gb(lab: &mut Lab, count: usize) {
    let cluster = |tag: &str, side: usize| {
        for_each_name(count, |n, addresses| {
            format!(
                "---\nkind: Gslb\nmetadata: {{name: w{n}, namespace: shop}}\n\
                 spec:\n  strategy: {{type: failover, primaryGeoTag: eu-central-1}}\n  ingress: {{rules: [{{host: w{n}.{ZONE}}}]}}\n\
                 status:\n  geoTag: {tag}\n  loadBalancer: {{exposedIps: [{}]}}\n  servers: [{{host: w{n}.{ZONE}}}]\n",
                addresses[side]
            )
        })
    };
    import(lab, "k8gb", "gslb.yaml", cluster("eu-central-1", 0) + &cluster("us-east-1", 1), count);
}

pub(super) fn knot(lab: &mut Lab, count: usize) {
    let views = for_each_name(count, |n, [germany, others]| {
        format!("w{n}.{ZONE}:\n  - geo: DE\n    A: {germany}\n  - geo: \"*\"\n    A: {others}\n")
    });
    lab.cluster.write("geo.conf", views);
    lab.cluster.write(&format!("{ZONE}.zone"), APEX_RECORDS);
    let config = format!(
        "mod-geoip:\n  - id: geo\n    config-file: geo.conf\n    mode: geodb\n    geodb-key: country/iso_code\n\
         zone:\n  - domain: {ZONE}\n    file: {ZONE}.zone\n    module: mod-geoip/geo\n"
    );
    import(lab, "knot", "knot.conf", config, count);
}

pub(super) fn powerdns(lab: &mut Lab, count: usize) {
    let scripts = for_each_name(count, |n, [primary, secondary]| {
        format!("w{n} 60 LUA A \"ifportup(443, {{{{'{primary}'}}, {{'{secondary}'}}}})\"\n")
    });
    import(lab, "powerdns", &format!("db.{ZONE}"), format!("{APEX_RECORDS}{scripts}"), count);
}
