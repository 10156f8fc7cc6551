//! Tests of DNS updates and dynamic records. The tests in this file use `nsupdate` and `gslbctl`.

mod against_knot;
mod mail_provider;
pub(crate) mod message;
mod names_in_use;
mod programs_in_go;
mod programs_in_python;

use crate::traffic;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{Operator, find};
use gslb_tests::{programs, tree};
use message::{Key, Message};
use parking_lot::Mutex;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Arc, Weak};

const ALL: [usize; 3] = [0, 1, 2];

/// Returns a one-node cluster that concurrent tests share. Each test uses its own keys and names. `quiet.example` is
/// reserved for the test that checks serials.
pub(crate) fn shared() -> Arc<Cluster> {
    fn more_tables() -> String {
        let mut file = TrafficFile::default();
        file.zone("quiet.example").records(
            "@ 60 SOA ns1 host 7 2 3 4 5\n\
             @ 60 NS ns1.shop.example.\n\
             @ 60 NS ns2.example.net.\n",
        );
        file.name("*.tenants.shop.example", "web").policy("first-fra");
        file.finish()
    }
    static SHARED: Mutex<Weak<Cluster>> = Mutex::new(Weak::new());
    let mut shared = SHARED.lock();
    shared.upgrade().unwrap_or_else(|| {
        let cluster = Arc::new(Cluster::form(&Setup { nodes: 1, ..Setup::default() }));
        cluster.apply(&(traffic::file(&[]) + &more_tables()));
        *shared = Arc::downgrade(&cluster);
        cluster
    })
}

/// Returns a sample from `deploy/updates`, adapted to the test's node and key.
fn sample(file: &str, node: SocketAddr, key: &Key) -> String {
    let text = std::fs::read_to_string(tree::root().join("deploy/updates").join(file)).unwrap();
    assert!(text.contains(&key.name) && text.contains(&key.algorithm), "{file}");
    let (address, port) = (node.ip().to_string(), node.port().to_string());
    let parts = text.split("192.0.2.53").map(|part| part.replace("53", &port));
    parts.collect::<Vec<_>>().join(&address).replace("THE-SECRET", &key.secret)
}

/// Sends an update to a node with `nsupdate`. Returns whether it was accepted, and the tool's output.
pub(crate) fn update(cluster: &Cluster, node: usize, key: &Path, lines: &str) -> (bool, String) {
    let server = cluster.nodes[node].dns();
    type_into(Command::new("nsupdate").arg("-k").arg(key), server, lines)
}

fn type_into(program: &mut Command, server: SocketAddr, lines: &str) -> (bool, String) {
    let input =
        format!("server {} {}\nzone shop.example\n{lines}\nsend\n", server.ip(), server.port());
    program.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = program.spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8_lossy(&text).into_owned())
}

#[test]
fn acme_key_changes_only_challenge_records() {
    programs::need(&["nsupdate"]);
    let cluster = traffic::cluster(3);
    let dir = tempfile::tempdir().unwrap();
    let key = dir.path().join("acme.key");
    let add = "key add acme --zone shop.example --type TXT --name _acme-challenge.*";
    std::fs::write(&key, cluster.operator.run(add, &[]).out).unwrap();

    let name = "_acme-challenge.www.shop.example.";
    let (done, output) =
        update(&cluster, 1, &key, &format!("update add {name} 60 TXT \"proof 1\""));
    assert!(done, "{output}");
    let proof = Query::new(name, "TXT");
    cluster.wait_for_answer(&ALL, &proof, |answer| answer.data() == ["proof 1"]);
    cluster.wait_for_answer(&ALL, &traffic::www(), traffic::steers_to(0));

    for (lines, reason) in [
        ("update add x.shop.example. 60 TXT y", "REFUSED"),
        (&*format!("update add {name} 60 CNAME x.example."), "REFUSED"),
        (&*format!("prereq nxrrset {name} TXT\nupdate add {name} 60 TXT two"), "YXRRSET"),
    ] {
        let (done, output) = update(&cluster, 2, &key, lines);
        assert!(!done && output.contains(reason), "{lines}: {output}");
    }
    let forged = dir.path().join("forged.key");
    let text = std::fs::read_to_string(&key).unwrap().replace("secret \"", "secret \"AAAA");
    std::fs::write(&forged, &text).unwrap();
    let (done, output) = update(&cluster, 0, &forged, &format!("update delete {name} TXT"));
    assert!(!done && output.contains("BADSIG"), "{output}");
    std::fs::write(&forged, text.replace("acme", "other")).unwrap();
    let (done, output) = update(&cluster, 0, &forged, &format!("update delete {name} TXT"));
    assert!(!done && output.contains("BADKEY"), "{output}");

    // Applying a traffic file does not affect the dynamic record.
    cluster.apply(&traffic::file(&[]).replace("ttl = 10", "ttl = 11"));
    let list = cluster.operator.run("record list", &[]).out;
    assert!(
        list.contains("_acme-challenge.www.shop.example.") && list.contains("proof 1"),
        "{list}"
    );
    let audit = cluster.operator.run("audit", &[]).out;
    assert!(audit.contains("key acme."), "{audit}");
    let (done, output) = update(&cluster, 0, &key, &format!("update delete {name} TXT"));
    assert!(done, "{output}");
    cluster.wait_for_answer(&ALL, &proof, |answer| answer.rcode == "NXDOMAIN");
    cluster.operator.run("key remove acme", &[]);
    let (done, output) = update(&cluster, 0, &key, &format!("update delete {name} TXT"));
    assert!(!done && output.contains("BADKEY"), "{output}");
}

