//! Workloads for the limits of files: traffic files, imports and query logs.

use super::lab::Lab;
use gslb_model::limits::ENDPOINTS_PER_REGION_MAX;
use serde_json::json;
use std::fs;
use std::net::Ipv4Addr;

/// The zone to which the `updater` module sends DNS updates.
pub(super) const ZONE: &str = "large.example";

/// Concatenates `count` numbered pieces of text.
pub(super) fn repeat(count: usize, piece: impl Fn(usize) -> String) -> String {
    (0..count).map(piece).collect()
}

/// Declares a zone with SOA and NS records at its apex, followed by the records in `lines`.
pub(super) fn zone(apex: &str, lines: &str) -> String {
    format!(
        "[[zones]]\nname = \"{apex}\"\nrecords = '''\n@ 60 SOA ns.example.net. host 1 7200 900 86400 60\n\
         @ 60 NS ns.example.net.\n{lines}'''\n"
    )
}

/// Declares regions all over the world, the policy `near`, and the pools `p0`, `p1`, ... with endpoints in each region.
pub(super) fn pools(pools: usize, regions: usize, endpoints_per_region: usize) -> String {
    let region = |n: usize| {
        let (lat, lon) = ((n * 37 % 120) as f64 - 55.0, (n * 101 % 359) as f64 - 179.0);
        format!("[[regions]]\nid = \"r{n}\"\nlocation = {{ lat = {lat:?}, lon = {lon:?} }}\n")
    };
    let per_pool = regions * endpoints_per_region;
    let pool = |pool: usize| {
        let endpoints = repeat(per_pool, |n| {
            let (id, region) = (pool * per_pool + n, n % regions);
            format!(
                "{{ id = \"e{id}\", region = \"r{region}\", address = \"{}\" }},\n",
                address(id)
            )
        });
        format!("[[pools]]\nid = \"p{pool}\"\nendpoints = [\n{endpoints}]\n")
    };
    let policy = "[[policies]]\nid = \"near\"\nfilters = [{ kind = \"proximity\" }]\n";
    repeat(regions, region) + &repeat(pools, pool) + policy
}

/// Declares a name that the policy `near` steers.
pub(super) fn steered(name: &str, pool: usize) -> String {
    format!("[[names]]\nname = \"{name}\"\npool = \"p{pool}\"\npolicy = \"near\"\n")
}

/// Declares pools as [`pools`] does, with one steered name each.
pub(super) fn services(count: usize, regions: usize, endpoints_per_region: usize) -> String {
    let names = repeat(count, |pool| steered(&format!("w{pool}.{ZONE}"), pool));
    zone(ZONE, "") + &pools(count, regions, endpoints_per_region) + &names
}

/// Declares zones `z0.example`, `z1.example`, ... with ten records and one steered name each.
pub(super) fn many_zones(count: usize) -> String {
    let hosts = repeat(8, |n| format!("h{n} 60 A 192.0.2.1\n"));
    let one =
        |n| zone(&format!("z{n}.example"), &hosts) + &steered(&format!("www.z{n}.example"), 0);
    pools(1, 2, 1) + &repeat(count, one)
}

pub(super) fn address(number: usize) -> Ipv4Addr {
    Ipv4Addr::from_bits((10 << 24) + 1 + number as u32)
}

fn apply_and_export(lab: &mut Lab, traffic: &str) {
    lab.apply(traffic);
    lab.gslbctl("export", &[]);
}

pub(super) fn regions(lab: &mut Lab, count: usize) {
    apply_and_export(lab, &services(30, count, 1));
    lab.gslbctl("drain r0 --for 1m --reason benchmark --wait", &[]);
}

pub(super) fn regions_of_one_pool(lab: &mut Lab, count: usize) {
    apply_and_export(lab, &services(1, count, ENDPOINTS_PER_REGION_MAX));
    lab.gslbctl("drain r0 --for 1m --reason benchmark --wait", &[]);
}

pub(super) fn endpoints(lab: &mut Lab, count: usize) {
    apply_and_export(lab, &services(count.div_ceil(20), 4, 5));
    lab.gslbctl("drain r0 --for 1m --reason benchmark --wait", &[]);
    lab.gslbctl("health", &[]);
}

pub(super) fn zones(lab: &mut Lab, count: usize) {
    apply_and_export(lab, &many_zones(count));
    lab.gslbctl("zone list", &[]);
}

pub(super) fn static_records(lab: &mut Lab, count: usize) {
    let hosts = repeat(count.saturating_sub(2), |n| format!("h{n} 60 A {}\n", address(n)));
    apply_and_export(lab, &zone(ZONE, &hosts));
}

pub(super) fn generated_records(lab: &mut Lab, count: usize) {
    apply_and_export(lab, &zone(ZONE, &format!("$GENERATE 1-{count} h$ 60 A 192.0.2.1\n")));
}

