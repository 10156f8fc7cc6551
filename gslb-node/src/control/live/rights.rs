//! Sends every route a request from every kind of caller, and compares the results with the table in `rights.txt`.
//!
//! A request in the table has its method, its path with the parameters in braces, and its body. `yes` means that the
//! request is not refused for lack of rights. `GSLB_WRITE_REFERENCE=1` rewrites the results.

use super::apps::app;
use super::test_node::{TestNode, text};
use gslb_api::OPENAPI;
use gslb_identity::{ClusterKey, Peer};
use serde_json::Value;
use std::collections::BTreeSet;

const TABLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/control/live/rights.txt");

/// The requests that create the objects which the table refers to.
const SETUP: &str = r#"
PUT /v1/drill-schedules/monthly {"at":"tue 10:00","region":"fra","pool":"pay","for":"10m","reason":"x"}
POST /v1/drills {"region":"iad","pool":"pay","for":"10m","reason":"x"}
POST /v1/overrides {"target":"web-iad-1","kind":"drain","for":"1h","reason":"x"}
PUT /v1/users/reporter {"grant":{"role":"reporter"}}
PUT /v1/users/viewer {"grant":{"role":"viewer"}}
PUT /v1/users/app {"grant":{"role":"operator","apps":["shop"],"names":["*.shop.g.example"]}}
PUT /v1/users/zone {"grant":{"role":"operator","zones":["g.example"]}}
PUT /v1/users/region {"grant":{"role":"operator","regions":["fra"]}}
PUT /v1/users/operator {"grant":{"role":"operator"}}
"#;

/// Returns a request line without its query, its body and the names of its path parameters.
fn operation(line: &str) -> String {
    let mut words = line.split([' ', '?']);
    let (method, path) = (words.next().unwrap().to_uppercase(), words.next().unwrap());
    let segments = path.split('/').map(|part| if part.starts_with('{') { "{}" } else { part });
    format!("{method} {}", Vec::from_iter(segments).join("/"))
}

async fn send(node: &TestNode, caller: &str, line: &str) -> (u16, Value) {
    let peer = match caller {
        "anonymous" => None,
        "node" => Some(Peer::Node(1)),
        "admin" => Some(Peer::Admin("ann".to_owned())),
        user => Some(Peer::User(user.to_owned())),
    };
    let mut words = line.splitn(3, ' ');
    let (method, path) = (words.next().unwrap(), words.next().unwrap().replace(['{', '}'], ""));
    node.request_as(peer, &[], method, &path, words.next().unwrap_or_default()).await
}

/// Returns whether a caller may make each request. Each caller has its own cluster, because requests change it.
async fn column(caller: &str, requests: &[&str]) -> Vec<bool> {
    let node = TestNode::with_traffic().await;
    ClusterKey::create().unwrap().save(&node.dir.path().join("n1")).unwrap();
    node.request_ok("PUT", "/v1/apps/shop", &app("shop", 3).to_string()).await;
    let created = node.request_ok("PUT", "/v1/apps/pay", &app("pay", 1).to_string()).await;
    let unconfirmed =
        node.request_ok("PUT", "/v1/apps/pay?rollback_after=1h", &app("pay", 2).to_string()).await;
    for line in SETUP.trim().lines() {
        assert_eq!(send(&node, "admin", line).await.0, 200, "{line}");
    }
    let mut results = Vec::new();
    for line in requests {
        let line =
            line.replace("HASH", &"0".repeat(64)).replace("CREATED", text(&created["revision"]));
        let (status, _) =
            send(&node, caller, &line.replace("UNCONFIRMED", text(&unconfirmed["revision"]))).await;
        // Repeated failures to authenticate are rate-limited.
        results.push(![401, 403, 429].contains(&status));
    }
    results
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn every_route_gives_every_caller_the_committed_result() {
    let committed = std::fs::read_to_string(TABLE).unwrap();
    let (heading, rows) = committed.split_once('\n').unwrap();
    let requests = Vec::from_iter(rows.lines().map(|row| row.split_once("| ").unwrap().1));
    let tried = BTreeSet::from_iter(requests.iter().map(|line| operation(line)));
    let document: Value = serde_json::from_str(OPENAPI).unwrap();
    for (path, methods) in document["paths"].as_object().unwrap() {
        for method in methods.as_object().unwrap().keys() {
            assert!(
                tried.contains(&operation(&format!("{method} {path}"))),
                "rights.txt lacks {method} {path}"
            );
        }
    }
    let mut table = vec![String::new(); requests.len()];
    for caller in heading.split(' ').take_while(|word| *word != "|") {
        for (row, may) in table.iter_mut().zip(column(caller, &requests).await) {
            *row += &format!("{:1$} ", if may { "yes" } else { "-" }, caller.len());
        }
    }
    let table = Vec::from_iter(
        table.iter().zip(requests).map(|(row, request)| format!("{row}| {request}")),
    );
    if std::env::var_os("GSLB_WRITE_REFERENCE").is_some() {
        return std::fs::write(TABLE, format!("{heading}\n{}\n", table.join("\n"))).unwrap();
    }
    let differing =
        Vec::from_iter(table.iter().zip(rows.lines()).filter(|(found, row)| found != row));
    assert!(differing.is_empty(), "{heading}\n{differing:#?}");
}
