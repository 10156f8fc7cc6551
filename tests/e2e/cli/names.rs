//! Tests `gslbctl names` and `pools`, and the effect of real response codes on `status`, `explain` and the metrics.

use crate::traffic;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::Setup;
use gslb_tests::operator::{find, list};
use gslb_tests::wait;
use serde_json::{Value, json};
use std::net::{SocketAddr, UdpSocket};

const MUSIC: &str = "www.music.example.";

/// Builds a traffic file with the additional zone `music.example`, which is a secondary zone if it has a primary.
fn file(primary: Option<SocketAddr>) -> String {
    let mut file = TrafficFile::extending(traffic::file(&[]));
    let zone = file.zone("music.example");
    match primary {
        Some(primary) => zone.strings("primaries", [primary]),
        None => {
            zone.records("@ 60 SOA ns1 host 1 7200 900 86400 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53")
        }
    };
    file.name(MUSIC, "web");
    file.finish()
}

fn has_rcode(reply: &Value, name: &str, rcode: &str) -> bool {
    find(&reply["names"], "name", name)["rcodes"][rcode].as_f64().is_some_and(|rate| rate > 0.0)
}

#[test]
fn zone_that_answers_real_queries_with_servfail_is_critical_until_fixed() {
    let mut cluster = traffic::cluster(1);
    let observer = cluster.add_observer("edge", &Setup::default(), &[cluster.nodes[0].raft()], &[]);
    let silent_primary = UdpSocket::bind("127.0.0.1:0").unwrap();
    cluster.apply(&file(Some(silent_primary.local_addr().unwrap())));
    let (operator, node) = (&cluster.operator, &cluster.nodes[0]);
    traffic::www().until(observer.dns(), |response| response.rcode == "NOERROR");

    // Neither junk nor a self-check makes the zone critical. `names` counts all queries that precede it.
    let apex = Query::new("music.example.", "SOA").edns(Some(1233));
    assert_eq!(apex.ask(node.dns()).rcode, "SERVFAIL");
    assert_eq!(Query::new("junk.shop.example.", "A").ask(node.dns()).rcode, "NXDOMAIN");
    assert_eq!(Query::new("junk.example.", "A").ask(node.dns()).rcode, "REFUSED");
    Query::new("near.shop.example.", "AAAA").tcp().ask(node.dns());
    let names = operator.json("names");
    assert!(has_rcode(&names, "near.shop.example.", "NOERROR"), "{names}");
    let first = &names["names"][0];
    assert_eq!((&first["name"], &first["state"]), (&json!(MUSIC), &json!("servfail")));
    assert_eq!(list(&find(&names["names"], "name", "www.shop.example.")["answers"]).len(), 2);
    assert_eq!(operator.attempt("status --check", &[]).code, 1);

    assert_eq!(Query::new(MUSIC, "A").ask(node.dns()).rcode, "SERVFAIL");
    assert!(has_rcode(&operator.json("names MUSIC --problems"), MUSIC, "SERVFAIL"));
    let check = operator.attempt("status --check", &["--json"]);
    let summary = check.json()["summary"].to_string();
    assert!(check.code == 2 && summary.contains("zone music.example get SERVFAIL"), "{summary}");
    assert!(node.get("/metrics").1.contains("gslb_dns_failed_queries{zone=\"music.example.\"} 1"));
    let pool = &operator.json("pools")["pools"][0];
    assert_eq!((&pool["state"], &pool["names"]), (&json!("servfail"), &json!(4)));
    for (name, rcode) in [
        (MUSIC, "SERVFAIL"),
        ("www.shop.example", "NOERROR"),
        ("junk.shop.example", "NXDOMAIN"),
        ("junk.example", "REFUSED"),
    ] {
        assert_eq!(operator.json(&format!("explain {name} --client 192.0.2.1"))["rcode"], rcode);
    }

    cluster.apply(&file(None));
    wait::until_true("status to recover", || operator.attempt("status --check", &[]).code == 0);
    assert_eq!(operator.json("names --problems")["names"], json!([]));
    operator.until("the observer's queries", "names", |names| {
        has_rcode(names, "www.shop.example.", "NOERROR")
    });

    // Deleting a token is deliberate, even if clients query the name. `names` counts the preceding query.
    operator.run("record set token.shop.example TXT x --wait", &[]);
    let token = || Query::new("token.shop.example.", "TXT").ask(node.dns()).rcode;
    assert_eq!(token(), "NOERROR");
    operator.run("names", &[]);
    operator.run("record remove token.shop.example TXT --wait", &[]);
    assert_eq!(token(), "NXDOMAIN");
    operator.run("status --check", &[]);
}