pub(super) fn file_bytes(lab: &mut Lab, bytes: usize) {
    // Leave 2 % of the size for the rest of the file, and for the escapes that `gslbctl` adds when it sends the file.
    let line = |n| format!("t{n:07}.{ZONE}. 60 IN TXT \"{n:0200}\"\n");
    let count = bytes / 100 * 98 / line(0).len();
    apply_and_export(lab, &zone(ZONE, &repeat(count, line)));
}

pub(super) fn places(lab: &mut Lab, count: usize) {
    let place = |n: usize| {
        let prefix = Ipv4Addr::from_bits((10 << 24) + 64 * n as u32);
        let (lat, lon) = ((n % 1_000) as f64 / 10.0 - 50.0, (n / 1_000) as f64);
        format!(
            "[[places]]\nprefix = \"{prefix}/26\"\nlocation = {{ lat = {lat:.1}, lon = {lon:.1} }}\n"
        )
    };
    apply_and_export(lab, &(services(1, 8, 1) + &repeat(count, place)));
}

/// Imports a Route 53 export, indented as the AWS CLI prints it.
pub(super) fn import_bytes(lab: &mut Lab, bytes: usize) {
    let rrset = |name: &str, rtype: &str, value: &str| {
        format!(
            "        {{\n            \"Name\": \"{name}{ZONE}.\",\n            \"Type\": \"{rtype}\",\n            \
             \"TTL\": 300,\n            \"ResourceRecords\": [\n                {{\n                    \
             \"Value\": \"{value}\"\n                }}\n            ]\n        }}"
        )
    };
    // Pad each RRset with spaces, so that a 256 MiB export has few enough records for a traffic file.
    let host = |n| format!("{:300},\n", rrset(&format!("h{n:07}."), "A", "192.0.2.1"));
    let hosts = repeat(bytes.saturating_sub(1_000) / host(0).len(), host);
    let soa = rrset("", "SOA", "ns.example.net. host.example.net. 1 7200 900 86400 60");
    let ns = rrset("", "NS", "ns.example.net.");
    let export = format!("{{\"ResourceRecordSets\": [\n{hosts}{soa},\n{ns}]}}");
    let file = lab.cluster.write("records.json", export);
    let out = lab.cluster.directory().join("imported").display().to_string();
    lab.gslbctl("import route53 --name-server ns.example.net", &[&file, "--out", &out]);
}

/// Imports a gdnsd configuration with `count` failover resources, each with its own name.
pub(super) fn import_resources(lab: &mut Lab, count: usize) {
    let resources = repeat(count, |n| {
        let (primary, secondary) = (address(2 * n), address(2 * n + 1));
        format!(
            "r{n} => {{ service_types => up, primary => {primary}, secondary => {secondary} }}\n"
        )
    });
    let names = repeat(count, |n| format!("w{n} 60 DYNA simplefo!r{n}\n"));
    let zones = [(ZONE.to_owned(), names)];
    import_gdnsd(lab, &format!("plugins => {{ simplefo => {{\n{resources}}} }}\n"), zones);
}

pub(super) fn import_zones(lab: &mut Lab, count: usize) {
    let hosts = repeat(8, |n| format!("h{n} 60 A 192.0.2.1\n"));
    import_gdnsd(
        lab,
        "options => {}\n",
        (0..count).map(|n| (format!("z{n}.example"), hosts.clone())),
    );
}

/// Imports a gdnsd directory. Each item of `zones` is an apex and the zone's records other than SOA and NS.
fn import_gdnsd(lab: &mut Lab, config: &str, zones: impl IntoIterator<Item = (String, String)>) {
    let [directory, out] = ["gdnsd", "imported"].map(|name| lab.cluster.directory().join(name));
    fs::create_dir_all(directory.join("zones")).unwrap();
    fs::write(directory.join("config"), config).unwrap();
    for (apex, records) in zones {
        let head = "@ 60 SOA ns.example.net. host 1 7200 900 86400 60\n@ 60 NS ns.example.net.\n";
        fs::write(directory.join("zones").join(apex), format!("{head}{records}")).unwrap();
    }
    let [directory, out] = [directory, out].map(|path| path.display().to_string());
    lab.gslbctl("import gdnsd --name-server ns.example.net", &[&directory, "--out", &out]);
}

/// Replays queries for `count` different names against a traffic file that changes all their answers.
pub(super) fn replay_names(lab: &mut Lab, count: usize) {
    let query = |n| {
        format!(
            "{}\n",
            json!({ "qname": format!("h{n}.{ZONE}"), "qtype": "A", "client": address(n) })
        )
    };
    let log = lab.cluster.write("queries.jsonl", repeat(count, query));
    let old = lab.cluster.write("old.toml", zone(ZONE, "* 60 A 192.0.2.1\n"));
    let new = lab.cluster.write("new.toml", zone(ZONE, ""));
    lab.gslbctl("replay", &[&log, "-f", &new, "--against", &old]);
}