#[test]
fn knsupdate_works_with_imported_knot_key() {
    programs::need(&["knsupdate", "keymgr"]);
    let cluster = shared();
    let mut keymgr = Command::new(programs::find("keymgr").unwrap());
    let text = keymgr.args(["-t", "knot", "hmac-sha384"]).output().unwrap().stdout;
    let file = cluster.write("knot", &text);
    cluster.operator.run("key add knot --zone shop.example --type TXT --import", &[&file]);
    // With the same secret, a new scope needs no acceptance.
    cluster.operator.run("key add knot --zone shop.example --import", &[&file]);
    let text = String::from_utf8(text).unwrap();
    let key = text.lines().next().unwrap().trim_start_matches("# ");
    let (node, mail) = (cluster.nodes[0].dns(), Query::new("knot.shop.example.", "MX"));
    let send = |transport: &[&str], lines: &str| {
        let mut program = Command::new("knsupdate");
        program.args(["-t", "40", "-y", key]).args(transport);
        type_into(&mut program, node, &format!("origin shop.example.\n{lines}"))
    };
    let first = "prereq nxdomain knot\nadd knot 60 MX 10 a.knot\nadd knot 60 MX 20 b.knot";
    let (done, output) = send(&[], first);
    assert!(done, "{output}");
    assert_eq!(mail.ask(node).data(), ["10 a.knot.shop.example.", "20 b.knot.shop.example."]);
    let (done, output) = send(&[], first);
    assert!(!done && output.contains("YXDOMAIN"), "{output}");
    let (done, output) = send(&["-v"], "prereq yxrrset knot MX\ndel knot MX 10 a.knot");
    assert!(done, "{output}");
    assert_eq!(mail.ask(node).data(), ["20 b.knot.shop.example."]);
}

#[test]
fn records_zones_and_keys_are_changed_independently() {
    let cluster = traffic::cluster(1);
    // This step counts all dynamic records, so it comes first.
    dynamic_records_are_set_undone_and_yield_to_file(&cluster);
    team_applies_only_its_own_zone(&cluster);
    // This step replaces the cluster key, so it comes last.
    updates_and_keys_can_be_undone(&cluster);
}

fn dynamic_records_are_set_undone_and_yield_to_file(cluster: &Cluster) {
    let text = Query::new("shop.example.", "TXT");
    cluster.operator.run("record set @ TXT --wait", &["v=spf1 -all"]);
    cluster.wait_for_answer(&[0], &text, |answer| answer.data() == ["v=spf1 -all"]);
    let refused = cluster.operator.attempt("record set www-static A 192.0.2.9", &[]);
    assert!(refused.code == 1 && refused.err.contains("in the traffic file"), "{refused:?}");
    let export = cluster.operator.run("export", &[]).out;
    let listed = "# 1 dynamic record is not part of this file: gslbctl record list\n\
                  #   shop.example. 300 IN TXT \"v=spf1 -all\"\n";
    assert!(export.contains(listed), "{export}");
    let plan =
        cluster.operator.run("apply --plan -f", &[&cluster.write("export.toml", export)]).out;
    assert!(plan.contains("1 dynamic record stays in place"), "{plan}");
    let second = cluster.operator.run("record set @ TXT --wait", &["v=spf1 ~all", "--json"]).json();
    cluster.operator.run("undo --yes", &[second["revision"].as_str().unwrap()]);
    cluster.wait_for_answer(&[0], &text, |answer| answer.data() == ["v=spf1 -all"]);
    let more = traffic::ZONE.replace("www-static", "@ 60 TXT file\nwww-static");
    let file = traffic::with_zone(&more, &[]);
    let path = cluster.directory().join("more.toml");
    std::fs::write(&path, file).unwrap();
    let applied = cluster.operator.run("apply --yes -f", &[path.to_str().unwrap()]);
    assert!(
        applied.out.contains("dynamic record shop.example. TXT is no longer served"),
        "{applied:?}"
    );
    cluster.wait_for_answer(&[0], &text, |answer| answer.data() == ["file"]);
    let export = cluster.operator.export();
    assert!(
        export.contains("-all\" ; not served: the TXT records of shop.example. are"),
        "{export}"
    );
}

