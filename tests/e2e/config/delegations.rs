//! Tests the queries to the servers of a delegation.

use crate::{traffic, updates};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::hosts::Hosts;
use gslb_tests::wait;
use hickory_proto::op::{Message, MessageType, ResponseCode};
use hickory_proto::rr::rdata::{A, SOA};
use hickory_proto::rr::{RData, Record, RecordType};
use serde_json::Value;
use std::net::UdpSocket;

/// The way in which a server replies to some queries.
#[derive(Clone, Copy)]
enum Reply {
    Address,
    /// The SOA record of the queried name.
    Soa,
    NoRecords,
    /// No records, and the SOA record of the parent zone.
    NoRecordsInParent,
    Error(ResponseCode),
    Silence,
}

/// Starts a server on port 53, which has one reply for A queries and another for all other types (RFC 4074).
fn start_server(address: &str, to_address_queries: Reply, to_others: Reply) {
    let socket = UdpSocket::bind((address, 53)).unwrap();
    std::thread::spawn(move || {
        let mut buffer = [0; 1_500];
        while let Ok((length, client)) = socket.recv_from(&mut buffer) {
            let mut message = Message::from_vec(&buffer[..length]).unwrap();
            let question = message.queries[0].clone();
            let is_address = question.query_type() == RecordType::A;
            message.metadata.message_type = MessageType::Response;
            message.metadata.authoritative = true;
            match if is_address { to_address_queries } else { to_others } {
                Reply::Address => {
                    let address = RData::A(A::new(192, 0, 2, 80));
                    message.add_answer(Record::from_rdata(question.name().clone(), 30, address));
                }
                Reply::Soa => {
                    let apex = question.name().clone();
                    let soa = SOA::new(apex.clone(), apex.clone(), 1, 60, 60, 60, 60);
                    message.add_answer(Record::from_rdata(apex, 30, RData::SOA(soa)));
                }
                Reply::NoRecords => {}
                Reply::NoRecordsInParent => {
                    let parent = question.name().base_name();
                    let soa = SOA::new(parent.clone(), parent.clone(), 1, 60, 60, 60, 60);
                    message.add_authority(Record::from_rdata(parent, 30, RData::SOA(soa)));
                }
                Reply::Error(code) => message.metadata.response_code = code,
                Reply::Silence => continue,
            }
            socket.send_to(&message.to_vec().unwrap(), client).unwrap();
        }
    });
}

fn delegating_to(address: &str) -> String {
    let records = format!("portal 300 NS lb\nlb 300 A {address}\nwww-static");
    traffic::file(&[]).replacen("www-static", &records, 1)
}

#[test]
fn delegation_to_a_server_that_answers_only_address_queries_is_accepted() {
    let Some(()) = Hosts::enter(&[]) else { return };
    let refused = Reply::Error(ResponseCode::Refused);
    let no_such_name = Reply::Error(ResponseCode::NXDomain);
    let working = [Reply::NoRecords, refused, no_such_name, Reply::Silence];
    for (number, to_others) in (1..).zip(working) {
        start_server(&format!("127.0.3.{number}"), Reply::Address, to_others);
    }
    // This server has addresses only for the names below the apex.
    start_server("127.0.3.5", Reply::NoRecords, Reply::NoRecords);
    start_server("127.0.4.1", refused, refused);
    start_server("127.0.4.2", no_such_name, no_such_name);
    start_server("127.0.4.3", Reply::NoRecordsInParent, Reply::NoRecordsInParent);

    let cluster = traffic::cluster(1);
    cluster.apply(&delegating_to("127.0.3.1"));
    let try_server = |address: &str| {
        // Only a delegation in use is checked.
        for _ in 0..50 {
            Query::new("portal.shop.example.", "A").ask(cluster.nodes[0].dns());
        }
        let file = cluster.write("next.toml", delegating_to(address));
        cluster.operator.attempt("apply --dry-run --probe -f", &[&file])
    };

    for broken in ["127.0.4.1", "127.0.4.2", "127.0.4.3"] {
        wait::until_matches(
            "a refusal",
            || try_server(broken),
            |output| output.code == 1 && format!("{output:?}").contains("breaks the delegation"),
        );
    }
    for working in ["127.0.3.2", "127.0.3.3", "127.0.3.4", "127.0.3.5"] {
        let output = try_server(working);
        assert!(output.code == 0 && !output.out.contains("delegation of"), "{output:?}");
    }

    cluster.apply(&delegating_to("127.0.3.2"));
    let check = cluster.operator.run("zone check-delegation portal.shop.example", &[]);
    assert!(check.out.contains("answers only address queries"), "{check:?}");
}

