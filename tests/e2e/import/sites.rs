//! Tests that one drain empties one imported site, also after the site map was corrected.

use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::find;

/// Frankfurt is `primary` in one name and `green` in another. Only the operator knows that 203.0.113.1 is there too.
const TABLE: &str = "name,region,address,priority,weight
www.example.com,primary,192.0.2.1,1,
www.example.com,backup,198.51.100.1,2,
api.example.com,blue,198.51.100.2,,1
api.example.com,green,192.0.2.2,,999
db.example.com,primary,203.0.113.1,1,
db.example.com,backup,198.51.100.3,2,
";

#[test]
fn one_drain_empties_a_corrected_site() {
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let (ctl, table) = (&cluster.operator, cluster.write("names.csv", TABLE));
    let path = |name: &str| cluster.directory().join(name).display().to_string();
    let (out, map) = (path("new"), path("new/sites.map"));
    let import = "import table --zone example.com --name-server ns1.example.net --out";
    let printed = ctl.run(import, &[&out, &table]).out;
    assert!(
        printed.contains("Sites (3):") && printed.contains("network 192.0.2.0/24"),
        "{printed}"
    );

    let written = std::fs::read_to_string(&map).unwrap();
    let edited = written.replace("site-192-0-2-1", "fra").replace("site-203-0-113-1", "fra");
    let edited = format!("\u{feff}{edited}").replace('\n', "\r\n");
    let edited: Vec<u8> = edited.encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(&map, &edited).unwrap();
    let report = ctl.run(import, &[&out, &table, "--sites", &map, "--force", "--json"]).json();
    assert_eq!(find(&report["sites"], "name", "fra")["drain"][0], "gslbctl drain fra --for 1h");
    assert_eq!(std::fs::read(&map).unwrap(), edited);

    let empty = cluster.write("empty.map", "");
    let warned = ctl.run(import, &[&path("other"), &table, "--sites", &empty]);
    assert!(warned.err.contains("empty.map has no entries"), "{warned:?}");

    let invalid = cluster.write("invalid.map", "fra 192.0.2.1\nfra 192.0.2.1/24\n");
    let refused = ctl.attempt(import, &[&out, &table, "--sites", &invalid, "--force"]);
    assert!(refused.code == 2 && refused.err.contains("invalid.map:2"), "{refused:?}");

    let answer = |name: &str| {
        Query::new(&format!("{name}.example.com"), "A").ask(cluster.nodes[0].dns()).data().join(" ")
    };
    ctl.run("apply --wait -f", &[&path("new/traffic.toml")]);
    assert_eq!(["www", "db"].map(answer), ["192.0.2.1", "203.0.113.1"]);
    ctl.run("drain fra --for 1h --reason test --wait", &[]);
    assert_eq!(["www", "api", "db"].map(answer), ["198.51.100.1", "198.51.100.2", "198.51.100.3"]);
}