fn team_applies_only_its_own_zone(cluster: &Cluster) {
    let mut own = TrafficFile::default();
    own.zone("team.example")
        .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
    let zone = own.finish();
    cluster.apply(&(traffic::file(&[]) + &zone));
    let dir = cluster.directory().join("team");
    let out = dir.to_str().unwrap();
    cluster.operator.run("token add team --role operator --zone team.example --out", &[out]);
    let team = Operator::new(&dir.join("ctl.toml"));
    let mut own = TrafficFile::extending(zone);
    own.name("www.team.example", "web");
    let file = cluster.write("team.toml", own.finish());
    team.run("apply --yes --wait --zone team.example -f", &[&file]);
    cluster.wait_for_answer(&[0], &Query::new("www.team.example.", "A"), |r| r.data().len() == 1);
    cluster.wait_for_answer(&[0], &traffic::www(), traffic::steers_to(0));
    let refused = team.attempt("apply --yes --zone shop.example -f", &[&file]);
    assert!(
        refused.code == 2 && refused.err.contains("this file is for the zone shop"),
        "{refused:?}"
    );
    let refused = team.attempt("apply --yes -f", &[&file]);
    assert_ne!(refused.code, 0, "{refused:?}");
}

fn updates_and_keys_can_be_undone(cluster: &Cluster) {
    let (operator, node) = (&cluster.operator, cluster.nodes[0].dns());
    let undo = |change: &str| {
        let history = operator.json("history");
        let revision = find(&history["changes"], "change", change)["revision"].as_str().unwrap();
        operator.attempt("undo --yes --wait", &[revision])
    };
    let key = Key::add(cluster, "vendor", "--zone shop.example");
    let set = |text: &str| {
        let edits = ["v 0 ANY TXT", &format!("v 60 IN TXT {text}")];
        Message::update("shop.example", &[], &edits).sign(&key).over_tcp(node).code
    };
    let repeated = operator.attempt("key add vendor --zone shop.example", &[]);
    assert!(repeated.code == 1 && repeated.err.contains("--accept lost-answers"), "{repeated:?}");
    assert_eq!([set("one"), set("two")], ["NOERROR"; 2]);
    assert_eq!(undo("set v.shop.example. TXT").code, 0);
    assert_eq!(Query::new("v.shop.example.", "TXT").ask(node).data(), ["one"]);

    Key::add(cluster, "vendor", "--zone shop.example --type A --accept lost-answers");
    let replacement = "key vendor., with --accept lost-answers";
    assert_eq!((set("replaced"), undo(replacement).code, set("back")), ("NOTAUTH", 0, "NOERROR"));
    operator.run("key remove vendor", &[]);
    assert_eq!((set("gone"), undo("remove key vendor.").code, set("x")), ("NOTAUTH", 0, "NOERROR"));

    operator.run("key remove vendor", &[]);
    operator.run("cluster rotate-key --reason INC-9", &[]);
    let new = operator.context().with_file_name("cluster.key");
    std::fs::copy(new, cluster.nodes[0].directory.join("cluster.key")).unwrap();
    let refused = undo("remove key vendor.");
    assert!(refused.code == 1 && refused.err.contains("earlier cluster.key"), "{refused:?}");
}

#[test]
fn tsig_key_transfers_large_zone_and_signs_queries() {
    programs::need(&["dig"]);
    let cluster = traffic::cluster(1);
    let many =
        traffic::ZONE.replace("www-static", "$GENERATE 1-5000 host$ 60 A 192.0.2.9\nwww-static");
    cluster.apply(&traffic::with_zone(&many, &[]));
    let dir = tempfile::tempdir().unwrap();
    let key = |name: &str, more: &str| {
        let path = dir.path().join(name);
        let text = cluster.operator.run(&format!("key add {name} --zone shop.example {more}"), &[]);
        std::fs::write(&path, text.out).unwrap();
        path
    };
    let (reads, changes) = (key("reads", "--transfer --algorithm hmac-sha512"), key("changes", ""));
    cluster.operator.run("record set @ TXT --wait", &["single"]);
    let server = cluster.nodes[0].dns();
    let dig = |key: &Path, args: &str| {
        let mut dig = Command::new("dig");
        dig.arg(format!("@{}", server.ip())).arg("-p").arg(server.port().to_string());
        let output = dig.arg("-k").arg(key).args(args.split(' ')).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let zone = dig(&reads, "shop.example AXFR");
    let records = zone.lines().filter(|line| !(line.starts_with(';') || line.is_empty()));
    let records: Vec<&str> = records.filter(|line| !line.contains("TSIG")).collect();
    // The transfer has the SOA record twice, the NS record, two addresses, the TXT record and 5,000 hosts.
    assert_eq!(records.len(), 5_006, "{}", &zone[..zone.len().min(2_000)]);
    assert_eq!(records.first(), records.last());
    assert!(!zone.contains("rror") && zone.contains("\"single\""), "{}", &zone[zone.len() - 900..]);
    let refused = dig(&changes, "shop.example AXFR");
    assert!(refused.contains("Transfer failed"), "{refused}");
    let answer = dig(&changes, "shop.example TXT");
    let is_signed = answer.contains("TSIG PSEUDOSECTION") && !answer.contains("rror verifying");
    assert!(is_signed && answer.contains("\"single\""), "{answer}");
}