const BREAKS_LAB: &str = "this breaks the delegation of lab.shop.example, which is in use";

/// Starts a name server `good` that has every zone, and a name server `lame` that has none.
fn start_good_and_lame_servers() {
    let refused = Reply::Error(ResponseCode::Refused);
    start_server("127.0.5.1", Reply::NoRecords, Reply::Soa);
    start_server("127.0.5.2", refused, refused);
}

/// Returns a traffic file with the addresses of `good` and `lame`, and more records.
fn file_with(records: &str) -> String {
    let records = format!("good 300 A 127.0.5.1\nlame 300 A 127.0.5.2\n{records}\nwww-static");
    traffic::file(&[]).replacen("www-static", &records, 1)
}

/// Queries a name below a delegation, because only a delegation in use is checked.
fn use_delegation(cluster: &Cluster, label: &str) {
    for _ in 0..50 {
        Query::new(&format!("www.{label}.shop.example."), "A").ask(cluster.nodes[0].dns());
    }
}

#[track_caller]
fn assert_starts_with_warning(reply: &Value, expected: &str) {
    assert!(reply["harm"].as_str().is_some_and(|harm| harm.starts_with(expected)), "{reply}");
    assert_eq!(reply["notes"][0], reply["harm"]);
}

#[test]
fn apply_is_refused_and_undo_warns_if_no_working_server_remains() {
    let Some(()) = Hosts::enter(&[]) else { return };
    start_good_and_lame_servers();
    let cluster = traffic::cluster(1);
    let both = cluster.write("both.toml", file_with("lab 300 NS good\nlab 300 NS lame"));
    let lame = cluster.write("lame.toml", file_with("lab 300 NS lame"));
    let run = |line: &str, file: &str| cluster.operator.run(line, &[file, "--json"]).json();
    run("apply --wait -f", &both);

    let unchecked = run("apply --dry-run -f", &lame);
    let note = "the changed delegation of lab.shop.example was not checked";
    assert!(unchecked["notes"].to_string().contains(note), "{unchecked}");

    let preview = || {
        use_delegation(&cluster, "lab");
        cluster.operator.attempt("apply --dry-run --probe -f", &[&lame])
    };
    wait::until_matches("a refusal", preview, |output| output.code == 1);
    let refused = cluster.operator.attempt("apply -f", &[&lame]);
    assert!(refused.code == 1 && refused.err.contains(BREAKS_LAB), "{refused:?}");
    run("apply --accept lost-answers -f", &lame);

    let repaired = run("apply -f", &both);
    assert!(repaired["harm"].is_null(), "{repaired}");

    // The reply to an undo waits only briefly, so a busy machine may leave the delegation unchecked.
    let undone = cluster.operator.json("undo")["notes"].to_string();
    assert!(undone.contains(BREAKS_LAB) || undone.contains(note), "{undone}");
}

#[test]
fn reply_names_the_delegations_beyond_the_limit() {
    const LIMIT: usize = 16;
    let Some(()) = Hosts::enter(&[]) else { return };
    start_good_and_lame_servers();
    let labels: Vec<String> = (0..=LIMIT).map(|number| format!("lab{number:02}")).collect();
    let moving_to_good = |count: usize| {
        let mut records = String::new();
        for (number, label) in labels.iter().enumerate() {
            let server = if number < count { "good" } else { "lame" };
            records += &format!("{label} 300 NS {server}\n");
        }
        file_with(&records)
    };
    let cluster = traffic::cluster(1);
    cluster.apply(&moving_to_good(0));

    let notes = |count| {
        for label in &labels {
            use_delegation(&cluster, label);
        }
        let file = cluster.write("next.toml", moving_to_good(count));
        let reply = cluster.operator.run("apply --dry-run --probe --json -f", &[&file]).json();
        reply["notes"].to_string()
    };
    wait::until_matches("all to be checked", || notes(LIMIT), |text| !text.contains("not checked"));
    let note = "lab16.shop.example was not checked, because only 16 delegations are checked";
    wait::until_matches("a note", || notes(LIMIT + 1), |text| text.contains(note));
}

