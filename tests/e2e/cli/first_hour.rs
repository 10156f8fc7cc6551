//! Tests that `traffic new` and `import table` produce traffic files that a node serves.

use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::CommandOutput;
use gslb_tests::{loopback, programs};
use std::process::Command;

#[test]
fn generated_and_imported_files_are_served() {
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let (ctl, dns) = (&cluster.operator, cluster.nodes[0].dns());
    // Start a server only for the second region, so that the probes of the first region fail.
    let (first_ip, second) = (loopback::fresh(), Endpoint::start(loopback::fresh()));
    let second_ip = second.address().ip().to_string();
    let path = |name: &str| cluster.directory().join(name).display().to_string();

    let answers = format!(
        "GSLB.example.com\r\neu-central-1, East US\r\n{first_ip}\r\n{second_ip}\r\nhttp://:{}/up\r\nfailover\r\n",
        second.address().port()
    );
    let mut new = Command::new(programs::gslbctl());
    new.arg("--context").arg(ctl.context()).args(["traffic", "new", "--out", &path("new")]);
    let new = new.stdin(std::fs::File::open(cluster.write("answers", answers)).unwrap());
    let output = CommandOutput::from_output(&new.output().unwrap());
    assert_eq!(output.code, 0, "{output:?}");
    let text = std::fs::read_to_string(path("new/traffic.toml")).unwrap();
    assert!(text.contains("# Frankfurt, DE") && text.contains("# Boydton, US"), "{text}");
    // The timeout is longer than nodes allow for one request.
    ctl.run("apply --wait --timeout 1h -f", &[&path("new/traffic.toml")]);
    assert_eq!(Query::new("ns1.gslb.example.com", "A").ask(dns).data(), [dns.ip().to_string()]);
    let www = Query::new("www.gslb.example.com", "A");
    ctl.wait_for("health", "refused");
    www.until(dns, |answer| answer.data() == [second_ip.clone()]);

    // Encode the table as UTF-16 with a BOM, as a spreadsheet does for "Unicode text".
    let sheet =
        "\u{feff}Name\tSite\tIP\tColour\r\nwww.gslb.example.com\tZürich\t192.0.2.1\tred\r\n";
    let sheet: Vec<u8> = sheet.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let sheet = cluster.write("sheet.txt", sheet);
    let existing = ctl.attempt("import table", &[&sheet, "--out", &path("new")]);
    assert!(existing.code == 2 && existing.err.contains("--force"), "{existing:?}");
    assert_eq!(std::fs::read_to_string(path("new/traffic.toml")).unwrap(), text);
    let strict = ctl.attempt("import table --strict --json", &[&sheet, "--out", &path("table")]);
    assert_eq!((strict.code, &strict.json()["notes"][0]["kind"]), (1, &"left_out".into()));
    ctl.run("apply --wait --accept removal=1,lost-answers -f", &[&path("table/traffic.toml")]);
    assert_eq!(www.ask(dns).data(), ["192.0.2.1"]);
}