#[test]
fn dynamic_records_are_judged_by_the_servers_that_remain() {
    let Some(()) = Hosts::enter(&["nsupdate"]) else { return };
    start_good_and_lame_servers();
    let cluster = traffic::cluster(1);
    cluster.apply(&file_with(""));
    let operator = &cluster.operator;
    let key = cluster.write("lab.key", operator.run("key add lab --zone shop.example", &[]).out);
    let set_both = "record set lab.shop.example NS good.shop.example. lame.shop.example.";
    let set_lame = "record set lab.shop.example NS lame.shop.example.";

    let remove_good = || {
        operator.run(set_both, &["--wait"]);
        use_delegation(&cluster, "lab");
        operator.attempt(set_lame, &[])
    };
    wait::until_matches("a refusal", remove_good, |output| output.code == 1);
    let refused = remove_good();
    assert!(refused.err.contains(BREAKS_LAB), "{refused:?}");
    operator.run(set_lame, &["--accept", "lost-answers"]);

    // The delegation is already broken.
    operator.run("record set lame2.shop.example A 127.0.5.2", &[]);
    let still_lame = operator.json("record set lab.shop.example NS lame2.shop.example.");
    assert_starts_with_warning(&still_lame, BREAKS_LAB);

    let refused = operator.attempt("record remove lab.shop.example NS", &[]);
    assert!(refused.code == 1 && refused.err.contains("--accept lost-answers"), "{refused:?}");
    operator.run("record remove lab.shop.example NS --accept lost-answers", &[]);

    operator
        .run("record set other.shop.example NS good.shop.example. lame.shop.example. --wait", &[]);
    let delete_good = "update delete other.shop.example. NS good.shop.example.";
    use_delegation(&cluster, "other");
    let (is_accepted, output) = updates::update(&cluster, 0, key.as_ref(), delete_good);
    assert!(is_accepted, "{output}");
    let log = || {
        use_delegation(&cluster, "other");
        cluster.nodes[0].log()
    };
    wait::until_matches("a warning in the log", log, |log| {
        log.contains("this breaks the delegation of other.shop.example")
    });
}

#[test]
fn check_reports_whether_queries_reach_the_cluster() {
    let Some(()) = Hosts::enter(&[]) else { return };
    start_good_and_lame_servers();
    let cluster = Cluster::form(&Setup { nodes: 1, dns_port: 53, ..Setup::default() });
    let parent = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let zone = |name: &str, records: String| {
        let mut file = TrafficFile::default();
        file.zone(name).records(format!("@ 60 SOA ns host 1 7200 900 86400 60\n{records}"));
        file.finish()
    };
    let delegate_to = |address: &str| {
        let records =
            format!("@ 60 NS ns\nns 60 A 192.0.2.1\nshop 60 NS ns.shop\nns.shop 60 A {address}\n");
        parent.apply(&zone("example", records));
    };
    let apply_zone = |address: &str| {
        cluster.apply(&zone("shop.example", format!("@ 60 NS ns\nns 60 A {address}\n")));
    };
    let parent_address = parent.nodes[0].dns().to_string();
    let run = |line: &str| cluster.operator.run(line, &["--parent", &parent_address]).out;
    let check = "zone check-delegation shop.example";

    delegate_to("127.0.5.1");
    apply_zone("127.0.5.1");
    let warning = "queries go to other servers (127.0.5.1:53) instead of this cluster, so the cluster does not steer";
    let report = run(check);
    assert!(report.contains(&format!("shop.example.: {warning}")), "{report}");
    let doctor = cluster.operator.attempt("doctor --json --parent", &[&parent_address]).out;
    assert!(doctor.contains(warning), "{doctor}");

    cluster.operator.run("secondary add old --from 127.0.5.1 --follow-health=false", &[]);
    let report = run("zone check-delegation shop.example --json");
    assert!(report.contains("and the zone has a secondary"), "{report}");

    let node = cluster.nodes[0].address().to_string();
    delegate_to(&node);
    apply_zone(&node);
    let report = run(check);
    assert!(report.contains("queries reach this cluster, at n1"), "{report}");
}
